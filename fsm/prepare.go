package fsm

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
)

// Work that can be done before an entry is applied, or need not be done again. Nothing here changes what Apply answers.

// opened is an entry that open has decoded ahead of Apply.
type opened struct {
	proposal *Proposal
	command  Command
	fatal    *LawError // this binary cannot apply the entry; Apply reports it
}

// Prepare does that part of Apply which needs no state, so that it can be done elsewhere meanwhile: when many entries are
// applied after each other, that is about half of it. Apply does it itself for entries that were not prepared.
func (e *Entry) Prepare() {
	if e.Data == nil {
		return
	}
	p, c, fatal := open(*e, DecodeCommand)
	if stage, ok := c.(Stage); ok && len(stage.check()) == 0 {
		stage.checked = true
		stage.ready = make([]*prepared, len(stage.Commands))
		for i, inner := range stage.Commands {
			if put, ok := inner.(PutFlag); ok {
				stage.ready[i] = prepareOn(nil, put)
			}
		}
		c = stage
	}
	e.opened = &opened{p, c, fatal}
}

// prepared is a staged flag as it will be stored, worked out against the flag that stood there when it was staged. A
// commit takes it only if that one still stands, so it is a shortcut and never another result.
type prepared struct {
	base     *item // nil: there was none
	complete bool  // it left no salt or range open, and so took nothing from base
	item     *item
	worked
}

// worked is what follows from a record: its form, zero while nobody needed it, and what it compiles to without overrides,
// nil where that is not known.
type worked struct {
	form
	compiled *evaluator.Compiled
	segment  *evaluator.CompiledSegment
	members  *evaluator.MemberEdit // instead of segment: what leads to it from the one that is served
	edit     *storedEdit           // set when the record is only an edit
}

// prepare works out how a staged command will be stored, if it is a flag. fresh is what Entry.Prepare found without a state: it
// holds where the flag takes nothing from one that stands under its key.
func prepare(e *Environment, c Command, fresh *prepared) *prepared {
	put, ok := c.(PutFlag)
	if !ok {
		return nil
	}
	it, stands := e.item(ObjectFlag, put.Flag.Key)
	if !stands && fresh != nil {
		return fresh
	}
	if fresh != nil && fresh.complete && sameHead(it.Record, fresh.item.Record) {
		same := *fresh
		same.base = it
		return &same
	}
	return prepareOn(it, put)
}

// prepareOn works the flag out against the one that stands there; nil: none does.
func prepareOn(base *item, put PutFlag) *prepared {
	r := &prepared{base: base}
	var old *evaluator.Flag
	if base != nil {
		if old = base.Flag(); old.Type != put.Flag.Type || kindOf(old) != kindOf(put.Flag) {
			return nil // the commit finds the same and says so
		}
	}
	f := put.Flag.Settle(old)
	r.complete = f == put.Flag
	r.item = newItem(f.Key, f.Canonical(), f.References())
	r.form = form{digest: digestOf(r.item.Record), archived: f.Archived, ranges: hasRanges(r.item.Record)}
	var err error
	if r.compiled, err = evaluator.CompileOf(f, r.item.Record); err != nil {
		return nil // likewise
	}
	return r
}

// preparedPut stands for a staged PutFlag that was prepared. It tells rights and policies what will happen, but has no Flag: decoded,
// that takes three times the memory of its record, and is seldom needed again. It is never applied or encoded; see stagedPart.apply.
type preparedPut struct {
	PutFlag
	ready *prepared
}

func (c preparedPut) target() Target { return c.Target(ObjectFlag, c.ready.item.Key) }

// quick stores a flag as it was prepared; false means that the long way has to be gone.
func (d *draft) quick(c preparedPut) bool {
	r := c.ready
	t := d.at(ObjectFlag, r.item.Key)
	if t.now != r.base || t.now == nil && (d.occupant(t.key) != "" || d.before.flags.Len()+len(d.folded) > maxFlags) {
		return false
	}
	if d.files {
		d.held = append(d.held, t)
	}
	if t.now == nil || !bytes.Equal(t.now.Record, r.item.Record) {
		fresh := *r.item
		t.now, t.verb, t.flag, t.decoded, t.ready = &fresh, c.Verb(), nil, false, r.worked
	}
	return true
}

// recentFlags remembers what the flags that were changed last decode and compile to: who changes a flag often changes it again.
// Both follow from the record alone, so it does not matter to any result whether a flag is still remembered, nor on which server.
// States share it, and a trial may use it beside Apply.
type recentFlags struct {
	slots    [recentSlots]atomic.Pointer[recentFlag]
	admitted atomic.Pointer[admittedStage]
}

// admittedStage is the part of a large write that this server, as leader, has decoded and checked last. It is applied next.
type admittedStage struct {
	encoded []byte
	stage   Stage
}

// decode is DecodeCommand, which need not read that part again.
func (r *recentFlags) decode(data []byte) (Command, error) {
	if known := r.admitted.Load(); known != nil && bytes.Equal(known.encoded, data) {
		r.admitted.CompareAndSwap(known, nil)
		return known.stage, nil
	}
	return DecodeCommand(data)
}

const (
	recentSlots = 1024
	// recentRecord keeps flags with large values out, so that the table stays small.
	recentRecord = 2 << 10
)

// recentFlag is immutable, and so is all it holds.
type recentFlag struct {
	digest   digest
	flag     *evaluator.Flag
	compiled *evaluator.Compiled // of the flag without overrides; nil: not known
}

func (r *recentFlags) slot(d digest) *atomic.Pointer[recentFlag] {
	return &r.slots[binary.BigEndian.Uint16(d[:])%recentSlots]
}

// of returns what is remembered about the record of that digest; the zero value for nothing.
func (r *recentFlags) of(d digest) recentFlag {
	if known := r.slot(d).Load(); known != nil && known.digest == d {
		return *known
	}
	return recentFlag{}
}

func (r *recentFlags) remember(known recentFlag) {
	if slot := r.slot(known.digest); slot.Load() == nil || *slot.Load() != known {
		slot.Store(&known)
	}
}

// Decode returns the declared flag of a record, which must not be changed: at once if it was changed lately.
func (s *State) Decode(r *FlagRecord) *evaluator.Flag {
	if known := s.recent.of(digestOf(r.Record)); known.flag != nil {
		return known.flag
	}
	return r.Flag()
}
