package impact

import (
	"cmp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

const (
	maxValues      = 100
	maxValueLength = 256 // in bytes; a longer value is unlikely to be useful in a rule
)

// Values returns the most frequent values of an attribute that at least minUsers users share. attribute is a name or a JSON pointer, as in
// a clause. The elements of a list count as values, and numbers and booleans are returned as JSON.
func (s Sample) Values(attribute string, minUsers int) []string {
	path := []string{attribute}
	if strings.HasPrefix(attribute, "/") {
		path = slices.Collect(jsontext.Pointer(attribute).Tokens())
	}
	users := map[string]int{}
	for _, c := range s.Contexts {
		found := scalars(lookup(c.JSON, path))
		slices.Sort(found)
		for _, value := range slices.Compact(found) { // a user counts once per value
			users[value]++
		}
	}
	var values []string
	for value, count := range users {
		if count >= minUsers && value != "" && len(value) <= maxValueLength {
			values = append(values, value)
		}
	}
	slices.SortFunc(values, func(a, b string) int { return cmp.Or(cmp.Compare(users[b], users[a]), cmp.Compare(a, b)) })
	return values[:min(len(values), maxValues)]
}

// lookup returns the value at a path of object fields, or nil if there is none.
func lookup(value jsontext.Value, path []string) jsontext.Value {
	for _, name := range path {
		var fields map[string]jsontext.Value
		if json.Unmarshal(value, &fields) != nil {
			return nil
		}
		value = fields[name]
	}
	return value
}

// scalars returns a string, number or boolean as text, or those that a list contains.
func scalars(value jsontext.Value) (out []string) {
	var elements []jsontext.Value
	if value.Kind() != '[' || json.Unmarshal(value, &elements) != nil {
		elements = []jsontext.Value{value}
	}
	for _, element := range elements {
		var text string
		if kind := element.Kind(); kind == '0' || kind == 't' || kind == 'f' {
			out = append(out, string(element))
		} else if kind == '"' && json.Unmarshal(element, &text) == nil {
			out = append(out, text)
		}
	}
	return out
}
