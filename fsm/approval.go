package fsm

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file decides which approvals are valid. A permission can be revoked after it was used, so it is checked again when the request is
// applied.

// checkAuthorPermission checks that the author still has the permissions for the change, with the token that opened it or one used on it
// since.
func (ct *changeTransition) checkAuthorPermission() error {
	if ct.isApprovedEnd() {
		return nil
	}
	err := ct.authorizeContent(ct.change.Author)
	again := func(a model.Actor) bool {
		isAuthor := a.ID == ct.change.Author.ID
		if a.Kind == model.ActorWorkload || ct.change.Author.Kind == model.ActorWorkload {
			isAuthor = model.SameApprover(a, ct.change.Author) // any run of the binding
		}
		return a.Kind != model.ActorSystem && isAuthor && ct.authorizeContent(a) == nil
	}
	if err != nil && !again(ct.actor()) && !slices.ContainsFunc(ct.change.Events, func(e ChangeEvent) bool { return again(e.Actor) }) {
		return withCode(detailAuthorLacksPermission,
			ct.newError(model.KindDenied, "its author no longer has the permission: %s", errorTextWithoutKind(err)))
	}
	return nil
}

// isApprovedEnd reports whether the request is scheduled, has a valid approval and only reduces exposure. If the revocation of its author's
// token blocked such a request, a feature would stay on beyond the end that was approved.
func (ct *changeTransition) isApprovedEnd() bool {
	if ct.draft.state.version < stateversion.ProtectedEnds {
		return false
	}
	return ct.change.Status == ChangeScheduled && ct.countValidApprovals() > 0 &&
		ct.change.reducesExposureUnder(ct.draft.state.version, ct.draft.before)
}

// countValidApprovals returns the number of distinct approvers who approved the current diff and still have the permission to.
func (ct *changeTransition) countValidApprovals() int {
	counted := *ct.change
	counted.Approvals = slices.DeleteFunc(slices.Clone(ct.change.Approvals), func(a ChangeApproval) bool { return !ct.approvalValid(a) })
	return counted.countValidApprovals(ct.draft.state.sameApprover)
}

// ApprovalLapsed reports whether an approval of an open request no longer counts, because the approver's token was revoked or has expired,
// or the policy no longer accepts the approver. For a scheduled request, it checks the scheduled time.
func (s *State) ApprovalLapsed(e *Environment, c *Change, a ChangeApproval) bool {
	return c.Open() && !s.trialTransition(e, c, model.Actor{Kind: model.ActorSystem}, c.StartTime()).approvalValid(a)
}

// CheckReviewer returns an error if an actor may not approve or reject a request, whatever its status. Otherwise it reports whether the
// actor's approval already counts.
func (s *State) CheckReviewer(e *Environment, c *Change, by model.Actor) (approved bool, err error) {
	ct := s.trialTransition(e, c, by, 0)
	ct.action = ChangeActionApprove
	ct.command = TransitionChange{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, ID: c.ID, Action: ct.action}
	if err := Can(s, by, ct.command.Verb(), ct.command.target()); err != nil {
		return false, err
	}
	if err := ct.checkApprover(); err != nil {
		return false, err
	}
	return ct.hasApproved(), nil
}

// MissingTeams returns the sorted owners of the flags whose teams must still approve a request under team approval.
func (s *State) MissingTeams(e *Environment, c *Change) []string {
	if !c.Open() || c.Kind == ChangeReview || !e.needsTeamApproval() {
		return nil
	}
	return s.trialTransition(e, c, model.Actor{Kind: model.ActorSystem}, c.StartTime()).missingTeams()
}

func (ct *changeTransition) missingTeams() (owners []string) {
	var approvers []approverCoverage
	for _, by := range ct.permittedApprovers() {
		approvers = append(approvers, ct.approverOf(by))
	}
	for _, u := range ct.otherTeams(ct.scopeSubjects()) {
		if u.flag.owner != "" &&
			!slices.ContainsFunc(approvers, func(a approverCoverage) bool { return a.represents(ct.draft.before, u.flag) }) {
			owners = append(owners, u.flag.owner)
		}
	}
	return sortedSet(owners)
}

// permittedApprovers returns the actors who approved the current diff and may still approve.
func (ct *changeTransition) permittedApprovers() (actors []model.Actor) {
	for _, a := range ct.change.Approvals {
		if a.Hash == ct.change.Hash && Can(ct.draft.state, a.By, changeVerb(ChangeActionApprove), ct.command.target()) == nil {
			actors = append(actors, a.By)
		}
	}
	return actors
}

// nameLapsedApprovals adds the approvers whose approvals no longer count to a blocker about missing approvals.
func (ct *changeTransition) nameLapsedApprovals(err error) error {
	var names []string
	for _, a := range ct.change.Approvals {
		if !ct.approvalValid(a) {
			names = append(names, cmp.Or(a.By.ID, a.By.Email, a.By.Kind))
		}
	}
	blocker, ok := errors.AsType[*model.Error](err)
	if !ok || len(names) == 0 {
		return err
	}
	return ct.newError(blocker.Kind, "%s; approvals by %s no longer count (token revoked or expired, or no longer an approver)",
		blocker.Detail, strings.Join(names, ", "))
}

// checkApprovalCount checks that the required number of approvals still count.
func (ct *changeTransition) checkApprovalCount() error {
	if err := ct.checkScopedApprovals(); err != nil {
		return err
	}
	if n := ct.countValidApprovals(); n < ct.change.Required {
		return ct.newError(model.KindState, "%s requires %d approvals, and only %d of those given are still valid; request more",
			ct.draft.env.key, ct.change.Required, n)
	}
	return nil
}

// authorizeContent checks that an actor may open the change request and run each of its commands.
func (ct *changeTransition) authorizeContent(actor model.Actor) error {
	if rollback := changeVerb(ChangeActionRollback); ct.change.Reverts != "" {
		return cmp.Or(Can(ct.draft.state, actor, rollback, ct.command.target()), ct.checkScope(actor, rollback))
	}
	verb := verbOpenPromotion
	if ct.change.Kind != ChangePromotion {
		verb = verbOpenChange
	}
	err := Can(ct.draft.state, actor, verb, ct.command.target())
	for _, inner := range ct.change.Commands() {
		err = cmp.Or(err, Can(ct.draft.state, actor, ct.authorVerb(permissionVerb(inner)), inner.target()))
	}
	return cmp.Or(err, ct.checkScope(actor, ""))
}

// approvalValid reports whether the approver still has permission to approve.
func (ct *changeTransition) approvalValid(a ChangeApproval) bool {
	return ct.mayStillApprove(a) && ct.draft.state.Eligible(a.By, ct.draft.policies().governance().Approvers)
}

func (ct *changeTransition) mayStillApprove(a ChangeApproval) bool {
	return Can(ct.draft.state, a.By, changeVerb(ChangeActionApprove), ct.command.target()) == nil
}

// dropRevokedApprovals removes the approvals of users who have lost the permission, so that the write does not name them as its approvers.
// The events of the request keep those approvals.
func (ct *changeTransition) dropRevokedApprovals() {
	if ct.draft.state.version >= stateversion.RevokedApprovals {
		ct.change.Approvals = slices.DeleteFunc(
			slices.Clone(ct.change.Approvals),
			func(a ChangeApproval) bool { return !ct.mayStillApprove(a) },
		)
	}
}

// collectRollbackApproval records a rollback request and reports whether the rollback may run now. An operator may roll back alone,
// unless flagExposedByRollback finds a flag. Otherwise, if the policy requires n approvals, n+1 distinct actors must request it, and n of
// them must be approvers. A request counts only if its actor is not a workload and still has the permission and the items have not changed
// since.
func (ct *changeTransition) collectRollbackApproval(c TransitionChange) bool {
	s, needed := ct.draft.state, ct.draft.policies().governance().RequiredApprovals
	if needed == 0 || ct.mayOverrideApprovals() && ct.flagExposedByRollback() == "" {
		return true
	}
	currentHash := ct.change.itemsHash(ct.draft.env)
	may := func(a ChangeApproval) bool {
		return a.By.Kind != model.ActorWorkload && Can(s, a.By, c.Verb(), c.target()) == nil && ct.checkScope(a.By, c.Verb()) == nil
	}
	same := func(a ChangeApproval) bool { return a.Hash == currentHash && s.sameApprover(a.By, ct.actor()) }
	isDuplicate := func(a ChangeApproval) bool { return a.Hash == currentHash && a.By == ct.actor() }
	ct.noop = slices.ContainsFunc(ct.change.Undo, isDuplicate)
	if !ct.noop {
		ct.change.Undo = append(slices.DeleteFunc(slices.Clone(ct.change.Undo), same),
			ChangeApproval{By: ct.actor(), At: s.now, Comment: c.Comment, Hash: currentHash})
	}
	count := func(counts func(ChangeApproval) bool) int {
		rollback := Change{
			Hash:      currentHash,
			Approvals: slices.DeleteFunc(slices.Clone(ct.change.Undo), func(a ChangeApproval) bool { return !may(a) || !counts(a) }),
		}
		return rollback.countValidApprovals(s.sameApprover)
	}
	if count(may) <= needed || count(func(a ChangeApproval) bool { return ct.approvalValid(a) && ct.coversAll(a.By) }) < needed {
		ct.verb = "promotion.rollback-requested"
		return false
	}
	ct.noop = false
	ct.rollbackApprovals = slices.DeleteFunc(slices.Clone(ct.change.Undo), func(a ChangeApproval) bool {
		return a.Hash != currentHash || !may(a) || !ct.approvalValid(a)
	})
	return true
}

// itemsHash returns a hash of the current versions of a promotion's items. A rollback request approves replacing exactly these, so a
// later edit invalidates it.
func (c *Change) itemsHash(e *Environment) string {
	h := sha256.New()
	for i := range c.detail.images {
		d := digestAt(e, c.detail.images[i].kind, c.detail.images[i].key)
		h.Write(d[:])
	}
	return digest(h.Sum(nil)).Hex()
}
