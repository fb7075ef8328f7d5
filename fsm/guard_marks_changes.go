package fsm

import (
	"encoding/hex"
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Since state version 7 a mark records which results its write changed. This file computes them, and decides whether a definition serves a
// mark.

// maxMarkedChanges limits the Changes of a mark. A larger write is recognized only by its whole definition, because a sample of its changes
// could not tell a repair from a repetition.
const maxMarkedChanges = 32

// absentPrefix begins an entry of Changes for a condition that the write removed.
const absentPrefix = "-"

// objectResults is what one definition serves.
type objectResults struct {
	digest string                 // its resultsDigest
	parts  func() []resultPart    // in the order of evaluation; nil for a deleted object or a long segment
	index  func() map[string]bool // the results of the parts, and the conditions of those that differ from the default
}

// resultPart is a condition, such as one key of a list, with the result for the users that it matches.
type resultPart struct {
	condition, result  string // digests; that of the result includes the condition
	isOff, likeDefault bool
}

// newObjectResults returns the results of a record, which is nil for a deleted object.
func newObjectResults(kind model.ObjectKind, record []byte) *objectResults {
	parts := sync.OnceValue(func() []resultPart {
		switch {
		case record == nil:
		case kind == model.ObjectFlag:
			return flagResultParts(mustDecode(evaluator.FlagOf(record)))
		case len(record) <= maxComparedSegment:
			return segmentResultParts(mustDecode(evaluator.SegmentOf(record)))
		}
		return nil
	})
	return &objectResults{digest: resultsDigest(kind, record), parts: parts, index: sync.OnceValue(func() map[string]bool {
		index := map[string]bool{}
		for _, p := range parts() {
			if _, isShadowed := index[p.condition]; !isShadowed {
				index[p.result], index[p.condition] = true, !p.likeDefault
			}
		}
		return index
	})}
}

// cacheResults returns a function that calls results once for each object.
func cacheResults(results func(node string) *objectResults) func(node string) *objectResults {
	cache := map[string]*objectResults{}
	return func(node string) *objectResults {
		if cache[node] == nil {
			cache[node] = results(node)
		}
		return cache[node]
	}
}

// serves reports whether a definition is the marked one, or has everything that the marked write changed.
func (r *objectResults) serves(mark model.GuardDefinition) bool {
	return r.digest == mark.Results || mark.Changes != "" && r.parts() != nil &&
		!slices.ContainsFunc(strings.Fields(mark.Changes), func(change string) bool {
			entry, mustBeAbsent := strings.CutPrefix(change, absentPrefix)
			return r.index()[entry] == mustBeAbsent
		})
}

// changesSince returns the Changes of a write, or "" if only its whole definition identifies it: it has too many, reorders rules, or
// only serves the off variant.
func (r *objectResults) changesSince(kind model.ObjectKind, before *objectResults) string {
	var changes, kept []string
	fallbacks := map[string]bool{} // the users of a condition that a flag has lost get one of the later parts
	for _, p := range before.parts() {
		if r.index()[p.result] {
			kept, fallbacks[p.result] = append(kept, p.result), kind == model.ObjectFlag && len(changes) > 0
		} else if !r.index()[p.condition] && !p.likeDefault {
			changes = append(changes, absentPrefix+p.condition)
		}
	}
	onlyOff := kind == model.ObjectFlag
	for _, p := range r.parts() {
		isFallback, isKept := fallbacks[p.result]
		if isKept && kind == model.ObjectFlag {
			if len(kept) == 0 || kept[0] != p.result {
				return ""
			}
			kept = kept[1:]
		}
		if !isKept || isFallback {
			changes, onlyOff = append(changes, p.result), onlyOff && p.isOff
		}
	}
	if onlyOff || r.parts() == nil || len(changes) > maxMarkedChanges {
		return ""
	}
	return strings.Join(changes, " ")
}

func shortDigest(text string) string {
	sum := digestOf([]byte(text))
	return hex.EncodeToString(sum[:6])
}

func newResultPart(condition, result string) resultPart {
	condition = shortDigest(condition)
	return resultPart{condition: condition, result: shortDigest(condition + result)}
}

// flagResultParts returns the prerequisites, the reachable rules and the default of a flag. A flag without targeting has a single part.
func flagResultParts(definition *evaluator.Flag) (parts []resultPart) {
	f := normalizeResults(definition)
	if f.Default == nil || f.Archived {
		whole := newResultPart(model.TargetDefault, string(mustEncode(f)))
		whole.isOff = f.Kind != evaluator.KindConfig
		return []resultPart{whole}
	}
	if at := slices.IndexFunc(f.Rules, func(r evaluator.Rule) bool { return len(r.If) == 0 }); at >= 0 {
		f.Rules, f.Default = f.Rules[:at], &f.Rules[at].Then
	}
	for _, prerequisite := range f.Prerequisites {
		part := newResultPart(string(mustEncode(prerequisite)), f.Off)
		part.isOff = true
		parts = append(parts, part)
	}
	resultOf := func(s evaluator.Serve) string {
		return shortDigest(string(mustEncode(s)) + ifElse(f.ClientVisible, "visible", ""))
	}
	byDefault, off := resultOf(*f.Default), variantValue(definition, definition.Off)
	add := func(s evaluator.Serve, conditions ...string) {
		result, isOff := resultOf(s), weightsOf(s)[off] == int(model.All)
		for _, condition := range conditions {
			part := newResultPart(condition, result)
			part.isOff, part.likeDefault = isOff, result == byDefault && condition != model.TargetDefault
			parts = append(parts, part)
		}
	}
	for _, r := range f.Rules {
		add(r.Then, ruleConditions(r.If)...)
	}
	add(*f.Default, model.TargetDefault)
	return parts
}

// variantValue returns the encoded value of a variant, or "" if the flag has no such variant.
func variantValue(f *evaluator.Flag, key string) string {
	if at := slices.IndexFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == key }); at >= 0 {
		return string(mustEncode(f.Variants[at].Value))
	}
	return ""
}

func segmentResultParts(s *evaluator.Segment) []resultPart {
	parts := make([]resultPart, 0, len(s.Include)+len(s.Exclude)+len(s.Rules))
	for _, key := range s.Include {
		parts = append(parts, newResultPart(s.By+"="+key, "include"))
	}
	for _, key := range s.Exclude {
		parts = append(parts, newResultPart(s.By+"="+key, "exclude"))
	}
	for _, r := range s.Rules {
		for _, condition := range ruleConditions(r.If) {
			parts = append(parts, newResultPart(condition, "include"))
		}
	}
	return parts
}

// ruleConditions returns the alternatives that match a rule: each value of a list such as a flag's targets, or else the whole rule.
func ruleConditions(clauses []evaluator.Clause) (conditions []string) {
	if len(clauses) != 1 || clauses[0].Negate || clauses[0].Operator != "in" && clauses[0].Operator != "segment" {
		return []string{string(mustEncode(clauses))}
	}
	rest := clauses[0]
	rest.Values = nil
	prefix := mustEncode(rest)
	for _, value := range clauses[0].Values {
		conditions = append(conditions, string(value.AppendJSON(prefix)))
	}
	slices.Sort(conditions)
	return slices.Compact(conditions)
}
