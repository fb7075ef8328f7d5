package effect

import (
	"strings"
	"testing"

	"github.com/hoistflags/hoist/fsm"
)

func TestDescribe_EditedDefaultSplit(t *testing.T) {
	edit := func(name, want, before, after string) effectCase {
		return newCase(name, want, putF(before), putF(after))
	}
	pro := ruleJSON("pro", "blue", isPro)
	checkSentences(
		t,
		edit("the off variant is left out, wherever it is listed",
			"20 % of all users get `on` (before: 10 %).", "off=90 on=10", "off=80 on=20"),
		edit("without the off variant, the variant that grows",
			"Everyone gets the split 40 % `blue`, 60 % `red` (before: 50 % `blue`, 50 % `red`).", "blue=50 red=50", "blue=40 red=60"),
		edit("the first variant grows", "Everyone gets the split 60 % `blue`, 40 % `red` (before: 50 % `blue`, 50 % `red`).",
			"blue=50 red=50", "blue=60 red=40"),
		edit("three weights", "Everyone gets the split 20 % `on`, 20 % `blue`, 60 % `off` (before: 10 % `on`, 10 % `blue`, 80 % `off`).",
			"on=10 blue=10 off=80", "on=20 blue=20 off=60"),
		edit("a weight and the salt", "20 % of all users get `on` (before: 10 %); users are assigned anew.",
			"on=10 off=90", "on=20 off=80 salt=x"),
		edit("variants with the same value", "Everyone gets the split 60 % `blue`, 40 % `navy` (before: 50 % `blue`, 50 % `navy`).",
			"blue=50 navy=50", "blue=60 navy=40"),
		edit("only the variant for users without a key", "Users who have no `targetingKey` get `on` instead of the caller's default.",
			"on=10 off=90", "on=10 off=90 missing=on"),
		edit("a constant becomes a split with one variant",
			"Users who have no `targetingKey` get the caller's default instead of `on`.", "on", "on=100 off=0"),
		edit("a split with one variant for all users is a constant", "", "on", "on=100 off=0 missing=on"),
		edit("the salt of a split with one variant", "", "on=100 off=0", "on=100 off=0 salt=x"),
		edit("a constant becomes a split of three", "Everyone gets the split 70 % `on`, 10 % `blue`, 20 % `red` (before: `on`).",
			"on", "on=70 blue=10 red=20 missing=on"),
		edit("a split becomes a constant", "Everyone gets `blue` (before: 10 % `on`).", "on=10 off=90", "blue"),
		newCase("a split becomes one of its three variants",
			"Users who match no rule get `on` (before: 10 % `on`, 20 % `red`, 70 % `off`).",
			putF("on=10 red=20 off=70", pro), putF("on", pro)),
		newCase("a split becomes another variant",
			"Users who match no rule get `red` (before: 10 % `on`).", putF("on=10 off=90", pro), putF("red", pro)),
		newCase("the same weights on other buckets", "50 % of all users get `on` (before: 50 %); users are assigned anew.",
			putWithRanges("on", "off"), putWithRanges("off", "on")),
		edit("the off variant is named if it grows", "Everyone gets the split 90 % `off`, 10 % `on` (before: 20 % `on`).",
			"off=80 on=20", "off=90 on=10"),
		newCase("a variant that only users without a key got",
			"Everyone gets `red`.", putF("on=10 off=90 missing=bare", pro), putF("red")),
	)
}

// putWithRanges puts flag f with a default split that gives the lower half of the buckets to one variant, and the upper half to the other.
func putWithRanges(lower, upper string) fsm.Command {
	return putBooleanCommand("f", `"enabled":true,"default":`+splitJSON(50, `"salt":"s","ranges":[{"variant":"`+lower+
		`","from":0,"to":2147483648},{"variant":"`+upper+`","from":2147483648,"to":4294967296}],`))
}

func TestDescribe_SplitInRule(t *testing.T) {
	pro := func(serve string) string { return ruleJSON("pro", serve, isPro) }
	adults := ruleJSON("adults", "blue", isAdult)
	checkSentences(
		t,
		newCase("a new split before another rule", "Users whose `plan` is `pro` get the split 10 % `on`, 90 % `red`.",
			putF("off", adults), putF("off", pro("on=10 red=90"), adults)),
		newCase("a new split with a variant for users without a key", "Users whose `plan` is `pro` get the split 10 % `on`, 90 % `red`.",
			putF("off", adults), putF("off", pro("on=10 red=90 missing=on"), adults)),
		newCase("a new partial split before another rule",
			"10 % of users whose `plan` is `pro` get `on` (before: 0 %), unless `age` is at least `18`.",
			putF("off", adults), putF("off", pro("on=10 =90"), adults)),
		newCase("a new partial split before the default",
			"10 % of users whose `plan` is `pro` get `on` (before: 0 %).", putF("off"), putF("off", pro("on=10 =90"))),
		newCase("a new partial split before a rule that cannot match", "10 % of users whose `plan` is `pro` get `on` (before: 0 %).",
			putF("off"), putF("off", pro("on=10 =90"), ruleJSON("empty", "blue", keysJSON("")))),
		newCase("a partial split grows", "20 % of users whose `plan` is `pro` get `on` (before: 10 %), unless `age` is at least `18`.",
			putF("off", pro("on=10 =90"), adults), putF("off", pro("on=20 =80"), adults)),
		newCase("a partial split grows before the default", "20 % of users whose `plan` is `pro` get `on` (before: 10 %).",
			putF("off", pro("on=10 =90")), putF("off", pro("on=20 =80"))),
		newCase("a partial split becomes a constant", "Users whose `plan` is `pro` get `on`.", putF("off", pro("on=10 =90"), adults),
			putF("off", pro("on"), adults)),
		newCase(
			"a split that serves only users without a key",
			"Users whose `plan` is `pro` and `age` is at least `18` and who have no `targetingKey` get `on` instead of "+
				"`blue`. Users whose `plan` is `pro` and who have no `targetingKey` get `on` instead of `off`, unless `age` is "+
				"at least `18`.",
			putF("off", adults),
			putF("off", pro("on=0 =100 missing=on"), adults),
		),
		newCase("the default after a partial split", "Users who reach the default get `red` instead of `off`.",
			putF("off", pro("on=10 =90")), putF("red", pro("on=10 =90"))),
		newCase("a rule without clauses", "Users who reach the rule for all remaining users get `red` instead of `on`.",
			putF("off", adults, ruleJSON("all", "on")), putF("off", adults, ruleJSON("all", "red"))),
		newCase(
			"six listed users",
			"Users whose `targetingKey` is `u0`, `u1`, `u2`, `u3` or 2 more get the split 99.999 % `on` (before: `off`).",
			putF("off"),
			putF("off", ruleJSON("r", "on=99.999 off=0.001", keysJSON("u0 u1 u2 u3 v0 v1"))),
		),
		newCase(
			"a listed user whom the split can pass on",
			"The user whose `targetingKey` is `u0` gets the split 50 % `on`, assigned by `plan` (before: `off`), unless `age` is at least `18`.",
			putF("off", adults),
			putF("off", ruleJSON("r", "on=50 =50 by=plan", keysJSON("u0")), adults),
		),
		newCase(
			"a listed user whose variant depends on another attribute",
			"The user whose `targetingKey` is `u0` gets the split 50 % `on`, 50 % `red`, assigned by `plan` (before: `off`); users without `plan` get `on`.",
			putF("off"),
			putF("off", ruleJSON("r", "on=50 red=50 by=plan missing=on", keysJSON("u0"))),
		),
		newCase(
			"a rule begins to pass all users on",
			"Users whose `plan` is `pro` get `off` instead of `on`, unless `age` is at least `18`.",
			putF("off", adults, pro("on")),
			putF("off", adults, pro("on=0 =100")),
		),
		newCase("a partial split that serves the default", "", putF("off", adults), putF("off", adults, pro("off=50 =50"))),
		newCase(
			"a partial split grows as a rule is added after it",
			"20 % of users whose `plan` is `pro` get `on` (before: 10 %), unless `age` is at least `18`. "+
				"Users whose `age` is at least `18` get `blue`, unless `plan` is `pro`.",
			putF("off", pro("on=10 =90")),
			putF("off", pro("on=20 =80"), adults),
		),
		newCase(
			"a new flag whose split gives listed users one variant",
			"New flag: users whose `targetingKey` is `u0` or `u1` get `on`. Users who match no rule get `off`.",
			putF("off", ruleJSON("r", "on=99.999 red=0.001", keysJSON("u0 u1"))),
		),
		newCase(
			"a new flag whose split gives listed users different variants",
			"New flag: users whose `targetingKey` is `u0`, `u2` or `v0` get `on`. Users whose `targetingKey` is `u1` or `u3` get `red`. Users who match no rule get `off`.",
			putF("off", ruleJSON("r", "on=50 red=50 missing=on", keysJSON("u0 u1 u2 u3 v0"))),
		),
		newCase(
			"a new flag whose split passes a listed user on",
			"New flag: the user whose `targetingKey` is `u0` gets `off`, unless `age` is at least `18`. "+
				"Users whose `age` is at least `18` get `blue`, unless `targetingKey` is `u0`. "+
				"Users who reach the default get `off`.",
			putF("off", ruleJSON("r", "on=0.001 =99.999", keysJSON("u0")), adults),
		),
		newCase("a split by the attribute that the rule lists",
			"50 % of users whose `plan` is `pro` get `on`, assigned by `plan` (before: 0 %).",
			putF("off"), putF("off", pro("on=50 off=50 by=plan missing=on"))),
		newCase("a split that passes users without its attribute on", "Users whose `plan` is `pro` get `on`.",
			putF("off", adults), putF("off", pro("on=100 off=0 by=org"), adults)),
		newCase("a constant begins to pass users without an attribute on",
			"Users whose `plan` is `pro` and who have no `org` get the result of the later rules instead of `on`.",
			putF("on", pro("on"), adults), putF("on", pro("on=100 off=0 by=org"), adults)),
		newCase("a new split between two rules that serve users without a key",
			"Users whose `plan` is `pro` and who have no `targetingKey` get the result of the later rules.",
			putF("on", pro("on=50 off=50"), adults), putF("on", pro("on=50 off=50"), ruleJSON("r", "on=100 off=0 by=org", isPro), adults)),
		newCase(
			"a split that passes a listed user on is no result",
			"The user whose `targetingKey` is `u0` gets `blue` instead of `on` if `age` is at least `18`.",
			putF("on", ruleJSON("r", "on", keysJSON("u0")), adults),
			putF("on", ruleJSON("r", "on=0.001 =99.999", keysJSON("u0")), adults),
		),
	)
}

func TestDescribe_NamesEarlierDecisions(t *testing.T) {
	api, other := putAPI("off", ruleJSON("r", "on", isAdult)), putEnabled("other", "", "off", ruleJSON("r", "on", isGerman))
	dependent := func(fallback string, rules ...string) fsm.Command {
		return putEnabled("f", requiresField("api", "on"), fallback, rules...)
	}
	german, pro := ruleJSON("german", "blue", isGerman), ruleJSON("pro", "on", isPro)
	both := `"prerequisites":[{"flag":"api","variants":["on"]},{"flag":"other","variants":["on"]}],`
	checkSentences(
		t,
		newCase("a prerequisite", "Users whose `plan` is `pro` get `on` instead of `off`, unless prerequisite `api` fails.",
			api, dependent("off"), dependent("off", pro)),
		newCase("a prerequisite and a rule",
			"Users whose `plan` is `pro` get `on` instead of `off`, unless prerequisite `api` fails or `country` is `de`.",
			api, dependent("off", german), dependent("off", german, pro)),
		newCase("the default after a prerequisite and a rule",
			"Users who match no rule get `on` instead of `red`, unless prerequisite `api` fails.",
			api, dependent("red", german), dependent("on", german)),
		newCase("a split after a prerequisite",
			"Everyone gets the split 90 % `on`, 10 % `red` (before: `on`), unless prerequisite `api` fails.",
			api, dependent("on"), dependent("on=90 red=10")),
		newCase("the second prerequisite is removed",
			"Users who failed prerequisite `other` get `on` instead of `off`, unless prerequisite `api` fails.",
			api, other, putEnabled("f", both, "on"), dependent("on")),
		newCase(
			"an earlier rule is removed too",
			"Users whose `country` is `de` get `off` instead of `blue`, unless `age` is at least `18`. "+
				"Users whose `plan` is `pro` get `off`, unless `age` is at least `18` (those users get `red`).",
			putF("off", ruleJSON("adults", "red", isAdult), german, pro),
			putF("off", ruleJSON("adults", "red", isAdult)),
		),
		newCase(
			"two exceptions",
			"Users whose `plan` is `pro` and who are no longer in segment `beta` get `off` instead of `on`, unless `country` "+
				"is `de`.",
			putBeta("", isAdult, isPro),
			putF("off", german, ruleJSON("r", "on", inBeta)),
			putBeta("", isAdult),
		),
		newCase("an earlier rule with the same result", "Users whose `plan` is `pro` get `on`.",
			putF("off", ruleJSON("adults", "on", isAdult), german), putF("off", ruleJSON("adults", "on", isAdult), pro, german)),
		newCase("a result that no user had", "Users whose `plan` is `pro` get `on`.",
			putF("off", german, ruleJSON("empty", "on", keysJSON(""))), putF("off", pro, german)),
		newCase("a new flag without an off variant", "New flag: everyone gets `on`, unless prerequisite `api` fails.", api, putFlagCommand(
			`{"key":"f","type":"number","variants":[{"key":"on","value":1}],`+requiresField("api", "on")+enabledServingOn+`}`)),
	)
}

func TestDescribe_RelatesConditionsOfRules(t *testing.T) {
	pro, team, paying := ruleJSON("pro", "on", isPro), ruleJSON("team", "blue", isTeam), clauseJSON("plan", "in", `"pro","team"`)
	others, listed := ruleJSON("others", "blue", negatedJSON(keysJSON("u0"))), ruleJSON("listed", "on", keysJSON("u0"))
	adults, byOrg := ruleJSON("adults", "on", isAdult), ruleJSON("org", "on=50 off=50 by=org missing=on", isPro)
	checkSentences(
		t,
		newCase("the negation of an earlier rule", "Users whose `plan` is not `pro` get `red` instead of `off`.",
			putF("off", pro), putF("off", pro, ruleJSON("r", "red", negatedJSON(isPro)))),
		newCase("an earlier rule lists all values of the new rule", "",
			putFMatching(paying), putF("off", ruleJSON("r", "on", paying), team)),
		newCase("an earlier rule takes all users but one", "The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putF("off", others), putF("off", others, ruleJSON("r", "on", keysJSON("u0 u1")))),
		newCase("the order matters only to users with both values", "Users whose `plan` is `team` get `blue`.",
			putF("off", pro, team), putF("off", team, pro)),
		newCase("a later rule needs the clause that the users now fail",
			"Users whose `plan` is `pro` and `country` is not `de` get `off` instead of `on`.",
			putF("off", pro, ruleJSON("r", "blue", isGerman, isAdult)),
			putF("off", ruleJSON("pro", "on", isPro, isGerman), ruleJSON("r", "blue", isGerman, isAdult))),
		newCase("a shadowed rule is no exception", "Users whose `country` is `de` get `off` instead of `red`, unless `plan` is `pro`.",
			putF("off", ruleJSON("german", "red", isGerman), pro), putF("off", pro, ruleJSON("r", "blue", isPro, isAdult))),
		newCase("a new rule has all users of a removed rule", "Users whose `plan` is `pro` or `team` get `blue`.",
			putF("off", ruleJSON("r", "on", isPro, isAdult)), putF("off", ruleJSON("s", "blue", paying))),
		newCase("a listed user moves to the first rule", "The user whose `targetingKey` is `u0` gets `on`.",
			putF("off", adults, byOrg, listed), putF("off", listed, adults, byOrg)),
		newCase("a segment grows as its rule gets another result", "Users in segment `beta` get `blue`.",
			putBeta("", isPro), putFMatching(inBeta), batchOf(putBeta("", paying), putF("off", ruleJSON("r", "blue", inBeta)))),
	)
}

func TestDescribe_RuleBehindPrerequisite(t *testing.T) {
	api, required := putAPI("off", ruleJSON("r", "on", isAdult)), requiresField("api", "on")
	listed := func(serve string) string { return ruleJSON("r", serve, keysJSON("u0")) }
	checkSentences(
		t,
		newCase("a removed split served the default", "",
			api, putEnabled("f", required, "on", ruleJSON("r", "on=50 =50", isGerman)), putEnabled("f", required, "on")),
		newCase(
			"a rule repeats the prerequisite",
			"Users who get `on` from flag `api` (unless it is killed or disabled) get `blue` instead of `on`, unless prerequisite `api` fails.",
			api,
			putEnabled("f", required, "on"),
			putEnabled("f", required, "on", ruleJSON("r", "blue", servesJSON("api", "on"))),
		),
		newCase("a rule that serves no user is edited as the prerequisite is added",
			"Users who fail prerequisite `api` get `off` instead of `blue`.",
			api, putF("blue", ruleJSON("r", "on=0 =100", isPro)), putEnabled("f", required, "blue", ruleJSON("r", "on=0 =100", isGerman))),
		newCase("a rule with the result of the default is narrowed", "Users who match no rule get `on`, unless prerequisite `api` fails.",
			api, putEnabled("f", required, "on=50 off=50", ruleJSON("r", "on", hasPlan)),
			putEnabled("f", required, "on", ruleJSON("r", "on", hasPlan, isGerman))),
		newCase("a rule of the required flag cannot match", "The user whose `targetingKey` is `u0` gets `blue` instead of `red`.",
			putAPI("on", ruleJSON("empty", "off", clauseJSON("plan", "in", ""))),
			putEnabled("f", required, "on", listed("red")), putEnabled("f", required, "on", listed("blue"))),
		newCase("a split of the required flag passes the user on", "",
			putAPI("off", ruleJSON("few", "on=0.001 =99.999", isPro)),
			putEnabled("f", required, "on", listed("red")), putEnabled("f", required, "on", listed("blue"))),
		newCase("a new split of the required flag can only admit users",
			"Users whose `plan` is `pro` and who now meet prerequisite `api` get `blue` instead of `off`.",
			putAPI("off"), putEnabled("f", required, "blue"), putAPI("off", ruleJSON("r", "on=50 =50", isPro))),
		newCase("the prerequisite is replaced by a rule about an edited segment",
			"Users in segment `beta` and who failed prerequisite `api` get `blue` instead of `off`. "+
				"Users in segment `beta` get `blue` instead of `off`.",
			api, putBeta("", isPro), putEnabled("f", required, "off"),
			batchOf(putBeta("", isGerman), putF("off", ruleJSON("r", "blue", inBeta)))),
	)
}

func TestDescribe_ShortensLongSentences(t *testing.T) {
	var clauses, rules []string
	var firstRows string
	for _, attribute := range strings.Fields("a b c d e f") {
		clauses, rules = append(clauses, clauseJSON(attribute, "in", "1")), append(rules, coercedRule(attribute, "1"))
		firstRows += "Users whose `" + attribute + "` is `1`" + getOn + " "
	}
	long := func(id string) string {
		return ruleJSON(id, "blue", clauseJSON(id, "in", `"`+strings.Repeat("x", 50)+`"`))
	}
	checkSentences(
		t,
		newCase("five conditions", "Users whose `a` is `1` and `b` is `1` and `c` is `1` and `d` is `1` and `e` is `1`"+getOn,
			putF("off"), putFMatching(clauses[:5]...)),
		newCase("six conditions", "Users whose `a` is `1` and `b` is `1` and `c` is `1` and `d` is `1` and 2 more conditions"+getOn,
			putF("off"), putFMatching(clauses...)),
		newCase("long exceptions", proUsers+" get `on` instead of `off`, unless an earlier rule gives them another result.",
			putF("off", long("a"), long("b")), putF("off", long("a"), long("b"), ruleJSON("pro", "on", isPro))),
		newCase("seven rows", firstRows+"The effect has 1 more row.", putF("off"), putF("off", append(rules, coercedRule("g", "1"))...)),
	)
}

func TestDescribe_GroupsRules(t *testing.T) {
	rules := func(variants string) (list []string) {
		for i, variant := range strings.Fields(variants) {
			attribute := string(rune('a' + i))
			list = append(list, ruleJSON(attribute, variant, clauseJSON(attribute, "in", "1")))
		}
		return list
	}
	prefix := func(text string) string { return clauseJSON("plan", "starts-with", stringsJSON(text)) }
	config := func(last string) fsm.Command {
		return putFlagCommand(`{"key":"f","kind":"config","type":"string","value":"` + strings.Repeat("a", 60) + last + `"}`)
	}
	checkSentences(
		t,
		newCase("four outcomes", "Users whose `a` is `1` get `on` instead of `off`. "+
			"Users whose `b` is `1` get `blue` instead of `off`, unless `a` is `1`. "+
			"Users whose `c` is `1` get `red` instead of `off`, unless `a` is `1` or `b` is `1`. "+
			"Users whose `d` is `1` get `navy` instead of `off`, unless `a` is `1` or `b` is `1` or `c` is `1`.",
			putF("off"), putF("off", rules("on blue red navy")...)),
		newCase("five outcomes", "Users whose `a` is `1` get `on` instead of `off`. "+
			"Users whose `b` is `1` get `blue` instead of `off`, unless `a` is `1`. "+
			"Users whose `c` is `1` get `red` instead of `off`, unless `a` is `1` or `b` is `1`. "+
			"Users whose `d` is `1` get `navy` instead of `off`, unless `a` is `1` or `b` is `1` or `c` is `1`. "+
			"Users whose `e` is `1` get `bare` (the caller's default) instead of `off`, "+
			"unless `a` is `1` or `b` is `1` or `c` is `1` or `d` is `1`.",
			putF("off"), putF("off", rules("on blue red navy bare")...)),
		newCase("five rules", "Users whose `a` is `1` get `on` instead of `off`. Users whose `b` is `1` get `on` instead of `off`. "+
			"Users whose `c` is `1` get `on` instead of `off`. Users whose `d` is `1` get `on` instead of `off`. "+
			"Users whose `e` is `1` get `on` instead of `off`.", putF("off"), putF("off", rules("on on on on on")...)),
		newCase(
			"six rules",
			"Users whose `a` is `1` get `on` instead of `off`. Users whose `b` is `1` get `on` instead of `off`. "+
				"Users whose `c` is `1` get `on` instead of `off`. Users whose `d` is `1` get `on` instead of `off`. "+
				"Users whose `e` is `1` get `on` instead of `off`. Users whose `f` is `1` get `on` instead of `off`.",
			putF("off"),
			putF("off", rules("on on on on on on")...),
		),
		newCase("another rule ID", "", putFMatching(isPro), putF("off", ruleJSON("renamed", "on", isPro))),
		newCase("values that differ after the cut",
			"Everyone gets the value `…aaaaaaaaaaaaaaaa1\"` → `…aaaaaaaaaaaaaaaa2\"`.", config("1"), config("2")),
		newCase("a rule with the result of the new default", "Everyone gets `on`.",
			putFMatching(isPro), putF("on", ruleJSON("r", "on", isPro))),
		newCase("a second prefix of the same attribute", "Users whose `plan` starts with `p` and `plan` does not start with `pr`"+getOff,
			putFMatching(prefix("p")), putFMatching(prefix("p"), prefix("pr"))),
		newCase("a clause is added to a condition without a short wording", "Users whose `country` is not `de` get `off`.",
			putFMatching(hasPlan, isAdult), putFMatching(hasPlan, isAdult, isGerman)),
	)
}

func TestDescribe_UsersWhoLeaveRule(t *testing.T) {
	const split = "on=25 off=75"

	german := ruleJSON("german", "blue", isGerman)
	removed := func(name, want string, rules ...string) effectCase {
		return newCase(name, want, putF(split, append(rules, german)...), putF(split, german))
	}
	edited := func(name, want string, before, after []string) effectCase {
		return newCase(name, want, putF(split, ruleJSON("r", "red", before...), german),
			putF(split, ruleJSON("r", "red", after...), german))
	}
	remaining := func(name, want, fallback, variants string) effectCase {
		var rules []string
		for i, variant := range strings.Fields(variants) {
			id := string(rune('a' + i))
			rules = append(rules, ruleJSON(id, strings.ReplaceAll(variant, ",", " "), clauseJSON("age", "in", string(rune('1'+i))+"0")))
		}
		return newCase(name, want, putF(fallback, append([]string{ruleJSON("r", "red", isPro)}, rules...)...), putF(fallback, rules...))
	}
	api := putAPI("off", ruleJSON("r", "on", isAdult))
	checkSentences(
		t,
		removed("a rule without wording", "Users whose `plan exists` "+
			"get the split 25 % `on`, 75 % `off` (before: `red`), unless `country` is `de`.",
			ruleJSON("r", "red", hasPlan)),
		removed(
			"two rules",
			"Users whose `plan` is `pro` get the split 25 % `on`, 75 % `off` (before: `red`), unless `country` is `de`. "+
				"Users whose `age` is at least `18` get the split 25 % `on`, 75 % `off` (before: `red`), unless `country` is `de`.",
			ruleJSON("r", "red", isPro),
			ruleJSON("s", "red", isAdult),
		),
		removed(
			"a rule for one user",
			"The user whose `targetingKey` is `u0` gets `off` instead of `red` if `plan` is `pro`, unless `country` is `de`.",
			ruleJSON("r", "red", keysJSON("u0"), isPro),
		),
		removed(
			"a rule with a split",
			"Users whose `plan` is `pro` "+
				"get the split 25 % `on`, 75 % `off` (before: 50 % `red`, 50 % `navy`), unless `country` is `de`; users "+
				"are assigned anew.",
			ruleJSON("r", "red=50 navy=50", isPro),
		),
		edited(
			"an edit without wording",
			"Users who no longer match the rule (`plan exists and age is at least 18 (not in a list)`) "+
				"get the split 25 % `on`, 75 % `off` "+
				"(before: `red`), unless `country` is `de`.",
			[]string{hasPlan},
			[]string{hasPlan, withField(isAdult, `"scalar":true`)},
		),
		edited("a listed user", "The user whose `targetingKey` is `u1` gets `on` instead of `red`, unless `country` is `de`.",
			[]string{keysJSON("u0 u1")}, []string{keysJSON("u0")}),
		edited("a prefix", "Users whose `plan` starts with `t` and who no longer match the rule (`plan starts with p`) "+
			"get the split 25 % `on`, 75 % `off` "+
			"(before: `red`), unless `country` is `de`.",
			[]string{clauseJSON("plan", "starts-with", `"p","t"`)}, []string{clauseJSON("plan", "starts-with", `"p"`)}),
		remaining(
			"four remaining rules",
			"Users whose `plan` is `pro` get the split 25 % `on`, 75 % `off` (before: `red`), "+
				"unless `age` is `10` or `age` is `20` or `age` is `30` or `age` is `40`.",
			split,
			"blue blue navy on",
		),
		remaining("five remaining rules",
			"Users whose `plan` is `pro` "+
				"get the split 25 % `on`, 75 % `off` (before: `red`), unless an earlier rule gives them another result.",
			split, "blue blue navy on blue"),
		remaining("a constant default", "Users whose `plan` is `pro` get `off` instead of `red`, unless `age` is `10`.",
			"off", "blue off"),
		remaining("a remaining rule with the same result",
			"Users whose `plan` is `pro` get `off` instead of `red`, unless `age` is `10`.", "off", "red"),
		remaining("remaining rules with the same and another result",
			"Users whose `plan` is `pro` get `off` instead of `red`, unless `age` is `10` or `age` is `20`.", "off", "red blue"),
		remaining("a default with the same result",
			"Users whose `plan` is `pro` and `age` is `10` get `blue` instead of `red`.", "red", "blue red"),
		newCase(
			"a remaining rule that passes users on",
			"Users whose `plan` is `pro` get the split 25 % `on`, 75 % `off` (before: `red`), unless `age` is at least `18`.",
			putF(split, ruleJSON("r", "red", isPro), ruleJSON("s", "blue=50 =50", isAdult)),
			putF(split, ruleJSON("s", "blue=50 =50", isAdult)),
		),
		newCase("a remaining rule without clauses", "Users whose `plan` is `pro` get `on` instead of `red`, unless `country` is `de`.",
			putF("off", ruleJSON("r", "red", isPro), german, ruleJSON("all", "on")), putF("off", german, ruleJSON("all", "on"))),
		newCase("a prerequisite",
			"Users whose `plan` is `pro` get `on` instead of `red`, unless prerequisite `api` fails or `country` is `de`.",
			api, putEnabled("f", requiresField("api", "on"), "on", ruleJSON("r", "red", isPro), german),
			putEnabled("f", requiresField("api", "on"), "on", german)),
		newCase(
			"a rule that passes all users on is as good as removed",
			"Users whose `plan` is `pro` get `off` instead of `on`, unless `country` is `de`.",
			putF("off", german, ruleJSON("r", "on", isPro)),
			putF("off", german, ruleJSON("r", "on=0 =100", clauseJSON("plan", "in", `"pro","team"`))),
		),
		newCase("a rule that served the default", "", putF("off", german, ruleJSON("r", "off", isPro)), putF("off", german)),
		newCase("a rule with a split before a constant default",
			"Users whose `plan` is `pro` get `off` (before: 50 % `red`, 50 % `navy`), unless `country` is `de`.",
			putF("off", ruleJSON("r", "red=50 navy=50", isPro), german), putF("off", german)),
		remaining("a remaining split that includes the default",
			"Users whose `plan` is `pro` get `off` instead of `red`, unless `age` is `10` (those users get 50 % `blue`).",
			"off", "blue=50,off=50"),
		newCase(
			"a remaining rule that cannot match",
			"Users whose `plan` is `pro` get the split 25 % `on`, 75 % `off` (before: `red`), unless `country` is `de`.",
			putF(split, ruleJSON("r", "red", isPro), ruleJSON("empty", "navy", keysJSON("")), german),
			putF(split, ruleJSON("empty", "navy", keysJSON("")), german),
		),
		edited("users who may not have matched", "Users whose `plan` is `team` "+
			"get the split 25 % `on`, 75 % `off` (before: `red`), unless `country` is `de`.",
			[]string{negatedJSON(isPro)}, []string{negatedJSON(clauseJSON("plan", "in", `"pro","team"`))}),
		newCase(
			"an earlier rule with another result is removed too",
			"Users whose `age` is at least `18` get `off` instead of `on`, unless `country` is `de`. "+
				"Users whose `plan` is `pro` get `off`, unless `country` is `de` (those users get `blue`).",
			putF("off", ruleJSON("adults", "on", isAdult), ruleJSON("r", "red", isPro), german),
			putF("off", german),
		),
		newCase(
			"a rule moves behind two others",
			"Users whose `plan` is `pro` and `country` is `de` get `blue` instead of `red`. "+
				"Users whose `plan` is `pro` and `age` is at least `18` get `on` instead of `red`, unless `country` is `de`.",
			putF("off", ruleJSON("r", "red", isPro), german, ruleJSON("adults", "on", isAdult)),
			putF("off", german, ruleJSON("adults", "on", isAdult), ruleJSON("r", "red", isPro)),
		),
		remaining(
			"a default with the same result after four rules",
			"Users whose `plan` is `pro` get `red`, unless `age` is `10` or `age` is `20` or `age` is `30` or `age` is `40` (those users get `blue`).",
			"red",
			"blue blue blue blue",
		),
	)
}

func TestDescribe_ListedUsers(t *testing.T) {
	listed := func(keys string) string { return ruleJSON("r", "on", keysJSON(keys)) }
	// afterRule adds u0 to a flag whose rule about the segment beta serves on already.
	afterRule := func(name, want string, segment fsm.Command, clause string) effectCase {
		earlier := ruleJSON("earlier", "on", clause)
		return newCase(name, want, segment, putF("off", earlier), putF("off", earlier, listed("u0")))
	}
	behind := func(name, want, variants string, api fsm.Command) effectCase {
		required := requiresField("api", variants)
		return newCase(name, want, api, putEnabled("f", required, "off"), putEnabled("f", required, "off", listed("u0")))
	}
	few, most, pair := shareJSON("0.001"), shareJSON("99.999"), keysJSON("u0 u1")
	blueFor := func(clause string) string { return ruleJSON("blue", "blue", clause) }
	checkSentences(
		t,
		afterRule(
			"another member",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putBeta(includeField("u1")),
			inBeta,
		),
		afterRule(
			"an excluded user",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putBeta(excludeField("u0"), isPro),
			inBeta,
		),
		afterRule("a member by key in a rule", "", putBeta("", keysJSON("u0")), inBeta),
		afterRule("a member by another attribute", "The user whose `targetingKey` is `u0` gets `on`.", putBeta("", isPro), inBeta),
		afterRule(
			"a list of another attribute",
			"The user whose `targetingKey` is `u0` gets `on`.",
			putBeta(`"by":"org",`+includeField("u0")),
			inBeta,
		),
		afterRule(
			"a member of a negated segment",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putBeta(includeField("u0")),
			negatedJSON(inBeta),
		),
		afterRule("outside a negated segment", "", putBeta(includeField("u1")), negatedJSON(inBeta)),
		afterRule("a segment below 64 KiB", "", putBeta(includeField(paddingKeys(60<<10)+"u0")), inBeta),
		afterRule(
			"a segment above 64 KiB",
			"The user whose `targetingKey` is `u0` gets `on`.",
			putBeta(includeField(paddingKeys(64<<10)+"u0")),
			inBeta,
		),
		afterRule("inside a sample", "", putBeta(""), most),
		afterRule("outside a sample", "The user whose `targetingKey` is `u0` gets `on` instead of `off`.", putBeta(""), few),
		afterRule(
			"a sample by another attribute",
			"The user whose `targetingKey` is `u0` gets `on`.",
			putBeta(""),
			shareByOrgJSON("99.999"),
		),
		afterRule(
			"a rule that cannot match",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putBeta(""),
			clauseJSON("plan", "in", ""),
		),
		behind(
			"a prerequisite that is met",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			"on",
			putAPI("off", listed("u0")),
		),
		behind("a prerequisite that is not met", "", "on", putAPI("off", listed("u1"))),
		behind(
			"a prerequisite that depends on an attribute",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`, unless prerequisite `api` fails.",
			"on",
			putAPI("off", ruleJSON("r", "on", isPro)),
		),
		behind(
			"a prerequisite with a split",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			"on",
			putAPI("on=99.999 off=0.001"),
		),
		behind(
			"a required variant without a value",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`, unless prerequisite `api` fails.",
			"on bare",
			putAPI("off", listed("u0")),
		),
		newCase("a sample grows to include them",
			"Users whose `targetingKey` is `u0` or `u1` get `on` instead of `off`.", putFMatching(pair, few), putFMatching(pair, most)),
		newCase("a sample shrinks to exclude them",
			"Users whose `targetingKey` is `u0` or `u1` get `off` instead of `on`.", putFMatching(pair, most), putFMatching(pair, few)),
		newCase("a sample grows without them", "", putFMatching(pair, few), putFMatching(pair, shareJSON("0.002"))),
		newCase("a sample that includes them is added", "", putFMatching(pair), putFMatching(pair, most)),
		newCase("the same result from a split", "", putF("on=99.999 off=0.001"), putF("on=99.999 off=0.001", listed("u0"))),
		newCase("the same result from a rollout, whose salt may not be final", "The user whose `targetingKey` is `u0` gets `on`.",
			putF("off"), startRolloutOfFCommand(`"steps":[{"setWeight":99.999},{"hold":{}}]`), putF("off", listed("u0"))),
		newCase(
			"different former results",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`. The user whose `targetingKey` is `u1` gets `on` instead of `blue`.",
			putF("off", blueFor(keysJSON("u1"))),
			putF("off", listed("u0 u1"), blueFor(keysJSON("u1"))),
		),
		newCase("an earlier rule takes one of them", "The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putF("off", blueFor(keysJSON("u1"))), putF("off", blueFor(keysJSON("u1")), listed("u0 u1"))),
		newCase(
			"six users are not resolved",
			"Users whose `targetingKey` is `u0`, `u1`, `u2`, `u3` or 2 more get `on`.",
			putF("off", ruleJSON("first", "on", keysJSON("u1"))),
			putF("off", ruleJSON("first", "on", keysJSON("u1")), listed("u0 u1 u2 u3 v0 v1")),
		),
		newCase(
			"a list of other users is no exception",
			"Users whose `targetingKey` is `u0`, `u1`, `u2`, `u3` or 2 more get `on` instead of `off`.",
			putF("off", blueFor(keysJSON("v4"))),
			putF("off", blueFor(keysJSON("v4")), listed("u0 u1 u2 u3 v0 v1")),
		),
		newCase(
			"a value of another attribute is not a key",
			"Users whose `targetingKey` is `u0` or `u1` get `on` instead of `off` if `plan` is `team`.",
			putFMatching(pair, isPro),
			putFMatching(pair, clauseJSON("plan", "in", `"pro","team"`)),
		),
		newCase(
			"a rule that cannot match is no exception",
			"Users whose `targetingKey` is `u0`, `u1`, `u2`, `u3` or 2 more get `on` instead of `off`.",
			putF("off", blueFor(clauseJSON("plan", "in", ""))),
			putF("off", blueFor(clauseJSON("plan", "in", "")), listed("u0 u1 u2 u3 v0 v1")),
		),
		newCase(
			"six users who were in a split",
			"Users whose `targetingKey` is `u0`, `u1`, `u2`, `u3` or 2 more get `on` (before: 10 % `on`).",
			putF("on=10 off=90 missing=off"),
			putF("on=10 off=90 missing=off", listed("u0 u1 u2 u3 v0 v1")),
		),
		newCase("a new rule with a sample that includes them",
			"Users whose `targetingKey` is `u0` or `u1` get `on` instead of `off`.", putF("off"), putFMatching(pair, most)),
		newCase("a removed rule has the former members of its segment", "The user whose `targetingKey` is `u0` gets `off` instead of `on`.",
			putBeta(includeField("u0")), putF("off", ruleJSON("r", "on", pair, inBeta), blueFor(keysJSON("u3"))),
			batchOf(putBeta(includeField("u2")), putF("off", blueFor(keysJSON("u3"))))),
		newCase(
			"an earlier split passes the user on",
			"The user whose `targetingKey` is `u0` gets `on` instead of `off`.",
			putF("off", ruleJSON("few", "blue=0.001 =99.999")),
			putF("off", ruleJSON("few", "blue=0.001 =99.999"), listed("u0")),
		),
		newCase(
			"a resolved user precedes a user with an exception",
			"The user whose `targetingKey` is `u1` gets `on` instead of `off`. The user whose `targetingKey` is `u0` gets `on` instead of `off`, unless `targetingKey` is `u0` and `plan` is `pro`.",
			putF("off", ruleJSON("blue", "blue", keysJSON("u0"), isPro)),
			putF("off", ruleJSON("blue", "blue", keysJSON("u0"), isPro), listed("u0 u1")),
		),
		newCase(
			"a split passes the user on to a split",
			"The user whose `targetingKey` is `u0` gets the split 50 % `on`, 50 % `off`, assigned by `org` (before: `on`).",
			putF("on=50 off=50 by=org", listed("u0")),
			putF("on=50 off=50 by=org", ruleJSON("r", "on=0.001 =99.999", keysJSON("u0"))),
		),
	)
}
