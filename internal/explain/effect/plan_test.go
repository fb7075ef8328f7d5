package effect

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// openRequest opens a change request without a start time, and returns its ID.
func (n *node) openRequest(commands ...fsm.Command) string {
	n.mustApply(fsm.OpenChange{Scope: dev, Title: "now", Commands: commands})
	return n.devEnv().Changes()[0].ID
}

func (n *node) mustScheduleRequest(at time.Time, commands ...fsm.Command) string {
	id, err := n.scheduleRequest(at, commands...)
	require.NoError(n.t, err)
	return id
}

// plan returns the plan of a request at the node's time.
func (n *node) plan(id string) (flags []FlagPlan, complete bool) {
	state, env := n.store.State(), n.devEnv()
	after, err := state.AfterChange(env, id)
	require.NoError(n.t, err)
	request, _ := env.Change(id)
	return Plan(state, env, after, request, n.now)
}

// plannedTimelines returns the stages of a request's only flag, with the variants that a user without attributes gets.
func (n *node) plannedTimelines(id string) (timelines [][]string) {
	flags, complete := n.plan(id)
	require.True(n.t, complete)
	require.Len(n.t, flags, 1)
	variant := func(s *evaluator.Snapshot) string { return s.Evaluate(flags[0].Key, parseUser("{}")).Variant }
	day := func(ms int64) string { return ifTrue(ms != 0, time.UnixMilli(ms).UTC().Format("Jan 2")) }
	for _, timeline := range flags[0].Timelines {
		var stages []string
		for _, s := range timeline {
			text := fmt.Sprintf("%s to %s: %s, %s", cmp.Or(day(s.Start), "now"), cmp.Or(day(s.End), "no end"),
				variant(s.Before), variant(s.After))
			if s.Prior != nil {
				text += "; prior " + variant(s.Prior)
			}
			if s.Final != nil {
				text += "; final " + variant(s.Final)
			}
			stages = append(stages, text)
		}
		timelines = append(timelines, stages)
	}
	return timelines
}

func TestPlan_DividesTimelineIntoStages(t *testing.T) {
	newNodeWithF := func(t *testing.T, commands ...fsm.Command) *node {
		n := newNode(t)
		n.mustApply(putF("off"))
		n.mustApply(commands...)
		return n
	}
	t.Run("each timed step ends a stage", func(t *testing.T) {
		n := newNodeWithF(t, valueOfFCommand("blue", marchDay(2), marchDay(3)))
		assert.Equal(t,
			[][]string{{"now to Mar 1: off, off", "Mar 1 to Mar 2: off, on", "Mar 2 to Mar 3: blue, blue", "Mar 3 to no end: off, on"}},
			n.plannedTimelines(n.mustScheduleRequest(march, putF("on"))))
	})
	t.Run("an overdue step replaces the present", func(t *testing.T) {
		n := newNodeWithF(t, valueOfFCommand("blue", marchDay(1), marchDay(3)))
		n.now = march.AddDate(0, 0, 1)
		assert.Equal(t, [][]string{{"now to Mar 3: blue, blue", "Mar 3 to no end: off, on"}}, n.plannedTimelines(n.openRequest(putF("on"))))
	})
	t.Run("the stage of another request has the prior result", func(t *testing.T) {
		n := newNodeWithF(t)
		n.mustScheduleRequest(march.AddDate(0, 0, 1), fsm.SetEnabled{Scope: dev, Key: "f"})
		assert.Equal(t, [][]string{{"now to Mar 1: off, off", "Mar 1 to Mar 2: off, on", "Mar 2 to no end: off, off; prior on"}},
			n.plannedTimelines(n.mustScheduleRequest(march, putF("on"))))
	})
	t.Run("a recurring run starts a stage and ends none", func(t *testing.T) {
		n := newNodeWithF(t, cronOfFCommand(model.ActionValue, "blue", "0 9 * * *"))
		id := n.openRequest(putF("on"))
		assert.Equal(t, [][]string{{"now to no end: off, on", "Jan 16 to no end: blue, blue"}}, n.plannedTimelines(id))
		flags, _ := n.plan(id)
		assert.Equal(t, "f default 09:00 UTC (every day)", flags[0].Recurrences)
	})
	t.Run("a rollout that waits is promoted in a second timeline", func(t *testing.T) {
		n := newNodeWithF(t)
		const partial = "now to no end: off, off" // a user without a key is not in the percentage
		assert.Equal(t, [][]string{{partial, partial}, {partial, partial, "now to no end: off, on"}},
			n.plannedTimelines(n.openRequest(startRolloutOfFCommand(waitingSteps))))
	})
	t.Run("a newer request of the same time does not hide the result", func(t *testing.T) {
		n := newNodeWithF(t, putBooleanCommand("g", disabledServingOn))
		enable := fsm.SetEnabled{Scope: dev, Key: "g", Enabled: true}
		n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "g", Action: model.ActionDisable, Start: marchDay(2)}})
		older, newer := n.mustScheduleRequest(march, enable), n.mustScheduleRequest(march, enable)
		planned := []string{"now to Mar 1: off, off", "Mar 1 to Mar 2: on, on", "Mar 2 to no end: off, off"}
		assert.Equal(t, [][]string{planned, {"Mar 1 to Mar 2: off, on; final on"}}, n.plannedTimelines(older))
		assert.Equal(t, [][]string{planned}, n.plannedTimelines(newer))
	})
}

// audienceText returns the clauses of an audience, followed by its exceptions.
func audienceText(a Audience) string {
	text := nestedText(a.Clauses, " and ", maxNamed)
	for _, exception := range a.Exceptions {
		text += " except " + nestedText(exception, " and ", maxNamed)
	}
	return text
}

func TestPlan_StatesAudiencesAsClauses(t *testing.T) {
	pro, german := ruleJSON("pro", "on", isPro), ruleJSON("german", "blue", isGerman)
	required, prefixes := requiresField("api", "on"), func(values string) string { return clauseJSON("plan", "starts-with", values) }
	for name, c := range map[string]struct {
		before, after fsm.Command
		want          []string
	}{
		"all users":        {putF("off"), putF("on"), []string{"()"}},
		"the default":      {putF("off", pro, german), putF("red", pro, german), []string{"() except (plan is pro) except (country is de)"}},
		"a uniform result": {putF("off", pro), putF("on", pro), []string{"()"}},
		"listed values":    {putF("off"), putF("off", pro), []string{"(plan is pro)"}},
		"a whole rule":     {putF("off"), putFMatching(isAdult, isPro), []string{"(age is at least 18 and plan is pro)"}},
		"an added clause":  {putFMatching(isPro), putFMatching(isPro, isGerman), []string{"(plan is pro) except (country is de)"}},
		"an earlier rule":  {putF("off", german), putF("off", german, pro), []string{"(plan is pro) except (country is de)"}},
		"a later rule":     {putF("on", pro, german), putF("on", german), []string{"(plan is pro and country is de)"}},
		"a prerequisite": {putEnabled("f", required, "off"), putEnabled("f", required, "off", pro),
			[]string{"(plan is pro and flag api serves on (unless it is killed or disabled))"}},
		"a sample grows":             {putFMatching(shareJSON("10")), putFMatching(shareJSON("20")), nil},
		"users without an attribute": {putF("on=10 off=90"), putF("on=10 off=90 missing=on"), nil},
		"users who no longer match":  {putFMatching(prefixes(`"p","t"`)), putFMatching(prefixes(`"p"`)), nil},
		"a rule without a wording":   {putF("off"), putFMatching(hasPlan), nil},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putAPI("off", ruleJSON("r", "on", isAdult)), c.before)
			flags, complete := n.plan(n.openRequest(c.after))
			require.True(t, complete)
			var got []string
			for _, a := range flags[0].Timelines[0][0].Audiences {
				got = append(got, audienceText(a))
			}
			assert.Equal(t, c.want, got)
		})
	}
}

func TestPlan_IsIncompleteBeyondLimits(t *testing.T) {
	isComplete := func(n *node, commands ...fsm.Command) bool {
		flags, complete := n.plan(n.openRequest(commands...))
		assert.Equal(n.t, complete, flags != nil)
		return complete
	}
	t.Run("flags with rows", func(t *testing.T) {
		n := newNode(t)
		assert.True(t, isComplete(n, putBooleanFlagsBatch(numberKeys(maxListed), enabledServingOn).Commands...))
		assert.False(t, isComplete(n, putBooleanFlagsBatch(numberKeys(maxListed+1), enabledServingOn).Commands...))
	})
	t.Run("rows of one flag", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"))
		var rules []string
		for key := range strings.FieldsSeq(numberKeys(maxRows + 1)) {
			rules = append(rules, coercedRule(key, "1"))
		}
		assert.True(t, isComplete(n, putF("off", rules[:maxRows]...)))
		assert.False(t, isComplete(n, putF("off", rules...)))
	})
	t.Run("examined flags", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"), putBeta(""), putBooleanFlagsBatch(numberKeys(maxExamined+2), rulesField(betaSegmentRule)+enabledServingOn))
		assert.False(t, isComplete(n, putBeta("", isPro)), "the request affects them")
		n.mustScheduleRequest(march, putBeta("", isPro), fsm.SetEnabled{Scope: dev, Key: "f"})
		assert.False(t, isComplete(n, putF("on")), "it reaches a scheduled request that affects them")
	})
}

func TestPlan_IsIncompleteInDeletedEnvironment(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off"), fsm.Kill{Scope: dev, Key: "f"})
	id := n.openRequest(putF("on"))
	env := n.devEnv()
	request, _ := env.Change(id)
	after, err := n.store.State().AfterChange(env, id)
	require.NoError(t, err)
	n.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionCancel},
		fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
	flags, complete := Plan(n.store.State(), env, after, request, today)
	assert.False(t, complete)
	assert.Empty(t, flags)
}
