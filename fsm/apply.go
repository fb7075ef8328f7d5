package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// apply gives the state after an entry. It reads the state and the entry and nothing else, so every server comes to the same
// result. The order of the steps is fixed. A *LawError leaves the state as it was.
func apply(old *State, e Entry) (*State, Outcome) {
	// A shallow copy is enough: what readers can see of a state is replaced, and never changed.
	next := *old
	// Some entries never come here, on no server. If one of them stood at the last boundary, the hash for it is taken now.
	if boundary := (e.Index - 1) / checkpointEvery * checkpointEvery; boundary > next.index {
		next.checkpoints.add(boundary, next.full())
	}
	next.index = e.Index
	out := Outcome{}
	if e.Data != nil {
		out = next.entry(e)
		if fatal := (*LawError)(nil); errors.As(out.Err, &fatal) {
			return old, out
		}
	}
	if next.index%checkpointEvery == 0 {
		next.checkpoints.add(next.index, next.full())
	}
	return &next, out
}

// entry carries out what one entry holds, in steps whose order matters. Time advances first, whatever becomes of the command, so
// that what has expired is gone when it is judged. Rights come before the request table: a token that has ended does not learn
// what an earlier request was answered. The answer is remembered last, refusals by the state included.
func (s *State) entry(e Entry) Outcome {
	p, c, fatal := open(e, s.recent.decode)
	if fatal != nil {
		return Outcome{Err: fatal}
	}
	s.now = max(s.now, p.At)
	s.staged.expire(s.now, &s.rest)
	s.freezeTable().endExpired()
	// A newer release wrote a command that older ones may skip. Only its time counts here.
	if c == nil {
		return Outcome{Receipt: Receipt{Epoch: s.epoch, Revision: s.index}}
	}
	if err := s.admit(e, p, c); err != nil {
		return Outcome{Err: err}
	}
	if c.row().system {
		return s.change(p, c)
	}
	key, body := requestKey(p.Actor, p.RequestID), bodyHash(p)
	if out, known := s.answered(p, c, key, body); known {
		if commit, ok := c.(Commit); ok && out.Receipt.Replayed { // two servers carried the same request out, each from the state it had
			s.staged.drop(s.staged.index(commit.Scope, commit.Change), &s.rest)
		}
		return out
	}
	out := s.change(p, c)
	s.remember(p, key, body, out)
	return out
}

// open decodes the entry; a command that may be skipped is nil.
func open(e Entry, decode func([]byte) (Command, error)) (*Proposal, Command, *LawError) {
	if o := e.opened; o != nil {
		return o.proposal, o.command, o.fatal
	}
	p, err := DecodeProposal(e.Data)
	if err == nil {
		var c Command
		if c, err = decode(p.Command); err == nil || errors.Is(err, errIgnorable) {
			return p, c, nil
		}
	}
	return nil, nil, &LawError{ExitCode: model.ExitUnknownVersion, Detail: fmt.Sprintf(
		"log entry %d cannot be applied by this binary, which knows state versions up to %d: %v; start a newer release on this server",
		e.Index, StateVersion, err)}
}

// change runs a command on a copy of the state, which takes the place of the state if nothing refuses the command.
//
// The lists that states share are appended to by the last step that can fail or later; a refused command may leave rows behind
// their end, which nobody sees and the next one overwrites.
func (s *State) change(p *Proposal, c Command) Outcome {
	if err := Check(c); err != nil {
		return Outcome{Err: err}
	}
	work := *s
	d := &draft{state: &work, proposal: p, owner: s.batch}
	if err := d.run(c); err != nil {
		return Outcome{Err: err}
	}
	*s = work
	return Outcome{Receipt: Receipt{Epoch: s.epoch, Revision: s.index, Object: d.object, Items: len(d.moved), Changed: d.changed}}
}

// Try answers what Apply would answer to the proposal now, and changes nothing: every dry run. It may run
// beside Apply. The request table is not asked, because a trial is no retry; At 0 means Now.
func (s *State) Try(p *Proposal) (Receipt, error) {
	c, err := DecodeCommand(p.Command)
	if err != nil {
		return Receipt{}, err
	}
	work := *s
	// As if the proposal were the next entry of the log.
	work.index++
	work.now = max(work.now, p.At)
	work.unshare(c.target())
	// The entry gets the term of the proposal: a dry run is not refused for being decided in another term.
	if err := work.admit(Entry{Index: work.index, Term: p.ControllerTerm}, p, c); err != nil {
		return Receipt{}, err
	}
	out := work.change(p, c)
	return out.Receipt, out.Err
}

// unshare gives a trial its own ends of the lists that states share. Only the writer may append to the shared ones: a trial
// beside it would overwrite its rows.
func (s *State) unshare(t Target) {
	s.audit.rows, s.audit.news = slices.Clip(s.audit.rows), nil
	s.records.rows, s.records.news = slices.Clip(s.records.rows), nil
	if e, ok := s.Environment(t.Tenant, t.Environment); ok {
		e = e.clone()
		e.deletedOrder = slices.Clip(e.deletedOrder)
		s.replaceEnvironment(e)
	}
}
