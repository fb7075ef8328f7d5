package server

import (
	"cmp"
	"math"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// experimentAnalyzer computes experiment results for the API.
type experimentAnalyzer struct{ *integrations }

// Reaches returns an error if the metric address is not allowed.
func (a experimentAnalyzer) Reaches(tenant, address string) error {
	return cmp.Or(a.current.Load().providers.Covers(address), a.checkPrometheusAddress(tenant, address))
}

// Results analyzes an experiment's totals. history adds the time series and the breakdowns.
func (experimentAnalyzer) Results(x *model.Experiment, now int64, history bool) *hoistv1.ExperimentResults {
	r := experiment.Of(x, now)
	out := &hoistv1.ExperimentResults{
		Verdict:     string(r.Verdict),
		Variant:     r.Variant,
		Words:       r.Summary,
		Explanation: r.Explanation,
		HoursLeft:   r.Left.Hours(),
		Notes:       r.Notes,
		Intake:      encodeIntake(x),
		Split:       encodeSplit(r.Split),
		SafeToShip:  &r.SafeToShip,
	}
	if r.ExposedSplit.Users != nil {
		out.ExposedSplit = encodeSplit(r.ExposedSplit)
	}
	for _, b := range r.Blockers {
		out.Blockers = append(out.Blockers, &hoistv1.ShipBlocker{Variant: b.Variant, Code: b.Code, Metric: b.Metric, Text: b.Text})
	}
	if !r.PlannedEndAt.IsZero() {
		out.PlannedEndAt = timestamppb.New(r.PlannedEndAt)
	}
	for i, m := range r.Metrics {
		one := &hoistv1.ExperimentMetric{Metric: wire.EncodeMetric(m.OutcomeMetric), Guardrail: m.Guardrail, Arms: measuredArms(m, m.Arms)}
		if history {
			for _, p := range experiment.History(x, i) {
				one.History = append(one.History, &hoistv1.ExperimentPoint{At: timestamppb.New(p.At), Arms: measuredArms(m, p.Arms)})
			}
			for _, g := range experiment.Breakdown(x, i) {
				one.Breakdown = append(one.Breakdown, &hoistv1.ExperimentBreakdown{
					Attribute: g.Attribute,
					Value:     g.Value,
					Other:     g.Other,
					Arms:      measuredArms(m, g.Arms),
				})
			}
		}
		out.Metrics = append(out.Metrics, one)
	}
	return out
}

func encodeSplit(s experiment.Split) *hoistv1.ExperimentSplit {
	return &hoistv1.ExperimentSplit{People: clampCounts(s.Users...), Expected: s.Expected, PValue: s.P, Wrong: s.Wrong}
}

func encodeIntake(x *model.Experiment) *hoistv1.ExperimentIntake {
	if x.Intake == nil {
		return nil
	}
	exposed, counts := make([]int64, len(x.Arms)), make([]model.OutcomeIntake, len(x.Metrics))
	copy(exposed, x.Intake.Exposed)
	copy(counts, x.Intake.Outcomes)
	out := &hoistv1.ExperimentIntake{
		Exposed:     clampCounts(exposed...),
		TwoVariants: clampCounts(x.Intake.TwoVariants)[0],
		SampleRate:  math.Ldexp(1, -x.Intake.Halvings),
	}
	if at := x.Intake.UsersLostAt; at > 0 {
		out.UsersLostAt = timestamppb.New(time.UnixMilli(at))
	}
	for i, m := range x.Metrics {
		if n := clampCounts(counts[i].Matched, counts[i].Unmatched, counts[i].BelowThreshold); m.Metric.PerUser() {
			out.Metrics = append(out.Metrics, &hoistv1.MetricIntake{
				Metric:         m.Metric.Key,
				Matched:        n[0],
				Unmatched:      n[1],
				BelowThreshold: n[2],
			})
		}
	}
	for _, r := range x.Intake.Rejected {
		out.Rejected = append(out.Rejected, &hoistv1.RejectedEvents{
			Reason:  r.Reason,
			Events:  clampCounts(r.Events)[0],
			Event:   r.Event,
			Nearest: r.Nearest,
		})
	}
	return out
}

func measuredArms(m experiment.Metric, arms []experiment.Arm) (out []*hoistv1.ExperimentMeasured) {
	for _, arm := range arms {
		n := clampCounts(arm.Users, arm.Capped, arm.WithCovariate)
		out = append(out, &hoistv1.ExperimentMeasured{
			Variant:       arm.Variant,
			People:        n[0],
			Value:         arm.Value,
			Difference:    encodeDifference(m, arm.Difference),
			Capped:        n[1],
			WithCovariate: n[2],
			Denominator:   arm.Denominator,
		})
	}
	return out
}

func encodeDifference(m experiment.Metric, d *experiment.Difference) *hoistv1.ExperimentDifference {
	if d == nil {
		return nil
	}
	out := &hoistv1.ExperimentDifference{Estimate: d.Estimate, Low: d.Low, High: d.High, Relative: d.Relative, EValue: d.E, PValue: d.P,
		Verdict: string(d.Verdict), Safe: d.Safe, Text: m.Text(d), Confidence: d.Confidence, Latest: encodeDifference(m, d.Latest),
		Final: d.Final, VarianceReduction: d.VarianceReduction, Faded: d.Faded, AtPlannedEnd: encodeDifference(m, d.AtPlannedEnd),
		TooFewEvents: d.HasTooFewEvents()}
	if !d.DecidedAt.IsZero() {
		out.DecidedAt = timestamppb.New(d.DecidedAt)
	}
	return out
}

// clampCounts converts counts to uint32, because protobuf's JSON encoding writes 64-bit integers as strings.
func clampCounts(counts ...int64) []uint32 {
	out := make([]uint32, len(counts))
	for i, n := range counts {
		out[i] = uint32(min(n, 1<<32-1))
	}
	return out
}
