package transport_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// serveTLS serves the node on a loopback port as hoist server does, and returns the address.
func serveTLS(t *testing.T, n *apitest.Node, reloader *certificate.Reloader, noFastPath bool) (string, *transport.Server) {
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoFastPath: noFastPath})
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- server.Serve(reloader.Listen(listener)) }()
	t.Cleanup(func() {
		require.NoError(t, server.Close())
		require.NoError(t, <-served)
	})
	return listener.Addr().String(), server
}

// grpcCase is a gRPC request, byte by byte.
type grpcCase struct {
	evaluateCase
	body string
}

func grpcCases(t *testing.T, n *apitest.Node) (all []grpcCase) {
	cases := evaluateCases(t, n)
	add := func(c evaluateCase, edit func(string) string) {
		message, err := proto.Marshal(c.call)
		require.NoError(t, err)
		all = append(all, grpcCase{c, edit(withEnvelope(string(message)))})
	}
	unchanged := func(body string) string { return body }
	for _, c := range cases {
		if c.header == nil || strings.HasPrefix(c.name, "no environment") || c.name == "a bad header" { // the others are about Connect
			add(c, unchanged)
		}
	}
	with := func(key string, fast bool, name, value string) {
		add(evaluateCase{
			key + ", " + name + ": " + value, &hoistv1.EvaluateRequest{Key: key}, map[string]string{name: value}, cases[0].token, fast,
		}, unchanged)
	}
	for timeout, fast := range map[string]bool{"1H": true, "2M": true, "30S": true, "60000m": true, "99999999u": true, "99999999H": true,
		"0S": false, "0n": false, "S": false, "5": false, "5s": false, "-1S": false, "+1H": false, "100000000S": false} {
		with("banner", fast, "Grpc-Timeout", timeout)
	}
	for _, accepted := range []string{"gzip", "identity, deflate, gzip", "identity", "gzipx", ""} {
		with("banner", true, "Grpc-Accept-Encoding", accepted)
		with("large", !strings.HasSuffix(accepted, "gzip"), "Grpc-Accept-Encoding", accepted)
	}
	with("large", true, "Accept-Encoding", "gzip")
	with("banner", true, "Grpc-Encoding", "identity")
	with("banner", false, "Grpc-Encoding", "gzip")
	with("banner", false, "Grpc-Encoding", "snappy")
	with("banner", true, "Content-Type", "application/grpc+proto")
	with("banner", false, "Content-Type", "application/grpc-web")
	with("banner", false, "Content-Type", "application/grpc+thrift")
	for name, edit := range map[string]func(string) string{
		"no body": func(string) string { return "" }, "half a prefix": func(b string) string { return b[:3] },
		"a truncated message":  func(b string) string { return b[:len(b)-1] },
		"a trailing byte":      func(b string) string { return b + "\x00" },
		"two messages":         func(b string) string { return b + b },
		"the compression flag": func(b string) string { return "\x01" + b[1:] },
		"a huge length":        func(b string) string { return "\x00\xff\xff\xff\xff" + b[5:] },
	} {
		add(evaluateCase{name, cases[0].call, nil, cases[0].token, false}, edit)
	}
	return all
}

func (c *grpcCase) newRequest(t *testing.T, address string) *http.Request {
	r := c.evaluateCase.newRequest(t, "https://"+address, "application/grpc")
	r.Body, r.GetBody, r.ContentLength, r.ProtoMajor = io.NopCloser(strings.NewReader(c.body)), nil, -1, 2
	return r
}

// The status, headers, message and trailers of every gRPC response must equal those of a server without the fast path.
func TestFastEvaluation_MatchesGRPCHandler(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	cases := grpcCases(t, n)
	reloader, trust, _ := makeCertificate(t, "127.0.0.1")
	fast, server := serveTLS(t, n, reloader, false)
	general, _ := serveTLS(t, n, reloader, true)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true, DisableCompression: true}}
	defer web.CloseIdleConnections()
	exchange := func(t *testing.T, r *http.Request) []any {
		response, err := web.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		if len(body) > 5 && body[0] == 0 && response.Trailer.Get("Grpc-Status") == "0" { // the order of map entries is unspecified
			require.Equal(t, withEnvelope(string(body[5:])), string(body))
			var m hoistv1.EvaluateResponse
			require.NoError(t, proto.Unmarshal(body[5:], &m))
			body, err = proto.MarshalOptions{Deterministic: true}.Marshal(&m)
			require.NoError(t, err)
		}
		response.Header.Del("Date")
		return []any{response.Proto, response.StatusCode, response.Header, string(body), response.Trailer}
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.fastPath, server.ServeFastEvaluation(httptest.NewRecorder(), c.newRequest(t, fast)))
			require.Equal(t, exchange(t, c.newRequest(t, general)), exchange(t, c.newRequest(t, fast)))
		})
	}
}

func TestFastEvaluation_ServesOfficialGRPCClient(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	cases := evaluateCases(t, n)
	reloader, trust, _ := makeCertificate(t, "127.0.0.1")
	var connections []*grpc.ClientConn
	for _, noFastPath := range []bool{true, false} {
		address, _ := serveTLS(t, n, reloader, noFastPath)
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(trust)), grpc.WithNoProxy())
		require.NoError(t, err)
		defer conn.Close()
		connections = append(connections, conn)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // sends Grpc-Timeout
	defer cancel()
	for _, c := range cases {
		for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor(gzip.Name)}} {
			var responses [2]hoistv1.EvaluateResponse
			var errs [2]error
			for i, conn := range connections {
				errs[i] = conn.Invoke(metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+c.token),
					hoistv1connect.EvaluationServiceEvaluateProcedure, c.call, &responses[i], options...)
			}
			require.True(t, proto.Equal(&responses[0], &responses[1]), c.name)
			require.Equal(t, status.Convert(errs[0]).String(), status.Convert(errs[1]).String(), c.name)
			if c.fastPath {
				require.Equal(t, c.call.GetKey(), responses[1].GetEvaluation().GetKey(), "%s: %v", c.name, errs[1])
			}
		}
	}
}

func TestGRPC_RejectsUnknownEncodingWithoutEncodingHeader(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	reloader, trust, _ := makeCertificate(t, "127.0.0.1")
	address, _ := serveTLS(t, n, reloader, false)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true}}
	defer web.CloseIdleConnections()
	r := grpcCases(t, n)[0].newRequest(t, address)
	r.Header.Set("Grpc-Encoding", "deflate")
	response, err := web.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, "12", response.Header.Get("Grpc-Status"))
	require.Equal(t, "gzip", response.Header.Get("Grpc-Accept-Encoding"))
	require.NotContains(t, response.Header, "Grpc-Encoding")
}
