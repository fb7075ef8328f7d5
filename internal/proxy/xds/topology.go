package xds

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	managerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/envoyproxy/go-control-plane/pkg/wellknown"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/proxy"
)

// topology holds the resources that depend only on the settings: listeners, clusters and their endpoints.
type topology struct {
	routes    []string
	listeners map[string]address              // Envoy's listen addresses by route
	targets   map[string][]address            // without addresses: a cluster of Envoy's own configuration
	timeouts  map[string]*durationpb.Duration // by route; absent: Envoy's default
}

type address struct {
	host string
	port uint32
}

func parseAddress(text string) (a address, ok bool) {
	host, port, errSplit := net.SplitHostPort(text)
	number, errPort := strconv.ParseUint(port, 10, 16)
	return address{host, uint32(number)}, errSplit == nil && errPort == nil && host != "" && number > 0
}

func (a address) isName() bool { return net.ParseIP(a.host) == nil }

func (a address) message() *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address: a.host, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: a.port}}}}
}

func readTopology(s proxy.Settings) (*topology, error) {
	timeouts, err := readTimeouts(s)
	if err != nil {
		return nil, err
	}
	t := &topology{routes: s.Routes, listeners: map[string]address{}, targets: map[string][]address{}, timeouts: timeouts}
	for _, route := range slices.Sorted(maps.Keys(s.Listeners)) {
		at, ok := parseAddress(s.Listeners[route])
		switch {
		case !slices.Contains(s.Routes, route):
			return nil, fmt.Errorf("listeners: %q is not among routes; add it there", route)
		case !ok || at.isName():
			return nil, fmt.Errorf("listeners: %s: %q is not IP:PORT, such as 0.0.0.0:8000", route, s.Listeners[route])
		}
		t.listeners[route] = at
	}
	for _, target := range slices.Sorted(maps.Keys(s.Targets)) {
		var all []address
		for _, text := range s.Targets[target] {
			at, ok := parseAddress(text)
			switch {
			case !ok:
				return nil, fmt.Errorf("targets: %s: %q is not HOST:PORT, such as 10.0.0.1:8080", target, text)
			case at.isName() && len(s.Targets[target]) > 1:
				return nil, fmt.Errorf("targets: %s: give IP addresses, or one host name alone", target)
			case slices.Contains(all, at):
				return nil, fmt.Errorf("targets: %s: %s is listed twice; remove one", target, text)
			}
			all = append(all, at)
		}
		t.targets[target] = all
	}
	return t, nil
}

func readTimeouts(s proxy.Settings) (map[string]*durationpb.Duration, error) {
	timeouts := map[string]*durationpb.Duration{}
	for _, route := range slices.Sorted(maps.Keys(s.Timeouts)) {
		timeout, err := duration.Parse(s.Timeouts[route])
		switch {
		case !slices.Contains(s.Routes, route):
			return nil, fmt.Errorf("timeouts: %q is not among routes; add it there", route)
		case err != nil || timeout != 0 && timeout < time.Millisecond: // Envoy rounds down to milliseconds
			return nil, fmt.Errorf("timeouts: %s: invalid duration %q: expected at least 1ms, such as 90s, or 0 for no timeout",
				route, s.Timeouts[route])
		}
		timeouts[route] = durationpb.New(timeout)
	}
	return timeouts, nil
}

// checkTargets rejects a split that uses a target that is missing from the settings. Clients would accept it and fail those requests.
func (t *topology) checkTargets(split *proxy.Split) error {
	for _, target := range split.Used() {
		if _, ok := t.targets[target]; !ok {
			return fmt.Errorf("target %s not found; add it under targets in the --proxies-file", target)
		}
	}
	return nil
}

// ownCluster returns a target of the split that Envoy's own configuration must define, or "".
func (t *topology) ownCluster(split *proxy.Split) string {
	for _, target := range split.Used() {
		if len(t.targets[target]) == 0 {
			return target
		}
	}
	return ""
}

// resources returns all resources except the routes, by type and name.
func (t *topology) resources(d dialect) map[resource.Type]map[string]types.Resource {
	all := map[resource.Type]map[string]types.Resource{resource.ListenerType: {}, resource.ClusterType: {}, resource.EndpointType: {}}
	for _, route := range t.routes {
		if d == proxyless {
			all[resource.ListenerType][route] = &listenerv3.Listener{
				Name:        route,
				ApiListener: &listenerv3.ApiListener{ApiListener: connectionManager(d, route)},
			}
		} else if at, ok := t.listeners[route]; ok {
			filter := &listenerv3.Filter{
				Name:       wellknown.HTTPConnectionManager,
				ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: connectionManager(d, route)},
			}
			all[resource.ListenerType][route] = &listenerv3.Listener{Name: route, Address: at.message(),
				FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{filter}}}}
		}
	}
	for target, addresses := range t.targets {
		if len(addresses) > 0 {
			all[resource.ClusterType][target], all[resource.EndpointType][target] =
				cluster(d, target, addresses), endpoints(target, addresses)
		}
	}
	return all
}

// connectionManager returns the HTTP connection manager of a route. Envoy's Lua filter is empty, because the script is part of the routes.
func connectionManager(d dialect, route string) *anypb.Any {
	m := &managerv3.HttpConnectionManager{StatPrefix: route,
		RouteSpecifier: &managerv3.HttpConnectionManager_Rds{Rds: &managerv3.Rds{RouteConfigName: route, ConfigSource: adsSource()}}}
	add := func(name string, config proto.Message) {
		m.HttpFilters = append(m.HttpFilters, &managerv3.HttpFilter{
			Name:       name,
			ConfigType: &managerv3.HttpFilter_TypedConfig{TypedConfig: pack(config)},
		})
	}
	if d == envoy {
		m.UseRemoteAddress = wrapperspb.Bool(true) // otherwise Envoy trusts the X-Forwarded-For header of clients
		m.UpgradeConfigs = []*managerv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: "websocket"}}
		add(luaFilter, &luav3.Lua{})
	}
	add(wellknown.Router, &routerv3.Router{})
	return pack(m)
}

// cluster serves IP addresses over EDS, and leaves a host name to the client's DNS, because EDS takes no names. readTopology ensures
// that a name is the only address of its target.
func cluster(d dialect, target string, addresses []address) *clusterv3.Cluster {
	c := &clusterv3.Cluster{Name: target, ConnectTimeout: durationpb.New(2 * time.Second)}
	discovery := clusterv3.Cluster_STRICT_DNS
	if d == proxyless {
		discovery = clusterv3.Cluster_LOGICAL_DNS // the only DNS discovery type that gRPC supports
		c.LrsServer = &corev3.ConfigSource{ConfigSourceSpecifier: &corev3.ConfigSource_Self{Self: &corev3.SelfConfigSource{}}}
	}
	if addresses[0].isName() {
		c.LoadAssignment, c.DnsLookupFamily = endpoints(target, addresses), clusterv3.Cluster_V4_PREFERRED
	} else {
		discovery, c.EdsClusterConfig = clusterv3.Cluster_EDS, &clusterv3.Cluster_EdsClusterConfig{EdsConfig: adsSource()}
	}
	c.ClusterDiscoveryType = &clusterv3.Cluster_Type{Type: discovery}
	return c
}

func endpoints(target string, addresses []address) *endpointv3.ClusterLoadAssignment {
	// gRPC ignores endpoints without a locality that has a weight.
	group := &endpointv3.LocalityLbEndpoints{Locality: &corev3.Locality{Zone: "all"}, LoadBalancingWeight: wrapperspb.UInt32(1)}
	for _, at := range addresses {
		group.LbEndpoints = append(group.LbEndpoints, &endpointv3.LbEndpoint{
			HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: at.message()}}})
	}
	return &endpointv3.ClusterLoadAssignment{ClusterName: target, Endpoints: []*endpointv3.LocalityLbEndpoints{group}}
}

// adsSource returns a config source that refers to the same ADS stream.
func adsSource() *corev3.ConfigSource {
	return &corev3.ConfigSource{
		ResourceApiVersion:    corev3.ApiVersion_V3,
		ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}},
	}
}

// pack wraps a message in an Any. That fails only for invalid UTF-8, and these messages contain only validated keys and quoted strings.
func pack(m proto.Message) *anypb.Any {
	packed, err := anypb.New(m)
	if err != nil {
		panic(err)
	}
	return packed
}
