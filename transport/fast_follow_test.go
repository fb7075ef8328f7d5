package transport_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// For any invalid request, the fast path must respond with a valid Connect stream whose last message has the error.
func TestFastFollow_RejectsMalformedRequests(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	for name, body := range map[string]string{
		"nothing": "", "half a head": "\x00\x00", "half a message": "\x00\x00\x00\x00\x09x", "too long": "\x00\xff\xff\xff\xff",
		"compressed": "\x01\x00\x00\x00\x00", "no message": "\x00\x00\x00\x00\x02\xff\xff",
		"two": "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00",
	} {
		a := apitest.Do(t, "POST", web.URL+"/hoist.v1.SyncService/Follow", body, "Content-Type", "application/connect+proto")
		require.Equal(t, 200, a.Status, name)
		require.Equal(t, "application/connect+proto", a.Header.Get("Content-Type"), name)
		require.Equal(t, byte(2), a.Body[0], "%s: only an end", name)
		require.Contains(t, a.Body, `"invalid_argument"`, name)
	}
	other := apitest.Do(t, "POST", web.URL+"/hoist.v1.SyncService/Follow", "\x00\x00\x00\x00\x00",
		"Content-Type", "application/connect+proto", "X-Hoist-Environment", "nowhere")
	require.Contains(t, other.Body, `"not_found"`)
}

func TestFastFollow_SendsErrorAfterFrames(t *testing.T) {
	upstream, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{upstream.URL}, Environment: "dev"})
	require.NoError(t, err)
	defer replica.Close()
	require.NoError(t, replica.Ready(t.Context()))
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
	})
	require.NoError(t, err)
	web := httptest.NewServer(server)
	defer web.Close()
	defer server.Close()
	f := openFollowStream(t, web.Client(), web.URL, &hoistv1.FollowRequest{})
	defer f.close()
	require.NotNil(t, f.nextFrame().GetSnapshot())
	require.NotNil(t, f.nextFrame().GetProgress())
	replica.Live().Publish(evaluator.EmptySnapshot("another"))
	require.False(t, f.stream.Receive())
	require.Equal(t, connect.CodeAborted, connect.CodeOf(f.stream.Err()))
	require.Equal(t, string(model.KindRestored), client.Info(f.stream.Err()).GetCode())
}

func FuzzFastFollow(f *testing.F) {
	f.Add("\x00\x00\x00\x00\x00")
	f.Add("\x00\x00\x00\x00\x05\x0a\x03dev")
	n := apitest.NewNode(f)
	web, _ := apitest.StartServer(f, n)
	f.Fuzz(func(t *testing.T, body string) {
		if strings.HasPrefix(body, "\x00\x00\x00\x00") {
			t.Skip("may be a request, which would be followed for long")
		}
		a := apitest.Do(t, "POST", web.URL+"/hoist.v1.SyncService/Follow", body, "Content-Type", "application/connect+proto")
		require.Equal(t, byte(2), a.Body[0])
	})
}

// Proxies such as nginx buffer several kilobytes of a response by default. A subscriber would receive nothing and consider the server dead.
func TestStreams_DisableProxyBuffering(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	for _, procedure := range []string{"SyncService/Follow", "EvaluationService/Watch", "TokenService/Follow", "RolloutService/Watch"} {
		for _, content := range []string{"application/connect+proto", "application/connect+json"} {
			a := apitest.Do(t, "POST", web.URL+"/hoist.v1."+procedure, "", "Content-Type", content) // the error is sent in a stream too
			require.Equal(t, 200, a.Status)
			require.Equal(t, "no", a.Header.Get("X-Accel-Buffering"), "%s, %s", procedure, content)
		}
	}
}
