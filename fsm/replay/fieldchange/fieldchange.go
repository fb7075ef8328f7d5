// Package fieldchange writes the fields that an administrative write changed into the reason of its audit event, and reads them again:
//
//	protected: true → false; requiredApprovals: 2 → 1 (the comment of the write)
//
// The reason is hashed, so the format cannot change.
package fieldchange

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

const (
	absent        = "none"    // stands for the value of a field that is not set
	changed       = "changed" // stands for both values of a field that is hidden or too long
	maxValueBytes = 400
)

// Describe lists the fields in which two JSON objects differ, in the order of the objects. A nil object has no fields. Of the hidden
// fields it lists only the names, because their values may hold secrets.
func Describe(before, after []byte, hidden ...string) string {
	names, now := fieldsOf(after)
	oldNames, old := fieldsOf(before)
	names = append(names, slices.DeleteFunc(oldNames, func(name string) bool { return now[name] != "" })...)
	var changes []string
	for _, name := range names {
		switch from, to := cmp.Or(old[name], absent), cmp.Or(now[name], absent); {
		case from == to:
		case slices.Contains(hidden, name) || max(len(from), len(to)) > maxValueBytes:
			changes = append(changes, name+": "+changed)
		default:
			changes = append(changes, name+": "+from+" → "+to)
		}
	}
	return strings.Join(changes, "; ")
}

// fieldsOf returns the names of an object's fields in order, and their values. It panics if object is neither nil nor a JSON object.
func fieldsOf(object []byte) (names []string, values map[string]string) {
	if object == nil {
		return nil, nil
	}
	values = map[string]string{}
	decoder := jsontext.NewDecoder(bytes.NewReader(object))
	must(decoder.ReadToken())
	for decoder.PeekKind() != '}' {
		name := must(decoder.ReadToken()).String()
		names, values[name] = append(names, name), string(must(decoder.ReadValue()))
	}
	return names, values
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Join returns the reason of an audit event. Either part may be empty.
func Join(changes, comment string) string {
	if changes == "" || comment == "" {
		return changes + comment
	}
	return changes + " (" + comment + ")"
}

// Compact JSON has spaces only in strings, so no value can imitate a separator.
const (
	valuePattern  = `(?:"(?:[^"\\]|\\.)*"|[^" ;])+`
	changePattern = `\w+: (?:` + changed + `|` + valuePattern + ` → ` + valuePattern + `)`
)

var reasonPattern = regexp.MustCompile(`(?s)^(` + changePattern + `(?:; ` + changePattern + `)*)(?: \((.*)\))?$`)

// Split reverses Join. A reason that lists no changes is all comment.
func Split(reason string) (changes, comment string) {
	if match := reasonPattern.FindStringSubmatch(reason); match != nil {
		return match[1], match[2]
	}
	return "", reason
}
