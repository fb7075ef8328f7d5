package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
)

// This file words the edit of an object or of a long value by the parts that differ.

// editedFields returns the differences between two values of one variant or config. It returns nil if both are better shown whole.
func editedFields(before, after result) []valuediff.Field {
	isShort := max(len(before.value), len(after.value)) <= valuediff.ShortText
	if before.variant != after.variant || isShort && !strings.HasPrefix(after.value, "{") {
		return nil
	}
	var was, is evaluator.Value
	if was.UnmarshalJSON([]byte(before.value)) != nil || is.UnmarshalJSON([]byte(after.value)) != nil { // a result can have no value
		return nil
	}
	return valuediff.Fields(&was, &is)
}

// editedFields returns the differences if the claim only gives its users another value of the same variant or config.
func (c *claim) editedFields() []valuediff.Field {
	if c.before == nil || !c.before.isConstant() || !c.after.isConstant() {
		return nil
	}
	return editedFields(c.before.ranges[0].result, c.after.ranges[0].result)
}

// fieldsText returns words such as "`export.maxRows` 1000 → 9000", or only the new values unless showsBoth is set.
func fieldsText(fields []valuediff.Field, showsBoth bool) string {
	parts := make([]string, len(fields))
	for i, f := range fields[:min(len(fields), maxNamed)] {
		before, after := f.Excerpts()
		parts[i] = ifTrue(f.Path != "", quote(f.Path)+" ") + ifTrue(showsBoth, excerptText(before)+" → ") + excerptText(after)
	}
	return joinFirst(parts, "and")
}

func excerptText(excerpt string) string {
	switch {
	case excerpt == "":
		return "(none)"
	case strings.Trim(excerpt, "0123456789.-") == "":
		return excerpt
	}
	return quote(excerpt)
}

// sameNewValues reports whether two edits give the same values to the same fields.
func sameNewValues(a, b []valuediff.Field) bool {
	return slices.EqualFunc(a, b, func(x, y valuediff.Field) bool { return x.Path == y.Path && x.After == y.After })
}
