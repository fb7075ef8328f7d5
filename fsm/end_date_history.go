package fsm

import (
	"bytes"
	"encoding/binary"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/enddate"
)

// An item can have more expiries than its history has versions. Each version therefore carries what requests and flag files need to know
// about the earlier ones.

// expiryHistory is immutable. A version without relevant expiries has none.
type expiryHistory struct {
	// The last version that was not an expiry. Both are zero unless this version is an expiry.
	editRevision uint64
	editDigest   digest

	// ended has the expired keys that the recorded flag files still listed at the last expiry, without that date. A key that
	// is listed again is forgotten.
	ended enddate.Dates
}

// lastEdit returns the revision and the digest of the version, or of the last version before it that was not an expiry.
func (v *itemVersion) lastEdit() (uint64, digest) {
	if h := v.expiries; h != nil && h.editRevision != 0 {
		return h.editRevision, h.editDigest
	}
	return v.Revision, v.digest
}

// editedDigest is item.digest, except that expiries do not change it.
func (it *item) editedDigest() digest {
	if v := it.newestVersion(); isExpiry(v.Verb) {
		_, edited := v.lastEdit()
		return edited
	}
	return it.digest()
}

// inputDigest identifies the last edit of an item without building the full record of a long list, unless the list has dates.
func (it *item) inputDigest() digest {
	if v := it.newestVersion(); v.delta != nil && len(it.endDates()) == 0 {
		return v.digest
	}
	return it.editedDigest()
}

// isEditedAfter reports whether a history has a write after a revision with which a command can conflict. Expiries count only for a
// command that adds keys without a date, and could therefore bring one back for ever. The migration of end dates counts only for a command
// that replaces the definition, and would therefore drop them.
func isEditedAfter(history []*itemVersion, revision uint64, c Command) bool {
	if len(history) == 0 {
		return false
	}
	if edit, ok := c.(EditMembers); ok && edit.Until == "" && len(edit.Add) > 0 {
		return history[len(history)-1].Revision > revision
	}
	if isPut(c) || c.Verb() == verbRestoreFlag {
		edited, _ := history[len(history)-1].lastEdit()
		return edited > revision
	}
	return lastAuthoredRevision(history) > revision
}

// lastAuthoredRevision returns the revision of the last version that is neither an expiry nor the migration. history must not be empty.
func lastAuthoredRevision(history []*itemVersion) uint64 {
	edited, _ := history[len(history)-1].lastEdit()
	if earlier := historyUpTo(history, edited); len(earlier) > 1 && earlier[len(earlier)-1].Verb == auditMigrateFlag {
		return earlier[len(earlier)-2].Revision
	}
	return edited
}

func (v *itemVersion) endedKeys() enddate.Dates {
	if v.expiries == nil {
		return nil
	}
	return v.expiries.ended
}

// nextExpiryHistory returns the expiryHistory of the edit's new version. files is the item's record before the edit.
func (ie *itemEdit) nextExpiryHistory(files fileRecord) *expiryHistory {
	if ie.before == nil || ie.after == nil {
		return nil
	}
	previous := ie.before.newestVersion()
	if !isExpiry(ie.verb) {
		if len(previous.endedKeys()) == 0 {
			return nil
		}
		relisted := ie.addedKeys().Listings(previous.endedKeys())
		return &expiryHistory{ended: previous.endedKeys().Filter(func(key string) bool { return relisted[key] == "" })}
	}
	ended := previous.endedKeys().With(ie.expiredKeys())
	h := &expiryHistory{editDigest: ie.before.editedDigest()}
	h.editRevision, _ = previous.lastEdit()
	for _, f := range []*fileDefinition{files.ordinary, files.keepDrift} {
		recorded := decodeDatedItem(ie.kind, f.definition())
		h.ended = h.ended.With(recorded.Listed(ended).Filter(func(key string) bool { return recorded.Dates()[key] != ended[key] }))
	}
	return h
}

// expiredKeys returns the keys that an expiry removes.
func (ie *itemEdit) expiredKeys() enddate.Dates {
	left := enddate.InRecord(ie.after.Record)
	return ie.before.endDates().Filter(func(key string) bool { return left[key] == "" })
}

// addedKeys returns an item that lists at least the keys that the edit adds. It does not decode the long list behind a delta.
func (ie *itemEdit) addedKeys() enddate.Item {
	if delta := ie.precomputed.delta; delta != nil {
		return enddate.Of(&evaluator.Segment{Include: delta.Append})
	}
	return ie.datedItem()
}

// encode returns the form of the history in snapshots and hashes. It is empty for nil.
func (h *expiryHistory) encode() []byte {
	if h == nil {
		return nil
	}
	b := appendBytes(binary.AppendUvarint(nil, h.editRevision), h.editDigest[:])
	for _, key := range h.ended.Keys() {
		b = appendString(appendString(b, key), h.ended[key])
	}
	return b
}

func readExpiryHistory(outer *recordReader) *expiryHistory {
	r := recordReader{Rest: outer.Bytes()}
	if len(r.Rest) == 0 {
		return nil
	}
	h := &expiryHistory{editRevision: r.Uvarint(), ended: enddate.Dates{}}
	copy(h.editDigest[:], r.Bytes())
	for len(r.Rest) > 0 && !r.Failed {
		key := r.Text()
		h.ended[key] = r.Text()
	}
	outer.Failed = outer.Failed || r.Failed
	return h
}

// differsOnlyInEndedKeys reports whether the source and the target of a step are equal once their due keys are removed. Two environments
// do not expire a key in the same entry, and that must not make a promotion stale.
func (s *promotionStep) differsOnlyInEndedKeys(now int64) bool {
	if s.source == nil || s.target == nil || len(s.source.endDates().Due(now))+len(s.target.endDates().Due(now)) == 0 {
		return false
	}
	afterExpiry := func(it *item) []byte {
		rest := decodeDatedItem(s.kind, it.fullVersion().Record).WithoutKeys(it.endDates().Due(now))
		if rest.Flag != nil {
			rest.Flag = withoutRanges(rest.Flag)
		}
		return rest.Canonical()
	}
	return bytes.Equal(afterExpiry(s.source), afterExpiry(s.target))
}
