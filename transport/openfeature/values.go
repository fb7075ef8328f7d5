package openfeature

import (
	"github.com/open-feature/go-sdk/openfeature"

	"github.com/hoistflags/hoist/evaluator"
)

// toNative converts v to the Go types that encoding/json uses.
func toNative(v evaluator.Value) any {
	switch v.Kind() {
	case evaluator.KindBool:
		return v.AsBool()
	case evaluator.KindString:
		return v.AsString()
	case evaluator.KindNumber:
		return v.AsNumber()
	case evaluator.KindObject:
		fields := v.Fields()
		out := make(map[string]any, len(fields))
		for _, m := range fields {
			out[m.Name] = toNative(m.Value)
		}
		return out
	case evaluator.KindList:
		out := make([]any, 0, len(v.Elems()))
		for _, e := range v.Elems() {
			out = append(out, toNative(e))
		}
		return out
	default:
		return nil
	}
}

// metadata returns the same metadata as OFREP: the flag's own entries, plus the revision, rule and label of the result.
func metadata(own []evaluator.Attribute, rule, label string, revision uint64) openfeature.FlagMetadata {
	out := make(openfeature.FlagMetadata, len(own)+3)
	for _, m := range own {
		out[m.Name] = toNative(m.Value)
	}
	out["hoist.revision"] = float64(revision)
	if rule != "" {
		out["hoist.rule"] = rule
	}
	if label != "" {
		out["hoist.label"] = label
	}
	return out
}
