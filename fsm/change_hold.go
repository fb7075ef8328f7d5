package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file holds and resumes change requests and promotions. See "Stops and holds" in DESIGN.md.

// changeActionResume is the event of ResumeChange.
const changeActionResume ChangeAction = "resume"

const verbResumeChange = "change.resume"

// IsHeld reports whether a stop holds the request, and it has not been resumed.
func (c *Change) IsHeld() bool { return c.Hold.AwaitsResume() }

// WasResumedAt reports whether the write at a revision has ended the hold of the request.
func (c *Change) WasResumedAt(revision uint64) bool {
	return slices.ContainsFunc(c.Events, func(e ChangeEvent) bool { return e.Revision == revision && e.Action == changeActionResume })
}

// staysHeld reports whether the request is held, and no action on it can end that.
func (s *State) staysHeld(c *Change) bool {
	if s.version < stateversion.LastingHolds {
		return false // the hold ends once the request has its approvals again
	}
	return c.IsHeld()
}

// isPlan reports whether a request or promotion can run without its author writing or validating it first.
func (s *State) isPlan(c *Change) bool {
	if s.version < stateversion.LastingHolds {
		return c.isPlanned()
	}
	switch {
	case !c.Open(), c.Kind == ChangeReview:
		return false
	case c.Status == ChangeDraft, c.Status == ChangeInvalid: // its validation will see the stop
		return false
	}
	return true
}

// mayBeHeld reports whether a request or promotion is a plan that does more than kill and disable flags.
func (s *State) mayBeHeld(c *Change) bool { return s.isPlan(c) && !onlySwitchesOff(c.Commands()) }

func onlySwitchesOff(commands []Command) bool {
	return len(commands) > 0 &&
		!slices.ContainsFunc(commands, func(c Command) bool { return c.Verb() != verbKill && c.Verb() != verbDisable })
}

// holdChange holds a request or promotion. It keeps its approvals, and its scheduled time becomes its start time. stop is the revision of
// the cause.
func (d *draft) holdChange(old *Change, stop uint64, reason string) {
	if d.state.version < stateversion.LastingHolds {
		d.holdByClearingApprovals(old, stop, reason)
		return
	}
	if old.IsHeld() && old.Hold.Stop >= stop { // one stop can reach a request through several flags
		return
	}
	c := *d.state.WithRequiredApprovals(d.env, old)
	c.Hold = d.newChangeHold(old, stop, reason)
	if c.Status == ChangeScheduled {
		c.Status = ChangeApproved
		c.unschedule(max(c.StartAt, c.NotBefore))
		if c.Kind == ChangePromotion { // only a scheduled promotion has one
			c.Footprint = nil
		}
	}
	ct := d.sideTransition(old, &c)
	ct.action, ct.reason = changeActionHold, reason
	ct.commitSideEffect()
	d.otherDataChanged = true
}

func (d *draft) newChangeHold(c *Change, stop uint64, reason string) *model.PlanHold {
	h := model.PlanHold{Stop: stop, Reason: reason, DueAt: c.StartTime()}.WithNextReminder(d.state.now)
	if c.Hold != nil { // an earlier stop has already unscheduled it
		h.Kills = c.Hold.Kills
	}
	for _, command := range c.Commands() {
		if kill, ok := command.(Kill); ok && c.Status == ChangeScheduled {
			h.Kills, h.RemindAt = append(h.Kills, kill.Key), cmp.Or(h.RemindAt, h.DueAt) // the reminder runs them, even if it is late
		}
	}
	return h
}

// inheritHold holds a new request from flag files if the one that it supersedes is held. The files still have the held edit, so any
// unrelated commit would otherwise end the hold.
func (ct *changeTransition) inheritHold() error {
	d, c := ct.draft, ct.change
	if d.state.version < stateversion.LastingHolds {
		return nil
	}
	for _, old := range d.env.OpenChanges() {
		switch {
		case !c.supersedes(old):
		case c.reducesExposureUnder(d.state.version, d.env): // nothing may delay a stop
			return nil
		case !d.inFork && d.state.awaitsStopVerdict(d.before, old):
			return pendingStopsError(ct.command)
		case old.IsHeld():
			c.Hold = d.newChangeHold(c, old.Hold.Stop, old.Hold.Reason)
		}
	}
	return nil
}

// supersedes reports whether a new request takes the place of an open one, as the requests of one pipeline do.
func (c *Change) supersedes(old *Change) bool {
	return c.Files && old.Files && old.Title == c.Title && model.SameApprover(old.Author, c.Author)
}

// heldError rejects the apply of a held request.
func (ct *changeTransition) heldError() error {
	return withResumeCommand(ct.draft.env, ct.change.ID, ct.newError(model.KindState, "it is held, because %s", ct.change.Hold.Reason))
}

// moveHoldToStartTime moves the reminders of a held request to the start time that an action has set.
func (ct *changeTransition) moveHoldToStartTime() {
	c := ct.change
	if !ct.draft.state.staysHeld(c) || c.StartAt == c.Hold.DueAt {
		return
	}
	if len(c.Hold.Kills) > 0 && c.StartAt < c.Hold.DueAt { // the kills run at DueAt, and an earlier time is not approved
		return
	}
	hold := *c.Hold
	hold.DueAt = c.StartAt
	c.Hold = hold.WithNextReminder(ct.draft.state.now)
}

// storePlanChoice stores whether the request keeps the plans of its flags. No other action may choose that, because no approver would see
// the choice.
func (ct *changeTransition) storePlanChoice() {
	isChosen := ct.draft.proposal.KeepsPlans
	switch ct.action {
	case ChangeActionOpen, ChangeActionEdit: // the choice was made for the earlier content
		ct.change.KeepsPlans = isChosen
	case ChangeActionApprove:
		if isChosen && !ct.change.KeepsPlans {
			ct.change.KeepsPlans, ct.noop = true, false
		}
	}
}

// ResumeChange ends the hold of a change request or promotion. If that has its approvals and its start time lies ahead, it is scheduled
// again. The command counts as an edit of the environment, so a protected environment accepts it only in another request.
type ResumeChange struct {
	model.Scope
	ID   string `json:"id"`
	Stop uint64 `json:"stop"` // revision of the newest stop that the author has seen

	// RunsIfOverdue also schedules the request if its start time has passed, so that it runs at once, in the order of the planned times.
	RunsIfOverdue bool `json:"runsIfOverdue,omitzero"`
}

var resumeChangeDescriptor = commandDescriptor{
	number:           161,
	editsEnvironment: true,
	decode:           decode[ResumeChange],
	permissions:      verbPermissions{verbResumeChange: {Role: model.RoleEditor, Reach: model.ReachEnvironment}},
}

// Verb returns the name of the command in audit events and permissions.
func (ResumeChange) Verb() string { return verbResumeChange }

func (ResumeChange) descriptor() *commandDescriptor     { return &resumeChangeDescriptor }
func (c ResumeChange) target() model.Target             { return c.Target(model.ObjectChange, c.ID) }
func (c ResumeChange) check() evaluator.Problems        { return checkKey("/id", c.ID) }
func (c ResumeChange) scopedTo(s model.Scope) batchable { c.Scope = s; return c }

func (c ResumeChange) apply(d *draft) error {
	old, exists := d.env.Change(c.ID)
	if !exists {
		return notFoundError(c, "change request not found; list the open requests to see their IDs")
	}
	ct := d.sideTransition(old, new(*d.state.WithRequiredApprovals(d.env, old)))
	ct.command, ct.action, ct.reason = c, changeActionResume, d.proposal.Comment
	ct.draft.approverNames = d.approverNames
	switch {
	case !old.Open():
		return ct.newError(model.KindState, "it has ended, so it cannot be resumed")
	case !d.inFork && d.state.awaitsStopVerdict(d.before, old):
		return pendingStopsError(c)
	case !old.IsHeld():
		return nil
	case old.Hold.Stop > c.Stop:
		return ct.newError(model.KindConflict, "it was held again, because %s; resume it again", old.Hold.Reason)
	}
	if err := ct.checkDirectActor(); err != nil {
		return err
	}
	ct.change.Hold = new(*old.Hold)
	ct.change.Hold.IsResumed = true
	if ct.change.Status == ChangeApproved {
		ct.markApproved()
		if c.RunsIfOverdue && ct.mayRunOverdue() {
			ct.setScheduled(ct.change.StartAt)
		}
	}
	ct.commit()
	d.otherDataChanged = true
	return nil
}

// mayRunOverdue reports whether a resumed request can be scheduled for a start time that has passed.
func (ct *changeTransition) mayRunOverdue() bool {
	if ct.change.StartAt == 0 || !ct.mayStartByItself() {
		return false
	}
	// A due request that lacks a valid approval fails permanently, and no time is left to renew one.
	return cmp.Or(ct.checkAuthorPermission(), ct.checkApprovalCount()) == nil
}

// resumesDirectWrite reports whether a command resumes a request whose content the policy accepts as a direct write.
func (d policyDraft) resumesDirectWrite(c Command) bool {
	resume, isResume := c.(ResumeChange)
	if !isResume {
		return false
	}
	held, exists := d.env.Change(resume.ID)
	if !exists || !held.Direct || held.resumesAnother() {
		return false
	}
	return d.state.checkDirectWrite(d.env, held.Commands()) == nil
}

// resumesAnother reports whether the request has a ResumeChange. Such references can form a cycle, so no check follows two of them.
func (c *Change) resumesAnother() bool {
	return slices.ContainsFunc(c.Commands(), func(inner Command) bool { return inner.Verb() == verbResumeChange })
}

// addResumed adds the items of a request that is resumed, so that the resume needs the same scopes as the request.
func (l *scopeSubjectList) addResumed(id string) {
	held, exists := l.env.Change(id)
	if !exists || l.state == nil { // a list without a state has only the written items, and a resume writes none
		return
	}
	if held.resumesAnother() {
		l.list = append(l.list, scopeSubject{kind: model.ObjectEnvironment, key: l.env.key}) // which is in no scope
		return
	}
	ct := &changeTransition{draft: &draft{state: l.state, before: l.env, env: l.env}, change: held}
	l.list = append(l.list, ct.scopeSubjects()...)
}

// isPlannedEnd reports whether a request was planned as the end of the kill or disable that another request has applied at a revision.
// That stop is then a part of the plan. Any other stop is news to the plan's author and approvers.
func (e *Environment) isPlannedEnd(stateVersion int, end *Change, flag string, revision uint64) bool {
	if stateVersion < stateversion.PlannedEnds {
		return false
	}
	origin := e.AppliedAt(revision)
	if origin == nil || end.StartTime() == 0 {
		return false
	}
	start, _ := e.Change(origin.ChangeID) // AppliedAt has found it
	if start.Base >= end.Created {        // the start was written later, so the end was not made for it
		return false
	}
	wasForecast := start.StartAt != 0
	if !wasForecast && !model.SameApprover(start.Author, end.Author) {
		return false
	}
	return start.hasCommand(verbKill, flag) && end.hasCommand(verbUnkill, flag) ||
		start.hasCommand(verbDisable, flag) && end.hasCommand(verbEnable, flag)
}

// hasCommand reports whether the request has a command with a verb for a flag.
func (c *Change) hasCommand(verb, flag string) bool {
	return slices.ContainsFunc(c.Commands(), func(inner Command) bool { return inner.Verb() == verb && inner.target().Key == flag })
}
