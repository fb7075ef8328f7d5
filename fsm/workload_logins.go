package fsm

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// The user who has triggered a pipeline counts as an author of its requests. If that user's login matches no member, any approver may be
// that user, so the request needs two.

const (
	maxLogins               = 2000 // of all issuers, so that the bindings fit into a log entry
	approvalsForUnknownUser = 2
)

// TriggeringLogin is the login, at GitHub or GitLab, of a user who has triggered a pipeline.
type TriggeringLogin struct {
	Name      string `json:"name"`
	Binding   string `json:"binding"`            // token ID
	IsUnknown bool   `json:"isUnknown,omitzero"` // it matched no member when the pipeline signed in
}

func checkLogins(byIssuer map[string]map[string]string) (problems evaluator.Problems) {
	count := 0
	for _, issuer := range slices.Sorted(maps.Keys(byIssuer)) {
		for _, login := range slices.Sorted(maps.Keys(byIssuer[issuer])) {
			member := byIssuer[issuer][login]
			problems = slices.Concat(problems, checkText("/logins", login, maxActor), checkText("/logins", member, maxActor))
		}
		count += len(byIssuer[issuer])
	}
	if count > maxLogins {
		return problem("/logins", "workload.bindings", textf("at most %d logins", maxLogins))
	}
	return problems
}

// UsersNamed returns the sorted, normalized names under which the members with these names or email addresses can approve in a tenant.
func (s *State) UsersNamed(tenant string, names ...string) (users []string) {
	var personal []*Token
	s.EachToken(func(t *Token) {
		if t.Personal() && !t.Workload && (t.Tenant == tenant || t.Everywhere) {
			personal = append(personal, t)
		}
	})
	isNamed, isAlias := map[string]bool{}, map[string]bool{}
	for _, name := range names {
		isNamed[model.NormalizeUser(name)] = name != ""
	}
	for _, t := range personal { // a member can own tokens under a name and under an email address
		owner, email := model.NormalizeUser(t.Owner), model.NormalizeUser(t.Email)
		if isNamed[owner] || isNamed[email] {
			isAlias[owner], isAlias[email] = true, email != ""
		}
	}
	for _, t := range personal {
		if owner := model.NormalizeUser(t.Owner); isAlias[owner] {
			users = append(users, owner)
		}
	}
	return sortedSet(users)
}

// addTriggeringUsers records the users who triggered the pipeline that is the actor of the draft. The jobs of one run have sessions with
// the same name, so the users of all of them count.
func (c *Change) addTriggeringUsers(d *draft) {
	actor := d.proposal.Actor
	binding, ok := d.state.Token(actor.Token)
	if !ok || !binding.Workload {
		return
	}
	for _, session := range binding.Sessions {
		if session.Name != actor.ID {
			continue
		}
		c.TriggeredBy = withMissing(c.TriggeredBy, session.TriggeredBy...)
		if session.Login != "" {
			login := TriggeringLogin{Name: session.Login, Binding: binding.ID, IsUnknown: len(session.TriggeredBy) == 0}
			c.Logins = withMissing(c.Logins, login)
		}
	}
}

// inheritTriggeringUsers adds to a new request from flag files the users of the requests that it supersedes. It still has their edits, so
// any later merge would otherwise let them approve their own.
func (ct *changeTransition) inheritTriggeringUsers() {
	if ct.draft.state.version < stateversion.MappedLogins {
		return
	}
	c, e := ct.change, ct.draft.env
	for _, old := range e.OpenChanges() {
		if c.supersedes(old) && e.writeSameItem(old.Commands(), c.Commands()) {
			c.TriggeredBy, c.Logins = withMissing(c.TriggeredBy, old.TriggeredBy...), withMissing(c.Logins, old.Logins...)
		}
	}
}

// withMissing returns a list with the values that it lacks. It does not modify the list.
func withMissing[T comparable](list []T, values ...T) []T {
	for _, v := range values {
		if !slices.Contains(list, v) {
			list = append(slices.Clip(list), v)
		}
	}
	return list
}

// wasTriggeredBy reports whether the actor triggered a pipeline that opened or edited the request.
func (c *Change) wasTriggeredBy(a model.Actor, same func(a, b model.Actor) bool) bool {
	return isAmongUsers(a, c.TriggeredBy, same)
}

func isAmongUsers(a model.Actor, users []string, same func(a, b model.Actor) bool) bool {
	return slices.ContainsFunc(users, func(user string) bool { return same(a, model.Actor{Kind: model.ActorUser, ID: user}) })
}

// TriggeringLogins returns the logins of the users who triggered a pipeline that opened or edited the request.
func (c *Change) TriggeringLogins() (names []string) {
	for _, login := range c.Logins {
		names = withMissing(names, login.Name)
	}
	return names
}

// UnknownLogin returns the login because of which a request needs a second approver, or "".
func (s *State) UnknownLogin(e *Environment, c *Change) string {
	if g, _ := s.Governance(e.tenant, e.key); len(c.Logins) == 0 || g.RequiredApprovals != 1 {
		return ""
	}
	at := slices.IndexFunc(c.Logins, func(login TriggeringLogin) bool { return s.mayApproveOwnMerge(c, login) })
	if at < 0 || c.reducesExposureUnder(s.version, e) { // nothing may delay a stop
		return ""
	}
	return c.Logins[at].Name
}

// mayApproveOwnMerge reports whether an approval of a request may come from the user with a login, although checkApprover has accepted it.
func (s *State) mayApproveOwnMerge(c *Change, login TriggeringLogin) bool {
	if !login.IsUnknown {
		return false
	}
	binding, exists := s.Token(login.Binding)
	switch {
	case !exists:
		return true
	case binding.Reviewed, binding.AllowsUnknownUsers:
		return false
	}
	// An admin may have mapped the login since the sign-in.
	if users := s.usersOfLogin(binding, login); len(users) > 0 {
		return slices.ContainsFunc(c.Approvals, func(a ChangeApproval) bool { return isAmongUsers(a.By, users, s.sameApprover) })
	}
	if len(c.Approvals) == 0 {
		return true
	}
	// A member who has another login is another user.
	others := s.UsersNamed(binding.Tenant, slices.Collect(maps.Values(binding.Logins))...)
	return slices.ContainsFunc(c.Approvals, func(a ChangeApproval) bool { return !isAmongUsers(a.By, others, s.sameApprover) })
}

// usersOfLogin returns the names of the member to whom a login is mapped now.
func (s *State) usersOfLogin(binding *Token, login TriggeringLogin) []string {
	return s.UsersNamed(binding.Tenant, binding.Logins[model.NormalizeUser(login.Name)])
}

// hasTriggeringLogin reports whether a login that has triggered the pipeline of a request is mapped to the actor now.
func (s *State) hasTriggeringLogin(c *Change, a model.Actor) bool {
	return slices.ContainsFunc(c.Logins, func(login TriggeringLogin) bool {
		binding, exists := s.Token(login.Binding)
		return exists && isAmongUsers(a, s.usersOfLogin(binding, login), s.sameApprover)
	})
}

// updateRequiredApprovals counts again for a request whose number of required approvals depends on who has approved it.
func (ct *changeTransition) updateRequiredApprovals() {
	if len(ct.change.Logins) > 0 && ct.change.Open() {
		ct.change.Required = ct.draft.state.requiredApprovals(ct.draft.env, ct.change)
	}
}
