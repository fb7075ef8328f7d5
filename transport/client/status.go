package client

import (
	"errors"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// Position identifies the state that a client or replica serves, and when it was last confirmed as current.
type Position struct {
	Epoch    string    // changes when the cluster is restored from a backup; empty: nothing is served yet
	Revision uint64    // all changes up to this revision are served
	KnownAt  time.Time // time of the last confirmation; zero if there was none
}

// Age returns the time since the position was confirmed as current. It returns 0 if it never was, or if the clock has been set back.
func (p Position) Age() time.Duration {
	if p.KnownAt.IsZero() {
		return 0
	}
	return max(0, time.Since(p.KnownAt))
}

// Status is a replica's position and connection state.
type Status struct {
	Position
	Connected bool  // a stream is open and delivered a frame within the last 15 s
	Err       error // why the replica is disconnected
}

var (
	errNotYet    = errors.New("no server has responded yet")
	errClosed    = errors.New("the client is closed")
	errNilClient = errors.New("the client is nil")
)

// statusVersion pairs a status with a channel that closes when the status is replaced. Both are swapped atomically, so a reader that loads
// the status and then waits on the channel misses no change.
type statusVersion struct {
	Status
	snapshot   *evaluator.Snapshot // served when the status was set
	unreadable []string            // Replica.Unreadable at that time
	outage     outage
	replaced   chan struct{}
}

func (r *Replica) newStatusVersion(s Status) *statusVersion {
	return &statusVersion{s, r.live.Snapshot(), r.Unreadable(), r.outage, make(chan struct{})}
}

// setStatus replaces the status and wakes all waiters. The caller holds r.applying, unless no stream is being served.
func (r *Replica) setStatus(s Status) {
	close(r.state.Swap(r.newStatusVersion(s)).replaced)
}
