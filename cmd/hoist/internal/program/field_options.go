package program

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// fieldOptions maps the fields of the API to the options that set them, where their names differ by more than case and a plural.
var fieldOptions = map[string]string{
	"seat": "controls", "startTime": "at", "endTime": "until",
	"targetValue": "value", "targetPercentage": "percentage", "environments": "env",
	"requiredApprovals": "approvals", "sourceEnvironment": "from", "targetEnvironment": "to", "land": "permanent", "zone": "timezone",
}

// withOptionNames replaces the fields of the problems in a message by the options that set them. If the command has read a file, a field
// keeps its JSON pointer unless its option was given.
func withOptionNames(c *cobra.Command, message string, info *hoistv1.ErrorInfo) string {
	readsFile := c.Flags().Changed("file") || c.Name() == "edit" || c.Name() == "import"
	for _, p := range info.GetProblems() {
		field := output.Problem(p.GetField(), "")
		name := strings.ReplaceAll(strings.TrimPrefix(field, "/"), "/", " ")
		switch option := optionOfField(c, p.GetField()); {
		case option != nil && (option.Changed || !readsFile):
			name = "--" + option.Name + ": " + locationInJSON(p)
		case readsFile:
			continue
		case p.GetField() == "/flag" || p.GetField() == "/key" || p.GetField() == "/id": // the command's argument
			name = ""
		}
		text := output.WithLocalTimes(output.Problem("", p.GetMessage()), info.GetDetail().GetTimes())
		message = strings.Replace(message, field+text, name+text, 1)
	}
	return message
}

// insideJSON matches the end of a pointer that leads into a JSON value or a schema.
var insideJSON = regexp.MustCompile(`/(?:value|targetValue|schema)(/.+)$`)

// locationInJSON returns the prefix that names the field of a problem within a JSON value, or "" if the message needs none.
func locationInJSON(p *hoistv1.Problem) string {
	match := insideJSON.FindStringSubmatch(p.GetField())
	if match == nil || strings.Contains(p.GetMessage(), match[1]+": ") {
		return ""
	}
	return output.Problem(match[1][1:], "")
}

// optionOfField returns the option for a JSON pointer, or nil. It prefers an option that was given, and then the outermost field.
func optionOfField(c *cobra.Command, pointer string) (found *pflag.Flag) {
	if pointer == "/flag" && c.Flags().NArg() > 0 && c.Name() == "start" {
		return nil
	}
	for depth, field := range strings.Split(strings.TrimPrefix(pointer, "/"), "/") {
		c.Flags().VisitAll(func(option *pflag.Flag) {
			name := strings.ReplaceAll(option.Name, "-", "")
			matches := strings.EqualFold(field, name) || strings.EqualFold(field, name+"s") || fieldOptions[field] == option.Name
			if matches && (found == nil && depth == 0 || option.Changed && (found == nil || !found.Changed)) {
				found = option
			}
		})
		if field == "rules" { // the position of the rule identifies the problem better
			break
		}
	}
	return found
}
