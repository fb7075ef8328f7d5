package auth

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// Logging of denied requests is rate-limited, so that token guessing cannot fill the disk.
const (
	denialsAtOnce    = 10
	denialsPerSecond = 1
)

// denials rate-limits the logging of denied requests. They are not in the audit log, which records only changes.
type denials struct {
	once    sync.Once
	pace    *rate.Limiter
	skipped atomic.Uint64 // denials suppressed since the last logged one
}

// allow reports whether to log a denial, and how many were suppressed since the last logged one.
func (d *denials) allow() (skipped uint64, ok bool) {
	d.once.Do(func() { d.pace = rate.NewLimiter(denialsPerSecond, denialsAtOnce) })
	if !d.pace.Allow() {
		d.skipped.Add(1)
		return 0, false
	}
	return d.skipped.Swap(0), true
}

// Denied logs a request that failed authentication or authorization.
func (a *Authenticator) Denied(caller Caller, what string, why error) {
	skipped, ok := a.denials.allow()
	if !ok {
		return
	}
	attrs := append(caller.Attrs(), slog.String("what", what), slog.Any("error", why), slog.Uint64("more", skipped))
	a.logger.LogAttrs(context.Background(), slog.LevelWarn, "denied", attrs...)
}

// Attrs returns log attributes that identify the caller. They never include a token's secret.
func (c Caller) Attrs() []slog.Attr {
	return []slog.Attr{slog.String("actor", c.Actor.Kind), slog.String("actor_id", c.Actor.ID), slog.String("token", c.Actor.Token)}
}
