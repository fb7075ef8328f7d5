package collector_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

type resultCounts = map[collector.Result]int

// evaluatedExposure returns the exposure that an SDK reports for a user.
func evaluatedExposure(state *fsm.State, flag string, i int) collector.Exposure {
	env, _ := state.Environment(dev.Tenant, dev.Environment)
	r := env.Snapshot().Evaluate(flag, evaluator.NewContext(userUnits(i)["targetingKey"]))
	return collector.Exposure{Flag: flag, Variant: r.Variant, Label: r.Label, Units: userUnits(i)}
}

func withOtherVariant(e collector.Exposure) collector.Exposure {
	e.Variant = map[string]string{"on": "off", "off": "on"}[e.Variant]
	return e
}

func (s *server) sendExposures(exposures ...collector.Exposure) resultCounts {
	return s.sendEvents(collector.Events{Exposures: exposures})
}

func TestIngest_RejectsVariantThatExperimentDoesNotAssign(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	c.checksAssignments = true
	leader, follower := c.startLeader(), c.startServer()
	for i := range 300 {
		right := evaluatedExposure(c.store.State(), "checkout", i)
		if i < 100 { // the wrong variant comes first, and at another server
			require.Equal(t, resultCounts{collector.WrongVariant: 1}, follower.sendExposures(withOtherVariant(right)))
			require.Equal(t, resultCounts{collector.Counted: 1}, leader.sendExposures(right))
		} else if i < 200 {
			require.Equal(t, resultCounts{collector.Counted: 1, collector.WrongVariant: 2},
				leader.sendExposures(right, withOtherVariant(right), withOtherVariant(right)))
		} else {
			require.Equal(t, resultCounts{collector.WrongVariant: 1}, leader.sendExposures(withOtherVariant(right)))
		}
	}
	c.now = c.now.Add(time.Hour)
	c.advanceTenSecondsAndRecord()
	x := c.experiment()
	require.EqualValues(t, 200, x.Metrics[0].Arms[0].Users+x.Metrics[0].Arms[1].Users)
	require.EqualValues(t, 200, x.Intake.TwoVariants)
	require.Equal(t, []model.Rejection{{Reason: "wrong_variant", Events: 400}}, x.Intake.Rejected)
}

func TestIngest_RejectsUsersOutsideGroupShare(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	c.checksAssignments = true
	plan := c.experiment().ExperimentPlan
	plan.Key, plan.Group, plan.GroupShare = "grouped", "checkout", 30_000
	c.transitionExperiment(model.ExperimentKeep)
	c.mustApply(fsm.PutExperiment{Scope: dev, Plan: &plan})
	c.mustApply(fsm.TransitionExperiment{Scope: dev, Key: plan.Key, Action: model.ExperimentStart})
	s := c.startServer()
	for i := range 300 {
		e, want := evaluatedExposure(c.store.State(), "checkout", i), resultCounts{collector.Counted: 1, collector.WrongVariant: 1}
		if e.Label == "" {
			e.Label, want = "experiment/grouped", resultCounts{collector.WrongVariant: 2}
		}
		require.Equal(t, want, s.sendExposures(e, withOtherVariant(e)), i)
	}
}

func TestIngest_AcceptsVariantsOfEveryRolloutWeight(t *testing.T) {
	const users = 500
	c := newClusterWithCheckoutExperiment(t)
	c.checksAssignments = true
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 20}, {hold: 1h}, {setWeight: 50}, {hold: 1h}]`)
	s, before := c.startLeader(), c.store.State()
	for i := range users {
		e := evaluatedExposure(before, "banner", i)
		require.Equal(t, resultCounts{collector.Counted: 1, collector.WrongVariant: 1}, s.sendExposures(e, withOtherVariant(e)))
	}
	for range 2 {
		c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote, Reason: "test"})
	}
	c.now = c.now.Add(time.Second)
	for i := range users {
		stale, current := evaluatedExposure(before, "banner", i), evaluatedExposure(c.store.State(), "banner", i)
		want := resultCounts{collector.Repeated: 1, collector.WrongVariant: 1}
		if stale.Variant != current.Variant {
			want = resultCounts{collector.Repeated: 1, collector.OtherArm: 1}
		}
		require.Equal(t, want, s.sendExposures(stale, withOtherVariant(stale)))
	}
}

func TestRolloutResultOf_CountsRolloutUsersInTwoVariants(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 50}, {hold: 1h}]`)
	s := c.startLeader()
	s.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{100, 100}, [2]int{5, 5})
	s.sendEvents(c.bannerExposureOfUser(id, 1, "on"))
	c.now = c.now.Add(time.Minute)
	c.advanceTenSecondsAndRecord()
	require.Contains(t, experiment.RolloutResultOf(c.rollout(id), "errors").Summary, "users in two variants: 1")
}

func TestRolloutResultOf_UnattributedErrorsAreNoData(t *testing.T) {
	for name, outcome := range map[string]collector.Outcome{
		"another ID":            {Units: userUnits(-1)},
		"another attribute":     {Units: map[string]string{"account": "7"}},
		"a clock that is ahead": {Units: userUnits(1), At: startTime.Add(24 * time.Hour)},
		"before the exposure":   {},
		"too old":               {Units: userUnits(1), At: startTime.Add(-24 * time.Hour)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterWithCheckoutExperiment(t)
			plan, s := c.createBannerFlagAndPlan(`[{setWeight: 50}, {hold: 1h}]`), c.startLeader()
			s.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "error", Units: userUnits(0)}}})
			s.Record(t.Context())
			c.mustApply(fsm.StartRollout{Scope: dev, Plan: plan})
			env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
			r := env.LiveRollouts()[0]
			s.recordUsersAndEventsPerArm("banner", r.Label(), "error", [2]int{100, 100}, [2]int{})
			require.Equal(t, experiment.Harmless, experiment.RolloutResultOf(c.rollout(r.ID), "errors").Verdict,
				"accepted earlier, and no errors since")

			if outcome.Event = "error"; name == "before the exposure" {
				outcome.At = c.now.Add(-time.Minute)
				s.sendEvents(c.bannerExposureOfUser(r.ID, 1000, "on"))
				outcome.Units = userUnits(1000)
			}
			s.sendEvents(collector.Events{Outcomes: []collector.Outcome{outcome}})
			c.now = c.now.Add(time.Minute)
			c.advanceTenSecondsAndRecord()
			w := experiment.RolloutResultOf(c.rollout(r.ID), "errors")
			require.True(t, w.NoData)
			require.Contains(t, w.Summary, `most outcomes of "error" do not match exposed users`)
			require.Equal(t, experiment.Harmless, w.ExpectingNoEvents().Verdict)
		})
	}
}

func TestGuardedRollout_RejectsEditOfComparedValue(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 50}, {hold: 1h}]`)
	flag, err := evaluator.DecodeFlag(
		[]byte(
			`{"key":"banner","type":"boolean","enabled":true,"variants":[{"key":"on","value":false},{"key":"off","value":true}],"off":"off","default":{"variant":"off"}}`,
		))
	require.NoError(t, err)
	command, err := fsm.EncodeCommand(fsm.PutFlag{Scope: dev, Flag: flag})
	require.NoError(t, err)
	_, err = c.Propose(t.Context(), &fsm.Proposal{
		RequestID: "swap", Actor: model.Actor{Kind: model.ActorSystem, ID: "test"}, Command: command,
	})
	require.ErrorContains(t, err, `rollout "`+id+`" compares variant`)
}
