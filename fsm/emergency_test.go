package fsm_test

import (
	"cmp"
	"fmt"
	"slices"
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

// splitJSON returns a serve for weights such as "a=10 off=90". In "=90", users continue with the next rule.
func splitJSON(weights, fields string) string {
	var list []string
	for pair := range strings.FieldsSeq(weights) {
		variant, percent, _ := strings.Cut(pair, "=")
		list = append(list, fmt.Sprintf(`{"variant":%q,"weight":%s}`, variant, cmp.Or(strings.TrimLeft(percent+"000", "0"), "0")))
	}
	return `{"split":{"weights":[` + strings.Join(list, ",") + `]` + fields + `}}`
}

func flagWithVariantsAB(enabled bool, otherwise string, rules ...string) string {
	return fmt.Sprintf(`{"key":"f","type":"string","enabled":%t,"off":"off","rules":[%s],"default":%s,
		"variants":[{"key":"a","value":"a"},{"key":"b","value":"b"},{"key":"off","value":"off"}]}`,
		enabled, strings.Join(rules, ","), otherwise)
}

// tryEmergencyChange reports whether a break-glass token can write a flag.
func (n *node) tryEmergencyChange(put fsm.Command) bool {
	p := n.proposalFrom(n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "bea"}), put)
	p.Comment = "incident"
	return n.apply(p).Err == nil
}

func TestEmergency_AcceptsOnlyReductionsAndMovesToLargestVariant(t *testing.T) {
	const a, b, off = `{"variant":"a"}`, `{"variant":"b"}`, `{"variant":"off"}`
	split := func(weights string) string { return splitJSON(weights, "") }
	serving := func(otherwise string) string { return flagWithVariantsAB(true, otherwise) }
	ruled := func(then, otherwise string) string {
		return flagWithVariantsAB(true, otherwise, `{"id":"r","if":[`+clauseIsTester+`],"then":`+then+`}`)
	}
	canary, half := serving(split("a=90 b=10")), serving(split("a=50 off=50"))
	for name, c := range map[string]struct {
		before, after     string
		today, inVersion7 bool
	}{
		"100 to 10":                 {serving(a), serving(split("a=10 off=90")), true, false},
		"100 to 0":                  {serving(a), serving(split("a=0 off=100")), true, false},
		"100 to 10 in a rule":       {ruled(a, off), ruled(split("a=10 off=90"), off), true, false},
		"keyless users reach b":     {ruled(a, b), ruled(split("a=10 off=90"), b), false, false},
		"new rule for off":          {serving(a), ruled(off, a), true, false},
		"rule removed":              {ruled(a, off), serving(off), true, false},
		"more fall through to off":  {ruled(split("a=10 =90"), off), ruled(split("a=5 =95"), off), true, false},
		"more fall through to b":    {ruled(split("a=10 =90"), b), ruled(split("a=5 =95"), b), false, false},
		"none fall through":         {ruled(split("a=10 =90"), off), ruled(a, off), false, true},
		"fewer fall through":        {ruled(split("a=10 =90"), off), ruled(split("a=50 =50"), off), false, true},
		"another salt":              {half, serving(splitJSON("a=50 off=50", `,"salt":"x"`)), false, true},
		"another attribute":         {half, serving(splitJSON("a=50 off=50", `,"by":"x","missing":"a"`)), false, true},
		"all to the largest":        {canary, serving(a), true, true},
		"some to the largest":       {canary, serving(split("a=95 b=5")), true, true},
		"to the smaller":            {canary, serving(b), false, false},
		"largest with a new salt":   {canary, serving(splitJSON("a=95 b=5", `,"salt":"x"`)), false, true},
		"largest beside off":        {serving(split("a=80 b=10 off=10")), serving(split("a=90 b=0 off=10")), false, false},
		"largest in a rule":         {ruled(split("a=20 b=10 =70"), off), ruled(split("a=30 b=0 =70"), off), true, true},
		"largest for keyless users": {ruled(split("a=90 b=10"), off), ruled(a, off), false, true},
	} {
		t.Run(name, func(t *testing.T) {
			n, put := newNode(t), putFlagCommand(t, c.after)
			n.putFlags(c.before)
			require.Equal(t, c.today, n.devEnv().AllowsInEmergency(put))
			require.Equal(t, c.today, n.tryEmergencyChange(put))

			old := nodeAtOldestVersion(t)
			old.raiseStateVersion(stateversion.SingleExposureRule - 1)
			old.putFlags(c.before)
			require.Equal(t, c.inVersion7, old.tryEmergencyChange(put))
		})
	}
}

func TestEmergency_NarrowsRuleBeforeSameVariant(t *testing.T) {
	const a, b, off = `{"variant":"a"}`, `{"variant":"b"}`, `{"variant":"off"}`
	rule := func(id, plans, then string) string {
		return fmt.Sprintf(`{"id":%q,"if":[{"attribute":"plan","operator":"in","values":[%s]}],"then":%s}`, id, plans, then)
	}
	for name, c := range map[string]struct {
		first, next, otherwise string
		isAllowed              bool
	}{
		"same variant":            {a, a, off, true},
		"split of it and off":     {a, splitJSON("a=10 =90", ""), splitJSON("a=50 off=50", ""), true},
		"another variant":         {a, b, off, false},
		"another default":         {a, a, b, false},
		"keyless users get other": {a, splitJSON("a=10 off=90", `,"missing":"b"`), off, false},
		"exclusion":               {off, a, off, false},
		"split":                   {splitJSON("a=10 off=90", ""), a, off, false},
	} {
		t.Run(name, func(t *testing.T) {
			next := rule("next", `"pro"`, c.next)
			for _, rules := range [][]string{{next}, {rule("first", `"free"`, c.first), next}} {
				put := putFlagCommand(t, flagWithVariantsAB(true, c.otherwise, rules...))
				for _, version := range []int{stateversion.EmergencyNarrowing - 1, stateversion.EmergencyNarrowing} {
					n := nodeAtOldestVersion(t)
					n.raiseStateVersion(version)
					n.putFlags(flagWithVariantsAB(true, c.otherwise, rule("first", `"free","pro"`, c.first), next))
					require.False(t, n.devEnv().OnlyReducesExposure([]fsm.Command{put}), "requests and guards keep the stricter rule")
					require.Equal(t, c.isAllowed && version == stateversion.EmergencyNarrowing, n.tryEmergencyChange(put))
				}
			}
		})
	}
}

func generateServeJSON(t *rapid.T, inRule bool) string {
	choices := []string{"off", "a", "off", "b", "a=50 off=50", "a=20 off=80", "off=50 a=50", "a=0 off=100", "a=30 b=30 off=40", "a=70 b=30"}
	if inRule {
		choices = append(choices, "a=50 =50", "a=20 =80", "off=50 =50", "a=20 off=30 =50")
	}
	choice := rapid.SampledFrom(choices).Draw(t, "serve")
	if !strings.Contains(choice, "=") {
		return fmt.Sprintf(`{"variant":%q}`, choice)
	}
	fields := []string{"", "", "", `,"salt":"x"`, `,"by":"plan"`, `,"missing":"a"`, `,"missing":"off"`}
	return splitJSON(choice, rapid.SampledFrom(fields).Draw(t, "fields"))
}

// generateEditedFlag returns a flag, and the same flag with some of its parts generated again.
func generateEditedFlag(t *rapid.T) (before, after string) {
	pair := func(generate func() string) [2]string {
		first := generate()
		if rapid.IntRange(0, 4).Draw(t, "edit") == 2 {
			return [2]string{first, generate()}
		}
		return [2]string{first, first}
	}
	oneOf := func(choices ...string) [2]string {
		return pair(func() string { return rapid.SampledFrom(choices).Draw(t, "choice") })
	}
	var rules [2][]string
	for id := range rapid.IntRange(0, 3).Draw(t, "rules") {
		disabled, serve := oneOf("false", "absent", "true"), pair(func() string { return generateServeJSON(t, true) })
		values := oneOf(`["pro"]`, `["pro","free"]`, `["free"]`, `["pro"],"negate":true`, `["pro"],"ifMissing":true`)
		for side := range rules {
			if disabled[side] != "absent" {
				rules[side] = append(rules[side], fmt.Sprintf(
					`{"id":"r%d","disabled":%s,"if":[{"attribute":"plan","operator":"in","values":%s}],"then":%s}`,
					id, disabled[side], values[side], serve[side]))
			}
		}
	}
	if order := oneOf("up", "down"); order[0] != order[1] {
		slices.Reverse(rules[1])
	}
	state, otherwise := oneOf("on", "on", "off"), pair(func() string { return generateServeJSON(t, false) })
	return flagWithVariantsAB(state[0] == "on", otherwise[0], rules[0]...), flagWithVariantsAB(state[1] == "on", otherwise[1], rules[1]...)
}

// usersWithPlans returns contexts with and without a key and the attribute plan.
func usersWithPlans() (users []*evaluator.Context) {
	for i := range 40 {
		key := strings.TrimPrefix(fmt.Sprint(i), "0") // the first user has none
		users = append(users, evaluator.NewContext(key))
		for _, plan := range []string{"pro", "free", "other"} {
			users = append(users, evaluator.NewContext(key, evaluator.Attribute{Name: "plan", Value: evaluator.String(plan)}))
		}
	}
	return users
}

func TestOnlyReducesExposure_AgreesWithEvaluator(t *testing.T) {
	users, reductions := usersWithPlans(), 0
	proptest.Check(t, func(rt *rapid.T) {
		for range 10 {
			old, edited := generateEditedFlag(rt)
			n, put := newNode(t), putFlagCommand(t, edited)
			n.putFlags(old)
			before := n.devEnv()
			reduces, allowed := before.OnlyReducesExposure([]fsm.Command{put}), before.AllowsInEmergency(put)
			require.Equal(rt, allowed, n.tryEmergencyChange(put), "%s\n%s", old, edited)
			require.True(rt, allowed || !reduces)
			if reduces && old != edited {
				reductions++
			}
			after := n.devEnv().Snapshot()
			for _, user := range users {
				was, is := before.Snapshot().Evaluate("f", user).Variant, after.Evaluate("f", user).Variant
				// A default split gives no variant to a user without its attribute. The largest variant is always a.
				isException := !reduces && is == "a" && was != "off"
				if is != was && is != "off" && is != "" && !isException {
					rt.Fatalf("a user gets %q instead of %q:\n%s\n%s", is, was, old, edited)
				}
			}
		}
	})
	require.NotZero(t, reductions)
	t.Log(reductions, "reductions")
}
