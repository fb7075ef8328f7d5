package collector_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// startPeriodExporter starts a server. The returned function makes it export, and returns the new periods of a metric with times from
// start.
func startPeriodExporter(c *cluster, metric string, full *bool) func() []string {
	var rows []string
	s := &server{cluster: c}
	s.Collector = collector.New(collector.Config{Store: c.store, Cluster: s, Now: func() time.Time { return c.now },
		ExportPeriods: func(_ model.Scope, _ time.Time, periods []collector.Period) bool {
			for _, p := range periods {
				until := "open"
				if !p.Until.IsZero() {
					until = p.Until.Sub(startTime).String()
				}
				if p.Metric == metric && !*full {
					rows = append(rows, fmt.Sprint(p.State, " ", p.Weights["on"], " ", p.From.Sub(startTime), " ", until))
				}
			}
			return !*full
		}})
	return func() []string {
		rows = nil
		s.Record(c.t.Context())
		return rows
	}
}

func TestExportPeriods_FollowAnExperimentToItsEnd(t *testing.T) {
	c, full := newClusterWithCheckoutExperiment(t), false
	export := startPeriodExporter(c, "purchases", &full)
	require.Equal(t, []string{"RUNNING 50% 0s open"}, export())
	c.startLeader().recordUsersAndEventsPerArm("checkout", experimentLabel, "purchase", [2]int{5, 5}, [2]int{1, 1})
	require.Empty(t, export(), "counting changes no period")
	c.transitionExperiment(model.ExperimentPause)
	require.Equal(t, []string{"PAUSED 50% 0s open"}, export())
	c.transitionExperiment(model.ExperimentResume)
	require.Equal(t, []string{"RUNNING 50% 0s 11m0s", "RUNNING 50% 11m0s open"}, export())

	c.transitionExperiment(model.ExperimentKeep)
	ended := []string{"COMPLETED 50% 0s 1m10s", "COMPLETED 50% 11m0s 11m0s"}
	full = true
	export()
	full = false
	require.Equal(t, ended, export(), "dropped rows are repeated")
	require.Empty(t, export())
	require.Equal(t, ended, startPeriodExporter(c, "purchases", &full)(), "a server that was down at the end")
}

func TestExportPeriods_HaveTheWeightsAndCutoffsOfARollout(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 10}, {hold: 10m}, {setWeight: 90}, {hold: 10m}]`)
	export, leader := startPeriodExporter(c, "errors", new(bool)), c.startLeader()
	leader.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{5, 5}, [2]int{1, 1})
	for range 2 {
		c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote, Reason: "test"})
	}
	rows := export()
	require.Len(t, rows, 2)
	require.Contains(t, rows[0], " 10% 10s 6m0s")
	require.Contains(t, rows[1], " 90% 11m10s open")
	c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionAbort, Reason: "test"})
	rows = export()
	require.Contains(t, rows[0], " 10% 10s 1m10s")
	require.Contains(t, rows[1], " 90% 11m10s 11m10s")
	require.Empty(t, export())
}
