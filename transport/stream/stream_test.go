package stream_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/stream"
)

// fakeEnvironment is one environment of a node.
type fakeEnvironment struct {
	live *evaluator.Live

	mu                sync.Mutex
	propagationDelays []time.Duration // propagation delay of each change; read only when the hub is idle
}

func newFakeEnvironment() *fakeEnvironment {
	return &fakeEnvironment{live: evaluator.NewLive(evaluator.EmptySnapshot("epoch"))}
}

func (e *fakeEnvironment) newHub() *stream.Hub {
	return stream.NewHub(stream.Config{
		Live: func(_, environment string) (*evaluator.Live, bool) { return e.live, environment == "dev" },
		Applied: func(string, string) uint64 {
			return e.live.Snapshot().Revision()
		},
		Await:   func(ctx context.Context, _, _ string, _ uint64) error { <-ctx.Done(); return ctx.Err() },
		Age:     func(string, string) time.Duration { return 0 },
		Observe: e,
	})
}

// Published and Sent implement stream.Observer.
func (e *fakeEnvironment) Published(since time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.propagationDelays = append(e.propagationDelays, since)
}
func (e *fakeEnvironment) Sent(uint64) {}

func compileFlag(t *testing.T, key, text string) *evaluator.Compiled {
	t.Helper()
	f, err := evaluator.DecodeFlag([]byte(`{"key":"` + key + `","type":"string","enabled":true,"variants":[{"key":"a","value":"` +
		text + `"}],"default":{"variant":"a"}}`))
	require.NoError(t, err)
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	return compiled
}

// publishFlagWithValue publishes the next revision, in which one flag changes.
func (e *fakeEnvironment) publishFlagWithValue(t *testing.T, key, text string) uint64 {
	t.Helper()
	now := e.live.Snapshot()
	e.live.Publish(now.With(evaluator.Changes{
		Revision: now.Revision() + 1, At: time.Now().UnixMilli(), Flags: []*evaluator.Compiled{compileFlag(t, key, text)},
	}))
	return now.Revision() + 1
}

func openCursor(t *testing.T, h *stream.Hub, at stream.Position) *stream.Cursor {
	t.Helper()
	c, err := h.Follow(t.Context(), stream.Request{Environment: "dev", At: at})
	require.NoError(t, err)
	return c
}

func nextFrame(t *testing.T, c *stream.Cursor) *stream.Frame {
	t.Helper()
	f, err := c.Next(t.Context())
	require.NoError(t, err)
	return f
}

func decodeFrame(t *testing.T, f *stream.Frame) *hoistv1.FollowResponse {
	t.Helper()
	m := new(hoistv1.FollowResponse)
	require.NoError(t, proto.Unmarshal(f.Envelope()[5:], m))
	return m
}

func TestHub_SubscribersShareFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		at := stream.Position{Epoch: "epoch", Revision: s.publishFlagWithValue(t, "a", "x")}
		first, second := openCursor(t, h, at), openCursor(t, h, at)
		defer first.Close()
		defer second.Close()
		require.NotNil(t, decodeFrame(t, nextFrame(t, first)).GetProgress())
		require.NotNil(t, decodeFrame(t, nextFrame(t, second)).GetProgress())
		s.publishFlagWithValue(t, "b", "y")
		require.Same(t, nextFrame(t, first), nextFrame(t, second), "encoded once")
	})
}

func TestCursor_CoalescesDifferenceForSlowSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		for i := range 10 {
			s.publishFlagWithValue(t, fmt.Sprint("flag-", i), "x")
		}
		at := stream.Position{Epoch: "epoch", Revision: s.live.Snapshot().Revision()}
		slow := openCursor(t, h, at)
		defer slow.Close()
		nextFrame(t, slow)
		for i := range 1000 { // far beyond the window
			s.publishFlagWithValue(t, "flag-1", fmt.Sprint(i))
			synctest.Wait()
		}
		own, frames := at.Revision, 0
		for own < s.live.Snapshot().Revision() {
			d := decodeFrame(t, nextFrame(t, slow)).GetDifference()
			require.LessOrEqual(t, d.GetFrom(), own)
			own, frames = d.GetTo(), frames+1
		}
		require.LessOrEqual(t, frames, 3)
	})
}

// A kill that is coalesced with a large write waits until the server has encoded that write again, and the subscriber has received it.
func TestCursor_CoalescesLargeDifferenceOnlyAfterASecond(t *testing.T) {
	for delay, wantTo := range map[time.Duration]uint64{0: 2, 3 * time.Second: 3} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeEnvironment()
			h := s.newHub()
			defer h.Close()
			s.publishFlagWithValue(t, "first", "x")
			c := openCursor(t, h, stream.Position{Epoch: "epoch", Revision: 1})
			defer c.Close()
			nextFrame(t, c)
			large := make([]*evaluator.Compiled, 100)
			for i := range large {
				large[i] = compileFlag(t, fmt.Sprint("large-", i), strings.Repeat("x", 50_000))
			}
			s.live.Publish(s.live.Snapshot().With(evaluator.Changes{Revision: 2, Flags: large}))
			synctest.Wait()
			s.publishFlagWithValue(t, "small", "x")
			time.Sleep(delay)
			synctest.Wait()
			require.Equal(t, wantTo, decodeFrame(t, nextFrame(t, c)).GetDifference().GetTo(), "after %s", delay)
		})
	}
}

func TestFeed_RebuildsSharedSnapshotAtMostEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		for i := range 10 {
			s.publishFlagWithValue(t, fmt.Sprint("flag-", i), "x")
		}
		keepAlive := openCursor(t, h, stream.Position{})
		defer keepAlive.Close()
		blob := nextFrame(t, keepAlive)
		newest := s.publishFlagWithValue(t, "flag-1", "y")
		second := openCursor(t, h, stream.Position{})
		defer second.Close()
		require.Same(t, blob, nextFrame(t, second))
		d := decodeFrame(t, nextFrame(t, second)).GetDifference()
		require.Equal(t, newest, d.GetTo())
		time.Sleep(11 * time.Second)
		third := openCursor(t, h, stream.Position{})
		defer third.Close()
		require.Equal(t, newest, decodeFrame(t, nextFrame(t, third)).GetSnapshot().GetRevision())
	})
}

func TestCursor_CatchUpTerminatesAfterRemovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		for i := range 10 {
			s.publishFlagWithValue(t, fmt.Sprint("flag-", i), "x")
		}
		keepAlive := openCursor(t, h, stream.Position{})
		defer keepAlive.Close()
		nextFrame(t, keepAlive)
		now := s.live.Snapshot()
		gone := evaluator.Changes{Revision: now.Revision() + 1, At: time.Now().UnixMilli()}
		for i := range 10 {
			gone.RemovedFlags = append(gone.RemovedFlags, fmt.Sprint("flag-", i))
		}
		s.live.Publish(now.With(gone))
		c := openCursor(t, h, stream.Position{})
		defer c.Close()
		require.NotNil(t, decodeFrame(t, nextFrame(t, c)).GetSnapshot())
		require.Len(t, decodeFrame(t, nextFrame(t, c)).GetDifference().GetRemovals(), 10)
		require.NotNil(t, decodeFrame(t, nextFrame(t, c)).GetProgress())

		// The difference is larger than the snapshot, which is now empty. A subscriber that did not get the old snapshot needs neither it
		// nor the difference.
		behind := openCursor(t, h, stream.Position{Epoch: "epoch", Revision: now.Revision()})
		defer behind.Close()
		require.NotNil(t, decodeFrame(t, nextFrame(t, behind)).GetSnapshot())
	})
}

func TestHub_RestoreEndsAllCursors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		at := stream.Position{Epoch: "epoch", Revision: s.publishFlagWithValue(t, "a", "x")}
		c := openCursor(t, h, at)
		defer c.Close()
		nextFrame(t, c)
		s.live.Publish(evaluator.EmptySnapshot("another"))
		_, err := c.Next(t.Context())
		require.ErrorIs(t, err, stream.ErrRestored)
		s.publishFlagWithValue(t, "b", "y")
		synctest.Wait()
		require.Equal(t, []time.Duration{0}, s.propagationDelays, "the age of a backup is not how long a change took")
	})
}

func TestHub_StopsFeedAfterLastSubscriber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		a, b := openCursor(t, h, stream.Position{}), openCursor(t, h, stream.Position{})
		require.Equal(t, 1, h.Feeds())
		a.Close()
		a.Close()
		require.Equal(t, 1, h.Feeds())
		b.Close()
		require.Zero(t, h.Feeds())
		_, err := h.Follow(t.Context(), stream.Request{Environment: "nowhere"})
		require.ErrorIs(t, err, stream.ErrUnknown)
		c := openCursor(t, h, stream.Position{})
		h.Drain()
		for err == nil || err != io.EOF { //nolint:errorlint // Next returns it bare
			_, err = c.Next(t.Context())
		}
		c.Close()
		h.Close()
		_, err = h.Follow(t.Context(), stream.Request{Environment: "dev"})
		require.ErrorIs(t, err, stream.ErrClosed)
	})
}

// A wrong true would leave a change unflushed until the next frame.
func TestCursor_HasPendingOnlyIfNextDoesNotWait(t *testing.T) {
	for _, requested := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeEnvironment()
			h := s.newHub()
			defer h.Close()
			c := openCursor(t, h, stream.Position{Epoch: "epoch", Revision: s.publishFlagWithValue(t, "a", "x")})
			defer c.Close()
			c.ShouldConfirm = func(string, uint64) bool { return requested }
			require.NotNil(t, decodeFrame(t, nextFrame(t, c)).GetProgress())
			require.False(t, c.HasPending())

			revision := s.publishFlagWithValue(t, "a", "y")
			synctest.Wait()
			h.RequestConfirmation("", "dev", revision)
			synctest.Wait()
			require.Equal(t, revision, decodeFrame(t, nextFrame(t, c)).GetDifference().GetTo())
			require.Equal(t, requested, c.HasPending())
			if requested {
				require.Equal(t, revision, decodeFrame(t, nextFrame(t, c)).GetConfirm().GetRevision())
				require.False(t, c.HasPending())
			}
			revision = s.publishFlagWithValue(t, "a", "z")
			require.Equal(t, revision, decodeFrame(t, nextFrame(t, c)).GetDifference().GetTo())
		})
	}
}

func TestCursor_DeliversLastChangeBeforeItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		c, err := h.Follow(t.Context(), stream.Request{
			Environment: "dev", At: stream.Position{Epoch: "epoch", Revision: s.publishFlagWithValue(t, "a", "x")}, Age: time.Minute,
		})
		require.NoError(t, err)
		defer c.Close()
		require.NotNil(t, decodeFrame(t, nextFrame(t, c)).GetProgress())
		revision := s.publishFlagWithValue(t, "a", "y")
		time.Sleep(2 * time.Minute)
		var received uint64
		for m := decodeFrame(t, nextFrame(t, c)); m.GetGoAway() == nil; m = decodeFrame(t, nextFrame(t, c)) {
			received = max(received, m.GetDifference().GetTo())
		}
		require.Equal(t, revision, received)
	})
}

func TestHub_SendsSnapshotToSubscriberWithOtherEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		revision := s.publishFlagWithValue(t, "a", "x")
		last := &stream.Change{Epoch: "epoch", Revision: revision, ChangedAt: s.live.Snapshot().ChangedAt()}
		for _, epoch := range []string{"", "other"} {
			c, err := h.Follow(t.Context(), stream.Request{
				Environment: "dev", At: stream.Position{Epoch: epoch, Revision: revision}, LastChange: last,
			})
			require.NoError(t, err)
			require.Len(t, decodeFrame(t, nextFrame(t, c)).GetSnapshot().GetRecords(), 1, "epoch %q", epoch)
			c.Close()
		}
	})
}
