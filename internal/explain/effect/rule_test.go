package effect

import "testing"

func TestDescribe_DisabledRule(t *testing.T) {
	disabled := func(rule string) string { return withField(rule, `"disabled":true`) }
	pro := ruleJSON("r", "on", isPro)
	checkSentences(t,
		newCase("disabled", "Users whose `plan` is `pro` get `off` instead of `on`.", putF("off", pro), putF("off", disabled(pro))),
		newCase("enabled", proUsers+getOn, putF("off", disabled(pro)), putF("off", pro)),
		newCase("edited while disabled", "", putF("off", disabled(pro)), putF("off", disabled(ruleJSON("r", "on", isTeam)))),
		newCase("default behind it", turnsOn, putF("off", disabled(pro)), putF("on", disabled(pro))),
	)
}

func TestDescribe_NumberAsTargetingKeyMatchesNoUser(t *testing.T) {
	keys := func(values string) string { return clauseJSON(targetingKey, "in", values) }
	checkSentences(
		t,
		newCase("added to a list", "", putFMatching(keys(`"acme"`)), putFMatching(keys(`"acme",12345`))),
		newCase("new rule", "", putF("off"), putFMatching(keys(`12345,true`))),
		newCase("negated", "", putFMatching(negatedJSON(keys(`"acme"`))), putFMatching(negatedJSON(keys(`"acme",12345`)))),
		newCase("nested", "", putF("off"), putFMatching(`{"operator":"any","clauses":[`+keys(`12345`)+`]}`)),
		newCase("ordered", "", putF("off"), putFMatching(clauseJSON(targetingKey, "gt", "5"))),
		newCase("in a segment", "", putBeta(""), putFMatching(inBeta), putBeta("", keys(`12345`))),
		newCase(
			"quoted",
			"The user whose `targetingKey` is `12345` gets `on` instead of `off`.",
			putFMatching(keys(`12345`)),
			putFMatching(keys(`"12345"`)),
		),
	)
}
