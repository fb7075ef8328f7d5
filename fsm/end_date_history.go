package fsm

import (
	"bytes"
	"encoding/binary"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// An item can have more expiries than its history has versions. Each version therefore carries what requests and flag files need to know
// about the earlier ones.

// maxUnversionedDates limits the dates that writes add to expiryHistory.unversioned.
const maxUnversionedDates = 1000

// expiryHistory is immutable. A version without relevant expiries has none.
type expiryHistory struct {
	// The last version that was not an expiry. Both are zero unless this version is an expiry.
	editRevision uint64
	editDigest   digest

	// ended has the dates of the removed keys that the recorded flag files still listed at the last removal, without that date. The date
	// is still pending if a write has removed its key early. A key that is listed again is forgotten.
	ended enddate.Dates

	// unversioned has the latest dates of removed keys that their last versions lack; see UnversionedEndDates. It forgets keys like ended.
	unversioned enddate.Dates

	// The dates of state version 7, including those of removed keys, and the revision of their migration. Earlier versions lack them.
	migrated   enddate.Dates
	migratedAt uint64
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

// isUneditedSince reports whether only expiries and the migration of end dates have changed the item since it had a digest.
func (it *item) isUneditedSince(earlier digest) bool {
	authored := historyUpTo(it.versions, lastAuthoredRevision(it.versions))
	return it.editedDigest() == earlier || len(authored) > 0 && authored[len(authored)-1].digest == earlier
}

// inputDigest identifies the last edit of an item without building the full record of a long list, unless the list has dates.
func (it *item) inputDigest() digest {
	if v := it.newestVersion(); v.delta != nil && len(it.endDates()) == 0 {
		return v.digest
	}
	return it.editedDigest()
}

// isEditedAfter reports whether a history has a write after a revision with which a command can conflict. Expiries count only for a
// command that adds keys without a date, and could therefore bring one back for ever. The migration of end dates counts only for a put,
// which would drop them.
func isEditedAfter(history []*itemVersion, revision uint64, c Command) bool {
	if len(history) == 0 {
		return false
	}
	if edit, ok := c.(EditMembers); ok && edit.Until == "" && len(edit.Add) > 0 {
		return history[len(history)-1].Revision > revision
	}
	if isPut(c) {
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

// expiriesOf returns the expiryHistory of the newest version of an existing or deleted item.
func expiriesOf(history []*itemVersion) expiryHistory {
	if len(history) == 0 || history[len(history)-1].expiries == nil {
		return expiryHistory{}
	}
	return *history[len(history)-1].expiries
}

// nextExpiryHistory returns the expiryHistory of the version that the edit adds to a history, or nil if that version needs none.
//
// For example, the flag files list the customer acme without a date, and an operator gives acme the end date 1 March:
//
//	revision  write                editRevision  ended
//	10        the date is set      no expiryHistory
//	11        acme expires         10            acme: 1 March
//	12        a rule is edited     0             acme: 1 March
//	13        acme is added again  0             none
//
// At revision 11, a request that is based on revision 10 has no conflict. At 11 and 12, an apply of the files leaves acme out.
func (ie *itemEdit) nextExpiryHistory(history []*itemVersion) *expiryHistory {
	h := expiriesOf(history)
	h.rememberRemovedKeys(ie, history)
	if isExpiry(ie.verb) {
		h.editRevision, _ = ie.before.newestVersion().lastEdit()
		h.editDigest = ie.before.editedDigest()
		return new(h)
	}
	if !h.hasKeys() && h.migratedAt == 0 {
		return nil
	}
	h.editRevision, h.editDigest = 0, digest{}
	h.forgetAddedKeys(ie)
	return new(h)
}

func (h *expiryHistory) hasKeys() bool { return len(h.ended)+len(h.unversioned) > 0 }

// rememberRemovedKeys adds the dates of the keys that an edit removes.
func (h *expiryHistory) rememberRemovedKeys(ie *itemEdit, history []*itemVersion) {
	unversioned := ie.unversionedDates(history)
	if len(unversioned) > 0 {
		h.unversioned = h.unversioned.With(unversioned).Latest(maxUnversionedDates)
	}
	removed := ie.removedDatedKeys().Filter(func(key string) bool { return unversioned[key] == "" })
	if len(removed) > 0 {
		h.ended = h.listedInFiles(ie.kind, fileRecordOf(history), h.ended.With(removed))
	}
}

// forgetAddedKeys removes the keys that an edit lists again.
func (h *expiryHistory) forgetAddedKeys(ie *itemEdit) {
	if !h.hasKeys() || ie.after == nil {
		return
	}
	added := ie.addedKeys()
	h.ended = added.Unlisted(h.ended)
	h.unversioned = added.Unlisted(h.unversioned)
}

// unversionedDates returns the dates of the keys that the edit removes by giving them a past date, or by undoing their return.
func (ie *itemEdit) unversionedDates(history []*itemVersion) (dates enddate.Dates) {
	if ie.isRestored() {
		for i := range history {
			h := expiriesOf(history[:i+1])
			dates = dates.With(expiredIn(history[max(i-1, 0) : i+1])).With(h.ended).With(h.unversioned)
		}
	}
	if len(dates)+len(ie.leftOut) == 0 || ie.before == nil || ie.after == nil {
		return nil
	}
	return decodeDatedItem(ie.kind, ie.before.fullVersion().Record).Listed(ie.datedItem().Unlisted(dates.With(ie.leftOut)))
}

// expiredIn returns the dates that the expiries of a history have removed. The first version has no predecessor, so it does not count.
func expiredIn(history []*itemVersion) (expired enddate.Dates) {
	for i := 1; i < len(history); i++ {
		if isExpiry(history[i].Verb) {
			left := enddate.InRecord(history[i].datedRecord())
			expired = expired.With(enddate.InRecord(history[i-1].datedRecord()).Filter(func(key string) bool { return left[key] == "" }))
		}
	}
	return expired
}

// listedInFiles returns the removed keys that the files list without that date. State version 7 did not record every apply, so the files
// of an item without a record may list any key whose date was migrated.
func (h *expiryHistory) listedInFiles(kind model.ObjectKind, files fileRecord, expired enddate.Dates) (listed enddate.Dates) {
	if files.ordinary == nil {
		return expired.Filter(func(key string) bool { return h.migrated[key] != "" })
	}
	listed = h.endedInVersion7()
	for _, f := range []*fileDefinition{files.ordinary, files.keepDrift} {
		recorded := decodeDatedItem(kind, f.definition())
		listed = listed.With(recorded.Listed(expired).Filter(func(key string) bool { return recorded.Dates()[key] != expired[key] }))
	}
	return listed
}

// endedInVersion7 returns the ended keys whose dates were migrated. Files may list them although their record does not; see
// everListedInFiles.
func (h *expiryHistory) endedInVersion7() enddate.Dates {
	return h.ended.Filter(func(key string) bool { return h.ended[key] == h.migrated[key] })
}

// removedDatedKeys returns the stored dates of the keys that an expiry, a deletion or another edit removes.
func (ie *itemEdit) removedDatedKeys() enddate.Dates {
	if !ie.changesEndDates() {
		return nil
	}
	dates := ie.before.endDates()
	if ie.after == nil || len(dates) == 0 {
		return dates
	}
	return ie.datedItem().Unlisted(dates)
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
	for _, dates := range []enddate.Dates{h.ended, h.unversioned, h.migrated} {
		b = binary.AppendUvarint(b, uint64(len(dates)))
		for _, key := range dates.Keys() {
			b = appendString(appendString(b, key), dates[key])
		}
	}
	return binary.AppendUvarint(b, h.migratedAt)
}

func readExpiryHistory(outer *recordReader) *expiryHistory {
	r := recordReader{Rest: outer.Bytes()}
	if len(r.Rest) == 0 {
		return nil
	}
	h := &expiryHistory{editRevision: r.Uvarint(), ended: enddate.Dates{}, unversioned: enddate.Dates{}, migrated: enddate.Dates{}}
	copy(h.editDigest[:], r.Bytes())
	for _, dates := range []enddate.Dates{h.ended, h.unversioned, h.migrated} {
		for left := r.Uvarint(); left > 0 && !r.Failed; left-- {
			key := r.Text()
			dates[key] = r.Text()
		}
	}
	h.migratedAt = r.Uvarint()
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
			rest.Flag = flagrule.WithoutRanges(rest.Flag)
		}
		return rest.Canonical()
	}
	return bytes.Equal(afterExpiry(s.source), afterExpiry(s.target))
}
