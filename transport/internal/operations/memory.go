package operations

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/limit"
)

// A large request reserves its estimated memory before allocating it: while it arrives, before it is decoded, and before it is proposed. It
// can therefore be rejected before anything reaches the log. "hoist bench growth --rows memory" checks the estimates.

// Estimated bytes of memory per element of a JSON definition.
const (
	bytesPerObject        = 768       // flag or segment
	bytesPerPromotedItem  = 2048      // flag or segment that a promotion changes
	bytesPerJSONByte      = 2         // byte of JSON, in addition to the decoded copy
	bytesPerValue         = 48        // value, counted by commas
	bytesPerMember        = 16        // member of an edited list, since an edit occasionally rewrites the whole list
	bytesPerRebuiltMember = 128       // member of a list that a bulk edit rebuilds
	bytesPerLoadedMember  = 384       // member of a list, at the peak of a snapshot or a restart
	bytesPerBracket       = 12        // object or list
	bytesPerNestedValue   = 128       // object or list in a flag with object values, or in a definition with more than manyBrackets
	bytesPerPattern       = 160 << 10 // clause with compiled regular expressions
)

// manyBrackets exceeds the bracket count of ordinary definitions. Their rules are covered by the estimates for bytes and commas, but an
// empty rule has neither.
const manyBrackets = 1000

// memoryEstimate adds up the memory that a request needs.
type memoryEstimate struct{ sum, largest int64 }

func (e *memoryEstimate) add(bytes int) {
	e.sum, e.largest = e.sum+int64(bytes), max(e.largest, int64(bytes))
}

// total counts the largest definition three times, because the definition being processed has two temporary copies.
func (e *memoryEstimate) total() int64 { return e.sum + 2*e.largest }

// decodedSize estimates the memory for decoding and comparing a definition.
func decodedSize(record []byte) int {
	count := func(sign byte) int { return bytes.Count(record, []byte{sign}) }
	// null also decodes to an empty rule or clause
	brackets, each := count('{')+count('[')+bytes.Count(record, []byte("null")), bytesPerBracket
	if brackets > manyBrackets || bytes.Contains(record, []byte(`"object"`)) {
		each = bytesPerNestedValue
	}
	return bytesPerObject/4 + len(record) + bytesPerValue*count(',') + each*brackets
}

// writtenSize estimates the memory for storing and serving a definition.
func writtenSize(record []byte) int {
	return decodedSize(record) + bytesPerObject + bytesPerJSONByte*len(record) +
		bytesPerPattern*bytes.Count(record, []byte(`"operator":"matches"`))
}

// addCommands adds the memory for applying the commands.
func (e *memoryEstimate) addCommands(state *fsm.State, list ...fsm.Command) {
	for _, command := range list {
		switch c := command.(type) {
		case fsm.Batch:
			e.addCommands(state, c.Commands...)
		case fsm.OpenChange:
			e.addCommands(state, c.Commands...)
		case fsm.EditChange:
			e.addCommands(state, c.Commands...)
		case fsm.PutFlag:
			e.add(writtenSize(c.Flag.Canonical()))
		case fsm.PutSegment:
			e.add(writtenSize(c.Segment.Canonical()))
		case fsm.SetEnabled:
			e.add(writtenSize(StoredRecord(state, c.Scope, model.ObjectFlag, c.Key)))
		case fsm.EditMembers:
			e.add(memberEditSize(state, c))
		case fsm.Restore:
			e.add(max(writtenSize(StoredRecord(state, c.Scope, c.Object, c.Key)), writtenSize([]byte(c.Record))))
		default:
			e.add(bytesPerObject)
		}
	}
}

// promotedSize estimates the memory for an action on a promotion that can cover a whole environment. The definitions themselves are shared
// with the source. It returns 0 for other commands, including rollbacks.
func promotedSize(state *fsm.State, command fsm.Command) (bytes int64) {
	move, ok := command.(fsm.TransitionChange)
	if !ok || move.Move != fsm.ChangeActionValidate && move.Move != fsm.ChangeActionApply && move.Move != fsm.ChangeActionSchedule {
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
		if p.Type == fsm.PromotionFull ||
			slices.ContainsFunc(p.KeyPatterns, func(pattern string) bool { return model.MatchKey(pattern, item.Key) }) {
			bytes += bytesPerPromotedItem
		}
	}
	return bytes
}

// reserve reserves the memory for a write: in claim for a promotion, and otherwise in the request's upload. An emergency
// write needs no reservation.
func (wr *writer) reserve(ctx context.Context, claim *limit.Claim, command fsm.Command) error {
	state := wr.store.State()
	if !wr.memory.Limited() || priority.Of(state, command) >= priority.Stopping {
		return nil
	}
	if err := claim.Need(promotedSize(state, command)); err != nil {
		return MemoryError(err)
	}
	// A small edit needs little memory, but must not grow a list that the server then cannot load.
	if edit, ok := command.(fsm.EditMembers); ok && len(edit.Add) > len(edit.Remove) {
		loaded := bytesPerLoadedMember * int64(includedCount(state, edit)+len(edit.Add)-len(edit.Remove))
		if loaded > max(wr.memory.Budget(), limit.SmallRequest) {
			return MemoryError(&limit.MemoryError{Needs: loaded, Free: wr.memory.Budget()})
		}
	}
	return reserveUpload(ctx, func(e *memoryEstimate) { e.addCommands(state, command) })
}

// bulkEditKeys is the size from which an edit of a list is assumed to rebuild the whole list, as an edit of end dates does.
const bulkEditKeys = 10_000

// memberEditSize estimates the memory for an edit of a segment's include list.
func memberEditSize(state *fsm.State, c fsm.EditMembers) int {
	stored, edited := includedCount(state, c), len(c.Add)+len(c.Remove)
	if edited >= bulkEditKeys || c.Until != "" {
		return bytesPerRebuiltMember * (stored + edited)
	}
	return bytesPerMember*stored + 2*bytesPerValue*edited
}

// includedCount returns the size of the segment's include list before the edit.
func includedCount(state *fsm.State, c fsm.EditMembers) int {
	if env, ok := state.Environment(c.Tenant, c.Environment); ok {
		if served, _, ok := env.Snapshot().Segment(c.Key); ok {
			return served.Included()
		}
	}
	return 0
}

// StoredRecord returns the record of a flag or segment, or nil if it does not exist.
func StoredRecord(state *fsm.State, scope model.Scope, kind model.ObjectKind, key string) []byte {
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	if f, ok := env.Flag(key); ok && kind == model.ObjectFlag {
		return f.Record
	}
	if s, ok := env.Segment(key); ok && kind == model.ObjectSegment {
		return s.Record
	}
	return nil
}

// reserveUpload reserves the memory that count estimates. It does nothing for a request without an upload claim.
func reserveUpload(ctx context.Context, count func(*memoryEstimate)) error {
	claim, ok := ctx.Value(uploadClaimKey{}).(*limit.Claim)
	if !ok {
		return nil
	}
	var e memoryEstimate
	count(&e)
	return MemoryError(claim.Need(e.total()))
}

// MemoryError converts a limit.MemoryError to TOO_LARGE, or to the retryable OVERLOADED if the shortage is temporary. Other errors pass
// through.
func MemoryError(err error) error {
	var short *limit.MemoryError
	if !errors.As(err, &short) {
		return err
	}
	rejection := &model.Error{Kind: apierror.KindTooLarge, Op: "accept", Target: "the request", Detail: short.Error(),
		Code: phrase.CodeMemoryNeeded}
	if short.Busy() {
		rejection.Kind = model.KindOverloaded
	}
	return rejection
}

type uploadClaimKey struct{}

// WithUploadClaim marks a request as potentially large. Its operation then reserves memory in claim for decoding and applying it.
func WithUploadClaim(ctx context.Context, claim *limit.Claim) context.Context {
	return context.WithValue(ctx, uploadClaimKey{}, claim)
}

// ReserveForSegment reserves the memory for decoding a segment in an upload.
func ReserveForSegment(ctx context.Context, m *hoistv1.Segment) error {
	keys, objects := len(m.GetInclude())+len(m.GetExclude()), len(m.GetRules())
	for _, rule := range m.GetRules() {
		objects += len(rule.GetIf())
	}
	return reserveUpload(ctx, func(e *memoryEstimate) { e.add(bytesPerValue*keys + (bytesPerValue+bytesPerNestedValue)*objects) })
}
