package server

import (
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/providers"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/service"
)

// This file assembles the system of the closed-loop test in virtual time: a server, an edge and the Go SDK, connected in memory.

// memoryLog is the log of a single server that checks and applies each proposal at once.
type memoryLog struct {
	mu    sync.Mutex
	store *fsm.Store
}

func (*memoryLog) Leading() (uint64, bool)                     { return 1, true }
func (*memoryLog) Now() time.Time                              { return time.Now() }
func (*memoryLog) Changed() <-chan struct{}                    { return nil }
func (*memoryLog) Age() time.Duration                          { return 0 }
func (l *memoryLog) ReadIndex(context.Context) (uint64, error) { return l.store.State().Index(), nil }

func (l *memoryLog) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	stamped := *p
	stamped.At = time.Now().UnixMilli()
	var receipt fsm.Receipt
	err := changecheck.Submit(ctx, l.store.State, &stamped, func(checked *fsm.Proposal) error {
		out := l.store.Apply([]fsm.Entry{{Index: l.store.State().Index() + 1, Term: 1, Data: checked.Encode()}})[0]
		receipt = out.Receipt
		return out.Err
	})
	return receipt, err
}

// singleServer reports no other servers, so --wait has none to wait for.
type singleServer struct{ service.ClusterAdmin }

func (singleServer) Status() service.ClusterStatus { return service.ClusterStatus{} }

// memoryLink is a listener with in-memory connections, which can be cut.
type memoryLink struct {
	accepted chan net.Conn
	closed   chan struct{}
	close    func()

	mu    sync.Mutex
	conns []net.Conn
	cut   bool
}

func newMemoryLink() *memoryLink {
	l := &memoryLink{accepted: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	return l
}

func (l *memoryLink) Addr() net.Addr { return &net.UnixAddr{Name: "memory"} }
func (l *memoryLink) Close() error   { l.close(); return nil }

func (l *memoryLink) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memoryLink) dial(context.Context, string, string) (net.Conn, error) {
	if l.isCut() {
		return nil, errors.New("network is unreachable")
	}
	near, far := net.Pipe()
	l.mu.Lock()
	l.conns = append(l.conns, near)
	l.mu.Unlock()
	select {
	case l.accepted <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memoryLink) isCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cut
}

// setCut closes all connections, and sets whether new ones fail.
func (l *memoryLink) setCut(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		c.Close()
	}
	l.cut, l.conns = cut, nil
}

// simulatedPlans is plans with a simulated metric source.
type simulatedPlans struct {
	plans
	sources rollout.Sources
}

func (p simulatedPlans) ProbeBaselines(
	ctx context.Context, state *fsm.State, env *fsm.Environment, g *model.Guard,
) (map[string]model.Measurement, []string, error) {
	return p.sources.ProbeBaselines(ctx, state, env, g)
}

func (p simulatedPlans) ProbeGuard(ctx context.Context, environment string, g *model.Guard) ([]string, error) {
	return p.sources.ProbeGuard(ctx, environment, g)
}

func (p simulatedPlans) Probe(ctx context.Context, environment string, r *model.Rollout, metrics []*model.Metric) []model.MetricMeasured {
	return p.sources.Probe(ctx, environment, r, metrics)
}

// simulatedCluster is a server with its controller and collector, an edge, and an SDK behind the edge. It stops when its test ends.
type simulatedCluster struct {
	t        *testing.T
	log      *memoryLog
	api      *transport.Server
	edgeLink *memoryLink // from the edge to the server
	edge     *transport.Server
	sdk      *client.Client
	pager    guardPager
}

// loopStreamAge outlasts every scenario. A stream ends at a time that no seed controls, and reconnecting can exceed loopDelivery.
const loopStreamAge = 365 * 24 * time.Hour

// startSimulatedServer starts a cluster without the edge and the SDK.
func startSimulatedServer(t *testing.T, version int, sources rollout.Sources) *simulatedCluster {
	store := fsm.NewStore()
	c := &simulatedCluster{t: t, log: &memoryLog{store: store}}
	c.proposeAsSystem(fsm.BootstrapCommands("server", "cluster", "epoch")[0])
	c.proposeAsSystem(fsm.RaiseVersion{Version: version})
	configured, err := readIntegrations("", "")
	require.NoError(t, err)
	intake := &events{store: store, Collector: collector.New(collector.Config{Store: store, Cluster: c.log})}
	c.api, err = transport.NewCore(transport.Config{
		Store: store, Node: c.log, Calendars: calendars{}, Plans: simulatedPlans{plans{configured}, sources},
		Judge: experimentAnalyzer{configured}, Events: intake, Admin: singleServer{}, NoPreview: true, StreamAge: loopStreamAge,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.api.Close()) })
	controller := &rollout.Controller{
		Store:    store,
		Cluster:  c.log,
		Clients:  c.api,
		Sources:  sources,
		Audience: &c.pager,
		Notifier: &c.pager,
	}
	var running sync.WaitGroup
	running.Go(func() { controller.Run(t.Context()) })
	running.Go(func() { intake.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return c
}

func startSimulatedCluster(t *testing.T, version int, metricSource *application) *simulatedCluster {
	sources, logger := providers.Open(metricSource), slog.New(slog.DiscardHandler)
	sources.Prometheus = metricSource
	c := startSimulatedServer(t, version, sources)
	var upstream *http.Client
	c.edgeLink, upstream = c.serveInMemory(c.api)
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: []string{"http://localhost"}, HTTPClient: upstream, Environment: "dev", ReportUse: true, Edge: true, Instance: "edge",
		Token: c.createToken("edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}}), Application: "hoist-edge",
	})
	require.NoError(t, err)
	t.Cleanup(func() { replica.Close() })
	require.NoError(t, replica.Ready(t.Context()))
	c.edge, err = transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true, StreamAge: loopStreamAge,
	})
	require.NoError(t, err)
	_, toEdge := c.serveInMemory(c.edge)
	c.sdk, err = client.Open(t.Context(), client.Config{
		Addr: "http://localhost", HTTPClient: toEdge, Environment: "dev", Application: "shop", Instance: "shop", Logger: logger,
	})
	require.NoError(t, err)
	t.Cleanup(func() { c.sdk.Close() })
	return c
}

// serveInMemory returns a link to the server, and a client whose every request uses that link.
func (c *simulatedCluster) serveInMemory(server *transport.Server) (*memoryLink, *http.Client) {
	link, done := newMemoryLink(), make(chan error, 1)
	go func() { done <- server.Serve(link) }()
	c.t.Cleanup(func() {
		link.setCut(true)
		require.NoError(c.t, server.Close())
		require.NoError(c.t, <-done)
	})
	return link, &http.Client{Transport: &http.Transport{DialContext: link.dial}}
}

func (c *simulatedCluster) proposeAsSystem(command fsm.Command) {
	encoded, err := fsm.EncodeCommand(command)
	require.NoError(c.t, err)
	_, err = c.log.Propose(c.t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: encoded})
	require.NoError(c.t, err)
}

// createToken returns the credential of a new token.
func (c *simulatedCluster) createToken(owner string, g model.Grant) string {
	g.Tenant, g.Owner = fsm.DefaultTenant, owner
	id := (owner + strings.Repeat("0", 12))[:12]
	credential := model.FormatCredential(g.Kind, id, strings.Repeat("s", 43))
	digest := model.CredentialDigest(credential)
	c.proposeAsSystem(fsm.CreateToken{ID: id, Digest: hex.EncodeToString(digest[:]), Grant: g})
	return credential
}

func (c *simulatedCluster) environment() *fsm.Environment {
	env, _ := c.log.store.State().Environment(fsm.DefaultTenant, "dev")
	return env
}
