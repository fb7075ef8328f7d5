package effect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestTitle_ClaimsOnlyTheEffect(t *testing.T) {
	put := func(fallback string, rules ...string) fsm.Command {
		return putBooleanCommand("f", rulesField(rules...)+`"enabled":true,"default":`+serveJSON(fallback))
	}
	pro, exclusion := ruleJSON("pro", "on", isPro), ruleJSON("de", "off", isGerman)
	long := clauseJSON("plan", "in", stringsJSON(strings.Repeat("a", 50)+" "+strings.Repeat("b", 50)))
	checkEffects(t, (*Effect).Title, []effectCase{
		newCase("everyone", "Release f to everyone", put("off"), put("on")),
		newCase("a target", "Release f to 1 listed user", put("off"), put("off", ruleJSON("r", "on", keysJSON("u0")))),
		newCase("a rule", "Release f to users whose plan is pro", put("off"), put("off", pro)),
		newCase("a percentage", "Release f to 10 % of users", put("off"), putBooleanCommand("f", enabledWithSplit(10))),
		newCase("a lower percentage", "Reduce f to 10 % of users", put("on"), putBooleanCommand("f", enabledWithSplit(10))),
		newCase("an exclusion without effect", "", put("off", pro), put("off", pro, exclusion)),
		newCase("an exclusion behind a rule", "Turn f off for users whose country is de, unless plan is pro",
			put("on", pro), put("on", pro, exclusion)),
		newCase("a long condition", "Change what f serves", putF("off"), putFMatching(long)),
		newCase("a number", "Set f to on for everyone", putF("off"), putF("on")),
	})
}

func TestTitle_IsLimitedOnlyByTheWritesOwnEnd(t *testing.T) {
	const april = "2030-04-01T00:00:00.000Z"
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", enabledServingOff))
	window := putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant, End: april})
	require.Equal(t, "Release f to everyone for a limited time", n.applyAndDescribe(window).Title())

	n = newNode(t)
	n.mustApply(putBooleanCommand("f", enabledServingOn), putBooleanCommand("g", prerequisiteOnF+enabledServingOff),
		putScheduleOfFCommand(model.Schedule{Action: model.ActionDisable, Start: marchInstant}))
	e := n.applyAndDescribe(putBooleanCommand("g", prerequisiteOnF+enabledServingOn))
	require.False(t, e.Rows()[0].End.IsZero(), "the plan of the prerequisite ends the row")
	require.Equal(t, "Release g to everyone", e.Title())
}
