package demo

import (
	"context"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

const pollTimeout = 10 * time.Second

// pollUntilDone calls poll at an interval until ctx ends. It logs an error once while the error repeats. It does not log that a server is
// unavailable, because servers are killed on purpose.
func pollUntilDone(ctx context.Context, interval time.Duration, poll func(context.Context) error, logf func(string, ...any)) {
	logged := ""
	for timing.SleepUntil(ctx, time.Now().Add(interval)) {
		attempt, cancel := context.WithTimeout(ctx, pollTimeout)
		err := poll(attempt)
		cancel()
		switch {
		case err == nil:
			logged = ""
		case ctx.Err() == nil && !isOutage(err) && err.Error() != logged:
			logged = err.Error()
			logf("%s", logged)
		}
	}
}

// isOutage reports whether a request failed because no server could serve it in time.
func isOutage(err error) bool {
	code := failure.From(err).Code
	return code == failure.ExitUnavailable || code == failure.ExitTimeout || failure.IsConnectionLost(err)
}
