// Package released checks backward compatibility with the previous release: Go APIs, commands, options, settings, routes, JSON fields and
// metrics. docs/operations/upgrade.md defines what is stable.
package released

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

var update = flag.Bool("update", false, "record what this hoist offers; only for a release")

// hoistBinary is the hoist under test: HOIST_BINARY, or one built from this checkout.
var hoistBinary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("HOIST_BINARY"); path != "" {
		return path, nil
	}
	path := filepath.Join(os.TempDir(), fmt.Sprintf("hoist-released-%d", os.Getpid()))
	build := exec.Command("go", "build", "-o", path, "./cmd/hoist")
	build.Dir, build.Stderr = filepath.Join("..", ".."), os.Stderr
	return path, build.Run()
})

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	if path, err := hoistBinary(); err == nil && os.Getenv("HOIST_BINARY") == "" {
		_ = os.Remove(path) // a leftover temporary file is harmless
	}
	os.Exit(code)
}

// runCLI runs a command without the developer's own settings, and returns its combined output.
func runCLI(t *testing.T, args ...string) (output string, code int) {
	t.Helper()
	path, err := hoistBinary()
	require.NoError(t, err)
	command := exec.Command(path, args...)
	command.Env = isolatedEnv(t)
	out, err := command.CombinedOutput()
	if command.ProcessState == nil {
		require.NoError(t, err)
	}
	return string(out), command.ProcessState.ExitCode()
}

func isolatedEnv(t *testing.T) []string {
	home := t.TempDir()
	return append(slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "HOIST_") }),
		"HOME="+home, "XDG_CONFIG_HOME="+home)
}

// interface.txt lists everything that the previous release offers, one item per line.
func TestInterface_KeepsReleasedItems(t *testing.T) {
	data, err := os.ReadFile("interface.txt")
	require.NoError(t, err)
	released := strings.FieldsFunc(string(data), func(r rune) bool { return r == '\n' })

	offered := map[string]bool{}
	offer := func(format string, args ...any) { offered[fmt.Sprintf(format, args...)] = true }
	collectCommands(t, offer)
	collectSettings(t, offer)
	collectServerItems(t, offer, func() bool {
		return !slices.ContainsFunc(released, func(line string) bool { return strings.HasPrefix(line, "metric ") && !offered[line] })
	})
	if *update {
		var all []string
		for line := range offered {
			all = append(all, line)
		}
		slices.Sort(all)
		require.NoError(t, os.WriteFile("interface.txt", []byte(strings.Join(all, "\n")+"\n"), 0o644))
		return
	}
	require.NotEmpty(t, released)
	for _, line := range released {
		if !offered[line] && !hiddenItemWorks(t, line) {
			t.Errorf("gone since the previous release: %s", line)
		}
	}
}

var (
	subcommandPattern = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)
	aliasesPattern    = regexp.MustCompile(`(?m)^Aliases:\n  (.*)$`)
	optionPattern     = regexp.MustCompile(`(?m)^ +(?:(-\w), +)?(--[a-z][a-z0-9-]*)`)
	// the variables of settings contain __ and are derived from the settings
	envVarPattern = regexp.MustCompile(`\bHOIST_[A-Z]+(_[A-Z]+)*\b`)
)

// collectCommands collects the commands, options and variables that the help lists.
func collectCommands(t *testing.T, offer func(string, ...any)) {
	var visit func(path ...string)
	visit = func(path ...string) {
		help, code := runCLI(t, append([]string{"help"}, path...)...)
		require.Zero(t, code, help)
		if len(path) == 0 {
			help, _, _ = strings.Cut(help, "\nConnection options") // they belong to the subcommands
		}
		name := strings.Join(append([]string{"hoist"}, path...), " ")
		offer("command %s", name)
		for _, o := range optionPattern.FindAllStringSubmatch(help, -1) {
			offer("option %s %s", name, o[2])
			if o[1] != "" {
				offer("option %s %s", name, o[1])
			}
		}
		for _, v := range envVarPattern.FindAllString(help, -1) {
			offer("variable %s", v)
		}
		if a := aliasesPattern.FindStringSubmatch(help); a != nil {
			for _, alias := range strings.Split(a[1], ", ") {
				offer("command %s", strings.Join(append([]string{"hoist"}, append(path[:len(path)-1:len(path)-1], alias)...), " "))
			}
		}
		_, list, _ := strings.Cut(help, "\n  "+name+" [command]\n") // present only if the command has subcommands
		list, _, _ = strings.Cut(list, "\nOptions:\n")
		for _, c := range subcommandPattern.FindAllStringSubmatch(list, -1) {
			if c[1] != "help" {
				visit(append(slices.Clone(path), c[1])...)
			}
		}
	}
	visit()
}

// collectSettings collects the keys of a server's settings file.
func collectSettings(t *testing.T, offer func(string, ...any)) {
	out, code := runCLI(t, "config", "check", "-o", "json")
	require.Zero(t, code, out)
	var all map[string]any
	require.NoError(t, json.Unmarshal([]byte(out), &all))
	for key := range all {
		offer("setting %s", key)
	}
}

// hiddenItemWorks reports whether an item that no help lists still works, which is the case if hoist responds to it differently than to an
// unknown word.
func hiddenItemWorks(t *testing.T, line string) bool {
	const unknown = "never-heard-of"
	kind, rest, _ := strings.Cut(line, " ")
	words := strings.Fields(rest)
	last := words[len(words)-1]
	ask := func(word string) string {
		args := slices.Clone(words)
		args[len(args)-1] = word
		switch kind {
		case "option":
			args[len(args)-1] += "=1"
		case "setting":
			file := filepath.Join(t.TempDir(), "hoist.yaml")
			require.NoError(t, os.WriteFile(file, []byte(word+": 1\n"), 0o600))
			out, _ := runCLI(t, "config", "check", "--config", file)
			return strings.ReplaceAll(strings.ReplaceAll(out, file, "file"), word, "WORD")
		}
		out, _ := runCLI(t, append(args[1:], "--help")...)
		out, _, _ = strings.Cut(out, "\n  try: ") // the hint for an unknown word depends on the word
		return strings.ReplaceAll(out, word, "WORD")
	}
	switch {
	case kind == "command", kind == "setting":
		return ask(last) != ask(unknown)
	case kind == "option" && strings.HasPrefix(last, "--"):
		return ask(last) != ask("--"+unknown)
	case kind == "option":
		return !strings.Contains(ask(last), "unknown option")
	case kind == "variable":
		path, err := hoistBinary()
		require.NoError(t, err)
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		return strings.Contains(string(content), last)
	}
	return false
}

func TestInterface_DetectsHiddenItems(t *testing.T) {
	for line, there := range map[string]bool{
		"command hoist bench bare-node": true, "command hoist bench nope": false, "command hoist nope": false,
		"option hoist flag create --enabled": true, "option hoist flag create --nope": false,
		"option hoist flag create -e": true, "option hoist flag create -z": false,
		"setting data_dir": true, "setting nope": false,
		"variable HOIST_TOKEN": true, "variable HOIST_NOPE": false,
	} {
		require.Equal(t, there, hiddenItemWorks(t, line), line)
	}
}

// startHoist runs hoist until the test ends, and returns what it prints. Its arguments begin with the command.
func startHoist(t *testing.T, args ...string) io.Reader {
	t.Helper()
	path, err := hoistBinary()
	require.NoError(t, err)
	return startBinary(t, path, args...)
}

// startBinary is startHoist for the binary at path.
func startBinary(t *testing.T, path string, args ...string) io.Reader {
	t.Helper()
	command := exec.Command(path, append(args, "--stop-with-stdin")...)
	command.Env = isolatedEnv(t)
	var log strings.Builder
	command.Stderr = &log
	stdin, err := command.StdinPipe()
	require.NoError(t, err)
	output, err := command.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, command.Start())
	t.Cleanup(func() {
		_ = stdin.Close()
		if err := command.Wait(); err != nil {
			t.Errorf("hoist %s: %v\n%s", strings.Join(args, " "), err, &log)
		}
	})
	return output
}

// freeAddress returns a free loopback address.
func freeAddress(t *testing.T) string {
	t.Helper()
	free, err := freeport.Addresses(1)
	require.NoError(t, err)
	return free[0]
}

const rolloutPlan = `{name: measured, flag: new-checkout, target: {variant: "on"}, steps: [{setWeight: 10}, {hold: 1h}], notify: [webhook:releases],
  analysis: {background: {startingStep: 1, metrics: [{name: errors, interval: 1s, successCondition: result < 1, consecutiveErrorLimit: -1,
    web: {url: "%s/{{args.cohort}}", jsonPath: "{$.value}"}}]}}}`

// collectServerItems collects the routes, JSON fields and metrics of two servers and an edge, exercising them until complete returns true.
func collectServerItems(t *testing.T, offer func(string, ...any), complete func() bool) {
	outside := httptest.NewServer(http.NotFoundHandler()) // a metric provider and a webhook receiver that both fail
	t.Cleanup(outside.Close)
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	receivers := write("webhooks.yaml", fmt.Sprintf("releases: {url: %q, secret_env: HOME}\n", outside.URL))
	https, gossip := []string{freeAddress(t), freeAddress(t)}, []string{freeAddress(t), freeAddress(t)}
	for i, own := range https {
		startHoist(t, "server", "--http", own, "--peer", freeAddress(t), "--gossip", gossip[i],
			"--node-name", fmt.Sprint("server-", i), "--data-dir", t.TempDir(),
			"--join", strings.Join(gossip, ","), "--bootstrap-expect", "2", "--disk-ballast", "0",
			"--insecure-no-auth", "--insecure", "--notification-allowlist", "127.0.0.1", "--webhooks-file", receivers)
	}
	does := func(args ...string) {
		t.Helper()
		out, code := runCLI(t, append(args, "--addr", https[0])...)
		require.Zero(t, code, "hoist %s: %s", strings.Join(args, " "), out)
	}
	does("health", "--current", "--wait", "--timeout", "30s")
	does("apply", "-f", filepath.Join("..", "..", "examples", "shop"), "-e", "dev")
	does("flag", "enable", "new-checkout")
	does("rollout", "start", "-f", write("plan.yaml", fmt.Sprintf(rolloutPlan, outside.URL)))
	edge := freeAddress(t)
	startHoist(t, "edge", "--upstream", https[0], "--env", "dev", "--http", edge, "--data-dir", t.TempDir(), "--insecure-no-auth")
	out, code := runCLI(t, "health", "--wait", "--timeout", "30s", "--addr", edge)
	require.Zero(t, code, out)

	response, err := http.Post("http://"+https[0]+"/ofrep/v1/evaluate/flags/new-checkout",
		"application/json", strings.NewReader(`{"context":{"targetingKey":"u"}}`))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())

	collectRoutes(t, httpGet(t, https[0], "/api/v1/openapi.json"), offer)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, at := range append(https, edge) {
			collectMetrics(string(httpGet(t, at, "/metrics")), offer)
		}
		if complete() && !*update {
			return
		}
	}
}

func httpGet(t *testing.T, address, path string) []byte {
	t.Helper()
	r, err := http.Get("http://" + address + path)
	require.NoError(t, err)
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	require.Equal(t, 200, r.StatusCode, "%s", body)
	return body
}

var (
	metricSamplePattern = regexp.MustCompile(`(?m)^(hoist_\w+?)(?:_bucket|_sum|_count)?(?:\{(.*)\})? `)
	metricLabelPattern  = regexp.MustCompile(`(\w+)="`)
)

func collectMetrics(text string, offer func(string, ...any)) {
	for _, s := range metricSamplePattern.FindAllStringSubmatch(text, -1) {
		offer("metric %s", s[1])
		for _, l := range metricLabelPattern.FindAllStringSubmatch(s[2], -1) {
			if l[1] != "le" {
				offer("metric %s %s", s[1], l[1])
			}
		}
	}
}

// openAPISchema is the part of an OpenAPI schema that this test reads.
type openAPISchema struct {
	Ref                  string `json:"$ref"`
	AnyOf, OneOf, AllOf  []openAPISchema
	Properties           map[string]openAPISchema
	Items                *openAPISchema
	AdditionalProperties any
	Enum                 []any
}

type openAPIBody struct {
	Content map[string]struct{ Schema openAPISchema }
}

var pathParameterPattern = regexp.MustCompile(`\{[^}]*\}`)

// collectRoutes collects each operation of an OpenAPI document, with its query parameters and its request and response fields.
func collectRoutes(t *testing.T, document []byte, offer func(string, ...any)) {
	type parameter struct {
		Ref      string `json:"$ref"`
		In, Name string
	}
	var all struct {
		Paths map[string]map[string]struct {
			Parameters  []parameter
			RequestBody openAPIBody
			Responses   map[string]openAPIBody
		}
		Components struct {
			Schemas    map[string]openAPISchema
			Parameters map[string]parameter
		}
	}
	require.NoError(t, json.Unmarshal(document, &all))
	var members func(of string, s openAPISchema, within ...string)
	members = func(of string, s openAPISchema, within ...string) {
		if reference := strings.TrimPrefix(s.Ref, "#/components/schemas/"); reference != "" {
			if !slices.Contains(within, reference) {
				members(of, all.Components.Schemas[reference], append(slices.Clone(within), reference)...)
			}
			return
		}
		for _, other := range slices.Concat(s.AnyOf, s.OneOf, s.AllOf) {
			members(of, other, within...)
		}
		for key, p := range s.Properties {
			offer("%s.%s", of, key)
			members(of+"."+key, p, within...)
		}
		if s.Items != nil {
			members(of+"[]", *s.Items, within...)
		}
		if more, ok := s.AdditionalProperties.(map[string]any); ok {
			data, err := json.Marshal(more)
			require.NoError(t, err)
			var s openAPISchema
			require.NoError(t, json.Unmarshal(data, &s))
			members(of+".*", s, within...)
		}
		for _, value := range s.Enum {
			offer("%s=%v", of, value)
		}
	}
	for name := range all.Components.Schemas { // generated clients name their types after them
		offer("schema %s", name)
	}
	for path, operations := range all.Paths {
		for method, o := range operations {
			route := strings.ToUpper(method) + " " + pathParameterPattern.ReplaceAllString(path, "{}")
			offer("route %s", route)
			for _, p := range o.Parameters {
				p = cmp.Or(all.Components.Parameters[strings.TrimPrefix(p.Ref, "#/components/parameters/")], p)
				switch p.In {
				case "query":
					offer("query %s %s", route, p.Name)
				case "header":
					offer("header %s", p.Name)
				}
			}
			for _, c := range o.RequestBody.Content {
				members("request "+route+" ", c.Schema)
			}
			for _, r := range o.Responses {
				for _, c := range r.Content {
					members("answer "+route+" ", c.Schema)
				}
			}
		}
	}
}
