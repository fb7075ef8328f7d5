package effect

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// layoutText returns the layout of the last command's effect without backticks, with a bar between the cells of a table.
func layoutText(t *testing.T, format Format, commands ...fsm.Command) string {
	t.Helper()
	n := newNode(t)
	write := n.applyAll(commands...)
	e := Describe(n.store.State(), write.WriteEffect, Options{Now: today})
	claimChecker{t, e.Summary, tableContexts(), write.before.Snapshot(), n.devEnv().Snapshot()}.checkPresent(e, write.WriteEffect, "f")
	format.Now = today
	l := format.Arrange(e.Rows(), e.Notes).Plain()
	var lines []string
	for _, row := range l.Table {
		lines = append(lines, strings.Join(row, " | "))
	}
	return strings.Join(append(lines, l.Lines...), "\n")
}

func TestArrange_SeveralRowsAreTable(t *testing.T) {
	beta, pro, german := ruleJSON("beta", "on", inBeta), ruleJSON("pro", "on", isPro), ruleJSON("german", "off", isGerman)
	assert.Equal(t, `Flag | Who | Before | After
f | u0 | on | off, unless plan is pro
search | u0 | on | off
Also affects one-click, which requires f.`, layoutText(t, Format{}, putBeta(includeField("u0 u1")), putF("off", beta, pro),
		putEnabled("search", "", "off", german, beta, ruleJSON("x", "off", isAdult)), putEnabled("search", "", "off", beta),
		putEnabled("one-click", requiresField("f", "on"), "on"), fsm.EditMembers{Scope: dev, Key: "beta", Remove: []string{"u0"}}))

	disabled := putBooleanCommand("f", rulesField(beta)+`"default":`+splitJSON(10, ""))
	window := putScheduleOfFCommand(model.Schedule{Action: model.ActionEnable, Start: marchInstant, End: marchDay(5)})
	assert.Equal(t, `When | Who | Before | After
from 1 March, 14:00 +09:00 until 5 March, 14:00 +09:00 | in segment beta | off | on
from 1 March, 14:00 +09:00 until 5 March, 14:00 +09:00 | users who match no rule | off | 10 % on`,
		layoutText(t, Format{Zone: time.FixedZone("", 9*3600)}, putBeta(includeField("u0")), disabled, window))

	assert.Equal(t, `Who | Before | After
10 % of users whose plan is pro | no flag | on
users who match no rule | no flag | off`, layoutText(t, Format{}, putFMatching(isPro, shareJSON("10"))))
}

func TestArrange_OnlyWideLayoutHasDetails(t *testing.T) {
	commands := []fsm.Command{
		putF("off", ruleJSON("team", "blue", isTeam), ruleJSON("adults", "red", isAdult)), putEnabled("g", requiresField("f", "on"), "on"),
		putF("off", ruleJSON("team", "blue", isTeam), ruleJSON("adults", "red", isAdult), ruleJSON("pro", "on=10 off=90", isPro)),
	}
	assert.Equal(t, "10 % of users whose plan is pro get on (before: 0 %), unless age is at least 18.\nAlso affects g, which requires f.",
		layoutText(t, Format{}, commands...))
	wide := layoutText(t, Format{Wide: true}, commands...)
	assert.Contains(t, wide, "f | plan is pro | off | 10 % on, unless age is at least 18 | If age is at least 18: red. "+
		"Users without targetingKey get off. Users whose plan is a list can also match through its other elements.\ng | ")

	assert.Equal(t, "10 % of all users get on (before: 0 %).\nUsers without targetingKey get the caller's default.",
		layoutText(t, Format{Wide: true}, putF("off"), putF("on=10 off=90")), "the details of a single row follow its sentence")
}

func TestArrange_CountsOmittedRows(t *testing.T) {
	assert.Equal(
		t,
		"Flag f: Users whose plan is pro get on instead of off.\nThe effect has 1 more row.",
		layoutText(t, Format{MaxRows: 1, NamesFlag: true}, putF("off"),
			putF("off", ruleJSON("a", "on", isPro), ruleJSON("b", "on", isAdult))),
	)
}

func TestDescribe_IsPartialBeyondTheLimitOfRows(t *testing.T) {
	for count, isComplete := range map[int]bool{maxRows: true, maxRows + 1: false} {
		var rules []string
		for key := range strings.FieldsSeq(numberKeys(count)) {
			rules = append(rules, coercedRule(key, "1"))
		}
		n := newNode(t)
		n.mustApply(putF("off"))
		e := n.applyAndDescribe(putF("off", rules...))
		require.Len(t, e.Rows(), maxRows)
		require.Equal(t, isComplete, e.Complete)
		require.Equal(t, !isComplete, strings.HasSuffix(e.Summary, partialRows))
		require.Equal(t, ifTrue(!isComplete, partialRows), strings.Join(Format{MaxRows: 2}.Arrange(e.Rows(), e.Notes).Lines[1:], ""))
	}
}

func TestDescribe_ShadowedRule(t *testing.T) {
	half := ruleJSON("pro", "on=50 off=50", isPro)
	same, narrower := ruleJSON("pro-2", "on=5 off=95", isPro), ruleJSON("pro-2", "on=5 off=95", isGerman, isPro)
	checkSummaries(t,
		newCase("the same condition after a split", None, putF("off", half), putF("off", half, same)),
		newCase("a narrower condition after a split", None, putF("off", half), putF("off", half, narrower)),
		newCase("a narrower condition after a constant", None,
			putF("off", ruleJSON("pro", "on", isPro)), putF("off", ruleJSON("pro", "on", isPro), narrower)),
		newCase("the first rule is removed", "Users whose `plan` is `pro` get the split 5 % `on`, 95 % `off` "+
			"(before: 50 % `on`); users are assigned anew.",
			putF("off", half, same), putF("off", same)),
		newCase("a constant serves the users whom the split passes on",
			"Users whose `plan` is `pro` and who have no `targetingKey` get `blue` instead of `off`.",
			putF("off", half), putF("off", half, ruleJSON("pro-2", "blue", isPro))),
	)
}

func TestDescribe_LaterRowsStateOnlyWhatBeginsThen(t *testing.T) {
	setUp := func(first, launch fsm.Command) *node {
		n := newNode(t)
		n.mustApply(first)
		_, err := n.scheduleRequest(march, launch)
		require.NoError(t, err)
		return n
	}
	n := setUp(putBooleanCommand("f", disabledServingOn), fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true})
	assert.Equal(t, fromMarch+": everyone gets `off` instead of `on`. Change request `later` will not run.",
		n.applyAndDescribe(fsm.Kill{Scope: dev, Key: "f"}).Summary, "the kill turns the flag off, and the request does not")

	n = setUp(putF("off"), putF("off", ruleJSON("r", "on", keysJSON("x"))))
	assert.Equal(
		t,
		"The user whose `targetingKey` is `y` gets `on` instead of `off`. "+fromMarch+": the user whose `targetingKey` is `x` gets `off` instead of `on`. Change request `later` will not run.",
		n.applyAndDescribe(putF("off", ruleJSON("r", "on", keysJSON("y")))).Summary,
	)
}
