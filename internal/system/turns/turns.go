// Package turns keeps a crowd of new connections from overloading a server. Thousands of subscribers connect together when another server
// fails, and Go's scheduler has no priorities. If all were served at once, Raft's heartbeats and the streams of the other subscribers would
// wait behind them for seconds.
package turns

import (
	"sync"
	"time"
)

// crowdedAfter is the wait after which the newest caller goes first. Subscribers give up after 5 s and connect again, so a server
// that kept to the order of arrival would spend all its time on clients that have left.
const crowdedAfter = 3 * time.Second

// Queue is a lock that serves its callers in order while it keeps up, and otherwise the newest first. The zero value is ready for use.
type Queue struct {
	mu      sync.Mutex
	taken   bool
	waiting []waiter // oldest first
}

type waiter struct {
	since   time.Time
	granted chan struct{}
}

// Take waits for a turn. The caller must call Release, and must not wait for a client before that.
func (q *Queue) Take() {
	q.mu.Lock()
	if !q.taken {
		q.taken = true
		q.mu.Unlock()
		return
	}
	granted := make(chan struct{})
	q.waiting = append(q.waiting, waiter{time.Now(), granted})
	q.mu.Unlock()
	<-granted
}

// Release passes a turn on.
func (q *Queue) Release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch last := len(q.waiting) - 1; {
	case last < 0:
		q.taken = false
		q.waiting = nil // frees the memory of a past crowd
	case time.Since(q.waiting[0].since) < crowdedAfter:
		close(q.waiting[0].granted)
		q.waiting = q.waiting[1:]
	default:
		close(q.waiting[last].granted)
		q.waiting = q.waiting[:last]
	}
}
