package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file keeps a scoped admin from gaining or removing permissions outside the scope.

// limitGrant returns the grant to store for a new token, or an error if it exceeds the creator's scope. A trigger inherits that scope, so
// that it stops acting on a flag that another team takes over.
func (d *draft) limitGrant(c CreateToken) (model.Grant, error) {
	g, scope := c.Grant, d.state.scopeFor(d.proposal.Actor, verbCreateToken, "")
	if len(scope) == 0 {
		return g, nil
	}
	reject := func(reason messageText) (model.Grant, error) {
		return g, deniedError(c.Verb(), c.target(), textf("your scope is %s, so %s", scope.String(), reason))
	}
	by := d.state.scopedToken(d.proposal.Actor)
	foreign := slices.IndexFunc(g.Groups, func(group string) bool { return !slices.Contains(by.Groups, group) })
	switch {
	case g.Kind == model.TokenTrigger:
		g.Scope = scope
		return g, d.checkTriggerScope(c, scope)
	case g.Kind == model.TokenEdge || g.Kind == model.TokenBreakGlass:
		return reject(textf("you cannot create %s token, which has no scope; ask an unrestricted admin", g.Kind.Article()))
	case g.ActAs:
		return reject(textf("you cannot create a token with act-as; ask an unrestricted admin"))
	case foreign >= 0:
		return reject(textf("you can grant only your own groups, and %q is not among them; ask an unrestricted admin", g.Groups[foreign]))
	case !scope.Covers(g.Scope):
		return reject(
			textf("the new token needs the same or a narrower scope; pass --scope with your terms, or with narrower key patterns"))
	}
	return g, nil
}

func (d *draft) checkTriggerScope(c CreateToken, scope model.Selector) error {
	env, _ := d.state.Environment(c.Tenant, c.Environments[0]) // apply has found it
	l := scopeSubjectList{state: d.state, env: env}
	for _, key := range c.Flags {
		l.addItem(model.ObjectFlag, key)
	}
	for _, x := range l.list {
		if !x.inScope(scope) {
			return deniedError(c.Verb(), c.target(), x.outOfScopeText(scope))
		}
	}
	return nil
}

// checkRevokeScope lets a scoped admin revoke only the own token, and tokens whose scope is the same or narrower.
func (d *draft) checkRevokeScope(c RevokeToken, t *Token) error {
	scope := d.state.scopeFor(d.proposal.Actor, verbRevokeToken, "")
	if t.ID == d.proposal.Actor.Token || scope.Covers(t.Scope) {
		return nil
	}
	return deniedError(c.Verb(), c.target(),
		textf("the token of %s has permissions outside your scope (%s); ask an unrestricted admin to revoke it", t.Owner, scope.String()))
}
