package model

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

// GuardOptions is a caller's request to guard a write.
type GuardOptions struct {
	For      Duration `json:"for"`                // 0 requests no guard, even if the policy has a default
	Template string   `json:"template,omitempty"` // empty selects the policy's guard template, or else the default template
}

// GuardOff is the text form of the duration 0 in GuardOptions.
const GuardOff = "off"

// DurationText returns the duration as users write it.
func (o GuardOptions) DurationText() string {
	if o.For == 0 {
		return GuardOff
	}
	return o.For.String()
}

// Limits of a guard's duration, in milliseconds.
const (
	minGuard = 1000
	maxGuard = 7 * 24 * 3_600_000
)

// Check validates the options in isolation. at is the JSON pointer of the duration.
func (o GuardOptions) Check(at string) (problems evaluator.Problems) {
	if o.For != 0 && (o.For < minGuard || o.For > maxGuard) {
		problems = problem(at, "guard.duration", textf("invalid guard duration %s: expected 1s to 7d", o.For))
	}
	if o.Template != "" {
		problems = append(problems, CheckKey(at+"Template", o.Template)...)
	}
	return problems
}

// GuardStatus is the status of a guard. An operator can measure an unverified write again, and accept any that is still in effect.
type GuardStatus string

// The statuses of a guard. Only GuardReverted undoes the write.
const (
	GuardRunning      GuardStatus = "RUNNING"
	GuardPassed       GuardStatus = "PASSED"
	GuardReverted     GuardStatus = "REVERTED"     // a metric failed
	GuardConflict     GuardStatus = "CONFLICT"     // a metric failed, but a revert would have overwritten a later change
	GuardNoData       GuardStatus = "NO_DATA"      // the metrics had too little data for a result
	GuardInconclusive GuardStatus = "INCONCLUSIVE" // the metrics neither failed nor were healthy
	GuardCancelled    GuardStatus = "CANCELLED"
	GuardNotMeasured  GuardStatus = "NOT_MEASURED" // no metric failed, but users could not get the write or a part of it yet
	GuardAccepted     GuardStatus = "ACCEPTED"     // an operator has kept the write without a pass
)

// GuardStatuses returns all statuses.
func GuardStatuses() []GuardStatus {
	return []GuardStatus{
		GuardRunning, GuardPassed, GuardReverted, GuardConflict, GuardNoData, GuardInconclusive, GuardCancelled, GuardNotMeasured,
		GuardAccepted,
	}
}

// Guard is the analysis of one write. It has a copy of its template's metrics, so later edits of the template do not affect it. A stored
// Guard is immutable. Times are leader times in unix ms.
type Guard struct {
	ID       string      `json:"id"`
	Status   GuardStatus `json:"status"`
	Revision uint64      `json:"revision"` // of the write
	Actor    Actor       `json:"actor"`    // author of the write or of its change request
	Comment  string      `json:"comment,omitempty"`
	Change   string      `json:"change,omitempty"` // ID of the change request or promotion that the write applied
	Objects  []string    `json:"objects"`          // the first changed objects, such as flag/checkout
	Count    int         `json:"count"`            // number of changed objects
	ByPolicy bool        `json:"byPolicy,omitzero"`

	Template string            `json:"template"`
	Args     map[string]string `json:"args,omitempty"`
	Notify   []string          `json:"notify,omitempty"` // names of the template's receivers
	Metrics  []GuardMetric     `json:"metrics"`

	Started     int64  `json:"started"`
	Until       int64  `json:"until"`
	Failed      int64  `json:"failed,omitzero"` // when a metric failed
	Ended       int64  `json:"ended,omitzero"`
	EndRevision uint64 `json:"endRevision,omitzero"` // also that of the revert
	Reason      string `json:"reason,omitempty"`     // why it ended
	Conflict    string `json:"conflict,omitempty"`   // what prevented the revert; error text, so it is not hashed

	StartVersion int           `json:"startVersion,omitzero"` // the state version at the start; 0 before version 5
	Exposure     GuardExposure `json:"exposure,omitzero"`
	Undone       bool          `json:"undone,omitzero"` // it was cancelled because its objects had their earlier definitions again

	// Suspect is why no baseline excuses the write: it repeats a marked definition, or ends a kill. Since state version 6.
	Suspect string `json:"suspect,omitempty"`
	// Definitions identifies what the write stored, by object. An ended guard keeps only those that it has marked. Since state version 6.
	Definitions map[string]GuardDefinition `json:"definitions,omitempty"`
	// Written holds the Definitions of a guard that has ended without verifying them. Since state version 6.
	Written map[string]GuardDefinition `json:"written,omitempty"`
	// Unmeasured holds why users could not get an object when the guard started, by object. Since state version 6.
	Unmeasured map[string]string `json:"unmeasured,omitempty"`
	// Retained is set while an ended guard keeps the earlier definitions, to run again or for the revert of a later write. Since state
	// version 6.
	Retained bool `json:"retained,omitzero"`
	// Restarted is set if the guard runs again. It takes no new baselines, because they would include the write. Since state version 6.
	Restarted bool `json:"restarted,omitzero"`

	// The remaining fields are set since state version 7.

	Mitigation bool     `json:"mitigation,omitzero"` // the write only reduces exposure, or is an undo or an emergency change
	Repeated   []string `json:"repeated,omitempty"`  // the first objects for which it serves something that has failed before
	Blamed     bool     `json:"blamed,omitzero"`     // it has ended, and has marked its Definitions

	// The remaining fields are set since state version 8.

	MitigatedAt int64        `json:"mitigatedAt,omitzero"` // the last kill, disable, revert or similar action before the write
	Recheck     GuardRecheck `json:"recheck,omitzero"`     // the last time that another release was reverted in place of the write
	Extension   Duration     `json:"extension,omitzero"`   // how far Until has moved since the start
	SecondStage bool         `json:"secondStage,omitzero"` // it has failed, but another release may be the cause
	Concurrent  string       `json:"concurrent,omitempty"` // names the other writes and the rollouts that ran during the guard
	Relapsed    bool         `json:"relapsed,omitzero"`    // it has reported that a repaired metric fails again
	DataStopped bool         `json:"dataStopped,omitzero"` // it has reported that a metric has no data any more
	Blocked     bool         `json:"blocked,omitzero"`     // it has reported that its revert waits for the guard of a later write

	FailureReported  bool `json:"failureReported,omitzero"`  // it has reported a failure for which it keeps the write so far
	RevertUnverified bool `json:"revertUnverified,omitzero"` // its revert restored definitions that were not measured as healthy
	// StopCommand has the arguments of hoist that stop an unguarded release, if that is the likelier cause of the failure.
	StopCommand string `json:"stopCommand,omitempty"`
	// Overridden has the owners of the overrides that have masked the write during the guard, such as schedule/7, by flag key.
	Overridden map[string]string `json:"overridden,omitempty"`
	Resumed    bool              `json:"resumed,omitzero"` // it runs again because such an override has ended
}

// GuardRecheck is the period in which a metric has to recover after the revert of another release.
type GuardRecheck struct {
	Release string `json:"release"` // what was reverted, such as "the write of guard 42"
	From    int64  `json:"from"`    // when that revert was delivered
	Until   int64  `json:"until"`   // when the window of the metric no longer includes the time before it
	Round   int    `json:"round"`   // counts the rechecks since the metric was last healthy, from 1
}

// Duration returns the duration with which the guard was started.
func (g *Guard) Duration() Duration { return Duration(g.Until-g.Started) - g.Extension }

// FailingAndLive reports whether the guard has ended with a failing metric, and its write or a part of it is still in effect.
func (g *Guard) FailingAndLive() bool {
	return g.Status == GuardConflict || g.Status == GuardInconclusive &&
		slices.ContainsFunc(g.Metrics, func(m GuardMetric) bool { return !m.State.DryRun && m.State.Phase == RunFailed })
}

// Settled reports whether the write needs no further decision: it has passed, was accepted, or is no longer in effect.
func (g *Guard) Settled() bool {
	return g.Status == GuardPassed || g.Status == GuardAccepted || g.Status == GuardReverted || g.Undone
}

// Unverified reports whether the guard has ended, and its write is in effect without having passed or failed.
func (g *Guard) Unverified() bool {
	return !g.Settled() && g.Status != GuardRunning && g.Status != GuardConflict
}

// GuardDefinition identifies a definition of a flag or segment by its results.
type GuardDefinition struct {
	Results     string `json:"results"`              // a digest
	ServedSince int64  `json:"servedSince,omitzero"` // of a marked definition that is being served; otherwise 0

	// These lists are separated by spaces, so that the type is comparable. They are set since state version 7.

	Changes    string `json:"changes,omitempty"`    // digests of the results that the write changed
	Candidates string `json:"candidates,omitempty"` // the values that it gave to more users
}

// GuardMetric is a metric of a guard with its measurements.
type GuardMetric struct {
	Spec  Metric      `json:"spec"`
	State MetricState `json:"state"`
	// Unobserved is the part of the guard's duration, up to the newest measurement, for which the metric has no data.
	Unobserved Duration `json:"unobserved,omitzero"`
	// FailingBefore is set while a metric that was failing before the write has not recovered. Its failures meanwhile are Excused, and do
	// not count against the write.
	FailingBefore bool `json:"failingBefore,omitzero"`
	Excused       int  `json:"excused,omitzero"`

	// The remaining fields are set since state version 6.

	Before    *Measurement `json:"before,omitzero"`    // the baseline, if there is one
	Worsened  bool         `json:"worsened,omitzero"`  // an excused measurement was clearly worse than the baseline
	Recovered int64        `json:"recovered,omitzero"` // when FailingBefore ended

	Series Series `json:"series,omitzero"` // since state version 8

	// These describe a failing baseline, since state version 7.

	Rising    bool `json:"rising,omitzero"`    // the metric may have been getting worse
	Lingering bool `json:"lingering,omitzero"` // its window still held the time before a mitigation, and cannot be shortened

	// The remaining fields are set since state version 8.

	HealthyAt    int64    `json:"healthyAt,omitzero"`    // the time of the newest successful measurement
	HealthyAfter Duration `json:"healthyAfter,omitzero"` // for how long users had got the write by then
	// Repaired is set once the time since the write has been healthy after a failing baseline, even if the whole window still fails.
	Repaired bool `json:"repaired,omitzero"`
	// Discounted is the number of failed measurements before the repair or the last recheck. They no longer count against the write.
	Discounted int `json:"discounted,omitzero"`
	// RecoverBy is the time until which the revert is postponed, because the failure may be that of EarlierEdit.
	RecoverBy   int64  `json:"recoverBy,omitzero"`
	EarlierEdit string `json:"earlierEdit,omitempty"` // such as "revision 42 of flag checkout"
	// Dip is the value to which a failing metric had fallen at the time of the write, if it rose again afterwards.
	Dip string `json:"dip,omitempty"`
	// BrieflyHealthy is set if a failing metric was healthy just after the write, for too short a time to set Repaired.
	BrieflyHealthy bool `json:"brieflyHealthy,omitzero"`
	// Corrected is set if the baseline was healthy, and was replaced because it had missed the failure of the earlier definitions.
	Corrected bool `json:"corrected,omitzero"`
}

// HasRecovered reports whether the whole window has confirmed a repair. A shorter window may have been healthy for lack of requests.
func (m *GuardMetric) HasRecovered() bool { return m.Repaired && m.HealthyAt > 0 }

// GuardID returns the ID of the guard of the write at a revision.
func GuardID(revision uint64) string { return strconv.FormatUint(revision, 10) }

// defaultGuardInterval applies to a metric that its plan measures only once.
const defaultGuardInterval = 30_000

// NewGuard returns a running guard with the global metrics of a template's plan. The caller adds the fields that describe the write. The
// problems explain why these metrics could not detect a bad write in the given time.
func NewGuard(template string, p *Plan, length Duration, now int64) (*Guard, evaluator.Problems) {
	g := &Guard{
		Status:   GuardRunning,
		Template: template,
		Args:     p.Analysis.Args,
		Notify:   p.Receivers(),
		Started:  now,
		Until:    now + int64(length),
	}
	for _, m := range p.Metrics() {
		if !isGlobal(m, p.Analysis.Args) {
			continue
		}
		spec := *m
		// These limits end a rollout's step early. A guard measures for its whole duration.
		spec.Count, spec.ConsecutiveSuccessLimit = 0, 0
		if spec.Interval == 0 {
			spec.Interval = defaultGuardInterval
		}
		// Several analyses may use one name. The last one wins, which is the background analysis if it has the metric.
		g.Metrics = slices.DeleteFunc(g.Metrics, func(other GuardMetric) bool { return other.Spec.Name == m.Name })
		g.Metrics = append(g.Metrics, GuardMetric{
			Spec:  spec,
			State: MetricState{Name: m.Name, Phase: RunPending, DryRun: p.DryRun(m.Name) || m.FailureLimit < 0},
		})
	}
	deciding := 0
	for i := range g.Metrics {
		m := &g.Metrics[i]
		m.State.Index = i
		if m.State.DryRun {
			continue
		}
		deciding++
		if needs := m.Spec.InitialDelay + Duration(m.Spec.FailureLimit)*m.Spec.Interval; length < needs {
			return nil, problem("/guard", "guard.short", textf(
				"metric %s of template %q cannot fail within %s, because of its initialDelay, interval and failureLimit; guard for at least %s",
				m.Spec.Name,
				template,
				length,
				needs,
			))
		}
	}
	if deciding == 0 {
		return nil, problem("/guard", "guard.metrics", textf(
			"template %q has no metrics for a guard; add one with `scope: global` that is not a dry run and uses no argument of a rollout, such as {{args.flag}}",
			template,
		))
	}
	return g, nil
}

var (
	argumentPattern = regexp.MustCompile(`\{\{\s*args\.([A-Za-z0-9_-]+)\s*\}\}`)
	stablePattern   = regexp.MustCompile(`\bstable\b`)
)

// isGlobal reports whether a metric can be measured without a rollout: it covers all users, and needs no flag, cohort or route.
func isGlobal(m *Metric, args map[string]string) bool {
	if m.Scope != ScopeGlobal || m.Traffic != nil || stablePattern.MatchString(m.SuccessCondition+" "+m.FailureCondition) {
		return false
	}
	for _, text := range m.Provider().Templates {
		for _, use := range argumentPattern.FindAllStringSubmatch(text, -1) {
			if _, given := args[use[1]]; !given && use[1] != "environment" {
				return false
			}
		}
	}
	return true
}
