package effect

import (
	"strings"
	"testing"

	"github.com/hoistflags/hoist/fsm"
)

func requireSummaries(t *testing.T, cases map[string][]fsm.Command) {
	t.Helper()
	for want, commands := range cases { // the last command is the write
		n := newNode(t)
		n.mustApply(commands[:len(commands)-1]...)
		if got := n.applyAndDescribe(commands[len(commands)-1]).Summary; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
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
		"The user whose `targetingKey` is `b` gets `on` instead of `off`.": {
			beta,
			put(betaSegmentRule),
			put(betaSegmentRule, targetingKeyRule(`"a","b"`)),
		},
		"The user whose `targetingKey` is `b` gets `off` instead of `on`.": {
			beta,
			put(targetingKeyRule(`"a","b"`), betaSegmentRule),
			put(betaSegmentRule),
		},
		"The user whose `targetingKey` is `b` gets `on`.": {
			put(proPlanRule),
			put(proPlanRule, targetingKeyRule(`"b"`)),
		},
		"Users whose `targetingKey` is `a` or `b` get `on` instead of `off`.": {
			putWithRule("f", listed, shareJSON("0.001")), putWithRule("f", listed)},
	})
}

func TestDescribe_BeginsWithPercentage(t *testing.T) {
	pro := clauseJSON("plan", "in", `"pro"`)
	sampled := strings.Replace(proPlanRule, pro, pro+","+shareJSON("25"), 1)
	requireSummaries(t, map[string][]fsm.Command{
		"Users whose `plan` is `pro` and who are outside a sample of 25 % get `off` instead of `on`.": {
			putWithRule("f", pro), putWithRule("f", pro, shareJSON("25"))},
		"Users whose `plan` is `pro` and who are in a sample of 25 % get `on` (before: 10 % `on`).": {
			putBooleanCommand("f", enabledWithSplit(10)), putBooleanCommand("f", rulesField(sampled)+enabledWithSplit(10))},
		"10 % of users whose `plan` is `pro` and who are in a sample of 25 % get `on` (before: 100 %).": {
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
		"Users whose `plan` is `pro` get `on` (before: 25 % `on`).": {put(split), put(split, rule(pro))},
		"Users who join the sample as it grows from 1 % to 25 % get `on` (before: 25 % `on`).": {
			put(split, rule(shareJSON("1"))), put(split, rule(shareJSON("25")))},
		"Users whose `age` is at least `18` get `on`.": {
			put(off, proPlanRule), put(off, rule(adult), proPlanRule)},
		"The user whose `targetingKey` is `a` gets `on` instead of `off` if `plan` is `pro`.": {
			put(off), put(off, rule(pro, clauseJSON(targetingKey, "in", `"a"`)))},
		"Users whose `plan` is `pro` and `age` is missing or less than `18` get `off` instead of `on`.": {
			put(off, rule(pro)), put(off, rule(pro, adult))},
	})
}

func TestDescribe_NamesRuleThatUsersLeave(t *testing.T) {
	pro, proOrTeam, adult := clauseJSON("plan", "in", `"pro"`), clauseJSON("plan", "in", `"pro","team"`), clauseJSON("age", "gte", "18")
	pilot := `{"id":"pilot","if":[` + clauseJSON("country", "in", `"de"`) + `],"then":{"variant":"on"}}`
	put := func(rest string, clauses ...string) fsm.Command {
		return putBooleanCommand("f", rulesField(`{"id":"r","if":[`+strings.Join(clauses, ",")+`],"then":{"variant":"off"}}`, pilot)+rest)
	}
	requireSummaries(t, map[string][]fsm.Command{
		"Users whose `plan` is `team` and `country` is `de` get `on` instead of `off`.": {
			put(enabledServingOff, proOrTeam), put(enabledServingOff, pro)},
		"25 % of users whose `plan` is `pro` and `age` is missing or less than `18` get `on` (before: 0 %), unless " +
			"`country` is `de` (those users get `on`).": {
			put(enabledWithSplit(25), pro), put(enabledWithSplit(25), pro, adult)},
		"Users whose `plan` is `team` get `off` instead of `on`.": {
			putWithRule("f", proOrTeam), putWithRule("f", pro)},
		"5 % of users who match no rule get `on` (before: 0 %).": {
			put(enabledServingOff, pro), put(enabledWithSplit(5), pro)},
	})
}

func TestDescribe_NamesOnlyUsersWhoCanExist(t *testing.T) {
	t.Parallel()
	checkSentences(t,
		newCase(
			"the members of an edited segment in a removed rule are the former ones",
			"Users in segment `beta` get `blue`. Users who matched the removed rule (`the user is in segment beta and age is at least 18`) "+
				"get `off` instead of `on`, unless in segment `beta`.",
			putBeta("", isPro),
			putFMatching(inBeta, isAdult),
			batchOf(putBeta("", isTeam), putF("off", ruleJSON("s", "blue", inBeta))),
		),
		newCase("listed users have a targeting key",
			"Users whose `age` is at least `18` get `blue` instead of `on`, unless `targetingKey` is `u0`, `u1`, `u2`, `u3` or 2 more.",
			putF("on"), putF("on", ruleJSON("r", "on=100 off=0", keysJSON("u0 u1 u2 u3 v0 v1")), ruleJSON("s", "blue", isAdult))),
	)
}

func TestDescribe_FlagThatFollowsItsPrerequisite(t *testing.T) {
	requireSummaries(t, map[string][]fsm.Command{
		"Flag `f`: Users whose `plan` is `pro` get `on` instead of `off`.\nAlso affects `g`, which requires `f`.": {
			putBooleanCommand("f", enabledServingOff), putBooleanCommand("g", prerequisiteOnF+enabledServingOn),
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff)},
	})
}
