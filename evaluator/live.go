package evaluator

import (
	"context"
	"sync"
	"sync/atomic"
)

// Live holds the current snapshot of one environment and lets readers wait for the next one. It has one writer (Publish) and any number of
// readers. It is level-triggered: a reader compares pointers and then calls Since on the newest snapshot, so there is no queue to overflow
// and no change is missed.
//
//	seen := live.Snapshot()
//	for {
//		next, err := live.Wait(ctx, seen)
//		if err != nil {
//			return err
//		}
//		diff, ok := next.Since(seen.Revision())
//		…
//		seen = next
//	}
type Live struct {
	current atomic.Pointer[generation]
	publish sync.Mutex // held by Publish only; readers load the pointer

	filter  *filter      // set in the result of Filter, which uses no other field
	changes changedNames // shared by the filters of this Live
}

// generation is a snapshot and the channel that closes when the next one replaces it.
type generation struct {
	snapshot *Snapshot
	replaced chan struct{}
}

// NewLive returns a Live that holds s.
func NewLive(s *Snapshot) *Live {
	l := &Live{}
	l.current.Store(&generation{snapshot: s, replaced: make(chan struct{})})
	return l
}

// Snapshot returns the current snapshot: one atomic load, no lock. The result of Filter locks while it catches up with a change.
func (l *Live) Snapshot() *Snapshot {
	if l.filter != nil {
		return l.filter.current().snapshot
	}
	return l.current.Load().snapshot
}

// Publish makes s the current snapshot and wakes every waiter.
func (l *Live) Publish(s *Snapshot) {
	l.publish.Lock()
	defer l.publish.Unlock()
	old := l.current.Swap(&generation{snapshot: s, replaced: make(chan struct{})})
	// Close after the swap, so that woken readers see the new snapshot.
	close(old.replaced)
}

// Wait blocks until the current snapshot differs from seen and returns it. It returns the context's error if ctx ends first.
func (l *Live) Wait(ctx context.Context, seen *Snapshot) (*Snapshot, error) {
	if l.filter != nil {
		return l.filter.wait(ctx, seen)
	}
	for {
		now := l.current.Load()
		if now.snapshot != seen {
			return now.snapshot, nil
		}
		select {
		case <-now.replaced:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
