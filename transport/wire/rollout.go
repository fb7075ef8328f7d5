package wire

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/metrictable"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/measurement"
)

// EncodeRollout converts a rollout to a message. Unless detail is set, it omits the plan, runs and events, which make up most of its size.
func EncodeRollout(env *fsm.Environment, r *model.Rollout, detail bool) (*hoistv1.Rollout, error) {
	m := &hoistv1.Rollout{
		Id: r.ID, Name: r.Name, Environment: env.Key(), Flag: r.Flag, Seat: r.Controls, Candidate: r.Candidate, Stable: r.Stable,
		Phase: string(r.Phase), Reason: string(r.Reason), Cause: fsm.Reword(r.Cause), NeedsHuman: r.NeedsHuman(), Attempt: int32(r.Attempt),
		Step: int32(r.Step), Weight: percent(r.Weight), Rings: r.Rings, CreatedAt: millis(r.CreatedAt), Since: millis(r.Since),
		HoldEnd: optionalMillis(r.HoldEnd), EndedAt: optionalMillis(r.EndedAt),
		By: EncodeActor(r.By), Stalled: r.Stalled, Revision: r.Revision,
		Seq: r.Seq, PlanHash: r.PlanHash(), Steps: EncodeSteps(r.Steps()), Freeze: EncodeFreeze(env.FrozenFor(r.Flag)),
		Gates: encodeGates(r.Gates), Value: encodeOptional(r.Plan().Target.Value), Template: r.Template,
		Metrics: encodeCurrentMetrics(r), EndEvent: encodeEndEvent(r), InitialWeight: percent(r.InitialWeight()),
		Outcome: sentence.Outcome(r, ""), Hold: EncodeHold(fsm.RolloutHold(r)),
	}
	if r.Phase.Live() {
		m.EvidenceMissing, m.Proxies, m.StepAfterPromote = r.EvidenceMissing(), env.RoutesLack(r.Flag), int32(r.StepAfterPromote())
	}
	m.Summary = sentence.Rollout(r, sentence.Hindrances{Frozen: m.Freeze != nil, Proxies: m.Proxies != ""})
	for i, step := range m.GetSteps() {
		step.Weight, step.Omitted = max(step.GetWeight(), percent(r.MinWeight())), r.OmitsStep(i)
	}
	for _, a := range r.Approvals {
		m.Approvals = append(m.Approvals, EncodeActor(a))
	}
	for _, w := range r.Waiting() {
		x := &hoistv1.RolloutWait{Reason: string(w.Reason), Since: millis(w.Since), Why: fsm.Reword(w.Why)}
		if w.By != (model.Actor{}) {
			x.By = EncodeActor(w.By)
		}
		m.Waits = append(m.Waits, x)
	}
	if !detail {
		return m, nil
	}
	plan, err := planStruct(r.Plan())
	if err != nil {
		return nil, err
	}
	m.Plan = plan
	for i := range r.Runs {
		m.Runs = append(m.Runs, encodeRun(r, &r.Runs[i]))
	}
	for i := range r.History() {
		m.Events = append(m.Events, encodeEvent(r, &r.History()[i]))
	}
	return m, nil
}

// encodeCurrentMetrics returns the metrics of the runs that apply to the current step, each with only its newest measurement.
func encodeCurrentMetrics(r *model.Rollout) (out []*hoistv1.RolloutMetric) {
	for _, kind := range []model.RunKind{model.RunInline, model.RunBackground} {
		run := r.LastRun(kind)
		if run == nil {
			continue
		}
		for _, state := range run.Metrics {
			state.Last = state.Last[max(0, len(state.Last)-1):]
			out = append(out, encodeMetric(r.Metric(run, &state), &state))
		}
	}
	return out
}

// encodeEndEvent returns the event that ended a rollout, without its evidence, or nil for a live rollout.
func encodeEndEvent(r *model.Rollout) *hoistv1.RolloutEvent {
	e := sentence.EndEvent(r)
	if e == nil {
		return nil
	}
	m := encodeEvent(r, e)
	m.Evidence = nil
	return m
}

// EncodeRecords returns the records of a rollout's events and the head of their hash chain.
func EncodeRecords(r *model.Rollout) (records [][]byte, head string) {
	for _, e := range r.History() {
		records = append(records, e.Record())
	}
	return records, r.Head()
}

// EncodeReceivers returns the delivery status of each webhook that a plan notifies. The counts are per webhook, not per rollout.
func EncodeReceivers(state *fsm.State, p *model.Plan) (out []*hoistv1.NoticeReceiver) {
	for _, text := range p.Notify {
		m := &hoistv1.NoticeReceiver{Name: strings.TrimPrefix(text, model.NotifyWebhook)}
		if r, ok := state.Receiver(m.Name); ok {
			m.Waiting, m.Delivered, m.Dropped, m.DroppedAt, m.DroppedWhy =
				int32(len(r.Waiting())), r.Delivered, r.Dropped, optionalMillis(r.DroppedAt), r.DroppedWhy
			m.Failing, m.FailingSince = r.Failing, optionalMillis(r.FailingSince)
		}
		out = append(out, m)
	}
	return out
}

// planStruct returns the plan as a generic JSON object, so that new plan fields need no schema change.
func planStruct(p *model.Plan) (*structpb.Struct, error) {
	data, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("plan %s: %w", p.Name, err)
	}
	out := &structpb.Struct{}
	if err := out.UnmarshalJSON(data); err != nil {
		return nil, fmt.Errorf("plan %s: %w", p.Name, err)
	}
	return out, nil
}

// percent converts the state's thousandths of a percent to percent.
func percent(p model.Percent) float64 { return float64(p) / 1000 }

// optionalMillis converts Unix milliseconds, and returns nil for 0.
func optionalMillis(ms int64) *timestamppb.Timestamp {
	if ms == 0 {
		return nil
	}
	return timestamppb.New(time.UnixMilli(ms))
}

// EncodeSteps returns each step's description and weight. A step that sets no weight keeps the previous one.
func EncodeSteps(list []model.Step) (out []*hoistv1.RolloutStep) {
	weight := model.Percent(0)
	for i := range list {
		if s := &list[i]; s.SetWeight != nil {
			weight = *s.SetWeight
		}
		m := encodeStep(&list[i])
		m.Text, m.Weight = stepText(&list[i]), percent(weight)
		out = append(out, m)
	}
	return out
}

// encodeStep returns the kind of a step and the fields of that kind.
func encodeStep(s *model.Step) *hoistv1.RolloutStep {
	m := &hoistv1.RolloutStep{}
	switch {
	case s.SetWeight != nil:
		m.Kind = "setWeight"
	case s.SetRing != "":
		m.Kind, m.Names = "setRing", []string{s.SetRing}
	case s.Hold != nil:
		m.Kind, m.HoldSeconds = "hold", s.Hold.For.Of().Seconds()
	case s.Approval != nil:
		m.Kind, m.Approvals = "approval", int32(s.Approval.Needed())
	case s.Gates != nil:
		m.Kind = "gates"
		for _, g := range *s.Gates {
			m.Names = append(m.Names, g.Name)
		}
	default:
		m.Kind = "analysis"
		for _, metric := range s.Analysis.Metrics {
			m.Names = append(m.Names, metric.Name)
		}
	}
	return m
}

// stepText returns a short description of a step, using the plan's field names.
func stepText(s *model.Step) string {
	switch {
	case s.SetWeight != nil:
		return "setWeight " + s.SetWeight.String()
	case s.SetRing != "":
		return "setRing " + s.SetRing
	case s.Hold != nil && s.Hold.Forever():
		return "hold until promoted"
	case s.Hold != nil:
		return "hold " + duration.Format(s.Hold.For.Of())
	case s.Approval != nil:
		return fmt.Sprintf("approval by %d", max(1, s.Approval.Count))
	case s.Gates != nil:
		return "gates " + strings.Join(encodeStep(s).GetNames(), ", ")
	}
	return "analysis of " + strings.Join(encodeStep(s).GetNames(), ", ")
}

func encodeGates(list model.GateVerdicts) (out []*hoistv1.RolloutGate) {
	for _, v := range list {
		out = append(out, &hoistv1.RolloutGate{
			Name:          v.Name,
			Kind:          v.Kind,
			State:         string(v.State),
			Why:           fsm.Reword(v.Why),
			NeedsApproval: v.NeedsApproval,
		})
	}
	return out
}

func encodeRun(r *model.Rollout, run *model.Run) *hoistv1.RolloutRun {
	m := &hoistv1.RolloutRun{Id: int32(run.ID), Kind: string(run.Kind), Step: int32(run.Step), Phase: string(run.Phase),
		Started: millis(run.Started), Ended: optionalMillis(run.Ended)}
	if run.By != nil {
		m.OverriddenBy = EncodeActor(*run.By)
	}
	for i := range run.Metrics {
		m.Metrics = append(m.Metrics, encodeMetric(r.Metric(run, &run.Metrics[i]), &run.Metrics[i]))
	}
	return m
}

func encodeMetric(by *model.Metric, s *model.MetricState) *hoistv1.RolloutMetric {
	m := &hoistv1.RolloutMetric{Name: s.Name, DryRun: s.DryRun, Phase: string(s.Phase), Query: s.Query, Count: int32(s.Count),
		Successful: int32(s.Successful), Failed: int32(s.Failed), Inconclusive: int32(s.Inconclusive), Errors: int32(s.Errors),
		NoData: int32(s.NoData), ConsecutiveErrors: int32(s.ConsecutiveErrors), ConsecutiveSuccess: int32(s.ConsecutiveSuccess),
		SuccessCondition: by.SuccessCondition, FailureCondition: by.FailureCondition,
		FailureLimit: int32(by.FailureLimit), Unit: sentence.Unit(by),
		Provider: by.Provider().Name, Global: by.Scope == model.ScopeGlobal, Table: encodeTable(s.Table)}
	for _, x := range s.Last {
		m.Measurements = append(m.Measurements, measurement.Encode(by, &x))
	}
	return m
}

// encodeTable converts the stored table of a metric. It returns nil if there is none.
func encodeTable(stored string) *hoistv1.MetricTable {
	t, ok := metrictable.Decode(stored)
	if !ok {
		return nil
	}
	m := &hoistv1.MetricTable{Caption: t.Caption, Candidate: t.Candidate, Stable: t.Stable, Note: t.Note}
	for _, row := range t.Rows {
		m.Rows = append(m.Rows, &hoistv1.MetricTableRow{
			Id: row.ID, Label: row.Label, Candidate: row.Candidate, Stable: row.Stable, Deciding: row.Deciding,
		})
	}
	return m
}

func encodeEvent(r *model.Rollout, e *model.Event) *hoistv1.RolloutEvent {
	m := &hoistv1.RolloutEvent{Seq: e.Seq, Revision: e.Revision, At: millis(e.At), Kind: e.Kind, Move: string(e.Action),
		Actor: EncodeActor(e.Actor), Attempt: int32(e.Attempt), From: int32(e.From), Step: int32(e.Step), Weight: percent(e.Weight),
		Phase: string(e.Phase), Reason: string(cmp.Or(e.Added, e.Pause)), Rule: e.Rule, Why: fsm.Reword(e.Why), Override: e.Override,
		Summary: sentence.Event(r, e)}
	if e.Previous != nil && e.Step != e.From {
		m.Gates = encodeGates(e.Previous.Gates)
	}
	for i := range e.Evidence {
		x := &e.Evidence[i]
		by := r.Metric(&model.Run{Kind: x.Kind, Step: x.Step}, &x.MetricState)
		m.Evidence = append(m.Evidence, &hoistv1.RolloutEvidence{Run: int32(x.Run), Kind: string(x.Kind), Step: int32(x.Step),
			Metric: encodeMetric(by, &x.MetricState)})
	}
	return m
}

// EncodeFreeze turns a freeze into a message; nil for none.
func EncodeFreeze(f *model.Frozen) *hoistv1.Freeze {
	if f == nil {
		return nil
	}
	return &hoistv1.Freeze{Reason: f.Reason, By: EncodeActor(f.By), Since: millis(f.Since), Until: optionalMillis(f.Until),
		Of: string(f.Of), Flag: f.Flag, Kind: string(f.Kind), DelaysEnds: !f.PassesEnds}
}

// EncodeBudget turns an error budget into a message; nil for none.
func EncodeBudget(env *fsm.Environment) *hoistv1.Budget {
	b, burn, _ := env.Budget()
	if b == nil {
		return nil
	}
	return &hoistv1.Budget{
		Objective: b.Objective,
		Period:    b.Span().String(),
		Interval:  b.Every().String(),
		Address:   b.Address,
		Source:    b.Source,
		Bad:       b.Bad,
		Total:     b.Total,
		Tier:      string(burn.Tier),
		Numbers:   burn.Numbers,
		At:        optionalMillis(burn.At),
		Failing:   burn.Failing,
	}
}
