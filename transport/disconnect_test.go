package transport_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// disconnectedWriter is the ResponseWriter of a disconnected client. Every write fails.
type disconnectedWriter struct{ *httptest.ResponseRecorder }

func (disconnectedWriter) Write([]byte) (int, error) { return 0, errors.New("broken pipe") }

func TestFollow_DisconnectedSubscriberDoesNotPanic(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
	require.NoError(t, err)
	defer server.Close() // no listener is being served
	message, err := proto.Marshal(&hoistv1.FollowRequest{Environment: "dev"})
	require.NoError(t, err)
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	r := httptest.NewRequest(http.MethodPost, hoistv1connect.SyncServiceFollowProcedure, bytes.NewReader(body))
	r.Header.Set("Content-Type", "application/connect+proto")
	require.NotPanics(t, func() { server.ServeHTTP(disconnectedWriter{httptest.NewRecorder()}, r) })
}

func TestServer_RejectsDisconnectedCallerWithoutPanic(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
	require.NoError(t, err)
	defer server.Close() // no listener is being served
	r := httptest.NewRequest(http.MethodPost, hoistv1connect.SyncServiceFollowProcedure, http.NoBody)
	r.Header.Set("Content-Type", "application/connect+proto")
	require.NotPanics(t, func() { server.ServeHTTP(disconnectedWriter{httptest.NewRecorder()}, r) })
}
