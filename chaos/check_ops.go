package chaos

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// checkAudit verifies that an entry wrote one audit event per change, and that the events continue the hash chain.
func (r *replayed) checkAudit(e Entry, before, now *fsm.State) (out []Violation) {
	seq, head := before.AuditHead()
	rows := now.Audit(seq, 1<<16)
	if err := model.VerifyAudit(head, rows); err != nil {
		out = append(out, newViolation(ResponsesMatchLog, e.Applied, "entry %d: %v", e.Index, err))
	}
	if last, _ := now.AuditHead(); last != seq+uint64(len(rows)) {
		out = append(out, newViolation(ResponsesMatchLog, e.Applied,
			"entry %d: the audit chain advances from %d to %d with %d events", e.Index, seq, last, len(rows)))
	}
	// The model predicts the number of events only for the commands that it implements.
	a := r.predictions[len(r.predictions)-1]
	if !a.known || a.environment == "" {
		return out
	}
	own := slices.DeleteFunc(rows, func(row model.Audit) bool { return row.Environment != a.environment || row.RequestID != a.request.id })
	if len(own) != a.auditEvents {
		out = append(out, newViolation(ResponsesMatchLog, e.Applied,
			"entry %d (%s): %d audit events, but the model expects %d", e.Index, a.what, len(own), a.auditEvents))
	}
	return out
}

// checkOps compares every write with the log.
func checkOps(e Evidence, r *replayed) (out []Violation) {
	ops := e.History.Ops()
	maybe := map[string]bool{} // requests of which some attempt may have been applied
	for _, op := range ops {
		if op.Request != "" && op.Outcome != Fail {
			maybe[op.Request] = true
		}
	}
	for _, op := range ops {
		if op.Input.Kind.Reads() {
			continue
		}
		actor := op.Input.Actor()
		index, logged := r.request[requestKey{actor.Kind + "/" + actor.ID, op.Request}]
		switch op.Outcome {
		case OK:
			out = append(out, r.checkAcknowledged(op, index, logged)...)
		case Fail:
			if !maybe[op.Request] {
				out = append(out, r.checkRejected(op, index, logged)...)
			}
		}
	}
	return out
}

// checkAcknowledged verifies that an acknowledged write is in the log, with the revision and result that the client received.
func (r *replayed) checkAcknowledged(op Op, index uint64, logged bool) []Violation {
	if op.Revision > r.last() && !logged {
		return []Violation{
			newViolation(Durable, op.Return, "write %s was acknowledged at revision %d, but the log ends at %d",
				op.Request, op.Revision, r.last()),
		}
	}
	if !logged {
		return []Violation{
			newViolation(Durable, op.Return, "write %s was acknowledged at revision %d and is not in the log", op.Request, op.Revision),
		}
	}
	if index != op.Revision {
		return []Violation{
			newViolation(ResponsesMatchLog, op.Return,
				"write %s was acknowledged at revision %d and is in the log at %d", op.Request, op.Revision, index),
		}
	}
	o := r.outcomes[r.entryOffset(index)]
	switch {
	case o.Err != nil:
		return []Violation{
			newViolation(ResponsesMatchLog, op.Return,
				"write %s at %d was acknowledged, but the state machine rejected it: %v", op.Request, index, o.Err),
		}
	case o.Receipt.Object != op.Result.Object || o.Receipt.Changed != op.Result.Changed:
		return []Violation{
			newViolation(ResponsesMatchLog, op.Return, "write %s at %d: the client received object %d, changed %v; the log has %d, %v",
				op.Request, index, op.Result.Object, op.Result.Changed, o.Receipt.Object, o.Receipt.Changed),
		}
	}
	return nil
}

// neverLogged lists the error kinds that guarantee that the write was not applied.
var neverLogged = []model.Kind{
	model.KindNoQuorum, model.KindNotLeader, model.KindOverloaded, model.KindRestored, model.KindReadOnlyDisk, codeDown,
}

// checkRejected verifies that a rejection by the state machine matches the log, and that any other rejected write is absent from the log.
func (r *replayed) checkRejected(op Op, index uint64, logged bool) []Violation {
	code := model.Kind(op.Result.Code)
	switch {
	case slices.Contains(neverLogged, code) && logged:
		return []Violation{
			newViolation(ResponsesMatchLog, op.Return,
				"write %s was reported as not applied (%s), but is in the log at %d", op.Request, code, index),
		}
	case (code == model.KindConflict || code == model.KindExists) && !logged:
		return []Violation{
			newViolation(ResponsesMatchLog, op.Return,
				"write %s was rejected with %s, which only the state machine returns, but is not in the log", op.Request, code),
		}
	case logged:
		if message := codeOf(r.outcomes[r.entryOffset(index)].Err); message != string(code) {
			return []Violation{
				newViolation(ResponsesMatchLog, op.Return,
					"write %s was rejected with %s, but the log at %d has %q", op.Request, code, index, message),
			}
		}
	}
	return nil
}

// checkHashes compares the hashes that nodes reported during and after the run with those of the replayed log.
func checkHashes(e Evidence, r *replayed) (out []Violation) {
	for _, s := range e.Dump.Sightings {
		state := r.at(s.Index)
		if state == nil || state.epoch != s.Epoch {
			continue
		}
		if s.Domain != "" && s.Domain != state.domain || s.Full != "" && s.Full != state.full {
			out = append(out, newViolation(EqualHashes, r.appliedAt(s.Index),
				"the state of %s at revision %d differs from the replayed log", s.Node, s.Index))
		}
	}
	for _, n := range e.Dump.Nodes {
		state := r.at(n.Index)
		if state == nil {
			continue
		}
		if n.Full != state.full || n.Domain != state.domain {
			out = append(out, newViolation(EqualHashes, r.appliedAt(n.Index),
				"the final state of %s at revision %d differs from the replayed log", n.Node, n.Index))
		}
		if n.Index < r.last() {
			out = append(out,
				newViolation(Recovery, lastTimestamp(e.History), "%s ends at revision %d, the log at %d", n.Node, n.Index, r.last()))
		}
	}
	return out
}

// checkMembers verifies that consecutive configurations differ by at most one voter, and that a removed server never leads again.
func checkMembers(d Dump) (out []Violation) {
	var voters []string
	gone := map[string]uint64{}
	for _, e := range d.Entries {
		if e.Config {
			if voters != nil && countDifferences(voters, e.Voters) > 1 {
				out = append(out,
					newViolation(Membership, e.Applied, "entry %d changes more than one voter: %v to %v", e.Index, voters, e.Voters))
			}
			for _, id := range voters {
				if !slices.Contains(e.Voters, id) && !slices.Contains(e.Members, id) {
					gone[id] = e.Index
				}
			}
			voters = e.Voters
		}
		if l, ok := decodeLeaderEstablished(e.Entry); ok && gone[l.ServerID] != 0 {
			out = append(out, newViolation(Membership, e.Applied,
				"server %s leads term %d at entry %d, it was removed at %d", l.ServerID, l.Term, e.Index, gone[l.ServerID]))
		}
	}
	return out
}

// countDifferences returns the size of the symmetric difference of two lists.
func countDifferences(a, b []string) (n int) {
	for _, x := range a {
		if !slices.Contains(b, x) {
			n++
		}
	}
	for _, x := range b {
		if !slices.Contains(a, x) {
			n++
		}
	}
	return n
}

// decodeLeaderEstablished returns the entry's command if it is the one with which a leader starts its term.
func decodeLeaderEstablished(e fsm.Entry) (fsm.LeaderEstablished, bool) {
	if e.Data == nil {
		return fsm.LeaderEstablished{}, false
	}
	p, err := fsm.DecodeProposal(e.Data)
	if err != nil {
		return fsm.LeaderEstablished{}, false
	}
	c, err := fsm.DecodeCommand(p.Command)
	l, ok := c.(fsm.LeaderEstablished)
	return l, err == nil && ok
}
