package accesscmd

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// Context returns the "hoist context" command, which edits the configuration file and needs no server.
func Context(a *command.App) *cobra.Command {
	return command.Noun(
		"context",
		"Save a server's address, token and environment for later commands",
		"  hoist context set shop --addr https://flags.example.com --token \"$TOKEN\"\n  hoist context set -e staging",
		[]string{"contexts"},
		contextSetCommand(a),
		contextUseCommand(a),
		contextListCommand(a),
	)
}

func contextSetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "set [NAME]",
		Aliases: []string{"create", "add"},
		Short:   "Save connection options, and use them from now on",
		Long:    `Save the given connection options as a context, and make it the current context. Without NAME, the current context is changed.`,
		Example: "  hoist context set shop --addr https://flags.example.com --token \"$TOKEN\"\n  hoist context set -e staging",
		Args:    command.Between(0, "NAME"),
	}
	f := c.Flags()
	f.String("addr", "", "server URL, or a loopback host:port; separate several with commas")
	f.StringP("env", "e", "", "environment")
	f.String("tenant", "", "tenant; only for tokens created with --everywhere")
	token := f.String("token", "", "token, which is saved for this address in a file that only you can read")
	f.String("token-file", "", "file that contains the token")
	f.String("ca-file", "", "PEM file with the CAs to trust")
	f.String("cert-file", "", "PEM file with a client certificate")
	f.String("key-file", "", "PEM file with the key of --cert-file")
	c.MarkFlagsMutuallyExclusive("token", "token-file")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if f.NFlag() == 0 {
			return failure.Usage(cmd, "nothing to save; specify an option such as --addr URL")
		}
		file, _, err := remote.ReadContexts(a.Variables)
		if err != nil {
			return err
		}
		fields, err := contextFields(cmd)
		if err != nil {
			return err
		}
		name := cmp.Or(strings.Join(args, ""), file.Current, "default")
		if _, exists := file.Contexts[name]; exists && cmd.CalledAs() == "create" {
			return &failure.Error{Code: failure.ExitConflict, Message: output.Sprintf("context %s already exists", name),
				Try: "set instead of create, or another name"}
		}
		fields["addr"] = cmp.Or(fields["addr"], file.Contexts[name].Addr, a.Variables.Get("HOIST_ADDR"), remote.DefaultAddr)
		if err := remote.CheckSchemes(fields["addr"]); err != nil {
			return err
		}
		for _, addr := range remote.Addresses(fields["addr"]) {
			if _, err := remote.BaseURL(addr); err != nil {
				return err
			}
		}
		if *token != "" {
			if err := remote.SaveSession(a.Variables, fields["addr"], *token); err != nil {
				return err
			}
			if file.Contexts[name].TokenFile != "" { // it would take precedence
				fields["token_file"] = ""
			}
		}
		return switchContext(a, name, fields)
	}
	return c
}

// contextFields returns the given options as fields of a context. Paths become absolute, so that they work in any directory.
func contextFields(cmd *cobra.Command) (fields map[string]string, err error) {
	fields = map[string]string{}
	for _, option := range []string{"addr", "env", "tenant", "token-file", "ca-file", "cert-file", "key-file"} {
		value := cmd.Flag(option).Value.String()
		if value == "" {
			continue
		}
		if strings.HasSuffix(option, "-file") {
			if value, err = filepath.Abs(value); err != nil {
				return nil, err
			}
		}
		fields[strings.ReplaceAll(option, "-", "_")] = value
	}
	return fields, nil
}

// switchContext saves a context as the current one, and reports what later commands will address.
func switchContext(a *command.App, name string, fields map[string]string) error {
	if err := remote.SaveContext(a.Variables, name, fields); err != nil {
		return err
	}
	file, _, err := remote.ReadContexts(a.Variables)
	if err != nil {
		return err
	}
	saved := file.Contexts[name]
	addr, environment := cmp.Or(saved.Addr, remote.DefaultAddr), cmp.Or(saved.Env, remote.DefaultEnvironment)
	a.Print("context %s is current: environment %s at %s\n", name, environment, addr)
	for _, pair := range [][2]string{{"HOIST_ADDR", addr}, {"HOIST_ENV", environment}} {
		if value := a.Variables.Get(pair[0]); value != "" && value != pair[1] {
			a.Notef("warning: %s=%s takes precedence; to use the context: unset %[1]s", pair[0], value)
		}
	}
	return nil
}

func contextUseCommand(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Switch to a saved context", Example: "  hoist context use shop", Args: command.Takes("NAME"),
		RunE: func(_ *cobra.Command, args []string) error {
			file, _, err := remote.ReadContexts(a.Variables)
			if err != nil {
				return err
			}
			if _, ok := file.Contexts[args[0]]; !ok {
				return &failure.Error{Code: failure.ExitNotFound, Message: fmt.Sprintf("context %q not found", args[0])}
			}
			return switchContext(a, args[0], nil)
		},
	}
}

func contextListCommand(a *command.App) *cobra.Command {
	return a.Printing(&cobra.Command{
		Use: "list", Short: "List the saved contexts", Example: "  hoist context list", Args: command.Takes(),
		RunE: func(*cobra.Command, []string) error {
			file, _, err := remote.ReadContexts(a.Variables)
			if err != nil {
				return err
			}
			v := output.View{Header: []string{"NAME", "CURRENT", "ADDRESS", "ENV"}, Names: slices.Sorted(maps.Keys(file.Contexts))}
			for _, name := range v.Names {
				saved := file.Contexts[name]
				v.Rows = append(v.Rows, []string{name, output.YesNo(name == file.Current),
					cmp.Or(saved.Addr, remote.DefaultAddr), cmp.Or(saved.Env, remote.DefaultEnvironment)})
			}
			return a.ShowList(v, "No contexts. Save one with: hoist context set NAME --addr URL")
		},
	}, "table", "name")
}
