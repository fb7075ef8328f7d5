package transport_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// followStream reads a follow stream one frame at a time.
type followStream struct {
	t      *testing.T
	stream *connect.ServerStreamForClient[hoistv1.FollowResponse]
	stop   context.CancelFunc
}

func openFollowStream(t *testing.T, web *http.Client, url string, r *hoistv1.FollowRequest, options ...connect.ClientOption) *followStream {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	stream, err := hoistv1connect.NewSyncServiceClient(web, url, options...).Follow(ctx, r)
	require.NoError(t, err)
	return &followStream{t, stream, cancel}
}

func (f *followStream) nextFrame() *hoistv1.FollowResponse {
	f.t.Helper()
	require.True(f.t, f.stream.Receive(), f.stream.Err())
	return f.stream.Msg()
}

func (f *followStream) close() {
	f.stop()
	f.stream.Close() // cancelled
}

func TestFollow_OverEveryProtocol(t *testing.T) {
	for name, options := range map[string][]connect.ClientOption{
		"connect": nil, "connect json": {connect.WithProtoJSON()}, "grpc": {connect.WithGRPC()}, "grpc-web": {connect.WithGRPCWeb()},
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			web, server := apitest.StartServer(t, n)
			carrier := &http.Transport{Protocols: new(http.Protocols)}
			carrier.Protocols.SetUnencryptedHTTP2(true)
			t.Cleanup(carrier.CloseIdleConnections)
			f := openFollowStream(t, &http.Client{Transport: carrier}, web.URL, &hoistv1.FollowRequest{}, options...)
			defer f.close()
			part := f.nextFrame().GetSnapshot()
			require.True(t, part.GetLast())
			require.EqualValues(t, 42, part.GetRevision())
			require.EqualValues(t, 42, part.GetScopeRevision())
			require.Len(t, part.GetRecords(), 6)
			mark := f.nextFrame().GetProgress()
			require.EqualValues(t, 42, mark.GetRevision())

			receipt := n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false})
			d := f.nextFrame().GetDifference()
			require.EqualValues(t, 42, d.GetFrom())
			require.Equal(t, receipt.Revision, d.GetTo())
			require.Equal(t, "theme", d.GetUpserts()[0].GetKey())
			require.Equal(t, receipt.Revision, d.GetUpserts()[0].GetRevision())
			n.Write(t, fsm.DeleteFlag{Scope: apitest.DevScope, Key: "legacy"})
			require.Equal(t, "legacy", f.nextFrame().GetDifference().GetRemovals()[0].GetKey())
			require.Equal(t, 1, server.Feeds())
		})
	}
}

func TestFollow_ResumesAtAnyPosition(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n)
	start := n.Store.State().Index()
	a := n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false})
	b := n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "banner", Enabled: false})
	open := func(r *hoistv1.FollowRequest) *followStream {
		f := openFollowStream(t, http.DefaultClient, web.URL, r)
		t.Cleanup(f.close)
		return f
	}
	t.Run("a difference from the position", func(t *testing.T) {
		d := open(&hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: a.Revision}).nextFrame().GetDifference()
		require.Equal(t, a.Revision, d.GetFrom())
		require.Equal(t, b.Revision, d.GetTo())
		require.Len(t, d.GetUpserts(), 1)
		require.Len(t, open(&hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: start}).nextFrame().GetDifference().GetUpserts(), 2)
	})
	t.Run("nothing but a mark when nothing changed", func(t *testing.T) {
		require.NotNil(t, open(&hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: b.Revision}).nextFrame().GetProgress())
	})
	t.Run("another epoch gets a snapshot", func(t *testing.T) {
		require.NotNil(t, open(&hoistv1.FollowRequest{Epoch: "other", Revision: 99999}).nextFrame().GetSnapshot())
	})
	t.Run("an environment that does not exist", func(t *testing.T) {
		f := open(&hoistv1.FollowRequest{Environment: "nowhere"})
		require.False(t, f.stream.Receive())
		apitest.RequireConnectError(t, f.stream.Err(), connect.CodeNotFound, "NOT_FOUND")
	})
}

func TestFollow_WaitsForLaggingServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		n.NoLeader = true
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		began := time.Now()
		f := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 43})
		require.False(t, f.stream.Receive())
		apitest.RequireConnectError(t, f.stream.Err(), connect.CodeUnavailable, "NODE_BEHIND")
		require.Equal(t, 2*time.Second, time.Since(began))
		f.close()

		time.AfterFunc(time.Second, func() { n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false}) })
		f = openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 43})
		defer f.close()
		require.EqualValues(t, 43, f.nextFrame().GetProgress().GetRevision())
	})
}

func TestFollow_SendsProgressTwiceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		n.DataAge = 70 * time.Millisecond
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		f := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42})
		defer f.close()
		require.EqualValues(t, 42, f.nextFrame().GetProgress().GetRevision())
		n.Write(t, fsm.PutFlag{Scope: model.Scope{Tenant: "default", Environment: "staging"}, Flag: n.Flag(t, "banner")})
		began := time.Now()
		for i := range 3 {
			mark := f.nextFrame().GetProgress()
			require.EqualValues(t, 43, mark.GetRevision(), "a change elsewhere moves the mark")
			require.EqualValues(t, 70, mark.GetAgeMs())
			require.EqualValues(t, 1000, mark.GetLateAfterMs())
			require.Equal(t, time.Duration(i+1)*500*time.Millisecond, time.Since(began))
		}
	})
}

func TestFollow_SendsGoAway(t *testing.T) {
	t.Run("at shutdown", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web, server, stop := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
			f := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42})
			f.nextFrame()
			require.Equal(t, 1, server.Feeds())
			stopped := make(chan struct{})
			go func() { stop(); close(stopped) }()
			require.EqualValues(t, 500, f.nextFrame().GetGoAway().GetRetryWithinMs())
			require.False(t, f.stream.Receive())
			require.NoError(t, f.stream.Err())
			f.close()
			<-stopped
			require.Zero(t, server.Feeds())
		})
	})
	t.Run("later for a subscriber that returns during the drain", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web, server, stop := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
			defer stop()
			server.StartDrain(time.Minute)
			f := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42})
			defer f.close()
			require.NotNil(t, f.nextFrame().GetProgress())
			require.EqualValues(t, 3000, f.nextFrame().GetGoAway().GetRetryWithinMs())
		})
	})
	t.Run("at its age, 30 min give or take a fifth", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web, server, stop := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
			defer stop()
			began := time.Now()
			f := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42})
			defer f.close()
			for m := f.nextFrame(); m.GetGoAway() == nil; m = f.nextFrame() {
			}
			require.InDelta(t, 30, time.Since(began).Minutes(), 6.1)
			require.False(t, f.stream.Receive())
			synctest.Wait()
			require.Zero(t, server.Feeds(), "the last follower stops the feed")
		})
	})
}

// A subscriber that does not read is disconnected after 10 s, does not delay others, and can resume at its position.
func TestFollow_DisconnectsSlowConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		slow := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42})
		defer slow.close()
		slow.nextFrame()
		quick := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42})
		defer quick.close()
		quick.nextFrame()
		// Write enough to fill the buffers between the two ends of the pipe.
		for i := range 40 {
			flag := n.Flag(t, "theme")
			flag.Metadata = map[string]evaluator.Value{"x": evaluator.String(strings.Repeat("x", 1000+i))}
			receipt := n.Write(t, fsm.PutFlag{Scope: apitest.DevScope, Flag: flag})
			require.Equal(t, receipt.Revision, quick.nextFrame().GetDifference().GetTo(), "others are not delayed")
		}
		time.Sleep(11 * time.Second)
		synctest.Wait()
		own := uint64(42)
		for slow.stream.Receive() {
			if d := slow.stream.Msg().GetDifference(); d != nil {
				require.LessOrEqual(t, d.GetFrom(), own)
				own = d.GetTo()
			}
		}
		require.Error(t, slow.stream.Err())
		require.Less(t, own, n.Store.State().Index())
		again := openFollowStream(t, web, "http://node", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: own})
		defer again.close()
		d := again.nextFrame().GetDifference()
		require.Equal(t, own, d.GetFrom())
		require.Equal(t, n.Store.State().Index(), d.GetTo())
		require.Len(t, d.GetUpserts(), 1, "one coalesced difference")
	})
}

func TestFollow_SendsLargeSegmentsInParts(t *testing.T) {
	n := apitest.NewNode(t)
	members := make([]string, 150_000)
	for i := range members {
		members[i] = fmt.Sprintf("user-%012d", i)
	}
	parts, err := fsm.Split(fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "many", Include: members}}, "big")
	require.NoError(t, err)
	for _, p := range parts {
		n.Write(t, p)
	}
	web, _ := apitest.StartServer(t, n)
	f := openFollowStream(t, http.DefaultClient, web.URL, &hoistv1.FollowRequest{})
	defer f.close()
	var bodies, pieces int
	for {
		m := f.nextFrame().GetSnapshot()
		for _, r := range m.GetRecords() {
			require.Equal(t, "many", r.GetKey())
			require.LessOrEqual(t, len(r.GetBody()), 1<<20)
			bodies += len(r.GetBody())
			pieces++
		}
		if m.GetLast() {
			break
		}
	}
	require.Greater(t, pieces, 2)
	env, _ := n.Store.State().Environment("default", "dev")
	record, _ := env.Segment("many")
	require.InDelta(t, len(record.Record), bodies, 100)
}

func TestFollow_RejectsStreamsOverLimit(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t), func(cfg *transport.Config) { cfg.MaxStreams = 1 })
	f := openFollowStream(t, http.DefaultClient, web.URL, &hoistv1.FollowRequest{})
	defer f.close()
	f.nextFrame()
	second := openFollowStream(t, http.DefaultClient, web.URL, &hoistv1.FollowRequest{})
	defer second.close()
	require.False(t, second.stream.Receive())
	var rejected *connect.Error
	require.True(t, errors.As(second.stream.Err(), &rejected))
	apitest.RequireConnectError(t, rejected, connect.CodeResourceExhausted, "OVERLOADED")
}
