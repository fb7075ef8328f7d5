package rollout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
	"github.com/hoistflags/hoist/internal/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
)

// Gates holds the external conditions that can block a rollout.
type Gates struct {
	Frozen  *model.Frozen // the freeze that covers the rollout's flag, or nil
	Burn    model.Burn    // state of the environment's error budget
	Proxies string        // describes the proxies that are out of sync with the flag; empty if there are none
	Version int           // state version; in version 1 a rollout has a single pause reason, which a more serious one replaces

	Unconfirmed bool // this leader has not yet verified the stored verdicts of the step's gates
}

// Decision is the result of Decide. Move, the transition to propose, is empty if nothing is to be done before Wake.
type Decision struct {
	Move       model.RolloutAction
	Pause      model.Reason // set with RolloutActionHold
	Rule       string       // the decision rule that applied, D1 to D11; see Decide
	Why        string       // human-readable reason
	Wake       time.Time    // when to decide again unless the state changes earlier; zero: only after a change
	Conditions []Condition  // what currently blocks progress, for display
}

// Condition is a status condition that blocks a rollout's progress and clears without intervention.
type Condition struct {
	Name string // ProviderDown, Frozen, BudgetBurning, ProxiesBehind, EvidenceMissing, Stalled
	Why  string
}

// The names of conditions.
const (
	ProviderDown    = "ProviderDown"
	Frozen          = "Frozen"
	BudgetBurning   = "BudgetBurning"
	ProxiesBehind   = "ProxiesBehind"
	EvidenceMissing = "EvidenceMissing"
	Stalled         = "Stalled"
)

// Decide returns the next transition of a rollout. It is a pure function of its arguments. The first of these rules that applies wins:
//
//	D1   the rollout has ended: do nothing
//	D2   a metric failed, or the error budget began to burn after the last weight increase: roll back, or pause if the plan specifies it
//	D3   the progress deadline has passed: roll back, or mark the rollout as stalled
//	D4   no data, an inconclusive metric, or a deadline that pauses: pause; resume when data returns; only wait while a
//	     metric cannot have data yet
//	D5   the rollout is paused: wait
//	D6   a freeze, a burning error budget, or a proxy that is out of sync with the flag: wait
//	D9   the evidence is complete before the hold has elapsed: advance, if the plan allows it
//	D7   the step is not done: wait
//	D8   the hold has elapsed without a success: wait; with more errors than successes: pause; also wait while a measurement
//	     that was due during the hold is outstanding, or the latest measurement is an error or undecided
//	D10  the last step is done: complete
//	D11  another step remains: advance
func Decide(now time.Time, r *model.Rollout, g Gates) Decision {
	return decideAfterWait(now, r, g, imposedWaitsEnd(r, nil))
}

// decideAfterWait is Decide with the end of the imposed waits, in Unix milliseconds.
func decideAfterWait(now time.Time, r *model.Rollout, g Gates, waitsEnd int64) Decision {
	if !r.Phase.Live() {
		return Decision{Rule: rolloutrule.Ended, Why: "the rollout has ended: " + string(r.Phase)}
	}
	c := &decider{now: now.UnixMilli(), r: r, gates: g, deadline: progressDeadline(r.Plan()), waitsEnd: waitsEnd}
	c.collectConditions()
	// Rules are in priority order: roll back, wait, advance. checkEarlyAdvance precedes checkStepPending because it shortens a hold.
	rules := []func() (Decision, bool){
		c.checkFailure, c.checkDeadline, c.checkInconclusive, c.checkPaused, c.checkBlocked,
		c.checkEarlyAdvance, c.checkStepPending, c.checkEvidence,
	}
	for _, rule := range rules {
		if d, ok := rule(); ok {
			d.Conditions = c.conditions
			return d
		}
	}
	return c.advance()
}

// decider holds the inputs and intermediate results of one call of Decide.
type decider struct {
	now        int64 // Unix milliseconds, like all times in this struct
	r          *model.Rollout
	gates      Gates
	deadline   int64 // progress deadline of the plan, in ms
	waitsEnd   int64 // see imposedWaitsEnd
	stuckSince int64 // when the progress deadline started to run; 0 if it is not running
	conditions []Condition
}

// progressDeadline returns how long a rollout may be unable to advance, in milliseconds.
func progressDeadline(p *model.Plan) int64 {
	if d := p.ProgressDeadline; d > 0 {
		return int64(d)
	}
	return (10 * time.Minute).Milliseconds()
}

func (dec *decider) addCondition(name, format string, args ...any) {
	dec.conditions = append(dec.conditions, Condition{name, fmt.Sprintf(format, args...)})
}

// collectConditions sets the status conditions and the start of the progress deadline.
//
// The deadline runs from the end of a hold while a metric has no success, and in an analysis step from the time when all its measurements
// could have finished. It does not run during a pause, a freeze, a fast burn of the error budget or an imposed wait.
func (dec *decider) collectConditions() {
	r := dec.r
	for _, run := range r.OpenRuns() {
		for i := range run.Metrics {
			if last := run.Metrics[i].Newest(); last != nil && last.Verdict == model.VerdictError || isSourceUnavailable(last) {
				dec.addCondition(ProviderDown, "%s: %s", run.Metrics[i].Name, last.Detail)
			}
		}
	}
	if f := dec.frozen(); f != nil {
		dec.addCondition(Frozen, "by %s: %s", actorName(f.By), f.Reason)
	}
	if dec.burning() {
		dec.addCondition(BudgetBurning, "%s", dec.gates.Burn.Numbers)
	}
	if dec.gates.Proxies != "" {
		dec.addCondition(ProxiesBehind, "%s", dec.gates.Proxies)
	}
	if r.Phase == model.PhasePaused || dec.frozen() != nil || dec.burning() {
		return
	}
	if s := r.Current(); s != nil && s.Hold != nil && r.StepDone(dec.now) {
		if missing := dec.missingEvidence(); len(missing) > 0 {
			dec.addCondition(EvidenceMissing, "no success since the last raise: %s", strings.Join(missing, ", "))
			dec.stuckSince = dec.deadlineStart(r.HoldEnd)
		}
	} else if s != nil && s.Analysis != nil && !r.StepDone(dec.now) {
		dec.stuckSince = dec.deadlineStart(r.Since) + model.ExpectedAnalysisTime(s.Analysis.Metrics)
	}
	if dec.stuckSince > 0 && dec.now-dec.stuckSince > dec.deadline {
		dec.addCondition(Stalled, "it has made no progress for %s", model.Duration(dec.now-dec.stuckSince))
	} else if r.Stalled {
		dec.addCondition(Stalled, "the progress deadline passed in this step")
	}
}

// deadlineStart returns began, or the end of the latest pause, freeze or imposed wait if that is later. State version 1 ignores pauses and
// freezes.
func (dec *decider) deadlineStart(began int64) int64 {
	began = max(began, dec.waitsEnd)
	if dec.gates.Version < stateversion.Waits {
		return began
	}
	return max(began, dec.r.ClockFrom)
}

func (dec *decider) frozen() *model.Frozen {
	if f := dec.gates.Frozen; f != nil && (f.Until == 0 || dec.now < f.Until) {
		return f
	}
	return nil
}

// burning reports whether the error budget's tier prevents rollouts from advancing.
func (dec *decider) burning() bool {
	return dec.gates.Burn.Tier == model.BurnPage || dec.gates.Burn.Tier == model.BurnExhausted
}

// suspectedOfBurn reports whether a burning error budget is attributed to this rollout: its weight increased within the burning window, and
// it has no metrics or no stable cohort that could rule it out.
func (dec *decider) suspectedOfBurn() bool {
	b, r := dec.gates.Burn, dec.r
	return dec.burning() && b.Long > 0 && r.RaisedAt > 0 && b.At-r.RaisedAt < int64(b.Long) && r.RaisedAt <= b.At &&
		(len(r.Plan().Metrics()) == 0 || r.Weight == model.All)
}

// findRun returns the latest inline or background run that is in one of the phases, and the deciding metric that put it there. It returns
// nil if there is none.
func (dec *decider) findRun(phases ...model.RunPhase) (*model.Run, *model.MetricState) {
	for _, kind := range []model.RunKind{model.RunInline, model.RunBackground} {
		run := dec.r.LastRun(kind)
		if run == nil {
			continue
		}
		for _, phase := range phases {
			if run.Phase != phase {
				continue
			}
			for i := range run.Metrics {
				if m := &run.Metrics[i]; m.Phase == phase && !m.DryRun {
					return run, m
				}
			}
		}
	}
	return nil, nil
}

// checkFailure implements D2. It applies in every live phase, including paused.
func (dec *decider) checkFailure() (Decision, bool) {
	run, m := dec.findRun(model.RunFailed, model.RunError)
	if run == nil && dec.suspectedOfBurn() {
		return Decision{
			Move: model.RolloutActionRollback,
			Rule: rolloutrule.Failure,
			Why: "the error budget is burning since the last raise, and no metric can rule this rollout out as the cause: " +
				dec.gates.Burn.Numbers,
		}, true
	}
	if run == nil {
		return Decision{}, false
	}
	why := dec.describeMetric(run, m)
	if dec.r.Plan().OnFailure != model.OnPause {
		return Decision{Move: model.RolloutActionRollback, Rule: rolloutrule.Failure, Why: why}, true
	}
	if dec.r.WaitsFor(model.ReasonFailed) {
		return Decision{Rule: rolloutrule.Failure, Why: why}, true
	}
	return Decision{Move: model.RolloutActionHold, Pause: model.ReasonFailed, Rule: rolloutrule.Failure, Why: why}, true
}

// describeMetric returns a metric's result as a human-readable reason.
func (dec *decider) describeMetric(run *model.Run, m *model.MetricState) string {
	if last := m.Newest(); last != nil && (dec.r.Metric(run, m).Outcomes != nil || dec.r.Metric(run, m).Requests != nil) {
		return last.Detail
	}
	_, because := m.Evaluate(dec.r.Metric(run, m), dec.now)
	text := fmt.Sprintf("metric %s is %s: %s", m.Name, m.Phase, because)
	if last := m.Newest(); last != nil {
		text += fmt.Sprintf("; it measured %s", formatMeasurement(last))
		if rule := dec.r.Metric(run, m).FailureCondition; rule != "" && last.Verdict == model.VerdictFailed {
			text += " against failureCondition " + rule
		} else if rule := dec.r.Metric(run, m).SuccessCondition; rule != "" && last.Verdict != model.VerdictSuccessful {
			text += " against successCondition " + rule
		}
	}
	return text
}

// formatMeasurement returns the measured value, or the verdict if there is none: "0.07 (stable: 0.01)", "Error (timeout)".
func formatMeasurement(m *model.Measurement) string {
	switch {
	case m.Value != "" && m.Stable != "":
		return m.Value + " (stable: " + m.Stable + ")"
	case m.Value != "":
		return m.Value
	case m.Detail != "":
		return string(m.Verdict) + " (" + m.Detail + ")"
	}
	return string(m.Verdict)
}

// checkDeadline applies the plan's onDeadline setting. It implements D3, and D4 if the setting is pause.
func (dec *decider) checkDeadline() (Decision, bool) {
	if dec.stuckSince == 0 || dec.now-dec.stuckSince <= dec.deadline {
		return Decision{}, false
	}
	why := fmt.Sprintf("it has made no progress for %s, longer than the progress deadline of %s",
		model.Duration(dec.now-dec.stuckSince), model.Duration(dec.deadline))
	switch dec.r.Plan().OnDeadline {
	case model.OnRollback:
		return Decision{Move: model.RolloutActionRollback, Rule: rolloutrule.Deadline, Why: why}, true
	case model.OnPause:
		return Decision{Move: model.RolloutActionHold, Pause: model.ReasonDeadline, Rule: rolloutrule.Inconclusive, Why: why}, true
	}
	if !dec.r.Stalled {
		return Decision{Move: model.RolloutActionStall, Rule: rolloutrule.Deadline, Why: why}, true
	}
	return Decision{}, false
}

// checkInconclusive implements D4. A missing or inconclusive result neither passes nor fails: the rollout pauses until data returns or an
// operator acts.
func (dec *decider) checkInconclusive() (Decision, bool) {
	hold := func(reason model.Reason, why string) (Decision, bool) {
		return Decision{
			Move:  model.RolloutActionHold,
			Pause: reason,
			Rule:  rolloutrule.Inconclusive,
			Why:   why,
		}, !dec.alreadyPausedFor(reason)
	}
	if run, m := dec.findRun(model.RunInconclusive); run != nil {
		reason, why := model.ReasonInconclusive, dec.describeMetric(run, m)
		if last := m.Newest(); last != nil && last.StableUnhealthy {
			reason, why = model.ReasonStableUnhealthy, "the stable cohort fails as well: "+why
		}
		if d, ok := hold(reason, why); ok {
			return d, true
		}
	}
	if run, m := dec.findRun(model.RunNoData); run != nil {
		if d, ok := hold(model.ReasonNoDataTimeout, dec.describeMetric(run, m)); ok {
			return d, true
		}
	}
	if silent := dec.r.MetricsWithoutData(); len(silent) > 0 {
		why, starting := dec.describeMissingData(silent)
		if starting {
			return Decision{Rule: rolloutrule.Inconclusive, Why: why + " yet", Wake: dec.nextMeasurement()},
				dec.r.Phase != model.PhasePaused
		}
		return hold(model.ReasonNoData, why)
	}
	if dec.r.WaitsFor(model.ReasonNoData) {
		return Decision{Move: model.RolloutActionContinue, Rule: rolloutrule.Inconclusive, Why: "there is data again"}, true
	}
	return Decision{}, false
}

// describeMissingData returns the pause reason for the silent metrics, and whether all of them are still starting.
func (dec *decider) describeMissingData(silent []string) (why string, starting bool) {
	why, starting = "no data for "+strings.Join(silent, ", "), true
	details := ""
	for _, run := range dec.r.OpenRuns() {
		for i := range run.Metrics {
			m := &run.Metrics[i]
			last, spec := m.Newest(), dec.r.Metric(run, m)
			if m.DryRun || last == nil || last.Verdict != model.VerdictNoData {
				continue
			}
			starting = starting && dec.isStarting(spec, m)
			if last.Detail != "" {
				details += "; " + last.Detail
			}
		}
	}
	if dec.gates.Version < stateversion.StartGrace {
		return why + details, false
	}
	if starting {
		return why, true
	}
	return why + details, false
}

// maxScrapeGrace covers two scrapes at Prometheus's default interval of a minute, and the delivery of the first weight.
const maxScrapeGrace = 2*time.Minute + rollbackDelay

// isStarting reports whether it is too early to expect data for a metric. Its first measurement is taken when the run starts, before the
// candidate's cohort can have any. The next one must be due within the progress deadline, which only a pause stops.
func (dec *decider) isStarting(spec *model.Metric, m *model.MetricState) bool {
	var waited model.Duration
	if m.Total() > 1 {
		waited = model.Duration(m.Newest().At - m.NoDataSince)
	}
	return spec.Outcomes == nil && (m.Total() == 1 || dec.awaitsScrapes(spec, m, waited.Of())) &&
		int64(spec.InitialDelay+waited+spec.Interval) < dec.deadline
}

// awaitsScrapes reports whether a metric that has never had data may still lack the two samples that a rate needs. A usable window holds
// two samples, so the wait is no longer than the window.
func (dec *decider) awaitsScrapes(spec *model.Metric, m *model.MetricState, waited time.Duration) bool {
	if dec.gates.Version < stateversion.ScrapeGrace {
		return false
	}
	hasOtherCause := isSourceUnavailable(m.Newest()) || strings.HasPrefix(m.Newest().Detail, partialResponsePrefix)
	window := querywindow.Of(dec.r.Plan().Analysis.Args, spec)
	return (spec.Prometheus != nil || window.Length > 0) && m.NoData == m.Total() && !hasOtherCause &&
		waited < min(window.PresumedLength()+rollbackDelay, maxScrapeGrace)
}

// alreadyPausedFor reports whether pausing for the reason would change nothing.
func (dec *decider) alreadyPausedFor(reason model.Reason) bool {
	if dec.gates.Version < stateversion.Waits {
		return dec.r.Phase == model.PhasePaused && dec.r.Reason.Rank() >= reason.Rank()
	}
	return dec.r.WaitsFor(reason)
}

// checkPaused implements D5. A paused rollout is still measured, because new data may end the pause.
func (dec *decider) checkPaused() (Decision, bool) {
	if dec.r.Phase != model.PhasePaused {
		return Decision{}, false
	}
	var all []string
	for _, w := range dec.r.Waiting() {
		all = append(all, string(w.Reason))
	}
	return Decision{Rule: rolloutrule.Paused, Why: "the rollout is paused: " + strings.Join(all, ", "), Wake: dec.nextMeasurement()}, true
}

// checkBlocked implements D6. A freeze always blocks. A burning error budget and out-of-sync proxies block only an advance.
func (dec *decider) checkBlocked() (Decision, bool) {
	f, mayAdvance := dec.frozen(), dec.r.StepDone(dec.now) || dec.r.CanPromoteEarly()
	if f == nil && dec.burning() && mayAdvance {
		return Decision{
			Rule: rolloutrule.Blocked,
			Why:  "the environment's error budget is burning: " + dec.gates.Burn.Numbers,
			Wake: dec.nextMeasurement(),
		}, true
	}
	if f == nil && dec.gates.Proxies != "" && mayAdvance {
		return Decision{
			Rule: rolloutrule.Blocked,
			Why:  "proxies do not follow its flag yet: " + dec.gates.Proxies,
			Wake: dec.nextMeasurement(),
		}, true
	}
	if f == nil {
		return Decision{}, false
	}
	d := Decision{Rule: rolloutrule.Blocked, Why: "its environment is frozen: " + f.Reason, Wake: dec.nextMeasurement()}
	if f.Until > 0 {
		d.Wake = earliest(d.Wake, time.UnixMilli(f.Until))
	}
	return d, true
}

// checkEarlyAdvance implements D9: complete evidence ends a hold early if the plan allows it.
func (dec *decider) checkEarlyAdvance() (Decision, bool) {
	if dec.r.StepDone(dec.now) || !dec.r.CanPromoteEarly() || len(dec.errorProneMetrics()) > 0 {
		return Decision{}, false
	}
	d := dec.advance()
	d.Rule, d.Why = rolloutrule.EarlyAdvance,
		fmt.Sprintf("the evidence is complete: the last %s of the hold are skipped", model.Duration(dec.r.HoldEnd-dec.now))
	return d, true
}

// checkStepPending implements D7: the step's hold, analysis or gates have not finished.
func (dec *decider) checkStepPending() (Decision, bool) {
	if dec.r.StepDone(dec.now) && !dec.gates.Unconfirmed {
		return Decision{}, false
	}
	d := Decision{Rule: rolloutrule.StepPending, Why: "the step is not done", Wake: dec.nextMeasurement()}
	switch s := dec.r.Current(); {
	case s.Hold != nil:
		d.Why = fmt.Sprintf("the hold has %s left", model.Duration(dec.r.HoldEnd-dec.now))
		d.Wake = earliest(d.Wake, time.UnixMilli(dec.r.HoldEnd))
	case s.Analysis != nil:
		d.Why = "the analysis of this step has not finished"
		d.Wake = earliest(d.Wake, dec.deadlineExpiry())
	}
	return d, true
}

// deadlineExpiry returns when the progress deadline passes, or the zero time while it is not running, as during a freeze.
func (dec *decider) deadlineExpiry() time.Time {
	if dec.stuckSince == 0 {
		return time.Time{}
	}
	return time.UnixMilli(dec.stuckSince + dec.deadline + 1)
}

// errorProneMetrics returns the metrics with more errors than successes. An operator must decide whether to advance despite them.
func (dec *decider) errorProneMetrics() []string {
	if dec.gates.Version < stateversion.Waits {
		return nil
	}
	return dec.r.MetricsWithErrors()
}

// checkEvidence implements D8: an elapsed hold does not advance without evidence.
func (dec *decider) checkEvidence() (Decision, bool) {
	s := dec.r.Current()
	if s == nil || s.Hold == nil {
		return Decision{}, false
	}
	if missing := dec.missingEvidence(); len(missing) > 0 {
		return Decision{
			Rule: rolloutrule.EvidenceMissing,
			Why:  "the hold has elapsed, but there is no success since the last raise: " + strings.Join(missing, ", "),
			Wake: earliest(dec.nextMeasurement(), dec.deadlineExpiry()),
		}, true
	}
	if doubtful := dec.errorProneMetrics(); len(doubtful) > 0 {
		return Decision{Move: model.RolloutActionHold, Pause: model.ReasonInconclusive, Rule: rolloutrule.EvidenceMissing,
			Why: "the hold has elapsed, but more measurements ended in errors than in successes: " + strings.Join(doubtful, ", ")}, true
	}
	if stale := dec.staleMetrics(); len(stale) > 0 {
		return Decision{
			Rule: rolloutrule.EvidenceMissing,
			Why:  "the hold has elapsed, but its end is not measured yet: " + strings.Join(stale, ", "),
			Wake: dec.nextMeasurement(),
		}, true
	}
	return Decision{}, false
}

// missingEvidence returns the deciding metrics that have no success since the last weight increase, or have become undecided again.
func (dec *decider) missingEvidence() []string {
	names := dec.r.EvidenceMissing()
	if dec.gates.Version < stateversion.UndecidedHolds {
		return names
	}
	for _, run := range dec.r.OpenRuns() {
		for i := range run.Metrics {
			m := &run.Metrics[i]
			if last := m.Newest(); !m.DryRun && last != nil && last.Verdict == model.VerdictUndecided && !slices.Contains(names, m.Name) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// staleMetrics returns the deciding metrics whose evidence does not cover the end of the hold. Otherwise one early success would pass a
// hold during which the provider hung or went down, or the leader stalled. It does not depend on the current time, so it replays exactly.
func (dec *decider) staleMetrics() (names []string) {
	if dec.gates.Version < stateversion.FreshEvidence {
		return nil
	}
	for _, run := range dec.r.OpenRuns() {
		for i := range run.Metrics {
			m := &run.Metrics[i]
			due, open := Due(dec.r, run, m)
			if last := m.Newest(); open && !m.DryRun && last != nil &&
				(last.Verdict == model.VerdictError || due.Add(-dec.dataDelay(run, m)).UnixMilli() < dec.r.HoldEnd) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// dataDelay returns by how much the data of a measurement precedes its query.
func (dec *decider) dataDelay(run *model.Run, m *model.MetricState) time.Duration {
	if dec.gates.Version < stateversion.DelayedWindows {
		return 0
	}
	return querywindow.Of(dec.r.Plan().Analysis.Args, dec.r.Metric(run, m)).Delay
}

// advance implements D10 and D11: it completes the rollout after its last step, and otherwise starts the next step.
func (dec *decider) advance() Decision {
	why := "its weight is live"
	switch s := dec.r.Current(); {
	case s.Hold != nil:
		why = "the hold has elapsed"
		if len(dec.r.OpenRuns()) > 0 {
			why += " and the evidence is there"
		}
	case s.Analysis != nil:
		why = "its analysis was successful"
	case s.Approval != nil:
		why = "it is approved"
	case s.Gates != nil:
		why = dec.r.Gates.String()
	}
	if dec.r.Step >= len(dec.r.Steps())-1 {
		return Decision{
			Move:       model.RolloutActionComplete,
			Rule:       rolloutrule.Complete,
			Why:        "the last step is done: " + why,
			Conditions: dec.conditions,
		}
	}
	return Decision{
		Move:       model.RolloutActionAdvance,
		Rule:       rolloutrule.Advance,
		Why:        fmt.Sprintf("step %d is done: %s", dec.r.Step, why),
		Conditions: dec.conditions,
	}
}

// nextMeasurement returns when the next measurement of any open run is due, or the zero time.
func (dec *decider) nextMeasurement() (next time.Time) {
	for _, run := range dec.r.OpenRuns() {
		for i := range run.Metrics {
			if due, ok := Due(dec.r, run, &run.Metrics[i]); ok {
				next = earliest(next, due)
			}
		}
	}
	return next
}

// errorRetry is the delay before a measurement that ended in an error is retried, regardless of the metric's interval.
const errorRetry = 10 * time.Second

// Due returns when a metric's next measurement is due. It returns false if the metric has finished.
func Due(r *model.Rollout, run *model.Run, m *model.MetricState) (time.Time, bool) {
	if m.Phase != model.RunPending && m.Phase != model.RunRunning {
		return time.Time{}, false
	}
	spec, last := r.Metric(run, m), m.Newest()
	switch {
	case last == nil:
		return time.UnixMilli(run.Started).Add(spec.InitialDelay.Of()), true
	case last.Verdict == model.VerdictError, spec.Interval == 0, isSourceUnavailable(last):
		return time.UnixMilli(last.At).Add(errorRetry), true
	}
	return time.UnixMilli(last.At).Add(spec.Interval.Of()), true
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func actorName(a model.Actor) string {
	if a.ID != "" {
		return a.ID
	}
	return a.Kind
}
