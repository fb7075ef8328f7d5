package merge

import (
	"reflect"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
)

// KeepsPartOfValue reports whether a flag's value or variant was edited again, and still has a field or an item as the edit from before to
// written left it. A value is one part of a revert, so such an edit can be neither reversed nor counted as replaced.
func KeepsPartOfValue(before, written, present *evaluator.Flag) bool {
	old, now := valuesOf(before), valuesOf(present)
	for key, value := range valuesOf(written) {
		if _, existed := old[key]; existed && !reflect.DeepEqual(value, now[key]) && keepsEdit(old[key], value, now[key]) {
			return true
		}
	}
	return false
}

// valuesOf returns the decoded values of a flag by variant. A config's value has the empty key.
func valuesOf(f *evaluator.Flag) map[string]any {
	values := map[string]any{}
	for _, v := range append(slices.Clip(f.Variants), evaluator.Variant{Value: f.Value}) {
		var decoded any
		if v.Value != nil && json.Unmarshal(v.Value.AppendJSON(nil), &decoded) == nil {
			values[v.Key] = decoded
		}
	}
	return values
}

// keepsEdit reports whether present has any of the differences between before and written.
func keepsEdit(before, written, present any) bool {
	switch now := present.(type) {
	case map[string]any:
		old, _ := before.(map[string]any)
		edited, _ := written.(map[string]any)
		for _, fields := range []map[string]any{old, edited} {
			for name := range fields {
				if keepsEdit(old[name], edited[name], now[name]) {
					return true
				}
			}
		}
	case []any:
		old, _ := before.([]any)
		edited, _ := written.([]any)
		isKept := func(item any) bool { return has(old, item) != has(edited, item) && has(now, item) == has(edited, item) }
		if slices.ContainsFunc(slices.Concat(old, edited), isKept) {
			return true
		}
	}
	return !reflect.DeepEqual(before, written) && reflect.DeepEqual(written, present)
}

func has(list []any, item any) bool {
	return slices.ContainsFunc(list, func(other any) bool { return reflect.DeepEqual(other, item) })
}
