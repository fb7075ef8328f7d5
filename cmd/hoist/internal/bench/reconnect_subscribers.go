package bench

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/internal/system/backoff"
)

// reconnectGroup is a set of subscribers that reconnect when their server restarts.
type reconnectGroup struct {
	subscriberGroup
	server      *processes.Server
	key         string // key of the flag to toggle
	enabled     bool   // last enabled state written
	subscribers []*subscriber
	snapshots   atomic.Int64            // snapshots received since the last restart
	rejected    atomic.Int64            // streams rejected since the last restart
	fail        context.CancelCauseFunc // ends the benchmark when a subscriber receives an inconsistent delta
}

// startSubscribers starts the subscribers from a position that an initial subscription obtains. All have caught up when it returns.
func (g *reconnectGroup) startSubscribers(ctx context.Context, r *reconnectOptions) error {
	first := newSubscriber(target{addr: g.server.HTTP}, decodeUpdates)
	if err := first.connect(ctx); err != nil {
		return err
	}
	if err := first.read(func(f frame) (bool, error) { return f.kind == tagProgress, nil }); err != nil {
		return err
	}
	err := g.start(ctx, r.subscribers, func(ctx context.Context, _ int) (streamReader, error) {
		s := newSubscriber(first.server, decodeUpdates)
		s.position = first.position
		g.subscribers = append(g.subscribers, s)
		return func(ready func()) error {
			ready() // toggleFlag waits for the subscriber
			return g.followWithRetries(ctx, s)
		}, nil
	})
	if err != nil {
		return err
	}
	_, _, err = g.toggleFlag(ctx, r.timeout)
	return err
}

// followWithRetries subscribes until ctx ends, with the same backoff as the Go client.
func (g *reconnectGroup) followWithRetries(ctx context.Context, s *subscriber) error {
	for failures := 0; ctx.Err() == nil; {
		progressed, pause, err := g.follow(ctx, s)
		if progressed {
			failures = 0
		}
		switch {
		case errors.Is(err, errStreamGap):
			g.fail(err)
		case errors.Is(err, errStreamRejected):
			g.rejected.Add(1)
		}
		if err != nil {
			pause = backoff.Resume(failures, 1)
			failures++
		}
		timing.SleepUntil(ctx, time.Now().Add(pause))
	}
	return ctx.Err()
}

// follow reads one stream to its end. A nil error means that the server sent a go-away, and pause is the delay before reconnecting.
func (g *reconnectGroup) follow(ctx context.Context, s *subscriber) (progressed bool, pause time.Duration, err error) {
	if err := s.connect(ctx); err != nil {
		return false, 0, err
	}
	var previous frame
	err = s.read(func(f frame) (bool, error) {
		if goAway := f.message.GetGoAway(); goAway != nil {
			pause = rand.N(max(time.Duration(goAway.GetRetryWithinMs())*time.Millisecond, time.Millisecond))
			return true, nil
		}
		if f.kind == tagSnapshot && previous.kind != tagSnapshot { // a snapshot may have several parts
			g.snapshots.Add(1)
		}
		progressed, previous = true, f
		return false, nil
	})
	return progressed, pause, err
}
