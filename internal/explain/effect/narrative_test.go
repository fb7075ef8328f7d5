package effect

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const fromMarch = "From 1 March, 05:00 UTC"

// marchDay returns 05:00 UTC on a day of March.
func marchDay(day int) string { return model.Instant(march.AddDate(0, 0, day-1).UnixMilli()) }

func valueOfFCommand(variant, start, end string) fsm.Command {
	return putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: variant, Start: start, End: end})
}

func scheduleOfAPICommand(s model.Schedule) fsm.Command {
	s.Flag = "api"
	return fsm.PutSchedule{Scope: dev, Schedule: &s}
}

func rolloutOfAPICommand(fields string) fsm.Command {
	c := startRolloutOfFCommand(fields).(fsm.StartRollout)
	c.Plan.Flag = "api"
	return c
}

func ringRolloutOfFCommand(steps string) fsm.Command {
	return startRolloutOfFCommand(`"strategy":"rings","rings":[{"name":"staff","segments":["beta"]}],"steps":[` + steps + `]`)
}

// startExperimentOfFCommands starts the experiment test, which splits the default of flag f between off and on.
func startExperimentOfFCommands() []fsm.Command {
	return []fsm.Command{
		fsm.PutMetric{Scope: dev,
			Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "sales", Good: model.GoodUp, Window: 60_000}},
		fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{Key: "test", Flag: "f", Metric: "sales",
			Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}}},
		fsm.TransitionExperiment{Scope: dev, Key: "test", Action: model.ExperimentStart},
	}
}

const (
	timedSteps   = `"steps":[{"setWeight":10},{"hold":"1h"},{"setWeight":50},{"hold":"1h"}]`
	waitingSteps = `"steps":[{"setWeight":10},{"hold":{}}]`
)

func TestDescribe_LaterStagesOfSchedules(t *testing.T) {
	levels := func(count int) fsm.Command {
		s := model.Schedule{Variant: "on", Base: "off"}
		for i := 1; i <= count; i++ {
			s.Levels = append(s.Levels, model.Level{At: marchDay(i), Weight: 10_000 * i})
		}
		return putScheduleOfFCommand(s)
	}
	level := func(day int) string {
		return fmt.Sprintf("From %d March, 05:00 UTC: %[1]d0 %% of all users get `on` (before: 0 %%).", day)
	}
	off, window := putF("off"), valueOfFCommand("on", marchInstant, marchDay(5))
	drop := fsm.DropSchedule{Scope: dev, Flag: "f", ID: "s4"}
	pro := ruleJSON("pro", "blue", isPro)
	follower := putEnabled("f", requiresField("api", "on"), "on")
	daily := func(variant, hour string) fsm.Command {
		return cronOfFCommand(model.ActionValue, variant, "0 "+hour+" * * *")
	}
	checkSentences(
		t,
		newCase("two stages", level(1)+" "+level(2), off, levels(2)),
		newCase("a time with seconds", "From 1 March, 05:00:30 UTC: everyone gets `on` instead of `off`.",
			off, valueOfFCommand("on", "2030-03-01T05:00:30.000Z", "")),
		newCase("a window on a flag with rules",
			"From 1 March, 05:00 UTC until 5 March, 05:00 UTC: users who match no rule get `on` instead of `off`.",
			putF("off", pro), window),
		newCase("a schedule ends the difference",
			"Until 1 March, 05:00 UTC: everyone gets `on` instead of `off`.",
			off, valueOfFCommand("blue", marchInstant, ""), putF("on")),
		newCase(
			"a window interrupts the difference",
			"Until 1 March, 05:00 UTC: everyone gets `on` instead of `off`. "+
				"From 5 March, 05:00 UTC: everyone gets `on` instead of `off`.",
			off,
			valueOfFCommand("blue", marchInstant, marchDay(5)),
			putF("on"),
		),
		newCase("a schedule leaves the difference as it is", "Users whose `plan` is `pro` get `blue` instead of `off`.",
			off, valueOfFCommand("off", marchInstant, ""), putF("off", pro)),
		newCase("a deleted window no longer ends", turnsOn,
			off, window, batchOf(drop, putF("on"))),
		newCase("a new schedule acts as a deleted window would have ended", turnsOn,
			off, window, batchOf(drop, putF("on"), valueOfFCommand("on", marchDay(5), ""))),
		newCase("a recurring schedule ends the difference",
			"Until the next run at 09:00 UTC (every day): everyone gets `on` instead of `off`.",
			off, daily("blue", "9"), putF("on")),
		newCase("two recurring schedules end the difference once",
			"Until the next run at 17:00 UTC (every day): everyone gets `on` instead of `off`.",
			off, daily("blue", "9"), daily("red", "17"), putF("on")),
		newCase("a recurring schedule in a time zone",
			"After each run at 09:00 Europe/Berlin (every day): everyone gets `on` instead of `off`.",
			off, putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: "on", Cron: "0 9 * * *", Zone: "Europe/Berlin"})),
		newCase("recurring schedules on two parts",
			"From 16 January, 09:00 UTC, after a run at 09:00 UTC (every day): everyone gets `on` instead of `off`.",
			off, cronOfFCommand(model.ActionEnable, "", "0 17 * * *"), daily("on", "9")),
		newCase("a schedule of a prerequisite is deleted",
			"From 1 March, 05:00 UTC: everyone gets `off` instead of `on`.",
			putAPI("off"), scheduleOfAPICommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant}), follower,
			fsm.DropSchedule{Scope: dev, Flag: "api", ID: "s4"}),
		newCase("business hours interrupt the difference",
			"Until the next run at 17:00 UTC (every day): everyone gets `on` instead of `off`. "+
				"After each run at 09:00 UTC (every day): everyone gets `on` instead of `off`.",
			off, cronOfFCommand(model.ActionEnable, "", "0 9 * * *"), cronOfFCommand(model.ActionDisable, "", "0 17 * * *"), putF("on")),
		newCase("only the first of two interruptions is named",
			"Until the next run at 17:00 UTC (every day): everyone gets `on` instead of `off`. "+
				"After each run at 18:00 UTC (every day): everyone gets `on` instead of `off`.",
			off, cronOfFCommand(model.ActionDisable, "", "0 17 * * *"), cronOfFCommand(model.ActionEnable, "", "0 18 * * *"),
			cronOfFCommand(model.ActionDisable, "", "0 19 * * *"), putF("on")),
		newCase("recurring schedules alternate between two differences", "Users whose `plan` is `pro` get `blue` instead of `off`.",
			off, daily("off", "9"), daily("on", "17"), putF("off", pro)),
		newCase("a recurring schedule replaces a one-time schedule",
			"From 1 March, 05:00 UTC, until the next run at 09:00 UTC (every day): everyone gets `blue` instead of `on`.",
			off, daily("on", "9"), valueOfFCommand("blue", marchInstant, "")),
		newCase("recurring schedules take turns on two parts",
			partialTimeline, putF("off", pro), daily("off", "9"), daily("on", "17"), cronOfFCommand(model.ActionEnable, "", "0 8 * * *"),
			cronOfFCommand(model.ActionDisable, "", "0 20 * * 5"), putF("off", ruleJSON("renamed", "blue", isPro))),
		newCase("a segment begins to refer to a flag with a schedule", "From 1 March, 05:00 UTC: everyone gets `on` instead of `off`.",
			putAPI("off"), scheduleOfAPICommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant}),
			putBeta(""), putFMatching(inBeta), putBeta("", servesJSON("api", "on"))),
	)
}

func TestDescribe_PrefersSingleRunToRecurringRunOfSameTime(t *testing.T) {
	daily, onInMarch := cronOfFCommand(model.ActionEnable, "", "0 5 * * *"), valueOfFCommand("on", marchInstant, "")
	const want = fromMarch + ": everyone gets `on` instead of `off`."
	checkSummaries(t,
		newCase("a schedule of the same flag", want, putF("off"), daily, onInMarch),
		newCase("a schedule of a prerequisite", want, putAPI("on"), putEnabled("f", requiresField("api", "on"), "off"),
			scheduleOfAPICommand(model.Schedule{Action: model.ActionEnable, Cron: "0 5 * * *"}), onInMarch),
	)
}

func TestDescribe_LaterStagesOfRollouts(t *testing.T) {
	off, beta, addMember := putF("off"), putBeta(includeField("u0")), fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"u1"}}
	const ringAdded = "Once the rollout has added ring `staff`: the user whose `targetingKey` is `u1` gets `on` instead of `off`."
	follower := func(fallback string) fsm.Command { return putEnabled("f", requiresField("api", "on"), fallback) }
	checkSentences(
		t,
		newCase("a ring after a wait for an operator",
			"Once the rollout has added ring `staff`: the user whose `targetingKey` is `u1` gets `on` instead of `off`.",
			beta, off, ringRolloutOfFCommand(`{"hold":{}},{"setRing":"staff"},{"hold":"1h"}`), addMember),
		newCase(
			"a window during the rollout",
			"Until 1 March, 05:00 UTC, once the rollout has added ring `staff`: the user whose `targetingKey` is `u1` gets `on` instead of `off`. "+
				"From 5 March, 05:00 UTC: the user whose `targetingKey` is `u1` gets `on` instead of `off`.",
			beta,
			off,
			putScheduleOfFCommand(model.Schedule{Action: model.ActionDisable, Start: marchInstant, End: marchDay(5)}),
			ringRolloutOfFCommand(`{"hold":"1h"},{"setRing":"staff"},{"hold":"2000h"}`),
			addMember,
		),
		newCase("a rollout that begins with a hold", "When the rollout completes: everyone gets `on` instead of `off`.",
			off, startRolloutOfFCommand(`"steps":[{"hold":"1h"},{"setWeight":10},{"hold":"1h"}]`)),
		newCase("a rollout of a prerequisite reveals the edit",
			"When the rollout of `api` completes: everyone gets `blue` instead of `on`.",
			putAPI("off"), follower("on"), rolloutOfAPICommand(`"steps":[{"hold":"1h"},{"setWeight":10},{"hold":"1h"}]`),
			follower("blue")),
		newCase("a waiting rollout of a prerequisite reveals the edit",
			"When the rollout of `api` completes: everyone gets `blue` instead of `on`.",
			putAPI("off"), follower("on"), rolloutOfAPICommand(`"steps":[{"hold":{}},{"setWeight":10},{"hold":"1h"}]`), follower("blue")),
		newCase(
			"a rollout of a prerequisite at full weight hides the edit from all users",
			"If the rollout of `api` is aborted: everyone gets `blue` instead of `on`.",
			putAPI("off"),
			putEnabled("f", requiresField("api", "off"), "on"),
			rolloutOfAPICommand(`"steps":[{"setWeight":100},{"hold":"1h"}]`),
			putEnabled("f", requiresField("api", "off"), "blue"),
		),
		newCase("a ring after a change for tokens",
			"Client tokens now get the flag. "+ringAdded, beta, off,
			ringRolloutOfFCommand(`{"hold":"1h"},{"setRing":"staff"},{"hold":"1h"}`),
			batchOf(addMember, putEnabled("f", `"clientVisible":true,`, "off"))),
		newCase(
			"a rollout reveals the edit, and then waits",
			"At a later step of the rollout of `api`: everyone gets `blue` instead of `on`, unless prerequisite `api` fails. "+
				"When the rollout of `api` completes: everyone gets `blue` instead of `on`.",
			putAPI("off"),
			follower("on"),
			rolloutOfAPICommand(`"steps":[{"hold":"1h"},{"setWeight":10},{"hold":{}}]`),
			follower("blue"),
		),
		newCase("a frozen rollout reveals the edit",
			"When the rollout of `api` completes, if the freeze has ended: everyone gets `blue` instead of `on`.",
			putAPI("off"), follower("on"), rolloutOfAPICommand(`"steps":[{"hold":"1h"},{"setWeight":10},{"hold":"1h"}]`), endlessFreeze,
			follower("blue")),
	)
}

func TestDescribe_TransitionsOfRollout(t *testing.T) {
	for name, c := range map[string]struct {
		steps  string
		action model.RolloutAction
		want   string
	}{
		"an abort":         {timedSteps, model.RolloutActionAbort, "Everyone gets `off` (before: 10 % `on`)."},
		"a full promotion": {timedSteps, model.RolloutActionPromoteFull, "Everyone gets `on` (before: 10 % `on`)."},
		"a promotion": {timedSteps, model.RolloutActionPromote,
			"50 % of all users get `on` (before: 10 %). When the rollout completes: everyone gets `on` (before: 50 % `on`)."},
		"an abort before any user gets the variant": {`"steps":[{"hold":"1h"},{"setWeight":10},{"hold":"1h"}]`, model.RolloutActionAbort,
			"Later, because the rollout does not complete: everyone gets `off` instead of `on`."},
	} {
		n := newNode(t)
		n.mustApply(putF("off"), startRolloutOfFCommand(c.steps))
		n.runUntil(today)
		e := n.applyAndDescribe(fsm.TransitionRollout{Scope: dev, ID: n.devEnv().LiveRollouts()[0].ID, Action: c.action, Reason: "test"})
		assert.Equal(t, c.want, e.Summary, name)
	}
}

func TestDescribe_PromotionNamesCompletionThatItMovesForward(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off", ruleJSON("pro", "on", isPro)), startRolloutOfFCommand(timedSteps))
	n.runUntil(today)
	e := n.applyAndDescribe(fsm.TransitionRollout{Scope: dev, ID: n.devEnv().LiveRollouts()[0].ID, Action: model.RolloutActionPromote})
	assert.NotContains(t, e.Summary, "uring the rollout")
}

func TestDescribe_ListsSnapshotsOfLaterStages(t *testing.T) {
	served := func(commands ...fsm.Command) (stages []string) {
		n := newNode(t)
		write := n.applyAll(commands...)
		for _, s := range Describe(n.store.State(), write.WriteEffect, Options{Now: today}).Flags[0].Later {
			stages = append(stages, s.Before.Evaluate("f", parseUser("{}")).Variant+" to "+s.After.Evaluate("f", parseUser("{}")).Variant)
		}
		return stages
	}
	assert.Equal(t, []string{"off to on"}, served(putF("off"), valueOfFCommand("on", marchInstant, marchDay(5))))
	assert.Equal(t, []string{"blue to on"}, served(putF("blue"), fsm.Kill{Scope: dev, Key: "f"}, putF("on")))
	assert.Empty(t, served(putF("off"), putF("on")))
}

func TestDescribe_EventsThatRevealWrite(t *testing.T) {
	follower := func(fallback string) fsm.Command { return putEnabled("f", requiresField("api", "on"), fallback) }
	t.Run("a schedule that has begun is deleted", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"), valueOfFCommand("blue", marchInstant, ""))
		n.runUntil(march)
		write := n.applyAll(putF("on"))
		assert.Equal(t, "If the schedule that overrides the flag is deleted: everyone gets `on` instead of `off`.",
			Describe(n.store.State(), write.WriteEffect, Options{Now: march}).Summary)
	})
	t.Run("a request does not run", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putAPI("on"), follower("off"))
		_, err := n.scheduleRequest(march.Add(-time.Hour), putAPI("off"))
		require.NoError(t, err)
		assert.Equal(t, fromMarch+", if change request `later` does not run: everyone gets `on` instead of `off`.",
			n.applyAndDescribe(valueOfFCommand("on", marchInstant, "")).Summary)
	})
	t.Run("a paused rollout continues", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putAPI("off"), follower("off"), rolloutOfAPICommand(`"steps":[{"hold":"2000h"},{"setWeight":10},{"hold":"1h"}]`))
		n.mustApply(fsm.TransitionRollout{Scope: dev, ID: n.devEnv().LiveRollouts()[0].ID, Action: model.RolloutActionPause})
		assert.Equal(t, "From 1 March, 05:00 UTC, if the rollout is promoted: everyone gets `on` instead of `off`.",
			n.applyAndDescribe(valueOfFCommand("on", marchInstant, "")).Summary)
	})
	killF := fsm.Kill{Scope: dev, Key: "f"}
	disableAPI := scheduleOfAPICommand(model.Schedule{Action: model.ActionDisable, Start: "2030-02-01T00:00:00.000Z"})
	landing := putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant, Permanent: true})
	checkSentences(
		t,
		newCase("a schedule that has not begun is deleted",
			"From 1 March, 05:00 UTC, if the schedule that overrides `api` is deleted: everyone gets `on` instead of `off`.",
			putAPI("on"), follower("off"), disableAPI, landing),
		newCase("deleting a schedule does not reveal another schedule", "",
			putAPI("on"), follower("off"), disableAPI, valueOfFCommand("on", marchInstant, "")),
		newCase("a kill ends before a schedule",
			"From 1 March, 05:00 UTC, if the kill of `api` has ended: everyone gets `on` instead of `off`.",
			putAPI("on"), follower("off"), fsm.Kill{Scope: dev, Key: "api"}, valueOfFCommand("on", marchInstant, "")),
		newCase("a rollout is aborted before a schedule",
			"From 1 March, 05:00 UTC, if the rollout of `api` is aborted: everyone gets `on` instead of `off`.",
			putAPI("off"), putEnabled("f", requiresField("api", "off"), "off"),
			rolloutOfAPICommand(`"steps":[{"setWeight":100},{"hold":"1h"}]`), valueOfFCommand("on", marchInstant, "")),
		newCase("a rollout is promoted before a schedule",
			"From 1 March, 05:00 UTC, if the rollout is promoted: everyone gets `on` instead of `off`.",
			putAPI("off"), follower("off"), rolloutOfAPICommand(`"steps":[{"hold":{}},{"setWeight":10},{"hold":"1h"}]`),
			valueOfFCommand("on", marchInstant, "")),
		newCase("the write's own kill hides nothing", turnsOff, putF("on"), killF),
		newCase("a description under a kill", "", putF("on"), killF, putEnabled("f", `"description":"text",`, "on")),
		newCase(
			"deleting a schedule does not reveal another schedule that follows an edit",
			"",
			putAPI("on"),
			follower("off"),
			disableAPI,
			putScheduleOfFCommand(
				model.Schedule{Action: model.ActionValue, Variant: "red", Start: "2030-01-20T00:00:00.000Z", Permanent: true},
			),
			valueOfFCommand("on", marchInstant, ""),
		),
	)
}

func TestDescribe_CombinesUpToFiveEvents(t *testing.T) {
	for count, want := range map[int]string{5: None, 6: partialTimeline} {
		n := newNode(t)
		var required []string
		for i := range count {
			n.mustApply(putEnabled(flagKey(i), "", "on"), fsm.Kill{Scope: dev, Key: flagKey(i)})
			required = append(required, `{"flag":"`+flagKey(i)+`","variants":["on"]}`)
		}
		field := `"prerequisites":[` + strings.Join(required, ",") + `],`
		n.mustApply(putEnabled("f", field, "on"))
		assert.Equal(t, want, n.applyAndDescribe(putEnabled("f", field, "on", ruleJSON("r", "on", isPro))).Summary, "%d kills", count)
	}
}

// Wherever the work runs out, the sentence admits that it is incomplete.
func TestDescribe_AdmitsThatWorkRanOut(t *testing.T) {
	n := newNode(t)
	n.mustApply(putAPI("off"), putEnabled("f", requiresField("api", "on"), "on"), cronOfFCommand(model.ActionEnable, "", "0 9 * * *"))
	_, err := n.scheduleRequest(march, putAPI("on"))
	require.NoError(t, err)
	write := n.applyAll(putEnabled("f", requiresField("api", "on"), "blue")).WriteEffect
	describe := func(work int) (found flagEffect, spent int) {
		f := newFuture(n.store.State(), write, Options{Now: today})
		f.workLeft = work
		found = f.describeFlag("f")
		return found, work - f.workLeft
	}
	whole, needed := describe(maxWork)
	require.Len(t, whole.rows, 1)
	require.Empty(t, whole.gaps)
	for work := range needed {
		found, _ := describe(work)
		require.Equal(t, []string{partialTimeline}, found.gaps, "with %d of %d", work, needed)
	}
	found, _ := describe(needed)
	require.Len(t, found.rows, 1)
	require.Empty(t, found.gaps)
}

func TestTimeline_RunsNoStepBeyondTheLimit(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off"), alternatingLevelsCommand(3), putEnabled("g", "", "off"), putAPI("off"),
		scheduleOfAPICommand(model.Schedule{Action: model.ActionDisable, Cron: "0 9 * * *"}))
	_, err := n.scheduleRequest(march, putEnabled("g", "", "on"))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		key           string
		until         time.Time
		work, moments int
		isCut         bool
	}{
		"no fork":                                      {"f", today, stepCost - 1, 0, true},
		"two of three levels":                          {"f", march.AddDate(0, 1, 0), 3 * stepCost, 3, true},
		"all levels":                                   {"f", march.AddDate(0, 1, 0), 4 * stepCost, 4, false},
		"a recurring schedule cannot start":            {"api", today, stepCost, 1, true},
		"a recurring schedule starts":                  {"api", today, 2 * stepCost, 1, false},
		"no work is left for the command of a request": {"g", march, 2 * stepCost, 1, true},
		"a request":                                    {"g", march, 2*stepCost + 1, 2, false},
	} {
		f := newOutlookFuture(n.store.State(), n.devEnv(), today)
		p := f.pendingOf([]string{c.key})
		f.workLeft = c.work
		played := f.play(p, nil, c.until.UnixMilli())
		assert.Len(t, played.moments, c.moments, name)
		assert.Equal(t, c.isCut, played.isCut, name)
	}
}

// A hidden rollout waits, and can still complete later.
func TestDescribe_DoesNotCancelRolloutThatWriteHides(t *testing.T) {
	n := newNode(t)
	n.mustApply(putAPI("off"), putF("off", ruleJSON("pro", "blue", isPro), ruleJSON("r", "on", servesJSON("api", "on"))),
		rolloutOfAPICommand(timedSteps))
	sentence := sentenceOf(n.applyAndDescribe(fsm.SetEnabled{Scope: dev, Key: "api"}), "f")
	assert.Contains(t, sentence, "get `off` instead of `on`")
	assert.NotContains(t, sentence, "does not complete")
}

func TestDescribe_CompletesRolloutThatWriteReveals(t *testing.T) {
	const want = "10 % of users who now meet prerequisite `api` get `on` (before: 0 %). " +
		"When the rollout completes: everyone gets `on` instead of `off`."
	n, enable := newNode(t), fsm.SetEnabled{Scope: dev, Key: "api", Enabled: true}
	n.mustApply(putAPI("on"), putEnabled("f", requiresField("api", "on"), "off"), startRolloutOfFCommand(timedSteps),
		fsm.SetEnabled{Scope: dev, Key: "api"})
	state, env := n.store.State(), n.devEnv()
	preview, err := state.AfterCommands(env, model.Actor{Kind: model.ActorSystem}, []fsm.Command{enable})
	require.NoError(t, err)
	assert.Equal(t, want, sentenceOf(Describe(state, fsm.EffectBetween(env, preview), Options{Now: today}), "f"), "as a preview")
	assert.Equal(t, want, sentenceOf(n.applyAndDescribe(enable), "f"), "as a committed write")
}

func TestDescribe_RequestThatAwaitsApprovalBeginsAtItsStartTime(t *testing.T) {
	n := newNode(t)
	n.mustApply(putF("off"))
	n.requireOneApproval()
	n.mustApply(fsm.OpenChange{Scope: dev, Title: "later", StartAt: march.UnixMilli(), Commands: []fsm.Command{putF("on")}})
	state, env := n.store.State(), n.devEnv()
	request := env.Changes()[0]
	after, err := state.AfterChange(env, request.ID)
	require.NoError(t, err)
	assert.Equal(t, "From 1 March, 05:00 UTC: everyone gets `on` instead of `off`.",
		Describe(state, fsm.EffectBetween(env, after), Options{Now: today, Request: request}).Summary)
}

// A schedule of 100 levels takes 200 steps, because it runs with and without the write.
func TestDescribe_QuickEffectRunsAbout400Steps(t *testing.T) {
	n := newNode(t)
	ofAPI := alternatingLevelsCommand(100).(fsm.PutSchedule)
	ofAPI.Schedule.Flag = "api"
	disabled := func(key, fields string) fsm.Command {
		return putBooleanCommand(key, fields+`"default":{"variant":"off"}`)
	}
	n.mustApply(disabled("api", ""), ofAPI, disabled("f", ""), alternatingLevelsCommand(100), disabled("g", requiresField("api", "on")))
	edit := rulesField(proPlanRule)
	summary := func(write fsm.Command) string {
		applied := n.applyAll(write).WriteEffect
		return Describe(n.store.State(), applied, Options{Now: today, Limit: 20}).Summary
	}
	assert.Equal(t, None, summary(disabled("api", edit)), "a flag and its dependent share one timeline")
	assert.Contains(t, summary(batchOf(disabled("api", ""), disabled("f", edit))), partialTimeline)
}
