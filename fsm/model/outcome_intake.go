package model

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Intake counts the events of an experiment or a rollout as they arrive, to diagnose instrumentation. The sequential test does
// not use it. Since VersionTotals.
type Intake struct {
	Exposed     []int64         `json:"exposed,omitempty"`    // users by the arm of their first exposure
	TwoVariants int64           `json:"twoVariants,omitzero"` // users exposed to more than one arm
	Outcomes    []OutcomeIntake `json:"outcomes,omitempty"`   // by metric
	Rejected    []Rejection     `json:"rejected,omitempty"`   // sorted by reason

	Halvings    int   `json:"halvings,omitzero"`    // all servers count one in 2^Halvings users; it only rises
	UsersLostAt int64 `json:"usersLostAt,omitzero"` // unix ms; since then, users who were counted earlier can count again
}

// OutcomeIntake counts the outcomes of one metric.
type OutcomeIntake struct {
	Matched        int64 `json:"matched,omitzero"`        // inside the window of an exposed user
	Unmatched      int64 `json:"unmatched,omitzero"`      // of a user without an exposure
	BelowThreshold int64 `json:"belowThreshold,omitzero"` // of a quantile; these are not matched with users
	Rejected       int64 `json:"rejected,omitzero"`       // for any reason except being after the window

	// Outcomes after their user's window, by that user's variant. Since VersionWeightTests.
	LateControl   int64 `json:"lateControl,omitzero"`
	LateTreatment int64 `json:"lateTreatment,omitzero"`

	// Outcomes of a rollout that tests each weight alone, by the weight at which they arrived. Since VersionWeightTests.
	MatchedAtWeight int64 `json:"matchedAtWeight,omitzero"` // inside the user's window at that weight
	Returning       int64 `json:"returning,omitzero"`       // of a user who was exposed earlier, and whom that weight did not count yet

	// Outcomes that a metric with ServersOnly ignored, although they may be its only source. Since state version 13.
	FromPages int64 `json:"fromPages,omitzero"`
}

// Rejection counts the events that were not used for one reason.
type Rejection struct {
	Reason string `json:"reason"` // the result that the sender got, such as no_unit
	Events int64  `json:"events"`

	// Of unknown events: the received name that is nearest to a metric's event, that event, and their edit distance.
	Event    string `json:"event,omitempty"`
	Nearest  string `json:"nearest,omitempty"`
	Distance int    `json:"distance,omitzero"`
}

// Check validates an intake report by itself.
func (in *Intake) Check(at string) (problems evaluator.Problems) {
	if in.Halvings < 0 || in.Halvings > 64 {
		problems = ProblemAt(at+"/halvings", "outcomes.halvings", "expected 0 to 64")
	}
	for i, r := range in.Rejected {
		at := fmt.Sprintf("%s/rejected/%d", at, i)
		problems = slices.Concat(problems, CheckKey(at+"/reason", r.Reason), CheckText(at+"/event", r.Event, MaxName),
			CheckText(at+"/nearest", r.Nearest, MaxName))
	}
	return problems
}

// With returns the intake after one server's report. Exposures, which only the leader reports, are totals. All other counts are
// increments; Unmatched is negative if exposures arrived after their outcomes. The receiver may be nil and is not modified.
func (in *Intake) With(report *Intake) *Intake {
	next := *cmp.Or(in, &Intake{})
	if len(report.Exposed) > 0 {
		next.Exposed, next.TwoVariants = report.Exposed, report.TwoVariants
	}
	next.Halvings, next.UsersLostAt = max(next.Halvings, report.Halvings), max(next.UsersLostAt, report.UsersLostAt)
	outcomes := make([]OutcomeIntake, max(len(next.Outcomes), len(report.Outcomes)))
	copy(outcomes, next.Outcomes)
	for i, more := range report.Outcomes {
		o := &outcomes[i]
		o.Matched, o.Unmatched, o.BelowThreshold =
			o.Matched+more.Matched, max(o.Unmatched+more.Unmatched, 0), o.BelowThreshold+more.BelowThreshold
		o.Rejected, o.LateControl, o.LateTreatment =
			o.Rejected+more.Rejected, o.LateControl+more.LateControl, o.LateTreatment+more.LateTreatment
		o.MatchedAtWeight, o.Returning = o.MatchedAtWeight+more.MatchedAtWeight, o.Returning+more.Returning
		o.FromPages += more.FromPages
	}
	next.Outcomes, next.Rejected = outcomes, slices.Clone(next.Rejected)
	for _, r := range report.Rejected {
		at, found := slices.BinarySearchFunc(next.Rejected, r, func(a, b Rejection) int { return cmp.Compare(a.Reason, b.Reason) })
		if !found {
			next.Rejected = slices.Insert(next.Rejected, at, r)
			continue
		}
		stored := &next.Rejected[at]
		r.Events += stored.Events
		if r.Event != "" && (stored.Event == "" || r.Distance < stored.Distance) {
			*stored = r
		}
		stored.Events = r.Events
	}
	return &next
}
