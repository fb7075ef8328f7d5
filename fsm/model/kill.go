package model

import (
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

// KillResult holds the parts of a definition that decide what a killed flag serves. A kill stores them, so that later edits of the
// definition have no effect until the kill ends. It is immutable.
type KillResult struct {
	Type          evaluator.Type   `json:"type"`
	Variant       string           `json:"variant,omitempty"` // the off variant; empty for the caller's default
	Value         *evaluator.Value `json:"value,omitzero"`    // its value; nil for the caller's default
	Archived      bool             `json:"archived,omitzero"`
	ClientVisible bool             `json:"clientVisible,omitzero"`
}

// KillResultOf returns what a kill of the flag would serve now.
func KillResultOf(f *evaluator.Flag) *KillResult {
	r := &KillResult{Type: f.Type, Variant: f.Off, Archived: f.Archived, ClientVisible: f.ClientVisible}
	for _, v := range f.Variants {
		if v.Key == f.Off {
			r.Value = v.Value
		}
	}
	return r
}

// Equal reports whether two results are the same. Either may be nil.
func (r *KillResult) Equal(other *KillResult) bool {
	if r == nil || other == nil {
		return r == other
	}
	a, b := *r, *other
	a.Value, b.Value = nil, nil
	return a == b && (r.Value == other.Value || r.Value != nil && other.Value != nil && r.Value.Equal(*other.Value))
}

// applyKillResult returns the flag with the result of its kill in place of the edits that were made since.
func applyKillResult(declared *evaluator.Flag, overrides []Override) *evaluator.Flag {
	for _, x := range overrides {
		r := x.Result
		if r == nil || r.Equal(KillResultOf(declared)) {
			continue
		}
		f := *declared
		f.Off, f.Archived, f.ClientVisible = r.Variant, r.Archived, r.ClientVisible
		if r.Variant != "" {
			f.Variants, f.Default = r.variants(), &evaluator.Serve{Variant: r.Variant}
			f.Rules, f.Prerequisites = nil, nil
		}
		return &f
	}
	return declared
}

// variants returns the variants of a flag that serves only r. A boolean flag is valid only with both values, so it gets unserved variants.
func (r *KillResult) variants() []evaluator.Variant {
	list := []evaluator.Variant{{Key: r.Variant, Value: r.Value}}
	for _, b := range []bool{true, false} {
		if value := evaluator.Bool(b); r.Type == evaluator.TypeBoolean && (r.Value == nil || !r.Value.Equal(value)) {
			key := strconv.FormatBool(b)
			if key == r.Variant {
				key += ".unserved"
			}
			list = append(list, evaluator.Variant{Key: key, Value: &value})
		}
	}
	return list
}
