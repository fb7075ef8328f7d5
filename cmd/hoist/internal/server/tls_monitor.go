package server

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/internal/system/certificate"
)

// monitorTLS exports the certificate's expiry time and the failed handshakes as metrics, and logs a daily warning once renewal is due.
func monitorTLS(ctx context.Context, k *certificate.Reloader, registry *prometheus.Registry, logger *slog.Logger) error {
	if k == nil {
		return nil
	}
	end := func() float64 {
		end, _ := k.Expiry(time.Now())
		return float64(end.Unix())
	}
	if err := registry.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "hoist_certificate_expiry_timestamp_seconds",
		Help: "Unix time at which the API certificate expires. Replace its files before then; no restart is needed."}, end)); err != nil {
		return err
	}
	for reason := range k.HandshakeFailures() {
		count := func() float64 { return float64(k.HandshakeFailures()[reason]) }
		if err := registry.Register(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "hoist_tls_handshake_failures_total",
			Help:        "TLS handshakes on the API port that the server or the client rejected.",
			ConstLabels: prometheus.Labels{"reason": reason}}, count)); err != nil {
			return err
		}
	}
	go func() {
		day := time.NewTicker(24 * time.Hour)
		defer day.Stop()
		for {
			warnOfExpiry(k, time.Now(), logger)
			select {
			case <-day.C:
			case <-ctx.Done():
				return
			}
		}
	}()
	return nil
}

func warnOfExpiry(k *certificate.Reloader, now time.Time, logger *slog.Logger) {
	end, due := k.Expiry(now)
	switch left := end.Sub(now); {
	case left <= 0:
		logger.Error("the API certificate has expired, so clients cannot connect: replace its files; no restart is needed",
			"valid_until", end)
	case due:
		logger.Warn("the API certificate expires soon: replace its files; no restart is needed",
			"valid_until", end, "days_left", int(left.Hours()/24))
	}
}
