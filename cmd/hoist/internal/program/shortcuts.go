package program

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
)

// commandShortcuts maps the first words of a command line to the words that they stand for.
var commandShortcuts = map[string]string{
	"--version":         "version",
	"-v":                "version",
	"audit log":         "audit list",
	"env diff":          "promotion diff",
	"flag diff":         "flag history --diff",
	"flag eval":         "eval",
	"flag list --stale": "flag stale",
	"flag rule list":    "flag get -o wide",
	"flag search":       "flag list",
	"flag status":       "flag get",
	"flag unarchive":    "flag archive --undo",
	"flag untarget":     "flag target --remove",
	"kill":              "flag kill",
	"schedule":          "flag schedule",
	"status":            "cluster status",
	"unkill":            "flag unkill",
}

// expandShortcut returns the arguments that a shortcut such as "hoist kill" stands for, and other arguments unchanged.
func expandShortcut(root *cobra.Command, args []string) []string {
	const maxWords = 3
	for n := 1; n <= min(len(args), maxWords); n++ {
		words, rest := strings.Join(args[:n], " "), args[n:]
		if expansion := commandShortcuts[words]; expansion != "" {
			return append(strings.Fields(expansion), rest...)
		}
		if len(rest) == 0 || slices.Contains(rest, "--help") || slices.Contains(rest, "-h") {
			continue
		}
		found, _, _ := root.Find(args) // the command reports any error when it runs
		lacksVerb, hasSubject := found.HasSubCommands(), !strings.HasPrefix(rest[0], "-")
		switch {
		case words == "audit" && lacksVerb && !hasSubject:
			return append([]string{"audit", "list"}, rest...)
		case words == "flag schedule" && lacksVerb && slices.Contains(rest, "--at"):
			return append([]string{"flag", "schedule", "create"}, rest...)
		case (words == "promote" || words == "flag promote" || words == "flag copy") && hasSubject && slices.Contains(rest, "--to"):
			return append([]string{"promotion", "create", "--execute", "--flag"}, rest...)
		}
	}
	return args
}

// expandEvalContexts reads "hoist eval --context NAME=VALUE" as an attribute of the evaluation context, not as a saved connection.
func expandEvalContexts(args []string) []string {
	if len(args) == 0 || args[0] != "eval" {
		return args
	}
	args = slices.Clone(args)
	for i, value := range args[1:] {
		if args[i] == "--context" && strings.Contains(value, "=") {
			args[i] = "--attribute"
		}
	}
	return args
}

// optionShortcut is a hidden option that sets another option to each of the values that expand returns.
type optionShortcut struct {
	name, option string
	expand       func(value string) []string
}

var definitionShortcuts = []optionShortcut{
	{"percent", "split", expandPercentage}, {"percentage", "split", expandPercentage},
	{"tags", "tag", input.SplitList}, {"variants", "variant", expandVariants},
}

var optionShortcuts = map[string][]optionShortcut{
	"hoist flag create":    definitionShortcuts,
	"hoist flag set":       definitionShortcuts,
	"hoist flag rule add":  {{"segment", "if", func(keys string) []string { return []string{"segment " + keys} }}},
	"hoist segment create": {{"users", "include", input.SplitList}},
	"hoist segment set":    {{"users", "include", input.SplitList}},
}

func expandPercentage(value string) []string {
	return []string{"on=" + strings.TrimSuffix(value, "%") + "%"}
}

// expandVariants splits a list of variants, and gives a variant without a value its key as the value.
func expandVariants(list string) []string {
	variants := input.SplitList(list)
	for i, variant := range variants {
		if !strings.Contains(variant, "=") {
			variants[i] += "=" + variant
		}
	}
	return variants
}

func addOptionShortcuts(c *cobra.Command) {
	f := c.Flags()
	for _, shortcut := range optionShortcuts[c.CommandPath()] {
		f.Func(shortcut.name, "short for --"+shortcut.option, func(text string) error {
			if strings.Trim(text, ", ") == "" {
				return errors.New("expected a value")
			}
			for _, value := range shortcut.expand(text) {
				if err := f.Set(shortcut.option, value); err != nil {
					return err
				}
			}
			return nil
		})
		f.Lookup(shortcut.name).Hidden = true
	}
}
