package fsm

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file decides which approvals are valid. A permission can be revoked after it was used, so it is checked again when the request is
// applied.

// authorEntitled checks that the author still has the permissions for the change, with the token that opened it or one used on it since.
func (m *changeMove) authorEntitled() error {
	err := m.authorizeContent(m.c.Author)
	again := func(a model.Actor) bool {
		return a.Kind != model.ActorSystem && a.ID == m.c.Author.ID && m.authorizeContent(a) == nil
	}
	if err != nil && !again(m.by()) && !slices.ContainsFunc(m.c.Events, func(e ChangeEvent) bool { return again(e.Actor) }) {
		return m.fail(model.KindDenied, "its author no longer has the permission: %s", errorText(err))
	}
	return nil
}

// countingApprovals returns the number of distinct approvers who approved the current diff and still have the permission to.
func (m *changeMove) countingApprovals() int {
	counted := *m.c
	counted.Approvals = slices.DeleteFunc(slices.Clone(m.c.Approvals), func(a Consent) bool { return !m.approvalValid(a) })
	return counted.valid(m.d.state.samePerson)
}

// ApprovalLapsed reports whether an approval of an open request no longer counts, because the approver's token was revoked or has expired,
// or the policy no longer accepts the approver. For a scheduled request, it checks the scheduled time.
func (s *State) ApprovalLapsed(e *Environment, c *Change, a Consent) bool {
	return c.Open() && !s.trialMove(e, c, model.Actor{Kind: model.ActorSystem}, c.NotBefore).approvalValid(a)
}

// nameLapsedApprovals adds the approvers whose approvals no longer count to a blocker about missing approvals.
func (m *changeMove) nameLapsedApprovals(err error) error {
	var names []string
	for _, a := range m.c.Approvals {
		if !m.approvalValid(a) {
			names = append(names, cmp.Or(a.By.ID, a.By.Email, a.By.Kind))
		}
	}
	blocker, ok := errors.AsType[*model.Error](err)
	if !ok || len(names) == 0 {
		return err
	}
	return m.fail(blocker.Kind, "%s; approvals by %s no longer count (token revoked or expired, or no longer an approver)",
		blocker.Detail, strings.Join(names, ", "))
}

// enoughApprovals checks that the required number of approvals still count.
func (m *changeMove) enoughApprovals() error {
	if err := m.checkScopedApprovals(); err != nil {
		return err
	}
	if n := m.countingApprovals(); n < m.c.Required {
		return m.fail(model.KindState, "%s requires %d approvals, and only %d of those given are still valid; request more", m.d.env.key, m.c.Required, n)
	}
	return nil
}

// authorizeContent checks that an actor may open the change request and run each of its commands.
func (m *changeMove) authorizeContent(who model.Actor) error {
	verb := verbOpenPromotion
	if m.c.Kind != ChangePromotion {
		verb = verbOpenChange
	}
	err := Can(m.d.state, who, verb, m.cmd.target())
	for _, inner := range m.c.Commands() {
		err = cmp.Or(err, Can(m.d.state, who, inner.Verb(), inner.target()))
	}
	return cmp.Or(err, m.checkScope(who, ""))
}

// approvalValid reports whether the approver still has permission to approve.
func (m *changeMove) approvalValid(a Consent) bool {
	return Can(m.d.state, a.By, changeVerb(ChangeMoveApprove), m.cmd.target()) == nil && m.d.state.Eligible(a.By, m.d.policies().governance().Approvers)
}

// collectRollbackConsent records a rollback request and reports whether the rollback may run now. An operator may roll back alone.
// Otherwise, if the policy requires n approvals, n+1 distinct actors must request it, and n of them must be approvers. A request counts
// only if its actor still has the permission and the items have not changed since.
func (m *changeMove) collectRollbackConsent(c MoveChange) bool {
	s, needed := m.d.state, m.d.policies().governance().RequiredApprovals
	if needed == 0 || canBypassApprovals(s, m.by(), model.Scope{Tenant: m.d.env.tenant, Environment: m.d.env.key}) && m.checkScope(m.by(), verbOverride) == nil {
		return true
	}
	stand := m.c.itemsHash(m.d.env)
	may := func(a Consent) bool {
		return Can(s, a.By, c.Verb(), c.target()) == nil && m.checkScope(a.By, c.Verb()) == nil
	}
	same := func(a Consent) bool { return a.Hash == stand && s.samePerson(a.By, m.by()) }
	if m.noop = slices.ContainsFunc(m.c.Undo, func(a Consent) bool { return a.Hash == stand && a.By == m.by() }); !m.noop {
		m.c.Undo = append(slices.DeleteFunc(slices.Clone(m.c.Undo), same), Consent{By: m.by(), At: s.now, Comment: c.Comment, Hash: stand})
	}
	count := func(counts func(Consent) bool) int {
		those := Change{Hash: stand, Approvals: slices.DeleteFunc(slices.Clone(m.c.Undo), func(a Consent) bool { return !may(a) || !counts(a) })}
		return those.valid(s.samePerson)
	}
	if count(may) <= needed || count(func(a Consent) bool { return m.approvalValid(a) && m.coversAll(a.By) }) < needed {
		m.verb = "promotion.rollback-requested"
		return false
	}
	m.noop = false
	return true
}

// itemsHash returns a hash of the current versions of a promotion's items. A rollback request consents to replacing exactly these, so a
// later edit invalidates it.
func (c *Change) itemsHash(e *Environment) string {
	h := sha256.New()
	for i := range c.detail.images {
		d := digestAt(e, c.detail.images[i].kind, c.detail.images[i].key)
		h.Write(d[:])
	}
	return digest(h.Sum(nil)).Hex()
}
