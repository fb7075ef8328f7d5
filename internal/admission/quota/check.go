package quota

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/format/phrase"
)

// KindExceeded is the kind of a rejection. Large requests that do not fit into memory have the same kind and code.
const KindExceeded model.Kind = "TOO_LARGE"

// IsRejection reports whether an error from the leader means that a write has exceeded the quota.
func IsRejection(err error) bool {
	e, ok := errors.AsType[*model.Error](err)
	return ok && e.Kind == KindExceeded
}

// Gate admits the writes of a leader. It counts the growth of those that are not applied yet, so that concurrent writes cannot exceed the
// quota together. It takes no locks. The zero value is ready for use.
type Gate struct{ pending atomic.Int64 }

// Admit returns an error if a proposal would grow the state beyond the quota. Otherwise the caller must call release once, when the
// proposal has been applied or has failed.
func (g *Gate) Admit(q Quota, current func() *fsm.State, p *fsm.Proposal) (release func(), err error) {
	state := current()
	command, growth := limitedGrowth(q, state, p)
	if growth <= 0 {
		return func() {}, nil
	}
	// A write is applied before it is released, so reading the state last never misses one.
	pending := g.pending.Add(growth)
	release = func() { g.pending.Add(-growth) }
	if size := current().Size() + pending; q.IsExceededBy(size) && !isExempt(state, p.Actor, command) {
		release()
		return nil, q.writeError(size-growth, size)
	}
	return release, nil
}

// The growth from a small flag is not measured while the quota has ample room, because all writes in flight could not fill that.
const (
	smallFlagBytes = 2 << 10
	ampleRoom      = 512 << 20
)

// limitedGrowth returns the command of a proposal, and by how much it grows the state. That is 0 if the quota is known not to apply. The
// exemption of a flag's definition costs more than its growth, so the caller checks it only at the limit.
func limitedGrowth(q Quota, state *fsm.State, p *fsm.Proposal) (fsm.Command, int64) {
	if q.Bytes == 0 || fsm.IsStage(p.Command) { // a staged write is checked as a whole, at its commit
		return nil, 0
	}
	command, err := fsm.DecodeCommand(p.Command)
	if err != nil || priority.MayBeUrgent(command) && isExempt(state, p.Actor, command) { // admission has rejected what does not decode
		return nil, 0
	}
	if _, isFlag := command.(fsm.PutFlag); isFlag && len(p.Command) <= smallFlagBytes && !q.IsExceededBy(state.Size()+ampleRoom) {
		return nil, 0
	}
	if _, isRetry := state.StoredOutcome(p); isRetry {
		return nil, 0
	}
	growth, err := state.Growth(p, command)
	if err != nil { // the log must store this error for retries
		return nil, 0
	}
	return command, growth
}

// CheckDryRun returns the error with which the leader would reject a command that turns before into after.
func (q Quota) CheckDryRun(before, after *fsm.State, by model.Actor, command fsm.Command) error {
	if after.Size() <= before.Size() || !q.IsExceededBy(after.Size()) || isExempt(before, by, command) {
		return nil
	}
	return q.writeError(before.Size(), after.Size())
}

// MayReject reports whether a command is subject to the quota, and could exceed it by adding the given bytes.
func (q Quota) MayReject(state *fsm.State, by model.Actor, command fsm.Command, growth int64) bool {
	return q.IsExceededBy(state.Size()+growth) && !isExempt(state, by, command)
}

func (q Quota) writeError(before, after int64) error {
	return rejection(fmt.Sprintf("the write would add %s to a state of %s, and the quota of server %s is %s; %s; "+
		"kills, undos of flags and deletions still work",
		FormatSize(after-before), FormatSize(before), q.Server, FormatSize(q.Bytes), q.Remedy(after)))
}

// CheckRestore returns an error if the state in a backup exceeds both the quota and the running state.
func (q Quota) CheckRestore(running, restored int64) error {
	if !q.IsExceededBy(restored) || restored <= running {
		return nil
	}
	remedy := q.Remedy(restored)
	if q.Source != FromSetting {
		remedy += "; the setting state_quota overrides the quota, at the risk that servers run out of memory"
	}
	return rejection(fmt.Sprintf("the backup cannot be restored, because its state has %s and the quota of server %s is %s; %s",
		FormatSize(restored), q.Server, FormatSize(q.Bytes), remedy))
}

func rejection(detail string) error {
	return &model.Error{Kind: KindExceeded, Code: phrase.CodeMemoryNeeded, Detail: detail}
}
