package coverage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file translates flags into diagrams. Each function follows its counterpart in the evaluator.

const (
	targetingKey = "targetingKey"
	hashSpace    = 1 << 32
)

// translator makes the diagrams of one snapshot.
type translator struct {
	*lists
	snapshot *evaluator.Snapshot
	other    *evaluator.Snapshot // the other side of the request

	flags    map[string]*flagDiagram // nil while the flag is being translated
	segments map[string]diagram
}

// flagDiagram is what a flag serves.
type flagDiagram struct {
	results diagram
	off     diagram         // the result of its off variant, if it has one
	flag    *evaluator.Flag // nil unless it can meet a prerequisite

	variants []evaluator.Variant // a config has one, without a key
}

func newTranslator(l *lists, snapshot, other *evaluator.Snapshot) *translator {
	return &translator{lists: l, snapshot: snapshot, other: other, flags: map[string]*flagDiagram{}, segments: map[string]diagram{}}
}

func (t *translator) translateFlag(key string) flagDiagram {
	known, ok := t.flags[key]
	if ok && known == nil { // the ring of a rollout can form a cycle
		t.hasFailed = true
		return flagDiagram{}
	}
	if !ok {
		t.flags[key] = nil
		known = new(t.evaluate(key))
		t.flags[key] = known
	}
	return *known
}

func (t *translator) evaluate(key string) flagDiagram {
	fallback := t.result("", nil)
	compiled, _, ok := t.snapshot.Flag(key)
	if !ok || compiled.Archived() {
		return flagDiagram{results: fallback}
	}
	f, err := evaluator.FlagOf(compiled.Record())
	switch {
	case err != nil:
		t.hasFailed = true
		return flagDiagram{}
	case f.Kind == evaluator.KindConfig:
		return flagDiagram{results: t.result("", f.Value), variants: []evaluator.Variant{{Value: f.Value}}}
	case !f.Enabled:
		return flagDiagram{results: t.variant(f, f.Off), off: t.variant(f, f.Off), variants: f.Variants}
	}
	f = f.WithRanges(nil)
	var decisions []diagram
	for _, p := range f.Prerequisites {
		met := t.serves(p.Flag, func(v evaluator.Variant) bool { return slices.Contains(p.Variants, v.Key) })
		decisions = append(decisions, t.combine(unless, t.variant(f, f.Off), met))
	}
	for _, r := range f.Rules {
		matches := t.matchAll(r.If)
		decisions = append(decisions, t.combine(where, t.serve(f, r.ID, r.Then), matches))
	}
	d := flagDiagram{
		results:  t.first(append(decisions, t.serve(f, "", *f.Default), fallback)),
		off:      t.variant(f, f.Off),
		variants: f.Variants,
	}
	if f.Default.Label != evaluator.LabelKill {
		d.flag = f
	}
	return d
}

func (t *translator) result(variant string, value *evaluator.Value) diagram {
	text := []byte(variant + "=")
	if value != nil {
		text = value.AppendJSON(text)
	}
	return t.leaf(shortened(string(text)))
}

// variant returns the result of a variant, or the caller's default if the flag has no such variant.
func (t *translator) variant(f *evaluator.Flag, key string) diagram {
	for _, v := range f.Variants {
		if v.Key == key {
			return t.result(key, v.Value)
		}
	}
	return t.result("", nil)
}

// offResults returns the results of the users who get a flag's off variant, or the caller's default, which a split gives to users who lack
// its attribute.
func (t *translator) offResults(key string) diagram {
	d := t.translateFlag(key)
	return t.combine(orElse, t.combine(agreeing, d.results, d.off), t.combine(agreeing, d.results, t.result("", nil)))
}

// serves returns the condition that a flag is enabled, and serves a selected variant.
func (t *translator) serves(key string, isSelected func(evaluator.Variant) bool) diagram {
	other := t.translateFlag(key)
	if other.flag == nil {
		return none
	}
	var parts []diagram
	for _, v := range other.flag.Variants {
		if isSelected(v) {
			parts = append(parts, t.combine(agreeing, other.results, t.result(v.Key, v.Value)))
		}
	}
	return t.combine(where, yes, t.first(parts))
}

// serve returns what a rule or the default serves. It has no result for the users who continue with the next rule.
func (t *translator) serve(f *evaluator.Flag, rule string, s evaluator.Serve) diagram {
	if s.Split == nil {
		return t.variant(f, s.Variant)
	}
	assigned := func(variant string) diagram {
		if variant == "" {
			return none
		}
		return t.variant(f, variant)
	}
	usable, bucket := t.bucketing(s.Split.By, s.Split.Salt, s.Split.Hash)
	// The salt of a rollout or an experiment depends on the revision at which the request is applied.
	if kind, _, _ := strings.Cut(s.Label, "/"); kind == string(model.ObjectRollout) || kind == string(model.ObjectExperiment) {
		bucket.Salt, bucket.IsAbstract = kind+" "+f.Key+" "+rule, true
	}
	var parts []diagram
	for _, r := range s.Split.Ranges {
		parts = append(parts, t.combine(where, assigned(r.Variant), t.between(bucket, r.From, r.To)))
	}
	return t.choose(usable, t.first(parts), assigned(s.Split.Missing))
}

// bucketing returns the condition that a user has a bucketing attribute, and the variable of the user's hash.
func (t *translator) bucketing(attribute, salt, hash string) (usable diagram, bucket variable) {
	attribute, hash = cmp.Or(attribute, targetingKey), cmp.Or(hash, evaluator.HashMurmur3)
	return t.test(variable{Kind: usableVariable, Name: attribute, Hash: hash}, ""),
		variable{Kind: bucketVariable, Name: attribute, Salt: salt, Hash: hash}
}

// between returns the condition that a user's hash is in [from, to).
func (t *translator) between(bucket variable, from, to uint64) diagram {
	below := func(end uint64) diagram {
		switch {
		case end == 0:
			return none
		case end >= hashSpace:
			return yes
		}
		return t.test(bucket, hashText(end))
	}
	return t.combine(unless, below(to), below(from))
}

func hashText(position uint64) string { return fmt.Sprintf("%010d", position) }

// member returns the condition that a user is in a segment.
func (t *translator) member(key string) diagram {
	if d, ok := t.segments[key]; ok {
		return d
	}
	own, _, ok := t.snapshot.Segment(key)
	if !ok {
		return none
	}
	other, _, _ := t.other.Segment(key)
	s := t.listsOf(own, other)
	var rules []diagram
	for _, r := range s.rules {
		rules = append(rules, t.matchAll(r.If))
	}
	t.segments[key] = t.combine(orElse, s.included, t.combine(unless, t.first(rules), s.excluded))
	return t.segments[key]
}
