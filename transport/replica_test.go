package transport_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// snapshotDefinitions returns a comparable form of a snapshot's definitions.
func snapshotDefinitions(s *evaluator.Snapshot) []string {
	out := []string{}
	for _, f := range s.Flags() {
		_, revision, _ := s.Flag(f.Key())
		out = append(out, fmt.Sprintf("%d %s", revision, f.Record()))
	}
	for _, g := range s.Segments() {
		_, revision, _ := s.Segment(g.Key())
		out = append(out, fmt.Sprintf("%d %s", revision, g.Record()))
	}
	return out
}

// A replica always holds exactly the server's state at the replica's position, whatever happens to its connections.
func TestReplica_HasNoGaps(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewNode(t)
			web, cut, stop := startDisconnectableServer(t, n)
			defer stop()
			past := map[uint64][]string{} // by revision of the environment's last change
			env := func() *evaluator.Snapshot {
				live, _ := n.Store.Live("default", "dev")
				return live.Snapshot()
			}
			remember := func() { past[env().Revision()] = snapshotDefinitions(env()) }
			remember()
			replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web})
			require.NoError(t, err)
			defer replica.Close()
			last := uint64(0)
			inspect := func() {
				p, s := replica.Position(), replica.Live().Snapshot()
				if p.Epoch == "" {
					return
				}
				require.GreaterOrEqual(t, p.Revision, last, "never back")
				last = p.Revision
				at := p.Revision
				for past[at] == nil {
					at--
				}
				require.Equal(t, past[at], snapshotDefinitions(s), "at %d", p.Revision)
				require.LessOrEqual(t, s.ScopeRevision(false), env().ScopeRevision(false))
			}
			for i := range rapid.IntRange(1, 25).Draw(rt, "steps") {
				key := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "key")
				switch rapid.IntRange(0, 5).Draw(rt, "step") {
				case 0, 1:
					n.PutFlagJSON(t, apitest.BoolFlagServing(key, rapid.SampledFrom([]string{"on", "off"}).Draw(rt, "variant")))
				case 2:
					if now, _ := n.Store.State().Environment("default", "dev"); hasFlag(now, key) {
						n.Write(t, fsm.DeleteFlag{Scope: apitest.DevScope, Key: key})
					}
				case 3:
					n.Write(t, fsm.PutSegment{
						Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "s" + key, Include: []string{fmt.Sprint("u", i)}},
					})
				case 4:
					cut()
				case 5:
					time.Sleep(time.Duration(rapid.IntRange(1, 20_000).Draw(rt, "ms")) * time.Millisecond)
				}
				remember()
				if rapid.Bool().Draw(rt, "settle") { // otherwise changes accumulate and arrive as one delta
					synctest.Wait()
					inspect()
				}
			}
			time.Sleep(40 * time.Second)
			synctest.Wait()
			inspect()
			require.Equal(t, snapshotDefinitions(env()), snapshotDefinitions(replica.Live().Snapshot()))
			require.Less(t, time.Since(replica.Position().KnownAt), 6*time.Second)
			require.Equal(t, env().ScopeRevision(false), replica.Live().Snapshot().ScopeRevision(false), "what events and tags are made of")
			require.Equal(t, env().SegmentRevision(), replica.Live().Snapshot().SegmentRevision())
		})
	})
}

func hasFlag(env *fsm.Environment, key string) bool {
	_, ok := env.Flag(key)
	return ok
}

// startDisconnectableServer is like bubble, with a function that closes all connections.
func startDisconnectableServer(t *testing.T, n *apitest.Node) (web *http.Client, cut func(), stop func()) {
	web, _, stop = apitest.StartInMemoryServer(t, n)
	carrier := web.Transport.(*http.Transport)
	dial := carrier.DialContext
	var mu sync.Mutex
	var open []net.Conn
	carrier.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			open = append(open, conn)
		}
		return conn, err
	}
	return web, func() {
		mu.Lock()
		defer mu.Unlock()
		for _, conn := range open {
			conn.Close()
		}
		open = nil
	}, stop
}

// roundTripFunc adapts a function to http.RoundTripper.
type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// truncatedSnapshot returns a stream with a two-part snapshot whose only flag is truncated.
func truncatedSnapshot(t *testing.T) io.ReadCloser {
	t.Helper()
	var out []byte
	for _, part := range []*hoistv1.SnapshotPart{
		{
			Epoch: "later", Revision: 5,
			Records: []*hoistv1.Record{{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "x", Body: []byte(`{"key":`), More: true}},
		},
		{Epoch: "later", Revision: 5, Index: 1, Last: true},
	} {
		data, err := proto.Marshal(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: part}})
		require.NoError(t, err)
		out = append(binary.BigEndian.AppendUint32(append(out, 0), uint32(len(data))), data...)
	}
	return io.NopCloser(bytes.NewReader(out))
}

// Thousands of subscribers that cannot decode a snapshot must not refetch it several times a second.
func TestReplica_BacksOffAfterUnreadableSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		web, _, stop := apitest.StartInMemoryServer(t, n, func(cfg *transport.Config) { cfg.StreamAge = time.Second })
		defer stop()
		var streams atomic.Int32
		first := roundTripFunc(func(r *http.Request) (*http.Response, error) {
			res, err := web.Transport.RoundTrip(r)
			if streams.Add(1) > 1 && err == nil {
				res.Body.Close()
				res.Body = truncatedSnapshot(t)
			}
			return res, err
		})
		replica, err := client.OpenReplica(client.ReplicaConfig{
			Addresses: []string{"http://node"}, HTTPClient: &http.Client{Transport: first},
		})
		require.NoError(t, err)
		time.Sleep(10 * time.Minute)
		status := replica.Status()
		require.NoError(t, replica.Close())
		require.ErrorContains(t, status.Err, `"x" is truncated`)
		require.Less(t, streams.Load(), int32(100), "every 15 s, once it has failed often")
	})
}

// A server that missed a restore still serves the previous epoch. Epochs are unordered, but the server reports that it is stale.
func TestReplica_DoesNotReturnToEpochBeforeRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missed := apitest.NewNode(t)
		missed.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		missed.DataAge = time.Hour
		restored := apitest.NewNodeWithEpoch(t, "restored")
		s := newMemoryNetwork()
		open := s.serverStarter(t, true)
		outMissed := open("missed", missed)
		replica, err := client.OpenReplica(client.ReplicaConfig{
			Addresses: []string{"http://missed", "http://restored"}, HTTPClient: s.httpClient,
		})
		require.NoError(t, err)
		require.NoError(t, replica.Ready(t.Context()))
		require.Equal(t, apitest.Epoch, replica.Position().Epoch, "better than nothing")
		outRestored := open("restored", restored)
		outMissed()
		s.httpClient.CloseIdleConnections()
		time.Sleep(time.Minute)
		require.Equal(t, "restored", replica.Position().Epoch)

		outMissed = open("missed", missed)
		outRestored()
		s.httpClient.CloseIdleConnections()
		time.Sleep(time.Minute)
		status := replica.Status()
		require.NoError(t, replica.Close())
		outMissed()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, "restored", status.Epoch)
		require.False(t, status.Connected)
	})
}

func TestReplica_IsNotReadyWithoutResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nobody := &http.Client{Transport: failingTransport{}}
		replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://a", "http://b"}, HTTPClient: nobody})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, replica.Ready(ctx), context.DeadlineExceeded)
		r := replica.Evaluate("x", &evaluator.Context{})
		require.Equal(t, evaluator.ErrorProviderNotReady, r.ErrorCode)
		require.NoError(t, replica.Close())
	})
}

func TestClient_RejectsInvalidAddresses(t *testing.T) {
	for _, address := range []string{"", "ftp://x", "http://", "::"} {
		_, err := client.OpenServices(client.ServicesConfig{Address: address})
		require.Error(t, err, address)
	}
	_, err := client.OpenReplica(client.ReplicaConfig{})
	require.Error(t, err)
}

type failingTransport struct{}

func (failingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, context.DeadlineExceeded
}
