package collector_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

func (c *cluster) hasAcceptedEvent(event string) bool {
	env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
	return env.AcceptedEvent(event)
}

func TestRecord_StoresAcceptedEventsOfAFollower(t *testing.T) {
	for name, step := range map[string]struct {
		outcome  collector.Outcome
		accepted bool
	}{
		"counted":                    {collector.Outcome{Event: "purchase", Units: userUnits(1)}, true},
		"not used by any experiment": {collector.Outcome{Event: "sign-up", Units: userUnits(1)}, true},
		"below the threshold":        {collector.Outcome{Event: "answer", Units: userUnits(1), Value: 0.1}, true},
		"a quantile without a value": {collector.Outcome{Event: "answer", Units: userUnits(1)}, false},
		"of no metric":               {collector.Outcome{Event: "purchased", Units: userUnits(1)}, false},
		"without a unit":             {collector.Outcome{Event: "purchase"}, false},
		"too old":                    {collector.Outcome{Event: "purchase", Units: userUnits(1), At: startTime.AddDate(0, 0, -1)}, false},
	} {
		c := newClusterWithCheckoutExperiment(t)
		follower := c.startServer()
		for range 2 {
			follower.sendEvents(collector.Events{Outcomes: []collector.Outcome{step.outcome}})
			follower.Record(t.Context())
			require.Equal(t, step.accepted, c.hasAcceptedEvent(step.outcome.Event), name)
		}
		before := c.index
		follower.Record(t.Context())
		require.Equal(t, before, c.index, "a name is stored once")
	}
}

func TestRolloutResultOf_RolloutFromBeforeTheUpgradeKeepsTheOldRule(t *testing.T) {
	forEachVersionWithExperiment(t, func(t *testing.T, c *cluster, version int) {
		id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 50}, {hold: 1h}]`)
		s := c.startLeader()
		s.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "sign-up", Units: userUnits(0)}}})
		s.Record(t.Context())
		s.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "eror", [2]int{500, 500}, [2]int{0, 250})
		require.True(t, c.hasAcceptedEvent("sign-up"))
		w := experiment.RolloutResultOf(c.rollout(id), "errors")
		require.Equal(t, version > 3, w.NoData)
		require.Equal(t, version == 3, w.Verdict == experiment.Harmless)
	})
}

// The event arrives, but with the user's ID after sign-in instead of the anonymous ID.
func TestRecord_ConversionsOfUnexposedUsersAreNoData(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	plan := c.createBannerFlagAndPlan(`[{setWeight: 50}, {hold: 1h}]`)
	c.mustApply(fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{
			Key: "errors", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Margin: 5000, Window: 60_000,
		},
	})
	c.mustApply(fsm.StartRollout{Scope: dev, Plan: plan})
	env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
	r, s := env.LiveRollouts()[0], c.startLeader()
	s.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "purchase", Units: userUnits(-1)}}})
	s.recordUsersAndEventsPerArm("banner", r.Label(), "", [2]int{1000, 1000}, [2]int{})
	s.recordUsersAndEventsPerArm("checkout", experimentLabel, "", [2]int{1000, 1000}, [2]int{})

	const reason = `no data: no counted user had the event "purchase"`
	w := experiment.RolloutResultOf(c.rollout(r.ID), "errors")
	require.Equal(t, experiment.Undecided, w.Verdict)
	require.Contains(t, w.Summary, reason)
	require.Equal(t, experiment.Harmless, w.ExpectingNoEvents().Verdict)
	require.Contains(t, c.experimentResults().Summary, reason)
	require.Contains(t, c.experimentResults().Notes, "purchases: 0 outcomes matched, 1 unmatched")
}
