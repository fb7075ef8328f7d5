package service

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/limit"
)

// A large request says how much memory it will need before it takes any: while it arrives, before it is decoded, and before it is written.
// So it is refused while nothing is in the log yet. "hoist bench growth --rows memory" tries the numbers.

// Bytes of memory for each part of a definition in JSON.
const (
	perObject   = 768       // flag or segment
	perPromoted = 2048      // flag or segment that a promotion changes
	perByte     = 2         // of its text, beside the decoded one
	perValue    = 48        // counted by commas
	perMember   = 16        // of a list that is edited: now and then an edit writes all of it
	perBracket  = 12        // object or list
	perNested   = 128       // likewise, of a flag whose values are objects, or of a definition with manyBrackets
	perPattern  = 160 << 10 // clause with regular expressions, once it is compiled
)

// manyBrackets are more than usual definitions have. In those, the text and commas of a rule count for its memory; an empty one has neither.
const manyBrackets = 1000

// estimate adds up the memory that a request needs.
type estimate struct{ sum, largest int64 }

func (e *estimate) add(bytes int) {
	e.sum, e.largest = e.sum+int64(bytes), max(e.largest, int64(bytes))
}

// total counts the largest definition three times: the one that is worked on has copies.
func (e *estimate) total() int64 { return e.sum + 2*e.largest }

// decodedSize is the memory for reading a definition and comparing it.
func decodedSize(record []byte) int {
	count := func(sign byte) int { return bytes.Count(record, []byte{sign}) }
	brackets, each := count('{')+count('[')+bytes.Count(record, []byte("null")), perBracket // null becomes an empty rule or clause too
	if brackets > manyBrackets || bytes.Contains(record, []byte(`"object"`)) {
		each = perNested
	}
	return perObject/4 + len(record) + perValue*count(',') + each*brackets
}

// writtenSize is the memory for storing and serving a definition.
func writtenSize(record []byte) int {
	return decodedSize(record) + perObject + perByte*len(record) + perPattern*bytes.Count(record, []byte(`"operator":"matches"`))
}

// commands adds what it takes to apply commands. Kills count as nothing, and so are never refused.
func (e *estimate) commands(state *fsm.State, list ...fsm.Command) {
	for _, command := range list {
		switch c := command.(type) {
		case fsm.Batch:
			e.commands(state, c.Commands...)
		case fsm.OpenChange:
			e.commands(state, c.Commands...)
		case fsm.EditChange:
			e.commands(state, c.Commands...)
		case fsm.PutFlag:
			e.add(writtenSize(c.Flag.Canonical()))
		case fsm.PutSegment:
			e.add(writtenSize(c.Segment.Canonical()))
		case fsm.SetEnabled:
			e.add(writtenSize(stored(state, c.Scope, fsm.ObjectFlag, c.Key)))
		case fsm.EditMembers:
			e.add(perMember*included(state, c) + 2*perValue*(len(c.Add)+len(c.Remove)))
		case fsm.Restore:
			e.add(writtenSize(stored(state, c.Scope, c.Object, c.Key)))
		case fsm.Kill:
		default:
			e.add(perObject)
		}
	}
}

// promotedSize is the memory for a move of a promotion that may take a whole environment along. Definitions are shared with the source.
// It is 0 for every other command, a rollback too.
func promotedSize(state *fsm.State, command fsm.Command) (bytes int64) {
	move, ok := command.(fsm.MoveChange)
	if !ok || move.Move != fsm.ChangeMoveValidate && move.Move != fsm.ChangeMoveApply && move.Move != fsm.ChangeMoveSchedule {
		return 0
	}
	target, change, ok := state.Change(move.Tenant, move.ID)
	if !ok || change.Promotion == nil || change.Promotion.Type == fsm.PromotionSelective {
		return 0
	}
	p := change.Promotion
	source, ok := state.Environment(move.Tenant, p.Source)
	if !ok {
		return 0
	}
	for _, item := range fsm.Compare(source, target).Entries {
		if p.Type == fsm.PromotionFull || slices.ContainsFunc(p.KeyPatterns, func(pattern string) bool { return fsm.MatchKey(pattern, item.Key) }) {
			bytes += perPromoted
		}
	}
	return bytes
}

// reserve asks for the memory of a write: as part of its upload, or by the claim that is given.
func (s *writer) reserve(ctx context.Context, claim *limit.Claim, command fsm.Command) error {
	if !s.memory.Limited() {
		return nil
	}
	state := s.store.State()
	if err := claim.Need(promotedSize(state, command)); err != nil {
		return noRoom(err)
	}
	return need(ctx, func(e *estimate) { e.commands(state, command) })
}

// included is how many keys the list has before an edit.
func included(state *fsm.State, c fsm.EditMembers) int {
	if env, ok := state.Environment(c.Tenant, c.Environment); ok {
		if served, _, ok := env.Snapshot().Segment(c.Key); ok {
			return served.Included()
		}
	}
	return 0
}

// stored is the record of a flag or segment; nil when there is none.
func stored(state *fsm.State, scope fsm.Scope, kind fsm.ObjectKind, key string) []byte {
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	if f, ok := env.Flag(key); ok && kind == fsm.ObjectFlag {
		return f.Record
	}
	if s, ok := env.Segment(key); ok && kind == fsm.ObjectSegment {
		return s.Record
	}
	return nil
}

// need asks for the memory that count finds. Only requests that may be large are asked, and only by a server with a limit.
func need(ctx context.Context, count func(*estimate)) error {
	u, ok := ctx.Value(uploadKey{}).(*upload)
	if !ok || !u.limited {
		return nil
	}
	var e estimate
	count(&e)
	return noRoom(u.claim.Need(e.total()))
}

// answerRoom claims the memory of a read, as its parts are put together. It is given back when the request ends.
type answerRoom struct {
	mu    sync.Mutex
	claim *limit.Claim // nil: the server has no limit
	bytes int64
	ended error
}

func (s *writer) roomFor(ctx context.Context) *answerRoom {
	a := &answerRoom{}
	if s.memory.Limited() {
		a.claim = s.memory.Claim()
		context.AfterFunc(ctx, func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.claim.Release()
			a.ended = ctx.Err()
		})
	}
	return a
}

// take claims room for records. size says what is done with them: decodedSize, sentSize or shownSize.
func (a *answerRoom) take(size func(record []byte) int, records ...[]byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.claim == nil || a.ended != nil {
		return a.ended
	}
	for _, record := range records {
		if record != nil {
			a.bytes += int64(size(record))
		}
	}
	return noRoom(a.claim.Need(a.bytes))
}

// sentSize is the memory for sending a definition as it is: the encoded answer, a buffer that it has outgrown, and a compressed copy.
func sentSize(record []byte) int { return 3 * len(record) }

// shownSize is the memory for taking a definition apart and sending the result.
func shownSize(record []byte) int { return decodedSize(record) + sentSize(record) }

// noRoom gives a lack of memory its kind. Clients try again after OVERLOADED.
func noRoom(err error) error {
	var short *limit.MemoryError
	if !errors.As(err, &short) {
		return err
	}
	refused := &fsm.Error{Kind: apierror.KindTooLarge, Op: "accept", Target: "the request", Detail: short.Error()}
	if short.Busy() {
		refused.Kind = fsm.KindOverloaded
	}
	return refused
}
