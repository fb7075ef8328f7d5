// Package goff translates the flag files of GO Feature Flag.
package goff

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

// System is GO Feature Flag.
var System = &importer.System{Name: "goff", Header: "Authorization", Translate: translate, Context: flattenContext,
	Reads: "the flag file that GO Feature Flag reads", NamesVariants: true, Schema: reflect.TypeFor[map[string]flag](),
	Limits: []string{"Send key as targetingKey, and what the relay proxy adds, such as env, as attributes.",
		"A query for a.b where a is not an object fails as a whole in GO Feature Flag; in hoist a.b is missing.",
		"Comparisons do not coerce lists, objects or hexadecimal strings as JavaScript does."}}

// flag is a GO Feature Flag definition, or one step of its scheduled rollout. A step lists only what it changes, so pointers distinguish
// unset from zero, here and in rule.
type flag struct {
	Variations       map[string]importer.Value
	Targeting        []rule
	DefaultRule      *rule
	BucketingKey     string
	Version          identifier // not imported; the type lets it be any scalar, such as 01
	Disable          *bool
	Metadata         map[string]importer.Value
	Experimentation  struct{ Start, End *date }
	ScheduledRollout []flag
	Date             date // of a step of ScheduledRollout
}

type rule struct {
	Name               identifier
	Query              *string
	Variation          *identifier
	Percentage         map[string]float64
	ProgressiveRollout *progression
	Disable            *bool
}

// identifier is the name of a rule or a variation. GO Feature Flag reads JSON files as YAML by default, so any scalar is a name.
type identifier string

func (id *identifier) UnmarshalJSON(data []byte) error {
	if kind := importer.Raw(data).Kind(); kind == '0' || kind == 't' || kind == 'f' {
		*id = identifier(data)
		return nil
	}
	return importer.Decode(data, (*string)(id))
}

type progression struct{ Initial, End rampPoint }

// rampPoint is one end of a progressive rollout.
type rampPoint struct {
	Variation  *identifier
	Percentage *float64
	Date       date
}

// perPercent is the number of buckets in one percent.
const perPercent = 1000

// translator translates one flag.
type translator struct {
	*importer.Flag
	builder   *importer.Builder
	source    flag
	bucketing importer.Bucketing
}

func translate(b *importer.Builder, data []byte) error {
	var flags map[string]importer.Raw
	if err := importer.Decode(data, &flags); err != nil {
		return err
	}
	for name, raw := range unwrapRelayResponse(flags) {
		t := translator{Flag: b.Flag(name), builder: b}
		if t.Decode(raw, &t.source) {
			t.translateFlag(name)
		}
	}
	return nil
}

// unwrapRelayResponse returns the flags in a response of the relay proxy, which has them in the field "flags". It returns a flag file
// unchanged, even if a flag has that name.
func unwrapRelayResponse(document map[string]importer.Raw) map[string]importer.Raw {
	var inner map[string]importer.Raw
	if document["flags"] == nil || containsFlag(document) || importer.Decode(document["flags"], &inner) != nil {
		return document
	}
	if len(inner) > 0 && !containsFlag(inner) {
		return document
	}
	return inner
}

// containsFlag reports whether any value is a flag definition.
func containsFlag(values map[string]importer.Raw) bool {
	for _, raw := range values {
		var f struct{ Variations, DefaultRule importer.Raw }
		if importer.Decode(raw, &f) == nil && f.Variations != nil && f.DefaultRule != nil {
			return true
		}
	}
	return false
}

// translateFlag emits the rules in order of precedence: a missing key, the window of the experiment, then targeting.
func (t *translator) translateFlag(name string) {
	f, now := &t.source, t.builder.Now
	t.applyDueSteps()
	if f.DefaultRule == nil || len(f.Variations) == 0 {
		t.Exclude("it lacks variations or a defaultRule; write it in the format of GO Feature Flag 1")
		return
	}
	t.bucketing = importer.Bucketing{
		By:   t.attributeName(cmp.Or(f.BucketingKey, "key")),
		Hash: evaluator.HashGOFF,
		Salt: name + evaluator.KeyPlaceholder,
	}
	t.Def.Enabled = !orZero(f.Disable)
	t.Metadata(f.Metadata)
	t.requireTargetingKey()
	if x := f.Experimentation; x.Start != nil {
		t.Rule("before-experiment", t.Clock(evaluator.OpBefore, x.Start.Time, now), t.Serve(importer.Value{}))
	}
	if x := f.Experimentation; x.End != nil {
		t.Rule("after-experiment", t.Clock(evaluator.OpAfter, x.End.Time, now), t.Serve(importer.Value{}))
	}
	for i, r := range f.Targeting {
		t.Rules(orZero(r.Disable), func() {
			t.Rule(cmp.Or(string(r.Name), fmt.Sprint("rule-", i+1)), withDefaults(t.translateQuery(orZero(r.Query))), t.translateServe(r))
		})
	}
	t.Default(t.translateServe(*f.DefaultRule))
	t.Declare(f.Variations)
}

func orZero[T any](p *T) T { return *cmp.Or(p, new(T)) }

// requireTargetingKey serves the default in code to contexts without a key, even if the matching rule has no percentages.
func (t *translator) requireTargetingKey() {
	f, by := t.source, t.bucketing.By
	if f.BucketingKey == "" && len(f.Targeting) == 0 && f.DefaultRule.usesPercentages() {
		return // the split handles a missing key
	}
	if f.BucketingKey == "key" {
		t.Differs("its bucketingKey is a custom attribute called key; hoist buckets by targetingKey")
	}
	noText := importer.And(importer.Bool(f.BucketingKey != ""), importer.Not(importer.HasType(by, "string")))
	empty := importer.And(importer.Bool(f.usesPercentages()), importer.Is(by, evaluator.String(""), importer.Value{}))
	if keyless := importer.Or(noText, empty); !importer.IsFalse(keyless) {
		t.Rule("no-key", keyless, t.Serve(importer.Value{}))
	}
}

// usesPercentages reports whether the flag uses percentages anywhere, including disabled rules and future steps.
func (f flag) usesPercentages() bool {
	return orZero(f.DefaultRule).usesPercentages() || slices.ContainsFunc(f.Targeting, rule.usesPercentages) ||
		slices.ContainsFunc(f.ScheduledRollout, flag.usesPercentages)
}

func (r rule) usesPercentages() bool { return r.ProgressiveRollout != nil || len(r.Percentage) > 0 }

func (t *translator) variantKey(name string) string {
	value, known := t.source.Variations[name]
	if !known {
		t.Exclude("it serves %q, which is not among its variations; correct it at the source", name)
	}
	return t.Named(name, value)
}

func (t *translator) translateServe(r rule) evaluator.Serve {
	switch {
	case r.ProgressiveRollout != nil:
		return t.translateProgressive(r.ProgressiveRollout.Initial, r.ProgressiveRollout.End)
	case len(r.Percentage) > 0:
		return t.translatePercentages(r.Percentage)
	}
	return evaluator.Serve{Variant: t.variantKey(string(orZero(r.Variation)))}
}

// translatePercentages allocates the variations in reverse name order. Their sum need not be 100.
func (t *translator) translatePercentages(shares map[string]float64) evaluator.Serve {
	names, total := slices.DeleteFunc(importer.Sorted(shares), func(name string) bool { return shares[name] == 0 }), 0.0
	slices.Reverse(names)
	for _, name := range names {
		total += shares[name]
	}
	buckets, draw := int(total*perPercent), t.bucketing
	if buckets <= 0 {
		t.Exclude("its percentages add up to 0; correct them at the source")
		return evaluator.Serve{}
	}
	if buckets != 100*perPercent {
		draw.Hash += fmt.Sprint("/", buckets)
	}
	var pieces []importer.Piece
	end := 0.0
	for _, name := range names {
		end += float64(shares[name] * perPercent) // the conversion prevents a fused multiply-add
		pieces = append(pieces, importer.Piece{Variant: t.variantKey(name), End: importer.Border(int(end), buckets)})
	}
	pieces[len(pieces)-1].End = importer.Space
	return draw.Split(t.Variant(importer.Value{}), pieces...)
}

// translateProgressive freezes a progressive rollout at its percentage at import time, because evaluation in hoist has no clock. An end
// percentage that is missing or 0 means 100.
func (t *translator) translateProgressive(initial, end rampPoint) evaluator.Serve {
	now, from, to := t.builder.Now, t.variantKey(string(orZero(initial.Variation))), t.variantKey(string(orZero(end.Variation)))
	first, percent := orZero(initial.Percentage), min(cmp.Or(orZero(end.Percentage), 100), 100)
	switch {
	case initial.Date.IsZero() || end.Date.Unix() <= initial.Date.Unix():
		t.Exclude("its progressive rollout does not end after it begins; correct the dates")
	case now.Before(initial.Date.Time):
		percent = 0
	case now.Before(end.Date.Time):
		done := float64(now.Unix()-initial.Date.Unix()) / float64(end.Date.Unix()-initial.Date.Unix())
		percent = first + done*(percent-first)
	}
	if percent < 100 {
		t.Differs("its progressive rollout is frozen at %.3f %%; import again, or continue with a schedule", percent)
	}
	return t.bucketing.Split(t.Variant(importer.Value{}),
		importer.Piece{Variant: to, End: importer.Border(int(percent*perPercent), 100*perPercent)},
		importer.Piece{Variant: from, End: importer.Space})
}

func (t *translator) attributeName(path string) string {
	if path == "key" {
		return importer.TargetingKey
	}
	return t.Path(path)
}

// flattenContext moves the custom attributes to the top level. A top-level attribute of the same name wins.
func flattenContext(theirs map[string]any) map[string]any {
	custom, _ := theirs["custom"].(map[string]any)
	ours := importer.WithKey(mergeMaps(custom, theirs), "key")
	if custom != nil {
		delete(ours, "custom")
	}
	return ours
}
