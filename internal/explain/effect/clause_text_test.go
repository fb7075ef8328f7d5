package effect

import (
	"strings"
	"testing"
)

// A new rule is worded by the users who match it. A clause that is added to a rule is worded by the users who do not.
func TestDescribe_WordsOperators(t *testing.T) {
	for _, c := range []struct{ operator, value, matching, failing string }{
		{"starts-with", `"a"`, "starts with", "does not start with"},
		{"ends-with", `"a"`, "ends with", "does not end with"},
		{"contains", `"a"`, "contains", "does not contain"},
		{"matches", `"^a"`, "matches", "does not match"},
		{"cidr", `"192.0.2.0/24"`, "is in", "is not in"},
		{"lt", "5", "is less than", "is missing or at least"},
		{"lte", "5", "is at most", "is missing or more than"},
		{"gt", "5", "is more than", "is missing or at most"},
		{"before", `"2030-01-01T00:00:00Z"`, "is before", "is missing or not before"},
		{"after", `"2030-01-01T00:00:00Z"`, "is after", "is missing or not after"},
		{"semver-eq", `"1.0.0"`, "is version", "is not version"},
		{"semver-lt", `"1.0.0"`, "is older than version", "is missing or at least version"},
		{"semver-lte", `"1.0.0"`, "is at most version", "is missing or newer than version"},
		{"semver-gt", `"1.0.0"`, "is newer than version", "is missing or at most version"},
	} {
		clause := clauseJSON("x", c.operator, c.value)
		value := " `" + strings.Replace(strings.Trim(c.value, `"`), "T00:00:00Z", " 00:00 UTC", 1) + "`"
		checkSentences(t,
			newCase(c.operator+" in a new rule", "Users whose `x` "+c.matching+value+getOn, putF("off"), putFMatching(clause)),
			newCase(c.operator+" added to a rule", proUsers+" and `x` "+c.failing+value+getOff,
				putFMatching(isPro), putFMatching(isPro, clause)))
	}
}

func TestDescribe_WordsConditionOfNewRule(t *testing.T) {
	added := func(name, want string, clauses ...string) effectCase {
		return newCase(name, want,
			putBeta(includeField("u0")), putAPI("off", ruleJSON("r", "on", isPro)), putF("off"), putFMatching(clauses...))
	}
	long := strings.Repeat("a", 50)
	checkSentences(
		t,
		added("five values", "Users whose `age` is `1`, `2`, `3`, `4` or `20` get `on` instead of `off`.",
			clauseJSON("age", "in", "1,2,3,4,20")),
		added("six values", "Users whose `age` is `1`, `2`, `3`, `4` or 2 more get `on` instead of `off`.",
			clauseJSON("age", "in", "1,2,3,4,5,20")),
		added("six strings", "Users whose `plan` is `pro`, `b`, `c`, `d` or 2 more get `on` instead of `off`.",
			clauseJSON("plan", "in", stringsJSON("pro b c d e f"))),
		added("a long condition", "Users whose `x` contains `aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa` or "+
			"`baaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa` and `plan` is `pro` get `on` instead of `off`.", clauseJSON("x", "contains", stringsJSON(long+" b"+long)), isPro),
		added("ignoring case", "Users whose `plan` is `pro` (ignoring case) get `on` instead of `off`.",
			withField(isPro, `"ignoreCase":true`)),
		added(
			"users without the attribute match",
			"Users whose `plan is pro (or is missing)` get `on` instead of `off`.",
			withField(isPro, `"ifMissing":true`),
		),
		added("lists do not match", "Users whose `age is at least 18 (not in a list)` get `on` instead of `off`.",
			withField(isAdult, `"scalar":true`)),
		added(
			"another reading of the attribute",
			"Users who match the condition `the number of plan is at least 2` get `on` instead of `off`.",
			withField(clauseJSON("plan", "gte", "2"), `"as":"size"`),
		),
		added("two thresholds", "Users whose `age is at least 18 or 21` get `on` instead of `off`.", clauseJSON("age", "gte", "18,21")),
		added("a negated threshold", "Users whose `age is not at least 18` get `on` instead of `off`.", negatedJSON(isAdult)),
		added("a negated empty list", "Users whose `plan is not ` get `on` instead of `off`.", negatedJSON(clauseJSON("plan", "in", ""))),
		added(
			"an empty list that users without the attribute match",
			"Users whose `plan is  (or is missing)` get `on` instead of `off`.",
			withField(clauseJSON("plan", "in", ""), `"ifMissing":true`),
		),
		added("a blank attribute", "Users whose `plan` is missing or empty get `on` instead of `off`.",
			`{"operator":"any","clauses":[`+withField(clauseJSON("plan", "in", `""`), `"scalar":true`)+","+negatedJSON(hasPlan)+"]}"),
		added("an operator without wording", "Users whose `plan exists` get `on` instead of `off`.", hasPlan),
		added("a segment", "Users in segment `beta` get `on` instead of `off`.", inBeta),
		added("a segment and an attribute", "Users whose `plan` is `pro` and who are in segment `beta` get `on` instead of `off`.",
			isPro, inBeta),
		added("a negated segment", "Users who are not in segment `beta` get `on` instead of `off`.", negatedJSON(inBeta)),
		added("another flag", "Users who get `on` from flag `api` (unless it is killed or disabled) get `on` instead of `off`.",
			servesJSON("api", "on")),
		added("another flag, negated",
			"Users who match the condition `flag api does not serve on (unless it is killed or disabled)` get `on` instead of `off`.",
			negatedJSON(servesJSON("api", "on"))),
		added("a sample by another attribute", "Users in a sample of 25 % by `org` get `on` instead of `off`.", shareByOrgJSON("25")),
		added("a negated sample", "Users who are outside a sample of 25 % get `on` instead of `off`.", negatedJSON(shareJSON("25"))),
		added("two samples", "25 % of users in a sample of 50 % by `org` get `on` instead of `off`.",
			shareJSON("25"), shareByOrgJSON("50")),
		added(
			"a sample of listed users",
			"Users whose `targetingKey` is `u0` or `u1` get `on` instead of `off` if in a sample of 99.999 % and `plan` is `pro`.",
			keysJSON("u0 u1"),
			shareJSON("99.999"),
			isPro,
		),
		added("a number is not a targeting key", "", clauseJSON(targetingKey, "in", "5")),
		added(
			"an empty string is not a targeting key",
			"Users whose `targetingKey` is `\"\"` or `u0` get `on` instead of `off`.",
			clauseJSON(targetingKey, "in", `"","u0"`),
		),
		added("a long value is cut", "Users whose `plan` is "+
			"`ééééééééééééééééééééééééééééééééééééééééééééééééééééééé\xc3"+
			"\xa9éééé…` get `on` instead of `off`.",
			clauseJSON("plan", "in", stringsJSON(strings.Repeat("é", 61)))),
		added("one of two clauses has no wording",
			"Users whose `plan exists` and `age` is at least `18` get `on` instead of `off`.", hasPlan, isAdult),
		added("a remainder", "Users whose `age modulo 10 is 0` get `on` instead of `off`.", clauseJSON("age", "modulo", "10,0")),
		added(
			"a coerced key is not looked up",
			"Users whose `targetingKey` is `u0` get `on` instead of `off`.",
			withField(keysJSON("u0"), `"coerce":true`),
		),
	)
}

func TestDescribe_WordsUsersWhoFailAddedClause(t *testing.T) {
	added := func(name, want, clause string) effectCase {
		return newCase(name, want,
			putBeta(includeField("u0")), putAPI("off", ruleJSON("r", "on", isAdult)), putFMatching(isPro), putFMatching(isPro, clause))
	}
	checkSentences(
		t,
		added("a negated list", "Users whose `plan` is `pro` and `country` is missing or is `de` get `off` instead of `on`.",
			negatedJSON(isGerman)),
		added(
			"a negated sample",
			"Users whose `plan` is `pro` and who are in a sample of 25 % (or have no `targetingKey`) get `off` instead of "+
				"`on`.",
			negatedJSON(shareJSON("25")),
		),
		added(
			"a negated sample by another attribute",
			"Users whose `plan` is `pro` and who are in a sample of 25 % by `org` (or have no `org`) get `off` instead of "+
				"`on`.",
			negatedJSON(shareByOrgJSON("25")),
		),
		added("a segment", "Users whose `plan` is `pro` and who are not in segment `beta` get `off` instead of `on`.", inBeta),
		added("a negated segment", "Users whose `plan` is `pro` and who are in segment `beta` get `off` instead of `on`.",
			negatedJSON(inBeta)),
		added(
			"another flag",
			"Users whose `plan` is `pro` and who do not get `on` from flag `api` (or while it is killed or disabled) get `off` instead of `on`.",
			servesJSON("api", "on"),
		),
		added("a sample by another attribute",
			"Users whose `plan` is `pro` and who are outside a sample of 25 % by `org` get `off` instead of `on`.",
			shareByOrgJSON("25")),
	)
}

func shareByOrgJSON(percent string) string {
	return strings.Replace(shareJSON(percent), targetingKey, "org", 1)
}

func TestDescribe_OmitsRuleThatCannotMatch(t *testing.T) {
	empty := clauseJSON("plan", "in", "")
	nested := func(operator string, clauses ...string) string {
		return `{"operator":"` + operator + `","clauses":[` + strings.Join(clauses, ",") + `]}`
	}
	outer, inOuter := putSegmentWithRule("outer", inBeta), segmentsJSON(`"outer"`)
	checkSentences(
		t,
		newCase("any of empty lists", "", putF("off"), putFMatching(nested("any", empty, empty))),
		newCase("any with one list of values", "Users who match the condition `(plan is  or plan is pro)` get `on` instead of `off`.",
			putF("off"), putFMatching(nested("any", empty, isPro))),
		newCase("all with one empty list", "", putF("off"), putFMatching(nested("all", empty, isPro))),
		newCase("all without an empty list",
			"Users who match the condition `(age is at least 18 and plan is pro)` get `on` instead of `off`.",
			putF("off"), putFMatching(nested("all", isAdult, isPro))),
		newCase("an empty segment", "", putBeta(""), putF("off"), putFMatching(inBeta)),
		newCase("a segment whose rule has an empty list", "", putBeta("", empty), putF("off"), putFMatching(inBeta)),
		newCase("a segment that only excludes", "", putBeta(excludeField("u0")), putF("off"), putFMatching(inBeta)),
		newCase("a nested empty segment", "", putBeta(""), outer, putF("off"), putFMatching(inOuter)),
		newCase("a nested segment with a member", "Users in segment `outer` get `on` instead of `off`.",
			putBeta(includeField("u0")), outer, putF("off"), putFMatching(inOuter)),
		newCase("a nested segment with all users", turnsOn,
			putBeta(""), putSegmentWithRule("outer", negatedJSON(inBeta)), putF("off"), putFMatching(inOuter)),
		newCase("a variant that the other flag does not serve", "", putAPI("off"), putF("off"), putFMatching(servesJSON("api", "on"))),
		newCase("a variant that the other flag always serves", turnsOn, putAPI("on"), putF("off"), putFMatching(servesJSON("api", "on"))),
		newCase("a rule after one without clauses", "",
			putF("off", ruleJSON("all", "on")), putF("off", ruleJSON("all", "on"), ruleJSON("r", "blue", isPro))),
		newCase("a split that passes all users on", "", putF("off"), putF("off", ruleJSON("r", "on=0 =100", isPro))),
		newCase("two variants that the other flag does not serve", "", putAPI("off"), putF("off"),
			putF("off", ruleJSON("r", "on", servesJSON("api", "on")), ruleJSON("s", "blue", servesJSON("api", "blue")))),
		newCase("all with a number as the targeting key", "",
			putF("off"), putFMatching(nested("all", clauseJSON(targetingKey, "in", "7"), isPro))),
	)
}
