package server

import (
	"context"
	"log/slog"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/transport/client"
)

// edgeStaleAfter is the age of an environment's flags above which the edge logs a warning. The alert for stale edges has the same limit.
const edgeStaleAfter = 30 * time.Second

// logStaleness logs one line when a replica becomes stale, and one when it is current again, until ctx ends.
func logStaleness(ctx context.Context, status func() client.Status, logger *slog.Logger) {
	for wasStale := false; timing.SleepUntil(ctx, time.Now().Add(time.Second)); {
		s := status()
		isStale := s.Epoch != "" && s.Age() > edgeStaleAfter
		switch {
		case isStale && !wasStale:
			logger.Warn("this edge is stale: no upstream confirms its data, so it may serve outdated flags",
				"age", s.Age().Round(time.Second), "connected", s.Connected)
		case !isStale && wasStale:
			logger.Info("this edge is current again", "revision", s.Revision)
		}
		wasStale = isStale
	}
}
