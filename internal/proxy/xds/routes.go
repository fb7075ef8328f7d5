package xds

import (
	_ "embed"
	"fmt"
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hoistflags/hoist/internal/proxy"
	"github.com/hoistflags/hoist/internal/proxy/internal/lua"
)

const (
	luaFilter    = "hoist"          // name of the filter that runs the script
	targetHeader = "x-hoist-target" // header in which the script sets the chosen target
	metadataKey  = "hoist"          // metadata key of the split in a route configuration
)

//go:embed envoy.lua
var envoyScript string

// envoyRoutes returns routes that match the target that the Lua script chose. A listener without the Lua filter falls through to the
// weighted route.
func (t *topology) envoyRoutes(split *proxy.Split) *routev3.RouteConfiguration {
	var routes []*routev3.Route
	for _, target := range split.Used() {
		routes = append(routes, route(clusterAction(target), matchHeader(targetHeader, target)))
	}
	routes = append(routes, weightedRoute(envoy, split))
	for _, r := range routes {
		r.GetRoute().Timeout = t.timeouts[split.Route]
	}
	c := routeConfiguration(split, routes)
	c.RequestHeadersToRemove = []string{targetHeader}
	// Only Envoy can validate its own clusters. hoist's clusters are already checked, and may still be warming when the routes arrive.
	c.ValidateClusters = wrapperspb.Bool(t.ownCluster(split) != "")
	source := &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: script(split)}}
	c.VirtualHosts[0].TypedPerFilterConfig = map[string]*anypb.Any{
		luaFilter: pack(&luav3.LuaPerRoute{Override: &luav3.LuaPerRoute_SourceCode{SourceCode: source}})}
	return c
}

// script returns envoy.lua preceded by the split. Names and values are keys, which Go and Lua quote identically.
func script(split *proxy.Split) string {
	var pieces, matches strings.Builder
	for _, p := range split.Pieces {
		fmt.Fprintf(&pieces, "{%d, %q}, ", p.From, p.Target)
	}
	for _, m := range split.Matches {
		fmt.Fprintf(&matches, "{%q, %q, %q}, ", m.On, m.Value, m.Target)
	}
	return fmt.Sprintf("local split = {header = %q, user = %q, salt = '%x', anonymous = %q, pieces = {%s}, matches = {%s}}\n%s\n%s",
		targetHeader, split.User, split.Salt, split.Nobody, &pieces, &matches, lua.Cookie, envoyScript)
}

// grpcRoutes starts with a never-matching route for each target. gRPC drops a cluster that no route names, and fails calls while it adds
// the cluster again (grpc/grpc-go#8865).
func (t *topology) grpcRoutes(split *proxy.Split) *routev3.RouteConfiguration {
	var routes []*routev3.Route
	for _, target := range split.Targets {
		if len(t.targets[target]) > 0 {
			routes = append(routes, route(clusterAction(target), matchHeader(targetHeader, "yes"), matchHeader(targetHeader, "no")))
		}
	}
	for _, m := range split.Matches {
		routes = append(routes, route(clusterAction(m.Target), matchHeader(m.On, m.Value)))
	}
	return routeConfiguration(split, append(routes, weightedRoute(proxyless, split)))
}

// weightedRoute returns a route that picks a random target for each request.
func weightedRoute(d dialect, split *proxy.Split) *routev3.Route {
	weighted, total := &routev3.WeightedCluster{}, uint32(0)
	for _, s := range split.Shares() {
		weighted.Clusters = append(weighted.Clusters,
			&routev3.WeightedCluster_ClusterWeight{Name: s.Target, Weight: wrapperspb.UInt32(uint32(s.Share))})
		total += uint32(s.Share)
	}
	if d == proxyless {
		weighted.TotalWeight = wrapperspb.UInt32(total) //nolint:staticcheck // deprecated, but grpc-js needs it
	}
	return route(&routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_WeightedClusters{WeightedClusters: weighted}})
}

// routeConfiguration embeds the split as metadata, so that an ACK identifies the split that the client has.
func routeConfiguration(split *proxy.Split, routes []*routev3.Route) *routev3.RouteConfiguration {
	line := &structpb.Struct{Fields: map[string]*structpb.Value{"split": structpb.NewStringValue(split.Line())}}
	return &routev3.RouteConfiguration{
		Name:         split.Route,
		Metadata:     &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{metadataKey: line}},
		VirtualHosts: []*routev3.VirtualHost{{Name: split.Route, Domains: []string{"*"}, Routes: routes}},
	}
}

// lineOf extracts the route and its split from a resource. It returns false unless the resource is a route configuration.
func lineOf(resource *anypb.Any) (route, line string, ok bool) {
	c := &routev3.RouteConfiguration{}
	err := resource.UnmarshalTo(c)
	return c.GetName(), c.GetMetadata().GetFilterMetadata()[metadataKey].GetFields()["split"].GetStringValue(), err == nil
}

func route(action *routev3.RouteAction, headers ...*routev3.HeaderMatcher) *routev3.Route {
	return &routev3.Route{Action: &routev3.Route_Route{Route: action},
		Match: &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}, Headers: headers}}
}

func clusterAction(target string) *routev3.RouteAction {
	return &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: target}}
}

// matchHeader returns a matcher for the exact value of a header, or of cookie:NAME.
func matchHeader(name, value string) *routev3.HeaderMatcher {
	match := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: value}}
	if cookie, ok := strings.CutPrefix(name, "cookie:"); ok {
		pattern := fmt.Sprintf(`(.*;)?[ \t]*%s[ \t]*=[ \t]*(%[2]s|"%[2]s")[ \t]*(;.*)?`, regexp.QuoteMeta(cookie), regexp.QuoteMeta(value))
		name, match.MatchPattern = "cookie", &matcherv3.StringMatcher_SafeRegex{SafeRegex: &matcherv3.RegexMatcher{Regex: pattern}}
	}
	return &routev3.HeaderMatcher{Name: strings.ToLower(name), HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: match}}
}
