package wire

import (
	"cmp"
	"math"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeExperiment turns an experiment into a message, without its results.
func EncodeExperiment(env *fsm.Environment, x *model.Experiment) *hoistv1.Experiment {
	m := &hoistv1.Experiment{
		Key:         x.Key,
		Name:        x.Name,
		Hypothesis:  x.Hypothesis,
		Environment: env.Key(),
		Flag:        x.Flag,
		Controls:    x.Controls,
		SplitBy:     x.SplitBy,
		Metric:      x.Metric,
		Guardrails:  x.Guardrails,
		State:       string(x.State),
		Winner:      x.Winner,
		Reason:      x.Why,
		CreatedBy:   EncodeActor(x.By),
		CreatedAt:   millis(x.CreatedAt),
		StartedAt:   timestampOrNil(x.StartedAt),
		Since:       millis(x.Since),

		Revision:         x.Revision,
		Moves:            x.State.Allowed(),
		Group:            x.Group,
		GroupShare:       float64(x.GroupShare) / 1000,
		PlannedUsers:     uint32(x.PlannedUsers),
		PlannedEnd:       x.PlannedEnd,
		Covariate:        x.Covariate,
		Breakdown:        x.Breakdown,
		PauseOnGuardrail: x.PauseOnGuardrail,
	}
	m.ContinueOnGuardrail = len(x.Guardrails) > 0 && !x.PauseOnGuardrail
	if x.MinDuration != 0 {
		m.MinDuration = x.MinDuration.String()
	}
	for _, arm := range x.Arms {
		m.Arms = append(m.Arms, &hoistv1.ExperimentArm{Variant: arm.Variant, Weight: float64(arm.Weight) / 1000})
	}
	return m
}

// timestampOrNil converts Unix milliseconds, and returns nil for 0.
func timestampOrNil(ms int64) *timestamppb.Timestamp {
	if ms == 0 {
		return nil
	}
	return millis(ms)
}

// DecodeExperiment converts the operator-defined fields of an experiment, and ignores server-set fields.
func DecodeExperiment(m *hoistv1.Experiment) (*model.ExperimentPlan, error) {
	p := &model.ExperimentPlan{
		Key:              m.GetKey(),
		Name:             m.GetName(),
		Hypothesis:       m.GetHypothesis(),
		Flag:             m.GetFlag(),
		Controls:         m.GetControls(),
		SplitBy:          m.GetSplitBy(),
		Metric:           m.GetMetric(),
		Guardrails:       m.GetGuardrails(),
		Group:            m.GetGroup(),
		PlannedUsers:     int64(m.GetPlannedUsers()),
		PlannedEnd:       m.GetPlannedEnd(),
		Covariate:        m.GetCovariate(),
		Breakdown:        m.GetBreakdown(),
		PauseOnGuardrail: m.GetPauseOnGuardrail() || len(m.GetGuardrails()) > 0 && !m.GetContinueOnGuardrail(),
	}
	if m.GetPauseOnGuardrail() && m.GetContinueOnGuardrail() {
		return nil, evaluator.Problems{{
			Field: "/continueOnGuardrail", Code: "experiment.pause-on-guardrail",
			Message: "contradicts pauseOnGuardrail; set only one of them",
		}}
	}
	if err := p.MinDuration.UnmarshalText([]byte(cmp.Or(m.GetMinDuration(), "0s"))); err != nil {
		return nil, evaluator.Problems{{Field: "/minDuration", Code: "decode.duration", Message: err.Error()}}
	}
	var err error
	p.GroupShare, err = decodePercent("/groupShare", m.GetGroupShare())
	if err != nil {
		return nil, err
	}
	for _, arm := range m.GetArms() {
		weight, err := decodePercent("/arms", arm.GetWeight())
		if err != nil {
			return nil, err
		}
		p.Arms = append(p.Arms, model.ExperimentArm{Variant: arm.GetVariant(), Weight: weight})
	}
	return p, nil
}

// decodePercent rejects precision beyond a thousandth of a percent instead of rounding silently.
func decodePercent(field string, percent float64) (model.Percent, error) {
	n := math.Round(percent * 1000)
	if !(n >= 0 && n <= float64(model.All)) || math.Abs(n-percent*1000) > 1e-6 {
		return 0, evaluator.Problems{
			{Field: field, Code: "decode.percent", Message: "invalid percentage: expected 0 to 100 with at most three decimals"},
		}
	}
	return model.Percent(n), nil
}

// EncodeMetric turns a metric into a message.
func EncodeMetric(x model.OutcomeMetric) *hoistv1.Metric {
	m := &hoistv1.Metric{Key: x.Key, Name: x.Name, Kind: string(x.Kind), Event: x.Event, Good: string(x.Good), Window: x.Window.String(),
		Threshold: x.Threshold, Margin: float64(x.Margin) / 1000, Cap: x.Cap, Denominator: x.Denominator, From: x.From}
	if x.Grace != 0 {
		m.Grace = x.Grace.String()
	}
	if p := x.Prometheus; !x.PerUser() {
		m.Window, m.Prometheus = "", &hoistv1.MetricCounters{
			Address: p.Address,
			Source:  p.Source,
			Events:  string(p.Events),
			Total:   string(p.Total),
		}
	}
	return m
}

// DecodeMetric reads a metric.
func DecodeMetric(m *hoistv1.Metric) (*model.OutcomeMetric, error) {
	x := &model.OutcomeMetric{
		Key:         m.GetKey(),
		Name:        m.GetName(),
		Kind:        model.OutcomeKind(m.GetKind()),
		Event:       m.GetEvent(),
		Good:        model.Direction(m.GetGood()),
		Threshold:   m.GetThreshold(),
		Cap:         m.GetCap(),
		Denominator: m.GetDenominator(),
		From:        m.GetFrom(),
	}
	if math.IsNaN(x.Cap) || math.IsInf(x.Cap, 0) {
		return nil, evaluator.Problems{{Field: "/cap", Code: "metric.cap", Message: "invalid cap: expected a finite number"}}
	}
	window := m.GetWindow()
	if p := m.GetPrometheus(); p != nil {
		x.Prometheus = model.Counters{
			Address: p.GetAddress(),
			Source:  p.GetSource(),
			Events:  model.Counter(p.GetEvents()),
			Total:   model.Counter(p.GetTotal()),
		}
		window = cmp.Or(window, "0s")
	}
	if err := x.Window.UnmarshalText([]byte(window)); err != nil {
		return nil, evaluator.Problems{{Field: "/window", Code: "decode.duration", Message: err.Error()}}
	}
	if grace := m.GetGrace(); grace != "" {
		if err := x.Grace.UnmarshalText([]byte(grace)); err != nil {
			return nil, evaluator.Problems{{Field: "/grace", Code: "decode.duration", Message: err.Error()}}
		}
	}
	margin, err := decodePercent("/margin", m.GetMargin())
	x.Margin = margin
	return x, err
}
