package model

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// ScheduleState is the reason why a schedule is stopped, or empty if it runs.
type ScheduleState string

// An operator pauses a schedule, and killing its flag suspends it. A suspended schedule has no effect, so removing the kill restores the
// flag's definition until an operator resumes the schedule.
const (
	SchedulePaused    ScheduleState = "paused"
	ScheduleSuspended ScheduleState = "suspended"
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
	case p.State != "":
	case s.Cron != "":
		return p.Next, p.Next == "" && !p.Over
	case p.Reached < len(list):
		return list[p.Reached], false
	}
	return "", false
}

// Next returns when the schedule next acts, as InstantLayout, or "" if it will not or the time is unknown.
func (o *Override) Next() string {
	at, _ := o.NextTime()
	return at
}

// HasOnlyEndLeft reports whether a window or a recurring schedule has had its last run, so that Next is its end or empty.
func (o *Override) HasOnlyEndLeft() bool {
	return o.Schedule.End != "" && (o.Progress.Over || o.Schedule.Cron == "" && o.Progress.Reached > 0)
}

// ScheduleStatuses lists the values that ScheduleStatus returns.
var ScheduleStatuses = []string{"waiting", "active", string(SchedulePaused), string(ScheduleSuspended), "ended"}

// ScheduleStatus returns the status of a schedule for display.
func (o *Override) ScheduleStatus() string {
	at, unknown := o.NextTime()
	switch {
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
