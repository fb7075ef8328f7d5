package fsm

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file presents the flags of a promotion to [State.UnderOverrides]. Apply must never reach it.

// editOf returns the edit that the promotion makes with a flag that has overrides in the target, and the revision of its last promotion.
func (pm promotionMerger) editOf(written *evaluator.Flag, isWithheld bool) (_ FlagEdit, promotedAt uint64) {
	h := pm.target.historyOf(model.ObjectFlag, written.Key)
	source, _ := pm.source.item(model.ObjectFlag, written.Key)
	edited := mustDecodeFlag(source.fullVersion().Record)
	authored := authoredFlag{base: edited, edited: edited}
	// An inferred base does not show which environment has changed a value.
	if r, kind := pm.history.recordBefore(h, latestRevision); kind == basePromoted {
		authored.base, promotedAt = mustDecodeFlag(r.ordinary.definition()), r.ordinary.revision
	}
	if isWithheld {
		authored = authored.onlyDisable()
	}
	edit := pm.target.declaredEdit(authored, written)
	edit.isPromoted = true
	return edit, promotedAt
}

// leaveOutOverridden leaves out the flags whose edits an override in the target would hide or release. results is by node.
func (pm promotionMerger) leaveOutOverridden(results map[string]stepMerge) {
	for _, s := range pm.steps {
		if s.kind != model.ObjectFlag || s.change != ChangeModified || !pm.target.hasEffects(s.key) {
			continue
		}
		node, written := nodeName(s.kind, s.key), pm.sourceInTarget(s)
		result, isMerged := results[node]
		if isMerged {
			written = result.definition
		}
		if written == nil {
			continue
		}
		edit, _ := pm.editOf(mustDecodeFlag(written), result.outcome == verdict.Withheld)
		if why := pm.state.whyLeftOut(pm.target, edit); why != "" {
			results[node] = pm.leaveOut(s, written, why)
		}
	}
}

// addCuts adds to a merge the schedules that the promotion cuts or ends by name, and a finding for each flag that stays overridden although
// the target has the source's value already. Such a flag need not have a step. The plan must have its merge.
func (p *promotionPlan) addCuts(v *verdict.Promotion) {
	pm, merged := promotionMerger{p, newPromotionHistory(p.source, p.target)}, p.merge.itemsByNode()
	for _, key := range pmap.SortedKeys(p.target.overrides) {
		if !p.target.hasEffects(key) || !p.selects(key) {
			continue
		}
		written := p.target.storedFlag(key)
		at, isWritten := slices.BinarySearchFunc(p.steps, promotionStep{kind: model.ObjectFlag, key: key}, promotionStep.compare)
		if isWritten {
			written = mustDecodeFlag(p.steps[at].source.fullVersion().Record)
		}
		edit, promotedAt := pm.editOf(written, merged[nodeName(model.ObjectFlag, key)].Outcome == verdict.Withheld)
		commands, err := p.state.UnderOverrides(p.target, edit)
		put := commands[0].(PutFlag) // a promotion stops no launch
		if put.Cuts != "" || put.Ends != "" {
			v.Cuts = append(v.Cuts, verdict.Cut{Flag: key, Cuts: put.Cuts, Ends: put.Ends})
		}
		code := findingConflict
		if source, _ := p.source.item(model.ObjectFlag, key); err == nil && source.Revision > promotedAt {
			edit.PutFlag = put
			code, err = findingOverridden, p.state.newFlagEdit(p.target, edit).checkSourceIsServed(source.Flag())
		}
		if err != nil && len(v.Findings) < maxFindings {
			v.Findings = append(v.Findings, verdict.Finding{Severity: SeverityWarning, Code: code, Key: key,
				Kind:    string(ifElse(written.Kind == evaluator.KindConfig, ItemConfig, ItemFlag)),
				Message: fmt.Sprintf("%s stays overridden in %s, because %s", key, p.target.key, hiddenEditText(err))})
		}
	}
}

// checkSourceIsServed returns an error if a schedule serves more than a value that both environments have stored. The source may have left
// that value and returned to it since the last promotion. That is not an edit, because testers toggle flags in the source.
func (fe flagEdit) checkSourceIsServed(source *evaluator.Flag) error {
	servesMore := func(x model.Override) bool { return fe.servesMoreUnder(x) || keepsEnabled(x) && !fe.agreesWith(x) }
	for _, x := range selectOverrides(fe.overrides, servesMore) {
		if !fe.sets(x) && !differsUnder(x, source, fe.Flag) && !fe.isDormant(x) {
			return fe.scheduleError(x, fmt.Sprintf("schedule %s controls its %s", x.Schedule.ID, rolloutTargetMessage(x.Controls).Current))
		}
	}
	return nil
}

// selects reports whether the promotion includes a flag that both environments have, even if it is equal in them.
func (p *promotionPlan) selects(key string) bool {
	source, exists := p.source.item(model.ObjectFlag, key)
	target, _ := p.target.item(model.ObjectFlag, key)
	switch scope := p.promotion.Scope; {
	case !exists || isArchived(model.ObjectFlag, source) || !sameKindAndValueType(source.Record, target.Record):
		return false
	case len(scope) > 0 && !scope.Matches(key, target.Flag().Owner):
		return false
	}
	return p.promotion.Type == PromotionFull || slices.Contains(p.promotion.namedKeys(), key) ||
		slices.ContainsFunc(p.promotion.patterns(), func(pattern string) bool { return model.MatchKey(pattern, key) })
}
