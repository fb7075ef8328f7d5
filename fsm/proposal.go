package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// Proposal is a command with its envelope, as it is sent to the leader and stored in the log.
type Proposal struct {
	RequestID        string // a UUIDv7, or an opaque ID of at most 64 bytes; empty only for system commands
	Actor            model.Actor
	At               int64   // unix ms, set by the leader
	ControllerTerm   uint64  // term in which the rollout controller decided; the entry is rejected in any other term; 0 for API callers
	ExpectedRevision *uint64 // of the target object; 0 means it must not exist, nil means unconditional
	Command          []byte  // output of EncodeCommand
	// Fingerprint is a 16-byte hash of the client's request. A proposal with the same request ID and fingerprint is a retry, even if the
	// request now translates to a different command. If nil, Command and ExpectedRevision are compared instead.
	Fingerprint []byte
	Correlation string // the caller's correlation ID, at most 256 bytes; stored in the audit event
	Comment     string // at most 512 bytes; the audit event's Reason if the command has none

	Guard *model.GuardOptions // since state version 4; nil selects the guard of the change request or the policy; see guard_start.go
	// Baselines holds measurements of a requested guard's metrics from just before the write, by name. Since state version 7.
	Baselines map[string]model.Measurement

	// KeepsPlans lets the plans of a flag continue if the write takes the feature only by removing or narrowing rules. A request stores it
	// in [Change.KeepsPlans]. Since state version 14.
	KeepsPlans bool

	// CheckedThrough, if not 0, is the sequence number of the last audit event that the author of a late stop has checked for [StopEnds].
	// The entry is rejected if a later event has ended one of its stops. Since state version 14.
	CheckedThrough uint64

	Verdict *verdict.Change // since state version 7; the leader sets it for an action on a change request; see change_verdict.go

	valueVerdict *valueVerdict // since state version 4; set by State.SubmitValidated
}

// Entry is one log entry handed to Apply.
type Entry struct {
	Index, Term uint64
	Data        []byte // an encoded Proposal; nil for an entry that only advances the index, such as a Raft configuration

	decoded *decodedEntry // set by Prepare
}

// Receipt is the result of a successful write.
type Receipt struct {
	Epoch    string
	Revision uint64 // log index of the write; for a retry, that of the original
	Object   uint64 // revision of the target object after the write
	Items    int    // number of flags and segments whose definition or overrides changed
	Changed  bool   // false if the write was a no-op
	Replayed bool   // this is the stored result of an earlier entry with the same request ID
}

// Outcome is the result of one entry.
type Outcome struct {
	Receipt Receipt
	Err     error // an *Error, or a *LawError after which the process must exit
}

// MaxEntry is the maximum size of a log entry in bytes. Split divides larger writes.
const MaxEntry = 128 << 10

// The versions of an encoded proposal. A proposal has the oldest version that can hold its fields.
const (
	proposalVersion        = 1
	checkedProposalVersion = 2 // CheckedThrough precedes the command
)

// Bits in the second byte of an encoded proposal that mark its optional fields.
const (
	proposalHasTerm = 1 << iota
	proposalHasExpected
	proposalHasFingerprint
	proposalHasGuard
	proposalHasVerdict
	proposalHasChangeVerdict
	proposalHasBaselines
	proposalKeepsPlans // the last bit; a further field needs a new version
)

// Encode returns the data of a log entry: a version byte, presence bits, then length-prefixed fields.
func (p *Proposal) Encode() []byte {
	b := make([]byte, 0, 96+len(p.RequestID)+len(p.Actor.ID)+len(p.Actor.Email)+len(p.Actor.Owner)+len(p.Comment)+len(p.Command))
	var bits byte
	if p.ControllerTerm != 0 {
		bits |= proposalHasTerm
	}
	if p.ExpectedRevision != nil {
		bits |= proposalHasExpected
	}
	if p.Fingerprint != nil {
		bits |= proposalHasFingerprint
	}
	if p.Guard != nil {
		bits |= proposalHasGuard
	}
	if p.valueVerdict != nil {
		bits |= proposalHasVerdict
	}
	if p.Verdict != nil {
		bits |= proposalHasChangeVerdict
	}
	if len(p.Baselines) > 0 {
		bits |= proposalHasBaselines
	}
	if p.KeepsPlans {
		bits |= proposalKeepsPlans
	}
	b = append(b, proposalVersion, bits)
	fields := []string{p.RequestID, p.Actor.Kind, p.Actor.ID, p.Actor.Email, p.Actor.Token, p.Actor.Owner, p.Correlation, p.Comment}
	for _, s := range fields {
		b = appendString(b, s)
	}
	b = binary.AppendVarint(b, p.At)
	if p.ControllerTerm != 0 {
		b = binary.AppendUvarint(b, p.ControllerTerm)
	}
	if p.ExpectedRevision != nil {
		b = binary.AppendUvarint(b, *p.ExpectedRevision)
	}
	if p.Fingerprint != nil {
		b = appendBytes(b, p.Fingerprint)
	}
	b = appendGuardOptions(b, p.Guard)
	if p.valueVerdict != nil {
		b = appendString(appendBytes(b, p.valueVerdict.digest), p.valueVerdict.violation)
	}
	if p.Verdict != nil {
		b = appendBytes(b, mustEncode(p.Verdict))
	}
	if len(p.Baselines) > 0 {
		b = appendBytes(b, mustEncode(p.Baselines))
	}
	if p.CheckedThrough != 0 {
		b[0] = checkedProposalVersion
		b = binary.AppendUvarint(b, p.CheckedThrough)
	}
	return append(b, p.Command...)
}

func appendGuardOptions(b []byte, o *model.GuardOptions) []byte {
	if o == nil {
		return b
	}
	return appendString(binary.AppendVarint(b, int64(o.For)), o.Template)
}

// DecodeProposal decodes the output of Encode. The result's Command aliases data.
func DecodeProposal(data []byte) (*Proposal, error) {
	if len(data) < 2 || data[0] != proposalVersion && data[0] != checkedProposalVersion {
		return nil, errors.New("proposal: unknown version")
	}
	bits, r := data[1], recordReader{Rest: data[2:]}
	p := &Proposal{RequestID: r.Text(), Actor: r.Actor(), Correlation: r.Text(), Comment: r.Text(), At: r.Varint()}
	p.KeepsPlans = bits&proposalKeepsPlans != 0
	if bits&proposalHasTerm != 0 {
		p.ControllerTerm = r.Uvarint()
	}
	if bits&proposalHasExpected != 0 {
		expected := r.Uvarint()
		p.ExpectedRevision = &expected
	}
	if bits&proposalHasFingerprint != 0 {
		p.Fingerprint = r.Bytes()
	}
	if bits&proposalHasGuard != 0 {
		p.Guard = &model.GuardOptions{For: model.Duration(r.Varint()), Template: r.Text()}
	}
	if bits&proposalHasVerdict != 0 {
		p.valueVerdict = &valueVerdict{digest: r.Bytes(), violation: r.Text()}
	}
	if bits&proposalHasChangeVerdict != 0 {
		if err := json.Unmarshal(r.Bytes(), &p.Verdict, json.RejectUnknownMembers(true)); err != nil && !r.Failed {
			return nil, fmt.Errorf("proposal: invalid verdict: %w", err)
		}
	}
	if bits&proposalHasBaselines != 0 {
		if err := json.Unmarshal(r.Bytes(), &p.Baselines, json.RejectUnknownMembers(true)); err != nil && !r.Failed {
			return nil, fmt.Errorf("proposal: invalid baselines: %w", err)
		}
	}
	if data[0] == checkedProposalVersion {
		p.CheckedThrough = r.Uvarint()
	}
	if r.Failed {
		return nil, fmt.Errorf("proposal: truncated at %d bytes", len(data))
	}
	p.Command = r.Rest
	return p, nil
}
