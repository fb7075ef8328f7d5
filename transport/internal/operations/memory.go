package operations

import (
	"bytes"
	"context"
	"errors"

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
	bytesPerObject      = 768       // flag or segment
	bytesPerJSONByte    = 2         // byte of JSON, in addition to the decoded copy
	bytesPerValue       = 48        // value, counted by commas
	bytesPerBracket     = 12        // object or list
	bytesPerNestedValue = 128       // object or list in a flag with object values, or in a definition with more than manyBrackets
	bytesPerPattern     = 160 << 10 // clause with compiled regular expressions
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

// writtenKeysSize is writtenSize for the keys of a list.
func writtenKeysSize(keys []string) (size int) {
	for _, key := range keys {
		size += bytesPerValue + (1+bytesPerJSONByte)*(len(key)+len(`"",`))
	}
	return size
}

// addCommands adds the memory for applying what the commands carry. The quota covers the stored definitions that they edit.
func (e *memoryEstimate) addCommands(list ...fsm.Command) {
	for _, command := range list {
		switch c := command.(type) {
		case fsm.Batch:
			e.addCommands(c.Commands...)
		case fsm.OpenChange:
			e.addCommands(c.Commands...)
		case fsm.EditChange:
			e.addCommands(c.Commands...)
		case fsm.PutFlag:
			e.add(writtenSize(c.Flag.Canonical()))
		case fsm.PutSegment:
			e.add(writtenSize(c.Segment.Canonical()))
		case fsm.EditMembers: // encoding a long list could exhaust the memory that the estimate protects
			e.add(bytesPerObject + writtenKeysSize(c.Add) + writtenKeysSize(c.Remove))
		default:
			encoded, _ := fsm.EncodeCommand(c) // the write reports the error
			e.add(writtenSize(encoded))
		}
	}
}

// reserve reserves the memory for a write in the request's upload. A mitigation needs no reservation.
func (wr *writer) reserve(ctx context.Context, command fsm.Command) error {
	if ctx.Value(uploadClaimKey{}) == nil || priority.Of(wr.store.State(), command) >= priority.Stopping {
		return nil
	}
	return reserveUpload(ctx, func(e *memoryEstimate) { e.addCommands(command) })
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
