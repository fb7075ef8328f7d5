package effect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func requireSummaries(t *testing.T, cases map[string][]fsm.Command) {
	t.Helper()
	for want, commands := range cases { // the last command is the write
		n := newNode(t)
		n.mustApply(commands[:len(commands)-1]...)
		require.Equal(t, want, n.applyAndDescribe(commands[len(commands)-1]).Summary)
	}
}

func TestDescribe_ResolvesListedUsers(t *testing.T) {
	beta := putSegmentCommand(`{"key":"beta","include":["a"]}`)
	put := func(rules ...string) fsm.Command {
		return putBooleanCommand("f", rulesField(rules...)+enabledServingOff)
	}
	listed := clauseJSON(targetingKey, "in", `"a","b"`)
	requireSummaries(t, map[string][]fsm.Command{
		None: {
			beta,
			put(betaSegmentRule),
			putBooleanCommand("g", prerequisiteOnF+enabledServingOn),
			put(betaSegmentRule, targetingKeyRule(`"a"`)),
		},
		"`b` gets `on` instead of `off`. " + noOthers: {
			beta,
			put(betaSegmentRule),
			put(betaSegmentRule, targetingKeyRule(`"a","b"`)),
		},
		"`b` gets `off` instead of `on`. " + noOthers: {
			beta,
			put(targetingKeyRule(`"a","b"`), betaSegmentRule),
			put(betaSegmentRule),
		},
		"`b` gets `on`. This user may have had `on` already, and otherwise had `off`. " + noOthers: {
			put(proPlanRule),
			put(proPlanRule, targetingKeyRule(`"b"`)),
		},
		"`a` and `b` get `on` instead of `off`. " + noOthers: {
			putWithRule("f", listed, shareJSON("0.001")), putWithRule("f", listed)},
	})
}

func TestDescribe_BeginsWithPercentage(t *testing.T) {
	pro := clauseJSON("plan", "in", `"pro"`)
	sampled := strings.Replace(proPlanRule, pro, pro+","+shareJSON("25"), 1)
	requireSummaries(t, map[string][]fsm.Command{
		"75 % of users whose `plan` is `pro` (and those with no `targetingKey`) get `off` instead of `on`. " + noOthers: {
			putWithRule("f", pro), putWithRule("f", pro, shareJSON("25"))},
		"25 % of users whose `plan` is `pro` get `on` instead of being split between `on` and `off`. " + noOthers: {
			putBooleanCommand("f", enabledWithSplit(10)), putBooleanCommand("f", rulesField(sampled)+enabledWithSplit(10))},
		"25 % of users whose `plan` is `pro` fall under a split in which 90 % get `off` instead of `on`. " +
			"Users who reach this split without a `targetingKey` get the default in the caller's code. " + noOthers: {
			putBooleanCommand("f", rulesField(sampled)+enabledWithSplit(10)), putBooleanCommand("f", enabledWithSplit(10))},
	})
}

func TestDescribe_StatesFormerResult(t *testing.T) {
	pro, adult := clauseJSON("plan", "in", `"pro"`), clauseJSON("age", "gte", "18")
	rule := func(clauses ...string) string {
		return `{"id":"first","if":[` + strings.Join(clauses, ",") + `],"then":{"variant":"on"}}`
	}
	put := func(rest string, rules ...string) fsm.Command {
		return putBooleanCommand("f", rulesField(rules...)+rest)
	}
	split, off := enabledWithSplit(25), enabledServingOff
	requireSummaries(t, map[string][]fsm.Command{
		"Users whose `plan` is `pro` get `on`. Before, 75 % of them got `off`. " + noOthers: {put(split), put(split, rule(pro))},
		"The percentage in rule `first` grows from 1 % to 25 %. The newly included users get `on`. " +
			"Before, they got the default split (25 % `on`, 75 % `off`). " + noOthers: {
			put(split, rule(shareJSON("1"))), put(split, rule(shareJSON("25")))},
		"Users whose `age` is at least `18` get `on`. Some of them may have had `on` already; the others had `off`. " + noOthers: {
			put(off, proPlanRule), put(off, rule(adult), proPlanRule)},
		"`a` gets `on` instead of `off` if their `plan` is `pro`. " + noOthers: {
			put(off), put(off, rule(pro, clauseJSON(targetingKey, "in", `"a"`)))},
		"Users whose `plan` is `pro` and whose `age` is missing or less than `18` get `off` instead of `on`. " + noOthers: {
			put(off, rule(pro)), put(off, rule(pro, adult))},
	})
}

func TestDescribe_NamesRuleThatUsersLeave(t *testing.T) {
	pro, proOrTeam, adult := clauseJSON("plan", "in", `"pro"`), clauseJSON("plan", "in", `"pro","team"`), clauseJSON("age", "gte", "18")
	pilot := `{"id":"pilot","if":[` + clauseJSON("country", "in", `"de"`) + `],"then":{"variant":"on"}}`
	put := func(rest string, clauses ...string) fsm.Command {
		return putBooleanCommand("f", rulesField(`{"id":"r","if":[`+strings.Join(clauses, ",")+`],"then":{"variant":"off"}}`, pilot)+rest)
	}
	const next = "They get `on` if they match rule `pilot`, and otherwise "
	requireSummaries(t, map[string][]fsm.Command{
		"Users who matched rule `r` (`off`) only because their `plan` is `team` no longer match it. " + next + "`off`. " + noOthers: {
			put(enabledServingOff, proOrTeam), put(enabledServingOff, pro)},
		"Users whose `plan` is `pro` and whose `age` is missing or less than `18` no longer match rule `r` (`off`). " + next +
			"the default split (25 % `on`, 75 % `off`). " + noOthers: {
			put(enabledWithSplit(25), pro), put(enabledWithSplit(25), pro, adult)},
		"Users who matched rule `r` only because their `plan` is `team` get `off` instead of `on`. " + noOthers: {
			putWithRule("f", proOrTeam), putWithRule("f", pro)},
		"5 % of users who match no rule get `on` (before: 0 %). " +
			"Of the users who match no rule, those without a `targetingKey` get the default in the caller's code.": {
			put(enabledServingOff, pro), put(enabledWithSplit(5), pro)},
	})
}

func TestDescribe_FlagThatFollowsItsPrerequisite(t *testing.T) {
	requireSummaries(t, map[string][]fsm.Command{
		"Flag `f`: Users whose `plan` is `pro` get `on` instead of `off`.\n" +
			"Flag `g` requires `f`, so it changes too: it is `on` for users who get `on` from `f`, and `off` for the rest.\n" + noOthers: {
			putBooleanCommand("f", enabledServingOff), putBooleanCommand("g", prerequisiteOnF+enabledServingOn),
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff)},
	})
}
