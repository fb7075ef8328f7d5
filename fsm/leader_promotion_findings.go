package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// This file explains the merge of a promotion to its author and its approvers. Apply must never reach it.

// The codes of the findings of a merge.
const (
	findingKept       = "kept"
	findingConflict   = "conflict"
	findingOverridden = "overridden"
	findingReverted   = "reverted"
	findingUnchanged  = "nothing-to-promote"
	findingTooLarge   = "too-large"
)

// LeavesOut reports whether a finding with a code names a change of the source that its promotion does not carry.
func LeavesOut(code string) bool { return code == findingConflict || code == findingReverted }

// mergeFindings returns a finding for each result, the most severe first, as far as they fit. p must have the merge.
func (p *promotionPlan) mergeFindings(results []stepMerge) (findings []verdict.Finding) {
	severities, size := map[string]string{}, 0
	for _, result := range results {
		severities[result.node()] = p.severityOf(result)
	}
	rank := func(result stepMerge) int {
		return slices.Index([]string{SeverityError, SeverityWarning, SeverityInfo}, severities[result.node()])
	}
	for i, result := range slices.SortedStableFunc(slices.Values(results), func(a, b stepMerge) int { return rank(a) - rank(b) }) {
		s := result.step
		f := verdict.Finding{Severity: severities[result.node()], Code: result.code, Kind: string(s.itemKind()), Key: s.key}
		f.Message = result.reason()
		switch {
		case f.Severity == SeverityError && f.Code == findingKept:
			f.Code, f.Message = findingUnchanged, f.Message+fmt.Sprintf(
				"; %s has no change to promote. Change it in %s, or use --force for an equal copy",
				p.source.key,
				p.target.key,
			)
		case result.isUnchosen: // its reason has the remedy
		case result.hasNoBase:
			f.Message += fmt.Sprintf("; make these values equal in %s and %s, and promote again", p.source.key, p.target.key)
		case f.Code != findingKept && s.change != ChangeRemoved:
			f.Message += fmt.Sprintf("; make the change in %s, and promote again", p.target.key)
		}
		if size += len(mustEncode(f)); size > maxMergeFindingsBytes {
			return append(findings, verdict.Finding{Severity: f.Severity, Code: f.Code,
				Message: fmt.Sprintf("%d more items are not simply copied; hoist promotion diff lists them", len(results)-i)})
		}
		findings = append(findings, f)
	}
	return findings
}

// severityOf returns an error for a flag that the author has named in vain. A disable always runs.
func (p *promotionPlan) severityOf(result stepMerge) string {
	s := result.step
	isNamedInVain := s.kind == model.ObjectFlag && result.definition == nil && slices.Contains(p.promotion.namedKeys(), s.key)
	switch {
	case result.code != findingKept:
		return ifElse(isNamedInVain, SeverityError, SeverityWarning)
	case isNamedInVain && !p.writesSegmentOf(s.source):
		return SeverityError
	}
	return SeverityInfo
}

// writesSegmentOf reports whether the promotion writes a segment that an item of the source uses, at any depth.
func (p *promotionPlan) writesSegmentOf(it *item) (writes bool) {
	p.addSegments(it, func(kind model.ObjectKind, key string) {
		_, isPromoted := slices.BinarySearchFunc(p.steps, promotionStep{kind: kind, key: key}, promotionStep.compare)
		writes = writes || isPromoted
	})
	return writes
}

func nodeText(node string) string { return strings.Replace(node, "/", " ", 1) }

func (s *promotionStep) name() string { return string(s.itemKind()) + " " + s.key }

func (pm promotionMerger) describeOwnItem(s promotionStep) string {
	return fmt.Sprintf("%s stays, because only %s has it", s.name(), pm.target.key)
}

func (pm promotionMerger) describeOwnSegment(s promotionStep) string {
	return fmt.Sprintf("%s stays as it is in %s, because no earlier promotion shows what %s has changed; --replace-segment copies it",
		s.name(), pm.target.key, pm.source.key)
}

func (pm promotionMerger) describeUsed(s promotionStep, user string) string {
	return fmt.Sprintf("%s is not removed, because %s uses it in %s", s.name(), nodeText(user), pm.target.key)
}

func (pm promotionMerger) describeInvalid(s promotionStep, problem string) string {
	return fmt.Sprintf("%s is left out, because it would be invalid with the edits in %s: %s", s.name(), pm.target.key, problem)
}

func (pm promotionMerger) describeKept(s promotionStep, h itemHistory, kept []drift.Write) string {
	if h.current == nil {
		return fmt.Sprintf("%s stays deleted in %s", s.name(), pm.target.key)
	}
	return fmt.Sprintf("%s keeps its own values in %s%s", s.name(), pm.target.key, describeWrites(kept))
}

func (pm promotionMerger) describeConflict(s promotionStep, conflicts []drift.Write, isDisabled bool) string {
	return fmt.Sprintf("%s is %s, because %s has its own values%s", s.name(), ifElse(isDisabled, "only disabled", "left out"),
		pm.target.key, describeWrites(conflicts))
}

func (pm promotionMerger) describeRevert(s promotionStep, reverts []drift.Write) string {
	return fmt.Sprintf("%s is left out, because its promotion was reverted in %s%s", s.name(), pm.target.key, describeWrites(reverts))
}

// describeKeptValues names the writes that a merge has combined with an edit.
func describeKeptValues(kept []drift.Write) string {
	if len(kept) > 0 && kept[0].RolloutTarget != "" { // see keepAutomaticWrites, whose writes have neither values nor authors
		return fmt.Sprintf("the kept result of a rollout, an experiment or a schedule (%s: %s)", kept[0].RolloutTarget, kept[0].Serve)
	}
	return "the values that are kept" + describeWrites(kept)
}

// describeWrites lists the first writes with their stored values, after a colon. It returns "" if there are none.
func describeWrites(writes []drift.Write) string {
	const maxListed, maxTextBytes = 3, 200
	var texts []string
	for _, w := range writes[:min(len(writes), maxListed)] {
		var values []string
		for _, v := range w.Values[:min(len(w.Values), maxListed)] {
			values = append(values, truncateText(describeValue(v), maxTextBytes))
		}
		if len(w.Values) > maxListed {
			values = append(values, fmt.Sprintf("and %d more", len(w.Values)-maxListed))
		}
		author := "by " + cmp.Or(w.Authors[0].Email, w.Authors[0].ID, w.Authors[0].Owner, "hoist")
		if w.Reason != "" {
			author += fmt.Sprintf(": %q", truncateText(w.Reason, maxTextBytes))
		}
		texts = append(texts, fmt.Sprintf("%s (%s)", cmp.Or(strings.Join(values, ", "), "the whole item"), author))
	}
	if len(writes) > maxListed {
		texts = append(texts, fmt.Sprintf("and %d earlier edits", len(writes)-maxListed))
	}
	if len(texts) == 0 {
		return ""
	}
	return ": " + strings.Join(texts, "; ")
}

// describeValue names a part with its stored value, unless that is a structure other than a result.
func describeValue(v drift.Value) string {
	var serve evaluator.Serve
	isResult := v.Path == merge.PathDefault || strings.HasSuffix(v.Path, "/then")
	switch {
	case v.Path == merge.PathEnabled:
		return ifElse(v.Before == "true", "it is enabled", "it is disabled")
	case v.Before == "":
		return v.Label + " is absent"
	case isResult && json.Unmarshal([]byte(v.Before), &serve) == nil:
		return v.Label + " is " + describeServe(serve)
	case strings.ContainsAny(v.Before[:1], "{["):
		return v.Label
	}
	return v.Label + " is " + v.Before
}

func describeServe(serve evaluator.Serve) string {
	if serve.Split == nil {
		return serve.Variant
	}
	const weightPerPercent = 1000
	var weights []string
	for _, w := range serve.Split.Weights {
		weights = append(weights, fmt.Sprintf("%s %g%%", cmp.Or(w.Variant, "next rule"), float64(w.Weight)/weightPerPercent))
	}
	return strings.Join(weights, " / ")
}
