package client

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	defaultCacheWait = time.Second
	firstSaveWait    = time.Second     // how long a slow disk may delay the start
	renewWait        = 2 * time.Second // how long Close waits for a server's first response, so that it can renew the cache file
)

// latch is a channel that closes once.
type latch struct {
	c    chan struct{}
	once sync.Once
}

func newLatch() *latch { return &latch{c: make(chan struct{})} }

// open closes the channel, and reports whether this call did.
func (l *latch) open() (first bool) {
	l.once.Do(func() { close(l.c); first = true })
	return first
}

func (l *latch) isOpen() bool {
	select {
	case <-l.c:
		return true
	default:
		return false
	}
}

// startup tracks the start of a Replica. The cache file is a fallback: the start completes with a server's flags if they arrive in
// time.
type startup struct {
	restored   bool   // the cache file was loaded; set before the subscription starts
	otherToken bool   // the file was written with another token, which may belong to another tenant
	synced     *latch // a server's flags are served; see Replica.markSynced
	saved      *latch // the cache file was renewed after that
	failed     *latch // every address has failed once
	ready      *latch // the start is complete

	refused map[int]bool // for each address that has failed, whether it refused the connection; owned by the stream goroutine
}

func newStartup() startup {
	return startup{synced: newLatch(), saved: newLatch(), failed: newLatch(), ready: newLatch(), refused: map[int]bool{}}
}

// awaitingFirstResponse reports whether the cache file is served while some address has yet to respond or fail.
func (s *startup) awaitingFirstResponse() bool {
	return s.restored && !s.synced.isOpen() && !s.failed.isOpen()
}

// completeStart completes the start of a replica that has a cache file. It lets the first save finish, because a short-lived process
// may exit without Close.
func (r *Replica) completeStart(ctx context.Context, cacheWait time.Duration) {
	var expired <-chan time.Time
	if r.start.restored {
		expired = time.After(cacheWait)
	}
	select {
	case <-r.start.synced.c:
	case <-expired:
		r.fallBack(slog.LevelWarn, "no server responded within "+cacheWait.String())
		return
	case <-ctx.Done():
		return
	}
	select {
	case <-r.start.saved.c:
	case <-time.After(firstSaveWait):
	case <-ctx.Done():
	}
	r.start.ready.open()
}

// fallBack completes the start with the currently served flags, and logs if they come from the cache file.
func (r *Replica) fallBack(level slog.Level, reason string) {
	if r.start.restored && !r.sameToken.Load() && !r.start.ready.isOpen() {
		r.fallbackLogged.Do(func() {
			at := r.Position()
			r.logger.Log(context.Background(), level, "serving from the cache file until a server responds", slog.String("reason", reason),
				slog.String("file", r.cache.path), slog.Uint64("revision", at.Revision), slog.Duration("age", at.Age()))
		})
	}
	r.start.ready.open()
}

// connectionRefused reports whether a connection could not be established, as opposed to being slow.
func connectionRefused(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial" && !op.Timeout()
}

// Ready waits until the replica has a server's flags or has fallen back to the cache file; see ReplicaConfig.CacheWait. If ctx ends
// first, it falls back at once. Without a cache file it then returns the context's error.
func (r *Replica) Ready(ctx context.Context) error {
	var err error
	select {
	case <-r.start.ready.c:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-r.done:
		err = errors.New("closed")
	}
	if r.Position().Epoch == "" {
		return err
	}
	r.fallBack(slog.LevelWarn, "the start ended before a server responded: "+err.Error())
	return nil
}

// awaitRenewal gives a server the time to respond before the replica closes. Otherwise a process that starts from the cache file and
// exits at once would never renew it.
func (r *Replica) awaitRenewal() {
	if !r.start.awaitingFirstResponse() {
		return
	}
	select {
	case <-r.start.synced.c:
	case <-r.start.failed.c:
	case <-r.done:
	case <-time.After(renewWait):
	}
}
