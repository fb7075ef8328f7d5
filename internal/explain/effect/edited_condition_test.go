package effect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestDescribe_EditedClause(t *testing.T) {
	edit := func(name, want, before, after string) effectCase {
		return newCase(name, want, putFMatching(before), putFMatching(after))
	}
	age := func(operator, values string) string { return clauseJSON("age", operator, values) }
	plan := func(values string) string { return clauseJSON("plan", "in", stringsJSON(values)) }
	scalar := func(clause string) string { return withField(clause, `"scalar":true`) }
	size := func(operator string) string { return withField(clauseJSON("plan", operator, "2"), `"as":"size"`) }
	resalted := func(percent string) string { return strings.Replace(shareJSON(percent), `"s"`, `"other"`, 1) }
	checkSentences(
		t,
		edit("reordered values", "", plan("pro team"), plan("team pro")),
		edit("a value that a list can have besides another",
			"Users whose `plan` is `team` get `on` instead of `off`.", isPro, plan("pro team")),
		edit("a value of an attribute that is not a list",
			"Users whose `plan` is `team` get `on` instead of `off`.", scalar(isPro), scalar(plan("pro team"))),
		edit("a value is added to a negated list",
			"Users whose `plan` is `team` get `off` instead of `on`.", negatedJSON(isPro), negatedJSON(plan("pro team"))),
		edit("a value is removed from a negated list", "Users whose `plan` is `team` get `on` instead of `off`.",
			negatedJSON(plan("pro team")), negatedJSON(isPro)),
		edit("a value is added while users without the attribute match", "Users whose `plan` is `team` get `on` instead of `off`.",
			withField(isPro, `"ifMissing":true`), withField(plan("pro team"), `"ifMissing":true`)),
		edit("a value is replaced",
			"Users whose `plan` is `team` get `on` instead of `off`. Users whose `plan` is `pro` get `off` instead of `on`.",
			isPro, isTeam),
		edit("a prefix is added", "Users whose `plan` starts with `t` get `on`.",
			clauseJSON("plan", "starts-with", `"p"`), clauseJSON("plan", "starts-with", `"p","t"`)),
		edit(
			"a prefix is added to a clause without wording",
			"Users who now match the rule (`plan starts with p or t (not in a list)`) get `on` instead of `off`.",
			scalar(clauseJSON("plan", "starts-with", `"p"`)),
			scalar(clauseJSON("plan", "starts-with", `"p","t"`)),
		),
		edit("a threshold becomes exclusive",
			"Users whose `age` is at least `18` but at most `18` get `off` instead of `on`.", isAdult, age("gt", "18")),
		edit("an upper threshold rises", "Users whose `age` is less than `30` but at least `20` get `on` instead of `off`.",
			age("lt", "20"), age("lt", "30")),
		edit("a threshold without wording rises",
			"Users who no longer match the rule (`age is at least 21 (not in a list)`) get `off` instead of `on`.",
			scalar(isAdult), scalar(age("gte", "21"))),
		edit(
			"a threshold of a size becomes exclusive",
			"Users who now match the rule (`the number of plan is more than 2`) get `on` instead of `off`. "+
				"Users who no longer match the rule (`the number of plan is more than 2`) get `off` instead of `on`.",
			size("gte"),
			size("gt"),
		),
		edit("a size is added", "Users who now match the rule (`the number of plan is 2 or 3`) get `on` instead of `off`.",
			size("in"), withField(clauseJSON("plan", "in", "2,3"), `"as":"size"`)),
		edit("another remainder", "Users who now match the rule (`age modulo 10 is 5`) get `on` instead of `off`. "+
			"Users who no longer match the rule (`age modulo 10 is 5`) get `off` instead of `on`.", age("modulo", "10,0"), age("modulo", "10,5")),
		edit(
			"another attribute",
			"Users whose `age` is at least `18` and `plan` is not `pro` get `on` instead of `off`. "+
				"Users whose `plan` is `pro` and `age` is missing or less than `18` get `off` instead of `on`.",
			isPro,
			isAdult,
		),
		edit("a clause without wording is replaced",
			"Users whose `age` is at least `18` get `on`. Users whose `age` is missing or less than `18` get `off`.", hasPlan, isAdult),
		edit("another salt", "Users who join the sample as it is reassigned from 10 % to 10 % get `on` instead of `off`. "+
			"Users who leave the sample as it is reassigned from 10 % to 10 % get `off` instead of `on`.", shareJSON("10"), resalted("10")),
		edit("another salt and percentage", "Users who join the sample as it is reassigned from 10 % to 20 % get `on` instead of `off`. "+
			"Users who leave the sample as it is reassigned from 10 % to 20 % get `off` instead of `on`.",
			shareJSON("10"), resalted("20")),
		edit("the same buckets in other words", "", shareJSON("10"), shareJSON("0-10")),
		edit("divisor and remainder are swapped", "Users who now match the rule (`age modulo 5 is 10`) get `on` instead of `off`. "+
			"Users who no longer match the rule (`age modulo 5 is 10`) get `off` instead of `on`.", age("modulo", "10,5"), age("modulo", "5,10")),
		edit(
			"a string is replaced by a number",
			"Users whose `plan` is `1` get `on`. Users whose `plan` is `team` and who no longer match the rule (`plan is pro "+
				"or 1`) get `off` instead of `on`.",
			plan("pro team"),
			clauseJSON("plan", "in", `"pro",1`),
		),
	)
}

func TestDescribe_EditedListOfClauses(t *testing.T) {
	is := func(attribute string) string { return clauseJSON(attribute, "in", `"1"`) }
	proOrTeam := clauseJSON("plan", "in", `"pro","team"`)
	anyOf := `{"operator":"any","clauses":[` + inBeta + `,` + isPro + `]}`
	checkSentences(
		t,
		newCase("reordered clauses", "", putFMatching(isPro, isAdult), putFMatching(isAdult, isPro)),
		newCase("three clauses are removed", "Users whose `plan` is `pro` and `a` is not `1` get `on` instead of `off`. "+
			"Users whose `plan` is `pro` and `b` is not `1` get `on` instead of `off`. "+
			"Users whose `plan` is `pro` and `c` is not `1` get `on` instead of `off`.",
			putFMatching(isPro, is("a"), is("b"), is("c")), putFMatching(isPro)),
		newCase("four clauses are removed", "Users who now match the rule (`plan is pro`) get `on` instead of `off`.",
			putFMatching(isPro, is("a"), is("b"), is("c"), is("d")), putFMatching(isPro)),
		newCase("one of two removed clauses has no wording", "Users who now match the rule (`plan exists`) get `on` instead of `off`.",
			putFMatching(hasPlan, is("a"), withField(isAdult, `"scalar":true`)), putFMatching(hasPlan)),
		newCase(
			"the other clause has no wording",
			"Users whose `age` is at least `18` but less than `21` and who now match the rule (`plan exists and age is at "+
				"least 18`) get `on` instead of `off`.",
			putFMatching(hasPlan, clauseJSON("age", "gte", "21")),
			putFMatching(hasPlan, isAdult),
		),
		newCase("a value is removed beside another clause",
			"Users whose `plan` is `team` and `age` is at least `18` get `off` instead of `on`.",
			putFMatching(isAdult, proOrTeam), putFMatching(isAdult, isPro)),
		newCase("a value is removed beside a segment",
			"Users whose `plan` is `team` and who are in segment `beta` get `off` instead of `on`.",
			putBeta("", isAdult), putFMatching(inBeta, proOrTeam), putFMatching(inBeta, isPro)),
		newCase(
			"a value and a clause are removed",
			"Users whose `plan` is `pro` and `age` is missing or less than `18` get `on` instead of `off`. "+
				"Users whose `plan` is `team` and `age` is at least `18` get `off` instead of `on`.",
			putFMatching(proOrTeam, isAdult),
			putFMatching(isPro),
		),
		newCase(
			"a value is removed and a threshold falls",
			"Users whose `plan` is `pro` and `age` is at least `10` but less than `18` get `on` instead of `off`. "+
				"Users whose `plan` is `team` and `age` is at least `18` get `off` instead of `on`.",
			putFMatching(proOrTeam, isAdult),
			putFMatching(isPro, clauseJSON("age", "gte", "10")),
		),
		newCase("one of two samples grows", "25 % of users who join the sample as it grows from 10 % to 50 % get `on` instead of `off`.",
			putFMatching(shareJSON("25"), shareByPlanJSON("10")),
			putFMatching(shareJSON("25"), shareByPlanJSON("50"))),
		newCase(
			"the sample of one listed user grows",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off` if `plan` is `pro` and they join the sample as it grows from 10 % to 50 %.",
			putFMatching(keysJSON("u0"), isPro, shareByPlanJSON("10")),
			putFMatching(keysJSON("u0"), isPro, shareByPlanJSON("50")),
		),
		newCase("keys are added beside a sample",
			"Users whose `targetingKey` is `u1` or `u2` get `on` instead of `off` if in a sample of 99.999 % and `plan` is `pro`.",
			putFMatching(keysJSON("u0"), shareJSON("99.999"), isPro), putFMatching(keysJSON("u0 u1 u2"), shareJSON("99.999"), isPro)),
		newCase(
			"a segment changes inside a nested clause",
			"Users who now match the rule (`(the user is in segment beta or plan is pro)`) get `on` instead of `off`. "+
				"Users who no longer match the rule (`(the user is in segment beta or plan is pro)`) get `off` instead of `on`.",
			putBeta(includeField("u0")),
			putFMatching(anyOf),
			putBeta(includeField("u1")),
		),
		newCase("a clause whose values are not alternatives moves", "",
			putFMatching(isPro, clauseJSON("age", "modulo", "10,0")), putFMatching(clauseJSON("age", "modulo", "10,0"), isPro)),
		newCase(
			"a sample of listed users by another attribute grows",
			"Users whose `targetingKey` is `u0` or `u1` get `on` instead of `off` if they join the sample as it grows from 10 % to 50 %.",
			putFMatching(keysJSON("u0 u1"), shareByPlanJSON("10")),
			putFMatching(keysJSON("u0 u1"), shareByPlanJSON("50")),
		),
	)
}

func TestDescribe_EditedSegment(t *testing.T) {
	edit := func(name, want string, before, after fsm.Command) effectCase {
		return newCase(name, want, before, putFMatching(inBeta), after)
	}
	const (
		otherWay = " get `off` instead of `on`, unless they match rule `r` in another way."
		byOrg    = `"by":"org",`
	)
	qa, inBoth := putSegmentWithRule("qa", isAdult), segmentsJSON(`"beta","qa"`)
	checkSentences(
		t,
		edit("a description", "", putBeta("", isPro), putBeta(`"description":"text",`, isPro)),
		edit("the first rule", "Users whose `plan` is `pro` get `on` instead of `off`.", putBeta(""), putBeta("", isPro)),
		edit("a second rule", "Users whose `age` is at least `18` get `on`.", putBeta("", isPro), putBeta("", isPro, isAdult)),
		edit("a rule before another", "Users whose `age` is at least `18` get `on`.", putBeta("", isPro), putBeta("", isAdult, isPro)),
		edit("a rule without wording", "Users who are now in segment `beta` get `on` instead of `off`.",
			putBeta("", isAdult), putBeta("", isAdult, hasPlan)),
		edit("reordered rules", "", putBeta("", isPro, isAdult), putBeta("", isAdult, isPro)),
		edit(
			"a rule moves into the position of a removed one",
			"Users whose `country` is `de` get `on`. Users whose `plan` is `pro` and who are no longer in segment `beta` get "+
				"`off` instead of `on`.",
			putBeta("", isPro, isAdult),
			putBeta("", isAdult, isGerman),
		),
		edit(
			"a rule moves, and another takes its position",
			"Users whose `country` is `de` get `on`. Users whose `age` is at least `18` and who are no longer in segment "+
				"`beta` get `off` instead of `on`.",
			putBeta("", isPro, isAdult),
			putBeta("", isGerman, isPro),
		),
		edit(
			"a rule is replaced by a copy of another",
			"Users whose `age` is at least `18` and who are no longer in segment `beta` get `off` instead of `on`.",
			putBeta("", isPro, isAdult),
			putBeta("", isPro, isPro),
		),
		edit("a threshold", "Users whose `age` is at least `18` but less than `21` get `off` instead of `on`.",
			putBeta("", isAdult), putBeta("", clauseJSON("age", "gte", "21"))),
		edit("a rule beside an exclusion", "Users whose `plan` is `pro` and who are now in segment `beta` get `on` instead of `off`.",
			putBeta(excludeField("u0")), putBeta(excludeField("u0"), isPro)),
		edit("an exclusion without rules", "", putBeta(includeField("u0")), putBeta(includeField("u0")+excludeField("u1"))),
		edit("an exclusion ends", "The user whose `targetingKey` is `u0` gets `on` instead of `off` if now in segment `beta`.",
			putBeta(excludeField("u0"), isPro), putBeta("", isPro)),
		edit(
			"an excluded user is included",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putBeta(excludeField("u0"), isPro),
			putBeta(includeField("u0"), isPro),
		),
		edit("an organization is included and another readmitted",
			"Users whose `org` is `acme` or `globex` and who are now in segment `beta` get `on` instead of `off`.",
			putBeta(byOrg+excludeField("globex"), isPro), putBeta(byOrg+includeField("acme"), isPro)),
		edit("the lists are looked up by another attribute", "Users who are now in segment `beta` get `on` instead of `off`. "+
			"Users who are no longer in segment `beta` get `off` instead of `on`.", putBeta(includeField("u0")), putBeta(byOrg+includeField("u0"))),
		newCase("a member joins a negated segment", "The user whose `targetingKey` is `u1` gets `off` instead of `on`.",
			putBeta(includeField("u0")), putFMatching(negatedJSON(inBeta)), putBeta(includeField("u0 u1"))),
		newCase("one of two segments gets a rule",
			"Users whose `plan` is `pro` get `on`.", putBeta(""), qa, putFMatching(inBoth), putBeta("", isPro)),
		newCase(
			"a segment leaves the rule",
			"Users in segment `qa` and who no longer match the rule (`the user is in segment beta`) get `off` instead of "+
				"`on`.",
			putBeta("", isPro),
			qa,
			putFMatching(inBoth),
			putFMatching(inBeta),
		),
		newCase("a segment leaves the rule and changes",
			"Users who no longer match the rule (`the user is in segment beta`) get `off` instead of `on`.",
			putBeta("", isPro), qa, putFMatching(inBoth), batchOf(putFMatching(inBeta), putSegmentWithRule("qa", isGerman))),
		newCase("a flag that the segment refers to", "Users whose `plan` is `pro` get `on` instead of `off`.",
			putAPI("off"), putBeta("", servesJSON("api", "on")), putFMatching(inBeta), putAPI("off", ruleJSON("r", "on", isPro))),
		newCase("the segment is created with its rule", "Users in segment `beta` get `on` instead of `off`.",
			putF("off"), batchOf(putBeta("", isPro), putFMatching(inBeta))),
	)
}

func TestDescribe_NamesKeysOfSegmentUpToOneMiB(t *testing.T) {
	padding := paddingKeys(maxComparedBytes)
	checkSentences(t, newCase("a larger segment", "Users who are now in segment `beta` get `on` instead of `off`. "+
		"Users who are no longer in segment `beta` get `off` instead of `on`.",
		putBeta(includeField("u0")), putFMatching(inBeta), putBeta(includeField(padding))))
}

// An edit of a long list is stored as a delta. The last full record lacks that edit, so the effect must not be derived from it.
func TestDescribe_CountsEarlierEditOfLongList(t *testing.T) {
	long, members := numberKeys(1024), ruleJSON("members", "on", inBeta)
	afterEdit := func(name, want string, write fsm.Command) effectCase {
		return newCase(name, want, putBeta(includeField(long)), putF("off", members),
			fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"u0"}}, write)
	}
	checkSentences(
		t,
		afterEdit("the list is replaced", "The user whose `targetingKey` is `u1` gets `on`. "+
			"The user whose `targetingKey` is `u0` gets `off`.", putBeta(includeField(long+"u1"))),
		afterEdit(
			"a rule lists the added key",
			"The user whose `targetingKey` is `u0` gets `on`.",
			putF("off", members, ruleJSON("listed", "on", keysJSON("u0"))),
		),
	)
}

func TestDescribe_EditedPrerequisite(t *testing.T) {
	follower := func(variants string) fsm.Command { return putEnabled("f", requiresField("api", variants), "on") }
	edit := func(name, want string, before, after fsm.Command) effectCase {
		return newCase(name, want, before, follower("on"), after)
	}
	proOn, adultsBlue := ruleJSON("pro", "on", isPro), ruleJSON("adults", "blue", isAdult)
	proBare, adultsBare := ruleJSON("pro", "bare", isPro), ruleJSON("adults", "bare", isAdult)
	checkSentences(
		t,
		edit("a rule is added", "Users whose `plan` is `pro` get `on` instead of `off`.", putAPI("off"), putAPI("off", proOn)),
		edit("a rule is removed", "Users whose `plan` is `pro` and who now fail prerequisite `api` get `off` instead of `on`.",
			putAPI("off", proOn, ruleJSON("adults", "on", isAdult)), putAPI("off", ruleJSON("adults", "on", isAdult))),
		edit("a rule without wording is added",
			"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off"), putAPI("off", ruleJSON("r", "on", hasPlan))),
		edit("a threshold falls", "Users whose `age` is at least `18` but less than `21` get `on` instead of `off`.",
			putAPI("off", ruleJSON("r", "on", clauseJSON("age", "gte", "21"))), putAPI("off", ruleJSON("r", "on", isAdult))),
		edit("a rule is added after another", "Users whose `plan` is `pro` and who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off", adultsBlue), putAPI("off", adultsBlue, proOn)),
		edit("variants that are not required", "", putAPI("off", proOn), putAPI("blue", proOn)),
		edit("the flag is killed", turnsOff, putAPI("on"), fsm.Kill{Scope: dev, Key: "api"}),
		edit("the default split grows", "Users who now get `on` from flag `api` get `on` instead of `off`.",
			putAPI("on=10 off=90", adultsBlue), putAPI("on=50 off=50", adultsBlue)),
		edit("the split of a rule grows", "Users who now get `on` from flag `api` get `on` instead of `off`.",
			putAPI("off", ruleJSON("r", "on=10 off=90", isAdult)), putAPI("off", ruleJSON("r", "on=50 off=50", isAdult))),
		edit("two splits grow", "Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("on=10 off=90", ruleJSON("r", "on=10 off=90", isAdult)), putAPI("on=50 off=50", ruleJSON("r", "on=50 off=50", isAdult))),
		edit("the split grows to all users", "Users who now get `on` from flag `api` get `on` instead of `off`.",
			putAPI("on=10 off=90"), putAPI("on=100 off=0")),
		edit("the split shrinks from all users",
			"Users who no longer get `on` from flag `api` get `off` instead of `on`.", putAPI("on=100 off=0"), putAPI("on=10 off=90")),
		edit("another salt", "Users who no longer get `on` from flag `api` get `off` instead of `on`. "+
			"Users who now get `on` from flag `api` get `on` instead of `off`.",
			putAPI("on=10 off=90"), putAPI("on=10 off=90 salt=other")),
		edit("only users without a key change",
			"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("on=10 off=90"), putAPI("on=10 off=90 missing=on")),
		newCase("a variant is added", "Users who get `blue` from flag `api` (unless it is killed or disabled) get `on` instead of `off`.",
			putAPI("off", proOn, adultsBlue), follower("on"), follower("on blue")),
		newCase("a variant without a value is added",
			"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off", proOn, adultsBare), follower("on"), follower("on bare")),
		newCase(
			"a variant without a value is added as the flag changes",
			"Users who now fail prerequisite `api` get `off` instead of `on`. "+
				"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off", proOn),
			follower("on"),
			batchOf(putAPI("off", proOn, adultsBare), follower("on bare")),
		),
		newCase(
			"a variant without a value is removed as the flag changes",
			"Users who now fail prerequisite `api` get `off` instead of `on`. "+
				"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off", proOn, adultsBare),
			follower("on bare"),
			batchOf(putAPI("off", proOn), follower("on")),
		),
		newCase("only a variant without a value is required", "Users who fail prerequisite `api` get `off` instead of `on`.",
			putAPI("off", proBare), putF("on"), follower("bare")),
		newCase("a flag that requires a variant without a value is edited",
			"Everyone gets `blue` instead of `on`, unless prerequisite `api` fails.",
			putAPI("off", proBare), follower("bare"), putEnabled("f", requiresField("api", "bare"), "blue")),
		newCase(
			"a variant without a value is no longer served",
			"Users who now fail prerequisite `api` get `off` instead of `on`. "+
				"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off", proBare, ruleJSON("adults", "on", isAdult)),
			follower("on bare"),
			putAPI("off", ruleJSON("adults", "on", isAdult)),
		),
		newCase("a prerequisite is added", "Users who fail prerequisite `api` get `off` instead of `on`.",
			putAPI("off", proOn), putF("on"), follower("on")),
		newCase("a prerequisite is removed",
			"Users who failed prerequisite `api` get `on` instead of `off`, unless `age` is at least `18` (those users get `blue`).",
			putAPI("off", proOn), putEnabled("f", requiresField("api", "on"), "on", adultsBlue), putF("on", adultsBlue)),
		newCase(
			"ifMissing takes no user out of a rule",
			"Users who do not get `off` from flag `api` (or while it is killed or disabled) and who now match the rule "+
				"(`flag api serves off (or while it is killed or disabled)`) get `on` instead of `off`.",
			putAPI("off", proOn),
			putFMatching(servesJSON("api", "off")),
			putFMatching(`{"ifMissing":true,`+servesJSON("api", "off")[1:]),
		),
		newCase(
			"a negated clause about a flag that changes",
			"Users who now match the rule (`flag api does not serve on (unless it is killed or disabled)`) get `on` instead of `off`. "+
				"Users who no longer match the rule (`flag api does not serve on (unless it is killed or disabled)`) get `off` instead of `on`.",
			putAPI("off", proOn),
			putFMatching(negatedJSON(servesJSON("api", "on"))),
			putAPI("off", ruleJSON("pro", "on", isTeam)),
		),
		edit("two splits grow for different users", "Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("on=10 off=90", ruleJSON("r", "on=10 off=90 missing=off", isAdult)),
			putAPI("on=50 off=50", ruleJSON("r", "on=50 off=50 missing=off", isAdult))),
		edit("a rule with a threshold is added",
			"Users whose `age` is at least `18` get `on` instead of `off`.", putAPI("off"), putAPI("off", ruleJSON("r", "on", isAdult))),
		edit("a rule is added before another", "Users whose `plan` is `pro` get `on`.",
			putAPI("off", ruleJSON("r", "on", isAdult)), putAPI("off", proOn, ruleJSON("r", "on", isAdult))),
		edit("another salt for variants that are not required",
			"", putAPI("blue=50 red=50", proOn), putAPI("blue=50 red=50 salt=x", proOn)),
		newCase("a split grows as a variant is added",
			"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("on=10 blue=10 off=80"), follower("on"), batchOf(putAPI("on=20 blue=10 off=70"), follower("on blue"))),
		newCase("a disabled flag did not meet the prerequisite with its off variant",
			"Users who now meet prerequisite `api` get `on` instead of `off`.",
			putAPI("off", proOn), follower("off"), fsm.SetEnabled{Scope: dev, Key: "api"},
			fsm.SetEnabled{Scope: dev, Key: "api", Enabled: true}),
		newCase("the value of a variant does not matter to a clause",
			"", putAPI("off", proOn), putFMatching(negatedJSON(servesJSON("api", "on"))),
			putFlagCommand(strings.Replace(string(putAPI("off", proOn).(fsm.PutFlag).Flag.Canonical()), `"value":1`, `"value":7`, 1))),
	)
}

func shareByPlanJSON(percent string) string {
	return strings.Replace(shareJSON(percent), targetingKey, "plan", 1)
}

// Before state version 6, the ring of a rollout can name a segment that depends on the rollout's flag.
func TestDescribe_RuleThatDependsOnCycle(t *testing.T) {
	for name, clause := range map[string]string{"through the flag": servesJSON("f", "on"), "through the segment": inBeta} {
		n := newNodeAtVersion(t, 5)
		n.mustApply(putF("off"), putBeta(includeField("u0"), servesJSON("f", "on")),
			ringRolloutOfFCommand(`{"setRing":"staff"},{"hold":{}}`), putEnabled("g", "", "off"))
		e := n.applyAndDescribe(putEnabled("g", "", "off", ruleJSON("r", "on", clause)))
		require.Equal(t, "on", n.devEnv().Snapshot().Evaluate("g", parseUser(`{"targetingKey":"u0"}`)).Variant, name)
		require.Regexp(t, "^(Users who get `on` from flag `f` .unless it is killed or disabled.|Users in segment `beta`)"+getOn,
			e.Summary, name)
	}
}
