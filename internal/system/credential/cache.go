// Package credential caches a short-lived credential, and keeps it through an outage of its issuer.
package credential

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	renewTimeout = time.Minute      // for one renewal
	renewWait    = time.Second      // how long a caller with a valid credential waits for a renewal
	renewRetry   = 30 * time.Second // between failed renewals while the credential is valid
)

var logger atomic.Pointer[slog.Logger]

// SetLogger sets the logger for the failed renewals of all caches of the process.
func SetLogger(l *slog.Logger) { logger.Store(l) }

// Lease is a credential with its lifetime.
type Lease[T any] struct {
	Value   T
	Refresh time.Time // when to renew it
	Expires time.Time // zero if it has no known expiry
}

// Cache holds one credential for concurrent callers. The zero value is ready to use.
type Cache[T any] struct {
	mu       sync.Mutex
	key      string
	lease    *Lease[T]
	renewing *renewal[T] // nil unless one is running for key
}

// renewal is one call of a renew function. Its result is valid after done is closed.
type renewal[T any] struct {
	done  chan struct{}
	began time.Time
	lease Lease[T]
	err   error
}

// Get returns the credential. It calls renew, once for all callers, if the credential is due or was obtained for another key. While the
// previous credential is valid, a slow or failed renewal returns that one, and a failure is logged.
func (c *Cache[T]) Get(ctx context.Context, key string, renew func(context.Context) (Lease[T], error)) (value T, err error) {
	c.mu.Lock()
	if key != c.key {
		c.key, c.lease, c.renewing = key, nil, nil
	}
	held := c.lease
	if held.valid() && time.Now().Before(held.Refresh) {
		c.mu.Unlock()
		return held.Value, nil
	}
	if c.renewing == nil {
		c.renewing = &renewal[T]{done: make(chan struct{}), began: time.Now()}
		go c.run(context.WithoutCancel(ctx), c.renewing, renew)
	}
	r := c.renewing
	c.mu.Unlock()
	for patience := time.After(renewWait - time.Since(r.began)); ; {
		select {
		case <-r.done:
			if r.err != nil && held.valid() {
				return held.Value, nil
			}
			return r.lease.Value, r.err
		case <-patience:
			if held.valid() {
				return held.Value, nil
			}
		case <-ctx.Done():
			return value, fmt.Errorf("wait for credentials: %w", ctx.Err())
		}
	}
}

func (c *Cache[T]) run(ctx context.Context, r *renewal[T], renew func(context.Context) (Lease[T], error)) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	defer close(r.done)
	r.lease, r.err = renew(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewing != r { // the key has changed
		return
	}
	c.renewing = nil
	if r.err == nil {
		c.lease = &r.lease
	} else if c.lease.valid() {
		c.lease = &Lease[T]{Value: c.lease.Value, Refresh: time.Now().Add(renewRetry), Expires: c.lease.Expires}
		cmp.Or(logger.Load(), slog.Default()).Warn("cannot renew credentials; the current ones are used until they expire",
			"expires", c.lease.Expires, "error", r.err)
	}
}

// Expedite makes the next Get renew the credential. Unlike Drop, it keeps the credential in case that renewal fails.
func (c *Cache[T]) Expedite() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lease != nil {
		c.lease = &Lease[T]{Value: c.lease.Value, Expires: c.lease.Expires}
	}
}

// Drop discards the credential, because it was rejected.
func (c *Cache[T]) Drop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lease = nil
}

// valid reports whether a lease, which may be nil, has not expired.
func (l *Lease[T]) valid() bool {
	return l != nil && (l.Expires.IsZero() || time.Now().Before(l.Expires))
}
