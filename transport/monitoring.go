package transport

import (
	"log/slog"
	"net"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/fasthttp1"
	"github.com/hoistflags/hoist/transport/metrics"
)

// ServeMetrics serves all metrics at /metrics of l, without authentication, until stop is called. It logs failures.
func ServeMetrics(l net.Listener, all prometheus.Gatherer, logger *slog.Logger) (stop func()) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(all, promhttp.HandlerOpts{}))
	server := newHTTPServer(mux, logger)
	go func() {
		// The wrapper lets net/http find the preface of HTTP/2 behind TLS.
		if err := ignoreClosed(server.Serve(fasthttp1.Listen(l, fasthttp1.Config{Off: true}))); err != nil {
			logger.Error("the metrics listener has failed", "error", err)
		}
	}()
	return func() {
		if err := server.Close(); err != nil {
			logger.Warn("cannot close the metrics listener", "error", err)
		}
	}
}

// metricsHandler serves /metrics on the API's port. It rejects no caller, so that monitoring keeps most series when its token expires.
func (s *Server) metricsHandler() http.Handler {
	all := promhttp.HandlerFor(s.cfg.Registry, promhttp.HandlerOpts{})
	public := promhttp.HandlerFor(metrics.WithoutNames(s.cfg.Registry), promhttp.HandlerOpts{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		if s.mayReadNames(r.Header) {
			all.ServeHTTP(w, r)
		} else {
			public.ServeHTTP(w, r)
		}
	})
}

// mayReadNames reports whether /metrics and /readyz may name tenants, environments, flags and tokens to the caller. A server requires a
// token for the whole cluster. An edge requires a token that may read all flags of all its environments.
func (s *Server) mayReadNames(h http.Header) bool {
	if s.auth.NoAuth || s.cfg.OpenMetrics {
		return true
	}
	token, err := s.auth.Authenticate(h)
	if err != nil {
		return false
	}
	e, isEdge := s.source.(*edge)
	if !isEdge {
		return token.Record.Allows(fsm.VerbReadCluster, model.Target{}) == nil
	}
	return token.Filter == nil && !slices.ContainsFunc(e.order, func(scope model.Scope) bool {
		return token.Record.Allows(fsm.VerbFollowConfig, model.Target{Tenant: scope.Tenant, Environment: scope.Environment}) != nil
	})
}
