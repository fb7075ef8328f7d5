package flagrule

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/model"
)

// WeightsOf returns the weight of each variant, in thousandths of a percent.
func WeightsOf(s evaluator.Serve) map[string]int {
	if s.Split == nil {
		return map[string]int{s.Variant: int(model.All)}
	}
	out := make(map[string]int, len(s.Split.Weights))
	for _, w := range s.Split.Weights {
		out[w.Variant] += w.Weight
	}
	return out
}

// FindExcessiveStep returns the first rule or default where a variant gains more than step, in thousandths of a percent. The off variant
// may always gain. A rule that is new or was disabled is compared with the old default. A disabled flag served its off variant to all
// users, so enabling it counts as an increase from zero.
//
// With a step of 20 %, a variant may go from 10 % to 30 %, but not to 40 %.
func FindExcessiveStep(previous, current *evaluator.Flag, step int) (field string, text message.Text) {
	if !current.Enabled || current.Archived || current.Kind == evaluator.KindConfig {
		return "", message.Text{}
	}
	previous = previous.WithoutDisabledRules()
	// fractionBefore and fractionAfter are the fractions of all users that the rule covers.
	compare := func(field string, old, now *evaluator.Serve, fractionBefore, fractionAfter int) (string, message.Text) {
		if now == nil {
			return "", message.Text{}
		}
		before := map[string]int{previous.Off: int(model.All)}
		if previous.Enabled && !previous.Archived && old != nil {
			before = WeightsOf(*old)
		}
		for _, key := range model.ServedBy(*now) {
			if key == "" { // these users fall through to the next rule, which is compared separately
				continue
			}
			more := (WeightsOf(*now)[key]*fractionAfter - before[key]*fractionBefore) / int(model.All)
			if key != current.Off && more > step {
				return field, message.Format(
					"%q would rise by %g%% at once, %g%% are allowed; raise it with a rollout, or in several steps",
					key,
					float64(more)/1000,
					float64(step)/1000,
				)
			}
		}
		return "", message.Text{}
	}
	for i := range current.Rules {
		if current.Rules[i].Disabled {
			continue
		}
		old, now := cmp.Or(model.ServeAt(previous, model.TargetRule+current.Rules[i].ID), previous.Default), current.Rules[i].If
		before := now
		if at := slices.IndexFunc(previous.Rules, func(r evaluator.Rule) bool { return r.ID == current.Rules[i].ID }); at >= 0 {
			before = previous.Rules[at].If
		}
		// "Staff, or 10 %" may match all users, regardless of the percentage. So the rule is also checked for users who are not staff.
		// Before state version 3 there are no share clauses, and both checks are the same.
		for _, unmet := range [][]string{nil, alternativesToShares(slices.Concat(before, now), false, false)} {
			fractionBefore, fractionAfter :=
				evaluator.SelectedFraction(assumeUnmet(before, unmet, false)), evaluator.SelectedFraction(assumeUnmet(now, unmet, false))
			pointer := fmt.Sprintf("/rules/%d/then", i)
			field, text = compare(pointer, old, &current.Rules[i].Then, fractionBefore, fractionAfter)
			if text != (message.Text{}) {
				return field, text
			}
		}
	}
	return compare("/default", previous.Default, current.Default, int(model.All), int(model.All))
}

// alternativesToShares returns the encoded clauses, at any depth, that are alternatives to a share clause. alternatives is true if any one
// of the clauses suffices, and negated if the enclosing groups negate them.
func alternativesToShares(clauses []evaluator.Clause, alternatives, negated bool) (found []string) {
	for _, c := range clauses {
		c.Negate = c.Negate != negated
		if hasShare(c) {
			found = append(found, alternativesToShares(c.Clauses, (c.Operator == evaluator.OpAny) != c.Negate, c.Negate)...)
		} else if alternatives {
			found = append(found, string(model.MustEncode(c)))
		}
	}
	return found
}

func hasShare(c evaluator.Clause) bool {
	return c.Operator == evaluator.OpShare || slices.ContainsFunc(c.Clauses, hasShare)
}

// assumeUnmet returns a copy of clauses in which those listed in unmet never match.
func assumeUnmet(clauses []evaluator.Clause, unmet []string, negated bool) []evaluator.Clause {
	out := slices.Clone(clauses)
	for i, c := range clauses {
		c.Negate = c.Negate != negated
		if len(unmet) > 0 && slices.Contains(unmet, string(model.MustEncode(c))) {
			out[i] = evaluator.Clause{Operator: evaluator.OpAny, Negate: negated} // an empty any never matches
		} else {
			out[i].Clauses = assumeUnmet(c.Clauses, unmet, c.Negate)
		}
	}
	return out
}

// OnlyGrowsLargestVariant reports whether before is a split without the off variant, and each of its users keeps the variant or gets the
// largest one, which is the first if several are equal. The same users must continue with the next rule, except that
// mayGainKeyless lets a single variant also cover the users who lack the bucketing attribute.
func OnlyGrowsLargestVariant(before *evaluator.Split, after evaluator.Serve, off string, mayGainKeyless bool) bool {
	if before == nil {
		return false
	}
	var largest evaluator.Weight
	for _, w := range before.Weights {
		if w.Variant != "" && w.Variant == off {
			return false
		}
		if w.Variant != "" && w.Weight > largest.Weight {
			largest = w
		}
	}
	mayMove := func(from, to string) bool {
		return from == to || from != "" && from != off && to != "" && to == largest.Variant
	}
	current := after.Split
	if current == nil {
		return (mayMove(before.Missing, after.Variant) || before.Missing == "" && mayGainKeyless) &&
			!slices.ContainsFunc(before.Ranges, func(r evaluator.Range) bool { return r.From < r.To && !mayMove(r.Variant, after.Variant) })
	}
	return before.By == current.By && before.Salt == current.Salt && before.Hash == current.Hash &&
		mayMove(before.Missing, current.Missing) && onlyReassigns(before, current, mayMove)
}
