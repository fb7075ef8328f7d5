package collector_test

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// countersCluster is a cluster with an experiment on Prometheus counters that grow at a constant rate.
type countersCluster struct {
	*cluster
	leader        *server
	events, total map[string]int64
	err           error
	missingName   string
}

func clusterWithPrometheusExperiment(t *testing.T, guardrails ...string) *countersCluster {
	c := &countersCluster{
		cluster: &cluster{t: t, store: fsm.NewStore(), now: startTime}, events: map[string]int64{"off": 1, "on": 2},
		total: map[string]int64{"off": 10, "on": 5},
	}
	commands := append(fsm.BootstrapCommands("a", "c", "e"), fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Good: model.GoodDown,
			Prometheus: model.Counters{Address: "http://p", Events: "sum by (v) (bad)", Total: `sum by (v) (all{flag="{{args.flag}}"})`}},
	})
	for _, command := range append(commands, experimentSetupCommands(t, time.Minute)...) {
		if put, ok := command.(fsm.PutExperiment); ok {
			put.Plan.Metric, put.Plan.Guardrails = "errors", guardrails
		}
		c.mustApply(command)
	}
	c.electNewLeader()
	return c
}

// electNewLeader makes a new server the leader, with only the replicated state.
func (c *countersCluster) electNewLeader() {
	c.leader = &server{cluster: c.cluster, isLeader: true}
	c.leader.Collector = collector.New(collector.Config{
		Store: c.store, Cluster: c.leader, Counters: c, Now: func() time.Time { return c.now },
	})
	c.leader.SkipAssignmentCheck(true)
}

func (c *countersCluster) Increase(_ context.Context, _ model.Counters, from, until time.Time) (events, total map[string]int64, err error) {
	grown := func(each map[string]int64) map[string]int64 {
		out := map[string]int64{}
		for variant, n := range each {
			out[variant] = n * int64(until.Sub(from)/time.Second)
		}
		return out
	}
	return grown(c.events), grown(c.total), c.err
}

func (c *countersCluster) FindMissingName(context.Context, model.Counters) (string, error) {
	return c.missingName, nil
}

// resultsAfter lets time pass as Run does, and returns the results.
func (c *countersCluster) resultsAfter(d time.Duration) experiment.Results {
	for range d / (10 * time.Second) {
		before := c.index
		c.now = c.now.Add(10 * time.Second)
		c.leader.Record(c.t.Context())
		require.LessOrEqual(c.t, c.index-before, uint64(1), "one entry per experiment and 10 s, whatever its metrics")
	}
	return experiment.Of(c.experiment(), c.now.UnixMilli())
}

func TestCounters_CountEachSecondOnceAndSkipPauses(t *testing.T) {
	c := clusterWithPrometheusExperiment(t)
	c.resultsAfter(10 * time.Minute)
	c.err = errors.New("connection\x1brefused")
	before := c.index
	require.Contains(t, c.resultsAfter(40*time.Minute).Notes, "errors: connection refused")
	require.Equal(t, before+1, c.index, "it is said once")
	c.err = nil
	c.electNewLeader()
	c.resultsAfter(10 * time.Minute)
	c.transitionExperiment(model.ExperimentPause)
	c.resultsAfter(time.Hour)
	c.transitionExperiment(model.ExperimentResume)
	c.resultsAfter(time.Hour)
	c.transitionExperiment(model.ExperimentPause)
	got := c.resultsAfter(time.Hour)
	const seconds = 2 * (3600 - 10) // a split needs time to reach every SDK
	require.Equal(t, []model.OutcomeCount{{Users: 10 * seconds, Events: seconds}, {Users: 5 * seconds, Events: 2 * seconds}},
		c.experiment().Metrics[0].Arms)
	require.Regexp(t, `^on is worse: errors \+300.0 % .*requests were counted, not users`, got.Summary)
	require.Len(t, got.Notes, 1)
}

func TestCounters_SampleRatioUsesUsersNotRequests(t *testing.T) {
	c := clusterWithPrometheusExperiment(t, "purchases")
	require.Equal(t, map[collector.Result]int{collector.Counted: 2, collector.UnknownEvent: 1},
		c.leader.sendEvents(collector.Events{
			Exposures: []collector.Exposure{checkoutExposureOfUser(1, "on"), checkoutExposureOfUser(2, "off")},
			Outcomes:  []collector.Outcome{{Units: userUnits(1)}},
		}))
	require.Equal(t, []int64{1, 1}, c.resultsAfter(time.Hour).Split.Users)
}

func TestCounters_ReportInconsistentSeries(t *testing.T) {
	for want, spoil := range map[string]func(*countersCluster){
		`sum by (v) (all{flag="checkout"}) has no series for variant "on"`: func(c *countersCluster) { delete(c.total, "on") },
		"more events than requests, and 600 were left out":                 func(c *countersCluster) { c.events["on"] = 6 },
		"has series without the label of the variant": func(c *countersCluster) {
			c.events = map[string]int64{"": 3}
		},
		`no request had the event so far; if some should have, check sum by (v) (bad)`: func(c *countersCluster) { c.events = nil },
	} {
		c := clusterWithPrometheusExperiment(t)
		spoil(c)
		require.Contains(t, c.resultsAfter(15 * time.Minute).Notes[1], want)
	}
}

func TestCounters_AnnounceMissingNameOnce(t *testing.T) {
	c := clusterWithPrometheusExperiment(t)
	seq, _ := c.store.State().AuditHead()
	c.events = nil
	c.resultsAfter(10 * time.Minute)
	require.Empty(t, c.store.State().Audit(seq, 10), "a healthy service has no series of errors")

	c.missingName = "no series of bad has the label code"
	require.Contains(t, c.resultsAfter(10 * time.Minute).Notes[1], c.missingName)
	c.err = errors.New("connection refused")
	c.resultsAfter(10 * time.Minute)
	c.err = nil
	c.electNewLeader()
	c.resultsAfter(10 * time.Minute)
	events := c.store.State().Audit(seq, 10)
	require.Len(t, events, 1)
	require.Equal(t, "experiment.metric-unmeasured", events[0].Verb)
	require.Contains(t, events[0].Reason, `metric "errors" cannot be measured: `+c.missingName)

	c.events = map[string]int64{"off": 1, "on": 1}
	require.Len(t, c.resultsAfter(10*time.Minute).Notes, 1, "the first event ends the problem")
}

func TestHistory_IsBoundedAndMatchesResults(t *testing.T) {
	c := clusterWithPrometheusExperiment(t)
	message := map[int64][]experiment.Arm{}
	const minutes = 600
	for range minutes {
		arms := c.resultsAfter(time.Minute).Metrics[0].Arms
		if d := arms[1].Difference; d != nil { // points do not latch
			arms[1].Difference = cmp.Or(d.Latest, d)
			arms[1].Difference.DecidedAt = time.Time{}
		}
		message[c.experiment().Metrics[0].Until] = arms
	}
	older := c.experiment()
	c.resultsAfter(time.Hour) // a published state is immutable
	history := experiment.History(older, 0)
	require.Len(t, history, model.MaxHistory)
	last := startTime
	for _, p := range history {
		require.Equal(t, message[p.At.UnixMilli()], p.Arms)
		require.LessOrEqual(t, p.At.Sub(last), 2*minutes*time.Minute/model.MaxHistory)
		last = p.At
	}
	require.Equal(t, older.Metrics[0].Until, last.UnixMilli())
}
