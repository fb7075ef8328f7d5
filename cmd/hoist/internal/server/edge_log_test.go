package server

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/client"
)

func TestLogStaleness_LogsStartAndEndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var log strings.Builder
		began := time.Now()
		logStaleness(ctx, func() (s client.Status) {
			if s.Epoch, s.KnownAt = "e", began; time.Since(began) > time.Minute {
				s.KnownAt = time.Now()
			}
			return s
		}, slog.New(slog.NewTextHandler(&log, nil)))
		require.Regexp(t, `^.*WARN.*is stale.*age=31s.*\n.*INFO.*is current again.*\n$`, log.String())
	})
}
