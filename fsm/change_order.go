package fsm

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file lets the scheduled requests for one flag or segment apply in order, and finds the conflicts that are certain before their time.

// precedes reports whether a request can still be applied after an item edit, because the draft applies an earlier scheduled request.
// For a segment, both must only add or remove keys.
func (d *draft) precedes(c *Change, t relatedEdit) bool {
	if d.dueChange == nil || c.Kind != ChangeEdit || c.StartTime() < d.dueChange.NotBefore || t.after == nil {
		return false
	}
	return !slices.ContainsFunc(c.Commands(), func(inner Command) bool {
		if inner.target().Object != t.kind || inner.target().Key != t.key {
			return false
		}
		switch inner := inner.(type) {
		case EditMembers:
			_, onlyKeys := t.changedKeys()
			return !onlyKeys
		case PutFlag:
			return t.fields().isOverlookedBy(inner.Flag)
		case Restore, Revert:
			return true
		}
		return t.kind != model.ObjectFlag
	})
}

// editedFields is a flag before and after an edit, as [flagrule.Fields] divides it.
type editedFields struct {
	before        *evaluator.Flag
	previous, now map[string]string
}

func (ie *itemEdit) editedFields() editedFields {
	before := ie.before.Flag()
	return editedFields{before, flagrule.Fields(before), flagrule.Fields(ie.flagDefinition())}
}

// isOverlookedBy reports whether storing a whole flag would undo a part of the edit as a side effect. A flag that has no change of its
// own, because each field is as before or after the edit, undoes that part on purpose.
func (f editedFields) isOverlookedBy(flag *evaluator.Flag) bool {
	own, previous, now := flagrule.Fields(flag.WithRanges(f.before)), f.previous, f.now
	var hasOwnChange, undoes bool
	for _, fields := range []map[string]string{own, previous, now} {
		for name := range fields {
			hasOwnChange = hasOwnChange || own[name] != previous[name] && own[name] != now[name]
			undoes = undoes || own[name] == previous[name] && own[name] != now[name]
		}
	}
	return hasOwnChange && undoes
}

// maxEarlierChanges limits the requests that checkEarlierChanges tries.
const maxEarlierChanges = 50

// earlierChanges returns the scheduled requests and promotions that run before c if c runs at a time, and that write what c writes or
// uses, or use what c writes. They are in the order in which they run: at one time, ends come first.
func (e *Environment) earlierChanges(c *Change, at int64, isEnd func(*Change, *Environment) bool) []*Change {
	rank := func(x *Change) int { return ifElse(isEnd(x, e), 0, 1) }
	compare := func(a, b *Change, timeOfB int64) int {
		if a.NotBefore != timeOfB {
			return cmp.Compare(a.NotBefore, timeOfB)
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Created, b.Created))
	}
	earlier := slices.DeleteFunc(e.changesConcerning(c.Footprint.nodes()...), func(other *Change) bool {
		isOwnNode := func(node string) bool { return hasNode(c.Footprint.Writes, node) || hasNode(c.Footprint.Uses, node) }
		isOwnWrite := func(node string) bool { return hasNode(c.Footprint.Writes, node) }
		return other.ID == c.ID || other.Status != ChangeScheduled || other.Oversized() ||
			compare(other, c, at) > 0 ||
			!slices.ContainsFunc(other.Footprint.Writes, isOwnNode) && !slices.ContainsFunc(other.Footprint.Uses, isOwnWrite)
	})
	slices.SortFunc(earlier, func(a, b *Change) int { return compare(a, b, b.NotBefore) })
	return earlier
}

// forecastRules are the rules with which checkEarlierChanges runs the earlier requests. They are a parameter because Apply must not reach
// those of the leader.
type forecastRules struct {
	merged func(*State, *Environment, *Change) *Change
	isEnd  func(*Change, *Environment) bool
}

// rulesWithoutVerdict returns the rules for a log entry that has no verdict of the leader.
func rulesWithoutVerdict(stateVersion int) forecastRules {
	return forecastRules{
		merged: func(_ *State, _ *Environment, c *Change) *Change { return c },
		isEnd: func(c *Change, e *Environment) bool {
			if stateVersion < stateversion.MitigationStops {
				return false
			}
			return c.reducesExposureUnder(stateVersion, e)
		},
	}
}

// checkEarlierChanges returns an error if the request is certain to fail at a time, because of what is scheduled before it. It applies the
// earlier requests to a copy of the state. The request must have no conflict yet.
func (ct *changeTransition) checkEarlierChanges(at int64, rules forecastRules) error {
	s, e, c := ct.draft.state, ct.draft.before, *ct.change
	if s.version < stateversion.OrderedChanges {
		return nil
	}
	if c.Footprint == nil || c.Oversized() {
		return nil
	}
	if err := ct.checkPermanentSchedules(at, rules.merged(s, e, &c)); err != nil {
		return err
	}
	earlier := e.earlierChanges(&c, at, rules.isEnd)
	if len(earlier) == 0 || len(earlier) > maxEarlierChanges {
		return nil
	}
	work := *s
	work.indexOwner, c.merge = nil, nil
	work.detachForTrial(ct.command.target())
	e, _ = work.Environment(e.tenant, e.key) // a private copy
	stored, _ := e.Change(c.ID)
	c.Status, c.NotBefore = ChangeScheduled, at
	storeChange(&work, e, stored, &c)
	for i, other := range earlier {
		if current, ok := e.Change(other.ID); ok && current.Status == ChangeScheduled { // the requests before it may have changed it
			work.runDueChange(e, rules.merged(&work, e, current))
		} else {
			work.runDueChange(e, other)
		}
		e, _ = work.Environment(e.tenant, e.key)
		own, _ := e.Change(c.ID)
		own = rules.merged(&work, e, own)
		var reason messageText
		switch found := e.conflicts(work.version, own); {
		case work.stoppedByFailure(e, own, other):
			reason = textf("will fail; cancel or repair that request first")
		case own.Status != ChangeScheduled || work.Stale(e, own):
			reason = lostApprovalsText(s.version, &c, other)
		case own.Footprint.FailedBefore != "" && len(found) > 0:
			reason = textf("will fail; cancel or repair that request first")
		case len(found) > 0:
			reason = textf(
				"writes %s %q too, and this request would overwrite that; put both edits into one request and cancel the other, or edit this request after that time",
				own.Commands()[found[0].command].target().Object,
				own.Commands()[found[0].command].target().Key,
			)
		case i == len(earlier)-1:
			if rejection, ok := errors.AsType[*model.Error](work.trialTransition(e, own, ct.actor(), at).tryContent()); ok {
				reason = textf("leaves it invalid: %s", causeText(rejection))
			}
		}
		if reason != (messageText{}) {
			return ct.newError(model.KindConflict, "%s %s (%q) runs first, at %s, and %s", other.displayName(), other.ID, other.Title,
				timeText(other.NotBefore), reason)
		}
	}
	return nil
}

// lostApprovalsText says that an earlier request or promotion makes c lose its approvals, and names the remedy.
func lostApprovalsText(version int, c, earlier *Change) messageText {
	if version >= stateversion.MergedEdits {
		if c.Kind == ChangePromotion || earlier.Kind == ChangePromotion { // a promotion cannot be edited
			return textf("changes its effect, so its approvals would be lost; either run hoist %s cancel %s, "+
				"or cancel this %s and create it again after that time; both can require a new approval",
				earlier.displayName(), earlier.ID, c.displayName())
		}
	}
	return textf("changes its effect, so its approvals would be lost; put both writes into one request")
}

func (l *changeList) hasFailed(id string) bool {
	c, ok := l.Change(id)
	return ok && c.Status == ChangeFailed
}

// checkPermanentSchedules returns an error if a permanent schedule writes a flag of the request before a time.
func (ct *changeTransition) checkPermanentSchedules(at int64, c *Change) error {
	e := ct.draft.before
	for _, node := range c.Footprint.Writes {
		key, isFlag := flagKey(node)
		for _, x := range e.Overrides(key) {
			if !isFlag || x.Schedule == nil || !x.Schedule.Permanent || x.Done() || x.Schedule.Start > model.Instant(at) {
				continue
			}
			if !e.RunsSchedule(x) && c.merge == nil { // an expiry conflicts only with an edit of its key, which takes a merge to find
				continue
			}
			if c.Kind == ChangePromotion ||
				!e.commandsReduceExposure(ct.draft.state.version, c.Commands()) &&
					(c.merge == nil || c.merge.conflictsWithSchedule(x.Schedule)) {
				return ct.newError(model.KindConflict, "the permanent schedule %s writes flag %q first, at %s; delete that schedule, "+
					"or make this request after it has run", x.Schedule.ID, key, x.Schedule.Start)
			}
		}
	}
	return nil
}

// runDueChange applies a scheduled request to a private state, at its time, as the controller would. Its values count as valid, as they
// were when it was written, and it does not wait for a verdict on possible stops.
func (s *State) runDueChange(e *Environment, c *Change) {
	if e.HasPendingStops() {
		e = e.clone()
		e.possibleStops = &pmap.Map[[]possibleStop]{}
		s.replaceEnvironment(e)
	}
	s.index, s.now = s.index+1, max(s.now, c.NotBefore)
	s.freezeTable().endExpired()
	due := TransitionChange{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, ID: c.ID, Action: ChangeActionDue}
	p := &Proposal{Actor: model.Actor{Kind: model.ActorSystem}, At: s.now}
	if s.version >= stateversion.MergedEdits {
		p.Verdict = s.verdictOn(c)
	}
	if values, repeat := unvalidatedValues(s.executeCommand(p, due).Err); repeat {
		p.valueVerdict = &valueVerdict{digest: digestOfValues(values)}
		s.executeCommand(p, due)
	}
}

func timeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// stoppedByFailure reports whether the failure of an earlier request has stopped a request, or may hold it.
func (s *State) stoppedByFailure(e *Environment, own, earlier *Change) bool {
	if s.version < stateversion.MitigationStops {
		return false
	}
	isStopped := func(node string) bool {
		key, _ := flagKey(node)
		return slices.ContainsFunc(e.stopsOf(key), func(stop possibleStop) bool { return stop.Request == earlier.ID })
	}
	return e.hasFailed(earlier.ID) &&
		(own.Status != ChangeScheduled || slices.ContainsFunc(own.Footprint.Writes, isStopped) && !own.reducesExposureUnder(s.version, e))
}
