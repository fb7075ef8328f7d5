package collector_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// recordUsersAndEventsPerArm exposes new users to "off" and "on" in one instant, and sends the event for some of them.
func (s *server) recordUsersAndEventsPerArm(flag, label, event string, users, withEvent [2]int) {
	var events collector.Events
	for arm, variant := range []string{"off", "on"} {
		for i := range users[arm] {
			s.cluster.users++
			units := userUnits(s.cluster.users)
			events.Exposures = append(events.Exposures, collector.Exposure{Flag: flag, Variant: variant, Label: label, Units: units})
			if i < withEvent[arm] {
				events.Outcomes = append(events.Outcomes, collector.Outcome{Event: event, Units: units, Value: 1})
			}
		}
	}
	s.cluster.now = s.cluster.now.Add(time.Minute)
	s.sendEvents(events)
	s.cluster.now = s.cluster.now.Add(10 * time.Minute)
	s.Record(s.cluster.t.Context())
}

// startLeader also raises an old state version, as a real leader does.
func (c *cluster) startLeader() *server {
	if c.store.State().ClusterVersion() < fsm.OldestLiveVersion {
		c.mustApply(fsm.RaiseVersion{Version: fsm.OldestLiveVersion})
	}
	s := c.startServer()
	s.isLeader = true
	return s
}

func (c *cluster) experimentResults() experiment.Results {
	return experiment.Of(c.experiment(), c.now.UnixMilli())
}

func forEachVersionWithExperiment(t *testing.T, test func(t *testing.T, c *cluster, version int)) {
	for _, version := range []int{3, stateversion.Totals} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) { test(t, checkoutExperimentClusterAtVersion(t, version), version) })
	}
}

func TestRecord_BurstDecidesAnExperiment(t *testing.T) {
	forEachVersionWithExperiment(t, func(t *testing.T, c *cluster, _ int) {
		const decided = "on is better: purchases +50.0 % (33.5 to 68.8) at 95 % confidence"
		s := c.startLeader()
		s.recordUsersAndEventsPerArm("checkout", experimentLabel, "purchase", [2]int{10_000, 10_000}, [2]int{1000, 1500})
		require.Equal(t, decided+
			`; not safe to ship: guardrail slow: this environment has never accepted the event "answer"; check its name`, c.experimentResults().Summary)
		require.Len(t, c.experiment().Metrics[0].Decisions, 1)

		s.recordUsersAndEventsPerArm("checkout", experimentLabel, "purchase", [2]int{1000, 1000}, [2]int{600, 100})
		require.Regexp(t, `; latest: 0 % \(-\d`, c.experimentResults().Summary)
		require.Contains(t, c.experimentResults().Summary, decided)
	})
}

func TestRecord_PlannedUsersTuneTheTest(t *testing.T) {
	for planned, want := range map[int64]experiment.Verdict{0: experiment.Undecided, 400: experiment.Better} {
		c := newClusterWithCheckoutExperiment(t)
		plan := c.experiment().ExperimentPlan
		plan.Key, plan.PlannedUsers, plan.Guardrails = "small", planned, nil
		c.transitionExperiment(model.ExperimentKeep)
		c.mustApply(fsm.PutExperiment{Scope: dev, Plan: &plan})
		c.mustApply(fsm.TransitionExperiment{Scope: dev, Key: "small", Action: model.ExperimentStart})
		c.startLeader().recordUsersAndEventsPerArm("checkout", "experiment/small", "purchase", [2]int{200, 200}, [2]int{40, 72})
		env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
		x, _ := env.Experiment("small")
		require.Equal(t, want, experiment.Of(x, 0).Verdict)
		require.Equal(t, want == experiment.Better, len(x.Metrics[0].Decisions) == 1)
	}
}

func TestRecord_BurstShowsTheHarmOfARollout(t *testing.T) {
	forEachVersionWithExperiment(t, func(t *testing.T, c *cluster, _ int) {
		id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 10}, {hold: 1h}, {setWeight: 100}, {hold: 1h}]`)
		c.startLeader().recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{2700, 300}, [2]int{43, 87})
		w := experiment.RolloutResultOf(c.rollout(id), "errors")
		require.Equal(t, experiment.Worse, w.Verdict)
		require.Regexp(t, `^errors: 1720.9 % more, [\d.]+ to [\d.]+ at 98 % confidence(; 130 outcomes matched, 0 unmatched)?$`, w.Summary)
	})
}

// Neither weight shows the harm alone. A rollout that started at version 3 has no totals of earlier weights.
func TestRecord_RolloutCombinesItsWeights(t *testing.T) {
	forEachVersionWithExperiment(t, func(t *testing.T, c *cluster, version int) {
		id := c.startBannerRolloutWithErrorMetric(
			`[{setWeight: 20}, {hold: 1h}, {setWeight: 50}, {hold: 1h}, {setWeight: 100}, {hold: 1h}]`)
		s := c.startLeader()
		s.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{4000, 1000}, [2]int{200, 72})
		require.Equal(t, experiment.Harmless, experiment.RolloutResultOf(c.rollout(id), "errors").Verdict)
		for range 2 {
			c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote, Reason: "test"})
		}
		require.Equal(t, model.Percent(50_000), c.rollout(id).Weight)
		s.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{1000, 1000}, [2]int{100, 144})
		w := experiment.RolloutResultOf(c.rollout(id), "errors")
		if version == 3 {
			require.Equal(t, experiment.Harmless, w.Verdict)
			require.Contains(t, w.Summary, "at 99 % confidence", "each of two weights has half of the error rate")
			return
		}
		require.Equal(t, experiment.Worse, w.Verdict)
		require.Contains(t, w.Summary, "errors: 44.0 % more")
		s.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{1000, 1000}, [2]int{200, 100})
		interval, _, _ := strings.Cut(w.Summary, ";")
		require.Contains(t, experiment.RolloutResultOf(c.rollout(id), "errors").Summary, interval, "the verdict latches with its interval")
	})
}
