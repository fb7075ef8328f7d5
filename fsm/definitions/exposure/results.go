package exposure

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

// Translator makes the diagrams of one state of an environment.
type Translator struct {
	*Lists
	servedFlag func(key string) *evaluator.Flag // nil for a flag that is not served; without this function, references are opaque facts
	segment    func(key string) segmentLists

	flags    map[string]*FlagDiagram // nil while the flag is being translated
	segments map[string]Diagram
}

// FlagDiagram is what a flag serves.
type FlagDiagram struct {
	Results Diagram
	Off     Diagram         // the result of its off variant, if it has one
	flag    *evaluator.Flag // nil unless it can meet a prerequisite

	Variants []evaluator.Variant // a config has one, without a key
}

// Translator returns the translator of a snapshot. other is the snapshot with which it is going to be compared.
func (l *Lists) Translator(snapshot, other *evaluator.Snapshot) *Translator {
	t := l.newTranslator()
	t.servedFlag = func(key string) *evaluator.Flag {
		compiled, _, ok := snapshot.Flag(key)
		if !ok || compiled.Archived() {
			return nil
		}
		f, err := evaluator.FlagOf(compiled.Record())
		l.HasFailed = l.HasFailed || err != nil
		return f
	}
	t.segment = func(key string) segmentLists {
		own, _, ok := snapshot.Segment(key)
		if !ok {
			return segmentLists{}
		}
		counterpart, _, _ := other.Segment(key)
		return l.listsOf(own, counterpart)
	}
	return t
}

func (l *Lists) newTranslator() *Translator {
	return &Translator{Lists: l, flags: map[string]*FlagDiagram{}, segments: map[string]Diagram{}}
}

// TranslateFlag returns what a flag serves.
func (t *Translator) TranslateFlag(key string) FlagDiagram {
	known, ok := t.flags[key]
	if ok && known == nil { // the ring of a rollout can form a cycle
		t.HasFailed = true
		return FlagDiagram{}
	}
	if !ok {
		t.flags[key] = nil
		known = new(t.evaluate(t.servedFlag(key)))
		t.flags[key] = known
	}
	return *known
}

// evaluate translates a flag, which may be nil.
func (t *Translator) evaluate(f *evaluator.Flag) FlagDiagram {
	fallback := t.Result("", nil)
	switch {
	case f == nil:
		return FlagDiagram{Results: fallback}
	case f.Kind == evaluator.KindConfig:
		return FlagDiagram{Results: t.Result("", f.Value), Variants: []evaluator.Variant{{Value: f.Value}}}
	case !f.Enabled:
		return FlagDiagram{Results: t.variant(f, f.Off), Off: t.variant(f, f.Off), Variants: f.Variants}
	}
	f = f.WithRanges(nil)
	var decisions []Diagram
	for _, p := range f.Prerequisites {
		met := t.serves(p.Flag, func(v evaluator.Variant) bool { return slices.Contains(p.Variants, v.Key) })
		decisions = append(decisions, t.Combine(Unless, t.variant(f, f.Off), met))
	}
	for _, r := range f.Rules {
		matches := t.MatchAll(r.If)
		decisions = append(decisions, t.Combine(Where, t.serve(f, r.ID, r.Then), matches))
	}
	d := FlagDiagram{
		Results:  t.First(append(decisions, t.serve(f, "", *f.Default), fallback)),
		Off:      t.variant(f, f.Off),
		Variants: f.Variants,
	}
	if f.Default.Label != evaluator.LabelKill {
		d.flag = f
	}
	return d
}

// Result returns the diagram that gives all users a variant with a value, which may be nil.
func (b *Builder) Result(variant string, value *evaluator.Value) Diagram {
	text := []byte(variant + "=")
	if value != nil {
		text = value.AppendJSON(text)
	}
	return b.Leaf(string(text))
}

// variant returns the result of a variant, or the caller's default if the flag has no such variant.
func (t *Translator) variant(f *evaluator.Flag, key string) Diagram {
	for _, v := range f.Variants {
		if v.Key == key {
			return t.Result(key, v.Value)
		}
	}
	return t.Result("", nil)
}

// OffResults returns the results of the users who get a flag's off variant, or the caller's default, which a split gives to users who lack
// its attribute.
func (t *Translator) OffResults(key string) Diagram {
	d := t.TranslateFlag(key)
	return t.Combine(OrElse, t.Combine(Agreeing, d.Results, d.Off), t.Combine(Agreeing, d.Results, t.Result("", nil)))
}

// serves returns the condition that a flag is enabled, and serves a selected variant.
func (t *Translator) serves(key string, isSelected func(evaluator.Variant) bool) Diagram {
	other := t.TranslateFlag(key)
	if other.flag == nil {
		return None
	}
	var parts []Diagram
	for _, v := range other.flag.Variants {
		if isSelected(v) {
			parts = append(parts, t.Combine(Agreeing, other.Results, t.Result(v.Key, v.Value)))
		}
	}
	return t.Combine(Where, Yes, t.First(parts))
}

// serve returns what a rule or the default serves. It has no result for the users who continue with the next rule.
func (t *Translator) serve(f *evaluator.Flag, rule string, s evaluator.Serve) Diagram {
	if s.Split == nil {
		return t.variant(f, s.Variant)
	}
	assigned := func(variant string) Diagram {
		if variant == "" {
			return None
		}
		return t.variant(f, variant)
	}
	usable, bucket := t.bucketing(s.Split.By, s.Split.Salt, s.Split.Hash)
	// The salt of a rollout or an experiment depends on the revision at which the request is applied.
	kind, _, _ := strings.Cut(s.Label, "/")
	if !t.keepsSalts && (kind == string(model.ObjectRollout) || kind == string(model.ObjectExperiment)) {
		bucket.Salt, bucket.IsAbstract = kind+" "+f.Key+" "+rule, true
	}
	var parts []Diagram
	for _, r := range s.Split.Ranges {
		parts = append(parts, t.Combine(Where, assigned(r.Variant), t.between(bucket, r.From, r.To)))
	}
	if t.servedFlag == nil { // see PartMoves
		usable = Yes
	}
	return t.choose(usable, t.First(parts), assigned(s.Split.Missing))
}

// bucketing returns the condition that a user has a bucketing attribute, and the variable of the user's hash.
func (t *Translator) bucketing(attribute, salt, hash string) (usable Diagram, bucket variable) {
	attribute, hash = cmp.Or(attribute, targetingKey), cmp.Or(hash, evaluator.HashMurmur3)
	return t.test(variable{Kind: usableVariable, Name: attribute, Hash: hash}, ""),
		variable{Kind: bucketVariable, Name: attribute, Salt: salt, Hash: hash}
}

// between returns the condition that a user's hash is in [from, to).
func (t *Translator) between(bucket variable, from, to uint64) Diagram {
	below := func(end uint64) Diagram {
		switch {
		case end == 0:
			return None
		case end >= hashSpace:
			return Yes
		}
		return t.test(bucket, hashText(end))
	}
	return t.Combine(Unless, below(to), below(from))
}

func hashText(position uint64) string { return fmt.Sprintf("%010d", position) }

// member returns the condition that a user is in a segment.
func (t *Translator) member(key string) Diagram {
	if d, ok := t.segments[key]; ok {
		return d
	}
	s := t.segment(key)
	var rules []Diagram
	for _, r := range s.rules {
		rules = append(rules, t.MatchAll(r.If))
	}
	t.segments[key] = t.Combine(OrElse, s.included, t.Combine(Unless, t.First(rules), s.excluded))
	return t.segments[key]
}
