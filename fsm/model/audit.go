package model

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Audit is one row of the chained change log: who changed what, when. A write that changes nothing has no row.
type Audit struct {
	Seq         uint64 `json:"seq"`   // from 1, without gaps; one chain for all tenants
	Index       uint64 `json:"index"` // log index: the revision of the change
	At          int64  `json:"at"`    // leader time, unix ms
	Actor       Actor  `json:"actor"`
	RequestID   string `json:"requestId,omitempty"`
	Correlation string `json:"correlationId,omitempty"` // of the caller's whole undertaking, as the caller named it
	Tenant      string `json:"tenant,omitempty"`
	Environment string `json:"environment,omitempty"`
	Verb        string `json:"verb"`
	Target      string `json:"target"`
	Before      string `json:"before,omitempty"` // SHA-256 of the record, hex; empty when there was none
	After       string `json:"after,omitempty"`
	Reason      string `json:"reason,omitempty"`
	Approvals   string `json:"approvals,omitempty"` // who agreed, separated by commas
	Hash        string `json:"hash"`                // SHA-256(hash of the row before, the other fields length-prefixed in this order), hex
}

// Written is an audit row with what its change wrote: the canonical JSON of the flag or segment as it is then, nil for a
// deletion and for rows about other things. Of a long segment it may hold only the keys that came and went; see fsm.WholeRecord.
type Written struct {
	Audit
	Record []byte
}

// Chain is the hash of a row that follows the one with hash previous.
func Chain(previous Digest, row *Audit) Digest {
	b := make([]byte, 0, 512)
	return sha256.Sum256(row.AppendFields(append(b, previous[:]...)))
}

// AppendFields is the canonical form of a row without its hash. It is written by hand because it is hashed for ever: no
// release of a library may change it.
func (a *Audit) AppendFields(b []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, a.Seq), a.Index)
	b = binary.AppendVarint(b, a.At)
	b = AppendActor(b, a.Actor)
	for _, s := range [...]string{a.RequestID, a.Correlation, a.Tenant, a.Environment, a.Verb, a.Target, a.Before, a.After, a.Reason, a.Approvals} {
		b = AppendString(b, s)
	}
	return b
}

// VerifyAudit checks that rows follow each other and, unless they start with the first row ever, that they follow the
// row with hash previous.
func VerifyAudit(previous string, rows []Audit) error {
	var head Digest
	if len(rows) > 0 && rows[0].Seq > 1 {
		b, err := ParseDigest(previous)
		if err != nil {
			return fmt.Errorf("audit: the hash before row %d: %w", rows[0].Seq, err)
		}
		head = b
	}
	for i, row := range rows {
		if i > 0 && row.Seq != rows[i-1].Seq+1 {
			return fmt.Errorf("audit: row %d follows row %d; rows are missing", row.Seq, rows[i-1].Seq)
		}
		if head = Chain(head, &row); head.Hex() != row.Hash {
			return fmt.Errorf("audit: row %d or one before it was altered: its hash does not follow", row.Seq)
		}
	}
	return nil
}

// Encode appends the row, its hash and its record, as archives and peers keep them.
func (w *Written) Encode(b []byte) []byte {
	return AppendBytes(AppendString(w.AppendFields(b), w.Hash), w.Record)
}

// DecodeWritten reads what Encode wrote. Its Record refers into data.
func DecodeWritten(data []byte) (Written, error) {
	r := &Reader{Rest: data}
	w := Written{Audit: ReadAudit(r)}
	if w.Record = r.Bytes(); len(w.Record) == 0 {
		w.Record = nil
	}
	if r.Failed || len(r.Rest) > 0 {
		return Written{}, errors.New("audit: a kept row cannot be read")
	}
	return w, nil
}

// ReadAudit reads what AppendFields wrote, and the hash behind it.
func ReadAudit(r *Reader) Audit {
	return Audit{Seq: r.Uvarint(), Index: r.Uvarint(), At: r.Varint(), Actor: r.Actor(), RequestID: r.Text(), Correlation: r.Text(),
		Tenant: r.Name(), Environment: r.Name(), Verb: r.Name(), Target: r.Text(), Before: r.Text(), After: r.Text(),
		Reason: r.Text(), Approvals: r.Text(), Hash: r.Text()}
}

// RecordHash is what a row says of a record in Before and After: its SHA-256, hex.
func RecordHash(record []byte) string { return DigestOf(record).Hex() }
