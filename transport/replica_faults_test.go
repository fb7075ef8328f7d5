package transport_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// connectionFreezer stalls connections without closing them, like a pulled cable, a full queue or a suspended machine.
type connectionFreezer struct {
	mu       sync.Mutex
	unfreeze chan struct{} // nil: not frozen
	dials    int
}

func (f *connectionFreezer) freeze() (unfreeze func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	done := make(chan struct{})
	f.unfreeze = done
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.unfreeze = nil
		close(done)
	}
}

func (f *connectionFreezer) attachTo(web *http.Client) {
	carrier := web.Transport.(*http.Transport)
	dial := carrier.DialContext
	carrier.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.dials++
		return &stallingConn{conn, f, make(chan struct{}), sync.Once{}}, err
	}
}

// stallingConn is a connection whose reads block while it is frozen.
type stallingConn struct {
	net.Conn
	freezer *connectionFreezer
	gone    chan struct{}
	once    sync.Once
}

func (c *stallingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.freezer.mu.Lock()
	unfreeze := c.freezer.unfreeze
	c.freezer.mu.Unlock()
	if unfreeze != nil {
		select {
		case <-unfreeze:
		case <-c.gone:
			return 0, net.ErrClosed
		}
	}
	return n, err
}

func (c *stallingConn) Close() error {
	c.once.Do(func() { close(c.gone) })
	return c.Conn.Close()
}

func (f *connectionFreezer) dialCount() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dials
}

func replicaCheckoutVariant(r *client.Replica) string {
	return r.Evaluate("checkout", evaluator.NewContext("u")).Variant
}

// A replica keeps a silent stream while no other one responds. After fifteen seconds it drops the connection, reports that, keeps
// serving and reconnects.
func TestReplica_ReconnectsAfterSilentUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		ice := &connectionFreezer{}
		ice.attachTo(web)
		r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web})
		require.NoError(t, err)
		defer r.Close()
		require.NoError(t, r.Ready(t.Context()))
		require.Equal(t, 1, ice.dialCount())

		unfreeze := ice.freeze()
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))
		time.Sleep(9 * time.Second)
		require.Equal(t, "on", replicaCheckoutVariant(r))
		require.True(t, r.Status().Connected)
		unfreeze()
		synctest.Wait()
		require.Equal(t, "off", replicaCheckoutVariant(r))
		require.True(t, r.Status().Connected)

		unfreeze = ice.freeze()
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		time.Sleep(30 * time.Second)
		require.Equal(t, "off", replicaCheckoutVariant(r), "what was known")
		require.False(t, r.Status().Connected)
		require.ErrorContains(t, r.Status().Err, "no data received")
		require.InDelta(t, 30*time.Second, r.Status().Age(), float64(10*time.Second), "it does not look fresh")
		unfreeze()
		time.Sleep(time.Minute)
		require.Equal(t, "on", replicaCheckoutVariant(r))
		require.NoError(t, r.Status().Err)
	})
}

// Applications wait about ten seconds for their flags. One unresponsive address must not consume that time.
func TestReplica_StartsDespiteHangingAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, _, stop := apitest.StartInMemoryServer(t, apitest.NewNode(t))
		defer stop()
		carrier := web.Transport.(*http.Transport)
		dial, dials := carrier.DialContext, atomic.Int32{}
		carrier.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials.Add(1) == 1 {
				<-t.Context().Done()
				return nil, t.Context().Err()
			}
			return dial(ctx, network, address)
		}
		r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://one", "http://two"}, HTTPClient: web})
		require.NoError(t, err)
		defer r.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		require.NoError(t, r.Ready(ctx))
	})
}

// scriptedUpstream is an upstream whose Follow responses the test controls.
type scriptedUpstream struct {
	hoistv1connect.UnimplementedSyncServiceHandler
	follow atomic.Pointer[func(*hoistv1.FollowRequest, func(*hoistv1.FollowResponse)) error]
}

func (s *scriptedUpstream) Follow(ctx context.Context, r *hoistv1.FollowRequest, out *connect.ServerStream[hoistv1.FollowResponse]) error {
	err := (*s.follow.Load())(r, func(m *hoistv1.FollowResponse) {
		_ = out.Send(m) // a disconnected subscriber sends a new request
	})
	// Keep sending heartbeats. Otherwise the subscriber would reconnect, and the test could observe it while disconnected.
	for err == nil && ctx.Err() == nil {
		err = out.Send(&hoistv1.FollowResponse{})
		select {
		case <-time.After(5 * time.Second):
		case <-ctx.Done():
		}
	}
	return err
}

func (s *scriptedUpstream) setFollowHandler(f func(*hoistv1.FollowRequest, func(*hoistv1.FollowResponse)) error) {
	s.follow.Store(&f)
}

// startScriptedUpstream serves a script as http://node inside a bubble.
func startScriptedUpstream(t *testing.T) (s *scriptedUpstream, web *http.Client) {
	t.Helper()
	s = &scriptedUpstream{}
	mux := http.NewServeMux()
	mux.Handle(hoistv1connect.NewSyncServiceHandler(s))
	p := apitest.NewPipeListener()
	server := &http.Server{Handler: mux}
	done := make(chan error, 1)
	go func() { done <- server.Serve(p) }()
	carrier := &http.Transport{DialContext: p.Dial}
	t.Cleanup(func() {
		carrier.CloseIdleConnections()
		require.NoError(t, server.Close())
		require.ErrorIs(t, <-done, http.ErrServerClosed)
	})
	return s, &http.Client{Transport: carrier}
}

func checkoutRecords(variant string, revision uint64) []*hoistv1.Record {
	return []*hoistv1.Record{
		{
			Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "checkout", Revision: revision,
			Body: []byte(apitest.BoolFlagServing("checkout", variant)),
		},
	}
}

func checkoutSnapshotFrame(epoch, variant string, revision uint64) *hoistv1.FollowResponse {
	return &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Snapshot{Snapshot: &hoistv1.SnapshotPart{
		Epoch: epoch, Revision: revision, Last: true, Records: checkoutRecords(variant, revision)}}}
}

func checkoutDifferenceFromTo(epoch, variant string, from, to uint64) *hoistv1.FollowResponse {
	return &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Difference{Difference: &hoistv1.Difference{
		Epoch: epoch, From: from, To: to, Upserts: checkoutRecords(variant, to)}}}
}

func progressFrame(epoch string, revision uint64) *hoistv1.FollowResponse {
	return &hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{Epoch: epoch, Revision: revision}}}
}

// For each upstream fault, the replica reports it, keeps serving its data, and recovers when the upstream does.
func TestReplica_SurvivesFaultyUpstream(t *testing.T) {
	cut := checkoutDifferenceFromTo("e", "off", 5, 6)
	cut.GetDifference().Upserts[0].More = true
	late := checkoutSnapshotFrame("e", "off", 9)
	late.GetSnapshot().Index = 1
	for name, c := range map[string]struct {
		frames  []*hoistv1.FollowResponse
		err     error
		message string
		fresh   bool // recovery needs a snapshot
	}{
		"a frame is missing": {
			fresh: true, frames: []*hoistv1.FollowResponse{checkoutDifferenceFromTo("e", "off", 7, 8)},
			message: "from revision 7 to 8 does not continue",
		},
		"a frame of another epoch": {
			fresh: true, frames: []*hoistv1.FollowResponse{checkoutDifferenceFromTo("other", "off", 5, 6)}, message: "does not continue",
		},
		"a mark of another epoch": {
			fresh: true, frames: []*hoistv1.FollowResponse{progressFrame("other", 9)}, message: "does not continue",
		},
		"a flag is cut off":        {frames: []*hoistv1.FollowResponse{cut}, message: `"checkout" is truncated`},
		"parts in the wrong order": {frames: []*hoistv1.FollowResponse{late}, message: "received snapshot part 1, expected part 0"},
		"the token is not good enough": {
			err: connect.NewError(connect.CodeUnauthenticated, errors.New("the token is revoked")), message: "the token is revoked",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				up, web := startScriptedUpstream(t)
				up.setFollowHandler(func(_ *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
					send(checkoutSnapshotFrame("e", "on", 5))
					send(progressFrame("e", 5))
					return errors.New("and away")
				})
				r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web})
				require.NoError(t, err)
				defer r.Close()
				require.NoError(t, r.Ready(t.Context()))
				requested := ""
				up.setFollowHandler(func(request *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
					requested = request.GetEpoch()
					for _, m := range c.frames {
						send(m)
					}
					return c.err
				})
				time.Sleep(time.Minute)
				synctest.Wait()
				require.Equal(t, "on", replicaCheckoutVariant(r))
				require.False(t, r.Status().Connected)
				require.ErrorContains(t, r.Status().Err, c.message)
				require.ErrorContains(t, r.Status().Err, "http://node", "and who")
				require.Equal(t, c.fresh, requested == "", "asked from epoch %q", requested)
				up.setFollowHandler(func(request *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
					if request.GetEpoch() == "" {
						send(checkoutSnapshotFrame("e", "off", 20))
					} else {
						send(checkoutDifferenceFromTo("e", "off", request.GetRevision(), 20))
					}
					send(progressFrame("e", 20))
					return nil
				})
				time.Sleep(time.Minute)
				synctest.Wait()
				require.Equal(t, "off", replicaCheckoutVariant(r))
				require.NoError(t, r.Status().Err)
			})
		})
	}
}

// After a restore the upstream has a new epoch. Its snapshot is accepted although the revision is lower.
func TestReplica_AcceptsSnapshotOfNewEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up, web := startScriptedUpstream(t)
		for _, epoch := range []struct {
			name     string
			revision uint64
			variant  string
		}{{"before", 500, "on"}, {"after", 7, "off"}} {
			up.setFollowHandler(func(_ *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
				send(checkoutSnapshotFrame(epoch.name, epoch.variant, epoch.revision))
				send(progressFrame(epoch.name, epoch.revision))
				return errors.New("and away")
			})
			r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web})
			require.NoError(t, err)
			require.NoError(t, r.Ready(t.Context()))
			up.setFollowHandler(func(_ *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
				send(checkoutSnapshotFrame("after", "off", 7))
				send(progressFrame("after", 7))
				return nil
			})
			time.Sleep(time.Minute)
			synctest.Wait()
			require.Equal(t, "off", replicaCheckoutVariant(r))
			require.Equal(t, "after", r.Position().Epoch)
			require.NoError(t, r.Close())
		}
	})
}

// A clock that was set back must not make old data look new.
func TestCacheFile_FutureTimestampCountsAsStale(t *testing.T) {
	file := filepath.Join(t.TempDir(), "flags")
	synctest.Test(t, func(t *testing.T) { // a day later than the next bubble
		time.Sleep(24 * time.Hour)
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web, CacheFile: file})
		require.NoError(t, err)
		require.NoError(t, r.Ready(t.Context()))
		require.NoError(t, r.Close())
	})
	synctest.Test(t, func(t *testing.T) {
		c, err := client.Open(t.Context(), client.Config{
			Addr: "http://node", HTTPClient: &http.Client{Transport: failingTransport{}}, CacheFile: file,
		})
		require.NoError(t, err)
		defer c.Close()
		d := c.BoolDetails("checkout", false, nil)
		require.Equal(t, "on", d.Variant)
		require.True(t, d.Stale)
		require.Greater(t, d.Age, 10*365*24*time.Hour)
		require.ErrorContains(t, c.Flush(t.Context()), "counts are pending", "no server has accepted the evaluation from the cache file")
	})
}

// An edge without its upstream is ready but not current, and reports the reason.
func TestEdge_ReportsUpstreamFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up, web := startScriptedUpstream(t)
		up.setFollowHandler(func(_ *hoistv1.FollowRequest, send func(*hoistv1.FollowResponse)) error {
			send(checkoutSnapshotFrame("e", "on", 5))
			send(progressFrame("e", 5))
			return errors.New("and away")
		})
		r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web, Environment: "dev"})
		require.NoError(t, err)
		defer r.Close()
		require.NoError(t, r.Ready(t.Context()))
		up.setFollowHandler(func(*hoistv1.FollowRequest, func(*hoistv1.FollowResponse)) error {
			return connect.NewError(connect.CodeUnauthenticated, errors.New("the token is revoked"))
		})
		edge, err := transport.NewEdge(transport.EdgeConfig{Followed: []transport.Followed{{Environment: "dev", Replica: r}}, NoAuth: true})
		require.NoError(t, err)
		s := newMemoryNetwork()
		leave := s.serveAs(t, "edge", edge)
		defer s.httpClient.CloseIdleConnections()
		defer leave()
		time.Sleep(time.Minute)
		get := func(path string) (int, string) {
			a, err := s.httpClient.Get("http://edge" + path)
			require.NoError(t, err)
			defer a.Body.Close()
			text := make([]byte, 4096)
			n, _ := a.Body.Read(text) // a short body
			return a.StatusCode, string(text[:n])
		}
		status, _ := get("/readyz")
		require.Equal(t, 200, status)
		status, text := get("/readyz?current&verbose")
		require.Equal(t, 503, status)
		require.Contains(t, text, "the token is revoked")
		require.Contains(t, text, "serving data that is")
	})
}
