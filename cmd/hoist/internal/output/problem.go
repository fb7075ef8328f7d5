package output

import (
	"errors"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// itemNames holds the name of one item of each list in a flag or a segment.
var itemNames = map[string]string{
	"rules": "rule", "if": "clause", "clauses": "nested clause", "values": "value", "variants": "variant", "weights": "weight",
	"prerequisites": "prerequisite", "include": "included key", "exclude": "excluded key", "tags": "tag", "add": "added key",
}

// Problem returns one escaped line for an error or a warning about a field. A JSON pointer into the lists of a flag or a segment is put
// into words, and counts from 1 as "hoist flag get" does: /rules/0/if/1 becomes "rule 1, clause 2".
func Problem(pointer, message string) string {
	steps := strings.Split(strings.TrimPrefix(pointer, "/"), "/")
	var words []string
	for i, step := range steps {
		if index, err := strconv.Atoi(step); err == nil && i > 0 && itemNames[steps[i-1]] != "" {
			words[len(words)-1] = itemNames[steps[i-1]] + " " + strconv.Itoa(index+1)
		} else {
			words = append(words, step)
		}
	}
	switch {
	case pointer == "" || pointer == "/":
		return oneLine(message)
	case len(words) < len(steps):
		pointer = strings.Join(words, ", ")
	}
	return oneLine(pointer + ": " + message)
}

// WithLocalTimes returns a text with the times that it names in the local time zone.
func WithLocalTimes(text string, times []*hoistv1.NamedTime) string {
	for _, named := range times {
		text = strings.ReplaceAll(text, named.GetText(), Time(named.GetAt()))
	}
	return text
}

// ProblemLines returns the text of an error, with a line for each invalid field.
func ProblemLines(err error) string {
	problems, ok := errors.AsType[evaluator.Problems](err)
	if !ok {
		return err.Error()
	}
	lines := make([]string, len(problems))
	for i, p := range problems {
		lines[i] = evaluator.Problems{p}.Error()
	}
	return strings.Replace(err.Error(), problems.Error(), strings.Join(lines, "\n  "), 1)
}
