package flagrule

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

type flag = evaluator.Flag

func sameBy[T any](of func(*flag) T) Comparison {
	return func(a, b *flag) bool { return reflect.DeepEqual(of(a), of(b)) }
}

// comparisons has the columns of the table below.
var comparisons = []struct {
	letter string
	same   Comparison
}{
	{"R", SameResults},
	{"A", SameAssignedResults},
	{"W", SameWeightedResults},
	{"N", sameBy(NormalizeResults)},
	{"S", sameBy(FlagResultParts)},
	{"P", sameBy(Parts)},
	{"F", sameBy(Fields)},
	{"O", func(a, b *flag) bool { return OnlyMovesUsersOff(stateversion.SingleExposureRule, a, b, nil) }},
}

func sampleFlag() *flag {
	f := &flag{Key: "theme", Kind: evaluator.KindFlag, Type: evaluator.TypeString, Enabled: true, Off: "off"}
	for _, key := range []string{"on", "off", "keyless", "zero", "unused"} {
		f.Variants = append(f.Variants, evaluator.Variant{Key: key, Value: new(evaluator.String(key))})
	}
	f.Rules = []evaluator.Rule{{ID: "pro", Then: evaluator.Serve{Variant: "on"},
		If: []evaluator.Clause{{Attribute: "plan", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String("pro")}}}}}
	f.Default = &evaluator.Serve{Split: &evaluator.Split{Missing: "keyless",
		Weights: []evaluator.Weight{{Variant: "on", Weight: 50_000}, {Variant: "off", Weight: 50_000}, {Variant: "zero"}}}}
	return f.WithRanges(nil)
}

// Each row has the letters of the comparisons that notice an edit of the field.
func TestComparisons_NoticeFields(t *testing.T) {
	other := evaluator.String("other")
	rows := map[string]struct {
		noticedBy string
		edit      func(*flag)
	}{
		"Key":           {"RAWN..FO", func(f *flag) { f.Key = "other" }},
		"Kind":          {"RAWN..FO", func(f *flag) { f.Kind = evaluator.KindConfig }},
		"Type":          {"RAWN..FO", func(f *flag) { f.Type = evaluator.TypeBoolean }},
		"Name":          {"......FO", func(f *flag) { f.Name = "other" }},
		"Description":   {"......FO", func(f *flag) { f.Description = "other" }},
		"Owner":         {"......FO", func(f *flag) { f.Owner = "other" }},
		"Tags":          {"......FO", func(f *flag) { f.Tags = []string{"other"} }},
		"Annotations":   {"......FO", func(f *flag) { f.Annotations = map[string]string{"a": "b"} }},
		"Schema":        {"......FO", func(f *flag) { f.Schema = &other }},
		"Temporary":     {"......FO", func(f *flag) { f.Temporary = true }},
		"Expires":       {"......FO", func(f *flag) { f.Expires = "2030-01-01" }},
		"Until":         {"RAW...F.", func(f *flag) { f.Until = map[string]string{"acme": "2030-01-01T00:00:00Z"} }},
		"Metadata":      {"RAW...FO", func(f *flag) { f.Metadata = map[string]evaluator.Value{"a": other} }},
		"Archived":      {"RAWNSPFO", func(f *flag) { f.Archived = true }},
		"ClientVisible": {"RAWNSPFO", func(f *flag) { f.ClientVisible = true }},
		"Value":         {"RAWN.PFO", func(f *flag) { f.Value = &other }},
		"Enabled":       {"RAWNSPF.", func(f *flag) { f.Enabled = false }},
		"Variants":      {"RAWNSPFO", func(f *flag) { f.Variants[0].Value = &other }},
		"Off":           {"RAW..PFO", func(f *flag) { f.Off = "unused" }},
		"Prerequisites": {"RAWNSPFO", func(f *flag) { f.Prerequisites = make([]evaluator.Prerequisite, 1) }},
		"Rules":         {"RAWNSPFO", func(f *flag) { f.Rules[0].If[0].Negate = true }},
		"Default":       {"RAWNSPFO", func(f *flag) { f.Default = &evaluator.Serve{Variant: "on"} }},

		"the variant for users without a key": {"R..NSPFO", func(f *flag) { f.Variants[2].Value = &other }},
		"a variant with the weight 0":         {"RA...PFO", func(f *flag) { f.Variants[3].Value = &other }},
		"an unused variant":                   {".....PFO", func(f *flag) { f.Variants[4].Value = &other }},
		"the ID of a rule":                    {"RAW..PFO", func(f *flag) { f.Rules[0].ID = "other" }},
		"the description of a rule":           {"......FO", func(f *flag) { f.Rules[0].Description = "other" }},
		"the salt of a split":                 {"RAW..PFO", func(f *flag) { f.Default.Split.Salt = "other" }},
	}
	for field := range reflect.TypeFor[flag]().Fields() {
		_, hasRow := rows[field.Name]
		assert.True(t, hasRow, "add a row for %s; if evaluations read it, list it in Parts and see package knownfields, "+
			"and otherwise list it in partsServing", field.Name)
	}
	for name, row := range rows {
		edited, noticedBy := sampleFlag(), ""
		row.edit(edited)
		for _, c := range comparisons {
			if c.same(sampleFlag(), edited) {
				noticedBy += "."
			} else {
				noticedBy += c.letter
			}
		}
		assert.Equal(t, row.noticedBy, noticedBy, name)
	}
}
