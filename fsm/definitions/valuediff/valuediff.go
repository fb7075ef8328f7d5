// Package valuediff finds the fields in which two JSON values differ, for diffs, effects and approvals. It compares whole values, and
// shortens only the text of a difference.
package valuediff

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// ShortText is the number of characters up to which a value is shown whole.
const ShortText = 60

// Field is a part of a value that differs.
type Field struct {
	Path          string // such as export.maxRows, tiers[2].price or hosts["eu.example"]; empty for the whole value
	Before, After string // JSON; empty if the field is absent
}

// Fields returns the differences between two values, in the order of the field names. An absent value is nil.
func Fields(before, after *evaluator.Value) []Field { return appendFields(nil, "", before, after) }

func appendFields(fields []Field, path string, before, after *evaluator.Value) []Field {
	areBoth := func(kind evaluator.ValueKind) bool {
		return before != nil && after != nil && before.Kind() == kind && after.Kind() == kind
	}
	if areBoth(evaluator.KindObject) {
		sides := map[string][2]*evaluator.Value{}
		for _, f := range before.Fields() {
			sides[f.Name] = [2]*evaluator.Value{&f.Value}
		}
		for _, f := range after.Fields() {
			sides[f.Name] = [2]*evaluator.Value{sides[f.Name][0], &f.Value}
		}
		for _, name := range slices.Sorted(maps.Keys(sides)) {
			fields = appendFields(fields, fieldPath(path, name), sides[name][0], sides[name][1])
		}
		return fields
	}
	whole := Field{path, encode(before), encode(after)}
	switch {
	case whole.Before == whole.After:
		return fields
	case areBoth(evaluator.KindList) && len(before.Elems()) == len(after.Elems()) && len(whole.After) > ShortText:
		for i := range before.Elems() {
			fields = appendFields(fields, path+"["+strconv.Itoa(i)+"]", &before.Elems()[i], &after.Elems()[i])
		}
		return fields
	}
	return append(fields, whole)
}

var plainName = regexp.MustCompile(`^[\w$-]+$`)

func fieldPath(parent, name string) string {
	if !plainName.MatchString(name) {
		return parent + "[" + strconv.Quote(name) + "]"
	}
	return strings.TrimPrefix(parent+"."+name, ".")
}

func encode(v *evaluator.Value) string {
	if v == nil {
		return ""
	}
	return string(v.AppendJSON(nil))
}

// Excerpts returns both sides for display. Of long values, it returns everything from the first difference to the last, with some context.
func (f Field) Excerpts() (before, after string) {
	const context = 16
	a, b := []rune(f.Before), []rune(f.After)
	if max(len(a), len(b)) <= ShortText {
		return f.Before, f.After
	}
	prefix, suffix, shorter := 0, 0, min(len(a), len(b))
	for prefix < shorter && a[prefix] == b[prefix] {
		prefix++
	}
	for prefix+suffix < shorter && a[len(a)-1-suffix] == b[len(b)-1-suffix] {
		suffix++
	}
	prefix, suffix = max(prefix-context, 0), max(suffix-context, 0)
	excerpt := func(text []rune) string {
		return strings.Repeat("…", min(prefix, 1)) + string(text[prefix:len(text)-suffix]) + strings.Repeat("…", min(suffix, 1))
	}
	return excerpt(a), excerpt(b)
}
