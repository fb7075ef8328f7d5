package server

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// greeting is what `hoist dev` prints when it is ready.
type greeting struct {
	program       string // as the user invoked it
	url, link     string // of the server, and of the web UI
	path, dataDir string // both may be empty
	flags         int    // in the environment
	flagsInFiles  int
	exampleKey    string          // empty if there is no flag to evaluate
	tokens        *command.Tokens // empty without authentication
	options       cliOptions
}

// cliOptions is what the user's other commands need to reach the development server.
type cliOptions struct {
	server      string // --addr and --tenant, each after a space
	environment string // -e, after a space
	needsToken  bool   // the commands would not use the admin token
}

// newGreeting collects the greeting of a server that has loaded its files.
func newGreeting(ctx context.Context, a *command.App, n *remote.Node, d *devOptions, files *devFiles,
	tokens *command.Tokens) (*greeting, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	g := &greeting{program: os.Args[0], url: n.Base, path: files.path, dataDir: d.dataDir, flagsInFiles: len(files.defined), tokens: tokens,
		options: findCLIOptions(a.Variables, n.Target)}
	var err error
	g.link, err = command.PageAddress(ctx, n)
	if err != nil {
		g.link = n.Base + "/ui/" // there the web UI prompts for a token
	}
	g.flags, err = countFlags(ctx, n)
	if err != nil {
		return nil, err
	}
	g.exampleKey, err = findExampleKey(ctx, n, files)
	return g, err
}

// countFlags returns the number of flags in the environment.
func countFlags(ctx context.Context, n *remote.Node) (int, error) {
	list, err := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
	for _, e := range list.GetEnvironments() {
		if e.GetKey() == n.Environment {
			return int(e.GetFlags()), nil
		}
	}
	return 0, err
}

// findExampleKey returns the first flag of the files, or else of the environment, or "". It skips archived flags.
func findExampleKey(ctx context.Context, n *remote.Node, files *devFiles) (string, error) {
	for _, f := range files.defined {
		if !f.Archived {
			return f.Key, nil
		}
	}
	list, err := n.Flags.List(ctx, &hoistv1.ListFlagsRequest{Environment: n.Environment, PageSize: 1})
	if len(list.GetFlags()) == 0 {
		return "", err
	}
	return list.GetFlags()[0].GetFlag().GetKey(), nil
}

// findCLIOptions compares the server with the target that a command resolves from the user's variables and contexts.
func findCLIOptions(vars input.Variables, server remote.Target) (o cliOptions) {
	// Another terminal may lack the variables of this one, so only the default address can go without --addr.
	var implicit remote.Target
	if err := implicit.Resolve(vars); err != nil || implicit.Addr != server.Addr || server.Addr != remote.DefaultAddr {
		o.server = " --addr " + output.ShellWord(server.Addr)
	}
	explicit := remote.Target{Addr: server.Addr}
	err := explicit.Resolve(vars)
	findsToken := err == nil && explicit.Token == server.Token && remote.SavedToken(vars, server.Addr) == server.Token
	o.needsToken = server.Token != "" && !findsToken
	if cmp.Or(explicit.Tenant, server.Tenant) != server.Tenant {
		o.server += " --tenant " + server.Tenant
	}
	if explicit.Environment != server.Environment {
		o.environment = " -e " + server.Environment
	}
	return o
}

// write prints the greeting. Without showsTokens it has no token, because it may end up in a log.
func (g *greeting) write(w io.Writer, showsTokens bool) {
	var text strings.Builder // written at once, so that no log line interrupts it
	section := func(label string, lines ...string) {
		for _, line := range lines {
			output.Printf(&text, "  %-8s%s\n", label, line)
			label = ""
		}
	}
	output.Printf(&text, "hoist is ready at %s, with %s.\n\n", g.url, g.describeFlags())
	section("Web UI", g.link)
	if strings.Contains(g.link, "#code=") {
		section("", "It signs you in once, within a minute. The ui command opens a new one.")
	}
	section("Try", g.suggestCommands(showsTokens)...)
	text.WriteString("\n")
	switch {
	case g.tokens.Admin == "":
		section("Tokens", "none: authentication is disabled")
	case showsTokens: // a token and its label fill 80 columns
		section("Tokens", "admin is for the CLI, server for backends, and client for browsers:")
		section("admin", g.tokens.Admin)
		section("server", g.tokens.Server)
		section("client", g.tokens.Client)
	default:
		section("Tokens", "admin, server and client are on standard output, after the address")
	}
	text.WriteString("\n")
	if g.path != "" {
		output.Printf(&text, "Edits to %s are applied when you save them. ", g.path)
	} else if g.dataDir == "" {
		text.WriteString("Flags are kept in memory only. ")
	}
	fmt.Fprintln(w, text.String()+"Ctrl-C stops the server.")
}

// describeFlags returns the number of flags and their origin.
func (g *greeting) describeFlags() string {
	count := english.Plural(g.flags, "flag", "")
	if g.flags == 0 {
		count = "no flags"
	}
	switch {
	case g.path != "" && g.flagsInFiles != g.flags:
		return fmt.Sprintf("%s, %d of them from %s", count, g.flagsInFiles, g.path)
	case g.path != "":
		return count + " from " + g.path
	case g.dataDir != "":
		return count + " in " + g.dataDir
	}
	return count
}

// suggestCommands returns shell commands that work in this order.
func (g *greeting) suggestCommands(showsTokens bool) (commands []string) {
	if g.options.needsToken && showsTokens {
		commands = append(commands, "export HOIST_TOKEN="+g.tokens.Admin)
	} else if g.options.needsToken {
		commands = append(commands, "# first set HOIST_TOKEN to the admin token")
	}
	program, options := output.ShellWord(g.program), g.options.server+g.options.environment
	suggest := func(arguments string) { commands = append(commands, program+" "+arguments+options) }
	const explain = " -c targetingKey=user-7 --explain"
	switch {
	case g.exampleKey != "":
		suggest("flag list")
		suggest("eval " + g.exampleKey + explain)
	case g.flags == 0:
		suggest("flag create new-checkout --default on --enabled")
		suggest("eval new-checkout" + explain)
	default:
		suggest("flag list --archived")
	}
	return append(commands, program+" ui"+g.options.server)
}

// dialAddress returns the address at which this machine reaches a listener: the loopback address if it listens on all interfaces.
func dialAddress(listening string) string {
	if host, port, err := net.SplitHostPort(listening); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listening
}
