package model

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// ScheduleState is the reason why a schedule is stopped, or empty if it runs.
type ScheduleState string

// A paused or held schedule keeps its effect, and a held one still runs the steps of its Hold. A suspended schedule has no effect.
const (
	SchedulePaused    ScheduleState = "paused"    // by an operator
	ScheduleHeld      ScheduleState = "held"      // by a stop; since state version 13
	ScheduleSuspended ScheduleState = "suspended" // by the kill of a config or of all rollouts; users see it as held
)

// The steps of a recurring schedule. Those of any other schedule are the indexes of its Instants.
const (
	StepRuns = iota // all further runs
	StepEnd
)

// Progress is the execution state of a schedule. It is immutable.
type Progress struct {
	State   ScheduleState `json:"state,omitempty"`
	On      bool          `json:"on,omitzero"`      // it is in effect, unless it is suspended
	Reached int           `json:"reached,omitzero"` // number of its instants that have passed
	// next run of a recurring schedule, as InstantLayout; empty until the leader computes it; if Over, its pending end or empty
	Next string       `json:"next,omitempty"`
	Over bool         `json:"over,omitzero"`  // a recurring schedule has no further runs
	Runs []Occurrence `json:"runs,omitempty"` // the last 20, oldest first

	// Since state version 11.
	Split   *evaluator.Split `json:"split,omitzero"`   // the split whose users its percentages keep, or nil; shared
	IsRaise bool             `json:"isRaise,omitzero"` // it was created as a raise, and is skipped if it no longer is one

	// Since state version 12. A one-time schedule with a Direction has no IsRaise.
	Direction string           `json:"direction,omitempty"` // the moves that its author was shown; only the leader reads it
	Follows   *evaluator.Serve `json:"follows,omitzero"`    // what the last planned step before it serves, or nil; shared
	Notice    string           `json:"notice,omitempty"`    // the last announced reason why it does less than was shown

	// Since state version 13.
	Hold *PlanHold        `json:"hold,omitzero"`
	Cut  *evaluator.Serve `json:"cut,omitzero"` // replaces its effect until its next run; shared
}

// Occurrence records one run of a schedule.
type Occurrence struct {
	At       string `json:"at"`               // InstantLayout: when it was due
	Revision uint64 `json:"revision"`         // of the change
	Time     int64  `json:"time"`             // leader time, unix ms
	Skipped  int    `json:"skipped,omitzero"` // number of missed instants from At on, which had no effect; 0 if it ran
	Why      string `json:"why,omitempty"`
}

// maxOccurrences is how many runs a schedule remembers.
const maxOccurrences = 20

// Note returns the progress with a run appended.
func (p Progress) Note(r Occurrence) Progress {
	p.Runs = append(slices.Clone(p.Runs[max(0, len(p.Runs)-maxOccurrences+1):]), r)
	return p
}

// ScheduleID is the id of the schedule that a PutSchedule made at a revision; nth counts those of one batch from 1.
func ScheduleID(revision uint64, nth int) string {
	if nth > 1 {
		return fmt.Sprintf("s%d-%d", revision, nth)
	}
	return fmt.Sprintf("s%d", revision)
}

// NextTime returns when the schedule next acts, or "" if it is stopped or finished. unknown reports that the leader has not computed the
// time yet.
func (o *Override) NextTime() (at string, unknown bool) {
	s, p := o.Schedule, o.Progress
	switch list := s.Instants(); {
	case p.State == ScheduleHeld && len(p.Hold.Steps) > 0:
		return o.StepTime(p.Hold.Steps[0]), false
	case p.State != "":
	case s.Cron != "":
		return p.Next, p.Next == "" && !p.Over
	case p.Reached < len(list):
		return list[p.Reached], false
	}
	return "", false
}

// PendingSteps returns the steps that a schedule has left, whether or not it is stopped.
func (o *Override) PendingSteps() (steps []int) {
	s, p := o.Schedule, o.Progress
	if s.Cron == "" {
		for step := p.Reached; step < len(s.Instants()); step++ {
			steps = append(steps, step)
		}
		return steps
	}
	if !p.Over {
		steps = append(steps, StepRuns)
	}
	if s.End != "" && (!p.Over || p.Next != "") {
		steps = append(steps, StepEnd)
	}
	return steps
}

// StepTime returns when a pending step is due, as InstantLayout, or "" if the leader has not computed that yet.
func (o *Override) StepTime(step int) string {
	switch {
	case o.Schedule.Cron == "":
		return o.Schedule.Instants()[step]
	case step == StepEnd:
		return o.Schedule.End
	}
	return o.Progress.Next
}

// Next returns when the schedule next acts, as InstantLayout, or "" if it will not or the time is unknown.
func (o *Override) Next() string {
	at, _ := o.NextTime()
	return at
}

// HasOnlyEndLeft reports whether a window or a recurring schedule has had its last run, so that Next is its end or empty.
func (o *Override) HasOnlyEndLeft() bool {
	s, p := o.Schedule, o.Progress
	return s.End != "" && (p.Over || s.Cron == "" && p.Reached > 0 || s.Cron != "" && p.State == ScheduleHeld)
}

// ScheduleStatuses lists the values that ScheduleStatus returns.
var ScheduleStatuses = []string{"waiting", "active", string(SchedulePaused), string(ScheduleHeld), "ended"}

// ScheduleStatus returns the status of a schedule for display.
func (o *Override) ScheduleStatus() string {
	at, unknown := o.NextTime()
	switch {
	case o.Progress.State == ScheduleSuspended || o.Progress.Hold != nil:
		return string(ScheduleHeld)
	case o.Progress.State != "":
		return string(o.Progress.State)
	case o.Progress.On:
		return "active"
	case at != "" || unknown:
		return "waiting"
	}
	return "ended"
}

// Done reports whether the schedule has no upcoming run.
func (o *Override) Done() bool {
	at, unknown := o.NextTime()
	return at == "" && !unknown
}
