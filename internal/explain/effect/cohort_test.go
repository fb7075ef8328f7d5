package effect

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func clauseJSON(attribute, operator, values string) string {
	return fmt.Sprintf(`{"attribute":%q,"operator":%q,"values":[%s]}`, attribute, operator, values)
}

func shareJSON(percent string) string {
	return `{"attribute":"targetingKey","operator":"share","values":["` + percent + `%"],"salt":"s"}`
}

func segmentsJSON(keys string) string { return `{"operator":"segment","values":[` + keys + `]}` }

// putWithRule puts a flag that serves on to the users who match the clauses, and off to the others.
func putWithRule(key string, clauses ...string) fsm.Command {
	return putBooleanCommand(key, rulesField(`{"id":"r","if":[`+strings.Join(clauses, ",")+`],"then":{"variant":"on"}}`)+enabledServingOff)
}

func putSegmentWithRule(key, clause string) fsm.Command {
	return putSegmentCommand(`{"key":"` + key + `","rules":[{"if":[` + clause + `]}]}`)
}

func TestDescribe_GivesDirectionAndSize(t *testing.T) {
	const gain, loss = " get `on` instead of `off`.", " get `off` instead of `on`."
	pro, german := clauseJSON("plan", "in", `"pro"`), clauseJSON("country", "in", `"de"`)
	companies := func(values string) string { return clauseJSON("company", "in", values) }
	version := func(v string) string { return clauseJSON("app", "semver-gte", `"`+v+`"`) }
	split := func(percent int) fsm.Command { return putBooleanCommand("f", enabledWithSplit(percent)) }
	dependent, usesQA := putBooleanCommand("g", prerequisiteOnF+enabledServingOn), putWithRule("g", segmentsJSON(`"qa"`))
	withBlueRule := func(earlier string) fsm.Command {
		return putFlagCommand(
			`{"key":"g","type":"number","variants":[{"key":"on","value":1},{"key":"off","value":0},{"key":"blue","value":2}],` +
				rulesField(earlier+`{"id":"blue","if":[`+german+`],"then":{"variant":"blue"}}`) + enabledServingOff + `}`,
		)
	}
	// The last command of each case is the write. The key is the sentence of flag g.
	for want, commands := range map[string][]fsm.Command{
		"Users who join the sample as it grows from 10 % to 95 % get `on` instead of `off`.": {
			putWithRule("g", shareJSON("10")), putWithRule("g", shareJSON("95"))},
		"Users whose `plan` is `pro` and who leave the sample as it shrinks from 10 % to 1 % get `off` instead of `on`.": {
			putWithRule("g", pro, shareJSON("10")), putWithRule("g", pro, shareJSON("1"))},
		"Users who join the sample as it is reassigned from 10 % to 25 % get `on` instead of `off`. " +
			"Users who leave the sample as it is reassigned from 10 % to 25 % get `off` instead of `on`.": {
			putWithRule("g", shareJSON("10")), putWithRule("g", shareJSON("5-30"))},
		"Users who join the sample of segment `inner` as it grows from 10 % to 95 % get `on` instead of `off`.": {
			putSegmentWithRule("inner", shareJSON("10")), putSegmentWithRule("qa", segmentsJSON(`"inner"`)), usesQA,
			putSegmentWithRule("inner", shareJSON("95"))},
		"Users who now get `on` from flag `f` get `on` instead of `off`.":       {split(10), dependent, split(95)},
		"Users who no longer get `on` from flag `f` get `off` instead of `on`.": {split(10), dependent, split(1)},
		"Users who join the sample of flag `f` as it grows from 10 % to 95 % get `on` instead of `off`.": {
			putWithRule("f", shareJSON("10")), dependent, putWithRule("f", shareJSON("95"))},
		"Users whose `company` is `initech` get `on` instead of `off`.": {
			putSegmentWithRule("qa", companies(`"acme"`)), usesQA, putSegmentWithRule("qa", companies(`"acme","initech"`))},
		"Users whose `company` is `globex` get `off` instead of `on`.": {
			putSegmentWithRule("qa", companies(`"acme","globex"`)), usesQA, putSegmentWithRule("qa", companies(`"acme"`))},
		"The user whose `targetingKey` is `u2` gets `on` instead of `off`.": {
			putSegmentCommand(`{"key":"qa","include":["u1"]}`), putWithRule("f", segmentsJSON(`"qa"`)), dependent,
			fsm.EditMembers{Scope: dev, Key: "qa", Add: []string{"u2"}}},
		"The user whose `targetingKey` is `u3` gets `off`.": {
			putSegmentWithRule("qa", pro), usesQA, putSegmentCommand(`{"key":"qa","exclude":["u3"],"rules":[{"if":[` + pro + `]}]}`)},
		"Users whose `plan` is `pro` and `country` is not `de` get `off` instead of `on`.": {putWithRule("g", pro), putWithRule("g", pro, german)},
		"Users whose `plan` is `pro` and `country` is not `de` get `on` instead of `off`.": {putWithRule("g", pro, german), putWithRule("g", pro)},
		"Users whose `app` is at least version `2.0.0` but older than version `2.10.0`" + gain: {
			putWithRule("g", version("2.10.0")), putWithRule("g", version("2.0.0"))},
		"Users in segment `staff` get `on`.": {
			putSegmentWithRule("qa", pro), putSegmentWithRule("staff", german), usesQA, putWithRule("g", segmentsJSON(`"qa","staff"`))},
		"Users whose `plan` is `pro` get `off` instead of `on`, unless `country` is `de`.": {
			withBlueRule(proPlanRule + ","), withBlueRule("")},
	} {
		n := newNode(t)
		n.mustApply(commands[:len(commands)-1]...)
		got := ""
		for _, f := range n.applyAndDescribe(commands[len(commands)-1]).Flags {
			got += ifTrue(f.Key == "g", f.Sentence)
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestDescribe_OmitsRuleWithEmptyList(t *testing.T) {
	n := newNode(t)
	empty := putBooleanCommand("f", rulesField(targetingKeyRule(""))+enabledServingOff)
	require.Equal(t, "New flag: everyone gets `off`.", n.applyAndDescribe(empty).Summary)
	require.Equal(t, None, n.applyAndDescribe(putBooleanCommand("f", enabledServingOff)).Summary)
}

func TestDescribe_BeginsWithLargestChange(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanFlagsBatch("a b c d", enabledServingOff))
	write := fsm.Batch{Scope: dev, Commands: []fsm.Command{
		putWithRule("a", clauseJSON("targetingKey", "in", `"u1"`)), putWithRule("b", shareJSON("5")), putWithRule("c", shareJSON("60")),
	}}
	require.Equal(t, "Flag `c`: 60 % of users get `on` instead of `off`.\nFlag `b`: 5 % of users get `on` instead of `off`.\n"+
		"Flag `a`: The user whose `targetingKey` is `u1` gets `on` instead of `off`.", n.applyAndDescribe(write).Summary)

	e := n.applyAndDescribe(putBooleanFlagsBatch("k l", disabledServingOn, putBooleanCommand("z", enabledServingOn)))
	require.True(t, strings.HasPrefix(e.Summary, "Flag `z`: New flag: everyone gets `on`.\n"), e.Summary)
}

func TestDescribe_RenamedVariants(t *testing.T) {
	layout := func(classic, compact, weights string) fsm.Command {
		return putFlagCommand(fmt.Sprintf(`{"key":"f","type":"string","enabled":true,"variants":[{"key":%q,"value":"classic"},
			{"key":%q,"value":"compact"}],"default":{"split":{"weights":[%s]}}}`, classic, compact, weights))
	}
	weights := func(first string, percent int, second string) string {
		return fmt.Sprintf(`{"variant":%q,"weight":%d},{"variant":%q,"weight":%d}`, first, percent*1000, second, (100-percent)*1000)
	}
	for want, write := range map[string]fsm.Command{
		"Variant `control` is renamed to `old` and `test` to `new`; the values stay.": layout("old", "new", weights("new", 50, "old")),
		"Variant `control` is renamed to `old` and `test` to `new`; the values stay. " +
			"Everyone gets the split 40 % `old`, 60 % `new` (before: 50 % `old`, 50 % `new`).": layout("old", "new", weights("new", 60, "old")),
		"Everyone gets the split 50 % `control` (`\"compact\"`), 50 % `old` (before: 50 % `control` (`\"classic\"`), 50 % " +
			"`test`).": layout("old", "control", weights("old", 50, "control")),
	} {
		n := newNode(t)
		n.mustApply(layout("control", "test", weights("control", 50, "test")))
		require.Equal(t, want, n.applyAndDescribe(write).Summary)
	}
}

// TestDescribe_IsNeverFalseForRenames renames all variants of random flags, and reverses the order of their weights.
func TestDescribe_IsNeverFalseForRenames(t *testing.T) {
	contexts := sampleContexts()
	for _, seed := range proptest.Seeds(t, *seeds) {
		n, g := newNode(t), generator{rand.New(rand.NewPCG(seed, 2))}
		f := g.flag(0)
		n.mustApply(fsm.PutSegment{Scope: dev, Segment: g.segment(0)}, fsm.PutFlag{Scope: dev, Flag: f})
		before := n.devEnv()
		renamed, err := evaluator.DecodeFlag(
			[]byte(strings.NewReplacer(`"a"`, `"z"`, `"b"`, `"y"`, `"c"`, `"x"`).Replace(string(f.Canonical()))))
		require.NoError(t, err)
		for _, r := range append(renamed.Rules, evaluator.Rule{Then: *renamed.Default}) {
			if r.Then.Split != nil {
				slices.Reverse(r.Then.Split.Weights)
			}
		}
		e := n.applyAndDescribe(fsm.PutFlag{Scope: dev, Flag: renamed})
		require.Regexp(t, `^(Variant .*; the values? stays?|No user is affected)[.]$`, e.Summary, "seed %d", seed)
		c := claimChecker{t, fmt.Sprintf("seed %d: %s", seed, e.Summary), contexts, before.Snapshot(), n.devEnv().Snapshot()}
		c.checkPresent(e, fsm.EffectBetween(before, n.devEnv()), f.Key)
	}
}

func TestDescribe_DoesNotRepeatConstantAfterWindow(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", enabledServingOff), putScheduleOfFCommand(
		model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant, End: "2030-03-05T05:00:00.000Z"}))
	require.Equal(t, turnsOn,
		n.applyAndDescribe(putBooleanCommand("f", enabledServingOn)).Summary)
}
