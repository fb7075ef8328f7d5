package wire

import (
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeToken converts a token to a message, omitting its digest.
func EncodeToken(t *fsm.Token) *hoistv1.Token {
	m := &hoistv1.Token{
		Id: t.ID, Tenant: t.Tenant, Kind: string(t.Kind), Name: t.Name, Environments: t.Environments, Everywhere: t.Everywhere,
		Role: string(t.Role), Groups: t.Groups, Owner: t.Owner, Email: t.Email, ActAs: t.ActAs, Origins: t.Origins, Rate: t.Rate,
		CreatedAt: millis(t.CreatedAt), CreatedBy: EncodeActor(t.CreatedBy),
		Expires: optionalMillis(t.Expires), RevokedAt: optionalMillis(t.RevokedAt),
		Reason: t.Reason, Revision: t.Revision, Action: string(t.Action), Flags: t.Flags, Scope: t.Scope, Issuer: t.Issuer,
		Reviewed: t.Reviewed,
	}
	for _, r := range t.ScopedRoles {
		m.ScopedRoles = append(m.ScopedRoles, &hoistv1.ScopedRole{Role: string(r.Role), Environments: r.Environments, Scope: r.Scope})
	}
	if t.RevokedAt > 0 {
		m.RevokedBy = EncodeActor(t.RevokedBy)
	}
	return m
}
