// This file implements shell completion. Keys, IDs and names are fetched from the server that the command line addresses.

package program

import (
	"bytes"
	"context"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// listableArgument matches the first argument of a usage line such as "get KEY", if the cluster can list its values.
var listableArgument = regexp.MustCompile(` \[?(KEY|ID|NAME|FLAG|ENV)\b`)

// listFilters holds extra options for a command's list command, so that completion offers only objects that the command can act on.
var listFilters = map[string][]string{
	"hoist rollout pause": {"--live"}, "hoist rollout resume": {"--live"},
	"hoist rollout promote": {"--live"}, "hoist rollout skip": {"--live"},
	"hoist rollout approve": {"--live"}, "hoist rollout abort": {"--live"},
	"hoist change request-review": {"--open"}, "hoist change comment": {"--open"},
	"hoist change approve": {"--open"}, "hoist change apply": {"--open"},
	"hoist change edit": {"--open"}, "hoist change reject": {"--open"},
	"hoist change schedule": {"--open"}, "hoist change cancel": {"--open"}, "hoist change request-changes": {"--open"},
}

// optionValues lists the values that an option accepts. A key without a command applies to that option of every command.
var optionValues = map[string][]string{
	"hoist flag create --kind": {"flag", "config"}, "hoist flag list --kind": {"flag", "config"},
	"hoist flag create --type":    input.FlagTypes,
	"hoist promotion diff --kind": {"flag", "config", "segment"},
	"hoist token create --kind":   {"admin", "server", "client", "edge", "break-glass"},
	"hoist token create --role":   {"viewer", "editor", "approver", "operator", "admin"},
	"--whole":                     {"tenant", "cluster"},
	"--profile":                   {"auto", "lan", "wan"},
}

// optionLists maps an option to the command that lists its values.
var optionLists = map[string][]string{"env": {"env", "list"}, "from": {"env", "list"}, "to": {"env", "list"}, "flag": {"flag", "list"}}

// addCompletion adds completion to c and its subcommands. Arguments are completed from the list command of the same noun, and options from
// the tables above.
func addCompletion(a *command.App, c *cobra.Command) {
	for _, child := range c.Commands() {
		addCompletion(a, child)
	}
	if list := listCommandFor(c); list != nil {
		c.ValidArgsFunction = func(_ *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 && (!strings.Contains(c.Use, "...") || strings.Contains(c.Use, " VARIANT ")) {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return completeFromList(a, prefix, args, list)
		}
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		words := f.Annotations[command.ChoicesKey]
		if words == nil {
			words = optionValues[c.CommandPath()+" --"+f.Name]
		}
		if words == nil {
			words = optionValues["--"+f.Name]
		}
		switch list := optionLists[f.Name]; {
		case words != nil:
			// fails only for an unknown flag
			_ = c.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
		case f.Name == "context":
			_ = c.RegisterFlagCompletionFunc(f.Name, func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
				return contextNames(a), cobra.ShellCompDirectiveNoFileComp
			})
		case list != nil && f.Value.Type() == "string" && c.Flags().Lookup("addr") != nil:
			_ = c.RegisterFlagCompletionFunc(f.Name,
				func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
					return completeFromList(a, prefix, nil, list)
				})
		}
	})
}

// listCommandFor returns the command that lists the values of c's first argument, or nil. For "hoist rollout pause ID" it is "rollout list
// --live".
func listCommandFor(c *cobra.Command) []string {
	found := listableArgument.FindStringSubmatch(c.Use)
	if found == nil || c.Flags().Lookup("addr") == nil || c.Name() == "create" && found[1] == "KEY" {
		return nil
	}
	switch {
	case found[1] == "FLAG" || c.Name() == "eval":
		return []string{"flag", "list"}
	case found[1] == "ENV":
		return []string{"env", "list"}
	case c.Parent().Name() == "cluster":
		return []string{"cluster", "members"}
	}
	if list, _, err := c.Parent().Find([]string{"list"}); err == nil && list != c.Parent() {
		return append(strings.Fields(list.CommandPath())[1:], listFilters[c.CommandPath()]...)
	}
	return nil
}

// completeFromList returns the names of a list command that begin with prefix and are not given yet.
func completeFromList(a *command.App, prefix string, given, list []string) ([]string, cobra.ShellCompDirective) {
	names, err := listNames(context.Background(), a, list)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) || slices.Contains(given, name) })
	return names, cobra.ShellCompDirectiveNoFileComp
}

// listNames runs a list command with -o name. It builds a second command tree with its own App, because the first tree holds another
// command line. The connection options are passed on.
func listNames(ctx context.Context, a *command.App, list []string) ([]string, error) {
	var out bytes.Buffer
	inner := &command.App{Stdout: &out, Stderr: io.Discard, Variables: a.Variables}
	root := newRootCommand(inner)
	command, _, err := root.Find(list)
	if err != nil {
		return nil, err
	}
	args := append(slices.Clone(list), "-o", "name", "--timeout", "2s")
	for _, o := range []struct{ option, text string }{{"addr", a.Target.Addr}, {"tenant", a.Target.Tenant}, {"token", a.Target.Token},
		{"context", a.Target.Context}, {"env", a.Target.Environment},
		{"ca-file", a.Target.Trust.CA}, {"cert-file", a.Target.Trust.Cert}, {"key-file", a.Target.Trust.Key}} {
		if o.text != "" && command.Flags().Lookup(o.option) != nil {
			args = append(args, "--"+o.option, o.text)
		}
	}
	root.SetArgs(args)
	err = root.ExecuteContext(ctx)
	return strings.Fields(out.String()), err
}

// contextNames lists the contexts of the configuration file.
func contextNames(a *command.App) []string {
	data, err := os.ReadFile(remote.ContextsPath(a.Variables))
	if err != nil {
		return nil
	}
	var file remote.ContextsFile
	if yaml.Load(data, &file) != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(file.Contexts))
}
