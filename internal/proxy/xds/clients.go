package xds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	serverv3 "github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
)

// clients tracks the responses that each connected client was sent, and whether it acknowledged them.
type clients struct {
	mu       sync.Mutex
	streams  map[int64]*client
	activity chan struct{} // capacity 1; signals a request from any client
}

// client is one ADS stream. Splits are stored and compared in their text form, proxy.Split.Line.
type client struct {
	dialect        dialect
	node           string
	routes         []string                                         // the routes that the client subscribes to
	unacknowledged map[resource.Type]*discoveryv3.DiscoveryResponse // by type: the last response, until it is acknowledged or rejected
	acknowledged   map[string]string                                // by route: the split that it acknowledged last
	rejected       map[string]string                                // by route, or by type for other resources: the reason of the last NACK
}

func newClients() *clients {
	return &clients{streams: map[int64]*client{}, activity: make(chan struct{}, 1)}
}

func (cs *clients) callbacks() serverv3.Callbacks {
	return serverv3.CallbackFuncs{
		StreamRequestFunc: cs.onRequest,
		StreamResponseFunc: func(_ context.Context, id int64, _ *discoveryv3.DiscoveryRequest, sent *discoveryv3.DiscoveryResponse) {
			cs.mu.Lock()
			defer cs.mu.Unlock()
			cs.streams[id].unacknowledged[sent.GetTypeUrl()] = sent
		},
		StreamClosedFunc: func(_ context.Context, id int64, _ *corev3.Node) {
			cs.mu.Lock()
			defer cs.mu.Unlock()
			delete(cs.streams, id)
		},
		DeltaStreamOpenFunc: func(context.Context, int64, string) error {
			return status.Error(codes.Unimplemented, "hoist does not serve incremental xDS; set api_type to GRPC")
		},
	}
}

// onRequest sees every DiscoveryRequest before the cache does. In xDS a request is also the ACK or NACK of the response whose nonce it
// repeats. A request with an older nonce does not concern the current split.
func (cs *clients) onRequest(_ context.Context, id int64, r *discoveryv3.DiscoveryRequest) error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := cs.streams[id]
	if c == nil {
		c = &client{dialect: dialectOf(r.GetNode()), node: r.GetNode().GetId(),
			unacknowledged: map[resource.Type]*discoveryv3.DiscoveryResponse{},
			acknowledged:   map[string]string{}, rejected: map[string]string{}}
		cs.streams[id] = c
	}
	if r.GetTypeUrl() == resource.RouteType {
		c.routes = slices.Clone(r.GetResourceNames())
	}
	if sent := c.unacknowledged[r.GetTypeUrl()]; sent != nil && sent.GetNonce() == r.GetResponseNonce() {
		delete(c.unacknowledged, r.GetTypeUrl())
		c.recordAck(sent, r)
	}
	if r.GetErrorDetail() != nil {
		// The cache responds to every request without a version, so a NACK of the first response would cause an endless loop.
		r.VersionInfo = cmp.Or(r.GetVersionInfo(), "refused")
	}
	select {
	case cs.activity <- struct{}{}:
	default: // a signal is already pending
	}
	return nil
}

// recordAck records an ACK or a NACK.
func (c *client) recordAck(sent *discoveryv3.DiscoveryResponse, r *discoveryv3.DiscoveryRequest) {
	why := ""
	if r.GetErrorDetail() != nil {
		why = cmp.Or(r.GetErrorDetail().GetMessage(), "no reason given")
	}
	if sent.GetTypeUrl() != resource.RouteType {
		c.rejected[sent.GetTypeUrl()] = why
		return
	}
	for _, one := range sent.GetResources() {
		if route, line, ok := lineOf(one); ok {
			c.rejected[route] = why
			if why == "" {
				c.acknowledged[route] = line
			}
		}
	}
}

// ackWait is how long a write waits for ACKs, so that a typical change is reported only once. The next poll picks up slower clients.
const ackWait = 250 * time.Millisecond

// await blocks until all clients of the route have acknowledged the split, or for at most ackWait.
func (cs *clients) await(ctx context.Context, split *proxy.Split) {
	ctx, cancel := context.WithTimeout(ctx, ackWait)
	defer cancel()
	for ctx.Err() == nil && cs.behind(split.Route, split.Line()) {
		select {
		case <-cs.activity:
		case <-ctx.Done():
		}
	}
}

func (cs *clients) behind(route, line string) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.streams {
		if slices.Contains(c.routes, route) && c.acknowledged[route] != line {
			return true
		}
	}
	return false
}

// state summarizes the clients of a route. If some lack the split, the problem and the percentages come from the oldest such stream.
func (cs *clients) state(split *proxy.Split, t *topology) proxy.State {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	_, listens := t.listeners[split.Route]
	connected := map[dialect]bool{}
	state := proxy.State{Split: split, Shares: split.Shares(), Stickiness: model.KeepsUsers, Undercounts: true}
	for _, id := range slices.Sorted(maps.Keys(cs.streams)) {
		c := cs.streams[id]
		// An Envoy that rejected its listener never subscribes to the route.
		if !slices.Contains(c.routes, split.Route) && !(listens && c.dialect == envoy && c.rejected[resource.ListenerType] != "") {
			continue
		}
		connected[c.dialect] = true
		if why := c.syncProblem(split, t); why != "" && state.Problem == nil {
			state.Problem, state.Shares = fmt.Errorf("%s client %q %s", c.dialect, c.node, why), nil
			if old, err := proxy.ParseLine(split.Route, c.acknowledged[split.Route]); err == nil {
				state.Shares = old.Shares()
			}
		}
	}
	switch {
	case len(connected) == 0:
		return proxy.State{Split: split, Problem: errors.New("no xDS client subscribes to the route; is Envoy or a gRPC client connected?")}
	case connected[proxyless]:
		state.Stickiness, state.Note = model.KeepsShare, "gRPC clients pick a random target for each call"
	case !listens:
		state.Stickiness, state.Note =
			"", "users stay on their target, and matches apply, only if Envoy's own listener has a Lua filter named "+luaFilter
	}
	return state
}

// syncProblem returns why the client does not apply a split, or "" if it does.
func (c *client) syncProblem(split *proxy.Split, t *topology) string {
	rejection := cmp.Or(c.rejected[resource.ListenerType], c.rejected[resource.ClusterType],
		c.rejected[resource.EndpointType], c.rejected[split.Route])
	switch {
	case rejection != "":
		return "rejected the configuration (NACK): " + rejection
	case c.acknowledged[split.Route] == split.Line():
		return ""
	case c.dialect == proxyless && t.ownCluster(split) != "":
		return "needs addresses of target " + t.ownCluster(split) + "; add them in the --proxies-file"
	}
	return "has not acknowledged the split yet"
}
