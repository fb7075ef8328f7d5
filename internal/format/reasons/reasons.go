// Package reasons knows why a measurement has its verdict. Measurements store that only in their detail, so this package holds the
// wordings, and no other code reads them.
package reasons

import (
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// The wordings that start a detail. New leaders, replay and the CLI read the details that other releases have stored, so a wording must
// not change.
const (
	Throttled         = "throttled: "
	SourceUnavailable = "the source is unavailable: "
	PartialResponse   = "the answer is partial: "
	WithoutData       = "without data"
	NotChecked        = "not checked: "
	WaitingUntil      = "waiting until "                                    // a semicolon ends the description of the wait
	Crashing          = "The rollout waits because of repeated crashes of " // the application follows
	LostProcesses     = "The rollout waits for processes of "               // likewise
	Blind             = "The check cannot pass, because "
)

// The wordings that can be anywhere in a detail. They must not change either.
const (
	SourceError    = "the source reports an error"
	UsersNeeded    = "were counted since the weight changed; a verdict needs"
	MarginUsers    = "the test of the margin has " // a semicolon ends the numbers of users
	EarlierStable  = "compared with the last stable result from below 100%"
	PathIgnored    = "the response is not JSON, so jsonPath was ignored"
	HTMLEvaluated  = "the response is an HTML page, which may be a sign-in or maintenance page; add a successCondition"
	MissingSeries  = "could never count an error"
	UnpairedSeries = "has no stable series with the same labels, so it cannot fail; add a fixed limit to the condition"
)

// Reasons holds the circumstances of a measurement. Several can apply.
type Reasons struct {
	Throttled     bool // the source rejected the query because of a rate limit
	Outage        bool // the source was down
	SourceError   bool // the source returned an error with a successful status
	Partial       bool // the measurement would have succeeded with a complete response
	WithoutData   bool // the noData setting of the metric assigned the verdict
	TooFewUsers   bool // an outcomes metric needs more users
	NotChecked    bool // the rollout may continue, although nothing was compared with the value
	EarlierStable bool // the stable value is from a lower weight
	Worsened      bool // an outcomes metric at 100 % is much worse than that value
	Doubtful      bool // a success may be wrong, because the conditions were applied to another value than the plan intends
	MissingSeries bool // a default of the query stands in for series that do not exist
	Crashes       bool // processes of an application have crashed, or may have
	Blind         bool // the metric could not have failed

	ImposedWait string // the end and the subject of a wait that hoist imposes, or ""
	MarginUsers string // the users that an outcomes metric has and needs for its margin, as in "90 users, and needs about 40 more", or ""
}

// SourceUnavailable reports whether the source was down or throttling.
func (r Reasons) SourceUnavailable() bool { return r.Outage || r.Throttled }

// Of returns the reasons of a measurement, which may be nil.
func Of(m *model.Measurement) Reasons {
	if m == nil {
		return Reasons{}
	}
	startsWith := func(wording string) bool { return strings.HasPrefix(m.Detail, wording) }
	contains := func(wording string) bool { return strings.Contains(m.Detail, wording) }
	r := Reasons{
		Throttled:     startsWith(Throttled) && (m.Verdict == model.VerdictError || m.Verdict == model.VerdictNoData),
		Outage:        startsWith(SourceUnavailable),
		SourceError:   contains(SourceError),
		Partial:       startsWith(PartialResponse),
		WithoutData:   startsWith(WithoutData),
		TooFewUsers:   contains(UsersNeeded),
		NotChecked:    startsWith(NotChecked),
		EarlierStable: contains(EarlierStable),
		Worsened:      startsWith(rolloutrule.WorsenedPrefix),
		Doubtful:      contains(PathIgnored) || contains(HTMLEvaluated) || contains(UnpairedSeries) || contains(MissingSeries),
		MissingSeries: contains(MissingSeries),
		Crashes:       startsWith(Crashing) || startsWith(LostProcesses),
		Blind:         startsWith(Blind),
	}
	if rest, ok := strings.CutPrefix(m.Detail, WaitingUntil); ok {
		r.ImposedWait, _, _ = strings.Cut(rest, ";")
	}
	if _, rest, ok := strings.Cut(m.Detail, MarginUsers); ok {
		r.MarginUsers, _, _ = strings.Cut(rest, ";")
	}
	return r
}

// Subject starts the text of a warning or an alarm, and identifies its finding, so that a new leader does not repeat it.
type Subject string

// MetricSubject returns the subject of a metric's finding. cause may be empty.
func MetricSubject(metric, cause string) Subject {
	if cause == "" {
		return Subject("Metric " + metric + ": ")
	}
	return Subject("Metric " + metric + " (" + cause + "): ")
}

// CrashSubject returns the subject of an application's repeated crashes.
func CrashSubject(application string) Subject { return Subject(Crashing + application + ". ") }

// Matches reports whether an event is about the subject.
func (s Subject) Matches(e model.Event) bool { return strings.HasPrefix(e.Why, string(s)) }
