package model

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Audit is one event of the hash-chained audit log: who changed what, and when. A write that changes nothing has no event.
type Audit struct {
	Seq         uint64 `json:"seq"`   // from 1, without gaps; one chain for all tenants
	Index       uint64 `json:"index"` // log index: the revision of the change
	At          int64  `json:"at"`    // leader time, unix ms
	Actor       Actor  `json:"actor"`
	RequestID   string `json:"requestId,omitempty"`
	Correlation string `json:"correlationId,omitempty"` // caller-supplied ID that groups related requests
	Tenant      string `json:"tenant,omitempty"`
	Environment string `json:"environment,omitempty"`
	Verb        string `json:"verb"`
	Target      string `json:"target"`
	Before      string `json:"before,omitempty"` // SHA-256 of the record, hex; empty when there was none
	After       string `json:"after,omitempty"`
	Reason      string `json:"reason,omitempty"`
	Approvals   string `json:"approvals,omitempty"` // comma-separated approvers
	// hex SHA-256 of the previous event's hash and the other fields, length-prefixed in this order
	Hash string `json:"hash"`
}

// Written is an audit event with the record that the change wrote: the canonical JSON of the flag or segment after the change. Record is
// nil for deletions and for other kinds of objects. For a large segment it may hold only the added and removed keys; see fsm.WholeRecord.
type Written struct {
	Audit
	Record []byte
	// Overrides is the JSON of an OverrideChange, for events that MayChangeOverrides. It is nil if the change was not recorded: before
	// state version 4, and for an event that only a snapshot has preserved. The event's hash does not cover it.
	Overrides []byte
}

// Chain returns the hash of an audit event whose predecessor has the hash previous.
func Chain(previous Digest, row *Audit) Digest {
	b := make([]byte, 0, 512)
	return sha256.Sum256(row.AppendFields(append(b, previous[:]...)))
}

// AppendFields appends the canonical encoding of the event, without its hash. The encoder is hand-written because stored hashes depend on
// it, so a library upgrade must not change it.
func (a *Audit) AppendFields(b []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, a.Seq), a.Index)
	b = binary.AppendVarint(b, a.At)
	b = AppendActor(b, a.Actor)
	fields := [...]string{a.RequestID, a.Correlation, a.Tenant, a.Environment, a.Verb, a.Target, a.Before, a.After, a.Reason, a.Approvals}
	for _, s := range fields {
		b = AppendString(b, s)
	}
	return b
}

// VerifyAudit verifies that the events are consecutive and correctly chained. previous is the hash of the event before the first one, and
// is ignored if the list starts at sequence number 1.
func VerifyAudit(previous string, rows []Audit) error {
	var head Digest
	if len(rows) > 0 && rows[0].Seq > 1 {
		b, err := ParseDigest(previous)
		if err != nil {
			return fmt.Errorf("audit: invalid hash before event %d: %w", rows[0].Seq, err)
		}
		head = b
	}
	for i, row := range rows {
		if i > 0 && row.Seq != rows[i-1].Seq+1 {
			return fmt.Errorf("audit: event %d follows event %d; events are missing", row.Seq, rows[i-1].Seq)
		}
		if head = Chain(head, &row); head.Hex() != row.Hash {
			return fmt.Errorf("audit: event %d or an earlier one was altered: hash mismatch", row.Seq)
		}
	}
	return nil
}

// Encode appends the event, its hash, its record and its overrides, if any, in the format of archives and peer transfers.
func (w *Written) Encode(b []byte) []byte {
	b = AppendBytes(AppendString(w.AppendFields(b), w.Hash), w.Record)
	if len(w.Overrides) > 0 {
		b = AppendBytes(b, w.Overrides)
	}
	return b
}

// DecodeWritten decodes the output of Encode. The result's Record and Overrides point into data.
func DecodeWritten(data []byte) (Written, error) {
	r := &Reader{Rest: data}
	w := Written{Audit: ReadAudit(r)}
	w.Record = r.Bytes()
	if len(w.Record) == 0 {
		w.Record = nil
	}
	if len(r.Rest) > 0 {
		w.Overrides = r.Bytes()
		r.Failed = r.Failed || len(w.Overrides) == 0
	}
	if r.Failed || len(r.Rest) > 0 {
		return Written{}, errors.New("audit: a stored event cannot be decoded")
	}
	return w, nil
}

// ReadAudit decodes the output of AppendFields, followed by the event's hash.
func ReadAudit(r *Reader) Audit {
	return Audit{Seq: r.Uvarint(), Index: r.Uvarint(), At: r.Varint(), Actor: r.Actor(), RequestID: r.Text(), Correlation: r.Text(),
		Tenant: r.Name(), Environment: r.Name(), Verb: r.Name(), Target: r.Text(), Before: r.Text(), After: r.Text(),
		Reason: r.Text(), Approvals: r.Text(), Hash: r.Text()}
}

// RecordHash returns the hex SHA-256 of a record, as used in Audit.Before and Audit.After.
func RecordHash(record []byte) string { return DigestOf(record).Hex() }
