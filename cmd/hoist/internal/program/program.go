// Package program assembles the command tree and implements the behaviour that all commands share.
package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/bench"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/accesscmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/changecmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/clustercmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/envcmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/evalcmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/experimentcmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/filecmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/flagcmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/cli/rolloutcmd"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/demo"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/imports"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/operator"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/server"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/transport/client"
)

// Run executes one command line and returns the exit code of the process. Tests run the whole program with it.
func Run(ctx context.Context, args []string, vars input.Variables, stdout, stderr io.Writer) int {
	checked := &checkedWriter{Writer: stdout}
	if !output.IsTerminal(stdout) { // commands recognize a terminal by its *os.File
		stdout = checked
	}
	a := &command.App{Stdout: stdout, Stderr: stderr, Variables: vars, PrintsToFile: isRegularFile(checked.Writer)}
	root := newRootCommandFor(a, args)
	expanded := expandEvalContexts(expandShortcut(root, args))
	if !slices.Equal(expanded, args) { // a shortcut can lead to another branch
		args, root = expanded, newRootCommandFor(a, expanded)
	}
	// Only on demand: cobra keeps completion functions, and with them the whole tree, in a global map.
	if slices.Contains(args, cobra.ShellCompRequestCmd) || slices.Contains(args, cobra.ShellCompNoDescRequestCmd) {
		addCompletion(a, root)
	}
	root.SetArgs(args)
	if found, _, err := root.Find(args); err == nil {
		if found.HasSubCommands() && slices.Contains(args, "--help") {
			found.FParseErrWhitelist.UnknownFlags = true // options such as --addr belong to its subcommands
		}
		if isWrite := found.Flags().Lookup("dry-run") != nil; isWrite {
			defer surviveClosedPipes()()
		}
	}
	warnOfRepeatedOptions(a, root, args)
	command, err := root.ExecuteContextC(ctx)
	if err = checked.checkResult(err); err == nil {
		return failure.ExitDone
	}
	f, code := failure.From(err), failure.DetailCode(err)
	if code == "NOT_FOUND" && command.CommandPath() == "hoist rollout start" { // it looks up no rollout
		code = phrase.CodeUnknownFlag
	}
	f.Message = withOptionNames(command, f.Message, client.Info(err))
	if problems := client.Info(err).GetProblems(); len(problems) == 1 && problems[0].GetField() == "/id" && f.Try == "" {
		f.Try = notFoundHint(a, command, code)
	}
	if f.Code == failure.ExitNotFound {
		f.Try = cmp.Or(f.Try, notFoundHint(a, command, code))
		if _, local := errors.AsType[*failure.Error](err); !local {
			if hint := promotionHint(ctx, a, command); hint != "" {
				f.Try = hint
			} else {
				f.Message += failure.DidYouMean(nearestKey(ctx, a, command, code, f.Message))
			}
		}
	}
	if _, local := errors.AsType[*failure.Error](err); !local || f.Try == "" {
		f.Try = cmp.Or(nextCommand(a, command, args, client.Info(err), allowsEmergency(err)), f.Try)
	}
	if f.Try == failure.PermissionHint {
		f.Try = cmp.Or(environmentHint(ctx, a, command), permissionHint(command, code, a.Target.UsesWorkload()))
	}
	f.Message, f.Try = maskTokens(f.Message, args), maskTokens(f.Try, args)
	if f.Message != "" {
		fmt.Fprintln(stderr, output.WrapMessage(stderr, "hoist: "+output.Escaped(f.Message, "\n\t")))
	}
	if f.Try != "" {
		fmt.Fprintln(stderr, output.WrapMessage(stderr, "  try: "+output.Escaped(f.Try, "\n\t")))
	}
	return f.Code
}

// tokenPattern matches the secret of a token.
var tokenPattern = regexp.MustCompile(`hst_[\w-]{16,}`)

// maskTokens hides the tokens of the command line in the text of an error, which can quote a misplaced argument.
func maskTokens(text string, args []string) string {
	return tokenPattern.ReplaceAllStringFunc(text, func(token string) string {
		if slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, token) }) {
			return "hst_…"
		}
		return token
	})
}

// permissionHint returns the remedies for a denial that apply to the command and the caller.
func permissionHint(command *cobra.Command, code string, usesWorkload bool) string {
	if code == phrase.CodeWorkloadLimit {
		return "have a user do it with their own token; no role allows it for a workload"
	}
	if code == phrase.CodeAuthorLacksPermission { // the caller's own permissions are not the cause
		return "restore the author's access, or cancel the request and open a new one"
	}
	hint := failure.PermissionHint
	if usesWorkload {
		hint = "ask an administrator to add the permission to the binding in workloads_file"
	}
	if command.CommandPath() == "hoist flag kill" {
		hint += "; a break-glass token can kill, and so can editors under the policy --editors-may-kill"
	}
	return hint
}

// notFoundHint returns the command that lists objects of the kind that was not found.
func notFoundHint(a *command.App, c *cobra.Command, code string) string {
	if code == phrase.CodeUnknownEnvironment && a.Target.Environment == "all" {
		return "hoist flag get KEY --all-envs, or hoist env list"
	}
	if code == phrase.CodeUnknownEnvironment {
		return "hoist env list" + a.Target.Options
	}
	if code == phrase.CodeUnknownTemplate {
		return "hoist template list" + a.ScopedOptions()
	}
	list := "hoist flag list"
	if parent := c.Parent(); parent != nil && code != phrase.CodeUnknownFlag {
		for _, name := range []string{"members", "list"} { // a cluster lists its servers as members
			if found, _, err := parent.Find([]string{name}); err == nil && found != parent && !found.HasSubCommands() {
				list = found.CommandPath()
			}
		}
	}
	if !command.SelectsEnvironment(c) {
		return list + a.Target.Options
	}
	return list + a.ScopedOptions()
}

// Commands returns the command tree for generating documentation. Use Run to execute a command.
func Commands() *cobra.Command {
	return newRootCommand(&command.App{Stdout: io.Discard, Stderr: io.Discard})
}

// constructors holds top-level commands by name.
type constructors map[string]func(*command.App) *cobra.Command

// commandGroups is in the order in which a new user needs the commands.
var commandGroups = []struct {
	id, title string
	commands  constructors
}{
	{"run", "Run hoist:", constructors{
		"server": server.Command, "edge": server.Edge, "operator": operator.Command, "dev": server.Dev,
		"demo": demo.Command,
	}},
	{"flags", "Define and evaluate flags:", constructors{
		"eval": evalcmd.Eval, "flag": flagcmd.Flag, "segment": flagcmd.Segment, "env": envcmd.Env,
		"ui": accesscmd.UI,
	}},
	{"files", "Keep flags in files, and migrate:", constructors{
		"apply": changecmd.Apply, "diff": changecmd.Diff, "export": filecmd.Export, "import": imports.Command,
		"validate": filecmd.Validate, "init": filecmd.Init, "schema": schemaCommand,
	}},
	{"release", "Release safely:", constructors{
		"rollout": rolloutcmd.Rollout, "template": rolloutcmd.Template, "guard": rolloutcmd.Guard, "route": flagcmd.Route,
		"clients": clustercmd.Clients,
	}},
	{"experiment", "Experiment:", constructors{
		"experiment": experimentcmd.Experiment, "metric": experimentcmd.Metric,
	}},
	{"govern", "Review and track changes:", constructors{
		"promotion": changecmd.Promotion, "change": changecmd.Change, "audit": accesscmd.Audit, "notification": clustercmd.Notification,
	}},
	{"access", "Manage access:", constructors{
		"token": accesscmd.Token, "member": accesscmd.Member, "tenant": envcmd.Tenant, "context": accesscmd.Context,
		"login": accesscmd.Login, "logout": accesscmd.Logout, "whoami": accesscmd.Whoami,
	}},
	{"operate", "Operate a cluster:", constructors{
		"cluster": clustercmd.Cluster, "certificate": clustercmd.Certificate, "health": clustercmd.Health, "doctor": clustercmd.Doctor,
		"config": server.Settings, "bench": bench.Command,
	}},
	{"other", "Other commands:", constructors{
		"version": versionCommand,
	}},
}

// newRootCommand builds the whole command tree.
func newRootCommand(a *command.App) *cobra.Command {
	return buildTree(a, func(string) bool { return true })
}

// newRootCommandFor builds only the branch that a command line runs, because the whole tree costs more than most commands do. Help,
// completion and the suggestions for an unknown command get the whole tree.
func newRootCommandFor(a *command.App, args []string) *cobra.Command {
	for _, group := range commandGroups {
		if len(args) == 0 || group.commands[args[0]] == nil {
			continue
		}
		root := buildTree(a, func(name string) bool { return name == args[0] })
		if found, _, err := root.Find(args); err == nil && !found.HasSubCommands() {
			return root
		}
	}
	return newRootCommand(a)
}

// buildTree builds the root command with some of the top-level commands.
func buildTree(a *command.App, includes func(name string) bool) *cobra.Command {
	root := &cobra.Command{
		Use:   "hoist",
		Short: "Feature flags and progressive delivery in one binary, with embedded Raft",
		Long: `hoist serves feature flags and rolls them out safely. Commands use the server at 127.0.0.1:7700 and the environment dev, unless
--addr and -e, HOIST_ADDR and HOIST_ENV, or "hoist context set" specify others.

Try it with "hoist dev", watch a cluster survive leader failures with "hoist demo --chaos", and run it in production with "hoist server".

Three features have no top-level command:
  triggers    kill a flag from an alert: hoist token create --kind trigger
  schedules   change a flag at given times: hoist flag schedule
  configs     one value for all users: hoist flag create --kind config ("hoist config" checks server settings)`,
		Example: `  hoist flag create new-checkout --split on=10% --enabled
  hoist eval new-checkout --user alice --explain
  hoist flag kill new-checkout --reason "payment errors"`,
		PersistentPreRunE: a.ResolveTimes,
		SilenceErrors:     true,
		SilenceUsage:      true,
		Args:              cobra.ArbitraryArgs,
		RunE:              command.Group,
	}
	root.SuggestionsMinimumDistance = 2
	root.SetOut(a.Stdout) // cobra's completion command captures the output when it is created
	root.SetErr(a.Stderr)
	root.SetFlagErrorFunc(optionError)
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.id, Title: group.title})
		for name, construct := range group.commands {
			if includes(name) {
				c := construct(a)
				c.GroupID = group.id
				root.AddCommand(c)
			}
		}
	}
	// Defining an option writes its default to a. Defining the shared options last gives the same defaults for any selection of commands.
	a.Printing(a.Remote(&cobra.Command{}), "table")
	root.SetHelpCommandGroupID("other")
	root.SetCompletionCommandGroupID("other")
	root.SetHelpFunc(func(c *cobra.Command, _ []string) { printHelp(c, false) })
	root.SetHelpCommand(helpCommand())
	addStaleOption(a, root)
	addAliases(root)
	addShortNames(a, root)
	addOptionChecks(root)
	addSubjectArguments(root) // wraps addOptionChecks, so that options set from arguments are checked too
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		for _, shell := range completion.Commands() {
			shell.Example = "  hoist completion " + shell.Name()
		}
		completion.Example = "  source <(hoist completion bash)"
	}
	return root
}
