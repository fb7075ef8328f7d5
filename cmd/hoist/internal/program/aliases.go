package program

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/format/spelling"
)

// commandAliases holds the names that other tools have for a subcommand. An alias applies unless a sibling has that name.
var commandAliases = map[string][]string{
	"get": {"show", "view", "describe"}, "list": {"ls"}, "set": {"update"}, "enable": {"on"}, "disable": {"off"},
	"eval": {"evaluate"}, "revoke": {"delete"},
}

// optionAliases holds pairs of a name that other commands or tools have for an option, and the option. An alias applies unless the command
// has an option of that name.
var optionAliases = [][2]string{
	{"reason", "comment"}, {"environment", "env"}, {"server", "addr"}, {"until", "for"},
}

// optionGuesses maps an unknown option to what the user probably needs. The first word of a suggestion is an option, and the first
// suggestion that the command supports is shown.
var optionGuesses = map[string][]string{
	"at":         {"--start-at TIME"},
	"for":        {"--until DURATION"},
	"expires":    {"--until TIME"},
	"ttl":        {"--expires DURATION", "--until DURATION"},
	"percentage": {"--split on=10%", "--steps 10,50,100"},
	"percent":    {"--split on=10%", "--percentage 10", "--steps 10,50,100"},
	"rollout":    {"--split on=10%"},
	"variation":  {"--variant", "--then VARIANT"},
	"variant":    {"--then VARIANT", "--value VARIANT"},
	"serve": {
		"--then VARIANT",
		"--default VARIANT",
	},
	"segment": {"--if 'segment KEY'"},
	"message": {"--comment TEXT"},
	"m":       {"--comment TEXT"},
	"title":   {"--change TITLE"},
	"url":     {"--addr URL"},
	"host":    {"--addr URL"},
	"format":  {"--output json"},
	"force":   {"--yes"},
	"n":       {"--env ENV"},
	"project": {"--tenant TENANT"},
	"type":    {"--kind"},
	"key":     {"--user KEY"},
	"search":  {"--query TEXT"},
}

// expandShortcut returns the arguments that "hoist --version" and "hoist kill" stand for, and other arguments unchanged.
func expandShortcut(args []string) []string {
	switch {
	case len(args) == 0:
	case args[0] == "--version" || args[0] == "-v":
		return append([]string{"version"}, args[1:]...)
	case args[0] == "kill" || args[0] == "unkill":
		return append([]string{"flag"}, args...)
	}
	return args
}

// addAliases lets the subcommands of parent accept commandAliases, optionAliases and --json.
func addAliases(parent *cobra.Command) {
	for _, c := range parent.Commands() {
		addAliases(c)
		for _, alias := range commandAliases[c.Name()] {
			if command.Subcommand(parent, alias) == nil {
				c.Aliases = append(c.Aliases, alias)
			}
		}
		f := c.Flags()
		for _, pair := range optionAliases {
			if f.Lookup(pair[0]) == nil && f.Lookup(pair[1]) != nil {
				command.OldName(f, pair[1], pair[0])
			}
		}
		if format := f.Lookup(
			"output",
		); format != nil && f.Lookup("json") == nil &&
			slices.Contains(format.Annotations[command.ChoicesKey], "json") {
			f.BoolFunc("json", "same as -o json", func(value string) error {
				if value != "true" {
					return errors.New("expected no value")
				}
				return f.Set("output", "json")
			})
			f.Lookup("json").Hidden = true
		}
	}
}

// optionError returns the usage error for options that do not parse. For an unknown option, its hint is what was probably meant.
func optionError(c *cobra.Command, err error) error {
	if c.HasSubCommands() && c.Flags().NArg() > 0 { // the option may be right for the command that was meant
		return command.UnknownCommand(c, c.Flags().Args())
	}
	usage := failure.From(failure.Usage(c, "%s", describeFlagError(err)))
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return usage
	}
	name := unknown.GetSpecifiedName()
	usage.Message = output.Sprintf("unknown option --%s", name) // pflag calls it a flag
	if unknown.GetSpecifiedShortnames() != "" {
		usage.Message = output.Sprintf("unknown option -%s", name)
	}
	var known []string
	c.Flags().VisitAll(func(option *pflag.Flag) { known = append(known, option.Name) })
	for _, guess := range append(slices.Clone(optionGuesses[name]), "--"+spelling.Nearest(name, known)) {
		if slices.Contains(known, strings.TrimPrefix(strings.Fields(guess)[0], "--")) {
			usage.Try = guess
			break
		}
	}
	return usage
}
