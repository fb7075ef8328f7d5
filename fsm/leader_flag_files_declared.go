package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file runs the merge of flag files for a client that keeps its own record, such as Terraform. Apply must never reach it.

// DeclaredEdit is one flag or segment as a client declares it, and as it has last applied it.
type DeclaredEdit struct {
	Kind       model.ObjectKind
	Key        string
	Definition []byte     // canonical JSON of a valid definition
	Base       drift.Base // without a definition if the client creates the item
}

// DeclaredApplier describes the client of [State.MergeDeclared]. As to a pipeline, the applies of flag files are drift to it.
var DeclaredApplier = drift.Applier{Source: "the configuration", KeepsDrift: true}

// MergeDeclared returns the canonical JSON that a put of the item should have, or nil if nothing is to be written. The second result
// describes the drift, as that of [State.MergeFiles] does. now is in unix ms. The merged definition is not validated.
func (s *State) MergeDeclared(e *Environment, edit DeclaredEdit, now int64) ([]byte, []drift.Item) {
	h := e.historyOf(edit.Kind, edit.Key)
	o := drift.Options{Applier: DeclaredApplier, Now: max(now, s.now)}
	declared := decodeDatedItem(h.kind, edit.Definition)
	if edit.Base.Definition == nil {
		return h.withEndedKeys(edit.Definition).withFormerDates(declared, o)
	}
	var ended []drift.Item
	if edit.Base.IsImported { // the base lacks the expired keys, so the merge would take them for new ones
		keys := h.withEndedKeys(edit.Definition).resolveEndDates(edit.Definition, nil, o).ended
		declared, ended = declared.WithoutKeys(keys), h.reportEnded(keys)
	}
	edit.Base.Definition = e.asRecorded(h, edit.Base)
	o.Bases = map[string]drift.Base{h.node: edit.Base}

	merged, items := s.MergeFiles(e, contentOfItem(declared), o)
	for i := range items {
		// The history does not show which writes are the client's own. It has made or seen all writes up to its base.
		items[i].Overwritten = slices.DeleteFunc(items[i].Overwritten, func(w drift.Write) bool { return w.Revision <= edit.Base.Revision })
	}
	items = append(ended, items...)
	namesPaths := slices.ContainsFunc(items, func(it drift.Item) bool { return len(it.NamedPaths) > 0 })
	if !namesPaths && len(Diff(model.Scope{Tenant: e.tenant, Environment: e.key}, e, merged, false)) == 0 {
		return nil, items
	}
	earlierDates := enddate.InRecord(h.current).With(declared.Dates())
	if h.kind == model.ObjectSegment {
		return withRemovedDates(enddate.Of(merged.Segments[0]), earlierDates), items
	}
	return withRemovedDates(enddate.Of(merged.Flags[0]), earlierDates), items
}

func contentOfItem(it enddate.Item) Content {
	if it.Segment != nil {
		return Content{Segments: []*evaluator.Segment{it.Segment}}
	}
	return Content{Flags: []*evaluator.Flag{it.Flag}}
}

// asRecorded returns a base as an apply of flag files would have recorded it: with the order and the options of splits that it has
// inherited. Otherwise these would look like drift.
func (e *Environment) asRecorded(h itemHistory, base drift.Base) []byte {
	stored := h.current
	if seen := historyUpTo(h.versions, base.Revision); len(seen) > 0 {
		stored = h.definitionAt(len(seen) - 1)
	}
	definition := base.Definition
	if h.kind == model.ObjectFlag && stored != nil {
		definition = e.completeSplits(mustDecodeFlag(definition), mustDecodeFlag(stored), false).Canonical()
	}
	return h.withRanges(h.normalize(definition, stored))
}

// withEndedKeys returns the history with the [expiryHistory.ended] that it would have if the files had recorded a definition. Apply tracks
// those keys only for the stored records, so this reads them from the versions that the history still has.
func (h itemHistory) withEndedKeys(record []byte) itemHistory {
	var removed enddate.Dates
	for i := 1; i < len(h.versions); i++ {
		removed = removed.With(enddate.InRecord(h.versions[i-1].datedRecord()))
		if len(removed) > 0 {
			removed = decodeDatedItem(h.kind, h.definitionAt(i)).Unlisted(removed)
		}
	}
	if len(removed) == 0 {
		return h
	}
	recorded, expiries := decodeDatedItem(h.kind, record), expiriesOf(h.versions)
	expiries.ended = recorded.Listed(removed).Filter(func(key string) bool { return recorded.Dates()[key] != removed[key] })
	newest := *h.versions[len(h.versions)-1]
	newest.expiries = &expiries
	h.versions = append(slices.Clone(h.versions[:len(h.versions)-1]), &newest)
	return h
}

// withFormerDates returns the put that creates an item. If the item has existed before, its keys keep the end dates that the client does
// not declare, because they would otherwise become permanent.
func (h itemHistory) withFormerDates(declared enddate.Item, o drift.Options) ([]byte, []drift.Item) {
	if len(h.versions) < 2 {
		return declared.Canonical(), nil
	}
	h.current = h.definitionAt(len(h.versions) - 2) // the last version is the deletion
	dated := h.resolveEndDates(declared.Canonical(), nil, o)
	return withRemovedDates(decodeDatedItem(h.kind, dated.files), declared.Dates()), h.reportEnded(dated.ended)
}

// reportEnded returns the drift that names the keys which are left out because of their end dates.
func (h itemHistory) reportEnded(keys enddate.Dates) []drift.Item {
	if len(keys) == 0 {
		return nil
	}
	return []drift.Item{{Node: h.node, Ended: keys, AddsEndedKey: true}}
}

// withRemovedDates returns the canonical JSON of an item with "none" for each earlier date that a listed key no longer has. A put would
// keep a date that it merely omits.
func withRemovedDates(it enddate.Item, earlier enddate.Dates) []byte {
	return it.WithUntil(it.Dates().Replacing(it.Listed(earlier))).Canonical()
}
