package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	idleTimeout       = 15 * time.Second // a stream without frames for this long has failed, even if no other stream can replace it
	firstFrameTimeout = 5 * time.Second  // the same until the first progress mark
)

var (
	errIdle  = errors.New("silent")
	errEnded = errors.New("the stream ended without a go-away")
)

// arrival is a frame, and the earliest time at which the server is taken to have sent it.
type arrival struct {
	frame  *hoistv1.FollowResponse
	sentAt time.Time
}

// subscription is one Follow call. A search reads its first frames, and Replica.serve reads the rest. Only one goroutine may read at a
// time; cancel and lateness are safe for concurrent use.
type subscription struct {
	replica  *Replica
	node     int // index in Replica.nodes
	request  *hoistv1.FollowRequest
	assembly *assembly
	covered  uint64 // the number of WaitCurrent calls that preceded the stream
	began    time.Time
	ctx      context.Context
	cancel   context.CancelCauseFunc
	lateness lateness

	stream    *connect.ServerStreamForClient[hoistv1.FollowResponse] // nil until the first read
	timeout   time.Duration
	alarm     *time.Timer // cancels a silent stream, because a half-open connection can persist for hours
	unread    []arrival   // the frames that the search has read
	firstMark time.Time
	err       error // why the stream ended

	settled atomic.Bool     // a progress mark was applied, so the stream can no longer change the history
	done    *latch          // Replica.serve has returned, and the next two fields are set
	outcome error           // the result of Replica.serve
	goAway  *hoistv1.GoAway // nil unless the next stream must wait for its delay

	lateSince time.Time // when the pair noticed that the stream is late; zero if it is timely
	isOverdue bool      // that was at least lateGrace before the pair's last check
}

// newSubscription prepares a stream that continues from the served state. The caller must close it.
func (r *Replica) newSubscription(ctx context.Context, node int, poll bool, timeout time.Duration) *subscription {
	s := &subscription{replica: r, node: node, covered: r.confirmRequests.Load(), began: time.Now(), timeout: timeout}
	s.request, s.assembly = r.resume(poll)
	s.lateness.onMark, s.done = r.signalStreams, newLatch()
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	s.alarm = time.AfterFunc(timeout, func() { s.cancel(errIdle) })
	return s
}

// next returns the next frame to apply. If it returns false, s.err is set.
func (s *subscription) next() (arrival, bool) {
	if len(s.unread) == 0 {
		s.unread = nil // an empty slice would keep a large snapshot in memory
		return s.receive()
	}
	a := s.unread[0]
	s.unread = s.unread[1:]
	return a, true
}

// receive waits for a frame from the server. If it returns false, s.err is set.
func (s *subscription) receive() (arrival, bool) {
	if s.stream == nil {
		stream, err := s.replica.nodes[s.node].Sync.Follow(s.ctx, s.request)
		if err != nil {
			s.fail(err)
			return arrival{}, false
		}
		s.stream = stream
	}
	if !s.stream.Receive() {
		s.fail(cmp.Or(s.stream.Err(), errEnded))
		return arrival{}, false
	}
	a := arrival{s.stream.Msg(), time.Now()}
	if s.firstMark.IsZero() && a.frame.GetProgress() != nil {
		s.firstMark = a.sentAt
	}
	if s.request.GetPoll() {
		a.sentAt = s.began // the frame may have waited in a buffer since then
	}
	if s.request.GetPoll() || !s.firstMark.IsZero() {
		s.timeout = idleTimeout
	}
	s.alarm.Reset(s.timeout)
	s.lateness.observe(a.frame)
	return a, true
}

// prefetch reads a frame, and keeps it for next.
func (s *subscription) prefetch() (frame *hoistv1.FollowResponse, ok bool) {
	a, ok := s.receive()
	if ok {
		s.unread = append(s.unread, a)
	}
	return a.frame, ok
}

// retryPause returns the delay between the end of the only stream and the next search, apart from any backoff.
func (s *subscription) retryPause() time.Duration { return randomDelay(s.goAway.GetRetryWithinMs()) }

// randomDelay returns a delay of up to a number of milliseconds that a server has sent.
func randomDelay(ms int64) time.Duration { return rand.N(max(time.Duration(ms)*time.Millisecond, 1)) }

func (s *subscription) fail(err error) {
	s.err = err
	if !s.timedOut() {
		return
	}
	s.replica.closeIdleConnections() // they may be half-open too, and the next stream would use one
	s.err = fmt.Errorf("no data received for %s", s.timeout)
	if s.firstMark.IsZero() {
		s.err = fmt.Errorf("%w; the server is unreachable, or a proxy may be buffering the stream", s.err)
	}
}

func (s *subscription) timedOut() bool { return errors.Is(context.Cause(s.ctx), errIdle) }

// close ends the call. No goroutine may be reading it.
func (s *subscription) close() {
	s.cancel(nil)
	s.alarm.Stop()
	if s.stream != nil {
		_ = s.stream.Close() // the stream is over, and its error is known
	}
}
