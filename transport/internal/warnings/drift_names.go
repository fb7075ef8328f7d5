package warnings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// driftNamer names the writes behind drift with their authors, times and reasons.
type driftNamer struct {
	state   *fsm.State
	env     *fsm.Environment
	reasons map[uint64]string // of the retained audit events, by revision; filled on first use
}

// nodeText returns a node such as "flag/checkout" as "flag checkout".
func nodeText(node string) string { return strings.Replace(node, "/", " ", 1) }

// describeOverwrite describes a write that the files undo and the values that they replace, as a sentence and as a line of a list.
func (n *driftNamer) describeOverwrite(it drift.Item, w drift.Write) (string, *hoistv1.WarningGroup) {
	group := &hoistv1.WarningGroup{Line: n.describeAction(it, w), Emergency: n.isEmergency(w)}
	if w.Revision == 0 || w.MayBeEarlier {
		group.Footer = "older writes are beyond the item's history; to find them: hoist audit list"
	}
	if it.IsPruned {
		group.Heading = fmt.Sprintf("the files do not have %s, so it is pruned with these writes", nodeText(it.Node))
		return n.describeWrite(it, w) + "; the files do not have it, so it is pruned", group
	}
	values := describeUndoneValues(w)
	group.Heading = "the files overwrite these writes to " + nodeText(it.Node)
	group.Line += values
	return n.describeWrite(it, w) + "; the files overwrite it" + values, group
}

// describeUndoneValues returns the end of a sentence which states that the files undo a write.
func describeUndoneValues(w drift.Write) string {
	if w.PrecedingRule != "" {
		return fmt.Sprintf(" for users who match rule %s, which now precedes %s", w.PrecedingRule, listValues("", w, valueLabel))
	}
	return listValues(": ", w, describeValue)
}

// listValues returns a prefix and the values of a write, or "" if the write concerns its item as a whole.
func listValues(prefix string, w drift.Write, describe func(drift.Value) string) string {
	if len(w.Values) == 0 {
		return ""
	}
	values := make([]string, len(w.Values))
	for i, v := range w.Values {
		values[i] = describe(v)
	}
	return prefix + JoinFirst(values, maxListedDrift)
}

func valueLabel(v drift.Value) string { return v.Label }

func describeValue(v drift.Value) string {
	switch isObject := strings.HasPrefix(v.Before+v.After, "{"); {
	case isObject && v.Before == "":
		return v.Label + " is added"
	case isObject && v.After == "":
		return v.Label + " is removed"
	}
	return fmt.Sprintf("%s %s → %s", v.Label, partText(v.Before, v.After), partText(v.After, v.Before))
}

// partText shortens the JSON of a part for a message. other is the part on the other side of the change.
func partText(value, other string) string {
	if value == "" && other == "true" { // definitions omit the options that are false
		return "false"
	}
	if variant, ok := strings.CutPrefix(value, `{"variant":`); ok && !strings.Contains(variant, ",") {
		return strings.TrimSuffix(variant, "}")
	}
	if split := splitText(value); split != "" && split != splitText(other) {
		return split
	}
	if short := fmt.Sprintf("%.160s", value); short != value {
		return short + "…"
	}
	return cmp.Or(value, "(none)")
}

// splitText returns the JSON of a result as "(on 10%, off 90%)", or "" if it is not a split.
func splitText(value string) string {
	var serve evaluator.Serve
	if json.Unmarshal([]byte(value), &serve) != nil || serve.Split == nil {
		return ""
	}
	var weights []string
	for _, w := range serve.Split.Weights {
		weights = append(weights, cmp.Or(w.Variant, "next rule")+" "+sentence.PercentCell(sentence.PercentOfWeight(w.Weight)))
	}
	text := JoinFirst(weights, maxListedDrift)
	if serve.Split.By != "" {
		text += " by " + serve.Split.By
	}
	return "(" + text + ")"
}

// describeWrite returns a clause such as `flag pay was changed by olga at 2030-12-01T06:00:00Z ("double charges")`.
func (n *driftNamer) describeWrite(it drift.Item, w drift.Write) string {
	return nodeText(it.Node) + " was " + n.describeAction(it, w)
}

// describeAction returns the end of that clause, starting at "changed".
func (n *driftNamer) describeAction(it drift.Item, w drift.Write) string {
	action := "changed"
	switch {
	case w.ScheduleID != "":
		action = "given the schedule " + w.ScheduleID
	case w.IsUndo:
		action = "reverted"
	case w.Deletes:
		action = "deleted"
	case w.Creates:
		action = "created"
	}
	text := action + " by "
	if w.Revision == 0 {
		return text + "an earlier write, which hoist audit list shows"
	}
	writer, reason := n.writerAndReason(it, w)
	if text += writer + " at " + problem.TimeText(w.At); reason != "" {
		text += fmt.Sprintf(" (%.300q)", reason)
	}
	if w.MayBeEarlier {
		text += ", or by an earlier write that its history no longer has"
	}
	return text
}

func (n *driftNamer) writerAndReason(it drift.Item, w drift.Write) (writer, reason string) {
	if w.Verb == "guard.revert" {
		for _, g := range n.env.Guards() {
			if g.EndRevision == w.Revision {
				return "a guard", fsm.Reword(g.Reason)
			}
		}
		return "a guard", ""
	}
	if _, key := it.Object(); w.IsAutomatic {
		writer, _ = n.automaticWriter(key, w)
		return writer, w.Reason
	}
	var names []string
	for _, a := range w.Authors {
		names = append(names, actorName(a))
	}
	writer = strings.Join(names, " and ")
	if n.isEmergency(w) {
		writer += " in an emergency change"
	} else if w.ChangeID != "" {
		if c, ok := n.env.Change(w.ChangeID); ok && c.Kind == fsm.ChangePromotion {
			writer += " in a promotion from " + c.Promotion.Source
		}
	}
	if w.Reason == "" {
		return writer, n.auditedReason(w.Revision)
	}
	return writer, w.Reason
}

func (n *driftNamer) isEmergency(w drift.Write) bool {
	review, ok := n.env.Opened(w.Revision)
	return ok && review.Kind == fsm.ChangeReview
}

func actorName(a model.Actor) string { return cmp.Or(a.Email, a.ID, a.Owner, "an unknown actor") }

// auditedReason returns the comment of a write whose versions do not store it, because the write is large or precedes state version 8.
func (n *driftNamer) auditedReason(revision uint64) string {
	if n.reasons == nil {
		n.reasons = map[uint64]string{}
		for _, event := range n.state.Audit(0, math.MaxInt) {
			n.reasons[event.Index] = cmp.Or(n.reasons[event.Index], event.Reason)
		}
	}
	return n.reasons[revision]
}

// automaticWriter names the experiment, rollout or schedule that wrote to a flag, and what it did.
func (n *driftNamer) automaticWriter(flag string, w drift.Write) (writer, action string) {
	if w.EndsTarget {
		return "the end date of a target", "passed"
	}
	switch w.Verb {
	case fsm.TransitionExperiment{Action: model.ExperimentShip}.Verb():
		// Archiving moves an experiment's revision, so the match is the one that ran last before the write.
		writer, startedAt := "an experiment", int64(0)
		for _, x := range n.env.Experiments() {
			isWinner := x.Winner != "" && (w.RolloutTarget == "" || x.Controls == w.RolloutTarget && x.Winner == w.Serve)
			if x.Flag == flag && isWinner && x.StartedAt <= w.At && x.StartedAt > startedAt {
				writer, startedAt = "experiment "+x.Key, x.StartedAt
			}
		}
		return writer, "was shipped"
	case fsm.AdvanceSchedule{}.Verb():
		return "a schedule", "wrote it"
	}
	action = "completed"
	if w.Verb == (fsm.TransitionRollout{Action: model.RolloutActionAbort}).Verb() {
		action = "ended there"
	}
	for _, r := range n.env.Rollouts() {
		if r.Flag == flag && r.Revision == w.Revision {
			return "rollout " + r.ID, action
		}
	}
	return "a rollout", action
}
