package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// apply returns the state after an entry. It reads only the state and the entry, so every server computes the same result. After a
// *UnsupportedEntryError the state is unchanged.
func apply(old *State, e Entry) (*State, Outcome) {
	// A shallow copy is enough: data that readers can see is replaced and never modified.
	next := *old
	// Some log entries are never passed to apply, on any server. If one of them was at the last checkpoint index, take that checkpoint now.
	if boundary := (e.Index - 1) / checkpointInterval * checkpointInterval; boundary > next.index {
		next.checkpoints.add(boundary, next.fullSum())
	}
	next.index = e.Index
	out := Outcome{}
	if e.Data != nil {
		out = next.applyEntry(e)
		if fatal := (*model.UnsupportedEntryError)(nil); errors.As(out.Err, &fatal) {
			return old, out
		}
	}
	if next.index%checkpointInterval == 0 {
		next.checkpoints.add(next.index, next.fullSum())
	}
	return &next, out
}

// applyEntry executes the command of one entry. The order of the steps matters. Time advances first, even if the command fails, so that
// expired objects are gone when it is validated. Authorization precedes the request table lookup, so that a revoked token cannot read the
// result of an earlier request. The outcome is stored last, including errors that depend on the state.
func (s *State) applyEntry(e Entry) Outcome {
	p, c, fatal := decodeEntry(e, s.recentFlags.decode)
	if fatal != nil {
		return Outcome{Err: fatal}
	}
	if m := s.recentFlags.precomputeCacheFor(p.Command); m != nil {
		s.precomputeCache = m
		s.recentFlags.precomputeCache.CompareAndSwap(m, nil)
		defer func() { s.precomputeCache = nil }()
	}
	s.now = max(s.now, p.At)
	s.endDiscarded()
	s.stagedWrites.expire(s.now, &s.restSum)
	s.freezeTable().endExpired()
	// A newer release wrote a command that older releases may skip. Only its timestamp is applied.
	if c == nil {
		return Outcome{Receipt: Receipt{Epoch: s.epoch, Revision: s.index}}
	}
	if err := s.checkAdmission(e, p, c); err != nil {
		return Outcome{Err: err}
	}
	if c.descriptor().system {
		return s.executeCommand(p, c)
	}
	key, body := requestKey(p.Actor, p.RequestID), bodyHash(p)
	if out, known := s.lookupRequest(p, c, key, body); known {
		if commit, ok := c.(Commit); ok && out.Receipt.Replayed { // two servers staged the same request, each from its own state
			s.stagedWrites.drop(s.stagedWrites.index(commit.Scope, commit.Change), &s.restSum)
		}
		return out
	}
	out := s.executeCommand(p, c)
	if !needsNewVerdict(out.Err) { // otherwise the leader proposes the same request again
		s.storeOutcome(p, key, body, out)
		if out.Err != nil {
			s.dropRejectedWrite(c)
		}
	}
	return out
}

// decodeEntry decodes the proposal and the command of an entry. The command is nil if it is unknown and may be skipped.
func decodeEntry(e Entry, decode func([]byte) (Command, error)) (*Proposal, Command, *model.UnsupportedEntryError) {
	if o := e.decoded; o != nil {
		return o.proposal, o.command, o.fatal
	}
	p, err := DecodeProposal(e.Data)
	if err == nil {
		var c Command
		if c, err = decode(p.Command); err == nil || errors.Is(err, errIgnorable) {
			return p, c, nil
		}
	}
	return nil, nil, &model.UnsupportedEntryError{ExitCode: model.ExitUnknownVersion, Detail: fmt.Sprintf(
		"log entry %d cannot be applied by this binary, which knows state versions up to %d: %v; start a newer release on this server",
		e.Index, StateVersion, err)}
}

// executeCommand runs a command on a copy of the state, and replaces the state with the copy on success.
//
// Slices that states share are appended to during or after the last step that can fail. A rejected command may therefore leave elements
// beyond their length. No reader sees those, and the next command overwrites them.
func (s *State) executeCommand(p *Proposal, c Command) Outcome {
	if err := Check(c); err != nil {
		return Outcome{Err: err}
	}
	work := *s
	d := &draft{state: &work, proposal: p, indexOwner: s.indexOwner}
	if err := d.run(c); err != nil {
		return Outcome{Err: err}
	}
	work.completeAttachments()
	*s = work
	return Outcome{
		Receipt: Receipt{Epoch: s.epoch, Revision: s.index, Object: d.objectRevision, Items: len(d.changedEdits), Changed: d.changed},
	}
}

// Try is a dry run: it returns what Apply would return for the proposal now, and changes nothing. It may run concurrently with Apply. It
// skips the request table, because a dry run is not a retry. If p.At is 0, the state's current time is used.
func (s *State) Try(p *Proposal) (Receipt, error) {
	_, receipt, err := s.Simulate(p)
	return receipt, err
}

// Simulate is Try, and on success also returns the state that the proposal would produce. That state is only for reading.
func (s *State) Simulate(p *Proposal) (*State, Receipt, error) {
	c, err := DecodeCommand(p.Command)
	if err != nil {
		return nil, Receipt{}, err
	}
	return s.simulate(p, c)
}

// simulate is Simulate for the decoded command of the proposal.
func (s *State) simulate(p *Proposal, c Command) (*State, Receipt, error) {
	work := *s
	// Treat the proposal as the next log entry.
	work.index++
	work.now = max(work.now, p.At)
	work.clipSharedSlices(c.target())
	// The entry gets the proposal's term, so a dry run is never fenced.
	if err := work.checkAdmission(Entry{Index: work.index, Term: p.ControllerTerm}, p, c); err != nil {
		return nil, Receipt{}, err
	}
	out := work.executeCommand(p, c)
	return &work, out.Receipt, out.Err
}

// detachForTrial is clipSharedSlices for a copy whose logs, hash and size are never read. It drops the events of the logs, which the first
// append would copy.
func (s *State) detachForTrial(t model.Target) {
	s.clipSharedSlices(t)
	s.dropLogEvents()
	s.isTrial = true
}

func (s *State) dropLogEvents() {
	s.audit.events, s.audit.newEvents, s.audit.attachments = nil, nil, nil
	s.rolloutLog.events, s.rolloutLog.newEvents = nil, nil
}

// clipSharedSlices clips the slices that states share, so that a dry run appends to private copies. Only the writer may append to the
// shared arrays: a concurrent dry run would overwrite its elements.
func (s *State) clipSharedSlices(t model.Target) {
	s.audit.events, s.audit.newEvents = slices.Clip(s.audit.events), nil
	s.audit.attachments = slices.Clip(s.audit.attachments)
	s.rolloutLog.events, s.rolloutLog.newEvents = slices.Clip(s.rolloutLog.events), nil
	if e, ok := s.Environment(t.Tenant, t.Environment); ok {
		e = e.clone()
		e.deletedOrder = slices.Clip(e.deletedOrder)
		s.replaceEnvironment(e)
	}
}
