// Package command provides what all commands share: output streams, the server connection, and the options of writes.
//
// A read command is built as follows. Scoped adds the connection options, and Printing adds the output options:
//
//	c := &cobra.Command{Use: "get KEY", Args: command.Takes("KEY"), RunE: a.Connected(
//		func(ctx context.Context, n *remote.Node, args []string) error { … return a.Show(view) })}
//	return a.Printing(a.Scoped(c), output.ListFormats...)
//
// A write command gets its options from Changing, and performs the write with Write, or with Send and Report:
//
//	var w *command.Writing // set below, and read when the command runs
//	c.RunE = a.Connected(func(…) error { return command.Write(ctx, a, n, w, "flag "+args[0]+" deleted", call) })
//	c, w = a.Changing(c, fsm.DeleteFlag{})
package command

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// App holds the output streams, environment variables and shared options of one run of the program. All commands are built around one App,
// which cobra fills while it parses the command line.
type App struct {
	Stdout, Stderr io.Writer // Stdout is for data, Stderr for everything else
	Variables      input.Variables
	Target         remote.Target
	Output         string        // -o: one of the formats that the command passed to Printing
	Timeout        time.Duration // --timeout: limits one call, or a write with all its retries
	Level          slog.LevelVar // log level of a server

	progress   progressLine
	wideEffect bool // see PrintingEffect

	PrintsToFile bool // Stdout is redirected to a regular file
}

// Group is the RunE of a command that has only subcommands. It prints the help if there are no arguments, and otherwise reports an unknown
// subcommand.
func Group(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	return UnknownCommand(cmd, args)
}

// Noun returns a command that only groups subcommands.
func Noun(use, short, example string, aliases []string, verbs ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use:     use,
		Short:   short,
		Example: example,
		Aliases: aliases,
		Args:    cobra.ArbitraryArgs, RunE: Group,
	}
	c.SuggestionsMinimumDistance = 2
	c.AddCommand(verbs...)
	return c
}

// Takes requires exactly the named positional arguments.
func Takes(names ...string) cobra.PositionalArgs { return Between(len(names), names...) }

// Between requires the first least of the named positional arguments and allows the others.
func Between(least int, names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least {
			return failure.Usage(cmd, "%s is missing", strings.Join(names[len(args):least], " and "))
		}
		if len(args) > len(names) {
			return failure.Usage(cmd, "unexpected argument %q", args[len(names)])
		}
		return nil
	}
}

// Remote adds the options of commands that connect to a server.
func (a *App) Remote(c *cobra.Command) *cobra.Command {
	f := c.Flags()
	f.StringVar(&a.Target.Addr, "addr", "",
		"server URL, or a loopback host:port; separate several with commas to fail over (HOIST_ADDR; default 127.0.0.1:7700)")
	f.StringVar(&a.Target.Tenant, "tenant", "",
		"tenant; only for tokens created with --everywhere (HOIST_TENANT; default: the tenant of the token)")
	f.StringVar(&a.Target.Token, "token", "", "authentication token (HOIST_TOKEN)")
	remote.TrustFlags(f, &a.Target.Trust)
	f.StringVar(&a.Target.Context, "context", "", "saved connection options to use; see hoist context")
	input.DurationFlag(f, &a.Timeout, "timeout", time.Millisecond, 10*time.Second, "timeout of a request")
	return c
}

// Scoped adds --env and the options of Remote.
func (a *App) Scoped(c *cobra.Command) *cobra.Command {
	a.Remote(c)
	c.Flags().StringVarP(&a.Target.Environment, "env", "e", "", "environment (HOIST_ENV; default dev)")
	return c
}

// checkedEnvironmentKey is the annotation of the option of CheckedEnvironment.
const checkedEnvironmentKey = "checked-environment"

// CheckedEnvironment adds --env to a command whose argument determines the environment, so that the option is only checked.
func CheckedEnvironment(c *cobra.Command, usage string) *string {
	env := c.Flags().StringP("env", "e", "", usage)
	c.Flags().Lookup("env").Annotations = map[string][]string{checkedEnvironmentKey: nil}
	return env
}

// SelectsEnvironment reports whether --env limits a command to one environment.
func SelectsEnvironment(c *cobra.Command) bool {
	option := c.Flags().Lookup("env")
	if option == nil {
		return false
	}
	_, isChecked := option.Annotations[checkedEnvironmentKey]
	return !isChecked
}

// subjectKey is the annotation that stores the arguments of Subject.
const subjectKey = "subject"

// Subject returns Annotations that let an option also be given as a positional argument, as in "hoist env freeze production". Its arguments
// are pairs of a placeholder for the usage line and an option name.
func Subject(namesAndOptions ...string) map[string]string {
	return map[string]string{subjectKey: strings.Join(namesAndOptions, " ")}
}

// SubjectOf returns the placeholders and options that were passed to Subject, or nil for other commands.
func SubjectOf(c *cobra.Command) (names, options []string) {
	for pair := range slices.Chunk(strings.Fields(c.Annotations[subjectKey]), 2) {
		names, options = append(names, pair[0]), append(options, pair[1])
	}
	return names, options
}

// Printing adds -o with the formats that the command supports. The first is the default.
func (a *App) Printing(c *cobra.Command, formats ...string) *cobra.Command {
	c.Flags().StringVarP(&a.Output, "output", "o", formats[0], "output: "+strings.Join(formats, ", "))
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("output") {
			a.Output = formats[0] // the variable is shared, but each command has its own default
		}
		if !slices.Contains(formats, a.Output) {
			return failure.Usage(cmd, "invalid -o %q: expected one of %s", a.Output, strings.Join(formats, ", "))
		}
		return inner(cmd, args)
	}
	SetChoices(c, "output", formats...)
	return c
}

// ChoicesKey is the annotation of an option that lists the values that shell completion offers.
const ChoicesKey = "choices"

// SetChoices sets the values that shell completion offers for an option.
func SetChoices(c *cobra.Command, option string, values ...string) {
	_ = c.Flags().SetAnnotation(option, ChoicesKey, values) // fails only for an unknown option
}

// Required rejects a command line that lacks the option. Cobra's own check does not return the exit code and hint of a usage error.
func Required(c *cobra.Command, option string) *cobra.Command {
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed(option) {
			return failure.Usage(cmd, "--%s is missing", option)
		}
		return inner(cmd, args)
	}
	return c
}

// Connect resolves the target and returns its clients. Nothing is sent before the first call.
func (a *App) Connect() (*remote.Node, error) {
	if err := a.Target.Resolve(a.Variables); err != nil {
		return nil, err
	}
	a.Target.Timeout, a.Target.OnStale = a.Timeout, a.warnStale
	target := a.Target
	target.OnCall = func() func() { return a.Progress("waiting for the server") }
	var warned sync.Once
	target.OnTokenRejected = func(addr string, err error) {
		warned.Do(func() {
			a.Notef("warning: skipped a server at %s, which rejected the token: %s", addr, failure.From(err).Message)
		})
	}
	return remote.Dial(target)
}

// AllowStaleOption is the name of the option with which exports and the output for scripts accept the data of a stale server.
const AllowStaleOption = "allow-stale"

// warnStale prints the warning for a read from a stale server. The exit code does not change.
func (a *App) warnStale(addr string, age time.Duration) {
	a.Notef("warning: %s is stale: it was last confirmed as current %s ago, so newer changes may be missing (hoist cluster status)",
		addr, age.Round(time.Second))
}

// RequireOneServer rejects an address list. It is for commands about one particular server, for which failover would change the subject.
func RequireOneServer(c *cobra.Command, n *remote.Node) error {
	if n.Servers() == 1 {
		return nil
	}
	first, _ := n.Current()
	return &failure.Error{Code: failure.ExitUsage, Try: "the same command with --addr " + first,
		Message: fmt.Sprintf("%s addresses one server, but %q lists %d", c.CommandPath(), n.Addr, n.Servers())}
}

// ConnectedToOne is Connected for a command about one particular server.
func (a *App) ConnectedToOne(do func(ctx context.Context, n *remote.Node, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			if err := RequireOneServer(cmd, n); err != nil {
				return err
			}
			return do(ctx, n, args)
		})(cmd, args)
	}
}

// Connected returns a RunE that connects and then calls do.
func (a *App) Connected(do func(ctx context.Context, n *remote.Node, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		n, err := a.Connect()
		if err != nil {
			return err
		}
		return do(cmd.Context(), n, args)
	}
}
