package program

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// nextCommand returns the command line that continues after the server has rejected c, or "" if the rejection has no single one.
func nextCommand(a *command.App, c *cobra.Command, args []string, info *hoistv1.ErrorInfo) string {
	kind, detail := model.Kind(info.GetCode()), info.GetDetail()
	change := c.Flags().Lookup("change")
	isAboutPromotion := c.HasParent() && c.Parent().Name() == "promotion" && c.Flags().NArg() == 1
	switch {
	case detail.GetCommand() != "":
		line := detail.GetCommand()
		if isAboutPromotion && detail.GetObject() == string(model.ObjectChange)+"/"+c.Flags().Arg(0) && kind != model.KindFrozen {
			line = "hoist promotion get " + output.ShellWord(c.Flags().Arg(0))
		}
		if environment := detail.GetEnvironment(); environment != "" && lacksEnvironment(line) {
			line += " -e " + output.ShellWord(environment)
		}
		return failure.Step(line+a.Target.Options, detail.GetRemedy())
	case info.GetHint() != "":
	case kind == model.KindProtected && change != nil && !change.Changed && c.Flags().ArgsLenAtDash() < 0:
		hint := commandLine(args) + " --change TITLE"
		if c.CommandPath() == "hoist flag disable" {
			hint += "\n   or: hoist flag kill " + output.ShellWord(c.Flags().Arg(0)) + a.ScopedOptions()
		}
		return hint
	case kind == model.KindStale && isAboutPromotion:
		return "hoist promotion validate " + output.ShellWord(c.Flags().Arg(0)) + a.Target.Options
	case kind == model.KindDrift && isAboutPromotion:
		return "hoist promotion drift " + output.ShellWord(c.Flags().Arg(0)) + a.Target.Options
	}
	return ""
}

// lacksEnvironment reports whether a command line has no -e, although its command accepts that option.
func lacksEnvironment(line string) bool {
	words := strings.Fields(strings.TrimPrefix(line, "hoist "))
	if slices.Contains(words, "-e") {
		return false
	}
	found, _, err := newRootCommandFor(&command.App{}, words).Find(words)
	if err != nil || found.HasSubCommands() {
		return true // a newer server may name a command that this release lacks, and most commands need the environment
	}
	return found.Flag("env") != nil
}

// commandLine returns the arguments as a shell command, with a placeholder for a token.
func commandLine(args []string) string {
	words := []string{"hoist"}
	for i, arg := range args {
		switch {
		case strings.HasPrefix(arg, "--token="):
			arg = "--token=TOKEN"
		case i > 0 && args[i-1] == "--token":
			arg = "TOKEN"
		}
		words = append(words, output.ShellWord(arg))
	}
	return strings.Join(words, " ")
}
