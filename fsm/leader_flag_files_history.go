package fsm

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file finds the writes behind an item's drift in its history. Apply must never reach it. Its functions take definitions as canonical
// JSON, and nil for an item that does not exist.

// itemHistory is the history of an existing or deleted flag or segment.
type itemHistory struct {
	kind     model.ObjectKind
	node     string
	versions []*itemVersion // oldest first
	current  []byte
	created  uint64       // 0 if the item does not exist
	stored   *definitions // of its environment

	// A merge needs the same results repeatedly.
	compared   *pairCache[[]merge.Difference]
	normalized *pairCache[[]byte]
}

// pairCache holds the results of a function of two definitions. A nil cache holds nothing.
type pairCache[T any] []pairResult[T]

type pairResult[T any] struct {
	first, second []byte
	result        T
}

func (c *pairCache[T]) get(first, second []byte, compute func() T) T {
	if c == nil {
		return compute()
	}
	for _, known := range *c {
		if bytes.Equal(known.first, first) && bytes.Equal(known.second, second) {
			return known.result
		}
	}
	result := compute()
	*c = append(*c, pairResult[T]{first, second, result})
	return result
}

func (d *definitions) historyOf(kind model.ObjectKind, key string) itemHistory {
	h := itemHistory{kind: kind, node: nodeName(kind, key), versions: d.versions(kind, key), stored: d,
		compared: new(pairCache[[]merge.Difference]), normalized: new(pairCache[[]byte])}
	if it, exists := d.item(kind, key); exists {
		h.current, h.created = it.fullVersion().Record, it.Created
	}
	return h
}

func (h itemHistory) definitionAt(index int) []byte { return h.versions[index].fullVersion().Record }

func mustDecodeFlag(canonical []byte) *evaluator.Flag { return mustDecode(evaluator.FlagOf(canonical)) }

func mustDecodeSegment(canonical []byte) *evaluator.Segment {
	return mustDecode(evaluator.SegmentOf(canonical))
}

// normalize returns a definition as it would be stored over another; see normalizeForComparison.
func (h itemHistory) normalize(definition, stored []byte) []byte {
	switch {
	case definition == nil || stored == nil || bytes.Equal(definition, stored):
		return definition
	case h.kind == model.ObjectSegment:
		return merge.SegmentInStoredOrder(mustDecodeSegment(definition), mustDecodeSegment(stored)).Canonical()
	}
	return h.normalized.get(definition, stored, func() []byte {
		return normalizeForComparison(mustDecodeFlag(definition), mustDecodeFlag(stored)).Canonical()
	})
}

// matches reports whether writing a definition over another would change nothing.
func (h itemHistory) matches(definition, stored []byte) bool {
	return bytes.Equal(h.normalize(definition, stored), stored)
}

func (h itemHistory) differences(before, after []byte) []merge.Difference {
	switch {
	case bytes.Equal(before, after):
		return nil
	case before == nil || after == nil:
		return []merge.Difference{{}}
	}
	return slices.Clone(h.compared.get(before, after, func() []merge.Difference { return h.compare(before, after) }))
}

// onlyDescribes reports whether a definition differs from the stored one in no more than descriptive parts.
func (h itemHistory) onlyDescribes(definition []byte) bool {
	return !slices.ContainsFunc(h.differences(h.current, definition), func(d merge.Difference) bool { return !isDescriptive(d) })
}

func (h itemHistory) compare(before, after []byte) []merge.Difference {
	if h.kind == model.ObjectSegment {
		return merge.SegmentDifferences(mustDecodeSegment(before), mustDecodeSegment(after))
	}
	old := mustDecodeFlag(before)
	return merge.FlagDifferences(old, inStoredOrder(mustDecodeFlag(after), old))
}

// changesAt returns the parts that a version changed. The oldest version counts as having set every part.
func (h itemHistory) changesAt(index int) []merge.Difference {
	if index == 0 {
		return []merge.Difference{{}}
	}
	return h.differences(h.definitionAt(index-1), h.definitionAt(index))
}

// attribution is a version, with the parts of which it is the last writer.
type attribution struct {
	index int
	parts []merge.Difference
}

// attribute returns the last writers of parts, newest first. It looks no further back than a version that equals the record.
func (h itemHistory) attribute(parts []merge.Difference, record []byte) []attribution {
	return h.attributeSince(parts, h.firstVersionAfter(record))
}

// firstVersionAfter returns the index that follows the newest version with a definition, or 0 if no version has it.
func (h itemHistory) firstVersionAfter(definition []byte) int {
	first := len(h.versions)
	for first > 0 && !bytes.Equal(h.definitionAt(first-1), definition) {
		first--
	}
	return first
}

// attributeSince is attribute for the versions from an index on.
func (h itemHistory) attributeSince(parts []merge.Difference, first int) (writers []attribution) {
	rewritten := merge.PathSet{}
	for i := len(h.versions) - 1; i >= first && len(parts) > 0; i-- {
		changed := h.changesAt(i)
		if own := slices.DeleteFunc(merge.Intersect(parts, changed), rewritten.Covers); len(own) > 0 {
			writers = append(writers, attribution{i, own})
		}
		rewritten.Add(changed)
		parts = slices.DeleteFunc(slices.Clone(parts), rewritten.Covers)
	}
	return writers
}

// overwrittenWrites returns the writes that storing a result would undo, except those that the files have adopted.
//
// That includes a write that has restored the recorded value, although it is not drift. For example, a flag is enabled and exported, and is
// then disabled in an incident before the export is merged.
func (h itemHistory) overwrittenWrites(record, result []byte) (writes []drift.Write) {
	if bytes.Equal(record, h.current) && (result == nil || !h.hasOtherWriters()) {
		return nil
	}
	changed, drifted := h.differences(h.current, result), h.differences(record, h.current)
	changed = slices.DeleteFunc(changed, addsUnmanagedAnnotation)
	partsByVersion := make([][]merge.Difference, len(h.versions))
	for _, writer := range h.attribute(merge.Intersect(changed, drifted), record) {
		partsByVersion[writer.index] = writer.parts
	}
	for _, writer := range h.attributeSince(changed, 1) {
		if result != nil && h.versions[writer.index].isOtherWrite() {
			r := fileRecordOf(h.versions[:writer.index])
			earlier := cmp.Or(r.keepDrift, r.ordinary, &fileDefinition{})
			isAdopted := merge.NewPathSet(h.differences(earlier.canonical, record)).Overlaps
			partsByVersion[writer.index] = append(partsByVersion[writer.index], slices.DeleteFunc(writer.parts, isAdopted)...)
		}
	}
	for i, parts := range slices.Backward(partsByVersion) {
		if len(parts) > 0 && !isExpiry(h.versions[i].Verb) { // files bring back an expired key only on purpose
			writes = append(writes, h.writeOf(attribution{i, parts}, changed))
		}
	}
	return append(writes, h.overtakenWrites(record, result, drifted)...)
}

// overtakenWrites returns the writes whose targets a result still lists, but behind a further rule that can serve another variant.
func (h itemHistory) overtakenWrites(record, result []byte, drifted []merge.Difference) (writes []drift.Write) {
	if h.kind != model.ObjectFlag || h.current == nil || result == nil || len(drifted) == 0 {
		return nil
	}
	current, merged := mustDecodeFlag(h.current), mustDecodeFlag(result)
	ruleByVariant, ruleByPath := map[string]string{}, map[string]string{}
	for _, v := range merged.Variants {
		known := rulesBeforeTargets(current, v.Key)
		for _, id := range slices.Backward(rulesBeforeTargets(merged, v.Key)) {
			if !slices.Contains(known, id) {
				ruleByVariant[v.Key] = id
			}
		}
	}
	storedVariants := maps.Collect(enddate.Targets(current))
	for key, variant := range enddate.Targets(merged) {
		if storedVariants[key] == variant {
			ruleByPath[merge.TargetPath(key)] = ruleByVariant[variant]
		}
	}
	overtaken := slices.DeleteFunc(slices.Clone(drifted), func(d merge.Difference) bool { return ruleByPath[d.Path] == "" })
	for _, writer := range h.attribute(overtaken, record) {
		w := h.writeOf(writer, overtaken)
		w.PrecedingRule = ruleByPath[writer.parts[0].Path]
		writes = append(writes, w)
	}
	return writes
}

// rulesBeforeTargets returns the IDs of the ordinary rules that precede the targets of a variant and can serve another variant.
func rulesBeforeTargets(f *evaluator.Flag, variant string) (ids []string) {
	for _, r := range f.WithoutDisabledRules().Rules {
		switch {
		case r.IsTargetList() && r.Then.Variant == variant:
			return ids
		case !r.IsTargetList() && r.Then.Variant != variant:
			ids = append(ids, r.ID)
		}
	}
	return nil
}

// hasOtherWriters reports whether a version after the oldest one may not come from the files.
func (h itemHistory) hasOtherWriters() bool {
	return len(h.versions) > 1 && slices.ContainsFunc(h.versions[1:], (*itemVersion).isOtherWrite)
}

// isOtherWrite reports whether the version is not from an apply, or may be from a hotfix.
func (v *itemVersion) isOtherWrite() bool {
	own := v.fileRecord.keepDrift
	return !v.isApply() || own != nil && own.revision != v.Revision
}

// keptWrites returns the writes because of which a result differs from the files.
func (h itemHistory) keptWrites(record, files, result []byte) (writes []drift.Write) {
	kept := h.differences(result, files)
	for _, writer := range h.attribute(merge.Intersect(kept, h.differences(record, h.current)), record) {
		writes = append(writes, h.writeOf(writer, kept))
	}
	return writes
}

// writeOf returns a write with those of the differences that concern its parts.
func (h itemHistory) writeOf(writer attribution, differences []merge.Difference) drift.Write {
	w, own := h.writeAt(writer.index), merge.NewPathSet(writer.parts)
	w.EndsTarget = isExpiry(w.Verb) || w.Verb == verbAdvanceSchedule && strings.HasPrefix(writer.parts[0].Path, merge.AllTargets)
	for _, d := range differences {
		if d.Path != "" && own.Overlaps(d) {
			w.Values = append(w.Values, drift.Value{Path: d.Path, Label: d.Label, Before: d.Before, After: d.After})
		}
	}
	return w
}

func (h itemHistory) writeAt(index int) drift.Write {
	v := h.versions[index]
	w := drift.Write{
		Revision: v.Revision, At: v.At, Authors: []model.Actor{v.Actor}, Verb: v.Verb, Reason: v.comment,
		Creates: v.Revision == h.created, Deletes: v.Record == nil, IsUndo: v.isUndo(), IsAutomatic: v.isAutomatic() || isExpiry(v.Verb),
	}
	w.MayBeEarlier = index == 0 && !w.Creates && !w.Deletes
	return withChangeOrigin(w, v.Origin)
}

// withChangeOrigin returns a write with the authors and the reason of its change request. o is nil for a direct write.
func withChangeOrigin(w drift.Write, o *ChangeOrigin) drift.Write {
	if o != nil {
		w.Authors, w.ChangeID, w.Reason = o.Authors, o.ChangeID, cmp.Or(o.Reason, o.Title)
	}
	return w
}

func (v *itemVersion) isUndo() bool {
	return v.writer == writerUndo || v.Verb == auditGuardRevert || v.firstRevision() != v.Revision
}

func (v *itemVersion) isApply() bool {
	return v.writer == writerApply || v.Files || v.isMergedFromFiles()
}

// withoutRevertedApplies returns a record without the edits of the applies that are still reverted, and those reverts. Relative to the
// result, files that still have such an edit make it again, and files that have withdrawn it change nothing.
func (h itemHistory) withoutRevertedApplies(record []byte, a drift.Applier) (base []byte, reverts []drift.Write) {
	if base = record; !slices.ContainsFunc(h.versions, (*itemVersion).isUndo) {
		return base, nil
	}
	for _, writer := range h.attribute(h.differences(record, h.current), record) {
		if !h.versions[writer.index].isUndo() {
			continue
		}
		if earlier := h.withoutAppliesUndoneBy(writer, base, a); !bytes.Equal(earlier, base) {
			base, reverts = earlier, append(reverts, h.writeOf(writer, h.differences(h.current, record)))
		}
	}
	return base, reverts
}

// withoutAppliesUndoneBy reverses in a record the edit of each apply that had set a part of an undo to its recorded value.
func (h itemHistory) withoutAppliesUndoneBy(undo attribution, record []byte, a drift.Applier) []byte {
	v, parts := h.versions[undo.index], undo.parts
	if undo.index == 0 && len(h.versions) < maxVersions { // a large item has already lost the undone write, which may have been an apply
		return h.definitionAt(0)
	}
	hasRestoredVersion := v.firstRevision() != v.Revision
	for i := undo.index - 1; i >= 0 && len(parts) > 0 && (!hasRestoredVersion || h.versions[i].Revision > v.firstRevision()); i-- {
		changed := h.changesAt(i)
		isOutdated := merge.NewPathSet(h.differences(record, h.definitionAt(i))).Covers
		if h.versions[i].isApply() && len(slices.DeleteFunc(merge.Intersect(parts, changed), isOutdated)) > 0 {
			before := h.definitionAt(undo.index)
			if earlier := fileRecordOf(h.versions[:i]).of(a); earlier != nil {
				before = earlier.definition()
			}
			record = h.applyEdit(fileRecordOf(h.versions[:i+1]).of(a).definition(), before, record)
		}
		if !hasRestoredVersion { // a merged revert undoes only the last write of each part
			parts = slices.DeleteFunc(slices.Clone(parts), merge.NewPathSet(changed).Covers)
		}
	}
	return record
}

// driftBase returns the definition relative to which an apply names the writes that it undoes. That is its record, unless the last apply
// is known to be a hotfix from other files.
func (h itemHistory) driftBase(a drift.Applier, files []byte) []byte {
	r := fileRecordOf(h.versions)
	if own := r.keepDrift.definition(); own != nil && h.matches(files, own) {
		return own
	}
	for n := len(h.versions); n > 0 && a.Source != ""; n-- {
		if f := fileRecordOf(h.versions[:n]).of(a); f != nil && f.Source == a.Source {
			return h.recordedDefinition(f)
		}
	}
	return h.recordedDefinition(r.of(a))
}

// recordedDefinition returns the definition in a record, which may be nil. The record of an item that left its files without being
// deleted still counts, so that the item keeps its drift when it returns or moves to another source.
func (h itemHistory) recordedDefinition(f *fileDefinition) []byte {
	if f != nil && h.current != nil && h.created < f.revision {
		return f.canonical
	}
	return f.definition()
}
