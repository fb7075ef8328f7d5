package fsm

import (
	"hash"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file applies the leader's merge of a promotion, which the validation stores. leader_promotion_merge.go computes it.

// PromotionMerge lists the differing items that a promotion does not simply copy.
type PromotionMerge struct {
	Items []verdict.Item `json:"items,omitempty"` // without their definitions once the promotion has ended
	Cuts  []verdict.Cut  `json:"cuts,omitempty"`
}

// storedMerge returns the merge of the latest validation, or nil if that was of an equal copy.
func (p *Promotion) storedMerge() *PromotionMerge {
	if p.Validation == nil {
		return nil
	}
	return p.Validation.Merge
}

// itemsByNode indexes the items. pm may be nil.
func (pm *PromotionMerge) itemsByNode() map[string]verdict.Item {
	if pm == nil {
		return nil
	}
	items := make(map[string]verdict.Item, len(pm.Items))
	for _, it := range pm.Items {
		items[it.Node] = it
	}
	return items
}

// loggedMerge returns the merge that the entry of a validation carries, with its items unpacked, or nil. p is the plan of a copy.
func (ct *changeTransition) loggedMerge(p *promotionPlan) (*verdict.Promotion, error) {
	if ct.draft.state.version < stateversion.MergedPromotions {
		return nil, nil
	}
	logged := ct.planVerdict().Promotion
	if logged == nil || logged.Packed == nil {
		return logged, nil
	}
	if ct.draft.state.version < stateversion.PackedMerges {
		return nil, ct.newError(model.KindInvalid, "its merge is packed, which needs state version %d", stateversion.PackedMerges)
	}
	items, err := p.unpackItems(logged.Packed)
	if err != nil { // the usual cause is a key that has expired since, which the hash of a diff ignores
		return nil, ct.outdatedMergeError()
	}
	return &verdict.Promotion{Inputs: logged.Inputs, Items: items, Cuts: logged.Cuts, Findings: logged.Findings}, nil
}

func (ct *changeTransition) outdatedMergeError() error {
	e := ct.newError(model.KindConflict, "another write changed its items while it was checked; repeat the action")
	e.Err = verdict.ErrOutdated
	return e
}

// outdatesValidation reports whether a logged merge, which may be nil, replaces that of the validation although the diff is unchanged.
func (ct *changeTransition) outdatesValidation(logged *verdict.Promotion) bool {
	stored := ct.change.Promotion.storedMerge()
	switch {
	case logged == nil:
		return false
	case stored == nil: // it was validated before the upgrade
		return len(logged.Items) > 0
	case ct.draft.state.version < stateversion.OverriddenSources:
		return false
	}
	validated := stored.itemsByNode()
	return slices.ContainsFunc(logged.Items, func(it verdict.Item) bool { // as after a kill in the source
		return it.Outcome == verdict.Withheld && validated[it.Node].Outcome != verdict.Withheld
	})
}

// acceptMerge checks that a logged merge is that of the plan's items, and applies it to the plan.
func (ct *changeTransition) acceptMerge(p *promotionPlan, logged *verdict.Promotion) error {
	if logged == nil {
		return nil
	}
	if logged.Inputs != p.hash() {
		return ct.outdatedMergeError()
	}
	for _, it := range logged.Items {
		if kind, _ := splitNode(it.Node); it.Definition != "" && checkRecord(kind, []byte(it.Definition)) != nil {
			return ct.newError(model.KindInvalid, "the merged definition of %s is invalid; repeat the action", it.Node)
		}
	}
	if len(logged.Cuts) > 0 && !promotionsNameCuts(ct.draft.state.version) {
		return ct.outdatedMergeError()
	}
	p.applyMerge(&PromotionMerge{Items: logged.Items, Cuts: logged.Cuts})
	for _, f := range logged.Findings {
		p.findings = append(p.findings, Finding{Severity: f.Severity, Code: f.Code, Kind: ItemKind(f.Kind), Key: f.Key, Message: f.Message})
	}
	return nil
}

func promotionsNameCuts(stateVersion int) bool {
	return stateVersion >= stateversion.CutsToAnyVariant
}

// cutPromoted cuts and ends the schedules that the merge of a promotion names. The definitions must have been written. merge may be nil.
func (d scheduleDraft) cutPromoted(merge *PromotionMerge) {
	if merge == nil {
		return
	}
	for _, named := range merge.Cuts {
		if t := d.editOf(model.ObjectFlag, named.Flag); t.after != nil {
			put := PutFlag{Flag: t.flagDefinition(), Cuts: named.Cuts, Ends: named.Ends}
			d.cutSchedules(put)
			d.endReplaced(put)
		}
	}
}

// applyMerge drops the steps that a merge omits, and gives the others their merged definitions. merge may be nil.
func (p *promotionPlan) applyMerge(merge *PromotionMerge) {
	p.merge = merge
	items := merge.itemsByNode()
	if len(items) == 0 {
		return
	}
	steps := make([]promotionStep, 0, len(p.steps))
	for _, s := range p.steps {
		it, isListed := items[nodeName(s.kind, s.key)]
		switch {
		case isListed && it.Definition == "":
			continue
		case isListed && s.change != ChangeRemoved: // a removal since the validation makes the promotion stale
			s.unmerged, s.source, s.resalted = s.source, mergedItem(&s, it), nil
		}
		steps = append(steps, s)
	}
	p.steps = steps
}

// mergedItem returns the item that a step writes instead of the source's.
func mergedItem(s *promotionStep, merged verdict.Item) *item {
	record := []byte(merged.Definition)
	var refs evaluator.References
	if s.kind == model.ObjectSegment {
		segment := mustDecode(evaluator.SegmentOf(record))
		if s.target != nil && merged.Keys != nil {
			editKeys(segment, mustDecode(evaluator.SegmentOf(s.target.fullVersion().Record)), merged.Keys)
		}
		record, refs = segment.Canonical(), segment.References()
	} else {
		refs = mustDecode(evaluator.FlagOf(record)).References()
	}
	it := &item{FlagRecord: FlagRecord{Key: s.key, Record: record}, versions: []*itemVersion{versionOf(record)}}
	if len(refs.Flags)+len(refs.Segments) > 0 {
		it.refs = &refs
	}
	return it
}

// editKeys gives a segment the keys and dates of the stored one, with the edits. Stored keys may have expired since the merge.
func editKeys(segment, stored *evaluator.Segment, edits *verdict.KeyEdits) {
	segment.Include, segment.Exclude = editList(stored.Include, edits.Include), editList(stored.Exclude, edits.Exclude)
	dates := map[string]string{}
	maps.Copy(dates, stored.Until)
	maps.Copy(dates, edits.Until)
	segment.Until = map[string]string{}
	for _, key := range slices.Concat(segment.Include, segment.Exclude) {
		if dates[key] != "" {
			segment.Until[key] = dates[key]
		}
	}
}

func editList(stored []string, edit verdict.ListEdit) []string {
	return append(withoutKeys(stored, slices.Concat(edit.Remove, edit.Append)), edit.Append...)
}

// withoutKeys returns the keys of a list that another list lacks.
func withoutKeys(list, other []string) []string {
	isRemoved := make(map[string]bool, len(other))
	for _, key := range other {
		isRemoved[key] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(key string) bool { return isRemoved[key] })
}

// hashMerge adds the merged definitions and the omitted items to the hash of a diff. It also adds the source of each kept item, because
// that becomes the item's base: an edit of it between the validation and the execution would otherwise never be promoted.
func (p *promotionPlan) hashMerge(h hash.Hash) {
	if p.merge == nil {
		return
	}
	for _, named := range p.merge.Cuts {
		h.Write(mustEncode(named))
	}
	for _, merged := range p.merge.Items {
		h.Write(mustEncode(merged))
		if source, ok := p.source.itemByNode(merged.Node); ok && merged.Outcome == verdict.Kept {
			d := source.editedDigest()
			h.Write(d[:])
		}
	}
}

// trimMerge drops the definitions that an ended promotion no longer needs. c must be a private copy.
func (c *Change) trimMerge() {
	if c.Open() || c.Promotion == nil || c.Promotion.storedMerge() == nil {
		return
	}
	v := *c.Promotion.Validation
	v.Merge = &PromotionMerge{}
	for _, it := range c.Promotion.storedMerge().Items {
		v.Merge.Items = append(v.Merge.Items, verdict.Item{Node: it.Node, Outcome: it.Outcome})
	}
	c.setValidation(&v)
}
