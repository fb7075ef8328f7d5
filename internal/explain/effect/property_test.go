package effect

import (
	"bytes"
	flagpackage "flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

var seeds = flagpackage.Int("seeds", 25, "number of random environments in the property test")

// TestDescribe_IsNeverFalse checks the effects of random writes against the evaluator.
func TestDescribe_IsNeverFalse(t *testing.T) {
	contexts, rowCount := sampleContexts(), 0
	regressions := []uint64{
		366,              // a required flag has a split, and a prerequisite of its own
		302,              // edits a rule's condition, and makes its split pass all users on
		820278,           // changes the value of a variant that only users without a targeting key get
		4935610566272503, // schedules s9 and s19 are due at the same instant, and s19 runs first
	}
	for _, seed := range append(regressions, proptest.Seeds(t, *seeds)...) {
		n, g := newNode(t), generator{rand.New(rand.NewPCG(seed, 0))}
		for i := range flagCount {
			n.mustApply(fsm.PutSegment{Scope: dev, Segment: g.segment(i)}, fsm.PutFlag{Scope: dev, Flag: g.flag(i)})
		}
		summaries := map[uint64]string{}
		for range 16 {
			n.holdPlans()
			before := n.devEnv()
			if n.apply(g.randomWrite(before)) != nil {
				continue
			}
			revision := n.store.State().Index()
			write := fsm.EffectBetween(before, n.devEnv())
			e := Describe(n.store.State(), write, Options{Now: today})
			summaries[revision] = e.Summary
			c := claimChecker{
				t, fmt.Sprintf("seed %d, revision %d: %s", seed, revision, e.Summary), contexts, before.Snapshot(), n.devEnv().Snapshot(),
			}
			for i := range flagCount {
				rowCount += c.checkPresent(e, write, flagKey(i))
			}
		}
		for revision, want := range summaries { // later writes do not change the effect of an earlier one
			require.Equal(t, want, Describe(n.store.State(), n.devEnv().EffectAt(revision), Options{Now: today}).Summary,
				"seed %d, revision %d", seed, revision)
		}
	}
	if proptest.UsesDefaultSeed() {
		require.Greater(t, rowCount, 3**seeds)
	}
}

func (n *node) clone() *node {
	var saved bytes.Buffer
	require.NoError(n.t, n.store.State().Save(&saved))
	copied := &node{t: n.t, store: fsm.NewStore(), now: n.now}
	require.NoError(n.t, copied.store.Load(&saved))
	return copied
}

const flagCount, scheduleDays = 3, 4

func flagKey(i int) string    { return fmt.Sprint("f", i) }
func segmentKey(i int) string { return fmt.Sprint("s", i) }

var (
	userKeys = []string{"u0", "u1", "u2", "u3"}
	plans    = []string{"free", "pro", "team"}
	variants = []string{"a", "b", "c"}
)

func sampleContexts() (contexts []*evaluator.Context) {
	for n, key := range append([]string{"", "v0", "v1", "v2", "v3", "v4"}, userKeys...) {
		for m, plan := range []string{"", `"free"`, `"pro"`, `"team"`, `["free","pro"]`} {
			c := &evaluator.Context{}
			age := []string{`"unknown"`, "10", "20", "25", "30", "[15,35]"}[(n+m)%6]
			if err := evaluator.ParseContext([]byte(`{"age":`+age+ifTrue(plan != "", `,"plan":`+plan)+`}`), c); err != nil {
				panic(err)
			}
			c.TargetingKey, contexts = key, append(contexts, c)
		}
	}
	return contexts
}

// generator makes definitions and writes. The flag and the segment with index i refer only to earlier ones, and the flag to that segment.
type generator struct{ *rand.Rand }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g generator) pick(from ...string) string { return from[g.IntN(len(from))] }

func (g generator) pickSome(from []string) []string {
	order := g.Perm(len(from))[:1+g.IntN(2)]
	slices.Sort(order)
	var picked []string
	for _, i := range order {
		picked = append(picked, from[i])
	}
	return picked
}

func (g generator) clause(flags, segments int) evaluator.Clause {
	c := evaluator.Clause{Attribute: "plan", Operator: evaluator.OpIn, Values: stringValues(g.pickSome(plans)), Negate: g.oneIn(6)}
	switch kind := g.IntN(6); {
	case kind == 4:
		c.Attribute, c.Operator, c.Salt = targetingKey, evaluator.OpShare, "salt"
		c = g.withOtherValues(c)
	case kind == 5:
		c.Attribute, c.Operator = "age", g.pick(evaluator.OpGreaterEqual, evaluator.OpLess)
		c = g.withOtherValues(c)
	case kind == 0:
		c.Attribute, c.Values = targetingKey, stringValues(g.pickSome(userKeys))
	case kind == 1 && segments > 0:
		c.Attribute, c.Operator, c.Values = "", evaluator.OpSegment, stringValues([]string{segmentKey(g.IntN(segments))})
	case kind == 2 && flags > 0:
		c.Attribute, c.Operator, c.Values = flagKey(g.IntN(flags)), evaluator.OpPrerequisite, stringValues(g.pickSome(variants))
	}
	return c
}

// withOtherValues changes the list, the percentage or the threshold of a clause.
func (g generator) withOtherValues(c evaluator.Clause) evaluator.Clause {
	switch {
	case c.Operator == evaluator.OpShare:
		c.Values, c.Salt = stringValues([]string{g.pick("10%", "50%", "95%", "30-70%")}), g.pick(c.Salt, c.Salt, c.Salt, "other")
	case c.Attribute == "age":
		c.Values = []evaluator.Value{evaluator.Number(float64(10 * (1 + g.IntN(3))))}
		if g.oneIn(3) {
			c.Operator = choose(strings.HasPrefix(c.Operator, "g"), evaluator.OpGreater, evaluator.OpLessEqual)
		}
	case c.Operator == evaluator.OpPrerequisite:
		c.Values = stringValues(g.pickSome(variants))
	case c.Operator == evaluator.OpSegment:
		c.Values = stringValues(without([]string{slices.Max(clauseKeys(c)), g.pick(segmentKey(0), slices.Max(clauseKeys(c)))}, nil))
	case g.oneIn(8):
		c.Values = nil
	default:
		c.Values = stringValues(g.pickSome(map[string][]string{"plan": plans, targetingKey: userKeys}[c.Attribute]))
	}
	return c
}

// editClauses adds or removes a clause, or changes the values of some.
func (g generator) editClauses(clauses []evaluator.Clause, flags, segments int) []evaluator.Clause {
	switch {
	case g.oneIn(4):
		return append(clauses, g.clause(flags, segments))
	case len(clauses) > 1 && g.oneIn(3):
		return clauses[1:]
	}
	for n, c := range clauses {
		if n == 0 || g.oneIn(2) {
			clauses[n] = g.withOtherValues(c)
		}
	}
	return clauses
}

func (g generator) serve(inRule bool) evaluator.Serve {
	if !g.oneIn(3) {
		return evaluator.Serve{Variant: g.pick(variants...)}
	}
	order, weight := g.Perm(len(variants)), 25_000*g.IntN(5)
	s := &evaluator.Split{
		Weights: []evaluator.Weight{{Variant: variants[order[0]], Weight: weight}, {Variant: variants[order[1]], Weight: 100_000 - weight}},
		Missing: g.pick("", "a"), Salt: g.pick("", "", "salt"), By: g.pick("", "", "", "plan"),
	}
	if inRule && g.oneIn(2) {
		s.Weights[1].Variant = ""
	}
	return evaluator.Serve{Split: s}
}

func (g generator) rule(i int, id string) evaluator.Rule {
	r := evaluator.Rule{ID: id, Then: g.serve(true)}
	for range []int{0, 1, 1, 1, 1, 1, 1, 2}[g.IntN(8)] {
		r.If = append(r.If, g.clause(i, i+1))
	}
	return r
}

func (g generator) flag(i int) *evaluator.Flag {
	fallback := g.serve(false)
	f := &evaluator.Flag{Key: flagKey(i), Type: evaluator.TypeNumber, Enabled: !g.oneIn(6), Off: g.pick("a", "a", ""), Default: &fallback}
	for n, key := range variants {
		value := evaluator.Number(float64(n))
		f.Variants = append(f.Variants, evaluator.Variant{Key: key, Value: &value})
	}
	if i > 0 && g.oneIn(2) {
		f.Prerequisites = []evaluator.Prerequisite{{Flag: flagKey(g.IntN(i)), Variants: g.pickSome(variants)}}
	}
	for n := range g.IntN(4) {
		f.Rules = append(f.Rules, g.rule(i, fmt.Sprint("r", n)))
	}
	return f
}

func (g generator) segment(i int) *evaluator.Segment {
	s := &evaluator.Segment{Key: segmentKey(i)}
	if !g.oneIn(4) {
		s.Include = g.pickSome(userKeys[:3])
	}
	if g.oneIn(3) {
		s.Exclude = userKeys[3:]
	}
	if g.oneIn(2) {
		s.Rules = []evaluator.SegmentRule{{If: []evaluator.Clause{g.clause(i, i)}}}
	}
	return s
}

func (g generator) randomWrite(env *fsm.Environment) fsm.Command {
	i := g.IntN(flagCount)
	switch g.IntN(12) {
	case 0:
		return fsm.PutSegment{Scope: dev, Segment: g.segment(i)}
	case 1:
		record, _ := env.Segment(segmentKey(i))
		s, other := record.Segment(), g.segment(i)
		switch {
		case len(s.Rules) == 0 || g.oneIn(3):
			s.Include, s.Exclude = other.Include, other.Exclude
		case g.oneIn(3):
			s.Rules = append(s.Rules, other.Rules...)
		default:
			s.Rules[0].If = g.editClauses(s.Rules[0].If, i, i)
		}
		return fsm.PutSegment{Scope: dev, Segment: s}
	case 2:
		return fsm.EditMembers{Scope: dev, Key: segmentKey(i), Add: g.pickSome(userKeys[:2]), Remove: userKeys[2:3]}
	case 3:
		if model.Killed(env.Overrides(flagKey(i))) || g.oneIn(2) {
			return fsm.Unkill{Scope: dev, Key: flagKey(i)}
		}
		return fsm.Kill{Scope: dev, Key: flagKey(i)}
	case 4:
		return g.schedule(i)
	case 5:
		return fsm.Batch{
			Scope: dev, Commands: []fsm.Command{
				g.randomEdit(env, i), g.randomEdit(env, (i+1)%flagCount), fsm.PutSegment{Scope: dev, Segment: g.segment(i)},
			},
		}
	}
	return g.randomEdit(env, i)
}

func (g generator) schedule(i int) fsm.Command {
	day := func(n int) string { return model.Instant(today.Add(time.Duration(n) * 24 * time.Hour).UnixMilli()) }
	start := 1 + g.IntN(scheduleDays-1)
	s := &model.Schedule{Flag: flagKey(i), Start: day(start), Action: model.Action(g.pick("ENABLE", "DISABLE", "SET_VALUE"))}
	if s.Action == model.ActionValue {
		s.Variant = g.pick(variants...)
	}
	if g.oneIn(3) {
		s.End = day(start + 1)
	} else {
		s.Permanent = g.oneIn(2)
	}
	return fsm.PutSchedule{Scope: dev, Schedule: s}
}

// randomEdit changes one part of a flag, or rarely all of it.
func (g generator) randomEdit(env *fsm.Environment, i int) fsm.Command {
	record, _ := env.Flag(flagKey(i))
	f, other := record.Flag(), g.flag(i)
	at, kind := g.IntN(max(len(f.Rules), 1)), g.IntN(17)
	switch {
	case kind == 0:
		f = other
	case kind == 1:
		f.Enabled = !f.Enabled || g.oneIn(2)
	case kind == 2:
		f.Default = other.Default
	case kind == 3:
		f.Prerequisites = other.Prerequisites
	case kind == 4:
		value := evaluator.Number(float64(g.IntN(100)))
		f.Variants[g.IntN(len(variants))].Value, f.Off = &value, other.Off
	case kind == 5:
		f.Description = g.pick("one", "two")
	case kind == 6 || len(f.Rules) == 0:
		f.Rules = slices.Insert(f.Rules, at, g.rule(i, fmt.Sprint("new", g.IntN(1000))))
	case kind == 7:
		f.Rules = slices.Delete(f.Rules, at, at+1)
	case kind == 8:
		f.Rules[at].Then = g.serve(true)
	case kind == 9:
		f.Rules[at].If = g.rule(i, "").If
	case kind == 10:
		f.Rules[0], f.Rules[at] = f.Rules[at], f.Rules[0]
	default:
		f.Rules[at].If = g.editClauses(f.Rules[at].If, i, i+1)
	}
	return fsm.PutFlag{Scope: dev, Flag: f}
}
