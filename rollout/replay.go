package rollout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// Replayed is the result of re-evaluating one rollout event from its record alone.
type Replayed struct {
	Event         *model.Event
	Judged        int       // number of measurements and metrics that were re-evaluated
	Discrepancies []string  // discrepancies between the record and the re-evaluation
	Again         *Decision // the controller's decision on the record; nil for an operator's action
	Other         *Decision // the decision under the alternative plan; nil without one
	Notes         []string  // caveats about Other
}

// Replay re-evaluates the events of a rollout: each stored measurement against its conditions, each metric from its counters, and each of
// the controller's transitions with Decide. It compares verdicts, phases, transitions, rule IDs and pause reasons, and never human-readable
// text.
//
// other is an optional alternative plan for the same change. Only its metrics with the same names, their limits and its failure handling
// are applied, to the measurements that the records contain.
func Replay(plan, other *model.Plan, events []*model.Event) []Replayed {
	known := collectMeasurements(events)
	var out []Replayed
	for _, e := range events {
		x := Replayed{Event: e}
		if r, ok := model.RolloutBefore(plan, e); ok {
			x.checkVerdicts(r)
			x.checkDecision(r)
		}
		if r, ok := rolloutBeforeWithPlan(other, plan, e); ok {
			x.decideWithOtherPlan(r, known)
		}
		out = append(out, x)
	}
	return out
}

// rolloutBeforeWithPlan reconstructs the rollout as if it had been started with the plan other, which must have as many steps as plan.
func rolloutBeforeWithPlan(other, plan *model.Plan, e *model.Event) (*model.Rollout, bool) {
	if other == nil || len(other.ExpandedSteps()) != len(plan.ExpandedSteps()) {
		return nil, false
	}
	return model.RolloutBefore(other, e)
}

func (rp *Replayed) addDiscrepancy(format string, args ...any) {
	rp.Discrepancies = append(rp.Discrepancies, fmt.Sprintf(format, args...))
}

// checkVerdicts recomputes the verdict of every stored measurement and the phase of every metric.
func (rp *Replayed) checkVerdicts(r *model.Rollout) {
	for i := range r.Runs {
		run := &r.Runs[i]
		for j := range run.Metrics {
			m := &run.Metrics[j]
			spec := r.Metric(run, m)
			for _, one := range m.Last {
				if again, ok := reevaluateRecorded(spec, &one); ok {
					rp.Judged++
					if again.Verdict != one.Verdict {
						rp.addDiscrepancy("metric %s measured %s, which is %s by its conditions, but %s was recorded",
							m.Name, formatMeasurement(&one), again.Verdict, one.Verdict)
					}
				}
			}
			switch m.Phase {
			case model.RunCancelled, model.RunOverridden, model.RunNoData: // these phases are not derived from the counters
				continue
			}
			rp.Judged++
			if again, why := m.Evaluate(spec, rp.Event.At); again != m.Phase {
				rp.addDiscrepancy("metric %s is %s by its counters (%s), but %s was recorded", m.Name, again, why, m.Phase)
			}
		}
	}
}

// checkDecision runs Decide again and compares its result with the recorded transition.
func (rp *Replayed) checkDecision(r *model.Rollout) {
	e := rp.Event
	if e.Rule == "" {
		return
	}
	var waitsEnd int64
	if e.Rule != rolloutrule.Deadline && pauseReasonOf(e) != model.ReasonDeadline && mayImposeWait(r) {
		waitsEnd = e.At // the record cannot show that the deadline was running
	}
	d := decideAfterWait(time.UnixMilli(e.At), r, gatesOf(e), waitsEnd)
	rp.Again = &d
	if d.Action != e.Action || d.Rule != e.Rule || d.Pause != pauseReasonOf(e) {
		rp.addDiscrepancy("the controller would decide %s by rule %s, but %s by rule %s was recorded",
			actionOrNothing(d.Action), d.Rule, e.Action.Text(), e.Rule)
	}
}

// pauseReasonOf returns the pause reason that an event added, or "" if the event is not a pause.
func pauseReasonOf(e *model.Event) model.Reason {
	if e.Action == model.RolloutActionHold {
		return cmp.Or(e.Added, e.Pause)
	}
	return ""
}

func actionOrNothing(m model.RolloutAction) string {
	if m == "" {
		return "nothing"
	}
	return m.Text()
}

// gatesOf returns the external conditions that were recorded with an event.
func gatesOf(e *model.Event) Gates {
	g := Gates{Frozen: e.Previous.Frozen, Version: e.Previous.Version}
	if e.Previous.Burn != nil {
		g.Burn = *e.Previous.Burn
	}
	return g
}

// seriesKey identifies the measurements of one metric in one run.
type seriesKey struct {
	run  int
	name string
}

// collectMeasurements returns the measurements that the events contain, by metric and in chronological order.
func collectMeasurements(events []*model.Event) map[seriesKey][]model.Measurement {
	out := map[seriesKey][]model.Measurement{}
	for _, e := range events {
		for _, x := range e.Evidence {
			at := seriesKey{x.Run, x.Name}
			for _, m := range x.Last {
				if list := out[at]; len(list) == 0 || m.At > list[len(list)-1].At {
					out[at] = append(list, m)
				}
			}
		}
	}
	return out
}

// decideWithOtherPlan sets Other to the decision of the alternative plan on the same measurements.
func (rp *Replayed) decideWithOtherPlan(r *model.Rollout, known map[seriesKey][]model.Measurement) {
	e := rp.Event
	for i := range r.Runs {
		run := &r.Runs[i]
		for j := range run.Metrics {
			m := &run.Metrics[j]
			spec := r.Metric(run, m)
			list := slices.Clone(known[seriesKey{run.ID, m.Name}])
			list = slices.DeleteFunc(list, func(one model.Measurement) bool { return one.At > e.At })
			if total := m.Total(); len(list) < total {
				rp.Notes = append(rp.Notes,
					fmt.Sprintf("the record contains %d of the %d measurements of metric %s", len(list), total, m.Name))
			}
			for k := range list {
				if again, ok := reevaluateRecorded(spec, &list[k]); ok {
					list[k].Verdict = again.Verdict
				}
			}
			m.Recount(list)
		}
	}
	r.RecomputePhases(e.At)
	d := Decide(time.UnixMilli(e.At), r, gatesOf(e))
	rp.Other = &d
}

// reevaluateRecorded evaluates the stored value of a measurement again. It returns false if the record lacks the full value, because the
// query failed, the response was partial or the value was truncated, and if the value was not evaluated.
func reevaluateRecorded(spec *model.Metric, m *model.Measurement) (model.Measurement, bool) {
	why, hasOwnRule := reasons.Of(m), spec.BurnRate != nil || spec.Outcomes != nil || spec.Requests != nil
	if hasOwnRule || m.Verdict == model.VerdictError || m.Verdict == model.VerdictUndecided || why.SourceUnavailable() || why.Partial ||
		m.StableUnhealthy && m.Stable == "" {
		return model.Measurement{}, false
	}
	value, ok := parseRecordedValue(spec, m.Value)
	stable, okToo := parseRecordedValue(spec, m.Stable)
	if !ok || !okToo {
		return model.Measurement{}, false
	}
	if reasons.Of(m).EarlierStable {
		spec = withoutStableGuard(spec)
	}
	queriesStable := spec.GuardStable || condition.ComparesStable(spec)
	return reevaluate(m.Verdict, spec, queryResult{queried: true, Response: Response{Value: value}},
		queryResult{queried: queriesStable, Response: Response{Value: stable}}), true
}

// parseRecordedValue parses the output of condition.FormatValue.
func parseRecordedValue(spec *model.Metric, text string) (any, bool) {
	switch inner, list := strings.CutPrefix(strings.TrimSuffix(text, "]"), "["); {
	case text == "":
		return nil, true
	case strings.HasSuffix(text, "…"): // the value was truncated
		return nil, false
	case spec.Prometheus == nil:
		if f, err := strconv.ParseFloat(text, 64); err == nil {
			return f, true
		}
		var v any
		err := json.Unmarshal([]byte(text), &v)
		return v, err == nil
	case list:
		values := []float64{}
		for part := range strings.FieldsSeq(inner) {
			f, err := strconv.ParseFloat(part, 64)
			if err != nil {
				return nil, false
			}
			values = append(values, f)
		}
		return values, true
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil
}
