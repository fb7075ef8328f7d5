package collector_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

const increasingWeightSteps = `[{setWeight: 20}, {hold: 1h}, {setWeight: 50}, {hold: 1h}, {setWeight: 100}, {hold: 1h}]`

func (c *cluster) raiseWeight(id string) {
	for weight := c.rollout(id).Weight; c.rollout(id).Weight == weight; {
		c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote, Reason: "test"})
	}
}

// returningUserEvents returns the exposures of the same 400 users, and an error for each user of the candidate if it fails.
func (c *cluster) returningUserEvents(fails bool) (events collector.Events) {
	live, _ := c.store.Live(dev.Tenant, dev.Environment)
	for i := range 400 {
		r := live.Snapshot().Evaluate("banner", evaluator.NewContext(fmt.Sprint("user-", i)))
		events.Exposures = append(events.Exposures, collector.Exposure{
			Flag: "banner", Variant: r.Variant, Label: r.Label, Units: userUnits(i),
		})
		if fails && r.Variant == "on" {
			events.Outcomes = append(events.Outcomes, collector.Outcome{Event: "error", Units: userUnits(i)})
		}
	}
	return events
}

func (c *cluster) usersAtWeight(id string) int64 {
	arms := c.rollout(id).AtWeight.Metrics[0].Arms
	return arms[0].Users + arms[1].Users
}

// rolloutAtSecondWeight starts a rollout, counts the regular users at its first weight, and raises the weight a minute before it returns.
func rolloutAtSecondWeight(t *testing.T, version int) (c *cluster, s *server, id string) {
	c = checkoutExperimentClusterAtVersion(t, version)
	c.checksAssignments = true
	id, s = c.startBannerRolloutWithErrorMetric(increasingWeightSteps), c.startLeader()
	c.now = c.now.Add(time.Minute)
	s.sendEvents(c.returningUserEvents(false))
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	c.raiseWeight(id)
	c.now = c.now.Add(time.Minute)
	return c, s, id
}

func TestRecord_CountsReturningUsersAtEachWeight(t *testing.T) {
	for name, leader := range map[string]func(c *cluster, before, follower *server) *server{
		"the server that received them":                          func(_ *cluster, before, _ *server) *server { return before },
		"a follower that learned of the weight after its events": func(_ *cluster, _, follower *server) *server { return follower },
		"a restarted server":                                     func(c *cluster, _, _ *server) *server { return c.startServer() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterWithCheckoutExperiment(t)
			c.checksAssignments = true
			id, s, follower := c.startBannerRolloutWithErrorMetric(increasingWeightSteps), c.startLeader(), c.startServer()
			c.now = c.now.Add(time.Minute)
			s.sendEvents(c.returningUserEvents(false))
			c.now = c.now.Add(time.Hour)
			s.Record(t.Context())
			require.Equal(t, int64(400), c.usersAtWeight(id))
			c.raiseWeight(id)
			require.Zero(t, c.usersAtWeight(id))

			c.now = c.now.Add(time.Minute)
			events := c.returningUserEvents(true)
			require.Equal(t, map[collector.Result]int{collector.Counted: 400 + len(events.Outcomes)}, s.sendEvents(events))
			c.now = c.now.Add(10 * time.Minute)
			s = leader(c, s, follower)
			s.isLeader = true
			s.Record(t.Context())
			s.Record(t.Context())
			r, failed := c.rollout(id), int64(len(events.Outcomes))
			require.Equal(t, []model.OutcomeCount{{Users: 400 - failed}, {Users: failed, Events: failed}}, r.AtWeight.Metrics[0].Arms)
			require.Equal(t, []int64{0, 0}, r.Rounds[1].Users, "the test of all weights counts each user once")

			c.raiseWeight(id) // before the harm is measured
			w := experiment.RolloutResultOf(c.rollout(id), "errors")
			require.Equal(t, experiment.Worse, w.Verdict)
			require.Contains(t, w.Summary, "at 99.5 % confidence, at a weight of 50%")
		})
	}
}

func TestRecord_LabelSelectsAttemptAndWeight(t *testing.T) {
	c, s, id := rolloutAtSecondWeight(t, fsm.StateVersion)
	send := func(events collector.Events) map[collector.Result]int {
		events.SentAt = c.now
		results := s.sendEvents(events)
		c.now = c.now.Add(10 * time.Minute)
		s.Record(t.Context())
		return results
	}
	lagging := c.returningUserEvents(false)
	c.raiseWeight(id)
	c.now = c.now.Add(time.Minute)
	lagging.Exposures = append(lagging.Exposures,
		collector.Exposure{Flag: "banner", Variant: "on", Label: lagging.Exposures[0].Label, Units: userUnits(1000)})
	require.Equal(t, 1, send(lagging)[collector.Counted], "a lagging client's new user counts for the attempt")
	require.Zero(t, c.usersAtWeight(id))

	previousAttempt := c.returningUserEvents(true)
	for i := range previousAttempt.Outcomes {
		previousAttempt.Outcomes[i].At = c.now.Add(-time.Second)
	}
	c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionAbort, Reason: "test"})
	c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry})
	require.Equal(t, "experiment/rollout/"+id+"/2/1", c.rollout(id).Label())
	require.Equal(t, map[collector.Result]int{collector.NotCompared: 800}, send(previousAttempt))

	c.raiseWeight(id)
	require.Equal(t, map[collector.Result]int{collector.Counted: 400}, send(c.returningUserEvents(false)), "in the first second")
	require.Equal(t, int64(400), c.usersAtWeight(id))
}

func TestIngest_LabelSuffixes(t *testing.T) {
	c, s, id := rolloutAtSecondWeight(t, fsm.StateVersion)
	exposures := c.returningUserEvents(false).Exposures
	for i, tc := range []struct {
		suffix string
		want   collector.Result
	}{
		{"", collector.Counted}, {"/1/2", collector.Counted}, {"/1/1", collector.Repeated}, {"/1/3", collector.NotCompared},
		{"/2/2", collector.NotCompared}, {"/", collector.NotCompared}, {"/1/x", collector.NotCompared}, {"0/1/2", collector.UnknownExperiment},
	} {
		e := slices.DeleteFunc(slices.Clone(exposures), func(e collector.Exposure) bool { return e.Variant == "on" })[i]
		e.Label = "experiment/rollout/" + id + tc.suffix
		require.Equal(t, map[collector.Result]int{tc.want: 1}, s.sendEvents(collector.Events{Exposures: []collector.Exposure{e}}), e.Label)
	}
}

// Under state version 5, an SDK reports the users whose variant has changed at once, and the others up to ten minutes later.
func TestRecord_SDKDeduplicationDoesNotFavourTheCandidate(t *testing.T) {
	c, s, id := rolloutAtSecondWeight(t, stateversion.WeightTests)
	c.mustApply(fsm.RaiseVersion{Version: fsm.StateVersion})
	require.Equal(t, "experiment/rollout/"+id, c.rollout(id).Label(), "a running rollout keeps its rules")
	moved := collector.Events{SentAt: c.now}
	for _, e := range c.returningUserEvents(false).Exposures {
		if e.Variant == "on" {
			moved.Exposures = append(moved.Exposures, e)
		}
	}
	s.sendEvents(moved)
	c.now = c.now.Add(10 * time.Minute)
	s.Record(t.Context())
	require.Zero(t, c.usersAtWeight(id))
	require.False(t, experiment.RolloutResultOf(c.rollout(id), "errors").ExposureMismatch)

	all := c.returningUserEvents(false)
	all.SentAt = c.now
	s.sendEvents(all)
	c.now = c.now.Add(10 * time.Minute)
	s.Record(t.Context())
	require.Equal(t, int64(400), c.usersAtWeight(id))
}

func TestRecord_RolloutOfVersion4KeepsItsTest(t *testing.T) {
	c, s, id := rolloutAtSecondWeight(t, stateversion.Totals)
	s.sendEvents(c.returningUserEvents(true)) // after their windows, which version 4 cannot store by metric
	c.now = c.now.Add(time.Minute)
	s.Record(t.Context())
	c.mustApply(fsm.RaiseVersion{Version: fsm.StateVersion})
	c.checksAssignments, c.users = false, 1000
	c.startLeader().recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{500, 500}, [2]int{10, 150})
	w := experiment.RolloutResultOf(c.rollout(id), "errors")
	require.Nil(t, c.rollout(id).AtWeight)
	require.Equal(t, experiment.Worse, w.Verdict)
	require.Contains(t, w.Summary, "at 98 % confidence")
}
