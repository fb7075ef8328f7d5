package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
	"github.com/hoistflags/hoist/internal/proxy/gateway"
	"github.com/hoistflags/hoist/internal/proxy/xds"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/internal/system/kube"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// openProxies parses the proxies file and opens the output of each proxy. stop closes them.
func openProxies(path string, environments []string, logger *slog.Logger) (proxies *proxy.File, stop func(), err error) {
	proxies, _, err = readIntegration("proxies_file", path, func(document []byte) (*proxy.File, error) {
		return proxy.Parse(document, proxyKinds(logger))
	})
	if err != nil {
		return nil, nil, err
	}
	if err := proxies.Follows(environments); err != nil {
		return nil, nil, failure.New("fix the file, or add the environment with --env", "proxies_file: %v", err)
	}
	if err := proxies.Open(); err != nil {
		return nil, nil, failure.New("fix the file; docs/guides/proxies.md lists the settings of each kind", "proxies_file: %v", err)
	}
	return proxies, func() {
		if err := proxies.Close(); err != nil {
			logger.Warn("cannot close a proxy's output", "error", err)
		}
	}, nil
}

// proxyKinds returns all proxy kinds, including those that depend on package transport.
func proxyKinds(logger *slog.Logger) map[string]proxy.Kind {
	kinds := proxy.Builtin()
	kinds["xds"] = xds.Kind(func(s proxy.Settings, plain net.Listener) (net.Listener, error) {
		certReloader, err := certificate.Open(certificate.Files{Cert: s.TLSCertFile, Key: s.TLSKeyFile, ClientCA: s.TLSClientCAFile},
			logger)
		if err != nil {
			return nil, err
		}
		return certReloader.Listen(plain), nil
	})
	kinds["gateway"] = gateway.Kind(func(s proxy.Settings) (gateway.Namespace, error) {
		cluster, err := kube.Connect(s.Kubeconfig, s.Context)
		if err != nil {
			return gateway.Namespace{}, err
		}
		return gateway.Namespace{Client: cluster, Name: cmp.Or(s.Namespace, cluster.Namespace), Manager: kube.FieldManager}, nil
	})
	return kinds
}

// syncProxies keeps the local proxies in sync with their routes until stop is called. After that, they keep their last split.
func syncProxies(ctx context.Context, proxies *proxy.File, followed []transport.Followed, logger *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var working sync.WaitGroup
	for i, f := range followed {
		list := proxies.Of(f.Environment, i == 0)
		if len(list) == 0 {
			continue
		}
		reconciler := &proxy.Reconciler{Proxies: list, Live: f.Replica.Live(), Logger: logger.With("environment", f.Environment),
			Current: func() bool { return f.Replica.Status().Connected },
			Exchange: func(ctx context.Context, reports []fsm.RouteReport) ([]proxy.Route, error) {
				return exchangeRoutes(ctx, f, reports)
			}}
		working.Go(func() { reconciler.Run(ctx) })
	}
	return func() { cancel(); working.Wait() }
}

// exchangeRoutes reports the proxies' status to the upstream server and returns the current routes.
func exchangeRoutes(ctx context.Context, f transport.Followed, reports []fsm.RouteReport) ([]proxy.Route, error) {
	server := f.Replica.Upstream()
	if server == nil {
		return nil, errors.New("no server has responded yet")
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request := &hoistv1.ReportRoutesRequest{Environment: f.Environment}
	for _, r := range reports {
		request.Reports = append(request.Reports, wire.EncodeRouteReport(r))
	}
	got, err := server.Routes.Report(ctx, request)
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return nil, errors.New("the upstream is another edge; proxies require --upstream to be a server")
	}
	if err != nil {
		return nil, err
	}
	var routes []proxy.Route
	for _, m := range got.GetRoutes() {
		route := &model.Route{RoutePlan: *wire.DecodeRoute(m), Revision: m.GetRevision(), Fallbacks: m.GetFallbackTargets()}
		for _, o := range m.GetOutputs() {
			route.Outputs = append(route.Outputs, model.RouteOutput{Name: o.GetName(), At: o.GetReportedAt().AsTime().UnixMilli()})
		}
		routes = append(routes,
			proxy.Route{Route: route, CountEvery: m.GetCountEvery().AsDuration(), ReportsTargets: got.GetAcceptsTargets()})
	}
	return routes, nil
}
