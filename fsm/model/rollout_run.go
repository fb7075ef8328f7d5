package model

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Run is one execution of an analysis: a set of metrics that are measured concurrently, each with a MetricState. An analysis step has an
// inline run, whose success ends the step. The background analysis has one run at a time.
type Run struct {
	ID      int           `json:"id"` // from 1 in its rollout
	Kind    RunKind       `json:"kind"`
	Step    int           `json:"step"` // in which it began
	Attempt int           `json:"attempt"`
	Started int64         `json:"started"`
	Ended   int64         `json:"ended,omitzero"`
	Phase   RunPhase      `json:"phase"`
	By      *Actor        `json:"by,omitzero"` // who overrode it
	Metrics []MetricState `json:"metrics"`
}

// RunKind distinguishes the run of an analysis step from that of the background analysis.
type RunKind string

// The kinds of runs.
const (
	RunInline     RunKind = "inline"
	RunBackground RunKind = "background"
)

// RunPhase is the status of a metric or a run.
type RunPhase string

// The phases of metrics and runs.
const (
	RunPending      RunPhase = "Pending" // nothing was measured yet
	RunRunning      RunPhase = "Running"
	RunSuccessful   RunPhase = "Successful"
	RunInconclusive RunPhase = "Inconclusive" // too many inconclusive measurements, or too few successful ones
	RunNoData       RunPhase = "NoData"       // it had no data for longer than its noDataTimeout
	RunError        RunPhase = "Error"        // too many consecutive provider errors
	RunFailed       RunPhase = "Failed"       // too many failed measurements, or too few consecutive successes
	RunCancelled    RunPhase = "Cancelled"    // ended without a result
	RunOverridden   RunPhase = "Overridden"   // an operator advanced without its result
)

func (p RunPhase) isOpen() bool { return p == RunPending || p == RunRunning }

// severity ranks phases from best to worst. It returns -1 for cancelled and overridden.
func (p RunPhase) severity() int {
	return slices.Index([]RunPhase{RunSuccessful, RunRunning, RunPending, RunInconclusive, RunNoData, RunError, RunFailed}, p)
}

// Verdict is the classification of one measurement.
type Verdict string

// The verdicts.
const (
	VerdictSuccessful   Verdict = "Successful"
	VerdictFailed       Verdict = "Failed"
	VerdictInconclusive Verdict = "Inconclusive" // neither good nor bad
	VerdictError        Verdict = "Error"        // the query failed, or its result could not be evaluated
	VerdictNoData       Verdict = "NoData"       // the response had no data
	VerdictUndecided    Verdict = "Undecided"    // more users are needed for a verdict; not counted
)

// Measurement is the result of one query of a metric.
type Measurement struct {
	At      int64   `json:"at"` // leader time at which it was recorded
	Verdict Verdict `json:"verdict"`
	Value   string  `json:"value,omitempty"`
	Stable  string  `json:"stable,omitempty"` // of the stable cohort
	Detail  string  `json:"detail,omitempty"` // the error, or the basis of the verdict
	Digest  string  `json:"digest,omitempty"` // SHA-256 of the raw response, hex
	// StableUnhealthy: the stable cohort fails as well, so the verdict is Inconclusive.
	StableUnhealthy bool `json:"stableUnhealthy,omitzero"`
	// Recent is the verdict of a shorter window, if a guard has queried one and it differs from the whole window. Since state version 8.
	Recent Verdict `json:"recent,omitempty"`
}

// MetricState holds the counts and recent measurements of one metric in a run.
type MetricState struct {
	Name               string   `json:"name"`
	Index              int      `json:"index"` // in the list of the plan
	DryRun             bool     `json:"dryRun,omitzero"`
	Phase              RunPhase `json:"phase"`
	Query              string   `json:"query,omitempty"` // the newest, with its arguments filled in
	Count              int      `json:"count,omitzero"`  // measurements that counted
	Successful         int      `json:"successful,omitzero"`
	Failed             int      `json:"failed,omitzero"`
	Inconclusive       int      `json:"inconclusive,omitzero"`
	Errors             int      `json:"errors,omitzero"`
	NoData             int      `json:"noData,omitzero"`
	ConsecutiveErrors  int      `json:"consecutiveErrors,omitzero"` // measurements without data do not reset it
	ConsecutiveSuccess int      `json:"consecutiveSuccess,omitzero"`
	SinceRaise         int      `json:"sinceRaise,omitzero"` // successes since the audience last grew
	ErrorsSinceRaise   int      `json:"errorsSinceRaise,omitzero"`
	// start of the current streak without data; leader time, unix ms; 0 if there is none
	NoDataSince int64         `json:"noDataSince,omitzero"`
	Last        []Measurement `json:"last,omitempty"` // up to 10, oldest first
	// Table is the evidence of the newest measurement, which the state machine does not interpret. Events and the rollout log omit it.
	Table string `json:"table,omitempty"`
	// ProgressedAt is the time of the last measurement with MetricMeasured.Progresses. Events omit it.
	ProgressedAt int64 `json:"progressedAt,omitzero"`
}

const maxMeasurements = 10

// Total is how many measurements were taken, counted or not.
func (m *MetricState) Total() int { return m.Count + m.Errors + m.NoData }

// Newest is the last measurement, nil before the first.
func (m *MetricState) Newest() *Measurement {
	if len(m.Last) == 0 {
		return nil
	}
	return &m.Last[len(m.Last)-1]
}

// Metric returns the plan's definition of a run's metric.
func (r *Rollout) Metric(run *Run, m *MetricState) *Metric {
	var list []Metric
	if run.Kind == RunBackground {
		list = r.plan.plan.Analysis.Background.metricsWithDefaults()
	} else {
		list = r.plan.steps[run.Step].Analysis.Metrics
	}
	return &list[m.Index]
}

// Add records a measurement. A later success does not reset the failure count.
func (m *MetricState) Add(x Measurement) {
	m.Last = append(slices.Clone(m.Last[max(0, len(m.Last)-maxMeasurements+1):]), x)
	if x.Verdict != VerdictSuccessful {
		m.ConsecutiveSuccess = 0
	}
	if x.Verdict != VerdictNoData {
		m.NoDataSince = 0
	}
	switch x.Verdict {
	case VerdictUndecided:
		return
	case VerdictError:
		m.Errors++
		m.ConsecutiveErrors++
		return
	case VerdictNoData:
		m.NoData++
		if m.NoDataSince == 0 {
			m.NoDataSince = x.At
		}
		return
	}
	// Errors and measurements without data do not count towards the plan's count.
	m.Count++
	m.ConsecutiveErrors = 0
	switch x.Verdict {
	case VerdictSuccessful:
		m.Successful++
		m.ConsecutiveSuccess++
		m.SinceRaise++
	case VerdictFailed:
		m.Failed++
	case VerdictInconclusive:
		m.Inconclusive++
	}
}

// Evaluate returns the metric's phase for its counts, with an explanation, by the first rule that applies. A limit is exceeded only by a
// larger count. Failure rules come first, so a metric that exceeds a limit with its last measurement does not succeed.
func (m *MetricState) Evaluate(by *Metric, now int64) (RunPhase, string) {
	over := func(n, limit int) bool { return limit >= 0 && n > limit }
	enough := by.Total() > 0 && m.Count >= by.Total()
	switch {
	case m.Total() == 0:
		return RunPending, "nothing was measured yet"
	case over(m.Failed, by.FailureLimit):
		return RunFailed, "more failures than failureLimit"
	case over(m.ConsecutiveErrors, by.ErrorLimit()):
		return RunError, "more errors in a row than consecutiveErrorLimit"
	case over(m.Inconclusive, by.InconclusiveLimit):
		return RunInconclusive, "more inconclusive measurements than inconclusiveLimit"
	case m.NoDataSince > 0 && now-m.NoDataSince >= by.NoDataLimit():
		return RunNoData, "no data for longer than noDataTimeout"
	case by.ConsecutiveSuccessLimit > 0 && m.ConsecutiveSuccess >= by.ConsecutiveSuccessLimit:
		return RunSuccessful, "consecutiveSuccessLimit reached"
	case enough && by.FailureLimit >= 0 && by.ConsecutiveSuccessLimit > 0:
		return RunInconclusive, "count reached before failureLimit or consecutiveSuccessLimit"
	case enough && by.FailureLimit < 0:
		return RunFailed, "count reached without the required consecutive successes"
	case enough && m.Successful == 0:
		return RunInconclusive, "count reached without one success"
	case enough:
		return RunSuccessful, "count reached"
	}
	return RunRunning, "still measuring"
}

// updatePhase derives the phases of the metrics and the run from the counts. A metric's terminal phase never changes.
func (run *Run) updatePhase(r *Rollout, now int64) {
	for i := range run.Metrics {
		m := &run.Metrics[i]
		if m.Phase.isOpen() {
			m.Phase, _ = m.Evaluate(r.Metric(run, m), now)
		}
	}
	worst, complete := RunSuccessful, true
	decides := slices.ContainsFunc(run.Metrics, func(m MetricState) bool { return !m.DryRun })
	for i := range run.Metrics {
		m := &run.Metrics[i]
		// A dry run only reports. It counts here only if the run has no other metrics.
		if m.DryRun && decides {
			continue
		}
		if m.DryRun { // with only dry-run metrics, the run lasts until the last one ends
			complete = complete && !m.Phase.isOpen()
			continue
		}
		complete = complete && !m.Phase.isOpen()
		if m.Phase.severity() > worst.severity() {
			worst = m.Phase
		}
	}
	switch {
	// One bad metric ends the run at once; success needs all of them.
	case worst.severity() >= RunInconclusive.severity() || complete:
		run.end(now, worst)
	case !decides:
		run.Phase = RunRunning
	default:
		run.Phase = worst
	}
}

// end closes the run. Unfinished metrics are cancelled, never marked successful.
func (run *Run) end(now int64, phase RunPhase) {
	run.Phase, run.Ended = phase, now
	for i := range run.Metrics {
		if m := &run.Metrics[i]; m.Phase.isOpen() {
			m.Phase = RunCancelled
		}
	}
}

// finish closes the run when its rollout completes. Unfinished metrics with at least one success are marked successful.
func (run *Run) finish(now int64) {
	phase := RunSuccessful
	for i := range run.Metrics {
		m := &run.Metrics[i]
		if m.Phase.isOpen() && m.Successful > 0 {
			m.Phase = RunSuccessful
		}
		if !m.DryRun && m.Phase != RunSuccessful {
			phase = RunCancelled
		}
	}
	run.end(now, phase)
}

// metricsWithErrors names the metrics that had more errors than successes.
func (run *Run) metricsWithErrors() (names []string) {
	if run.Kind != RunBackground || !run.Phase.isOpen() && run.Phase != RunSuccessful {
		return nil
	}
	for i := range run.Metrics {
		if m := &run.Metrics[i]; !m.DryRun && (m.Errors > m.Successful || m.ErrorsSinceRaise > m.SinceRaise) {
			names = append(names, m.Name)
		}
	}
	return names
}

// resetEvidence resets the counts since the last raise, because measurements of a smaller audience do not apply to a larger one.
func (run *Run) resetEvidence() {
	for i := range run.Metrics {
		run.Metrics[i].SinceRaise, run.Metrics[i].ErrorsSinceRaise = 0, 0
	}
}

// openRun finds the run of a kind that is under way.
func (r *Rollout) openRun(kind RunKind) *Run {
	for i := range r.Runs {
		if r.Runs[i].Kind == kind && r.Runs[i].Phase.isOpen() {
			return &r.Runs[i]
		}
	}
	return nil
}

// lastRun is the newest run of a kind in this attempt, of one step where step is not negative.
func (r *Rollout) lastRun(kind RunKind, step int) *Run {
	for i := range slices.Backward(r.Runs) {
		if run := &r.Runs[i]; run.Kind == kind && run.Attempt == r.Attempt && (step < 0 || run.Step == step) {
			return run
		}
	}
	return nil
}

// OpenRuns lists the runs under way.
func (r *Rollout) OpenRuns() []*Run {
	var out []*Run
	for i := range r.Runs {
		if r.Runs[i].Phase.isOpen() {
			out = append(out, &r.Runs[i])
		}
	}
	return out
}

// LastRun returns the newest run of a kind that applies to the current step, or nil.
func (r *Rollout) LastRun(kind RunKind) *Run {
	if kind == RunInline {
		return r.lastRun(kind, r.Step)
	}
	return r.lastRun(kind, -1)
}

// MetricMeasured is a measurement with the run and metric that it belongs to.
type MetricMeasured struct {
	Run         int          `json:"run"`   // its id in the rollout
	Index       int          `json:"index"` // of the metric in the run
	Query       string       `json:"query,omitempty"`
	Measurement Measurement  `json:"measurement"`
	Raw         *RawResponse `json:"raw,omitzero"`       // as the provider gave it; the state does not keep it
	StableRaw   *RawResponse `json:"stableRaw,omitzero"` // of the stable cohort

	Dip      string       `json:"dip,omitempty"`     // sets GuardMetric.Dip; since state version 8
	Baseline *Measurement `json:"baseline,omitzero"` // a failure that replaces GuardMetric.Before; since state version 8

	BrieflyHealthy bool `json:"brieflyHealthy,omitzero"` // sets GuardMetric.BrieflyHealthy; since state version 8

	Reference string `json:"reference,omitempty"` // replaces Rollout.Reference unless it is empty; since state version 9
	Table     string `json:"table,omitempty"`     // replaces MetricState.Table; at most MaxReference bytes; since state version 10

	Progresses bool `json:"progresses,omitzero"` // the metric waits only for traffic that keeps arriving; since state version 10
}

// RawResponse is a provider's raw response, possibly truncated.
type RawResponse struct {
	Bytes []byte `json:"bytes,omitempty"`
	Size  int    `json:"size"` // size in bytes before truncation
}

// MaxRawResponse is the number of bytes that are kept of a response.
const MaxRawResponse = 4 << 10

// NewRawResponse copies up to MaxRawResponse bytes of a response. It returns nil for a nil response.
func NewRawResponse(response []byte) *RawResponse {
	if response == nil {
		return nil
	}
	return &RawResponse{Bytes: slices.Clone(response[:min(len(response), MaxRawResponse)]), Size: len(response)}
}

// Whole reports whether the response is complete.
func (r *RawResponse) Whole() bool { return r != nil && len(r.Bytes) == r.Size }

// Measured returns a copy of the rollout with the measurements added, and the records of those that were accepted. Measurements for ended
// runs are dropped.
func (r *Rollout) Measured(list []MetricMeasured, now int64, version int) (*Rollout, []MeasuredRecord) {
	next := *r
	next.Runs = cloneRuns(r.Runs)
	return &next, next.addMeasurements(list, now, version)
}

// addMeasurements adds the measurements of open metrics in open runs, drops the others, and updates the phases of the runs.
func (r *Rollout) addMeasurements(list []MetricMeasured, now int64, version int) (taken []MeasuredRecord) {
	for _, x := range list {
		at := slices.IndexFunc(r.Runs, func(run Run) bool { return run.ID == x.Run && run.Phase.isOpen() })
		if at < 0 || x.Index < 0 || x.Index >= len(r.Runs[at].Metrics) || !r.Runs[at].Metrics[x.Index].Phase.isOpen() {
			continue
		}
		m := &r.Runs[at].Metrics[x.Index]
		if x.Query != "" {
			m.Query = x.Query
		}
		x.Measurement.At = now // time of the log entry, which is the same on every server
		m.Add(x.Measurement)
		if version >= stateversion.Waits {
			if x.Measurement.Verdict == VerdictError {
				m.ErrorsSinceRaise++
			}
		}
		run := &r.Runs[at]
		taken = append(taken, MeasuredRecord{
			Attempt:     run.Attempt,
			Run:         run.ID,
			Kind:        run.Kind,
			Step:        run.Step,
			Metric:      m.Name,
			Query:       m.Query,
			Weight:      r.Weight,
			Measurement: x.Measurement,
			Raw:         x.Raw,
			StableRaw:   x.StableRaw,
		})
		if version >= stateversion.StableReferences {
			r.setReference(m.Name, x.Reference)
		}
		if version >= stateversion.MetricTables {
			m.Table = x.Table
		}
		if version >= stateversion.MetricProgress {
			if x.Progresses {
				m.ProgressedAt = now
			}
		}
		if version >= stateversion.MetricSeries {
			r.addToSeries(&taken[len(taken)-1])
		}
	}
	for i := range r.Runs {
		if run := &r.Runs[i]; len(taken) > 0 && run.Phase.isOpen() {
			run.updatePhase(r, now)
		}
	}
	return taken
}
