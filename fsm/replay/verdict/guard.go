package verdict

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Guard is the leader's result for a running guard. Its JSON is part of the log, so fields can only be added, together with a state
// version.
type Guard struct {
	// The preconditions. The entry fails if the guard was started again, or if one of the objects to revert was written after Revision.
	Started  int64  `json:"started"`
	Revision uint64 `json:"revision"`

	Status   model.GuardStatus `json:"status"`
	Reason   string            `json:"reason"`
	Conflict string            `json:"conflict,omitempty"` // why the write, or a part of it, stays
	Undone   bool              `json:"undone,omitzero"`    // other writes have left nothing to revert

	Failing []int `json:"failing,omitempty"` // indexes of the metrics that decided against the write, or are still failing
	Failed  bool  `json:"failed,omitzero"`   // the failure counts against the write
	Blamed  bool  `json:"blamed,omitzero"`   // its definitions are remembered as having failed

	Revert   *Revert `json:"revert,omitzero"`   // nil if no object changes
	Retained bool    `json:"retained,omitzero"` // the guards of later writes need the earlier definitions for their own reverts

	// These set the fields of the same names in model.Guard. Since state version 8.
	SecondStage      bool   `json:"secondStage,omitzero"`
	Concurrent       string `json:"concurrent,omitempty"`
	RevertUnverified bool   `json:"revertUnverified,omitzero"`
	StopCommand      string `json:"stopCommand,omitempty"`

	// Cleared has the IDs of the guards whose marks end, because their reverts did not help. Since state version 8.
	Cleared []string `json:"cleared,omitempty"`
}

// Postponement gives a failed metric of a guard time to recover. Its JSON is part of the log, since state version 8.
type Postponement struct {
	Index  int    `json:"index"`
	Until  int64  `json:"until"` // sets RecoverBy of the model.GuardMetric
	Edit   string `json:"edit"`  // sets its EarlierEdit
	Reason string `json:"reason"`
}

// Revert lists the objects of a guarded write that do not simply get their earlier definitions, by their index in the write.
type Revert struct {
	Kept []int `json:"kept,omitempty"` // they stay as they are
	// Merged objects get the definition that a command writes. Without a command, only their kills and schedules are restored.
	Merged []Merged `json:"merged,omitempty"`
}

// Baseline is what the leader knows about one metric of a guard before its write. Its JSON is part of the log.
type Baseline struct {
	Index  int                `json:"index"`
	Sample *model.Measurement `json:"sample,omitzero"` // nil if there is no recent one

	// These set FailingBefore, Rising and Lingering of the model.GuardMetric.
	Excuses   bool `json:"excuses,omitzero"`
	Rising    bool `json:"rising,omitzero"`
	Lingering bool `json:"lingering,omitzero"`
}

// RevertPlan is the reverse edit of a guarded write, merged with the current definitions. It is not logged.
type RevertPlan struct {
	Revert    *Revert        // nil if no object would change
	Obstacle  string         // why nothing can be reverted, or ""
	Left      string         // what stays because of a later write, or ""
	KeepsPart bool           // what stays includes a field or an item that the write set in a value
	Later     []*model.Guard // the running guards of later writes to the same objects

	// The remaining fields are set if a later write has changed one of the objects.

	Flags []string // the flags whose results depend on such an object
	// The environment with the write's objects as they are now, as the write stored them, and after the revert, without their overrides.
	Present, Written, Reverted *evaluator.Snapshot
	// Earlier has them as they were before the write, and then before each earlier write that has failed since.
	Earlier []*evaluator.Snapshot
}

// Failure is an earlier failure of something that a write serves again.
type Failure struct {
	Object model.ObjectKind
	Key    string
	At     int64 // leader time, unix ms

	Guard     *model.Guard    // the guard that failed, or nil
	IsPartial bool            // the write differs from the one of Guard in at least one result
	Candidate string          // set if it only gives a variant or value of that write to more users
	Rollout   *model.Rollout  // or else the rollout that was rolled back
	Rollback  *model.Event    // with its event
	Kill      *model.Override // or else the kill with which an alert stopped the definition
}
