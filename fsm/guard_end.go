package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/internal/stateversion"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	verbEndGuard     = "guard.end"
	verbCancelGuard  = "guard.cancel"
	eventGuardFail   = "guard.fail"            // a metric has failed, and the guard waits for later ones
	eventGuardExcuse = "guard.already-failing" // a metric that was already failing has failed again
	eventGuardWorsen = "guard.worsened"        // such a metric is clearly worse than before the write
	auditGuardRevert = "guard.revert"          // also in the versions and audit events of restored items
)

// EndGuard ends a running guard. The controller sends it without a result: apply derives the result from the stored measurements, and
// reverts a failed write in the same entry. With Cancel, an operator ends the guard and keeps the write.
type EndGuard struct {
	model.Scope
	ID     string `json:"id"`
	Cancel bool   `json:"cancel,omitzero"`
}

var endGuardDescriptor = commandDescriptor{number: 75, decode: decode[EndGuard], permissions: verbPermissions{
	verbEndGuard:    {Reach: model.ReachSystem},
	verbCancelGuard: {Role: model.RoleEditor, Reach: model.ReachEnvironment},
}}

// Verb returns the name of the command in audit events and permissions.
func (end EndGuard) Verb() string { return ifElse(end.Cancel, verbCancelGuard, verbEndGuard) }

func (EndGuard) descriptor() *commandDescriptor { return &endGuardDescriptor }
func (EndGuard) minStateVersion() int           { return stateversion.Guards }
func (end EndGuard) target() model.Target       { return end.Target(model.ObjectGuard, end.ID) }
func (end EndGuard) check() evaluator.Problems  { return checkKey("/id", end.ID) }
func (end EndGuard) apply(d *draft) error       { return d.guards().end(end) }

func (d guardDraft) end(c EndGuard) error {
	old, ok := d.env.guards.get(c.ID)
	if !ok {
		return notFoundError(c, "guard not found; hoist guard list shows the IDs")
	}
	stateError := &model.Error{Kind: model.KindState, Op: c.Verb(), Target: c.target().String(), State: string(old.Status)}
	var g *model.Guard
	switch {
	case c.Cancel && old.Status == model.GuardCancelled:
		return nil
	case old.Status != model.GuardRunning:
		return withDetail(stateError, textf("the guard has already ended as %s", old.Status))
	case c.Cancel:
		g = old.Cancelled(d.proposal.Comment)
	case d.proposal.ControllerTerm == 0:
		return withDetail(&model.Error{Kind: model.KindInvalid, Op: c.Verb(), Target: c.target().String()},
			"the end of a guard must include the controller's term")
	case !d.env.GuardCanEnd(c.ID, d.state.now):
		return withDetail(stateError, "the guard has no result yet")
	case old.StartVersion >= stateversion.Undo && d.env.isUndone(old):
		g = old.Cancelled(recordf("the write was already undone"))
		g.Undone = true
	default:
		g = d.env.concludeGuard(old)
	}
	return d.storeResult(c, old, g)
}

// storeResult replaces a running guard with its result g, and reverts its write if g has that status.
func (d guardDraft) storeResult(c EndGuard, old *storedGuard, g *model.Guard) error {
	if g.Status == model.GuardReverted {
		// The dry run includes the validation of references and overrides, so the guard ends even if the revert is impossible.
		if _, err := d.dryRun(func(t *draft) error { return t.guards().revert(c, old) }); err != nil {
			g.Status, g.Conflict = model.GuardConflict, conflictText(err)
		} else if err := d.revert(c, old); err != nil {
			return err
		} else {
			d.markPromotionRolledBack(c, g)
		}
	}
	d.storeEnded(old, g, old.undo)
	return nil
}

// storeEnded stores and announces the result of a guard. An unverified write keeps what it needs to be measured again.
func (d guardDraft) storeEnded(old *storedGuard, g *model.Guard, undo *guardUndo) {
	g.Ended, g.EndRevision = d.state.now, d.state.index
	if !g.Settled() && d.state.version >= stateversion.UnverifiedWrites {
		g.Written, g.Retained = g.Definitions, g.Unverified() && g.StartVersion >= stateversion.Undo
	}
	d.settleMarks(g)
	if !g.Retained {
		undo, g.Unmeasured = nil, nil
	}
	putGuard(d.state, d.env, old, &storedGuard{Guard: g, undo: undo})
	d.otherDataChanged = true
	d.auditAndNotify(d.env, g, guardEvents[g.Status].verb, g.Reason)
	if g.Retained {
		d.limitRetainedUndo()
	}
}

// concludeGuard returns the result of a decided guard. Healthy metrics under a kill that is still in effect are no evidence, and neither
// is a recovery while anything else masks the write.
func (e *Environment) concludeGuard(running *storedGuard) *model.Guard {
	g := running.Concluded()
	if g.Status != model.GuardPassed || g.StartVersion < stateversion.GuardMarks {
		return g
	}
	hadFailures := slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool { return !m.State.DryRun && m.State.Failed > 0 })
	if mask := e.maskOf(running, !hadFailures); mask != "" {
		g.Status, g.Reason = model.GuardInconclusive, recordf("users did not get the write at the end of the guard: %s", mask)
	} else if len(g.Unmeasured) > 0 {
		g.Status = model.GuardNotMeasured
		g.Reason = recordf("no metric failed, but users could not get all of the write: %s", unmeasuredReason(g))
	}
	return g
}

// GuardCanEnd reports whether a running guard has its result.
//
// A failed guard waits for later guards of the same objects until they have ended or were measured healthy. If they fail too, the writes
// are reverted newest first. Without the wait, the earlier guard would end in a conflict although a revert becomes possible a moment later.
func (l *guardList) GuardCanEnd(id string, now int64) bool {
	g, ok := l.guards.get(id)
	if !ok || g.Status != model.GuardRunning || !g.Decided(now) {
		return false
	}
	return !slices.ContainsFunc(l.awaitedBy(g), func(later *storedGuard) bool {
		return g.StartVersion < stateversion.GuardExposure || later.Failed > 0 || now < g.Failed+int64(later.NextResultWithin())
	})
}

// awaitedBy returns the later guards of the same objects that were not measured healthy since a running guard has failed.
func (l *guardList) awaitedBy(g *storedGuard) []*storedGuard {
	if g.Failed == 0 {
		return nil
	}
	later := l.guards.getAll(l.guards.openIDs[slices.Index(l.guards.openIDs, g.ID)+1:])
	return slices.DeleteFunc(later, func(other *storedGuard) bool { return other.HealthySince(g.Failed) || !g.undo.overlaps(other.undo) })
}

// GuardWait describes what a failed guard waits for, or returns "" if its end is imminent.
func (l *guardList) GuardWait(id string) string {
	g, ok := l.guards.get(id)
	if !ok || g.Status != model.GuardRunning || g.StartVersion < stateversion.GuardExposure {
		return ""
	}
	var longest *storedGuard
	for _, later := range l.awaitedBy(g) {
		if later.Failed == 0 && (longest == nil || later.NextResultWithin() > longest.NextResultWithin()) {
			longest = later
		}
	}
	if longest == nil {
		return ""
	}
	return recordf("%s; the revert waits up to %s for guard %s of a later write",
		g.Concluded().Reason, longest.NextResultWithin(), longest.ID)
}

// notifyWait reports the failure of a guard that cannot end yet.
func (d guardDraft) notifyWait(scope model.Scope, id string) {
	e, _ := d.state.Environment(scope.Tenant, scope.Environment)
	if g, ok := e.guards.get(id); ok && !e.isUndone(g) {
		if reason := e.GuardWait(id); reason != "" {
			d.auditAndNotify(e, g.Guard, eventGuardFail, reason)
		}
	}
}

// markPromotionRolledBack updates the promotion, if any, that a guard has reverted.
func (d guardDraft) markPromotionRolledBack(c Command, g *model.Guard) {
	old, ok := d.env.Change(g.Change)
	if !ok || old.Status != ChangeCompleted {
		return
	}
	next := *old
	next.Status, next.Undone = ChangeRolledBack, d.state.index
	(&changeTransition{
		draft:    d.draft,
		command:  c,
		previous: old,
		change:   &next,
		action:   ChangeActionRollback,
		reason:   recordf("guard %s: %s", g.ID, g.Reason),
	}).commit()
}

// guardEvents has the audit verb and the notification type with which a guard reaches each status.
var guardEvents = map[model.GuardStatus]struct{ verb, notice string }{
	model.GuardRunning:      {"guard.start", "guard.started"},
	model.GuardPassed:       {"guard.pass", "guard.passed"},
	model.GuardReverted:     {auditGuardRevert, "guard.reverted"},
	model.GuardConflict:     {"guard.conflict", "guard.conflict"},
	model.GuardNoData:       {"guard.no-data", "guard.no-data"},
	model.GuardInconclusive: {"guard.inconclusive", "guard.inconclusive"},
	model.GuardCancelled:    {verbCancelGuard, "guard.cancelled"},
	model.GuardNotMeasured:  {"guard.not-measured", "guard.not-measured"},
	model.GuardAccepted:     {verbAcceptGuard, "guard.accepted"},
}

// runningGuardEvents has the notification types of the audit verbs that leave a guard running.
var runningGuardEvents = map[string]string{
	eventGuardFail: "guard.failed", eventGuardExcuse: eventGuardExcuse, eventGuardWorsen: eventGuardWorsen,
	verbMeasureGuard: "guard.restarted",
}

// GuardNotificationKinds returns the types of the notifications about guards.
func GuardNotificationKinds() (kinds []string) {
	for _, status := range model.GuardStatuses() {
		kinds = append(kinds, guardEvents[status].notice)
	}
	return append(kinds, slices.Sorted(maps.Values(runningGuardEvents))...)
}

// auditAndNotify writes an audit event of a guard, and notifies the template's receivers.
func (d guardDraft) auditAndNotify(e *Environment, g *model.Guard, verb, reason string) {
	p := d.proposal
	row := model.Audit{
		Index:       d.state.index,
		At:          d.state.now,
		Actor:       p.Actor,
		RequestID:   p.RequestID,
		Correlation: p.Correlation,
		Tenant:      e.tenant,
		Environment: e.key,
		Verb:        verb,
		Target:      nodeName(model.ObjectGuard, g.ID),
		Reason:      reason,
	}
	d.state.audit.append(row)
	d.state.enqueueNotification(GuardNotification(g, &row), g.Notify)
}

// GuardNotification returns the notification for one of a guard's audit events.
func GuardNotification(g *model.Guard, row *model.Audit) Notification {
	status := model.GuardRunning // as of the event; the guard may have changed since
	for _, reached := range model.GuardStatuses() {
		if guardEvents[reached].verb == row.Verb {
			status = reached
		}
	}
	kind := cmp.Or(runningGuardEvents[row.Verb], guardEvents[status].notice)
	needsHuman := status == model.GuardConflict || status == model.GuardNoData || status == model.GuardInconclusive ||
		row.Verb == eventGuardWorsen
	data := struct {
		Guard      string            `json:"guard"`
		Status     model.GuardStatus `json:"status"`
		Write      uint64            `json:"writeRevision"`
		Author     string            `json:"author"`
		Change     string            `json:"change,omitempty"`
		Objects    []string          `json:"objects"`
		Count      int               `json:"objectCount"`
		NeedsHuman bool              `json:"needsHuman"`
		Why        string            `json:"why,omitempty"`
	}{g.ID, status, g.Revision, cmp.Or(g.Actor.ID, g.Actor.Kind), g.Change, g.Objects, g.Count,
		needsHuman, row.Reason}
	return Notification{Kind: kind, At: row.At, Tenant: row.Tenant, Environment: row.Environment, Subject: row.Target,
		Revision: row.Index, Actor: row.Actor, Data: mustEncode(data)}
}
