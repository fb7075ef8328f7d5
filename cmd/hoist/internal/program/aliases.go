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
	"eval": {"evaluate"}, "revoke": {"delete"}, "history": {"log"}, "undo": {"revert"},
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
	"percentage": {"--split on=10%"},
	"percent":    {"--split on=10%", "--percentage 10"},
	"rollout":    {"--split on=10%"},
	"variation":  {"--variant", "--then VARIANT"},
	"variant":    {"--then VARIANT", "--value VARIANT"},
	"serve": {
		"--then VARIANT",
		"--default VARIANT",
	},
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
	"stale":   {"--allow-stale"},
}

// commandOptionAliases is optionAliases for single commands.
var commandOptionAliases = map[string][][2]string{
	"hoist audit list":     {{"actor", "user"}},
	"hoist eval":           {{"attr", "attribute"}},
	"hoist flag create":    {{"bucket-by", "by"}, {"enable", "enabled"}},
	"hoist flag disable":   {{"at", "start-at"}},
	"hoist flag enable":    {{"at", "start-at"}},
	"hoist flag get":       {{"all-environments", "all-envs"}, {"all", "all-envs"}},
	"hoist flag list":      {{"search", "query"}},
	"hoist flag rule add":  {{"when", "if"}, {"serve", "then"}, {"variant", "then"}, {"split", "then"}},
	"hoist flag set":       {{"at", "start-at"}, {"bucket-by", "by"}, {"enable", "enabled"}},
	"hoist segment create": {{"user", "include"}},
	"hoist segment set":    {{"user", "include"}},
	"hoist token create":   {{"ttl", "expires"}, {"type", "kind"}},
}

const stepsOrSplit = "--steps 10,50,100 to release to all users in steps, or hoist flag set KEY --split on=25% to stay at a percentage"

// commandOptionGuesses maps a command with an unknown option to the command that does the job.
var commandOptionGuesses = map[string]string{
	"hoist change list --pending":      "hoist change list --status PENDING",
	"hoist env create --from":          "hoist env create KEY, then hoist promotion create FROM KEY",
	"hoist flag history --from":        "hoist flag diff KEY FROM TO for two revisions, or hoist env diff FROM TO --pattern KEY",
	"hoist flag list --stale":          "hoist flag stale",
	"hoist flag list --all-envs":       "hoist flag get KEY --all-envs, or hoist env diff FROM TO",
	"hoist rollout start --percent":    stepsOrSplit,
	"hoist rollout start --percentage": stepsOrSplit,
	"hoist server --dev":               "hoist dev",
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
		addOptionShortcuts(c)
		f := c.Flags()
		for _, pair := range slices.Concat(optionAliases, commandOptionAliases[c.CommandPath()]) {
			if f.Lookup(pair[0]) == nil && f.Lookup(pair[1]) != nil {
				addOptionAlias(f, pair[1], pair[0])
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
	if guess := commandOptionGuesses[c.CommandPath()+" --"+name]; guess != "" {
		usage.Try = guess
		return usage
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

// addOptionAlias makes an option also work under a commonly guessed name, which the help does not show.
func addOptionAlias(f *pflag.FlagSet, name, alias string) {
	inner := f.GetNormalizeFunc()
	f.SetNormalizeFunc(func(f *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == alias {
			given = name
		}
		return inner(f, given)
	})
}
