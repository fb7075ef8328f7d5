package demo

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// subscribers holds a stream to every server and measures the latency from the leader's timestamp on a change to its delivery. It ignores
// changes made before a stream was opened.
type subscribers struct {
	children []*processes.Server
	seen     []atomic.Int64 // latency of the latest change per server, in milliseconds

	mu    sync.Mutex
	times []time.Duration
}

func newSubscribers(children []*processes.Server) *subscribers {
	return &subscribers{children: children, seen: make([]atomic.Int64, len(children))}
}

// run subscribes to every server until ctx ends, and resumes broken streams from their last position.
func (s *subscribers) run(ctx context.Context) {
	var all sync.WaitGroup
	for index := range s.children {
		all.Go(func() {
			for at := (&hoistv1.FollowRequest{Environment: writesEnvironment}); ; {
				s.follow(ctx, index, at)
				if !timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
					return
				}
			}
		})
	}
	all.Wait()
}

// follow reads one stream until it ends, and stores the position to resume from in at.
func (s *subscribers) follow(ctx context.Context, index int, at *hoistv1.FollowRequest) {
	stream, err := s.children[index].Node.Sync.Follow(ctx, at)
	if err != nil {
		return // the server is down; the caller retries
	}
	defer func() { _ = stream.Close() }() // the stream has ended
	opened := time.Now()
	for stream.Receive() {
		frame := stream.Msg()
		if part := frame.GetSnapshot(); part.GetLast() {
			at.Epoch, at.Revision = part.GetEpoch(), part.GetRevision()
		}
		change := frame.GetDifference()
		if change == nil {
			continue
		}
		at.Epoch, at.Revision = change.GetEpoch(), change.GetTo()
		if stamped := time.UnixMilli(change.GetChangedAt()); stamped.After(opened) {
			s.record(index, max(0, time.Since(stamped)))
		}
	}
}

func (s *subscribers) record(index int, took time.Duration) {
	s.seen[index].Store(took.Milliseconds())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.times = appendSample(s.times, took)
}
