package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// ApproverShortage reports whether too few users can give the approvals that the open request c needs. If c is nil, it checks the policy
// of e for any request. It considers the tokens that are valid at now, in unix ms, so it cannot count users who have never signed in.
//
// missing is 0 if there are enough approvers. Otherwise item names the flag or other object that lacks them, or is empty for the whole
// request. The token of a gateway counts as any number of users.
func (s *State) ApproverShortage(e *Environment, c *Change, now int64) (required, missing int, item string) {
	g, _ := s.Governance(e.tenant, e.key)
	if required = g.RequiredApprovals; required == 0 && !e.needsTeamApproval() {
		return 0, 0, ""
	}
	actors, approvers := s.knownApprovers(e, now, func(by model.Actor) bool { return c != nil && c.isAuthor(by, s.sameApprover) })
	if missing = missingApprovers(approvers, required, approverCoverage.mayApprove); missing > 0 || c == nil {
		return required, missing, ""
	}
	m := s.trialTransition(e, c, c.Author, 0)
	if !m.limitsApprovals(actors...) {
		return required, 0, ""
	}
	subjects := m.scopeSubjects()
	for _, x := range subjects {
		if missing = missingApprovers(approvers, required, func(a approverCoverage) bool { return a.covers(x) }); missing > 0 {
			return required, missing, x.describe().Current
		}
	}
	if e.needsTeamApproval() {
		for _, u := range m.otherTeams(subjects) {
			if !slices.ContainsFunc(approvers, func(a approverCoverage) bool { return a.represents(e, u.flag) }) {
				return 1, 1, u.flag.describe().Current
			}
		}
	}
	return required, 0, ""
}

// LacksApprovers reports whether too few known users could approve a request that the author has yet to open. now is in unix ms.
func (s *State) LacksApprovers(e *Environment, author model.Actor, now int64) bool {
	g, _ := s.Governance(e.tenant, e.key)
	_, approvers := s.knownApprovers(e, now, func(by model.Actor) bool { return s.sameApprover(by, author) })
	return missingApprovers(approvers, g.RequiredApprovals, approverCoverage.mayApprove) > 0
}

// knownApprovers returns an actor and its coverage for each token that is valid at now and may approve in e, except those of authors.
func (s *State) knownApprovers(
	e *Environment, now int64, isAuthor func(model.Actor) bool,
) (actors []model.Actor, approvers []approverCoverage) {
	g, _ := s.Governance(e.tenant, e.key)
	verb, target := changeVerb(ChangeActionApprove), model.Target{Tenant: e.tenant, Environment: e.key}
	s.EachToken(func(t *Token) {
		if t.Kind != model.TokenAdmin || t.Tenant != e.tenant && !t.Everywhere || t.RevokedOrExpired(now) || t.Allows(verb, target) != nil {
			return
		}
		by := t.Actor("", "")
		if t.isGateway() {
			by = t.Actor("(another user)", "") // it cannot approve its owner's requests, but those of the users that it acts for
		}
		if !isAuthor(by) {
			actors, approvers = append(actors, by), append(approvers, s.approverOf(e, by, verb, g.Approvers))
		}
	})
	return actors, approvers
}

// mayApprove reports whether the policy's approver groups admit the approver.
func (a approverCoverage) mayApprove() bool { return len(a.groups) > 0 }

// isGateway reports whether the token was created to act for other users. The bootstrap token has ActAs too, but nearly every cluster has
// one, so it counts only as its owner.
func (t *Token) isGateway() bool { return t.ActAs && (t.Name != "bootstrap" || !t.Everywhere) }

// missingApprovers returns how many distinct users are missing from the approvers that match, to reach the required number.
func missingApprovers(approvers []approverCoverage, required int, matches func(approverCoverage) bool) int {
	users := map[string]bool{}
	for _, a := range approvers {
		if len(users) == required {
			break
		}
		if !matches(a) {
			continue
		}
		if a.token.isGateway() {
			return 0
		}
		users[model.NormalizeUser(a.token.Owner)] = true
	}
	return required - len(users)
}
