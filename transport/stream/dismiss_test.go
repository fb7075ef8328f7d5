package stream_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/stream"
)

// crowd is the subscribers of a hub whose data can become old.
type crowd struct {
	hub     *stream.Hub
	at      stream.Position
	age     atomic.Int64
	cursors []*stream.Cursor
}

func newCrowd(t *testing.T, size int) *crowd {
	env := newFakeEnvironment()
	c := &crowd{at: stream.Position{Epoch: "epoch", Revision: env.publishFlagWithValue(t, "a", "x")}}
	c.hub = stream.NewHub(stream.Config{
		Live:    func(string, string) (*evaluator.Live, bool) { return env.live, true },
		Applied: func(string, string) uint64 { return c.at.Revision },
		Await:   func(context.Context, string, string, uint64) error { return nil },
		Age:     func(string, string) time.Duration { return time.Duration(c.age.Load()) },
		Observe: env,
	})
	t.Cleanup(c.hub.Close)
	for range size {
		cursor := openCursor(t, c.hub, c.at)
		t.Cleanup(cursor.Close)
		nextFrame(t, cursor)
		c.cursors = append(c.cursors, cursor)
	}
	return c
}

// countLate passes the next periodic mark to all subscribers, and returns how many of them it tells to look for another server.
func (c *crowd) countLate(t *testing.T, age time.Duration) (late int) {
	c.age.Store(int64(age))
	for _, cursor := range c.cursors {
		mark := decodeFrame(t, nextFrame(t, cursor)).GetProgress()
		require.Equal(t, age.Milliseconds(), mark.GetAgeMs(), "everybody learns the true age")
		if mark.GetAgeMs() >= mark.GetLateAfterMs() {
			late++
		}
	}
	return late
}

func TestHub_DismissesASmallCrowdAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 1000, newCrowd(t, 1000).countLate(t, 3*time.Second))
	})
}

func TestHub_DismissesALargeCrowdInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 5000)
		for range 2 { // each outage begins anew
			require.Zero(t, c.countLate(t, 0))
			require.Equal(t, 2000, c.countLate(t, 3*time.Second))
			require.Equal(t, 4000, c.countLate(t, 4*time.Second))
			require.Equal(t, 5000, c.countLate(t, 5*time.Second))
		}
	})
}

func TestHub_DismissesSlowlyWhileSubscribersComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 5000)
		require.Equal(t, 2000, c.countLate(t, 3*time.Second))
		for range 2000 {
			openCursor(t, c.hub, c.at).Close()
		}
		require.Equal(t, 2200, c.countLate(t, 4*time.Second))
		require.Equal(t, 2400, c.countLate(t, 5*time.Second))
	})
}
