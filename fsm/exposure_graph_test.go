package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// dependentFlagJSON is flagWithVariantsAB for an enabled flag with another key, and with further fields.
func dependentFlagJSON(key, fields, otherwise string, rules ...string) string {
	return strings.Replace(flagWithVariantsAB(true, otherwise, rules...), `"key":"f"`, fmt.Sprintf(`"key":%q%s`, key, fields), 1)
}

func prerequisiteField(flag, variant string) string {
	return fmt.Sprintf(`,"prerequisites":[{"flag":%q,"variants":[%q]}]`, flag, variant)
}

func prerequisiteClause(flag, variant, options string) string {
	return fmt.Sprintf(`{"attribute":%q,"operator":"prerequisite","values":[%q]%s}`, flag, variant, options)
}

func ruleWithClause(id, clause, serve string) string {
	return fmt.Sprintf(`{"id":%q,"if":[%s],"then":%s}`, id, clause, serve)
}

func TestEmergency_ExposesNoDependentFlag(t *testing.T) {
	const a, b, off = `{"variant":"a"}`, `{"variant":"b"}`, `{"variant":"off"}`
	needs := func(key, flag, variant string) string {
		return dependentFlagJSON(key, prerequisiteField(flag, variant), a)
	}
	ruled := func(key, clause, then, otherwise string) string {
		return dependentFlagJSON(key, "", otherwise, ruleWithClause("r", clause, then))
	}
	serving := func(otherwise string) string { return flagWithVariantsAB(true, otherwise) }
	targeting := func(until string) string {
		const isTarget = `{"attribute":"targetingKey","operator":"in","values":["u"]}`
		return dependentFlagJSON("f", until, off, ruleWithClause("targets-a", isTarget, a))
	}
	half := splitJSON("a=50 off=50", "")
	lowered := [2]string{serving(a), serving(half)}
	toLargest := [2]string{serving(splitJSON("a=90 b=10", "")), serving(a)}
	ended := [2]string{targeting(""), targeting(`,"until":{"u":"2099-01-01T00:00:00Z"}`)}
	const inSegment = `{"operator":"segment","values":["s"]}`
	for name, c := range map[string]struct {
		edit       [2]string
		dependents []string
		isExposed  bool
	}{
		"needs off":             {lowered, []string{needs("d", "f", "off")}, true},
		"needs a":               {lowered, []string{needs("d", "f", "a")}, false},
		"needs a, with a split": {lowered, []string{dependentFlagJSON("d", prerequisiteField("f", "a"), half)}, false},
		"needs off, serves off": {lowered, []string{dependentFlagJSON("d", prerequisiteField("f", "off"), off)}, false},
		"needs off, disabled":   {lowered, []string{strings.Replace(needs("d", "f", "off"), "true", "false", 1)}, false},
		"negated clause":        {lowered, []string{ruled("d", prerequisiteClause("f", "a", `,"negate":true`), a, off)}, true},
		"exclusion":             {lowered, []string{ruled("d", prerequisiteClause("f", "a", ""), off, a)}, true},
		"between other values":  {lowered, []string{ruled("d", prerequisiteClause("f", "a", ""), b, a)}, false},
		"through a flag":        {lowered, []string{needs("c", "f", "a"), needs("d", "c", "off")}, true},
		"through a segment":     {lowered, []string{ruled("d", inSegment, a, off)}, true},
		"excluded by a segment": {lowered, []string{ruled("d", inSegment, off, a)}, false},
		"needs the largest":     {toLargest, []string{needs("d", "f", "a")}, true},
		"needs the smaller":     {toLargest, []string{needs("d", "f", "b")}, false},
		"end date, needs off":   {ended, []string{needs("d", "f", "off")}, true},
		"end date, needs a":     {ended, []string{needs("d", "f", "a")}, false},
		"disable": {[2]string{serving(a), flagWithVariantsAB(false, a)},
			[]string{ruled("d", prerequisiteClause("f", "b", `,"ifMissing":true`), a, off)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			start := func(version int) *node {
				n := nodeOfVersion(t, version)
				n.putFlags(c.edit[0])
				n.mustApply(putSegmentCommand(t, `{"key":"s","rules":[{"if":[`+prerequisiteClause("f", "off", "")+`]}]}`))
				n.putFlags(c.dependents...)
				return n
			}
			n, put := start(stateversion.DependentExposure), putFlagCommand(t, c.edit[1])
			require.Equal(t, !c.isExposed, n.devEnv().AllowsInEmergency(put))
			require.Equal(t, !c.isExposed && c.edit != toLargest, n.devEnv().OnlyReducesExposure([]fsm.Command{put}))
			require.Equal(t, !c.isExposed, n.tryEmergencyChange(put))
			require.True(t, start(stateversion.DependentExposure-1).tryEmergencyChange(put), "old entries replay unchanged")
			for _, stop := range []fsm.Command{fsm.Kill{Scope: dev, Key: "f"}, fsm.SetEnabled{Scope: dev, Key: "f"}} {
				require.True(t, start(stateversion.DependentExposure).tryEmergencyChange(stop))
			}
		})
	}
}

// generateDependents returns a segment s, and flags c and d, which refer to f and to each other in random ways.
func generateDependents(t *rapid.T) (segment string, flags []string) {
	variant := func() string { return rapid.SampledFrom([]string{"a", "b", "off"}).Draw(t, "variant") }
	clause := func(flag string) string {
		options := rapid.SampledFrom([]string{"", `,"negate":true`, `,"ifMissing":true`}).Draw(t, "options")
		return prerequisiteClause(flag, variant(), options)
	}
	for i, key := range []string{"c", "d"} {
		earlier := rapid.SampledFrom([]string{"f", "c"}[:i+1]).Draw(t, "earlier")
		var rules []string
		for id := range rapid.IntRange(0, 2).Draw(t, "rules") {
			condition := rapid.SampledFrom([]string{clause(earlier), `{"operator":"segment","values":["s"]}`,
				`{"operator":"any","negate":true,"clauses":[{"operator":"segment","values":["s"]},` + clause(earlier) + `]}`}).Draw(t, "if")
			rules = append(rules, ruleWithClause(fmt.Sprint("r", id), condition, generateServeJSON(t, true)))
		}
		fields := rapid.SampledFrom([]string{"", prerequisiteField(earlier, variant())}).Draw(t, "prerequisite")
		flags = append(flags, dependentFlagJSON(key, fields, generateServeJSON(t, false), rules...))
	}
	list := rapid.SampledFrom([]string{"", `"include":["1"],`, `"include":["1","2"],`, `"exclude":["2"],`}).Draw(t, "list")
	return `{"key":"s",` + list + `"rules":[{"if":[` + clause("f") + `]}]}`, flags
}

// requireNoUserLeavesOff fails if a user of the flags gets the off variant from before, and another one from after.
func requireNoUserLeavesOff(t *rapid.T, before, after *evaluator.Snapshot, flags ...string) {
	for _, user := range usersWithPlans() {
		for _, key := range flags {
			if was, is := before.Evaluate(key, user).Variant, after.Evaluate(key, user).Variant; was == "off" && is != "off" && is != "" {
				t.Fatalf("a user of %s gets %q instead of off", key, is)
			}
		}
	}
}

func TestEmergency_DependentsAgreeWithEvaluator(t *testing.T) {
	accepted, rejected := 0, 0
	proptest.Check(t, func(rt *rapid.T) {
		for range 5 {
			old, edited := generateEditedFlag(rt)
			segment, dependents := generateDependents(rt)
			n, put := newNode(t), putFlagCommand(t, edited)
			n.putFlags(old)
			allowedAlone := n.devEnv().AllowsInEmergency(put)
			n.mustApply(putSegmentCommand(t, segment))
			n.putFlags(dependents...)
			before, disables := n.devEnv(), !decodeFlag(t, edited).Enabled
			allowed := before.AllowsInEmergency(put)
			require.Equal(rt, allowed, n.tryEmergencyChange(put))
			switch {
			case disables:
				require.Equal(rt, allowedAlone, allowed)
			case allowed:
				accepted++
				requireNoUserLeavesOff(rt, before.Snapshot(), n.devEnv().Snapshot(), "c", "d")
			case allowedAlone:
				rejected++
			}
		}
	})
	require.NotZero(t, accepted)
	require.NotZero(t, rejected)
}

func TestRollback_ByOperatorAgreesWithEvaluator(t *testing.T) {
	direct, requested := 0, 0
	proptest.Check(t, func(rt *rapid.T) {
		n := newNode(t)
		old, edited := generateEditedFlag(rt)
		segment, dependents := generateDependents(rt)
		put := func(scope model.Scope, f, segment string, dependents []string) {
			n.putFlagsIn(scope, f)
			n.mustApply(fsm.PutSegment{Scope: scope, Segment: putSegmentCommand(t, segment).(fsm.PutSegment).Segment})
			n.putFlagsIn(scope, dependents...)
		}
		put(staging, old, segment, dependents)
		switch otherSegment, otherDependents := generateDependents(rt); rapid.IntRange(0, 3).Draw(rt, "edited") {
		case 0:
			segment = otherSegment
		case 1:
			dependents[1] = otherDependents[1]
		}
		put(dev, edited, segment, dependents)
		p := promoteAllForRollback(n)
		p.protectStaging(model.RolloutsApproval)
		before := n.envAt(staging).Snapshot()
		if p.requestRollback(p.createToken("otto", model.Grant{Role: model.RoleOperator}), false) {
			direct++
		} else {
			requested++
		}
		requireNoUserLeavesOff(rt, before, n.envAt(staging).Snapshot(), "f", "c", "d")
		requireSameStateAfterReload(t, n)
	})
	require.NotZero(t, direct)
	require.NotZero(t, requested)
}

func TestGuard_PolicyDefaultCoversReductionThatExposesDependent(t *testing.T) {
	for variant, guards := range map[string]int{"off": 1, "a": 0} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.putFlags(flagWithVariantsAB(true, `{"variant":"a"}`), dependentFlagJSON("d", prerequisiteField("f", variant), `{"variant":"a"}`))
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
		n.putFlags(flagWithVariantsAB(true, `{"variant":"off"}`))
		require.Len(t, n.devEnv().Guards(), guards, "d needs %s", variant)
	}
}
