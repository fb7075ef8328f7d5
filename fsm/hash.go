package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math/bits"

	"github.com/hoistflags/hoist/fsm/model"
)

// Short aliases for frequently used model types.

type (
	digest       = model.Digest
	recordReader = model.Reader
)

func digestOf(record []byte) digest { return model.DigestOf(record) }

func parseDigest(text string) (digest, error) { return model.ParseDigest(text) }

func appendString(b []byte, s string) []byte { return model.AppendString(b, s) }

func appendBytes(b, s []byte) []byte { return model.AppendBytes(b, s) }

func appendActor(b []byte, a model.Actor) []byte { return model.AppendActor(b, a) }

func mustEncode(v any) []byte { return model.MustEncode(v) }

// hashSum is a multiset hash: the sum of leaf hashes modulo 2^256, least significant word first. Adding or removing a leaf takes constant
// time and order is irrelevant, so a hash over 100,000 flags is updated incrementally.
//
// There are three sums: an environment's definitions (declared), the definitions and overrides of the whole state (domain), and everything
// else (rest). The full hash combines the last two.
//
// Code that changes a stored object must remove the old leaf and add the new one. A missed update is detected when a snapshot is loaded,
// because the records then do not hash to the value in the header.
type hashSum struct {
	words [4]uint64
	size  int64 // of the objects in bytes; it is no part of the hash, see State.Size
}

func (s *hashSum) add(one hashSum) {
	var carry uint64
	for i := range s.words {
		s.words[i], carry = bits.Add64(s.words[i], one.words[i], carry)
	}
	s.size += one.size
}

func (s *hashSum) remove(one hashSum) {
	var borrow uint64
	for i := range s.words {
		s.words[i], borrow = bits.Sub64(s.words[i], one.words[i], borrow)
	}
	s.size -= one.size
}

func (s hashSum) hex() string {
	var b [32]byte
	for i, w := range s.words {
		binary.BigEndian.PutUint64(b[24-8*i:], w)
	}
	return hex.EncodeToString(b[:])
}

// leafKind is the domain separator of a leaf.
type leafKind byte

const (
	leafTenant           leafKind = 't'
	leafEnvironment      leafKind = 'e'
	leafObject           leafKind = 'o' // a definition
	leafOverride         leafKind = 'x' // an override without an effect, such as a kill
	leafItemRevision     leafKind = 'r' // revision, creation and time of a definition
	leafOverrideRevision leafKind = 'd' // revision, time and author of an override
	leafVersion          leafKind = 'h' // a version in the history of a definition
	leafRequest          leafKind = 'q'
	leafStage            leafKind = 's'
	leafMeta             leafKind = 'm' // state-wide fields: epoch, term, time and the heads of the hash chains
	leafRollout          leafKind = 'R'
	leafFreeze           leafKind = 'f'
	leafEffect           leafKind = 'X' // what an override serves
	leafPolicy           leafKind = 'P'
	leafOrder            leafKind = 'O' // the order of a tenant's environments
	leafChange           leafKind = 'C'
	leafSchedule         leafKind = 'S' // a schedule and its progress
	leafToken            leafKind = 'k'
	leafFlagUsage        leafKind = 'u' // the day of a flag's last evaluation
	leafOverrideSet      leafKind = 'p' // a flag's overrides from a revision on
	leafReceiver         leafKind = 'w' // the delivery counters of a notification receiver
	leafNotification     leafKind = 'n' // an undelivered notification
	leafBudget           leafKind = 'b'
	leafGuard            leafKind = 'G'
	leafMitigation       leafKind = 'I' // when an incident may last have ended
	leafMetric           leafKind = 'M'
	leafExperiment       leafKind = 'E'
	leafRoute            leafKind = 'T' // T for traffic

	leafAcceptedEvents leafKind = 'A'
	leafTemplate       leafKind = 'L'
	leafFileRecord     leafKind = 'F' // what flag files had for a schedule or template
	leafStops          leafKind = 'H' // the possible stops of a flag
	leafRestore        leafKind = 'D' // a period that a restore discarded

	leafNotificationTarget leafKind = 'N'
)

// hashLeaf builds the hash input for one stored object: its path, then its content. Path elements are length-prefixed, so ("a", "bc") and
// ("ab", "c") differ. A write builds about ten leaves. newLeaf is small enough to be inlined and the methods return values, so most buffers
// stay on the stack.
type hashLeaf struct{ input []byte }

func newLeaf(kind leafKind, path ...string) hashLeaf {
	return hashLeaf{make([]byte, 0, 256)}.begin(kind, path)
}

func (l hashLeaf) begin(kind leafKind, path []string) hashLeaf {
	l.input = append(l.input, byte(kind))
	for _, p := range path {
		l.input = appendString(l.input, p)
	}
	return l
}

func (l hashLeaf) numbers(n ...uint64) hashLeaf {
	for _, v := range n {
		l.input = binary.BigEndian.AppendUint64(l.input, v)
	}
	return l
}

func (l hashLeaf) digest(d digest) hashLeaf {
	l.input = append(l.input, d[:]...)
	return l
}

func (l hashLeaf) actor(a model.Actor) hashLeaf {
	l.input = appendActor(l.input, a)
	return l
}

func (l hashLeaf) sum() hashSum {
	h := sha256.Sum256(l.input)
	return hashSum{words: [4]uint64{
		binary.BigEndian.Uint64(h[24:]), binary.BigEndian.Uint64(h[16:]), binary.BigEndian.Uint64(h[8:]), binary.BigEndian.Uint64(h[:]),
	}}
}

// sumWithJSON ends the leaf of an object that is hashed and weighed by its JSON.
func (l hashLeaf) sumWithJSON(object any) hashSum {
	record := mustEncode(object)
	return l.digest(digestOf(record)).sum().withSize(structSize(record))
}
