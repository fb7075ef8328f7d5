// Package xds serves routes to Envoy and to proxyless gRPC clients over the aggregated discovery service (ADS).
//
// Invariant: a split is active once a client has acknowledged it and no connected client lacks it. Listeners and clusters depend only on
// the settings, so a split changes one resource, and an edge that starts without a server removes nothing from its clients.
package xds

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	loadv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	serverv3 "github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/hoistflags/hoist/internal/proxy"
)

// Secure wraps a listener with the mutual TLS configuration of the settings.
type Secure func(proxy.Settings, net.Listener) (net.Listener, error)

// Kind returns the proxy kind for xDS.
func Kind(secure Secure) proxy.Kind {
	return proxy.Kind{
		Needs: []string{"listen", "folder", "routes", "targets"},
		Takes: []string{"listeners", "timeouts", "tls_cert_file", "tls_key_file", "tls_client_ca_file"},
		Open:  func(s proxy.Settings) (proxy.Output, error) { return open(s, secure) },
	}
}

// dialect is a type of xDS client. Envoy and gRPC need different resources under the same names.
type dialect string

const (
	envoy     dialect = "Envoy"
	proxyless dialect = "gRPC"
)

func dialectOf(node *corev3.Node) dialect {
	if strings.HasPrefix(strings.ToLower(node.GetUserAgentName()), "grpc") {
		return proxyless
	}
	return envoy
}

// server is the proxy.Output for xDS. The embedded load makes it a proxy.Counter too.
type server struct {
	*load
	topology *topology
	clients  *clients
	routes   map[dialect]*cache.LinearCache
	splits   map[string]*proxy.Split // the served splits, by route
	folder   proxy.Folder            // persists the splits for the next start
	unsaved  map[string]bool         // routes whose split could not be persisted
	grpc     *grpc.Server
	ended    chan error // receives the result of Serve
}

// open restores the stored splits before it listens, so that the first client already gets them.
func open(settings proxy.Settings, secure Secure) (*server, error) {
	t, err := readTopology(settings)
	if err != nil {
		return nil, err
	}
	s := &server{load: newLoad(t), topology: t, clients: newClients(), routes: map[dialect]*cache.LinearCache{},
		splits: map[string]*proxy.Split{}, folder: proxy.Folder(settings.Folder), unsaved: map[string]bool{}, ended: make(chan error, 1)}
	resources := s.caches()
	if err := s.restore(); err != nil {
		return nil, err
	}
	listener, err := listen(settings, secure)
	if err != nil {
		return nil, err
	}
	// Keepalive pings end the stream of a client whose machine is gone, which would otherwise block rollouts indefinitely.
	s.grpc = grpc.NewServer(grpc.WaitForHandlers(true),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}))
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s.grpc, serverv3.NewServer(context.Background(), resources, s.clients.callbacks()))
	loadv3.RegisterLoadReportingServiceServer(s.grpc, s.load)
	go func() { s.ended <- s.grpc.Serve(listener) }()
	return s, nil
}

// caches creates one cache per dialect and resource type. A linear cache sends only the changed route, so a rejected route does not block
// others.
func (s *server) caches() cache.Cache {
	mux := &cache.MuxCache{Caches: map[string]cache.Cache{},
		Classify: func(r *cache.Request) string { return string(dialectOf(r.GetNode())) + r.GetTypeUrl() }}
	for _, d := range []dialect{envoy, proxyless} {
		s.routes[d] = cache.NewLinearCache(resource.RouteType)
		mux.Caches[string(d)+resource.RouteType] = s.routes[d]
		for typeURL, all := range s.topology.resources(d) {
			mux.Caches[string(d)+typeURL] = cache.NewLinearCache(typeURL, cache.WithInitialResources(all))
		}
	}
	return mux
}

// restore serves the persisted splits, so that a client can start while no hoist server is reachable.
func (s *server) restore() error {
	stored, err := s.folder.Read(context.Background())
	for _, route := range s.topology.routes {
		if split := stored[route].Split; split != nil && s.topology.checkTargets(split) == nil {
			err = errors.Join(err, s.serve(split))
		}
	}
	return err
}

// listen requires mutual TLS on non-loopback addresses, because a client can block a rollout or report errors, and its node ID is
// unauthenticated.
func listen(s proxy.Settings, secure Secure) (net.Listener, error) {
	at, err := net.ResolveTCPAddr("tcp", s.Listen)
	mutual := s.TLSCertFile != "" && s.TLSKeyFile != "" && s.TLSClientCAFile != ""
	switch {
	case err != nil:
		return nil, fmt.Errorf("listen: %w", err)
	case !mutual && s.TLSCertFile+s.TLSKeyFile+s.TLSClientCAFile != "":
		return nil, errors.New("tls_cert_file, tls_key_file and tls_client_ca_file go together; give all three")
	case !mutual && !at.IP.IsLoopback():
		return nil, fmt.Errorf("listen: %s is not on loopback; give tls_cert_file, tls_key_file and tls_client_ca_file", s.Listen)
	}
	plain, err := net.Listen("tcp", s.Listen)
	if err != nil || !mutual {
		return plain, err
	}
	secured, err := secure(s, plain)
	if err != nil {
		return nil, errors.Join(err, plain.Close())
	}
	return secured, nil
}

// Read returns the splits as the clients have acknowledged them.
func (s *server) Read(context.Context) (map[string]proxy.State, error) {
	states := map[string]proxy.State{}
	for route, split := range s.splits {
		state := s.clients.state(split, s.topology)
		state.Rewrite = s.unsaved[route]
		states[route] = state
	}
	return states, nil
}

// CheckTargets reports which targets the settings list. It cannot tell whether Envoy's own configuration defines a cluster.
func (s *server) CheckTargets(_ context.Context, split *proxy.Split) (map[string]bool, error) {
	has := map[string]bool{}
	for _, target := range split.Targets {
		if addresses, isListed := s.topology.targets[target]; !isListed || len(addresses) > 0 {
			has[target] = isListed
		}
	}
	return has, nil
}

// Write sends the split before it persists it, so that a slow disk does not delay a kill.
func (s *server) Write(ctx context.Context, split *proxy.Split) error {
	if err := s.topology.checkTargets(split); err != nil {
		return err
	}
	if err := s.serve(split); err != nil {
		return err
	}
	err := s.folder.Write(ctx, split)
	s.unsaved[split.Route] = err != nil
	s.clients.await(ctx, split)
	return err
}

func (s *server) serve(split *proxy.Split) error {
	s.splits[split.Route] = split
	err := s.routes[envoy].UpdateResource(split.Route, s.topology.envoyRoutes(split))
	if s.topology.ownCluster(split) == "" { // gRPC clients have no clusters of their own, and would fail their calls
		err = errors.Join(err, s.routes[proxyless].UpdateResource(split.Route, s.topology.grpcRoutes(split)))
	}
	return err
}

// Close ends all streams. Clients keep their last configuration.
func (s *server) Close() error {
	s.grpc.Stop()
	if err := <-s.ended; !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}
