package server

import (
	"context"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport"
)

const metricsHTTPHelp = "listen address that serves all metrics without a token, with the API's TLS settings; let only monitoring reach it"

// serveMetrics serves /metrics on address, without authentication, until stop is called. It does nothing if address is empty.
func serveMetrics(
	ctx context.Context, address string, registry *prometheus.Registry, certReloader *certificate.Reloader, logger *slog.Logger,
) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, failure.New("--metrics-http with a free port of this machine, such as 127.0.0.1:7703", "metrics_http: %v", err)
	}
	if certReloader != nil {
		listener = certReloader.Listen(listener)
	}
	return transport.ServeMetrics(listener, registry, logger), nil
}
