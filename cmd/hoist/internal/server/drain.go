package server

import (
	"context"
	"log/slog"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/transport"
)

const drainTimeHelp = "how long to keep serving after SIGTERM while /readyz fails, so that load balancers stop sending requests first"

func (s *settings) drainTime() (time.Duration, error) {
	return parseDuration("drain_time", s.DrainTime)
}

// afterDrain returns a context that ends drainTime after ctx does. In between, api fails readiness checks and keeps serving.
func afterDrain(
	ctx context.Context, api *transport.Server, drainTime time.Duration, logger *slog.Logger,
) (context.Context, context.CancelFunc) {
	if drainTime == 0 {
		return context.WithCancel(ctx)
	}
	serving, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		defer cancel()
		api.StartDrain(drainTime)
		logger.Info("draining: readiness checks fail, requests are still served", "drain_time", drainTime.String())
		timing.SleepUntil(serving, time.Now().Add(drainTime))
	})
	return serving, func() { stop(); cancel() }
}
