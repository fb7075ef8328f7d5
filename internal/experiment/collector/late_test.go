package collector_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// replaceExperimentWithWindowAndGrace replaces the running experiment by one with a rate and a mean of purchases, and returns its exposure
// of a user.
func (c *cluster) replaceExperimentWithWindowAndGrace(window, grace time.Duration) (shownAt func(i int, at time.Time) collector.Exposure) {
	for key, kind := range map[string]model.OutcomeKind{"purchases": model.OutcomeRate, "revenue": model.OutcomeMean} {
		c.mustApply(fsm.PutMetric{Scope: dev, Metric: &model.OutcomeMetric{Key: key, Kind: kind, Event: "purchase", Good: model.GoodUp,
			Window: model.Duration(window.Milliseconds()), Grace: model.Duration(grace.Milliseconds())}})
	}
	plan := c.experiment().ExperimentPlan
	plan.Key, plan.Guardrails = "late", []string{"revenue"}
	c.transitionExperiment(model.ExperimentKeep)
	c.mustApply(fsm.PutExperiment{Scope: dev, Plan: &plan})
	c.mustApply(fsm.TransitionExperiment{Scope: dev, Key: plan.Key, Action: model.ExperimentStart})
	return func(i int, at time.Time) collector.Exposure {
		return collector.Exposure{
			Flag: "checkout", Variant: []string{"off", "on"}[i%2], Label: "experiment/late", Units: userUnits(i), At: at,
		}
	}
}

// usersBuyersAndRevenue returns the counted users, buyers and revenue of the experiment of replaceExperimentWithWindowAndGrace.
func (c *cluster) usersBuyersAndRevenue() (totals [3]int64) {
	env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
	x, _ := env.Experiment("late")
	for arm := range 2 {
		totals[0] += x.Metrics[0].Arms[arm].Users
		totals[1] += x.Metrics[0].Arms[arm].Events
		totals[2] += int64(x.Metrics[1].Arms[arm].Sum)
	}
	return totals
}

func purchaseWorth3ByUser(i int, at time.Time) collector.Events {
	return collector.Events{Outcomes: []collector.Outcome{{Event: "purchase", Units: userUnits(i), Value: 3, At: at, ID: fmt.Sprint(i)}}}
}

func TestIngest_LateOutcome(t *testing.T) {
	for _, step := range []struct {
		name                     string
		grace, occurred, arrives time.Duration // after the exposure; the window is an hour
		want                     collector.Result
	}{
		{"window open", 0, time.Minute, 59 * time.Minute, collector.Counted},
		{"end of the default grace period", 0, time.Hour, time.Hour + 105*time.Second, collector.Counted},
		{"after the default grace period", 0, 50 * time.Minute, time.Hour + 106*time.Second, collector.TooOld},
		{"long grace period", 6 * time.Hour, time.Minute, 7 * time.Hour, collector.Counted},
		{"after a long grace period", 6 * time.Hour, time.Hour, 7*time.Hour + time.Second, collector.TooOld},
		{"the grace period does not extend the window", 6 * time.Hour, 61 * time.Minute, 2 * time.Hour, collector.Outside},
		{"short grace period", time.Second, time.Minute, time.Hour + 2*time.Second, collector.TooOld},
	} {
		t.Run(step.name, func(t *testing.T) {
			c := newClusterWithCheckoutExperiment(t)
			shownAt := c.replaceExperimentWithWindowAndGrace(time.Hour, step.grace)
			s := c.startLeader()
			s.sendExposures(shownAt(0, startTime), shownAt(1, startTime))
			c.now = startTime.Add(step.arrives)
			s.Record(t.Context())
			require.Equal(t, resultCounts{step.want: 2}, s.sendEvents(purchaseWorth3ByUser(1, startTime.Add(step.occurred))))
			c.now = c.now.Add(7 * time.Hour)
			c.startLeader().Record(t.Context())
			require.Equal(t, map[bool][3]int64{true: {2, 1, 3}, false: {2, 0, 0}}[step.want == collector.Counted],
				c.usersBuyersAndRevenue())
		})
	}
}

// Exposures and outcomes arrive at two servers with independent delays. The totals hold exactly the events that were accepted.
func TestRecord_CountsEveryAcceptedLateEvent(t *testing.T) {
	const users, minutes = 1000, 240
	c, random := newClusterWithCheckoutExperiment(t), rand.New(rand.NewPCG(3, 4))
	shownAt := c.replaceExperimentWithWindowAndGrace(30*time.Minute, 20*time.Minute)
	servers := []*server{c.startLeader(), c.startServer()}
	var exposed, bought [users]bool
	var arrivals [minutes][]func()
	for i := range users {
		seen := random.IntN(60)
		buys, at := seen+random.IntN(30), func(minute int) time.Time { return startTime.Add(time.Duration(minute) * time.Minute) }
		first, second := seen+random.IntN(60), buys+random.IntN(40)
		arrivals[first] = append(arrivals[first], func() {
			exposed[i] = servers[i%2].sendExposures(shownAt(i, at(seen)))[collector.Counted] == 1
			require.Equal(t, first-seen <= 50, exposed[i])
		})
		arrivals[second] = append(arrivals[second], func() {
			bought[i] = servers[i/2%2].sendEvents(purchaseWorth3ByUser(i, at(buys)))[collector.Counted] == 2
		})
	}
	for minute, due := range arrivals {
		c.now = startTime.Add(time.Duration(minute) * time.Minute)
		for _, s := range servers {
			s.Record(t.Context())
		}
		for _, arrive := range due {
			arrive()
		}
	}
	var want [3]int64
	for i := range users {
		if exposed[i] {
			want[0]++
		}
		if exposed[i] && bought[i] {
			want[1], want[2] = want[1]+1, want[2]+3
		}
	}
	require.Equal(t, want, c.usersBuyersAndRevenue())
	require.Less(t, want[1], want[0])
	require.Greater(t, want[1], int64(users/2))
}

func TestIngest_RejectsLateExposureWhoseOutcomesWereDropped(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	shownAt := c.replaceExperimentWithWindowAndGrace(time.Hour, 0)
	s := c.startServerWithCapacity(200) // 10 outcomes may wait
	for i := range 20 {
		c.now = startTime.Add(time.Duration(i) * time.Minute)
		s.sendEvents(purchaseWorth3ByUser(i, c.now))
		s.Record(t.Context())
	}
	require.Equal(t, resultCounts{collector.TooOld: 1}, s.sendExposures(shownAt(3, startTime.Add(3*time.Minute))))
	require.Equal(t, resultCounts{collector.Counted: 1}, s.sendExposures(shownAt(16, startTime.Add(16*time.Minute))))
}

func TestIngest_AcceptsLateExposureFromBeforePause(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	s, e := c.startServer(), checkoutExposureOfUser(1, "on")
	c.now = startTime.Add(time.Minute)
	c.transitionExperiment(model.ExperimentPause)
	c.now, e.At = startTime.Add(4*time.Minute), startTime.Add(time.Second)
	require.Equal(t, resultCounts{collector.Counted: 1, collector.NotCompared: 1}, s.sendExposures(e, checkoutExposureOfUser(2, "off")))
}

func TestIngest_BatchResentWithOriginalSentAt(t *testing.T) {
	for _, step := range []struct {
		name      string
		occurred  time.Duration // after the exposure; the window is an hour
		delivered bool          // the first attempt
		delay     time.Duration
		want      collector.Result
		buyers    int64
	}{
		{"first attempt lost, window open", time.Minute, false, 30 * time.Minute, collector.Counted, 1},
		{"first attempt lost, grace period", 50 * time.Minute, false, 3 * time.Hour, collector.Counted, 1},
		{"repetition, window open", time.Minute, true, 30 * time.Minute, collector.Repeated, 1},
		{"repetition, grace period", 50 * time.Minute, true, 3 * time.Hour, collector.Repeated, 1},
		{"repetition from before the exposure", -time.Minute, true, 30 * time.Minute, collector.Repeated, 0},
		{"after the window", 61 * time.Minute, false, time.Hour, collector.Outside, 0},
		{"after the grace period", time.Minute, false, 8 * time.Hour, collector.TooOld, 0},
	} {
		t.Run(step.name, func(t *testing.T) {
			c := newClusterWithCheckoutExperiment(t)
			shownAt := c.replaceExperimentWithWindowAndGrace(time.Hour, 6*time.Hour)
			first, second := c.startLeader(), c.startServer()
			c.now = startTime.Add(10 * time.Minute)
			first.sendExposures(shownAt(0, c.now), shownAt(1, c.now))
			batch := purchaseWorth3ByUser(1, c.now.Add(step.occurred))
			c.now = c.now.Add(max(step.occurred, 0) + time.Second)
			if batch.SentAt = c.now; step.delivered {
				first.sendEvents(batch)
			}
			c.now = c.now.Add(step.delay)
			c.advanceTenSecondsAndRecord()
			require.Equal(t, resultCounts{step.want: 2}, second.sendEvents(batch))
			c.now = c.now.Add(8 * time.Hour)
			c.advanceTenSecondsAndRecord()
			require.Equal(t, [3]int64{2, step.buyers, 3 * step.buyers}, c.usersBuyersAndRevenue())
		})
	}
}
