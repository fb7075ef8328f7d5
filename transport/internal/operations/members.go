package operations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/agnivade/levenshtein"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/signon"
	"github.com/hoistflags/hoist/transport/wire"
)

// Members holds the operations on the operators of a tenant.
type Members struct {
	*writer
	audit  *AuditLog
	signOn *signon.Config // may be nil
}

// List returns the members of a tenant. Those whose tokens have all expired or been revoked are included only with all.
func (ms Members) List(ctx context.Context, state *fsm.State, tenant string, all bool) (*hoistv1.ListTenantMembersResponse, error) {
	out := &hoistv1.ListTenantMembersResponse{Position: ms.Position(state)}
	recent := map[string]int64{} // by normalized user
	for _, row := range state.Audit(0, math.MaxInt) {
		if row.Tenant == tenant && row.Actor.Kind != model.ActorSystem {
			recent[model.NormalizeUser(row.Actor.ID)], recent[model.NormalizeUser(row.Actor.Owner)] = row.At, row.At
		}
	}
	for _, m := range state.Members(tenant) {
		if isWorkloadOwner(m.Name) && !slices.ContainsFunc(m.Tokens, (*fsm.Token).Personal) { // it owns the keys that it has created
			continue
		}
		encoded := encodeMember(m)
		if !all && len(m.Tokens) > 0 && len(encoded.GetTokens()) == 0 {
			continue
		}
		at := recent[model.NormalizeUser(m.Name)]
		for _, t := range m.Tokens { // its owner may be the member's email address
			at = max(at, recent[model.NormalizeUser(t.Owner)])
		}
		if at == 0 {
			var err error
			if at, err = ms.archivedActivity(ctx, state, tenant, m); err != nil {
				return nil, err
			}
		}
		if at > 0 {
			encoded.LastActivity = timestamppb.New(time.UnixMilli(at))
		}
		out.Members = append(out.Members, encoded)
	}
	return out, nil
}

// archivedActivity returns the time of a member's newest audit event among those that the state has dropped, in unix ms, or 0.
func (ms Members) archivedActivity(ctx context.Context, state *fsm.State, tenant string, m *fsm.Member) (at int64, err error) {
	dropped := lastDroppedEvent(state)
	if ms.audit.ledger == nil || dropped == 0 {
		return 0, nil
	}
	if err := ms.audit.awaitArchived(ctx, dropped); err != nil {
		return 0, err
	}
	spellings := map[string]bool{m.Name: true} // the archive's index is case-sensitive
	for _, t := range m.Tokens {
		spellings[t.Owner] = true
	}
	for name := range spellings {
		rows, err := ms.audit.ledger.Find(model.AuditFilter{Tenant: tenant, User: name, Bare: true}, dropped+1, 1)
		if err != nil {
			return 0, err
		}
		for _, row := range rows {
			at = max(at, row.At)
		}
	}
	return at, ctx.Err()
}

func validTokens(tokens []*fsm.Token) []*fsm.Token {
	now := time.Now().UnixMilli()
	return slices.DeleteFunc(slices.Clone(tokens), func(t *fsm.Token) bool { return t.RevokedOrExpired(now) })
}

func validSessions(t *fsm.Token) (sessions []*hoistv1.Session) {
	for i := range t.Sessions {
		if t.Sessions[i].ValidAt(time.Now().UnixMilli()) {
			sessions = append(sessions, SessionMessage(&t.Sessions[i], nil))
		}
	}
	return sessions
}

func encodeMember(m *fsm.Member) *hoistv1.TenantMember {
	out := &hoistv1.TenantMember{User: m.Name, Emails: m.Emails, EnvironmentRoles: map[string]string{}}
	var roles []model.Role
	for _, t := range validTokens(m.Tokens) {
		out.Tokens, out.Sessions = append(out.Tokens, wire.EncodeToken(t)), append(out.Sessions, validSessions(t)...)
		out.Groups = append(out.Groups, t.Groups...)
		roles = slices.AppendSeq(append(roles, t.Role), maps.Values(t.Roles))
		for _, scoped := range t.ScopedRoles {
			roles = append(roles, scoped.Role)
		}
		for environment, role := range t.Roles {
			out.EnvironmentRoles[environment] = string(role)
		}
		if t.Issuer != "" {
			out.Issuer = t.Issuer
		}
	}
	slices.Sort(out.Groups)
	out.Groups = slices.Compact(out.Groups)
	for _, role := range model.Roles() {
		if slices.Contains(roles, role) {
			out.Roles = append(out.Roles, string(role))
		}
	}
	return out
}

// Offboard reports on the state before the write. The command finds the tokens again when it is applied, so it also revokes a token that
// was created in between.
func (ms Members) Offboard(ctx context.Context, req Request, user, reason string) (*hoistv1.OffboardMemberResponse, error) {
	c := fsm.OffboardMember{Tenant: req.Caller.Tenant, User: user, Reason: reason}
	if err := fsm.Check(fsm.OffboardMember{Tenant: c.Tenant, User: user}); err != nil { // write normalizes the reason
		return nil, err
	}
	out := &hoistv1.OffboardMemberResponse{}
	var err error
	out.Receipt, err = ms.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		if err := checkNotBinding(state, c); err != nil {
			return nil, err
		}
		members := state.Members(c.Tenant)
		matched, err := c.Match(members)
		if e, ok := errors.AsType[*model.Error](err); ok && e.Kind == model.KindNotFound {
			e.Detail += nearestMember(members, user)
			e.Hint = "hoist member list --all"
		}
		if err == nil {
			out.Report = offboardReport(state, ms.signOn, req.Caller, members, matched)
		}
		return c, err
	}))
	if err != nil {
		return nil, err
	}
	if out.GetReceipt().GetReplayed() {
		out.Report = nil
	}
	return out, nil
}

// isWorkloadOwner reports whether a name has the format of the owner of a workload binding.
func isWorkloadOwner(name string) bool {
	return strings.HasPrefix(model.NormalizeUser(name), "workload:")
}

// checkNotBinding rejects the offboarding of a workload that has access, because the command would not end that access.
func checkNotBinding(state *fsm.State, c fsm.OffboardMember) error {
	for _, t := range validTokens(state.Tokens(c.Tenant)) {
		if t.Workload && model.NormalizeUser(t.Owner) == model.NormalizeUser(c.User) {
			return &model.Error{
				Kind: model.KindInvalid, Op: c.Verb(), Target: t.Owner,
				Detail: "this is a workload binding and not a user, so it keeps its access; " +
					"remove binding " + t.Name + " from workloads_file and reload the servers, or run hoist token revoke " + t.ID,
			}
		}
	}
	return nil
}

// nearestMember suggests the name or email address with the fewest edits from user, if at most half of user differs.
func nearestMember(members []*fsm.Member, user string) (suggestion string) {
	user = model.NormalizeUser(user)
	limit := max(2, len(user)/2)
	for _, m := range members {
		for _, name := range append([]string{m.Name}, m.Emails...) {
			if distance := levenshtein.ComputeDistance(user, model.NormalizeUser(name)); distance <= limit {
				suggestion, limit = fmt.Sprintf("; did you mean %q?", name), distance-1
			}
		}
	}
	return suggestion
}
