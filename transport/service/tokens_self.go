package service

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/wire"
)

// Self returns the caller's identity and permissions, so that the web UI can show which actions are available.
func (s tokenService) Self(ctx context.Context, _ *hoistv1.SelfRequest) (*hoistv1.SelfResponse, error) {
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.SelfResponse{Actor: wire.EncodeActor(caller.Actor), Tenant: caller.Tenant, Position: s.position(state)}
	if caller.Token != nil {
		out.Token = wire.EncodeToken(caller.Token.Record)
	}
	if caller.Client() {
		out.Token = publicTokenFields(out.GetToken())
	}
	for _, e := range caller.Environments(state) {
		out.Environments = append(out.Environments, &hoistv1.EnvironmentRights{Environment: e.Key(),
			Verbs: permittedVerbs(caller, e.Key(), func(r model.Reach) bool { return r == model.ReachEnvironment })})
	}
	out.Verbs = permittedVerbs(caller, "", func(r model.Reach) bool {
		return r == model.ReachMember || r == model.ReachTenant || r == model.ReachCluster
	})
	mayKill := func(e *hoistv1.EnvironmentRights) bool { return slices.Contains(e.GetVerbs(), fsm.Kill{}.Verb()) }
	if monitor, ok := s.cluster.(serverMonitor); ok && slices.ContainsFunc(out.GetEnvironments(), mayKill) {
		out.UnreachableServers = uint32(monitor.UnreachableServers())
	}
	return out, nil
}

// publicTokenFields returns the fields of a client token that any visitor may read.
func publicTokenFields(t *hoistv1.Token) *hoistv1.Token {
	return &hoistv1.Token{
		Id: t.GetId(), Tenant: t.GetTenant(), Kind: t.GetKind(), Name: t.GetName(), Environments: t.GetEnvironments(), Scope: t.GetScope(),
		Origins: t.GetOrigins(), Rate: t.GetRate(), CreatedAt: t.GetCreatedAt(), Expires: t.GetExpires(), Revision: t.GetRevision(),
	}
}

// serverMonitor is a ClusterAdmin that knows the health of the other servers without querying them.
type serverMonitor interface {
	UnreachableServers() int
}

// permittedVerbs returns the verbs that the caller may use, among those whose scope passes reaches. It uses the same check as real
// requests.
func permittedVerbs(caller auth.Caller, environment string, reaches func(model.Reach) bool) []string {
	var may []string
	for _, verb := range fsm.Verbs() {
		if p, _ := fsm.PermissionOf(verb); reaches(p.Reach) && caller.May(auth.Permission{Verb: verb}, environment) == nil {
			may = append(may, verb)
		}
	}
	return may
}
