package transport_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// FuzzFastEvaluation checks that the fast path either responds as a server without it does, or writes nothing and leaves the body intact.
// headers has one "Name: value" per line. If framed is set, the body gets a valid gRPC prefix, which few mutations would preserve.
func FuzzFastEvaluation(f *testing.F) {
	n := apitest.NewGoldenNode(f)
	n.PutFlagJSON(f, `{"key":"large","type":"string","enabled":true,"variants":[{"key":"a","value":"`+
		strings.Repeat("a", 5000)+`"}],"default":{"variant":"a"}}`)
	token := n.CreateToken(f, "srv", apitest.ServerGrant())
	newServer := func(noFastPath bool) *transport.Server {
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoFastPath: noFastPath})
		require.NoError(f, err)
		f.Cleanup(func() { require.NoError(f, server.Close()) })
		return server
	}
	fast, general := newServer(false), newServer(true)
	newRequest := func(headers string, body []byte) *http.Request {
		r := httptest.NewRequest(http.MethodPost, hoistv1connect.EvaluationServiceEvaluateProcedure, bytes.NewReader(body))
		r.Proto, r.ProtoMajor, r.ProtoMinor = "HTTP/2.0", 2, 0
		for line := range strings.SplitSeq(headers, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			r.Header.Add(name, value)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		return r
	}

	user := newContextStruct(f, map[string]any{
		"targetingKey": "user-1", "country": "FR", "age": 7.5, "org": map[string]any{"tags": []any{true, nil}},
	})
	for _, seed := range []struct{ key, headers string }{
		{"theme", "Content-Type: application/grpc\nGrpc-Timeout: 1000u\nGrpc-Accept-Encoding: identity, gzip"},
		{"split", "Content-Type: application/grpc+proto\nGrpc-Timeout: 99999999H\nGrpc-Encoding: identity"},
		{"large", "Content-Type: application/grpc\nGrpc-Accept-Encoding: deflate,gzipx\nAccept-Encoding: gzip"},
		{"legacy", "Content-Type: application/grpc\nX-Hoist-Environment: dev\nX-Tenant-Id: default"},
		{"missing", "Content-Type: application/grpc"},
	} {
		message, err := proto.MarshalOptions{Deterministic: true}.Marshal(&hoistv1.EvaluateRequest{
			Environment: "dev", Key: seed.key, Context: user,
		})
		require.NoError(f, err)
		served := fast.ServeFastEvaluation(httptest.NewRecorder(), newRequest(seed.headers, []byte(withEnvelope(string(message)))))
		require.Equal(f, seed.key != "missing", served, "the seed for %s", seed.key)
		f.Add(seed.headers, message, true)
	}
	f.Add("Content-Type: application/grpc", []byte(withEnvelope("\x12\x06banner")), false)
	f.Add("Content-Type: application/proto\nConnect-Timeout-Ms: 10\nConnect-Protocol-Version: 1", []byte("\x12\x04dark"), false)
	f.Add("Content-Type: application/json\nAccept-Encoding: gzip", []byte(`{"key":"theme","context":{"country":"FR"}}`), false)

	f.Fuzz(func(t *testing.T, headers string, body []byte, framed bool) {
		if framed {
			body = []byte(withEnvelope(string(body)))
		}
		r, got, want := newRequest(headers, body), httptest.NewRecorder(), httptest.NewRecorder()
		if !fast.ServeFastEvaluation(got, r) {
			require.Equal(t, httptest.NewRecorder(), got, "nothing is written")
			restored, err := io.ReadAll(r.Body)
			require.NoError(t, err)
			require.Equal(t, string(body), string(restored))
			return
		}
		// a short timeout cannot expire in virtual time
		synctest.Test(t, func(*testing.T) { general.ServeHTTP(want, newRequest(headers, body)) })
		require.Equal(t, decodeEvaluateResponse(t, want), decodeEvaluateResponse(t, got))
	})
}

// decodeEvaluateResponse returns the headers, the message in a deterministic encoding, and the trailers of a successful Evaluate response.
func decodeEvaluateResponse(t *testing.T, w *httptest.ResponseRecorder) []any {
	t.Helper()
	response, body := w.Result(), w.Body.Bytes()
	require.Equal(t, http.StatusOK, response.StatusCode, string(body))
	response.Header.Del("Content-Length") // net/http adds it where a handler does not
	unmarshal := proto.Unmarshal
	switch response.Header.Get("Content-Type") {
	case "application/json":
		unmarshal = protojson.Unmarshal
	case "application/proto":
	default:
		require.Greater(t, len(body), 5, "%v %v", response.Header, response.Trailer)
		require.Equal(t, withEnvelope(string(body[5:])), string(body))
		body = body[5:]
	}
	for name := range response.Header {
		if strings.HasPrefix(name, http.TrailerPrefix) { // it is in response.Trailer, whenever the handler set it
			delete(response.Header, name)
		}
	}
	var m hoistv1.EvaluateResponse
	require.NoError(t, unmarshal(body, &m))
	message, err := proto.MarshalOptions{Deterministic: true}.Marshal(&m)
	require.NoError(t, err)
	return []any{response.Header, string(message), response.Trailer}
}
