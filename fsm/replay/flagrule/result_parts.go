package flagrule

import (
	"encoding/hex"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// ResultPart is a condition, such as one key of a list, with the result for the users that it matches.
type ResultPart struct {
	Condition, Result  string // digests; that of the result includes the condition
	IsOff, LikeDefault bool
}

// ShortDigest returns the first 12 hexadecimal digits of the digest of a string.
func ShortDigest(text string) string {
	sum := model.DigestOf([]byte(text))
	return hex.EncodeToString(sum[:6])
}

func newResultPart(condition, result string) ResultPart {
	condition = ShortDigest(condition)
	return ResultPart{Condition: condition, Result: ShortDigest(condition + result)}
}

// FlagResultParts returns the prerequisites, the reachable rules and the default of a flag. A flag without targeting has a single part.
func FlagResultParts(definition *evaluator.Flag) (parts []ResultPart) {
	f := NormalizeResults(definition)
	if f.Default == nil || f.Archived {
		whole := newResultPart(model.TargetDefault, string(model.MustEncode(f)))
		whole.IsOff = f.Kind != evaluator.KindConfig
		return []ResultPart{whole}
	}
	if at := slices.IndexFunc(f.Rules, func(r evaluator.Rule) bool { return len(r.If) == 0 }); at >= 0 {
		f.Rules, f.Default = f.Rules[:at], &f.Rules[at].Then
	}
	for _, prerequisite := range f.Prerequisites {
		part := newResultPart(string(model.MustEncode(prerequisite)), f.Off)
		part.IsOff = true
		parts = append(parts, part)
	}
	resultOf := func(s evaluator.Serve) string {
		result := string(model.MustEncode(s))
		if f.ClientVisible {
			result += "visible"
		}
		return ShortDigest(result)
	}
	byDefault, off := resultOf(*f.Default), VariantValue(definition, definition.Off)
	add := func(s evaluator.Serve, conditions ...string) {
		result, isOff := resultOf(s), WeightsOf(s)[off] == int(model.All)
		for _, condition := range conditions {
			part := newResultPart(condition, result)
			part.IsOff, part.LikeDefault = isOff, result == byDefault && condition != model.TargetDefault
			parts = append(parts, part)
		}
	}
	for _, r := range f.Rules {
		add(r.Then, ruleConditions(r.If)...)
	}
	add(*f.Default, model.TargetDefault)
	return parts
}

// VariantValue returns the encoded value of a variant, or "" if the flag has no such variant.
func VariantValue(f *evaluator.Flag, key string) string {
	if at := slices.IndexFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == key }); at >= 0 {
		return string(model.MustEncode(f.Variants[at].Value))
	}
	return ""
}

// SegmentResultParts returns the listed keys and the rules of a segment.
func SegmentResultParts(s *evaluator.Segment) []ResultPart {
	parts := make([]ResultPart, 0, len(s.Include)+len(s.Exclude)+len(s.Rules))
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
		return []string{string(model.MustEncode(clauses))}
	}
	rest := clauses[0]
	rest.Values = nil
	prefix := model.MustEncode(rest)
	for _, value := range clauses[0].Values {
		conditions = append(conditions, string(value.AppendJSON(prefix)))
	}
	slices.Sort(conditions)
	return slices.Compact(conditions)
}
