package collector_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// advanceTenSecondsAndRecord advances the clock by one interval of Run, and lets every server record.
func (c *cluster) advanceTenSecondsAndRecord() {
	c.now = c.now.Add(10 * time.Second)
	for _, s := range c.servers {
		s.Record(c.t.Context())
	}
}

func TestRecord_ReportsTheIntakeOfAllServers(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	leader, follower := c.startLeader(), c.startServer()
	c.now = c.now.Add(time.Minute)
	leader.sendEvents(collector.Events{
		Exposures: []collector.Exposure{
			checkoutExposureOfUser(1, "off"),
			checkoutExposureOfUser(2, "on"),
			checkoutExposureOfUser(3, "on"),
			checkoutExposureOfUser(9, "blue"),
		},
		Outcomes: []collector.Outcome{{Event: "checkout-opened", Units: userUnits(1)}, {Event: "purchase"}},
	})
	follower.sendEvents(collector.Events{
		Exposures: []collector.Exposure{checkoutExposureOfUser(1, "on"), checkoutExposureOfUser(2, "on")}, Outcomes: []collector.Outcome{
			{Event: "purchase", Units: userUnits(2), ID: "1"},
			{Event: "purchase", Units: userUnits(2), ID: "1"},
			{Event: "purchase", Units: userUnits(4)},
			{Event: "purchase", Units: userUnits(5)},
			{Event: "purchase", Units: userUnits(1), At: startTime.Add(-time.Hour)},
			{Event: "answer", Units: userUnits(1), Value: 0.1},
			{Event: "answer", Units: userUnits(1), Value: -1},
			{Event: "answer", Units: userUnits(3), Value: 1, At: startTime},
			{Event: "Purchased", Units: userUnits(1)},
			{Event: "\x1b\u202e" + strings.Repeat("é", 5000), Units: userUnits(1)},
		},
	})
	sent := c.now
	c.advanceTenSecondsAndRecord()
	want := &model.Intake{Exposed: []int64{1, 2}, TwoVariants: 1,
		Outcomes: []model.OutcomeIntake{
			{Matched: 1, Unmatched: 2, Rejected: 2},
			{Matched: 1, Unmatched: 2, Rejected: 2},
			{BelowThreshold: 1, Rejected: 2},
		},
		Rejected: []model.Rejection{
			{Reason: "bad_value", Events: 1},
			{Reason: "before_exposure", Events: 1},
			{Reason: "no_unit", Events: 2},
			{Reason: "too_old", Events: 2},
			{
				Reason: "unknown_event", Events: 3, Event: "Purchased", Nearest: "purchase", Distance: 1,
			},
			{Reason: "unknown_variant", Events: 1},
		}}
	require.Equal(t, want, c.experiment().Intake)
	require.Contains(t, c.experimentResults().Notes, "users exposed to more than one variant: 1; each counts for the assigned variant only")
	require.Contains(t, strings.Join(c.experimentResults().Notes, "\n"), "the SDK's option units")

	late := checkoutExposureOfUser(4, "off")
	late.At = sent
	leader.sendEvents(collector.Events{Exposures: []collector.Exposure{late}})
	c.advanceTenSecondsAndRecord()
	want.Exposed[0], want.Outcomes[0], want.Outcomes[1] =
		2, model.OutcomeIntake{Matched: 2, Unmatched: 1, Rejected: 2}, model.OutcomeIntake{Matched: 2, Unmatched: 1, Rejected: 2}
	require.Equal(t, want, c.experiment().Intake, "an exposure arrived after its outcome")

	before := c.index
	leader.isLeader, leader.down = false, true
	c.startLeader()
	c.advanceTenSecondsAndRecord()
	require.Equal(t, before, c.index, "a new leader reads the journal and has nothing to add")
}

func TestRecord_StoresAnUnprintableEventNameAsText(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	c.startLeader().sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "\x1b\u202epurchase_" + strings.Repeat("é", 5000)}}})
	c.advanceTenSecondsAndRecord()
	require.Equal(t, "purchase_"+strings.Repeat("é", 33), c.experiment().Intake.Rejected[0].Event)
}

func TestRolloutResultOf_NamesTheMisspeltEvent(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 50}, {hold: 1h}]`)
	events := c.bannerExposureOfUser(id, 1, "on")
	events.Outcomes = []collector.Outcome{{Event: "eror", Units: userUnits(1)}}
	c.startLeader().sendEvents(events)
	c.advanceTenSecondsAndRecord()
	require.Contains(
		t,
		experiment.RolloutResultOf(c.rollout(id), "errors").Summary,
		`exposed at this weight: 0 stable, 1 candidate; 0 outcomes matched, 0 unmatched; rejected: 1 unknown_event (of all their names, "eror" is nearest to "error")`,
	)
}

// Every user converts 50 ms after the evaluation.
func TestIngest_ToleratesImpreciseTimestamps(t *testing.T) {
	const users = 200
	resultByLag := map[time.Duration]collector.Result{
		0: collector.Counted, 2 * time.Second: collector.Counted, 5 * time.Second: collector.BeforeExposure,
	}
	for behind, want := range resultByLag {
		t.Run(fmt.Sprint("whole seconds of a clock that is behind by ", behind), func(t *testing.T) {
			c := newClusterWithCheckoutExperiment(t)
			s := c.startLeader()
			c.now = c.now.Add(time.Minute)
			for i := range users {
				c.now = c.now.Add(87 * time.Millisecond)
				s.sendEvents(collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(i, []string{"off", "on"}[i%2])}})
				c.now = c.now.Add(50 * time.Millisecond)
				outcome := collector.Outcome{Event: "purchase", Units: userUnits(i), At: c.now.Add(-behind).Truncate(time.Second)}
				require.Equal(t, map[collector.Result]int{want: 2}, s.sendEvents(collector.Events{Outcomes: []collector.Outcome{outcome}}))
			}
			c.now = startTime.Add(8*time.Minute + 10*time.Second) // the first slot can be counted
			s.Record(t.Context())
			c.now = c.now.Add(time.Hour)
			c.startLeader().Record(t.Context()) // and a restarted server counts the rest
			x := c.experiment()
			if converted := x.Metrics[0].Arms[0].Events + x.Metrics[0].Arms[1].Events; want == collector.Counted {
				require.EqualValues(t, users, converted)
			} else {
				require.Zero(t, converted)
				require.Equal(t, []model.Rejection{{Reason: "before_exposure", Events: 2 * users}}, x.Intake.Rejected)
			}
		})
	}
}
