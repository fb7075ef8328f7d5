package fsm

import (
	"cmp"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/replay/drift"
	"github.com/hoistflags/hoist/internal/replay/enddate"
)

// This file decides what flag files mean for end dates. Apply must never reach it.

// hasEndDates reports whether the item has dates, or has had some that still matter to its files.
func (h itemHistory) hasEndDates() bool {
	expiries := expiriesOf(h.versions)
	return len(expiries.ended)+len(expiries.unversioned)+len(h.unmigrated)+len(enddate.InRecord(h.lastDefinition())) > 0
}

// lastDefinition returns the current definition. For an item that was deleted although its files have it, it returns the deleted one.
func (h itemHistory) lastDefinition() []byte {
	if h.current == nil && len(h.versions) > 1 && fileRecordOf(h.versions).ordinary.definition() != nil {
		return h.definitionAt(len(h.versions) - 2)
	}
	return h.current
}

// datedFiles is an item of the files and its record, each as it would be written now. Neither an expiry nor a date that the files omit
// is then a difference from the stored definition, so neither is drift.
type datedFiles struct {
	files, record []byte
	ended         enddate.Dates // the keys of the files that are left out
	revived       enddate.Dates // the expired keys that the files add again without a date
}

// resolveEndDates returns the files and their record, which may be nil, with the stored dates that they omit and without the ended keys.
func (h itemHistory) resolveEndDates(files, record []byte, o drift.Options) datedFiles {
	if !h.hasEndDates() && len(enddate.InRecord(files))+len(enddate.InRecord(record)) == 0 {
		return datedFiles{files: files, record: record}
	}
	own, recorded := decodeDatedItem(h.kind, files), decodeDatedItem(h.kind, record)
	current := decodeDatedItem(h.kind, h.lastDefinition())
	expiries := expiriesOf(h.versions)
	unversioned := own.Unedited(recorded.WithDates(nil), expiries.unversioned) // a date in the files takes precedence
	expiries.ended = expiries.ended.With(unversioned)
	expired := expiries.ended.With(h.unmigrated).Due(o.Now)
	pending := expiries.ended.Filter(func(key string) bool { return expired[key] == "" }) // of the keys that were removed early
	stored := cmp.Or(recorded, own).Listed(pending).With(current.Dates())
	var ended enddate.Dates
	if !o.Force {
		ended = own.Unedited(cmp.Or(recorded, own.WithDates(nil)), expired).With(unversioned.Due(o.Now))
		ended = ended.With(own.Undated(recorded.Unlisted(expiries.endedInVersion7().With(h.unmigrated).Due(o.Now))))
	}
	revived := current.Unlisted(own.Undated(recorded.Dates().Due(o.Now).With(expired)))
	undeclared := stored.Filter(func(key string) bool { return o.OmitsEndDates || recorded.Dates()[key] != stored[key] })
	own = own.Inherit(current.WithDates(undeclared))
	ended = ended.With(own.Dates().LeftOut(stored, o.Now))
	own = own.WithoutKeys(ended, emptyTargetLists(current)...)

	expired = expired.With(recorded.Dates().LeftOut(stored, o.Now))
	recorded = recorded.WithDates(recorded.Listed(stored).With(recorded.Dates())).WithoutKeys(expired, emptyTargetLists(current)...)
	return datedFiles{files: own.Canonical(), record: recorded.Canonical(), ended: ended, revived: own.Listed(revived)}
}

// datesOfNewKeys examines the keys that the files have added or edited since their record. remaining has the dates that the result of the
// merge gives to such keys, although the files specify none. addsEnded reports whether such a key is among the ended keys.
func (h itemHistory) datesOfNewKeys(files, record, result []byte, ended enddate.Dates) (remaining enddate.Dates, addsEnded bool) {
	dates := enddate.InRecord(result)
	if len(dates)+len(ended) == 0 {
		return nil, false
	}
	own, recorded := decodeDatedItem(h.kind, files), decodeDatedItem(h.kind, record)
	unedited := own.Unedited(recorded, dates.With(ended))
	isNew := func(key string) bool { return unedited[key] == "" }
	return own.Undated(dates).Filter(isNew), len(ended.Filter(isNew)) > 0
}

// emptyTargetLists returns the IDs of the lists of targets that an expiry has left in place, because an override controls them.
func emptyTargetLists(current enddate.Item) (ids []string) {
	for _, r := range cmp.Or(current.Flag, &evaluator.Flag{}).Rules {
		if r.IsTargetList() && len(r.If[0].Values) == 0 {
			ids = append(ids, r.ID)
		}
	}
	return ids
}
