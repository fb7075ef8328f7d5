// Package verdict defines what the leader has found out about a change request, a promotion or a guard before an action on it. The verdict
// travels in the log entry of the action, so the checks behind it can be corrected without a new state version.
package verdict

import "errors"

// Change is the verdict on one action. Its JSON is part of the log, so fields can only be added, together with a state version.
type Change struct {
	// The preconditions. The entry fails with ErrOutdated if the request has another hash or start time, or if one of its items was written
	// after Revision. With Inputs, it also fails if the request has had a transition since, or if the inputs of its effect differ.
	Revision  uint64 `json:"revision"`
	Hash      string `json:"hash,omitempty"`
	StartTime int64  `json:"startTime,omitzero"`
	Inputs    string `json:"inputs,omitempty"` // see fsm.State.EffectInputs; empty if no effect was compared

	Merged    []Merged   `json:"merged,omitempty"`
	Conflicts []Conflict `json:"conflicts,omitempty"`
	// LaterConflict is set for the action "schedule", if something that runs earlier will make the request fail at its time. Since state
	// version 8, it is also set for that action and for "approve", if scheduling the request would stop a request that starts earlier.
	LaterConflict string `json:"laterConflict,omitempty"`

	Rows      string `json:"rows,omitempty"`      // for the actions "approve" and "validate"; see Shown
	Uncovered string `json:"uncovered,omitempty"` // why the approvals that the request has no longer cover its effect
	IsUnseen  bool   `json:"isUnseen,omitzero"`   // the effect has grown since the approver read the request

	// Since state version 8.
	Extensions []Extension `json:"extensions,omitempty"` // for an action that schedules or applies the request
	Weakening  *Weakening  `json:"weakening,omitzero"`   // for the action "recheck"

	// Since state version 12. Notice states why the request or schedule does less than its author was shown. The verdict on a schedule has
	// only this, Revision, and a conflict if its run is skipped.
	Notice string `json:"notice,omitempty"`

	Promotion *Promotion `json:"promotion,omitzero"` // for the action "validate"; since state version 13
}

// Extension is what the request of a verdict adds to the effect of another, scheduled request. Its approvals cover that addition.
type Extension struct {
	ID   string `json:"id"` // of the other request
	Hash string `json:"hash"`
	Rows string `json:"rows"` // a record of internal/leader/coverage
}

// Weakening identifies the users from whom a request no longer takes a feature, although its approvers were shown that it would.
type Weakening struct {
	Reason string `json:"reason"`
	Rows   string `json:"rows"` // a record of internal/leader/coverage
}

// Shown is an effect as it was shown to the readers of a request. Requests store it.
type Shown struct {
	Rows      string `json:"rows,omitempty"` // a record of internal/leader/coverage; empty if the effect is partial
	Inputs    string `json:"inputs"`
	StartTime int64  `json:"startTime,omitzero"`
}

const (
	// MaxRowsBytes limits the rows of an effect.
	MaxRowsBytes = 24 << 10
	// MaxDirectionBytes limits the directions of a planned step.
	MaxDirectionBytes = 24 << 10
	// DiffHashLength is the number of leading characters that identify the diff, in the hash that a reader of a request gets.
	DiffHashLength = 32
)

// Merged replaces a command of the request with one that also keeps the writes since the request was made.
type Merged struct {
	Index   int    `json:"index"`
	Command []byte `json:"command,omitempty"` // in the encoding of the log
}

// Conflict is a reason why a command of the request cannot be merged.
type Conflict struct {
	Index    int    `json:"index"`
	Revision uint64 `json:"revision,omitzero"` // of the other write, if there is one
	Summary  string `json:"summary"`
	Detail   string `json:"detail,omitempty"` // the summary with the values
}

// ErrOutdated is the cause of the rejection of an entry whose preconditions do not hold. Nothing was stored, not even under the request ID.
var ErrOutdated = errors.New("the verdict is outdated")
