package proxy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// splitClients is the Output for nginx without njs. It writes a configuration file and reloads nginx on each change. A reload can fail
// silently, so the loaded splits are read from the running nginx.
type splitClients struct {
	Settings
	nginxStatus
	lines map[string]string // the splits in the file, by route
}

// splitComment is the prefix of the comments from which the splits are restored at startup.
const splitComment = "# split "

// Limits of nginx.
const (
	maxToken   = 2000 // a parameter or comment must fit the 4 KiB buffer of the configuration parser
	maxHashKey = 46   // fits a bucket of the default map_hash_bucket_size, 64 bytes
)

// openSplitClients writes a variable for every route, because nginx does not start if its configuration uses an undefined variable.
func openSplitClients(s Settings) (Output, error) {
	status, err := newNginxStatus(s)
	if err != nil {
		return nil, err
	}
	for i, route := range s.Routes {
		if at := slices.IndexFunc(s.Routes[:i], func(other string) bool { return variable(other) == variable(route) }); at >= 0 {
			return nil, fmt.Errorf("routes %s and %s would both be $hoist_%s; rename one", s.Routes[at], route, variable(route))
		}
	}
	n := &splitClients{Settings: s, nginxStatus: status}
	old, err := os.ReadFile(n.include)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	n.lines = parseSplitLines(string(old), splitComment)
	return n, writeProxyFile(n.include, n.config())
}

// Read returns the splits that the running nginx has loaded.
func (c *splitClients) Read(ctx context.Context) (map[string]State, error) {
	lines, err := c.loadedSplits(ctx)
	return statesOf(lines, model.KeepsShare), err
}

// logStamp matches the time and process ID in nginx's messages. They are removed, or each retry would be reported as a new problem.
var logStamp = regexp.MustCompile(`\d{4}/\d\d/\d\d \d\d:\d\d:\d\d |\d+#\d+: `)

// Write updates the file and reloads nginx. If the reload fails, it restores the file, so that nginx can still start.
func (c *splitClients) Write(ctx context.Context, split *Split) error {
	sources := []string{split.User}
	for _, m := range split.Matches {
		sources = append(sources, m.On)
	}
	for _, source := range sources {
		if strings.Contains(source, ".") || strings.HasPrefix(source, "cookie:") && strings.Contains(source, "-") {
			return fmt.Errorf("nginx has no variable for %s; rename it, or use kind nginx", source)
		}
	}
	before := maps.Clone(c.lines)
	c.lines[split.Route] = split.Line()
	if err := writeProxyFile(c.include, c.config()); err != nil {
		return err
	}
	reload := exec.CommandContext(ctx, c.Reload[0], c.Reload[1:]...)
	reload.WaitDelay = time.Second
	if output, err := reload.CombinedOutput(); err != nil {
		c.lines = before
		return errors.Join(fmt.Errorf("the reload failed: %w: %s", err, logStamp.ReplaceAll(output, nil)),
			writeProxyFile(c.include, c.config()))
	}
	return c.awaitReload(ctx, split)
}

// awaitReload blocks until only new workers respond. Old workers accept connections for another 100 ms after a reload.
func (c *splitClients) awaitReload(ctx context.Context, split *Split) error {
	for inRow := 0; inRow < 20; {
		select {
		case <-ctx.Done():
			return errors.New("nginx has not loaded the split after a reload; see its error log")
		case <-time.After(10 * time.Millisecond):
		}
		inRow++
		if lines, err := c.loadedSplits(ctx); err != nil || lines[split.Route] != split.Line() {
			inRow = 0
		}
	}
	return nil
}

// config returns the content of the configuration file.
func (c *splitClients) config() string {
	var b strings.Builder
	b.WriteString("# Written by hoist. Include it under http: $hoist_ROUTE is the target of a request, or empty until there is a split.\n")
	loaded := []byte(statusGreeting)
	states := statesOf(c.lines, "")
	for i, route := range c.Routes {
		split := states[route].Split
		if split == nil {
			fmt.Fprintf(&b, "\nmap $host $hoist_%s { default \"\"; }\n", variable(route))
			continue
		}
		b.WriteString("\n")
		for part := range slices.Chunk([]byte(split.Line()), maxToken) {
			fmt.Fprintf(&b, "%s%s %s\n", splitComment, route, part)
		}
		writeRoute(&b, split, fmt.Sprintf("$hoist%d_", i))
		loaded = append(loaded, route+" "+split.Line()+"\n"...)
	}
	fmt.Fprintf(&b, "\nserver {\n\tlisten %s;\n\taccess_log off;\n\tset $hoist \"\";\n", c.Status)
	for part := range slices.Chunk(loaded, maxToken) {
		fmt.Fprintf(&b, "\tset $hoist %q;\n", "${hoist}"+string(part))
	}
	return b.String() + "\treturn 200 $hoist;\n}\n"
}

// writeRoute defines a route's variable through a chain of helper variables whose names begin with prefix: first the matches, then requests
// without a user ID, then the weighted split.
func writeRoute(b *strings.Builder, split *Split, prefix string) {
	name := "$hoist_" + variable(split.Route)
	for i, m := range split.Matches {
		next := fmt.Sprint(prefix, i)
		fmt.Fprintf(b, "map \"=%s\" %s { ", sourceVariable(m.On), name) // the = keeps a value such as "default" from being a keyword
		for _, key := range mapKeys(m.On, m.Value) {
			fmt.Fprintf(b, "%s %s; ", key, m.Target)
		}
		fmt.Fprintf(b, "default %s; }\n", next)
		name = next
	}
	fmt.Fprintf(b, "map \"=%s\" %s { ", sourceVariable(split.User), name)
	for _, key := range mapKeys(split.User, "") {
		fmt.Fprintf(b, "%s %s; ", key, split.Nobody)
	}
	fmt.Fprintf(b, "default %sshare; }\n", prefix)
	fmt.Fprintf(b, "split_clients \"%x-%s\" %sshare {\n", split.Salt, sourceVariable(split.User), prefix)
	// The order is fixed, so with two targets no user leaves a target whose weight grows.
	shares := split.Shares()
	slices.SortFunc(shares, func(a, b model.RouteShare) int { return strings.Compare(a.Target, b.Target) })
	for i, s := range shares {
		if hundredths := int(s.Share) / 10; i == len(shares)-1 {
			fmt.Fprintf(b, "\t* %s;\n", s.Target)
		} else if hundredths > 0 { // nginx rejects 0 and supports only two decimals
			fmt.Fprintf(b, "\t%d.%02d%% %s;\n", hundredths/100, hundredths%100, s.Target)
		}
	}
	b.WriteString("}\n")
}

// mapKeys returns the keys of an nginx map that match "=" followed by value. A cookie value may be in double quotes.
//
// Only long values become regular expressions, because a match resets the captures ($1) of the location that reads the variable.
func mapKeys(source, value string) (keys []string) {
	formats := []string{value}
	if strings.HasPrefix(source, "cookie:") {
		formats = append(formats, `"`+value+`"`)
	}
	for _, format := range formats {
		if key := "=" + format; len(key) <= maxHashKey {
			keys = append(keys, "'"+key+"'")
		} else {
			keys = append(keys, "'~*^"+regexp.QuoteMeta(key)+"$'") // case-insensitive, like a hash key
		}
	}
	return keys
}

// sourceVariable returns the nginx variable for a header or for cookie:NAME.
func sourceVariable(source string) string {
	if cookie, ok := strings.CutPrefix(source, "cookie:"); ok {
		return "$cookie_" + cookie
	}
	return "$http_" + variable(source)
}

func variable(name string) string {
	return strings.NewReplacer("-", "_", ".", "_").Replace(strings.ToLower(name))
}

// parseSplitLines returns the splits, by route, from the lines that have the form PREFIX ROUTE SPLIT. A long split continues on further
// lines.
func parseSplitLines(text, prefix string) map[string]string {
	lines := map[string]string{}
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, prefix)
		if parts := strings.Fields(rest); ok && len(parts) == 2 {
			lines[parts[0]] += parts[1]
		}
	}
	return lines
}
