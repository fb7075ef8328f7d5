// Package schemabounds makes the bounds of a value schema storable.
//
// Generated schemas use bounds such as the largest 64-bit integer, which a definition cannot hold. No value of a flag can exceed
// ±(2^53-1) either, so that limit means the same.
package schemabounds

import (
	"math"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

const maxSafeInteger = 1<<53 - 1

// directions is 1 for the keywords of upper bounds, and -1 for those of lower bounds.
var directions = map[string]float64{
	"maximum":          1,
	"exclusiveMaximum": 1,
	"maxLength":        1,
	"maxItems":         1,
	"maxProperties":    1,
	"maxContains":      1,
	"minimum":          -1,
	"exclusiveMinimum": -1,
}

// Clamp replaces the bounds in a flag's schema that lie beyond every value with ±(2^53-1).
func Clamp(f *evaluator.Flag) {
	if f.Schema != nil {
		clamped := clamp(*f.Schema, false)
		f.Schema = &clamped
	}
}

// clamp returns a schema, or a list of schemas, with its bounds clamped. If named is set, v maps arbitrary names to schemas.
func clamp(v evaluator.Value, named bool) evaluator.Value {
	if v.Kind() == evaluator.KindList {
		items := slices.Clone(v.Elems())
		for i := range items {
			items[i] = clamp(items[i], false)
		}
		return evaluator.List(items)
	}
	if v.Kind() != evaluator.KindObject {
		return v
	}
	fields := slices.Clone(v.Fields())
	for i, field := range fields {
		switch direction := directions[field.Name]; {
		case named:
			fields[i].Value = clamp(field.Value, false)
		case direction != 0:
			// A number beyond float64 parses as an infinity with an error, and other values parse as 0.
			if n, _ := strconv.ParseFloat(string(field.Value.AppendJSON(nil)), 64); n*direction > maxSafeInteger {
				fields[i].Value = evaluator.Number(math.Copysign(maxSafeInteger, direction))
			}
		case !slices.Contains([]string{"const", "enum", "default", "examples", "example"}, field.Name): // these hold values
			fields[i].Value = clamp(field.Value, slices.Contains([]string{
				"properties", "patternProperties", "$defs", "definitions", "dependentSchemas", "dependencies",
			}, field.Name))
		}
	}
	return evaluator.Object(fields)
}
