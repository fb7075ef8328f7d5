package flagrule

import (
	"bytes"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// OnlyMovesUsersOff reports whether each user gets the same result from after as from before, or the off variant. That must also hold
// once a disabled flag or rule is enabled, so a rule can be disabled but not edited while it is.
func OnlyMovesUsersOff(stateVersion int, before, after *evaluator.Flag, overrides []model.Override) bool {
	return ExposureRule{Version: stateVersion}.OnlyMovesUsersOff(before, after, overrides)
}

// datesOnlyMoveUsersOff reports whether each date that differs between two flags is set or moved earlier, for a target that has a feature
// and then gets the off variant. The dates of removed targets do not matter.
func (er ExposureRule) datesOnlyMoveUsersOff(before, after *evaluator.Flag, overrides []model.Override) bool {
	was, is, it := enddate.Dates(before.Until), enddate.Dates(after.Until), enddate.Of(after)
	changed := ChangedEndDates(before, after)
	for key, variant := range it.Listings(changed) {
		isLater := is.At(key) == 0 || was.At(key) != 0 && is.At(key) > was.At(key)
		if isLater || HasOffValue(after, variant) {
			return false
		}
	}
	return len(changed) == 0 || er.OnlyMovesUsersOff(after, it.WithoutKeys(changed).Flag, overrides)
}

// ExposureRule selects which edits OnlyMovesUsersOff recognizes.
type ExposureRule struct {
	Version         int  // of the state
	AllowsNarrowing bool // see exposureComparison.mayLoseUsers; only for emergency changes
}

// OnlyMovesUsersOff is the function of that name under this rule.
func (er ExposureRule) OnlyMovesUsersOff(before, after *evaluator.Flag, overrides []model.Override) bool {
	if slices.ContainsFunc(after.Rules, func(r evaluator.Rule) bool { return r.Disabled && !hasRule(before, r) }) {
		return false
	}
	isOverridden := slices.ContainsFunc(overrides, func(x model.Override) bool {
		return x.Owner != model.OwnerKill && x.Controls != model.TargetEnabled && !EndsTarget(x.Schedule)
	})
	if !isOverridden {
		moved := targetsMovedOff(er.Version, before, after)
		before, after = enddate.Of(before).WithoutKeys(moved).Flag, enddate.Of(after).WithoutKeys(moved).Flag
	}
	if !er.datesOnlyMoveUsersOff(before, after, overrides) {
		return false
	}
	before, after = before.WithoutDisabledRules(), after.WithoutDisabledRules()
	rest := *before
	rest.Enabled, rest.Rules, rest.Default, rest.Until = before.Enabled && after.Enabled, after.Rules, after.Default, after.Until
	if !bytes.Equal(rest.Canonical(), after.Canonical()) || (before.Default == nil) != (after.Default == nil) {
		return false
	}
	c := exposureComparison{ExposureRule: er, after: after, isOverridden: isOverridden}
	return c.rulesMoveOff(before.Rules) && (after.Default == nil || c.serveMovesOff(*before.Default, *after.Default, len(after.Rules)))
}

// targetsMovedOff returns the targets of other variants that after lists under the off variant, ahead of all ordinary rules, and with the
// same end date or none. They get the off variant for as long as before would have listed them.
func targetsMovedOff(stateVersion int, before, after *evaluator.Flag) enddate.Dates {
	if stateVersion < stateversion.SingleExposureRule {
		return nil
	}
	coerces := false
	for _, r := range slices.Concat(before.Rules, after.Rules) {
		if r.IsTargetList() && !matchesExactKeys(r.If[0]) {
			return nil
		}
		coerces = coerces || r.IsTargetList() && r.If[0].Coerce
	}
	leading := &evaluator.Flag{}
	for _, r := range after.Rules {
		missesNumericKeys := r.IsTargetList() && r.Then.Variant == after.Off && coerces && !r.If[0].Coerce
		if !r.IsTargetList() || r.Disabled || missesNumericKeys {
			break
		}
		leading.Rules = append(leading.Rules, r)
	}
	old, dates := enddate.Of(before.WithoutDisabledRules()), enddate.Dates(after.Until)
	keys := old.AllKeys()
	was, is := old.Listings(keys), enddate.Of(leading).Listings(keys)
	return keys.Filter(func(key string) bool {
		isMoved := is[key] != "" && is[key] == after.Off && was[key] != after.Off
		return isMoved && (dates.At(key) == 0 || dates.At(key) == enddate.Dates(before.Until).At(key))
	})
}

// matchesExactKeys reports whether the clause of a target list has only strings, and no option other than coerce.
func matchesExactKeys(c evaluator.Clause) bool {
	return c.Equal(evaluator.Clause{Attribute: c.Attribute, Operator: c.Operator, Values: c.Values, Coerce: c.Coerce}) &&
		!slices.ContainsFunc(c.Values, func(v evaluator.Value) bool { return v.Kind() != evaluator.KindString })
}

// hasRule reports whether a flag has the rule, enabled or disabled.
func hasRule(f *evaluator.Flag, rule evaluator.Rule) bool {
	return slices.ContainsFunc(f.Rules, func(r evaluator.Rule) bool {
		r.Disabled = rule.Disabled
		return r.ID == rule.ID && bytes.Equal(model.MustEncode(r), model.MustEncode(rule))
	})
}

// exposureComparison compares the parts of an earlier definition with those of after.
type exposureComparison struct {
	ExposureRule
	after        *evaluator.Flag
	isOverridden bool // an override can replace what a rule or the default serves, so no user may get to another rule
}

// rulesMoveOff accepts a rule that serves off and gains users, and a rule that loses users if mayLoseUsers allows that.
func (c exposureComparison) rulesMoveOff(earlier []evaluator.Rule) bool {
	for i, rule := range c.after.Rules {
		at := slices.IndexFunc(earlier, func(r evaluator.Rule) bool { return r.ID == rule.ID })
		if at < 0 {
			if !c.servesOff(rule.Then) {
				return false
			}
			continue
		}
		old := earlier[at]
		gainsUsers, losesUsers := !selectsSubset(rule.If, old.If), !selectsSubset(old.If, rule.If)
		if !c.mayLoseUsers(i, earlier[:at]...) || losesUsers && !c.mayLoseUsers(i+1, old) ||
			gainsUsers && (c.isOverridden || !c.servesOff(rule.Then)) ||
			old.Description != rule.Description || !c.serveMovesOff(old.Then, rule.Then, i) {
			return false
		}
		earlier = earlier[at+1:]
	}
	return c.mayLoseUsers(len(c.after.Rules), earlier...)
}

// mayLoseUsers reports whether the users of earlier rules may continue with the rule at an index. Everything from there on must serve the
// off variant. With AllowsNarrowing, it may also serve the single variant that those users had.
func (c exposureComparison) mayLoseUsers(index int, earlier ...evaluator.Rule) bool {
	if len(earlier) == 0 || c.servesOffFrom(index) {
		return true
	}
	if !c.AllowsNarrowing || c.isOverridden || c.after.Default == nil {
		return false
	}
	served := reachableVariants(*c.after.Default)
	for _, r := range c.after.Rules[index:] {
		served = append(served, reachableVariants(r.Then)...)
	}
	for _, r := range earlier {
		isOther := func(variant string) bool { return variant != r.Then.Variant && !c.isOff(variant) }
		if r.Then.Split != nil || c.isOff(r.Then.Variant) || slices.ContainsFunc(served, isOther) {
			return false
		}
	}
	return true
}

// servesOffFrom reports whether all users who reach the rule with an index get the off variant.
func (c exposureComparison) servesOffFrom(index int) bool {
	return !c.isOverridden && ServesOnlyFrom(c.after, index, c.after.Off)
}

// fallsThroughToOff reports whether the users to whom the split of a rule assigns no variant get the off variant.
func (c exposureComparison) fallsThroughToOff(index int) bool {
	if c.Version < stateversion.SingleExposureRule {
		return false
	}
	return c.servesOffFrom(index + 1)
}

func (c exposureComparison) servesOff(s evaluator.Serve) bool {
	return s.Split == nil && c.isOff(s.Variant)
}

func (c exposureComparison) isOff(variant string) bool {
	return variant != "" && variant == c.after.Off
}

// serveMovesOff reports whether each user keeps the variant or gets the off variant. It compares bucket ranges and not weights, because a
// split with another salt serves its variants to other users. index is that of the rule, or the number of rules for the default.
func (c exposureComparison) serveMovesOff(before, after evaluator.Serve, index int) bool {
	was, is, isDefault := before.Split, after.Split, index == len(c.after.Rules)
	endsOff := func(variant string) bool {
		return c.isOff(variant) || variant == "" && !isDefault && c.fallsThroughToOff(index)
	}
	switch {
	case c.servesOff(after):
		return true
	case is == nil:
		return was == nil && before.Variant == after.Variant
	case was == nil:
		keepsVariant := func(variant string) bool { return variant == before.Variant || endsOff(variant) }
		return (keepsVariant(is.Missing) || is.Missing == "" && isDefault) &&
			!slices.ContainsFunc(is.Weights, func(w evaluator.Weight) bool { return w.Weight > 0 && !keepsVariant(w.Variant) })
	case was.By != is.By || was.Salt != is.Salt || was.Hash != is.Hash || was.Missing != is.Missing && !endsOff(is.Missing):
		return false
	}
	return onlyReassigns(was, is, func(_, to string) bool { return endsOff(to) })
}

// reachableVariants returns the variants that a rule or a default gives to any user.
func reachableVariants(s evaluator.Serve) []string {
	if s.Split == nil {
		return []string{s.Variant}
	}
	variants := []string{s.Split.Missing}
	for _, w := range s.Split.Weights {
		if w.Weight > 0 {
			variants = append(variants, w.Variant)
		}
	}
	return slices.DeleteFunc(variants, func(variant string) bool { return variant == "" })
}

// ServesOnlyFrom reports whether the rule with an index, the later rules and the default all serve one variant.
func ServesOnlyFrom(f *evaluator.Flag, index int, variant string) bool {
	servesOther := func(s evaluator.Serve) bool { return s.Split != nil || s.Variant != variant }
	return variant != "" && f.Default != nil && !servesOther(*f.Default) &&
		!slices.ContainsFunc(f.Rules[index:], func(r evaluator.Rule) bool { return servesOther(r.Then) })
}

// onlyReassigns reports whether mayMove allows the change of every bucket that two splits assign to different variants.
func onlyReassigns(before, after *evaluator.Split, mayMove func(from, to string) bool) bool {
	return !slices.ContainsFunc(after.Ranges, func(r evaluator.Range) bool {
		return slices.ContainsFunc(before.Ranges, func(old evaluator.Range) bool {
			return old.Variant != r.Variant && max(old.From, r.From) < min(old.To, r.To) && !mayMove(old.Variant, r.Variant)
		})
	})
}

// selectsSubset reports whether the clauses are those of other, except that "in" clauses may list fewer values.
func selectsSubset(clauses, other []evaluator.Clause) bool {
	return slices.EqualFunc(clauses, other, func(a, b evaluator.Clause) bool {
		if a.Equal(b) {
			return true
		}
		values := a.Values
		a.Values = b.Values
		if a.Operator != evaluator.OpIn || a.Negate || !a.Equal(b) {
			return false
		}
		listed := make(map[string]bool, len(b.Values))
		for _, v := range b.Values {
			listed[string(v.AppendJSON(nil))] = true
		}
		return !slices.ContainsFunc(values, func(v evaluator.Value) bool { return !listed[string(v.AppendJSON(nil))] })
	})
}

// ChangedEndDates returns the targets of after whose dates are set, changed or removed.
func ChangedEndDates(before, after *evaluator.Flag) enddate.Dates {
	was, is := enddate.Dates(before.Until), enddate.Dates(after.Until)
	return enddate.Of(after).Listed(was.With(is).Filter(func(key string) bool { return was.At(key) != is.At(key) }))
}

// EndsTarget reports whether s is the end date of an individual target. s may be nil.
func EndsTarget(s *model.Schedule) bool { return s != nil && s.Action == model.ActionRemoveTarget }
