package operations

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/routekill"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// Delivery holds the operations on the connected clients of an environment.
type Delivery struct {
	*Reader
	directory *clients.Directory
}

const (
	defaultListedClients = 1000
	maxClientsPerState   = 100 // in the response of Wait
	maxDeliveryWait      = 30 * time.Second
)

// ListClients lists the clients of an environment in the whole cluster.
func (delivery Delivery) ListClients(ctx context.Context, scope model.Scope, limit uint32) (*hoistv1.ListClientsResponse, error) {
	state := delivery.store.State()
	if _, err := source.FindEnvironment(state, scope); err != nil {
		return nil, err
	}
	d, err := delivery.directory.List(ctx, scope)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListClientsResponse{Counts: clientCountsMessage(d), Partial: d.Partial, Position: delivery.Position(state)}
	for _, c := range d.Clients[:min(uint32(len(d.Clients)), cmp.Or(limit, defaultListedClients))] {
		out.Clients = append(out.Clients, clientMessage(c))
	}
	return out, nil
}

// Wait waits until the clients of an environment, and the proxies of the affected routes, have applied a revision.
func (delivery Delivery) Wait(
	ctx context.Context, scope model.Scope, r *hoistv1.WaitForDeliveryRequest,
) (*hoistv1.WaitForDeliveryResponse, error) {
	timeout := time.Duration(r.GetTimeoutMs()) * time.Millisecond
	switch {
	case r.GetEpoch() == "":
		return nil, rest.Malformed("epoch", "required; use the epoch that the write returned")
	case r.GetRevision() == 0:
		return nil, rest.Malformed("revision", "required; use the revision that the write returned")
	case timeout > maxDeliveryWait:
		return nil, rest.Malformed("timeoutMs", "at most 30000; to wait longer, repeat the call with waitedMs")
	}
	if err := delivery.Await(ctx, &hoistv1.ReadOptions{Epoch: r.GetEpoch(), MinRevision: r.GetRevision()}); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(timeout)
	d, err := delivery.directory.Wait(ctx, clients.Target{Scope: scope, Epoch: r.GetEpoch(), Revision: r.GetRevision(), Flags: r.GetFlags(),
		Waited: time.Duration(r.GetWaitedMs()) * time.Millisecond}, timeout)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.WaitForDeliveryResponse{
		Confirmed: d.Confirmed(),
		Counts:    clientCountsMessage(d),
		Partial:   d.Partial,
		Position:  delivery.Position(delivery.store.State()),
	}
	listed := map[string]int{}
	for _, c := range d.Clients {
		if listed[c.State]++; c.State != clients.Current && listed[c.State] <= maxClientsPerState {
			out.Clients = append(out.Clients, clientMessage(c))
		}
	}
	return out, delivery.awaitProxies(ctx, scope, r, deadline, out)
}

// proxyPollInterval is how often a wait reads the reports of proxies from the local state.
const proxyPollInterval = 20 * time.Millisecond

// awaitProxies waits for the proxies until a deadline, and adds them to the result of a wait.
func (delivery Delivery) awaitProxies(
	ctx context.Context, scope model.Scope, r *hoistv1.WaitForDeliveryRequest, deadline time.Time, out *hoistv1.WaitForDeliveryResponse,
) error {
	for {
		env, err := source.FindEnvironment(delivery.store.State(), scope)
		if err != nil {
			return err
		}
		if current, lagging := assessProxies(env, r); len(lagging) == 0 || !time.Now().Before(deadline) {
			out.Counts.Current += current
			out.Counts.Lagging += uint32(len(lagging))
			out.Clients = append(lagging[:min(len(lagging), maxClientsPerState)], out.Clients...)
			out.Confirmed = out.Confirmed && len(lagging) == 0
			return nil
		}
		select {
		case <-time.After(proxyPollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// assessProxies counts the proxies that have applied the write of a wait, and lists the others.
func assessProxies(env *fsm.Environment, r *hoistv1.WaitForDeliveryRequest) (current uint32, lagging []*hoistv1.Client) {
	since := r.GetRevision()
	writesRoute := slices.ContainsFunc(env.Routes(), func(route *model.Route) bool { return route.Revision == since })
	if last, _, _ := env.Snapshot().LastChangeAt(since); last != since && len(r.GetFlags()) == 0 && !writesRoute {
		since = 0 // the write changed nothing, so it may have repeated the kill of any flag
	}
	for _, route := range routekill.AffectedRoutes(env, since, r.GetFlags()) {
		for _, o := range route.Outputs {
			reason := o.Lacks(min(routekill.SplitRevision(env, route), r.GetRevision()))
			if reason == "" {
				current++
				continue
			}
			lagging = append(lagging, &hoistv1.Client{Name: "proxy " + o.Name + " of route " + route.Key, State: clients.Lagging,
				Reason: reason, Protocol: "proxy", Instance: o.Name, Revision: o.Revision, HeardMs: max(time.Now().UnixMilli()-o.At, 0)})
		}
	}
	return current, lagging
}

func clientCountsMessage(d clients.Delivery) *hoistv1.ClientCounts {
	return &hoistv1.ClientCounts{Current: uint32(d.Counts[clients.Current]), Lagging: uint32(d.Counts[clients.Lagging]),
		Silent: uint32(d.Counts[clients.Silent]), Unconfirmed: uint32(d.Counts[clients.Unconfirmed]),
		Rejected: uint32(d.Counts[clients.Rejected])}
}

func clientMessage(c clients.Client) *hoistv1.Client {
	return &hoistv1.Client{
		Name: c.Name(), State: c.State, Reason: c.Reason, Application: c.Application,
		ApplicationVersion: c.ApplicationVersion, Instance: c.Instance,
		Sdk: c.SDK, SdkVersion: c.SDKVersion, Protocol: c.Protocol, SchemaVersion: c.SchemaVersion,
		Via: c.Via, Address: c.Address, TokenName: c.TokenName, CountsRequests: c.CountsRequests,
		Connections: c.Connections, Epoch: c.Epoch, Revision: c.Revision, LagMs: c.Lag.Milliseconds(), HeardMs: c.Heard.Milliseconds(),
	}
}
