package stream_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/stream"
)

// crowd is the subscribers of a hub.
type crowd struct {
	t                  *testing.T
	hub                *stream.Hub
	at                 stream.Position
	isAlone, isCrowded bool
}

func newCrowd(t *testing.T) *crowd {
	env := newFakeEnvironment()
	c := &crowd{t: t, at: stream.Position{Epoch: "epoch", Revision: env.publishFlagWithValue(t, "a", "x")}}
	c.hub = stream.NewHub(stream.Config{
		Live:      func(string, string) (*evaluator.Live, bool) { return env.live, true },
		Applied:   func(string, string) uint64 { return c.at.Revision },
		Await:     func(context.Context, string, string, uint64) error { return nil },
		Age:       func(string, string) time.Duration { return 0 },
		Observe:   env,
		IsAlone:   func() bool { return c.isAlone },
		IsCrowded: func() bool { return c.isCrowded },
	})
	t.Cleanup(c.hub.Close)
	return c
}

// join opens streams, and returns the last one after its first mark.
func (c *crowd) join(streams int, rareMarks bool) (last *stream.Cursor) {
	for range streams {
		cursor, err := c.hub.Follow(c.t.Context(), stream.Request{At: c.at, RareMarks: rareMarks})
		require.NoError(c.t, err)
		c.t.Cleanup(cursor.Close)
		last = cursor
	}
	c.nextMark(last)
	return last
}

func (c *crowd) nextMark(cursor *stream.Cursor) *hoistv1.Progress {
	return decodeFrame(c.t, nextFrame(c.t, cursor)).GetProgress()
}

func TestHub_SendsRareMarksOnlyWhereSecondStreamCanHelp(t *testing.T) {
	for name, c := range map[string]struct {
		streams            int
		rareMarks, isAlone bool
		interval           time.Duration
	}{
		"few subscribers":  {streams: 200, rareMarks: true, interval: 500 * time.Millisecond},
		"many subscribers": {streams: 2500, rareMarks: true, interval: 5 * time.Second},
		"single streams":   {streams: 2500, interval: time.Second},
		"lone server":      {streams: 2500, rareMarks: true, isAlone: true, interval: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				crowd := newCrowd(t)
				crowd.isAlone = c.isAlone
				cursor := crowd.join(c.streams, c.rareMarks)
				mark, began := crowd.nextMark(cursor), time.Now()
				_, err := cursor.Next(t.Context())
				require.NoError(t, err)
				require.Equal(t, c.interval, time.Since(began))
				require.Equal(t, 2*c.interval.Milliseconds(), mark.GetLateAfterMs())
				require.Equal(t, c.isAlone, mark.GetUpstream() == 0)
			})
		})
	}
}

func TestHub_RaisesLimitWhileAbsorbingCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		cursor := c.join(100, false)
		require.EqualValues(t, 1000, c.nextMark(cursor).GetLateAfterMs(), "the server keeps up")

		c.isCrowded = true
		c.join(5, false)
		require.EqualValues(t, 1000, c.nextMark(cursor).GetLateAfterMs(), "a busy server with few arrivals")
		c.join(100, false)
		began := time.Now()
		require.EqualValues(t, 10_000, c.nextMark(cursor).GetLateAfterMs())
		for c.nextMark(cursor).GetLateAfterMs() > 1000 {
			require.Less(t, time.Since(began), 5*time.Second)
		}
	})
}

func TestHub_DrainSpreadsSecondStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		cursor := c.join(1000, true)
		c.hub.Drain()
		away := decodeFrame(t, nextFrame(t, cursor)).GetGoAway()
		require.EqualValues(t, 500, away.GetRetryWithinMs())
		require.EqualValues(t, 10_000, away.GetSecondWithinMs())
	})
}
