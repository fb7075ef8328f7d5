package effect

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var endlessFreeze = fsm.Freeze{Scope: dev, Kind: model.FreezeWindow, Reason: "sale"}

// collectedForecast holds the results of ForecastAt.
type collectedForecast struct {
	Flags       []FlagForecast // sorted by key
	Assumptions []string
}

func collectForecast(
	t testing.TB, state *fsm.State, env *fsm.Environment, key string, user *evaluator.Context, now, at time.Time,
) (out collectedForecast) {
	q := ForecastQuery{Key: key, User: user, Now: now, At: at, Reserve: func(int) error { return nil }}
	assumptions, err := ForecastAt(t.Context(), state, env, q, func(f FlagForecast) error {
		out.Flags = append(out.Flags, f)
		return nil
	})
	require.NoError(t, err)
	slices.SortFunc(out.Flags, func(a, b FlagForecast) int { return strings.Compare(a.Key, b.Key) })
	out.Assumptions = assumptions
	return out
}

func (n *node) forecast(key string, at time.Time) collectedForecast {
	return collectForecast(n.t, n.store.State(), n.devEnv(), key, parseUser("{}"), today, at)
}

func TestForecastAt_ListsAssumptions(t *testing.T) {
	const passes = " passes its checks, and its steps take their planned time."
	timed, onInMarch := startRolloutOfFCommand(timedSteps), valueOfFCommand("on", marchInstant, "")
	april := march.AddDate(0, 1, 0)
	for name, c := range map[string]struct {
		requested fsm.Command // by a request that is scheduled for March
		commands  []fsm.Command
		at        time.Time
		variant   string
		want      []string // %s is the ID of the request, or else of the rollout
	}{
		"nothing is pending":    {nil, nil, april, "off", nil},
		"a schedule is certain": {nil, []fsm.Command{onInMarch}, march, "on", nil},
		"before a schedule":     {nil, []fsm.Command{onInMarch}, march.Add(-time.Millisecond), "off", nil},
		"a frozen schedule": {nil, []fsm.Command{onInMarch, endlessFreeze}, april, "off",
			[]string{"A freeze still holds schedule `s4`."}},
		"within a rollout's step": {nil, []fsm.Command{timed}, today.Add(time.Minute), "off", []string{"Rollout `%s`" + passes}},
		"before a rollout ends":   {nil, []fsm.Command{timed}, today.Add(119 * time.Minute), "off", []string{"Rollout `%s`" + passes}},
		"a rollout has completed": {nil, []fsm.Command{timed}, today.Add(2 * time.Hour), "on", []string{"Rollout `%s`" + passes}},
		"a frozen rollout":        {nil, []fsm.Command{timed, endlessFreeze}, april, "off", []string{"A freeze still holds rollout `%s`."}},
		"an experiment":           {nil, startExperimentOfFCommands(), april, "off", []string{"Experiment `test` stays as it is."}},
		"before a request":        {putF("on"), nil, march.Add(-time.Millisecond), "off", nil},
		"a request":               {putF("on"), nil, march, "on", []string{"Change request `%s` is applied as scheduled."}},
		"a frozen request": {putF("on"), []fsm.Command{endlessFreeze}, april, "off",
			[]string{"A freeze still holds change request `%s`."}},
		"a request with a conflict": {putF("on"), []fsm.Command{putF("blue")}, april, "blue",
			[]string{"Change request `%s` is not applied, because it is blocked."}},
		"a rollout that waits": {nil, []fsm.Command{startRolloutOfFCommand(waitingSteps)}, april, "off",
			[]string{"Rollout `%s` still waits for an operator or a gate, at step 2."}},
		"a request starts a rollout": {timed, nil, march.Add(time.Minute), "off", []string{"Change request `%s` is applied as scheduled.",
			"The rollout of change request `%s`" + passes, "The rollout of change request `%s` " + unknownBuckets}},
	} {
		t.Run(name, func(t *testing.T) {
			n, id := newNode(t), ""
			n.mustApply(putF("off"))
			if c.requested != nil {
				var err error
				id, err = n.scheduleRequest(march, c.requested)
				require.NoError(t, err)
			}
			n.mustApply(c.commands...)
			if len(n.devEnv().Freezes()) == 0 {
				n.runUntil(today)
			}
			if live := n.devEnv().LiveRollouts(); len(live) > 0 {
				id = live[0].ID
			}
			want := []string{"Nothing else is written."}
			for _, assumption := range c.want {
				want = append(want, strings.ReplaceAll(assumption, "%s", id))
			}
			forecast := n.forecast("f", c.at)
			assert.ElementsMatch(t, want, forecast.Assumptions)
			assert.Equal(t, c.variant, forecast.Flags[0].Snapshot.Evaluate("f", parseUser("{}")).Variant)
		})
	}
}

func TestForecastAt_NamesChangeOfVariantOrValue(t *testing.T) {
	config := putFlagCommand(`{"key":"f","kind":"config","type":"number","value":30}`)
	setValue := func(value float64) fsm.Command {
		return putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Value: new(evaluator.Number(value)), Start: marchInstant})
	}
	for name, c := range map[string]struct {
		commands []fsm.Command
		want     string
	}{
		"another value":                       {[]fsm.Command{config, setValue(60)}, "schedule/s4"},
		"the same value":                      {[]fsm.Command{config, setValue(30)}, ""},
		"another variant with the same value": {[]fsm.Command{putF("blue"), valueOfFCommand("navy", marchInstant, "")}, "schedule/s4"},
		"a later schedule keeps the result": {[]fsm.Command{putF("off"), valueOfFCommand("on", marchInstant, ""),
			valueOfFCommand("on", marchDay(2), "")}, "schedule/s4"},
	} {
		n, got := newNode(t), ""
		n.mustApply(c.commands...)
		if u := n.forecast("f", march.AddDate(0, 1, 0)).Flags[0].DecidedBy; u != nil {
			got = u.Cause
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestForecastAt_CoversFlagsThatRequestsCreate(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off"))
	id, err := n.scheduleRequest(march, putBeta("", isPro), putAPI("on", ruleJSON("r", "blue", inBeta)))
	require.NoError(t, err)
	flags := n.forecast("", march).Flags
	require.Len(t, flags, 2)
	assert.Equal(t, []string{"api", "f"}, []string{flags[0].Key, flags[1].Key})
	assert.Equal(t, "blue", flags[0].Snapshot.Evaluate("api", parseUser(`{"plan":"pro"}`)).Variant)
	assert.Equal(t, "change/"+id, flags[0].DecidedBy.Cause)
	assert.Nil(t, flags[1].DecidedBy)
}

func TestForecastAt_RecurringScheduleStopsAtItsEnd(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off"), cronOfFCommand(model.ActionValue, "blue", "0 17 * * *"),
		putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: "on", Cron: "0 4 * * *", End: marchInstant}))
	for at, want := range map[time.Time]string{
		march.Add(-time.Minute): "on", march: "off", march.AddDate(0, 0, 1): "blue", march.AddDate(1, 0, 0): "blue",
	} {
		snapshot := n.forecast("f", at).Flags[0].Snapshot
		require.NotNil(t, snapshot, at)
		assert.Equal(t, want, snapshot.Evaluate("f", parseUser("{}")).Variant, at)
	}
}

func TestForecastAt_AnalysisTakesItsPlannedTime(t *testing.T) {
	plan := &model.Plan{}
	require.NoError(t, evaluator.Decode([]byte(`{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"analysis":
		{"metrics":[{"name":"errors","failureCondition":"result > 1","scope":"global","web":{"url":"http://metrics.invalid"},
		"interval":"10m","count":4}]}}]}`), plan))
	n := newNode(t)
	n.mustApply(putF("off"), fsm.StartRollout{Scope: dev, Plan: plan})
	for minutes, want := range map[time.Duration]string{29: "off", 30: "on"} {
		snapshot := n.forecast("f", today.Add(minutes*time.Minute)).Flags[0].Snapshot
		assert.Equal(t, want, snapshot.Evaluate("f", parseUser("{}")).Variant, "after %d minutes", minutes)
	}
}

// The clock of a rollout runs only while its prerequisite is enabled, which is for eight hours a day.
func TestForecastAt_RecurringSchedulesHideRollout(t *testing.T) {
	n := newNode(t)
	n.mustApply(putAPI("on"), putEnabled("f", requiresField("api", "on"), "off"),
		scheduleOfAPICommand(model.Schedule{Action: model.ActionEnable, Cron: "0 9 * * *"}),
		scheduleOfAPICommand(model.Schedule{Action: model.ActionDisable, Cron: "0 17 * * *"}),
		startRolloutOfFCommand(`"steps":[{"setWeight":10},{"hold":"30h"}]`))
	start := n.store.State()
	env := n.devEnv()
	var served []string
	for hour := range 5 * 24 {
		at := today.Add(time.Duration(hour) * time.Hour)
		if n.runUntil(at); at.Hour() == 16 {
			user := parseUser("{}")
			served = append(served, n.devEnv().Snapshot().Evaluate("f", user).Variant)
			forecast := collectForecast(t, start, env, "f", user, today, at).Flags[0]
			assert.Equal(t, served[len(served)-1], forecast.Snapshot.Evaluate("f", user).Variant, at)
		}
	}
	assert.Equal(t, []string{"off", "off", "off", "off", "on"}, served)
}

func TestTimeline_IsIncompleteInDeletedEnvironment(t *testing.T) {
	n := newNode(t)
	write := n.applyAll(putF("off"), fsm.Kill{Scope: dev, Key: "f"}, putF("on"))
	env := n.devEnv()
	n.mustApply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
	state := n.store.State()
	assert.Equal(t, collectedForecast{Flags: []FlagForecast{{Key: "f"}}, Assumptions: []string{"Nothing else is written."}},
		collectForecast(t, state, env, "f", parseUser("{}"), today, march))
	assert.False(t, OutlookOf(state, env, "f", today).Complete)
	assert.Equal(t, partialTimeline, Describe(state, write.WriteEffect, Options{Now: today}).Summary)
}

func TestStatus_ReflectsOverrides(t *testing.T) {
	kill := fsm.Kill{Scope: dev, Key: "f"}
	for _, c := range []effectCase{
		newCase("enabled", "on", putF("off")),
		newCase("disabled", "off", putBooleanCommand("f", disabledServingOn)),
		newCase("enabled by a schedule", "on", putBooleanCommand("f", disabledServingOn), enableFInMarchCommand()),
		newCase("a config", "on", putFlagCommand(`{"key":"f","kind":"config","type":"number","value":30}`)),
		newCase("killed", "killed", putF("on"), kill),
		newCase("archived", "archived", putEnabled("f", `"archived":true,`, "on")),
	} {
		n := newNode(t)
		n.mustApply(c.commands...)
		n.runUntil(march)
		state := fsm.EffectBetween(n.devEnv(), n.devEnv()).After.Flag("f")
		assert.Equal(t, c.want, Status(state.Definition, state.Overrides), c.name)
	}
}

func TestOutlookOf_NamesOnlyVariant(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("on"), putAPI("off", ruleJSON("r", "on", isPro)))
	assert.Equal(t, Outlook{Serves: "Everyone gets `on`.", OnlyVariant: "on", Complete: true},
		OutlookOf(n.store.State(), n.devEnv(), "f", today))
	assert.Equal(t, Outlook{Serves: proUsers + " get `on`. Users who match no rule get `off`.", Complete: true},
		OutlookOf(n.store.State(), n.devEnv(), "api", today))
	n.mustApply(putEnabled("f", `"archived":true,`, "on"))
	assert.Equal(t, Outlook{Serves: "Everyone gets the caller's default.", Complete: true},
		OutlookOf(n.store.State(), n.devEnv(), "f", today))
}

func TestOutlookOf_NamesTimeOrCondition(t *testing.T) {
	const on, off = "Everyone gets `on`.", "Everyone gets `off`."
	follower := putEnabled("f", requiresField("api", "on"), "on")
	onInMarch := valueOfFCommand("on", marchInstant, "")
	apiInMarch := scheduleOfAPICommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant})
	for _, c := range []effectCase{
		newCase("a schedule that changes nothing", "", putF("on"), onInMarch),
		newCase("a frozen schedule", "if the freeze has ended, and not before 1 March, 05:00 UTC, schedule/s4: "+on,
			putF("off"), onInMarch, endlessFreeze),
		newCase("a waiting rollout", "if the rollout is promoted, rollout/ID: "+on, putF("off"), startRolloutOfFCommand(waitingSteps)),
		newCase("a killed prerequisite", "if the kill of `api` has ended, kill of `api`: "+on, putAPI("on"), follower,
			fsm.Kill{Scope: dev, Key: "api"}),
		newCase("a recurring schedule", "Jan 16 09:00 0 9 * * *, schedule/s4: "+on, putF("off"),
			cronOfFCommand(model.ActionValue, "on", "0 9 * * *")),
		newCase("the flag's own schedule is named before that of its prerequisite", "Mar 1 05:00, schedule/s5: Everyone gets `blue`.",
			putEnabled("g", "", "off"), putEnabled("f", requiresField("g", "on"), "on"), valueOfFCommand("blue", marchInstant, ""),
			fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "g", Action: model.ActionValue, Variant: "on",
				Start: marchInstant}}),
		newCase("a schedule of a prerequisite", "Mar 1 05:00, schedule/s5 of `api`: "+on, putAPI("off"), follower, apiInMarch),
		newCase("levels that repeat", "Mar 1 05:00, schedule/default: "+on+"\nMar 2 05:00, schedule/default: "+off+
			"\nMar 3 05:00, schedule/default: "+on,
			putF("off"), alternatingLevelsCommand(3)),
	} {
		n := newNode(t)
		n.applyAll(c.commands...)
		var lines []string
		for _, u := range OutlookOf(n.store.State(), n.devEnv(), "f", today).Upcoming {
			when := choose(u.At.IsZero(), u.Condition, strings.TrimSpace(u.At.UTC().Format("Jan 2 15:04 ")+u.Cron))
			cause := choose(strings.HasPrefix(u.Cause, "rollout/"), "rollout/ID", u.Cause)
			lines = append(lines, fmt.Sprintf("%s, %s%s: %s", when, cause, ofFlag(u.CauseFlag, "f"), u.Serves))
		}
		assert.Equal(t, c.want, strings.Join(lines, "\n"), c.name)
	}
}

// alternatingLevelsCommand schedules flag f to serve on to all users on the odd days of March, and to no users on the even days.
func alternatingLevelsCommand(days int) fsm.Command {
	s := model.Schedule{Variant: "on", Base: "off"}
	for day := 1; day <= days; day++ {
		s.Levels = append(s.Levels, model.Level{At: marchDay(day), Weight: day % 2 * weightSum})
	}
	return putScheduleOfFCommand(s)
}

func TestOutlookOf_ListsUpTo20Changes(t *testing.T) {
	for days, isComplete := range map[int]bool{20: true, 21: false} {
		n := newNode(t)
		n.mustApply(putF("off"), alternatingLevelsCommand(days))
		o := OutlookOf(n.store.State(), n.devEnv(), "f", today)
		assert.Len(t, o.Upcoming, 20)
		assert.Equal(t, isComplete, o.Complete, "%d changes", days)
	}
}

// requireForecast requires that flag f is forecast to serve a variant at a time, and that it serves the variant once that time has come.
func (n *node) requireForecast(want string, at time.Time) {
	n.t.Helper()
	user := parseUser(`{"targetingKey":"u0"}`)
	forecast := n.forecast("f", at).Flags[0].Snapshot
	require.NotNil(n.t, forecast)
	require.Equal(n.t, want, forecast.Evaluate("f", user).Variant, "the forecast")
	n.runUntil(at)
	require.Equal(n.t, want, n.devEnv().Snapshot().Evaluate("f", user).Variant, "the result")
}

func TestForecastAt_FollowsIndirectCauses(t *testing.T) {
	request := func(n *node, at time.Time, c fsm.Command) {
		_, err := n.scheduleRequest(at, c)
		require.NoError(n.t, err)
	}
	t.Run("a request edits a segment", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putBeta(""), putFMatching(inBeta))
		request(n, march, putBeta(includeField("u0")))
		require.Len(t, OutlookOf(n.store.State(), n.devEnv(), "f", today).Upcoming, 1)
		n.requireForecast("on", march)
	})
	t.Run("a request edits a flag behind a segment", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putAPI("off"), putBeta("", servesJSON("api", "on")), putFMatching(inBeta))
		request(n, march, putAPI("on"))
		n.requireForecast("on", march)
	})
	t.Run("a request edits the segment of a later ring", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putBeta(includeField("u1")), putF("off"), ringRolloutOfFCommand(`{"hold":"1h"},{"setRing":"staff"},{"hold":{}}`))
		request(n, march, putBeta(includeField("u0")))
		n.requireForecast("on", march)
	})
	t.Run("requests for one time run in the order of their creation", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"))
		for _, variant := range []string{"on", "blue", "navy", "red", "bare"} {
			request(n, march, putF(variant))
		}
		n.requireForecast("bare", march)
	})
	t.Run("a request that adds a dependent resets a later one", func(t *testing.T) {
		n := newNode(t)
		n.requireOneApproval()
		n.mustApply(putF("off"), putEnabled("g", "", "on"))
		request(n, march, putF("on"))
		request(n, march.Add(-time.Hour), putEnabled("g", requiresField("f", "on"), "on"))
		n.requireForecast("off", march)
	})
	t.Run("a schedule is due with the last step of a rollout", func(t *testing.T) {
		n, end := newNode(t), today.Add(time.Hour)
		n.mustApply(putAPI("off"), putEnabled("f", requiresField("api", "off blue"), "red"),
			startRolloutOfFCommand(`"steps":[{"setWeight":0},{"hold":"1h"}]`),
			scheduleOfAPICommand(model.Schedule{Action: model.ActionValue, Variant: "blue", Start: model.Instant(end.UnixMilli())}))
		n.runUntil(today)
		n.requireForecast("on", end)
	})
}

func TestForecastAt_IgnoresScheduleWithoutRuns(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off"), cronOfFCommand(model.ActionValue, "on", "0 9 30 2 *"))
	forecast := n.forecast("f", march.AddDate(1, 0, 0)).Flags[0].Snapshot
	require.NotNil(t, forecast)
	assert.Equal(t, "off", forecast.Evaluate("f", parseUser(`{"targetingKey":"u0"}`)).Variant)
}
