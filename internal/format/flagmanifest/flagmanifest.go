// Package flagmanifest builds the flag manifest from which the OpenFeature CLI generates typed accessors.
package flagmanifest

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Manifest is a flag manifest of the OpenFeature CLI.
type Manifest struct {
	Flags map[string]ManifestFlag `json:"flags"`
}

// ManifestFlag describes one flag or config.
type ManifestFlag struct {
	FlagType     string          `json:"flagType"`
	DefaultValue evaluator.Value `json:"defaultValue"`
	Description  string          `json:"description,omitempty"`
}

// Of returns the manifest of the flags that are not archived.
func Of(flags []*evaluator.Flag) Manifest {
	m := Manifest{Flags: map[string]ManifestFlag{}}
	for _, f := range flags {
		if !f.Archived {
			m.Flags[f.Key] = ManifestFlag{
				FlagType:     flagType(f),
				DefaultValue: defaultValue(f),
				Description:  commentText(cmp.Or(f.Description, f.Name)),
			}
		}
	}
	return m
}

// flagType makes a number an integer only if its schema does. Whole values alone are no guarantee: the next edit could add a fraction, and
// an integer accessor would then return its default.
func flagType(f *evaluator.Flag) string {
	if f.Type != evaluator.TypeNumber {
		return string(f.Type)
	}
	if f.Schema != nil {
		if t, _ := f.Schema.Field("type"); t.AsString() == "integer" || len(t.Elems()) == 1 && t.Elems()[0].AsString() == "integer" {
			return "integer"
		}
	}
	return "float"
}

// defaultValue returns the value that an application uses if an evaluation fails. For a flag that is the value that a kill serves. If a
// kill leaves the value to the application, it is false, or else the value of the default variant or of the first variant that has one.
func defaultValue(f *evaluator.Flag) evaluator.Value {
	if f.Value != nil {
		return *f.Value
	}
	candidates := []string{f.Off}
	if f.Type != evaluator.TypeBoolean {
		candidates = append(candidates, f.Default.Variant)
		for _, v := range f.Variants {
			candidates = append(candidates, v.Key)
		}
	}
	for _, key := range candidates {
		if at := slices.IndexFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == key && v.Value != nil }); at >= 0 {
			return *f.Variants[at].Value
		}
	}
	return map[evaluator.Type]evaluator.Value{evaluator.TypeBoolean: evaluator.Bool(false), evaluator.TypeString: evaluator.String(""),
		evaluator.TypeNumber: evaluator.Number(0), evaluator.TypeObject: evaluator.Object(nil)}[f.Type]
}
