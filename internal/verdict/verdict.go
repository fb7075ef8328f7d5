// Package verdict defines what the leader has found out about a change request or promotion before an action on it. The verdict travels in
// the log entry of the action, so the checks behind it can be corrected without a new state version.
package verdict

import "errors"

// Change is the verdict on one action. Its JSON is part of the log, so fields can only be added, together with a state version.
type Change struct {
	// The preconditions. The entry fails with ErrOutdated if the request has another hash or start time, or if one of these was written
	// after Revision: an item of the request, a node in Reads, or an item that refers to such a node.
	Revision  uint64   `json:"revision"`
	Hash      string   `json:"hash,omitempty"`
	StartTime int64    `json:"startTime,omitzero"`
	Reads     []string `json:"reads,omitempty"`   // nodes, such as "segment/beta"
	ReadsAll  bool     `json:"readsAll,omitzero"` // any write to the environment's flags and segments outdates the verdict

	Merged    []Merged   `json:"merged,omitempty"`
	Conflicts []Conflict `json:"conflicts,omitempty"`
	// LaterConflict is set for the action "schedule", if something that runs earlier will make the request fail at its time.
	LaterConflict string `json:"laterConflict,omitempty"`
}

// Merged replaces a command of the request with one that also keeps the writes since the request was made.
type Merged struct {
	Index   int    `json:"index"`
	Command []byte `json:"command"` // in the encoding of the log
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
