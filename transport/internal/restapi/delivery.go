package restapi

import (
	"cmp"
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// deliveryAPI serves the clients of an environment and their progress.
type deliveryAPI struct{ ops operations.Delivery }

func (a deliveryAPI) routes() []rest.Route {
	read := auth.Permission{Verb: fsm.VerbReadConfig}
	return []rest.Route{
		rest.On("GET /api/v1/clients", read, a.list),
		rest.On("GET /api/v1/delivery", read, a.get),
	}
}

func (a deliveryAPI) list(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	limit, err := unsignedParameter(r, "limit", 32)
	if err != nil {
		return nil, err
	}
	return replyMessage(a.ops.ListClients(ctx, r.Scope, uint32(limit)))
}

func (a deliveryAPI) get(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	revision, badRevision := unsignedParameter(r, "revision", 64)
	timeout, badTimeout := unsignedParameter(r, "timeoutMs", 32)
	waited, badWaited := unsignedParameter(r, "waitedMs", 32)
	if err := cmp.Or(badRevision, badTimeout, badWaited); err != nil {
		return nil, err
	}
	query := r.HTTP.URL.Query()
	delivery, err := a.ops.Wait(ctx, r.Scope, &hoistv1.WaitForDeliveryRequest{
		Epoch:     query.Get("epoch"),
		Revision:  revision,
		Flags:     query["flag"],
		TimeoutMs: uint32(timeout),
		WaitedMs:  uint32(waited),
	})
	if err != nil {
		return nil, err
	}
	return replyProto(delivery, &rest.Reply{})
}
