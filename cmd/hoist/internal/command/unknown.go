package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// commandGuesses maps the commands that users of other tools try to the command that does the job.
var commandGuesses = map[string]string{
	"status":              "cluster status",
	"list":                "flag list",
	"ls":                  "flag list",
	"promote":             "promotion create FROM TO",
	"approve":             "change approve ID",
	"approval":            "change list --open",
	"approvals":           "change list --open",
	"log":                 "audit list",
	"logs":                "audit list",
	"auth":                "login",
	"serve":               "server",
	"user":                "member list",
	"users":               "member list",
	"project":             "tenant list",
	"projects":            "tenant list",
	"webhook":             "notification --help",
	"trigger":             "token create --kind trigger",
	"config set":          "context set NAME --addr URL",
	"config set-context":  "context set NAME --addr URL",
	"config use-context":  "context use NAME",
	"config get-contexts": "context list",
	"config view":         "context list",
	"config list":         "flag list --kind config",
	"config create":       "flag create KEY --kind config --type TYPE --value VALUE",
	"config get":          "flag get KEY",
	"env use":             "context set -e ENV",
	"env diff":            "promotion diff FROM TO",
	"env protect":         "env policy ENV --protected",
	"env set":             "env policy ENV --help",
	"env update":          "env policy ENV --help",
	"env get":             "env policy ENV",
	"flag toggle":         "flag enable KEY, or hoist flag disable KEY",
	"flag status":         "flag get KEY",
	"flag copy":           "promotion create FROM TO --flag KEY",
	"flag promote":        "promotion create FROM TO --flag KEY",
	"flag diff":           "flag history KEY --diff",
	"flag rollout":        "rollout start KEY, or for a fixed percentage hoist flag set KEY --split on=10%",
	"flag rollback":       "flag undo KEY",
	"flag unarchive":      "flag archive KEY --undo",
	"flag untarget":       "flag target KEY VARIANT USER --remove",
	"flag tag":            "flag set KEY --add-tag TAG",
	"flag rename":         "flag set KEY --name NAME for the display name; a key cannot change, so create a new flag",
	"flag split":          "flag set KEY --split on=10%",
	"flag rule move":      "flag edit KEY",
	"flag rule edit":      "flag edit KEY",
	"token rotate":        "token create, then hoist token revoke ID",
	"flag rule list":      "flag get KEY -o wide",
	"rollout stop":        "rollout pause FLAG, or hoist rollout abort FLAG",
	"rollout undo":        "rollout abort FLAG",
	"rollout rollback":    "rollout abort FLAG",
	"rollout create":      "rollout start FLAG",
	"change create":       "flag set KEY --change TITLE",
	"change merge":        "change apply ID",
	"promotion apply":     "promotion execute ID",
}

// UnknownCommand returns the error for arguments that name no subcommand of cmd. Its hint is the command that was probably meant.
func UnknownCommand(cmd *cobra.Command, args []string) error {
	return &failure.Error{Code: failure.ExitUsage, Try: suggestCommand(cmd, args),
		Message: fmt.Sprintf("unknown command %q for %q", args[0], cmd.CommandPath())}
}

func suggestCommand(cmd *cobra.Command, args []string) string {
	word, root := args[0], cmd.Root()
	if len(args) > 1 { // the verb comes first, as in "get flags"
		verb := word
		if verb == "get" && len(args) == 2 {
			verb = "list"
		}
		if found := Subcommand(Subcommand(cmd, args[1]), verb); found != nil {
			return found.CommandPath()
		}
	}
	if guess := commandGuesses[strings.TrimPrefix(cmd.CommandPath()+" "+word, "hoist ")]; guess != "" {
		return "hoist " + guess
	}
	// The noun may be missing or superfluous.
	for _, parent := range append([]*cobra.Command{root, Subcommand(cmd, "flag")}, cmd.Commands()...) {
		if found := Subcommand(parent, word); found != nil {
			return found.CommandPath()
		}
	}
	if near := cmd.SuggestionsFor(word); len(near) > 0 {
		begins := func(name string) bool { return word != "" && name[0] == word[0] } // typos rarely affect the first letter
		return cmd.CommandPath() + " " + near[max(0, slices.IndexFunc(near, begins))]
	}
	return cmd.CommandPath() + " --help"
}

// Subcommand returns the subcommand with a name or an alias, or nil. parent may be nil.
func Subcommand(parent *cobra.Command, name string) *cobra.Command {
	if parent == nil {
		return nil
	}
	for _, child := range parent.Commands() {
		if child.Name() == name || child.HasAlias(name) {
			return child
		}
	}
	return nil
}
