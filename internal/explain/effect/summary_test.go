package effect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func putRouteCommand(key, flag string) fsm.Command {
	return fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: key, Flag: flag, User: "cookie:uid",
		Targets: []model.RouteTarget{{Variant: "off", Target: "v1"}, {Variant: "on", Target: "v2"}}}}
}

func TestDescribe_NamesRoutes(t *testing.T) {
	const rerouted = "Requests may reach another target through route `shop`."
	checkSummaries(
		t,
		newCase("a route is added", rerouted, putF("off"), putRouteCommand("shop", "f")),
		newCase("a route follows the flag", "Everyone gets `on` instead of `off`. This also applies to the traffic of route `shop`.",
			putF("off"), putRouteCommand("shop", "f"), putF("on")),
		newCase("a route ignores a rule", "Users whose `plan` is `pro` get `on` instead of `off`. "+
			"The traffic of route `shop` follows the flag, but ignores its targets and rules.",
			putF("off"), putRouteCommand("shop", "f"), putF("off", ruleJSON("pro", "on", isPro))),
		newCase("two routes follow the flag",
			"Everyone gets `on` instead of `off`. This also applies to the traffic of routes `cart` and `shop`.",
			putF("off"), putRouteCommand("shop", "f"), putRouteCommand("cart", "f"), putF("on")),
	)
}

func TestDescribe_FoldsOnlyFlagsThatFollowPrerequisite(t *testing.T) {
	onForPro := ruleJSON("pro", "on", isPro)
	before, after := putAPI("off"), putAPI("off", onForPro)
	follower := func(variants, fallback string, rules ...string) fsm.Command {
		return putEnabled("f", requiresField("api", variants), fallback, rules...)
	}
	disabled := after.(fsm.PutFlag)
	disabled.Flag = new(*disabled.Flag)
	disabled.Flag.Enabled = false
	for name, c := range map[string]struct {
		commands []fsm.Command
		isFolded bool
	}{
		"only the prerequisite decides":   {[]fsm.Command{before, follower("on", "on"), after}, true},
		"the prerequisite is enabled":     {[]fsm.Command{disabled, follower("on", "on"), after}, true},
		"the flag has a rule":             {[]fsm.Command{before, follower("on", "on", ruleJSON("r", "blue", isAdult)), after}, true},
		"the flag has a split":            {[]fsm.Command{before, follower("on", "on=50 off=50"), after}, true},
		"it requires the off variant":     {[]fsm.Command{before, follower("off", "on"), after}, false},
		"the flag is written too":         {[]fsm.Command{before, follower("on", "blue"), batchOf(after, follower("on", "on"))}, false},
		"a rule refers to the other flag": {[]fsm.Command{before, putFMatching(servesJSON("api", "on")), after}, false},
		"the flag has a schedule":         {[]fsm.Command{before, follower("on", "on"), valueOfFCommand("blue", marchInstant, ""), after}, false},
		"a rule refers to a third flag": {[]fsm.Command{before, putEnabled("g", "", "on=50 off=50"),
			follower("on", "on", ruleJSON("r", "blue", servesJSON("g", "on"))), after}, false},
		"a rule refers to an edited segment": {[]fsm.Command{before, putBeta("", isAdult),
			follower("on", "on", ruleJSON("r", "blue", inBeta)), batchOf(after, putBeta("", isGerman))}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			write := n.applyAll(c.commands...)
			e := Describe(n.store.State(), write.WriteEffect, Options{Now: today})
			require.Equal(t, 2, e.Count, e.Summary)
			assert.Equal(t, c.isFolded, rowsOf(e, "f")[0].Folded)
			assert.Equal(t, c.isFolded, strings.HasSuffix(e.Summary, "\nAlso affects `f`, which requires `api`."), e.Summary)
			assert.Equal(t, !c.isFolded, strings.Contains(e.Summary, "Flag `f`: "+sentenceOf(e, "f")), e.Summary)
		})
	}
	t.Run("the reader cannot see the prerequisite", func(t *testing.T) {
		n := newNode(t)
		write := n.applyAll(before, follower("on", "on"), putEnabled("g", "", "off"), batchOf(after, putEnabled("g", "", "on")))
		e := Describe(n.store.State(), write.WriteEffect, Options{Visible: func(f fsm.AffectedFlag) bool { return f.Key != "api" }})
		assert.Equal(t,
			"Flag `g`: Everyone gets `on` instead of `off`.\nFlag `f`: Users whose `plan` is `pro` get `on` instead of `off`.",
			e.Summary)
	})
	t.Run("a token of the flag gains a dependency", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putEnabled("g", "", "on"), before, putEnabled("f", `"owner":"payments",`+requiresField("api", "on"), "on"),
			createTokenCommand("shop", model.TokenServer, "owner:payments"))
		const sentence = turnsOn + " Token `shop` (scope `owner:payments`) now gets flag `g`."
		e := n.applyAndDescribe(putEnabled("api", requiresField("g", "on"), "on"))
		assert.Equal(t, "Flag `api`: "+sentence+"\nFlag `f`: "+sentence, e.Summary)
	})
}

func TestDescribe_OrdersFlagsByEstimatedSize(t *testing.T) {
	on := func(clauses ...string) []string { return []string{ruleJSON("r", "on", clauses...)} }
	blue := []string{ruleJSON("r", "blue", isAdult)}
	// The changes are in descending order, and their keys in the opposite one.
	changes := []struct {
		name                    string
		before, after           string
		rulesBefore, rulesAfter []string
	}{
		{"all users", "off", "on", nil, nil},
		{"95 % by a split", "on=5 off=95", "on=100 off=0", nil, nil},
		{"users who match no rule", "off", "on", blue, blue},
		{"a new sample of 60 %", "off", "off", nil, on(shareJSON("60"))},
		{"a sample grows by 45 %", "off", "off", on(shareJSON("5")), on(shareJSON("50"))},
		{"a sample shrinks by 40 %", "off", "off", on(shareJSON("70")), on(shareJSON("30"))},
		{"30 % by a split that ends", "on=70 off=30", "on", nil, nil},
		{"a sample of 13 % gets another salt", "off", "off", on(shareJSON("13")), on(strings.Replace(shareJSON("13"), `"s"`, `"x"`, 1))},
		{
			"a sample gets another salt, and grows from 2 % to 22 %",
			"off",
			"off",
			on(shareJSON("2")),
			on(strings.Replace(shareJSON("22"), `"s"`, `"x"`, 1)),
		},
		{"20 % by a split", "on=10 off=90", "on=30 off=70", nil, nil},
		{"the only rule is removed", "off", "off", on(isAdult), nil},
		{"a new sample of 50 % within a condition", "off", "off", nil, on(isAdult, shareJSON("50"))},
		{"a sample within a condition grows by 40 %", "off", "off", on(isAdult, shareJSON("50")), on(isAdult, shareJSON("90"))},
		{"a new sample of 1 %", "off", "off", nil, on(shareJSON("1"))},
		{"a listed value", "off", "off", nil, on(isPro)},
		{"two listed users", "off", "off", nil, on(keysJSON("u0 u1"))},
		{"a listed user", "off", "off", nil, on(keysJSON("u0"))},
	}
	var before, after []fsm.Command
	var want, got []string
	names := map[string]string{}
	for i, c := range changes {
		key := fmt.Sprintf("f%02d", len(changes)-i)
		before = append(before, putEnabled(key, "", c.before, c.rulesBefore...))
		after = append(after, putEnabled(key, "", c.after, c.rulesAfter...))
		names[key], want = c.name, append(want, c.name)
	}
	n := newNode(t)
	n.mustApply(batchOf(before...))
	for _, f := range n.applyAndDescribe(batchOf(after...)).Flags {
		got = append(got, names[f.Key])
	}
	require.Equal(t, want, got)
}

func TestDescribe_OrdersLaterAndDependentChanges(t *testing.T) {
	sample := func(key, percent string) fsm.Command {
		return putEnabled(key, "", "off", ruleJSON("r", "on", shareJSON(percent)))
	}
	keys := func(e *Effect) (list []string) {
		for _, f := range e.Flags {
			list = append(list, f.Key)
		}
		return list
	}
	n := newNode(t)
	n.mustApply(putEnabled("a", "", "off"), putF("off"), putEnabled("z", "", "off"))
	e := n.applyAndDescribe(batchOf(sample("a", "45"), valueOfFCommand("on", marchInstant, ""), sample("z", "55")))
	assert.Equal(t, []string{"z", "f", "a"}, keys(e), "a later change counts as 50 %")

	n = newNode(t)
	n.mustApply(putAPI("off"), putEnabled("a", "", "off", ruleJSON("r", "on", negatedJSON(servesJSON("api", "off")))))
	e = n.applyAndDescribe(putAPI("off", ruleJSON("r", "on", keysJSON("u0"))))
	assert.Equal(t, []string{"api", "a"}, keys(e), "a flag changes for no more users than its cause")

	e = n.applyAndDescribe(batchOf(sample("m", "5"), sample("n", "50"), putEnabled("k", "", "off"), putEnabled("z", "", "on")))
	assert.Equal(t, "z", e.Flags[0].Key, "a new flag counts the users who do not get the off variant")
}

func TestDescribe_LimitsSummaryTo2000Bytes(t *testing.T) {
	// longRules returns rules that each add about 400 bytes to a sentence.
	longRules := func(variants, letter string) (rules []string) {
		for i, variant := range strings.Fields(variants) {
			var values string
			for j := range 5 {
				values += fmt.Sprint(10*i+j+10) + strings.Repeat(letter, 58) + " "
			}
			rules = append(rules, ruleJSON(variant, variant, clauseJSON("org", "in", stringsJSON(values))))
		}
		return rules
	}
	n := newNode(t)
	n.mustApply(putF("off"), putEnabled("g", "", "off"))
	rules := longRules("on blue red", "a")
	e := n.applyAndDescribe(batchOf(putF("off", rules...), putEnabled("g", "", "off", rules...)))
	assert.Equal(t, e.Flags[0].Line()+"\nResults change for 1 more flag.", e.Summary)

	n.mustApply(putF("off"))
	e = n.applyAndDescribe(putF("off", longRules("on blue red", "語")...))
	assert.Greater(t, len(e.Flags[0].Sentence), 2000)
	assert.Equal(t, "Results change for 1 flag.", e.Summary)
}

func TestDescribe_NamesSegmentsThatPromotionReplaces(t *testing.T) {
	qa := func(key string) fsm.Command { return putSegmentCommand(`{"key":"qa","include":["` + key + `"]}`) }
	const replaces = "Changes the members of segment `beta`"
	for name, c := range map[string]struct {
		write fsm.Command
		want  string
	}{
		"one key is lost":     {putBeta(includeField("u0 u1")), replaces + ", which loses 1 included key."},
		"two keys are lost":   {putBeta(includeField("u0")), replaces + ", which loses 2 included keys."},
		"a key is added":      {putBeta(includeField("u0 u1 u2 u3")), replaces + "."},
		"two segments":        {batchOf(qa("u1"), putBeta("")), "Changes the members of segments `beta` and `qa`."},
		"a new segment":       {putSegmentWithRule("new", isPro), None},
		"only a description":  {putBeta(`"description":"text",` + includeField("u0 u1 u2")), None},
		"a flag changes also": {batchOf(putBeta(includeField("u0 u1 u2 u3")), putF("on")), "Flag `f`: Everyone gets `on` instead of `off`.\nChanges the members of segment `beta`."},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			write := n.applyAll(putBeta(includeField("u0 u1 u2")), qa("u0"), putF("off"), c.write).WriteEffect
			assert.Equal(t, c.want, Describe(n.store.State(), write, Options{Promoted: true}).Summary)
			assert.Equal(t, c.want, Describe(n.store.State(), write, Options{Request: &fsm.Change{Kind: fsm.ChangePromotion}}).Summary)
			assert.NotContains(t, Describe(n.store.State(), write, Options{}).Summary, "Replaces")
		})
	}
}

func TestOfDeletedEnvironment_CountsFlags(t *testing.T) {
	const note = "Deletes 1 flag: `a`; its users get the caller's default."
	assert.Equal(t, &Effect{Summary: None, Complete: true}, OfDeletedEnvironment(nil))
	assert.Equal(t, &Effect{Summary: note, Notes: []string{note}, Count: 1, Complete: true}, OfDeletedEnvironment([]string{"a"}))
}

func TestUnexamined_IsIncomplete(t *testing.T) {
	assert.False(t, Unexamined().Complete)
	assert.Equal(t, []string{"The effect is partial: the flags were not examined."}, Unexamined().Notes)
}

func TestDescribe_WriteThatHistoryHasLost(t *testing.T) {
	for name, edit := range map[string]func(i int) fsm.Command{
		"of a segment":         func(i int) fsm.Command { return putBeta(includeField(fmt.Sprint("u", i)), segmentsJSON(`"qa"`)) },
		"of a nested segment":  func(i int) fsm.Command { return putSegmentWithRule("qa", keysJSON(fmt.Sprint("u", i))) },
		"of a flag it reaches": func(i int) fsm.Command { return putAPI("off", ruleJSON("r", "on", keysJSON(fmt.Sprint("u", i)))) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putAPI("on"), putSegmentWithRule("qa", servesJSON("api", "on")), putBeta("", segmentsJSON(`"qa"`)), edit(100),
				putF("off"), putFMatching(inBeta))
			revision := n.store.State().Index()
			for i := range 20 {
				n.mustApply(edit(i))
			}
			assert.Equal(t, Unknown, sentenceOf(Describe(n.store.State(), n.devEnv().EffectAt(revision), Options{}), "f"))
		})
	}
}
