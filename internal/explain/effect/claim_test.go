package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// claimChecker compares the rows of one write with what the evaluator returns at one time, with and without the write.
type claimChecker struct {
	t             *testing.T
	name          string
	contexts      []*evaluator.Context
	before, after *evaluator.Snapshot
}

func (c claimChecker) requireHolds(holds bool, key string, user *evaluator.Context, otherwise string) {
	if !holds {
		c.t.Fatalf("%s\n%s: flag %s goes from %v to %v for %v", c.name, otherwise, key,
			evaluate(c.before, key, user), evaluate(c.after, key, user), user)
	}
}

func evaluate(s *evaluator.Snapshot, key string, c *evaluator.Context) result {
	r := s.Evaluate(key, c)
	if !r.HasValue {
		return result{variant: r.Variant}
	}
	return result{variant: r.Variant, value: string(r.Value.AppendJSON(nil))}
}

func rowsOf(e *Effect, key string) []Row {
	return slices.DeleteFunc(e.Rows(), func(r Row) bool { return r.Flag != key })
}

// checkPresent checks the rows of a flag that begin at once, and returns their number.
func (c claimChecker) checkPresent(e *Effect, write *fsm.WriteEffect, key string) int {
	rows := slices.DeleteFunc(rowsOf(e, key), func(r Row) bool {
		return !r.Start.IsZero() || r.Event != "" && !strings.HasPrefix(r.Event, "until ")
	})
	renamed := (&describer{write: write}).comparison().compareFlag(key, false).renamed
	c.checkRows(key, rows, renamed)
	if !strings.Contains(e.Summary, partialRows) {
		c.checkCoverage(key, rows, renamed)
	}
	return len(rows)
}

// checkRows requires that each user of a row gets its After and had its Before, unless one of its exceptions serves the user.
func (c claimChecker) checkRows(key string, rows []Row, renamed map[string]string) {
	p := newProber(c)
	for _, r := range rows {
		if r.claim == nil {
			continue
		}
		c.checkPercentages(r.claim.users.buckets)
		require.Equal(c.t, r.claim.before == nil, r.Before == "" || r.Before == "no flag", "%s\n%+v", c.name, r)
		require.NotEqual(c.t, r.Before, r.After, "%s\nthe row changes nothing", c.name)
		for _, user := range c.contexts {
			was, is := evaluate(c.before, key, user), evaluate(c.after, key, user)
			was.variant = cmp.Or(renamed[was.variant], was.variant)
			if r.Before == "no flag" {
				c.requireHolds(c.before.Evaluate(key, user).ErrorCode == evaluator.ErrorFlagNotFound, key, user, "the flag existed")
			}
			if strings.HasPrefix(r.Sentence, "New flag, disabled") {
				c.requireHolds(c.after.Evaluate(key, user).Reason == evaluator.ReasonDisabled, key, user, "the flag is enabled")
			}
			if !p.includes(r, user) || slices.ContainsFunc(r.claim.unless, func(e *decision) bool { return p.serves(e, user) }) ||
				r.claim.scalarAttribute == "plan" && hasListOfPlans(user) {
				continue
			}
			c.requireHolds(gets(r.claim.after, user, is) && names(r.After, r.claim.after, is), key, user, "not the After of "+r.Sentence)
			if before := r.claim.before; before != nil {
				c.requireHolds(gets(*before, user, was) && names(r.Before, *before, was), key, user, "not the Before of "+r.Sentence)
			}
		}
	}
}

// gets reports whether a serve gives a result to a user, or leaves it to the later rules.
func gets(s serve, user *evaluator.Context, r result) bool {
	return assignedResult(s, user) == r || assignedResult(s, user).next
}

// names reports whether the cell of a constant begins with a result.
func names(cell string, s serve, r result) bool {
	return !s.isConstant() || s.keyless.next || strings.HasPrefix(cell, r.text(false)) ||
		strings.HasPrefix(cell, "`…") && strings.Contains(r.value, strings.Trim(cell, "`…"))
}

// checkCoverage requires that the rows include each user whose result changes.
func (c claimChecker) checkCoverage(key string, rows []Row, renamed map[string]string) {
	p := newProber(c)
	for _, user := range c.contexts {
		was, is := evaluate(c.before, key, user), evaluate(c.after, key, user)
		was.variant = cmp.Or(renamed[was.variant], was.variant)
		c.requireHolds(was == is || slices.ContainsFunc(rows, func(r Row) bool { return r.claim != nil && p.includes(r, user) }),
			key, user, "no row covers the change")
	}
}

// prober has the evaluator decide which users a row is about.
type prober struct {
	claimChecker
	probes map[probeKey]*evaluator.Snapshot
}

// probeKey identifies a condition on one side by a pointer to its decision or clause.
type probeKey struct {
	side      direction
	condition any
}

func newProber(c claimChecker) prober { return prober{c, map[probeKey]*evaluator.Snapshot{}} }

// applies reports whether a user matches a rule, or fails a prerequisite.
func (p prober) applies(side direction, d *decision, user *evaluator.Context) bool {
	return p.evaluate(probeKey{side, d}, d, user)
}

func (p prober) evaluate(key probeKey, d *decision, user *evaluator.Context) bool {
	if p.probes[key] == nil {
		_, s := ordered(key.side, p.before, p.after)
		p.probes[key] = withProbe(p.t, s, d)
	}
	return p.probes[key].Evaluate("probe", user).Variant == "applies"
}

func (p prober) matches(side direction, user *evaluator.Context, c *evaluator.Clause) bool {
	return p.evaluate(probeKey{side, c}, &decision{kind: ruleDecision, clauses: []evaluator.Clause{*c}}, user)
}

func (p prober) serves(d *decision, user *evaluator.Context) bool {
	return p.applies(toAfter, d, user) && !assignedResult(d.serve, user).next
}

// includes reports whether a user is among those that a row names.
func (p prober) includes(r Row, user *evaluator.Context) bool {
	a, b := &r.claim.users, r.claim.users.buckets
	_, hasAttribute := user.Key(r.claim.lacking)
	for i := range a.clauses {
		if !p.matches(toAfter, user, &a.clauses[i]) {
			return false
		}
	}
	switch side := direction(!a.isPast()); {
	case r.Who == everyone:
		return true
	case r.claim.lacking != "" && hasAttribute,
		r.claim.also != nil && !p.applies(toAfter, r.claim.also, user),
		a.values != nil && !hasValue(user, a.attribute, a.values),
		a.except != nil && p.matches(toAfter, user, a.except),
		b != nil && (p.matches(toAfter, user, &b.after) != b.isAdded || p.matches(toBefore, user, &b.before) == b.isAdded):
		return false
	case a.exact && !a.isUnnamed():
		return true
	case a.decision.kind == defaultDecision:
		return !slices.ContainsFunc(a.earlier, func(e *decision) bool { return e.kind == ruleDecision && p.serves(e, user) })
	case a.relation == matches || a.relation == matched:
		return p.applies(side, a.decision, user)
	default:
		return p.applies(side, a.decision, user) && !p.applies(!side, a.partner, user)
	}
}

// checkPercentages compares the percentages of a changed share clause with a sample.
func (c claimChecker) checkPercentages(b *bucketChange) {
	if b == nil || b.after.Operator != evaluator.OpShare {
		return
	}
	const sample = 400
	for size, s := range map[*uint64]*evaluator.Snapshot{
		&b.from: withProbe(c.t, c.before, &decision{kind: ruleDecision, clauses: []evaluator.Clause{b.before}}),
		&b.to:   withProbe(c.t, c.after, &decision{kind: ruleDecision, clauses: []evaluator.Clause{b.after}}),
	} {
		count := 0
		for i := range sample {
			if s.Evaluate("probe", parseUser(fmt.Sprintf(`{"targetingKey":"k%d","plan":"p%[1]d"}`, i))).Variant == "applies" {
				count++
			}
		}
		require.InDelta(c.t, float64(*size)/hashSpace, float64(count)/sample, 0.12, "%s\n%s", c.name, b.condition())
	}
}

// withProbe adds a flag that serves the variant "applies" to the users who match a rule, or who fail a prerequisite.
func withProbe(t *testing.T, s *evaluator.Snapshot, d *decision) *evaluator.Snapshot {
	yes := evaluator.Number(1)
	f := &evaluator.Flag{Key: "probe", Type: evaluator.TypeNumber, Enabled: true, Off: "applies", Default: &evaluator.Serve{Variant: "no"},
		Variants: []evaluator.Variant{{Key: "applies", Value: &yes}, {Key: "no", Value: &yes}}}
	if d.kind == prerequisiteDecision {
		f.Prerequisites = []evaluator.Prerequisite{{Flag: d.id, Variants: clauseReferences(d.clauses).Flags[0].Variants}}
	} else {
		f.Rules = []evaluator.Rule{{ID: "rule", If: d.clauses, Then: evaluator.Serve{Variant: "applies"}}}
	}
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	return s.With(evaluator.Changes{Revision: s.Revision() + 1, Flags: []*evaluator.Compiled{compiled}})
}

// assignedResult returns what the bucket ranges of a serve give to a user.
func assignedResult(s serve, user *evaluator.Context) result {
	key, ok := user.Key(s.bucketing.by)
	if !ok || s.isConstant() {
		return s.keyless
	}
	return s.resultOf(key)
}

func hasValue(user *evaluator.Context, attribute string, values []string) bool {
	key, ok := user.Key(attribute)
	return ok && slices.Contains(values, key) ||
		attribute == "plan" && hasListOfPlans(user) && (slices.Contains(values, "free") || slices.Contains(values, "pro"))
}

// hasListOfPlans reports whether a user has the only list of plans in the sample, which is free and pro.
func hasListOfPlans(user *evaluator.Context) bool {
	_, ok := user.Key("plan")
	return !ok && len(user.Attributes) > 1
}
