package transport_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestEviction_SendsFlagsThenGoAwayAndClosesConnection(t *testing.T) {
	for name, c := range map[string]struct {
		options     []connect.ClientOption
		http2, poll bool
	}{
		"protobuf": {},
		"JSON":     {options: []connect.ClientOption{connect.WithProtoJSON()}},
		"gRPC":     {options: []connect.ClientOption{connect.WithGRPC()}, http2: true},
		"poll":     {poll: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := apitest.NewNode(t)
				n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
				n.SetAge(6 * time.Second)
				web, _, stop := apitest.StartInMemoryServer(t, n)
				defer stop()
				if c.http2 {
					protocols := new(http.Protocols)
					protocols.SetUnencryptedHTTP2(true)
					web.Transport.(*http.Transport).Protocols = protocols
				}
				connections := &connectionFreezer{}
				connections.attachTo(web)
				service := hoistv1connect.NewSyncServiceClient(web, "http://node", c.options...)
				for i := range 3 {
					began := time.Now()
					stream, err := service.Follow(t.Context(), &hoistv1.FollowRequest{Poll: c.poll})
					require.NoError(t, err)
					var frames []*hoistv1.FollowResponse
					for stream.Receive() && time.Since(began) <= 2*time.Second {
						frames = append(frames, stream.Msg())
					}
					require.NoError(t, stream.Err())
					require.NoError(t, stream.Close())
					require.Len(t, frames[0].GetSnapshot().GetRecords(), 1)
					require.NotNil(t, frames[1].GetProgress())
					require.NotNil(t, frames[len(frames)-1].GetGoAway())
					require.Equal(t, i+1, connections.dialCount())
					synctest.Wait()
				}
			})
		})
	}
}

func TestEviction_IsSlowOnlyForStreamsThatBeganOnStaleServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		var ended atomic.Int32
		openStreams := func() {
			ended.Store(0)
			for range 450 {
				stream, err := hoistv1connect.NewSyncServiceClient(web, "http://node").Follow(t.Context(), &hoistv1.FollowRequest{})
				require.NoError(t, err)
				go func() {
					defer stream.Close()
					for stream.Receive() {
						if stream.Msg().GetGoAway() != nil {
							ended.Add(1)
						}
					}
				}()
			}
		}
		endedAfter := func(d, age time.Duration) int {
			n.SetAge(age)
			time.Sleep(d)
			synctest.Wait()
			return int(ended.Load())
		}
		openStreams()
		require.Zero(t, endedAfter(11*time.Second, 5*time.Second))
		require.Equal(t, 450, endedAfter(time.Second, 6*time.Second))

		openStreams()
		require.Zero(t, endedAfter(time.Second, 6*time.Second))
		require.Equal(t, 100, endedAfter(time.Second, 6*time.Second))
		require.Equal(t, 200, endedAfter(time.Second, 6*time.Second))
		require.Equal(t, 200, endedAfter(10*time.Second, 0))
	})
}

// Without a quorum, an SDK that is sent away would spend most of its time on dead addresses.
func TestEviction_SparesSubscribersThatMoveByThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.SetAge(6 * time.Second)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		stream, err := hoistv1connect.NewSyncServiceClient(web, "http://node").Follow(t.Context(), &hoistv1.FollowRequest{Form: 13})
		require.NoError(t, err)
		defer stream.Close()
		for began := time.Now(); time.Since(began) < time.Minute; {
			require.True(t, stream.Receive())
			require.Nil(t, stream.Msg().GetGoAway())
		}
	})
}

func TestReportUse_StaleServerDoesNotAcknowledgeClosingReport(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n)
	service := hoistv1connect.NewSyncServiceClient(web.Client(), web.URL)
	report := func(session string, closing bool) error {
		status := &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: session}, Sequence: 1, Closing: closing}
		_, err := service.ReportUse(t.Context(), &hoistv1.ReportUseRequest{Status: status})
		return err
	}
	require.NoError(t, report("first", true))
	n.SetAge(6 * time.Second)
	require.NoError(t, report("second", false))
	require.Equal(t, "NOT_READY", client.Info(report("third", true)).GetCode())
}

// startStaleEdge starts an edge with data of over a minute ago inside a synctest bubble, and returns a client for it.
func startStaleEdge(t *testing.T) *http.Client {
	upstream, _, stop := apitest.StartInMemoryServer(t, apitest.NewNode(t))
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: upstream, Environment: "dev"})
	require.NoError(t, err)
	require.NoError(t, replica.Ready(t.Context()))
	web, stopEdge := startEdgeOf(t, replica)
	t.Cleanup(func() {
		stopEdge()
		require.NoError(t, replica.Close())
	})
	stop()
	time.Sleep(65 * time.Second)
	return web
}

// startEdgeOf serves a replica of dev as an edge inside a synctest bubble.
func startEdgeOf(t *testing.T, replica *client.Replica) (web *http.Client, stop func()) {
	followed := []transport.Followed{{Environment: "dev", Replica: replica}}
	edge, err := transport.NewEdge(transport.EdgeConfig{Followed: followed, NoAuth: true})
	require.NoError(t, err)
	listener := apitest.NewPipeListener()
	go edge.Serve(listener)
	web = &http.Client{Transport: &http.Transport{DialContext: listener.Dial}}
	return web, func() {
		web.CloseIdleConnections()
		require.NoError(t, edge.Close())
	}
}

func TestEviction_StaleEdgeKeepsEventStreamForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := startStaleEdge(t)
		s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
		defer s.Close()
		require.Equal(t, time.Minute, s.WaitForEnd())
	})
}
