package model

import (
	"slices"
)

// Run is one analysis: a set of metrics measured side by side.
// An analysis step has an inline run, whose success ends the step. The analysis behind all steps has one background run at a time.
// Each metric has a MetricState in its run, which counts the measurements.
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

// RunKind tells an analysis step from the analysis behind all steps.
type RunKind string

// The kinds of runs.
const (
	RunInline     RunKind = "inline"
	RunBackground RunKind = "background"
)

// RunPhase is what a metric or a run has come to.
type RunPhase string

// The phases of metrics and runs.
const (
	RunPending      RunPhase = "Pending" // nothing was measured yet
	RunRunning      RunPhase = "Running"
	RunSuccessful   RunPhase = "Successful"
	RunInconclusive RunPhase = "Inconclusive" // too many answers were neither good nor bad, or there were too few good ones
	RunNoData       RunPhase = "NoData"       // it had no data for longer than its noDataTimeout
	RunError        RunPhase = "Error"        // too many questions in a row had no answer
	RunFailed       RunPhase = "Failed"       // too many answers were bad, or too few good ones came in a row
	RunCancelled    RunPhase = "Cancelled"    // ended before it came to a result
	RunOverridden   RunPhase = "Overridden"   // a person went on without its result
)

func (p RunPhase) open() bool { return p == RunPending || p == RunRunning }

// worse orders the phases of a run's metrics.
func (p RunPhase) worse() int {
	return slices.Index([]RunPhase{RunSuccessful, RunRunning, RunPending, RunInconclusive, RunNoData, RunError, RunFailed}, p)
}

// Verdict is what one measurement means.
type Verdict string

// The verdicts.
const (
	VerdictSuccessful   Verdict = "Successful"
	VerdictFailed       Verdict = "Failed"
	VerdictInconclusive Verdict = "Inconclusive" // neither good nor bad
	VerdictError        Verdict = "Error"        // no answer, or one that cannot be judged
	VerdictNoData       Verdict = "NoData"       // an answer with nothing in it to judge
	VerdictUndecided    Verdict = "Undecided"    // more people may decide it; counts for nothing
)

// Measurement is one answer of a metric.
type Measurement struct {
	At      int64   `json:"at"` // leader time at which it was there
	Verdict Verdict `json:"verdict"`
	Value   string  `json:"value,omitempty"`
	Stable  string  `json:"stable,omitempty"` // of the stable cohort
	Detail  string  `json:"detail,omitempty"` // why an Error, or what a verdict was made of
	Digest  string  `json:"digest,omitempty"` // SHA-256 of the raw answer, hex
	// StableUnhealthy: the stable cohort fails as well, so the verdict is Inconclusive.
	StableUnhealthy bool `json:"stableUnhealthy,omitzero"`
}

// MetricState is what a run knows of one metric.
type MetricState struct {
	Name               string        `json:"name"`
	Index              int           `json:"index"` // in the list of the plan
	DryRun             bool          `json:"dryRun,omitzero"`
	Phase              RunPhase      `json:"phase"`
	Query              string        `json:"query,omitempty"` // the newest, with its arguments filled in
	Count              int           `json:"count,omitzero"`  // measurements that counted
	Successful         int           `json:"successful,omitzero"`
	Failed             int           `json:"failed,omitzero"`
	Inconclusive       int           `json:"inconclusive,omitzero"`
	Errors             int           `json:"errors,omitzero"`
	NoData             int           `json:"noData,omitzero"`
	ConsecutiveErrors  int           `json:"consecutiveErrors,omitzero"` // answers without data in between do not end the row
	ConsecutiveSuccess int           `json:"consecutiveSuccess,omitzero"`
	SinceRaise         int           `json:"sinceRaise,omitzero"` // successes since the audience last grew
	ErrorsSinceRaise   int           `json:"errorsSinceRaise,omitzero"`
	NoDataSince        int64         `json:"noDataSince,omitzero"` // leader time, unix ms, of the first answer without data in a row; 0: the newest is none
	Last               []Measurement `json:"last,omitempty"`       // up to 10, oldest first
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

// Metric finds the plan's metric behind a state.
func (r *Rollout) Metric(run *Run, m *MetricState) *Metric {
	var list []Metric
	if run.Kind == RunBackground {
		list = r.plan.plan.Analysis.Background.Metrics
	} else {
		list = r.plan.steps[run.Step].Analysis.Metrics
	}
	return &list[m.Index]
}

// Add takes a measurement in. A success in between does not undo a failure.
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
	// Only answers that were judged count towards the plan's count.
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

// Judge gives the phase that the numbers of a metric mean, by the first rule that applies. Limits mean "more than".
// Bad ends come before good ones, so a metric that breaks a limit with its last measurement has not succeeded.
func (m *MetricState) Judge(by *Metric, now int64) (RunPhase, string) {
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
		return RunInconclusive, "more inconclusive answers than inconclusiveLimit"
	case m.NoDataSince > 0 && now-m.NoDataSince >= by.NoDataLimit():
		return RunNoData, "no data for longer than noDataTimeout"
	case by.ConsecutiveSuccessLimit > 0 && m.ConsecutiveSuccess >= by.ConsecutiveSuccessLimit:
		return RunSuccessful, "consecutiveSuccessLimit reached"
	case enough && by.FailureLimit >= 0 && by.ConsecutiveSuccessLimit > 0:
		return RunInconclusive, "count reached, and neither limit"
	case enough && by.FailureLimit < 0:
		return RunFailed, "count reached without the successes in a row that are asked for"
	case enough && m.Successful == 0:
		return RunInconclusive, "count reached without one success"
	case enough:
		return RunSuccessful, "count reached"
	}
	return RunRunning, "it goes on"
}

// judge settles what the metrics' numbers mean for the run. A phase that is final stays.
func (run *Run) judge(r *Rollout, now int64) {
	for i := range run.Metrics {
		m := &run.Metrics[i]
		if m.Phase.open() {
			m.Phase, _ = m.Judge(r.Metric(run, m), now)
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
		if m.DryRun { // nothing decides: the run lasts until its last reporter is through
			complete = complete && !m.Phase.open()
			continue
		}
		complete = complete && !m.Phase.open()
		if m.Phase.worse() > worst.worse() {
			worst = m.Phase
		}
	}
	switch {
	// One bad metric ends the run at once; success needs all of them.
	case worst.worse() >= RunInconclusive.worse() || complete:
		run.end(now, worst)
	case !decides:
		run.Phase = RunRunning
	default:
		run.Phase = worst
	}
}

// end closes the run. Metrics that were not through are cancelled, never called successful.
func (run *Run) end(now int64, phase RunPhase) {
	run.Phase, run.Ended = phase, now
	for i := range run.Metrics {
		if m := &run.Metrics[i]; m.Phase.open() {
			m.Phase = RunCancelled
		}
	}
}

// finish closes the run because its rollout has completed: what succeeded until then has succeeded.
func (run *Run) finish(now int64) {
	phase := RunSuccessful
	for i := range run.Metrics {
		m := &run.Metrics[i]
		if m.Phase.open() && m.Successful > 0 {
			m.Phase = RunSuccessful
		}
		if !m.DryRun && m.Phase != RunSuccessful {
			phase = RunCancelled
		}
	}
	run.end(now, phase)
}

// doubtful names the metrics that had more errors than successes.
func (run *Run) doubtful() (names []string) {
	if run.Kind != RunBackground || !run.Phase.open() && run.Phase != RunSuccessful {
		return nil
	}
	for i := range run.Metrics {
		if m := &run.Metrics[i]; !m.DryRun && (m.Errors > m.Successful || m.ErrorsSinceRaise > m.SinceRaise) {
			names = append(names, m.Name)
		}
	}
	return names
}

// forgetEvidence: what was measured under a smaller audience says nothing about the larger one.
func (run *Run) forgetEvidence() {
	for i := range run.Metrics {
		run.Metrics[i].SinceRaise, run.Metrics[i].ErrorsSinceRaise = 0, 0
	}
}

// openRun finds the run of a kind that is under way.
func (r *Rollout) openRun(kind RunKind) *Run {
	for i := range r.Runs {
		if r.Runs[i].Kind == kind && r.Runs[i].Phase.open() {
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
		if r.Runs[i].Phase.open() {
			out = append(out, &r.Runs[i])
		}
	}
	return out
}

// LastRun is the newest run that decides about the current step: the inline one of the step, and the background one.
func (r *Rollout) LastRun(kind RunKind) *Run {
	if kind == RunInline {
		return r.lastRun(kind, r.Step)
	}
	return r.lastRun(kind, -1)
}

// MetricMeasured is one measurement and where it belongs.
type MetricMeasured struct {
	Run         int         `json:"run"`   // its id in the rollout
	Index       int         `json:"index"` // of the metric in the run
	Query       string      `json:"query,omitempty"`
	Measurement Measurement `json:"measurement"`
	Raw         *RawAnswer  `json:"raw,omitzero"`       // as the provider gave it; the state does not keep it
	StableRaw   *RawAnswer  `json:"stableRaw,omitzero"` // of the stable cohort
}

// RawAnswer is what a provider answered, or its beginning.
type RawAnswer struct {
	Bytes []byte `json:"bytes,omitempty"`
	Size  int    `json:"size"` // of the whole
}

// MaxRawAnswer is how much of an answer is kept.
const MaxRawAnswer = 4 << 10

// NewRawAnswer keeps the beginning of an answer; nil when there is none.
func NewRawAnswer(answer []byte) *RawAnswer {
	if answer == nil {
		return nil
	}
	return &RawAnswer{Bytes: slices.Clone(answer[:min(len(answer), MaxRawAnswer)]), Size: len(answer)}
}

// Whole tells whether nothing of the answer was cut off.
func (a *RawAnswer) Whole() bool { return a != nil && len(a.Bytes) == a.Size }

// Measured is the rollout with measurements taken in, and those of them that counted: what belongs to a run that is over is dropped.
func (r *Rollout) Measured(list []MetricMeasured, now int64, version int) (*Rollout, []MeasuredRecord) {
	next := *r
	next.Runs = cloneRuns(r.Runs)
	return &next, next.measure(list, now, version)
}

// measure takes in what belongs to an open metric of an open run, drops the rest, and then judges the runs by their new numbers.
func (r *Rollout) measure(list []MetricMeasured, now int64, version int) (taken []MeasuredRecord) {
	for _, x := range list {
		at := slices.IndexFunc(r.Runs, func(run Run) bool { return run.ID == x.Run && run.Phase.open() })
		if at < 0 || x.Index < 0 || x.Index >= len(r.Runs[at].Metrics) || !r.Runs[at].Metrics[x.Index].Phase.open() {
			continue
		}
		m := &r.Runs[at].Metrics[x.Index]
		if x.Query != "" {
			m.Query = x.Query
		}
		x.Measurement.At = now // time of the log entry, which is the same on every server
		m.Add(x.Measurement)
		if version >= VersionWaits && x.Measurement.Verdict == VerdictError {
			m.ErrorsSinceRaise++
		}
		run := &r.Runs[at]
		taken = append(taken, MeasuredRecord{Attempt: run.Attempt, Run: run.ID, Kind: run.Kind, Step: run.Step, Metric: m.Name, Query: m.Query,
			Weight: r.Weight, Measurement: x.Measurement, Raw: x.Raw, StableRaw: x.StableRaw})
	}
	for i := range r.Runs {
		if run := &r.Runs[i]; len(taken) > 0 && run.Phase.open() {
			run.judge(r, now)
		}
	}
	return taken
}
