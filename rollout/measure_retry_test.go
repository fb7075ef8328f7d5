package rollout_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/rollout"
)

// windowedProvider reports errors if the range of a query reaches back to badUntil. A query without a range has one of five minutes.
func windowedProvider(badUntil time.Time) func(rollout.Query) (rollout.Response, error) {
	shortened := regexp.MustCompile(`\[(\d+)s\]`)
	return func(q rollout.Query) (rollout.Response, error) {
		window := 5 * time.Minute
		if match := shortened.FindStringSubmatch(q.Text); match != nil {
			seconds, err := strconv.Atoi(match[1])
			if err != nil {
				return rollout.Response{}, err
			}
			window = time.Duration(seconds) * time.Second
		}
		if time.Now().Add(-window).Before(badUntil) {
			return rollout.Response{Value: []float64{0.3}}, nil
		}
		return rollout.Response{Value: []float64{0}}, nil
	}
}

func TestRetry_IgnoresErrorsOfPreviousAttempt(t *testing.T) {
	query := func(text string) string {
		return `scope: global, failureCondition: 'result[0] > 0.05', prometheus: {address: "http://p", query: "` + text + `"}`
	}
	const burnRate = `scope: global, burnRate: {address: "http://p", objective: 0.99, bad: "e[{{window}}]", total: "r[{{window}}]"}`
	for name, c := range map[string]struct {
		metric   string
		stillBad bool
		want     model.Phase
		within   time.Duration
		waits    bool
		detail   string
	}{
		"repaired":             {metric: query("rate(e[5m])"), want: model.PhaseCompleted, within: 6 * time.Minute, waits: true},
		"still bad":            {metric: query("rate(e[5m])"), stillBad: true, want: model.PhaseRolledBack, within: 25 * time.Second},
		"with a long baseline": {metric: query("rate(e[5m]) - rate(e[1d])"), want: model.PhaseCompleted, within: 6 * time.Minute, waits: true},
		"subquery, still bad": {
			metric: query("max_over_time(rate(e[1m])[4m:])"), stillBad: true, want: model.PhaseRolledBack, within: 6 * time.Minute, waits: true,
		},
		"selects the attempt":  {metric: query("rate(e{a='{{args.attempt}}'}[5m])"), want: model.PhaseRolledBack, within: 5 * time.Second},
		"no window":            {metric: query("e:rate"), want: model.PhaseRolledBack, within: 5 * time.Second, detail: "errors of attempt 1"},
		"burn rate, repaired":  {metric: burnRate, want: model.PhaseCompleted, within: 2 * time.Minute},
		"burn rate, still bad": {metric: burnRate, stillBad: true, want: model.PhaseRolledBack, within: 25 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, nil)
				defer w.close()
				w.createFlagServingOff("f")
				w.setMetricProvider(constantProvider(0.3))
				id := w.startRollout(planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}", "interval: 10s, "+c.metric) +
					"onDeadline: rollback\nprogressDeadline: 1m\n")
				w.advanceTime(5 * time.Second)
				require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
				if !c.stillBad {
					w.setMetricProvider(windowedProvider(time.Now()))
				}
				w.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry})
				w.advanceTime(min(c.within, 3*time.Minute))
				if c.waits {
					require.Regexp(t,
						`^Waiting until 2000-01-01T00:05:1\dZ at the latest for attempt 1 to leave the query window of m\. Next`,
						sentence.Rollout(w.rollout(id), sentence.Hindrances{}))
					w.advanceTime(c.within - 3*time.Minute)
				}
				r := w.rollout(id)
				require.Equal(t, c.want, r.Phase, r.Cause)
				require.NotContains(t, r.Cause, "no progress")
				require.Contains(t, r.LastRun(model.RunBackground).Metrics[0].Newest().Detail, c.detail)
				requireReplays(t, r)
			})
		})
	}
}

func TestRolloutStart_IgnoresErrorsOfPreviousRollout(t *testing.T) {
	const repaired, stillBad = false, true
	for name, c := range map[string]struct {
		query, flag string
		stillBad    bool
		want        model.Phase
		within      time.Duration
	}{
		"repaired":            {"rate(e[5m])", "f", repaired, model.PhaseCompleted, 6 * time.Minute},
		"still bad":           {"rate(e[5m])", "f", stillBad, model.PhaseRolledBack, 25 * time.Second},
		"selects the attempt": {"rate(e{a='{{args.attempt}}'}[5m])", "f", repaired, model.PhaseCompleted, 6 * time.Minute},
		"selects the rollout": {"rate(e{r='{{args.rollout}}'}[5m])", "f", repaired, model.PhaseRolledBack, 5 * time.Second},
		"another flag":        {"rate(e[5m])", "g", repaired, model.PhaseRolledBack, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, nil)
				defer w.close()
				w.createFlagServingOff("f")
				w.createFlagServingOff("g")
				w.setMetricProvider(constantProvider(0.3))
				plan := planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}", "interval: 10s, scope: global, "+
					`failureCondition: 'result[0] > 0.05', prometheus: {address: "http://p", query: "`+c.query+`"}`) +
					"onDeadline: rollback\nprogressDeadline: 1m\n"
				first := w.startRollout(plan)
				w.advanceTime(5 * time.Second)
				require.Equal(t, model.PhaseRolledBack, w.rollout(first).Phase)
				if !c.stillBad {
					w.setMetricProvider(windowedProvider(time.Now()))
				}
				id := w.startRollout(strings.Replace(plan, "flag: f", "flag: "+c.flag, 1))
				w.advanceTime(min(c.within, 3*time.Minute))
				if c.want == model.PhaseCompleted {
					require.Contains(t, sentence.Rollout(w.rollout(id), sentence.Hindrances{}),
						"at the latest for rollout "+first+" to leave the query window of m.")
					w.advanceTime(c.within - 3*time.Minute)
				}
				r := w.rollout(id)
				require.Equal(t, c.want, r.Phase, r.Cause)
				require.NotContains(t, r.Cause, "no progress")
				requireReplays(t, r)
			})
		})
	}
}

// The healthy hours since an earlier rollout must not dilute the short windows of a burn rate.
func TestRolloutStart_KeepsBurnWindowsThatExcludePreviousRollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		defer w.close()
		w.createFlagServingOff("f")
		w.setMetricProvider(func(q rollout.Query) (rollout.Response, error) {
			if strings.Contains(q.Text, "[5m]") || strings.Contains(q.Text, "[1h]") {
				return rollout.Response{Value: []float64{0.3}}, nil
			}
			return rollout.Response{Value: []float64{0}}, nil
		})
		for range 2 {
			id := w.startRollout(planForFWithStepsAndMetric(
				"{setWeight: 10}, {hold: 1m}",
				`interval: 10s, scope: global, `+
					`burnRate: {address: "http://p", objective: 0.99, bad: "e[{{window}}]", total: "r[{{window}}]"}`,
			))
			w.advanceTime(5 * time.Second)
			require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
			w.advanceTime(5 * time.Hour)
		}
	})
}

func TestRetry_NamesRolloutThatRanSincePreviousAttempt(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(constantProvider(0.3))
		first := w.startRollout(canaryPlan)
		w.advanceTime(10 * time.Minute)
		second := w.startRollout(canaryPlan)
		w.advanceTime(5 * time.Second)
		w.mustApply(fsm.TransitionRollout{Scope: dev, ID: first, Action: model.RolloutActionRetry})
		w.advanceTime(5 * time.Second)
		require.Contains(t, w.rollout(first).LastRun(model.RunBackground).Metrics[0].Newest().Detail, "errors of rollout "+second)
	})
}
