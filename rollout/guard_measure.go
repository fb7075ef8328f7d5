package rollout

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/guardrule"
	"github.com/hoistflags/hoist/internal/sentence"
	"github.com/hoistflags/hoist/internal/stateversion"
)

// This file measures the metrics of guards, after a write and before it.

// wholeWindow is the period of a measurement that excludes nothing.
const wholeWindow = time.Duration(math.MaxInt64)

// periodOfWrite returns how much of the time until now a failure of a guard's metric can be due to its write. It leaves the write some
// time to reach users, and more if an incident has to end.
func periodOfWrite(g *model.Guard, m *model.GuardMetric, now time.Time) time.Duration {
	if !guardrule.Applies(g) {
		return wholeWindow
	}
	delay := rollbackDelay
	if m.Before != nil && m.Before.Verdict == model.VerdictSuccessful {
		delay = time.Second
	}
	period := now.Sub(time.UnixMilli(g.Started)) - min(delay, model.Duration(g.Until-g.Started).Of()/4)
	if now.UnixMilli() >= g.Until {
		return max(period, time.Second) // the shortest window
	}
	return period
}

// measureGuard takes one measurement of a guard's metric. A failure counts only if the period before now shows it too; period is called
// with the length of the metric's window. The value is always that of the whole window, so that two values can be compared. Guards are not
// replayed, so it drops the raw response.
func (s Sources) measureGuard(
	ctx context.Context, environment string, g *model.Guard, index int, period func(window time.Duration) time.Duration,
) model.MetricMeasured {
	args, spec := newArgumentReplacer(map[string]string{"environment": environment}, g.Args), &g.Metrics[index].Spec
	query := func(m *model.Metric, maxBurnWindow time.Duration, into *model.MetricMeasured) {
		s.queryMetric(ctx, m, args, args, maxBurnWindow, into)
	}
	out := model.MetricMeasured{Run: guardRun, Index: index}
	query(spec, 0, &out)
	whole := out
	if window := queryWindowOf(g.Args, spec); isBad(&whole.Measurement) && window.canShorten() &&
		!strings.HasPrefix(whole.Measurement.Detail, withoutData) {
		window.exclude("the time before the write", period(window.length), spec, query, &out)
	}
	if out.Measurement.Verdict == whole.Measurement.Verdict {
		out = whole
	}
	countThrottlingOnce(&g.Metrics[index].State, &out.Measurement)
	out.Raw = nil
	return out
}

// measureBaseline measures a metric before a write. A failure counts only if the time since the last rescue shows it too, and has the value
// that the whole window will show if nothing changes.
func (s Sources) measureBaseline(
	ctx context.Context, state *fsm.State, env *fsm.Environment, g *model.Guard, index int, now time.Time,
) model.Measurement {
	if state.ClusterVersion() < stateversion.GuardVerdicts {
		return s.measureGuard(ctx, env.Key(), g, index, func(time.Duration) time.Duration { return wholeWindow }).Measurement
	}
	sample := s.measureGuard(ctx, env.Key(), g, index, func(window time.Duration) time.Duration {
		rescue := guardrule.LastRescue(state, env, now.Add(-window-rollbackDelay).UnixMilli(), math.MaxInt64)
		if rescue == 0 {
			return wholeWindow
		}
		return now.Sub(time.UnixMilli(rescue)) - rollbackDelay
	}).Measurement
	if sample.Verdict == model.VerdictFailed {
		sample.Value = s.levelOfFailure(ctx, env.Key(), g, index, sample).Value
	}
	return sample
}

// maxHalvings limits the queries of levelOfFailure.
const maxHalvings = 4

// levelOfFailure returns how bad a failing metric is now. The whole window understates an incident that began within it, and a partial
// repair would then seem to make it worse. The window is therefore halved for as long as that gives a noticeably worse value.
func (s Sources) levelOfFailure(
	ctx context.Context,
	environment string,
	g *model.Guard,
	index int,
	level model.Measurement,
) model.Measurement {
	args, spec := newArgumentReplacer(map[string]string{"environment": environment}, g.Args), &g.Metrics[index].Spec
	window := queryWindowOf(g.Args, spec)
	for i := 1; i <= maxHalvings && window.canShorten() && spec.BurnRate == nil && window.length>>i >= time.Second; i++ {
		shortened, own := window.shorten((window.length >> i).Truncate(time.Second)), model.MetricMeasured{}
		s.queryMetric(ctx, &shortened, args, args, 0, &own)
		if own.Measurement.Verdict != model.VerdictFailed || !guardrule.IsNoticeablyWorse(spec, &level, &own.Measurement) {
			break
		}
		level = own.Measurement
	}
	return level
}

// guardProbeTimeout limits how long ProbeGuard delays a write.
const guardProbeTimeout = 5 * time.Second

// ProbeGuard measures each metric of a guard once, before its write. It returns model.Problems for the deciding metrics that cannot be
// measured, and a warning for each metric that is not healthy. For the started guard of a suspect write, it only warns of failing metrics.
func (s Sources) ProbeGuard(ctx context.Context, environment string, g *model.Guard) (warnings []string, err error) {
	return describeProbe(g, probeMetrics(ctx, g, func(ctx context.Context, index int) model.Measurement {
		return s.measureGuard(ctx, environment, g, index, func(time.Duration) time.Duration { return wholeWindow }).Measurement
	}))
}

// ProbeBaselines is ProbeGuard, and also returns the measurements for fsm.Proposal.Baselines.
func (s Sources) ProbeBaselines(
	ctx context.Context, state *fsm.State, env *fsm.Environment, g *model.Guard,
) (baselines map[string]model.Measurement, warnings []string, err error) {
	results := probeMetrics(ctx, g, func(ctx context.Context, index int) model.Measurement {
		return s.measureBaseline(ctx, state, env, g, index, time.Now())
	})
	baselines = map[string]model.Measurement{}
	warnings, err = describeProbe(g, results)
	if state.ClusterVersion() < stateversion.GuardVerdicts {
		return baselines, warnings, err
	}
	for i, x := range results {
		hasValue := x.Verdict != model.VerdictError && x.Verdict != model.VerdictNoData
		if hasValue && !g.Metrics[i].State.DryRun {
			baselines[g.Metrics[i].Spec.Name] = x
		}
	}
	return baselines, warnings, err
}

func probeMetrics(ctx context.Context, g *model.Guard, measure func(context.Context, int) model.Measurement) []model.Measurement {
	ctx, cancel := context.WithTimeout(ctx, guardProbeTimeout)
	defer cancel()
	results := make([]model.Measurement, len(g.Metrics))
	var queries sync.WaitGroup
	for i := range g.Metrics {
		queries.Go(func() { results[i] = measure(ctx, i) })
	}
	queries.Wait()
	return results
}

func describeProbe(g *model.Guard, results []model.Measurement) (warnings []string, err error) {
	var problems model.Problems
	for i, x := range results {
		m := &g.Metrics[i]
		name := fmt.Sprintf("metric %s of template %q", m.Spec.Name, g.Template)
		value := sentence.FormatResult(x.Value, &m.Spec)
		if value == "" {
			value = formatMeasurement(&x)
		}
		switch fails := x.Verdict == model.VerdictFailed && !m.State.DryRun; {
		case g.Suspect != "" && fails:
			warnings = append(warnings, fmt.Sprintf(
				"%s fails with %s, and %s, so guard %s reverts the write unless the metric recovers; to keep it, write with --guard off",
				name, value, fsm.Reword(g.Suspect), g.ID))
		case g.Suspect != "":
		case x.Verdict == model.VerdictError && !m.State.DryRun:
			problems = append(problems, model.Problems{
				{
					Field: "/guard",
					Code:  "guard.source",
					Message: fmt.Sprintf(
						"%s cannot be measured: %s; fix the metric or its source, or write with the guard off",
						name,
						x.Detail,
					),
				},
			}...)
		case x.Verdict == model.VerdictNoData:
			warnings = append(warnings, name+" has no data; the guard cannot pass until it has")
		case fails:
			warnings = append(warnings, fmt.Sprintf("%s already fails with %s; the guard cannot pass until it recovers", name, value))
		case x.Verdict == model.VerdictUndecided:
			warnings = append(warnings, fmt.Sprintf(
				"%s still shows an earlier failure (%s); that does not count against this write, but the guard cannot pass until it is gone",
				name,
				value,
			))
		case x.Verdict != model.VerdictSuccessful:
			warnings = append(warnings, fmt.Sprintf("%s is not healthy: %s", name, formatMeasurement(&x)))
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return warnings, nil
}
