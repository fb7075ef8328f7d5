package program

import (
	"errors"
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
func nextCommand(a *command.App, c *cobra.Command, args []string, info *hoistv1.ErrorInfo, isEmergencyAllowed bool) string {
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
		return protectedCommands(a, c, args, isEmergencyAllowed)
	case kind == model.KindStale && isAboutPromotion:
		return "hoist promotion validate " + output.ShellWord(c.Flags().Arg(0)) + a.Target.Options
	case kind == model.KindDrift && isAboutPromotion:
		return "hoist promotion drift " + output.ShellWord(c.Flags().Arg(0)) + a.Target.Options
	}
	return ""
}

// allowsEmergency reports whether the caller may repeat a rejected write as an emergency change.
func allowsEmergency(err error) bool { return errors.Is(err, command.ErrEmergencyAllowed) }

// protectedCommands returns the alternatives to a write that a protected environment has rejected. One that takes effect at once comes
// first, because an incident cannot wait for an approval.
func protectedCommands(a *command.App, c *cobra.Command, args []string, isEmergencyAllowed bool) string {
	const emergency = "in an emergency; it takes effect at once, and is reviewed afterwards"
	var lines []string
	if isEmergencyAllowed {
		lines = append(lines, failure.Step(commandLine(args)+" --comment REASON", emergency))
	}
	lines = append(lines, commandLine(args)+" --change TITLE")
	switch c.CommandPath() {
	case "hoist flag disable":
		lines = append(lines, "hoist flag kill "+output.ShellWord(c.Flags().Arg(0))+a.ScopedOptions())
	case "hoist segment remove": // no edit of a segment is an emergency change, because a segment can also block users
		target := "hoist flag target FLAG off USER --comment REASON" + a.ScopedOptions()
		lines = append(lines, failure.Step(target, "in an emergency, for each flag"))
	}
	return strings.Join(lines, "\n   or: ")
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
