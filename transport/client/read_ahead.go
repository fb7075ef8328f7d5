package client

import (
	"iter"
	"sync/atomic"
	"time"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxFramesAhead is how many frames are read ahead of a large change, in search of kills.
const maxFramesAhead = 512

// readAhead reads a stream in its own goroutine, so that a kill can overtake the frames that are still being applied.
type readAhead struct {
	kills   *earlyKills
	pending atomic.Int64 // frames that have arrived and are not applied yet
	// resets counts the Reset frames whose history is not served yet. Until it is, the stream's revisions mean nothing to kills.
	resets atomic.Int64

	finder *killFinder // set until the last part of a searched difference has arrived; owned by the reader
	taken  int64       // the part of resets that the consumer has seen; owned by the consumer
}

// frames yields each frame that next returns, with the time at which it was sent. If the loop ends early, it calls cancel, which must end
// the stream, and waits for the reader.
func (r *readAhead) frames(next func() (arrival, bool), cancel func()) iter.Seq2[*hoistv1.FollowResponse, time.Time] {
	return func(yield func(*hoistv1.FollowResponse, time.Time) bool) {
		arrivals := make(chan arrival, maxFramesAhead)
		go func() {
			defer close(arrivals)
			for a, ok := next(); ok; a, ok = next() {
				r.observe(a.frame)
				arrivals <- a
				if a.frame.GetGoAway() != nil {
					return
				}
			}
		}()
		for a := range arrivals {
			if a.frame.GetReset_() != nil {
				r.taken++
			}
			if !yield(a.frame, a.sentAt) {
				if a.frame.GetGoAway() == nil { // the connection of a poll is used again
					cancel()
				}
				for range arrivals { //nolint:revive // lets the reader end
				}
				return
			}
			r.pending.Add(-1)
		}
	}
}

// published records that the result of the current frame is served.
func (r *readAhead) published() {
	r.resets.Add(-r.taken)
	r.taken = 0
}

// observe serves the kills of a difference that has several parts, or that has to wait for earlier frames.
func (r *readAhead) observe(m *hoistv1.FollowResponse) {
	waits := r.pending.Add(1) > 1
	if m.GetReset_() != nil {
		r.resets.Add(1)
	}
	d := m.GetDifference()
	if d == nil || r.finder == nil && !waits && !d.GetMore() {
		return
	}
	if r.finder == nil {
		r.finder = &killFinder{others: map[uint64]bool{}}
	}
	r.finder.add(d)
	if d.GetMore() {
		return
	}
	if r.resets.Load() == 0 {
		r.kills.add(d, r.finder.kills(d))
	}
	r.finder = nil
}
