package model

import "time"

// PlanHold keeps a plan from giving a feature to more users than a stop has left. It lasts until the plan is resumed, and is immutable.
type PlanHold struct {
	Stop   uint64 `json:"stop"` // revision of the write that took the feature away
	Reason string `json:"reason"`
	DueAt  int64  `json:"dueAt,omitzero"` // of the first held step, in unix ms; 0 if it has no time
	// RemindAt is when the plan's author is notified next, in unix ms: a day before DueAt, then at DueAt, and then never, which is 0.
	RemindAt int64 `json:"remindAt,omitzero"`

	// IsResumed is set once a request has been resumed, and only waits for its approvals. Its reminders and kills continue until then.
	IsResumed bool `json:"resumed,omitzero"`

	Steps []int    `json:"steps,omitempty"` // of a schedule, the steps that still run, in order; see Override.PendingSteps
	Kills []string `json:"kills,omitempty"` // of a request, the flags that it still kills at DueAt
}

// WithNextReminder returns the hold with the first reminder after a time in unix ms.
func (ph PlanHold) WithNextReminder(now int64) *PlanHold {
	ph.RemindAt = 0
	for _, at := range []int64{ph.DueAt, ph.DueAt - 24*time.Hour.Milliseconds()} {
		if at > now {
			ph.RemindAt = at
		}
	}
	return &ph
}

// NeedsReminder reports whether a reminder is due at a time in unix ms. ph may be nil.
func (ph *PlanHold) NeedsReminder(now int64) bool {
	return ph != nil && ph.RemindAt != 0 && ph.RemindAt <= now
}

// HoldingWait returns the pause with which the cluster holds a rollout after a stop, or nil.
func (r *Rollout) HoldingWait() *Wait {
	for _, w := range r.Waiting() {
		if w.Stop != 0 {
			return &w
		}
	}
	return nil
}

// AwaitsResume reports whether a plan is held and has not been resumed. ph may be nil.
func (ph *PlanHold) AwaitsResume() bool { return ph != nil && !ph.IsResumed }
