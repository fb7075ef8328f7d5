package effect

import "testing"

func TestDescribe_RearrangedConditions(t *testing.T) {
	in := func(segments string) string { return `{"operator":"segment","values":[` + stringsJSON(segments) + `]}` }
	plan := func(values string) string { return clauseJSON("plan", "in", stringsJSON(values)) }
	rule := func(id, clause string) string {
		return `{"id":"` + id + `","if":[` + clause + `],"then":{"variant":"on"}}`
	}
	staff, beta := putSegmentCommand(`{"key":"staff","include":["ann"]}`), putSegmentCommand(`{"key":"beta","include":["bob"]}`)
	twoRules := putF("off", rule("a", in("staff")), rule("b", in("beta")))
	email := clauseJSON("email", "ends-with", `"@a.example"`)
	checkSummaries(t,
		newCase("merged segments", None, staff, beta, twoRules, putF("off", rule("c", in("staff beta")))),
		newCase("split segments", None, staff, beta, putF("off", rule("c", in("staff beta"))), twoRules),
		newCase("merged values", None,
			putF("off", rule("a", plan("pro")), rule("b", plan("team"))), putF("off", rule("a", plan("pro team")))),
		newCase("merged rules of a segment", None,
			putSegmentCommand(`{"key":"s","rules":[{"if":[`+plan("pro")+`]},{"if":[`+plan("team")+`]}]}`), putF("off", rule("a", in("s"))),
			putSegmentCommand(`{"key":"s","rules":[{"if":[`+plan("pro team")+`]}]}`)),
		newCase("a merge that drops a segment", "Users in segment `beta` get `off` instead of `on`, unless in segment `staff`.",
			staff, beta, twoRules, putF("off", rule("c", in("staff")))),
		newCase("an attribute that another clause requires",
			"Users whose `email` ends with `@a.example` and `email` starts with `ext-` get `off` instead of `on`.",
			putF("off", rule("a", email)),
			putF("off", rule("a", email+","+negatedJSON(clauseJSON("email", "starts-with", `"ext-"`))))),
	)
}
