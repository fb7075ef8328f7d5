package output

import (
	"strconv"
	"strings"
)

// itemNames holds the name of one item of each list in a flag or a segment.
var itemNames = map[string]string{
	"rules": "rule", "if": "clause", "clauses": "nested clause", "values": "value", "variants": "variant", "weights": "weight",
	"prerequisites": "prerequisite", "include": "included key", "exclude": "excluded key", "tags": "tag",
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
