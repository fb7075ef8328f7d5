package rollout_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/rollout"
)

func guardPlan(notify ...string) *model.Plan {
	metric := model.Metric{Name: "errors", Scope: model.ScopeGlobal, Interval: 5000, FailureCondition: "result[0] > 0.05",
		Prometheus: &model.Prometheus{Address: "http://p", Query: "errors{env='{{args.environment}}',job='{{args.job}}'}"}}
	return &model.Plan{Steps: []model.Step{{SetWeight: new(model.All)}, {Hold: &model.Hold{For: 60_000}}}, Notify: notify,
		Analysis: model.Analysis{Args: map[string]string{"job": "shop"}, Background: &model.Background{Metrics: []model.Metric{metric}}}}
}

// guardAllWritesForOneMinute makes every later write in dev guarded for a minute.
func (w *world) guardAllWritesForOneMinute(notify ...string) {
	w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: guardPlan(notify...)}})
	w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(60_000))}})
}

// guards returns the guards of dev, newest first.
func (w *world) guards() []*model.Guard {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	return env.Guards()
}

// The worst case is a sample that fails just after a query, while other guards delay the commits of measurements.
func TestGuard_RevertsWithinIntervalPlusOneSecond(t *testing.T) {
	for offset := time.Duration(0); offset < 5*time.Second; offset += 370 * time.Millisecond {
		withController(t, func(w *world) {
			w.providerDelay = 400 * time.Millisecond
			w.guardAllWritesForOneMinute()
			for i := range 4 {
				w.createFlagServingOff(fmt.Sprint("f", i))
				w.advanceTime(300 * time.Millisecond)
			}
			w.advanceTime(20*time.Second + offset)
			w.setMetricProvider(constantProvider(0.5))
			w.advanceTime(5*time.Second + 100*time.Millisecond)
			for _, g := range w.guards() {
				require.Equal(t, model.GuardReverted, g.Status, "guard %s, offset %s", g.ID, offset)
			}
		})
	}
}

func TestGuard_RevertsOnceWhereverLeaderFails(t *testing.T) {
	for entry := 1; entry <= 4; entry++ {
		for _, committed := range []bool{false, true} {
			withController(t, func(w *world) {
				w.guardAllWritesForOneMinute()
				w.failLeaderAtEntry(entry, committed)
				w.createFlagServingOff("f")
				w.advanceTime(7 * time.Second)
				w.setMetricProvider(constantProvider(0.5))
				w.advanceTime(2 * time.Minute)
				var verbs []string
				for _, row := range w.store.State().Audit(2, 100) {
					verbs = append(verbs, row.Verb+" "+row.Target)
				}
				guard := "guard/" + w.guards()[0].ID
				want := []string{"flag.put flag/f", "guard.start " + guard, "guard.revert " + guard, "guard.revert flag/f"}
				if w.guards()[0].Metrics[0].Before == nil {
					want = slices.Insert(want, 2, "guard.revert-unverified "+guard)
				}
				require.Equal(t, want, verbs, "entry %d", entry)
				term, _ := w.Leading()
				require.EqualValues(t, 2, term, "the leader failed")
				m := &w.guards()[0].Metrics[0]
				requireCompleteSeries(t, m.Series, &m.State, guard)
			})
		}
	}
}

func TestGuard_EndsOnTimeAndNotifiesOnce(t *testing.T) {
	for want, provider := range map[string]func(rollout.Query) (rollout.Response, error){
		"guard.passed":                     constantProvider(0),
		"guard.data-stopped guard.no-data": constantProvider(),
		"guard.reverted":                   constantProvider(0.5),
	} {
		withSubscriber(t, func(w *world, c *subscriber) {
			c.subscribeTo(func(e *notify.Event) bool { return model.MatchKey("guard.*", e.Type) })
			for _, notify := range [][]string{nil, {"webhook:news"}} { // the template may name a receiver that also subscribes
				w.setMetricProvider(constantProvider(0))
				w.guardAllWritesForOneMinute(notify...)
				w.advanceTime(6 * time.Second)
				w.setMetricProvider(provider)
				w.createFlagServingOff(fmt.Sprint("f", len(notify)))
				w.advanceTime(time.Minute + 100*time.Millisecond)
				g := w.guards()[0]
				require.NotEqual(t, model.GuardRunning, g.Status)
				require.Equal(t, "errors{env='dev',job='shop'}", g.Metrics[0].State.Query)
				w.advanceTime(5 * time.Second)
			}
			kinds, _ := c.receivedKindsAndDuplicates()
			require.Equal(t, strings.Fields(strings.Repeat(" guard.started "+want, 2)), kinds)
			w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(0))}})
			w.advanceTime(time.Second)
			queries := w.queryCount()
			w.advanceTime(time.Hour)
			require.Equal(t, queries, w.queryCount(), "an ended guard is not measured")
		})
	}
}

func TestProbeGuard_ReportsUnhealthyMetrics(t *testing.T) {
	withController(t, func(w *world) {
		g, problems := model.NewGuard("standard", guardPlan(), 60_000, 0)
		require.Empty(t, problems)
		probe := func() string {
			warnings, err := w.controller.Sources.ProbeGuard(w.t.Context(), "dev", g)
			return fmt.Sprint(warnings, err)
		}
		assert.Equal(t, "[] <nil>", probe())
		w.setMetricProvider(constantProvider())
		assert.Contains(t, probe(), `[metric errors of template "standard" has no data`)
		w.setMetricProvider(constantProvider(0.5))
		assert.Contains(t, probe(), "already fails with 0.5")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			return rollout.Response{}, errors.New("connection refused")
		})
		assert.Contains(t, probe(), "cannot be measured: connection refused")
		began := time.Now()
		w.providerDelay = time.Hour
		assert.Contains(t, probe(), "cannot be measured")
		assert.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestProbeGuard_RejectsOnlyForDecidingMetricOfUnsuspectedWrite(t *testing.T) {
	down := errors.New("connection refused")
	for name, c := range map[string]struct {
		suspect string
		dryRun  bool
		result  any
		want    string // empty: no warning
	}{
		"a dry run fails":           {dryRun: true, result: []float64{0.5}, want: "is not healthy: [0.5]"},
		"a dry run has an error":    {dryRun: true, result: down, want: "is not healthy: Error (connection refused)"},
		"a suspect write, failing":  {suspect: "it ends a kill", result: []float64{0.5}, want: "fails with 0.5, and it ends a kill"},
		"a suspect write, an error": {suspect: "it ends a kill", result: down},
		"a suspect write, no data":  {suspect: "it ends a kill"},
	} {
		t.Run(name, func(t *testing.T) {
			g, problems := model.NewGuard("standard", guardPlan(), 60_000, 0)
			require.Empty(t, problems)
			g.Suspect, g.Metrics[0].State.DryRun = c.suspect, c.dryRun
			warnings, err := rollout.Sources{Prometheus: cohortSource(c.result, nil)}.ProbeGuard(t.Context(), "dev", g)
			require.NoError(t, err)
			require.Equal(t, c.want == "", len(warnings) == 0, warnings)
			assert.Contains(t, strings.Join(warnings, ""), c.want)
		})
	}
}

// windowedGuardPlan is guardPlan with a query that looks back one minute.
func windowedGuardPlan() *model.Plan {
	plan := guardPlan()
	plan.Analysis.Background.Metrics[0].Prometheus.Query = "rate(errors[60s])"
	return plan
}

// ratioByWindow responds to the query of windowedGuardPlan with the ratio of its window, or else with a ratio for all other windows.
func ratioByWindow(ratios map[string]float64, otherwise float64) sourceFunc {
	return func(q rollout.Query) (rollout.Response, error) {
		if ratio, ok := ratios[strings.TrimSuffix(strings.TrimPrefix(q.Text, "rate(errors["), "])")]; ok {
			return rollout.Response{Value: []float64{ratio}}, nil
		}
		return rollout.Response{Value: []float64{otherwise}}, nil
	}
}

func TestProbeBaselines_ReturnsValuesOfDecidingMetrics(t *testing.T) {
	const metric, fails = `metric errors of template "standard" `, "; the guard cannot pass until it recovers"
	for name, c := range map[string]struct {
		source        sourceFunc
		edit          func(m *model.GuardMetric)
		afterKill     bool
		want, warning string // want is the verdict and the value of the baseline
	}{
		"a healthy metric": {source: ratioByWindow(nil, 0.01), want: "Successful [0.01]"},
		"a dry run":        {source: ratioByWindow(nil, 0.01), edit: func(m *model.GuardMetric) { m.State.DryRun = true }},
		"no data":          {source: cohortSource(nil, nil), warning: "has no data; the guard cannot pass until it has"},
		"a gap that fails": {source: cohortSource(nil, nil), edit: func(m *model.GuardMetric) { m.Spec.NoData = model.NoDataFail },
			want: "Failed ", warning: "already fails with Failed (without data)" + fails},
		"an incident that began within the window": {source: ratioByWindow(map[string]float64{"60s": 0.1, "30s": 0.2}, 0.21),
			want: "Failed [0.2]", warning: "already fails with 0.2" + fails},
		"an incident that has ended": {source: ratioByWindow(map[string]float64{"60s": 0.2, "30s": 0.1}, 0.005), want: "Undecided [0.2]",
			warning: "still shows an earlier failure (0.2); that does not count against this write, " +
				"but the guard cannot pass until it is gone"},
		"a steady count": {source: ratioByWindow(map[string]float64{"60s": 0.08, "30s": 0.04, "15s": 0.02, "7s": 0.009}, 0.004),
			want: "Failed [0.08]", warning: "already fails with 0.08" + fails},
		"a default for an empty window": {source: ratioByWindow(map[string]float64{"60s]) or vector(0)": 0.2}, 0),
			edit: func(m *model.GuardMetric) { m.Spec.Prometheus.Query += " or vector(0)" },
			want: "Failed [0.2]", warning: "already fails with 0.2" + fails},
		"a spike in a healthy window": {source: ratioByWindow(map[string]float64{"60s": 0.01}, 0.2), want: "Successful [0.01]"},
		"a failure just after a kill": {source: ratioByWindow(nil, 0.5), afterKill: true, want: "Undecided [0.5]",
			warning: "still shows an earlier failure (0.5); that does not count against this write, " +
				"but the guard cannot pass until it is gone"},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.createFlagServingOff("f")
				if c.afterKill {
					w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
				}
				g, problems := model.NewGuard("standard", windowedGuardPlan(), 60_000, 0)
				require.Empty(t, problems)
				if c.edit != nil {
					c.edit(&g.Metrics[0])
				}
				sources := rollout.Sources{Prometheus: c.source}
				baselines, warnings, err := sources.ProbeBaselines(w.t.Context(), w.store.State(), w.devEnvironment(), g)
				require.NoError(t, err)
				got := ""
				if m, ok := baselines["errors"]; ok {
					got = fmt.Sprint(m.Verdict, " ", m.Value)
				}
				assert.Equal(t, c.want, got)
				assert.Equal(t, c.warning, strings.TrimPrefix(strings.Join(warnings, "\n"), metric))
			})
		})
	}
}

func TestGuard_FailureCountsOnlySinceWrite(t *testing.T) {
	earlier := ratioByWindow(map[string]float64{"60s": 0.5}, 0)
	for name, c := range map[string]struct {
		version int
		sampled time.Duration // for how long the metric was healthy before the write
		after   sourceFunc
		want    model.GuardStatus // six seconds after the write
	}{
		"the errors continue":                 {fsm.StateVersion, time.Second, ratioByWindow(nil, 0.5), model.GuardReverted},
		"the errors preceded the write":       {fsm.StateVersion, time.Second, earlier, model.GuardRunning},
		"an incident may have to end first":   {fsm.StateVersion, 0, ratioByWindow(nil, 0.5), model.GuardRunning},
		"version 6 measures the whole window": {6, time.Second, earlier, model.GuardReverted},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, c.version, nil, func(w *observedWorld) {
				w.guardAllWritesWith(windowedGuardPlan())
				w.advanceTime(c.sampled)
				w.setMetricProvider(c.after)
				w.createFlagServingOff("f")
				w.advanceTime(6 * time.Second)
				assert.Equal(t, c.want, w.guards()[0].Status, w.guards()[0].Reason)
			})
		})
	}
}

func TestGuard_RecordsValueOfWholeWindow(t *testing.T) {
	withController(t, func(w *world) {
		w.guardAllWritesWith(windowedGuardPlan())
		w.advanceTime(time.Second)
		w.setMetricProvider(ratioByWindow(map[string]float64{"60s": 0.2}, 0.9))
		w.createFlagServingOff("f")
		w.advanceTime(6 * time.Second)
		require.Equal(t, model.GuardReverted, w.guards()[0].Status)
		assert.Equal(t, "[0.2]", w.guards()[0].Metrics[0].State.Newest().Value)
	})
}

func TestGuard_KeepsFailureUntilItIsCommitted(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.writeGuardedBy("errors")
		w.advanceTime(2 * time.Second)
		w.failProposals(isCommand[fsm.Measured], &model.Error{Kind: model.KindNoQuorum})
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(4 * time.Second)
		w.setMetricProvider(constantProvider(0))
		w.advanceTime(12 * time.Second) // a success would expire after one interval
		w.failProposals(isCommand[fsm.Measured], nil)
		w.advanceTime(time.Second)
		assert.Equal(t, model.GuardReverted, w.guards()[0].Status)
	})
}

func TestGuard_LogsItsResult(t *testing.T) {
	for ratio, want := range map[float64]string{0: `level=INFO msg="guard ended".*PASSED`, 0.5: `level=WARN msg="guard ended".*REVERTED`} {
		withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
			w.guardAllWritesForOneMinute()
			w.setMetricProvider(constantProvider(ratio))
			w.createFlagServingOff("f")
			w.advanceTime(62 * time.Second)
			assert.Regexp(t, want, w.logText())
		})
	}
}

func TestGuard_RetriesProviderErrorBeforeLongInterval(t *testing.T) {
	for name, c := range map[string]struct {
		result any
		want   int
	}{"success": {[]float64{0}, 1}, "error": {errors.New("connection refused"), 3}} {
		withController(t, func(w *world) {
			plan := guardPlan()
			plan.Analysis.Background.Metrics[0].Interval = 50_000
			w.setMetricProvider(cohortSource(c.result, nil))
			w.guardAllWritesWith(plan)
			w.createFlagServingOff("f")
			w.advanceTime(25 * time.Second)
			assert.Equal(t, c.want, w.guards()[0].Metrics[0].State.Total(), name)
		})
	}
}

// guardAllWritesWith is guardAllWritesForOneMinute with another template.
func (w *world) guardAllWritesWith(plan *model.Plan) {
	w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: plan}})
	w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(60_000))}})
}

// writeGuardedBy writes the flag f, guarded for ten minutes by a new template with the given query.
func (w *world) writeGuardedBy(query string) {
	plan := guardPlan()
	plan.Analysis.Background.Metrics[0].Prometheus.Query = query
	w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: query, Plan: plan}})
	write := ownedFlagCommand(w.t, "f", query)
	write.Flag.Default.Variant, write.Flag.ClientVisible = "on", query == "hangs"
	_, err := w.tryApplyGuarded(write, &model.GuardOptions{For: 600_000, Template: query})
	require.NoError(w.t, err)
}

// The later guard should have a result within its interval and some slack, which are 10 s together.
func TestGuard_FailureWaitsForLaterGuardForLimitedTime(t *testing.T) {
	withSubscriber(t, func(w *world, c *subscriber) {
		source := w.useHangingSource()
		defer close(source.release)
		w.setMetricProvider(constantProvider(0.5))
		c.respondWith(refuseConnection) // until the guard has ended
		w.whileStopped(func() {
			w.writeGuardedBy("fails")
			w.writeGuardedBy("hangs")
		})
		w.advanceTime(9 * time.Second)
		require.Equal(t, model.GuardRunning, w.guards()[1].Status)
		assert.Equal(t, 1, w.queryCount(), "a failed guard is not measured")
		assert.EqualValues(t, 1, source.hanging.Load(), "queries do not overlap")
		w.advanceTime(3 * time.Second)
		assert.Equal(t, model.GuardConflict, w.guards()[1].Status)
		c.respondWith(nil)
		w.advanceTime(time.Minute)
		assert.Contains(t, c.newestNotification(t, "guard.failed").Summary, "A metric failed, and the change is not reverted yet.")
	})
}

func TestGuard_NewLeaderCountsIntervalFromCommit(t *testing.T) {
	withController(t, func(w *world) {
		w.writeGuardedBy("errors")
		w.advanceTime(time.Second)
		w.electNewLeader()
		w.advanceTime(3 * time.Second)
		assert.Equal(t, 1, w.queryCount())
		w.advanceTime(2 * time.Second)
		assert.Equal(t, 2, w.queryCount())
	})
}

func TestGuard_QueuesNothingWithoutSubscriber(t *testing.T) {
	withObservedController(t, fsm.StateVersion, &subscriber{wants: func(*notify.Event) bool { return false }}, func(w *observedWorld) {
		w.writeGuardedBy("errors")
		w.advanceTime(2 * time.Second)
		for _, c := range proposedCommands[fsm.EnqueueNotifications](w) {
			assert.Empty(t, c.Notifications)
		}
	})
}
