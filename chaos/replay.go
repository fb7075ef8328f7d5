package chaos

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// replayed is the result of applying the committed log to a fresh state machine and to the reference model. It keeps hashes instead of
// states, which would take too much memory for a long log.
type replayed struct {
	first       uint64        // index of the first entry
	entries     []Entry       // the log, in order
	hashes      []stateHashes // after each entry
	outcomes    []fsm.Outcome // of the state machine, for each entry
	model       *referenceModel
	predictions []prediction           // the model's prediction for each entry
	request     map[requestKey]uint64  // index of each request's first entry
	digests     map[envRevision]string // expected digest for each subscriber position; empty if not reached
}

// stateHashes identifies a state.
type stateHashes struct{ epoch, domain, full string }

// envRevision is one environment at one revision.
type envRevision struct {
	environment string
	revision    uint64
}

// requestKey identifies a request. Request IDs are scoped to the actor.
type requestKey struct{ actor, id string }

// replay applies the log to a new state machine and to the model, and reports each disagreement as a violation.
func replay(e Evidence) (*replayed, []Violation) {
	var out []Violation
	for _, conflict := range e.Dump.Clashes {
		out = append(out, newViolation(Durable, 0, "%s", conflict))
	}
	r := &replayed{
		first:   1,
		model:   newModel(),
		request: map[requestKey]uint64{},
		digests: map[envRevision]string{},
		entries: e.Dump.Entries,
	}
	positions := r.subscriberPositions(e.History.Frames())
	if len(r.entries) > 0 {
		r.first = r.entries[0].Index
	}
	store, rollouts, promotions := fsm.NewStore(), newRolloutCheck(), newPromotionCheck()
	guards := newGuardCheck(lastRollback(e.History) == 0)
	for i, entry := range r.entries {
		before := store.State()
		o := store.Apply([]fsm.Entry{entry.Entry})[0]
		out = append(out, r.compareWithModel(entry, o)...)
		out = append(out, r.checkAudit(entry, before, store.State())...)
		out = append(out, rollouts.step(entry, before, store.State(), o)...)
		out = append(out, promotions.step(entry, before, store.State())...)
		out = append(out, guards.step(entry, before, store.State())...)
		r.hashes = append(r.hashes, stateHashes{store.State().Epoch(), store.State().DomainHash(), store.State().FullHash()})
		// Raft's internal entries leave gaps, so a state is valid for every index up to the next entry.
		next := uint64(1<<63 - 1)
		if i+1 < len(r.entries) {
			next = r.entries[i+1].Index
		}
		positions = r.recordDigests(positions, store.State(), next)
	}
	return r, out
}

// compareWithModel applies an entry to the model and compares the prediction with the state machine's outcome.
func (r *replayed) compareWithModel(e Entry, o fsm.Outcome) (out []Violation) {
	a := r.model.apply(e.Entry)
	r.outcomes, r.predictions = append(r.outcomes, o), append(r.predictions, a)
	// An entry that needs another verdict changes nothing and stores no outcome. The leader repeats it under the same request ID.
	isRepeated := errors.Is(o.Err, verdict.ErrOutdated) || errors.Is(o.Err, verdict.ErrPendingStops)
	if a.request.id != "" && !isRepeated {
		if _, again := r.request[a.request]; !again {
			r.request[a.request] = e.Index
		}
	}
	r.model.adoptOutcome(e.Entry, a, o)
	if why := a.mismatch(o); why != "" {
		out = append(out, newViolation(a.invariant(), e.Applied,
			"entry %d (%s): the state machine and the reference model differ: %s", e.Index, a.what, why))
	}
	return out
}

// subscriberPositions returns the positions that subscribers reported, ordered by revision.
func (r *replayed) subscriberPositions(frames []Frame) []envRevision {
	for _, f := range frames {
		r.digests[envRevision{f.Environment, f.Revision}] = ""
	}
	return slices.SortedFunc(maps.Keys(r.digests), func(a, b envRevision) int { return cmp.Compare(a.revision, b.revision) })
}

// recordDigests computes the expected digests of the positions before the next entry, and returns the remaining positions.
func (r *replayed) recordDigests(positions []envRevision, s *fsm.State, next uint64) []envRevision {
	for len(positions) > 0 && positions[0].revision < next {
		if env, ok := s.Environment(fsm.DefaultTenant, positions[0].environment); ok &&
			s.Index() <= positions[0].revision && positions[0].revision <= r.last() {
			r.digests[positions[0]] = Digest(env.Snapshot())
		}
		positions = positions[1:]
	}
	return positions
}

// at returns the hashes of the state after an index, or nil if the index is outside the log.
func (r *replayed) at(index uint64) *stateHashes {
	if len(r.entries) == 0 || index < r.first || index > r.last() {
		return nil
	}
	return &r.hashes[r.entryOffset(index)]
}

// entryOffset returns the offset of the last entry at or below an index.
func (r *replayed) entryOffset(index uint64) int {
	at, exact := slices.BinarySearchFunc(r.entries, index, func(e Entry, index uint64) int { return cmp.Compare(e.Index, index) })
	if !exact {
		at--
	}
	return max(at, 0)
}

// appliedAt returns the time at which an index was applied.
func (r *replayed) appliedAt(index uint64) int64 {
	if len(r.entries) == 0 {
		return 0
	}
	return r.entries[r.entryOffset(index)].Applied
}

// last returns the log's last index.
func (r *replayed) last() uint64 {
	if len(r.entries) == 0 {
		return 0
	}
	return r.entries[len(r.entries)-1].Index
}

// Digest returns a hash of a snapshot's flags and segments, including their revisions.
func Digest(s *evaluator.Snapshot) string {
	h := sha256.New()
	var buf []byte
	add := func(key string, revision uint64, record []byte) {
		buf = binary.AppendUvarint(append(binary.AppendUvarint(buf[:0], uint64(len(key))), key...), revision)
		buf = append(binary.AppendUvarint(buf, uint64(len(record))), record...)
		h.Write(buf)
	}
	for _, f := range s.Flags() {
		_, revision, _ := s.Flag(f.Key())
		add(f.Key(), revision, f.Record())
	}
	for _, g := range s.Segments() {
		_, revision, _ := s.Segment(g.Key())
		add(g.Key(), revision, g.Record())
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// codeOf returns the kind of a state machine error, or "" for any other error.
func codeOf(err error) string {
	var e *model.Error
	if errors.As(err, &e) {
		return string(e.Kind)
	}
	return ""
}
