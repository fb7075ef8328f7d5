package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// memberAPI serves the members of a tenant.
type memberAPI struct{ ops operations.Members }

func (a memberAPI) routes() []rest.Route {
	const path = "/api/v1/members"
	return []rest.Route{
		rest.On("GET "+path, auth.Permission{Verb: fsm.VerbReadTokens}, a.list),
		rest.On("POST "+path+"/offboard", auth.Permission{Verb: fsm.OffboardMember{}.Verb()}, a.offboard),
	}
}

func (a memberAPI) list(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	all, err := rest.Bool(r.HTTP, "all")
	if err != nil {
		return nil, err
	}
	out, err := a.ops.List(ctx, r.State, r.Caller.Tenant, all)
	if err == nil {
		out.Members, out.NextCursor, err = selectPage(r, out.GetMembers(), byID((*hoistv1.TenantMember).GetUser))
	}
	return replyMessage(out, err)
}

// offboardRequest names the user in the body, because a name can contain any character.
type offboardRequest struct {
	// Name or email address of the user. It is compared case-insensitively.
	User string `json:"user"`
	// Why the tokens are revoked. The reason is stored with each token and in the audit log.
	Reason string `json:"reason,omitempty"`
}

func (a memberAPI) offboard(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in offboardRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := a.ops.Offboard(ctx, newRequest(r), in.User, in.Reason)
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
}
