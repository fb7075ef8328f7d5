package ofrep_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const benchBody = `{"context":{"targetingKey":"user-1","country":"FR","plan":"pro"}}`

// BenchmarkOFREP measures one flag over 64 keep-alive connections beside a bare handler that reads the body and writes a
// constant of the same size. The goal is at least 75 % of it.
func BenchmarkOFREP(b *testing.B) {
	n := apitest.NewGoldenNode(b)
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
	require.NoError(b, err)
	b.Cleanup(func() { server.Close() })
	recorder := httptest.NewRecorder()
	request := httptest.NewRequest(http.MethodPost, "/ofrep/v1/evaluate/flags/theme", strings.NewReader(benchBody))
	request.Header.Set("Content-Type", "application/json")
	server.ServeHTTP(recorder, request)
	require.Equal(b, 200, recorder.Code)
	b.Run("bare", func(b *testing.B) {
		bare := &http.Server{Handler: newBaseline(recorder.Body.Bytes())}
		defer bare.Close()
		benchmarkOverTCP(b, bare.Serve)
	})
	b.Run("single", func(b *testing.B) { benchmarkOverTCP(b, server.Serve) })
	files, err := certificate.Make(b.TempDir(), certificate.Subject{Names: []string{"node"}})
	require.NoError(b, err)
	reloader, err := certificate.Open(files[0], nil)
	require.NoError(b, err)
	b.Run("TLS", func(b *testing.B) {
		benchmarkWithDialer(b, func(l net.Listener) error { return server.Serve(reloader.Listen(l)) }, dialTLS)
	})
	b.Run("TLS without the fast path", func(b *testing.B) {
		plain := &http.Server{Handler: server}
		defer plain.Close()
		benchmarkWithDialer(b, func(l net.Listener) error { return plain.Serve(reloader.Listen(l)) }, dialTLS)
	})
}

// BenchmarkOFREPHandler measures the handler without net/http.
func BenchmarkOFREPHandler(b *testing.B) {
	n := apitest.NewGoldenNode(b)
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
	require.NoError(b, err)
	defer server.Close()
	body := strings.NewReader(benchBody)
	r := httptest.NewRequest(http.MethodPost, "/ofrep/v1/evaluate/flags/theme", io.NopCloser(body))
	r.Header.Set("Content-Type", "application/json")
	w := &apitest.DiscardWriter{Headers: http.Header{}}
	b.ReportAllocs()
	for b.Loop() {
		body.Seek(0, io.SeekStart) // cannot fail
		clear(w.Headers)
		server.ServeHTTP(w, r)
	}
}

// benchmarkOverTCP sends b.N requests over 64 connections, with a client that costs as little as possible.
func benchmarkOverTCP(b *testing.B, serve func(net.Listener) error) {
	benchmarkWithDialer(b, serve, func(address string) (net.Conn, error) { return net.Dial("tcp", address) })
}

func dialTLS(address string) (net.Conn, error) {
	return tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true}) // certificate verification is not part of the benchmark
}

func benchmarkWithDialer(b *testing.B, serve func(net.Listener) error, dial func(address string) (net.Conn, error)) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	defer listener.Close()
	go serve(listener) // ends with the listener
	request := []byte(
		"POST /ofrep/v1/evaluate/flags/theme HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: " +
			strconv.Itoa(len(benchBody)) + "\r\n\r\n" + benchBody)
	var left atomic.Int64
	left.Store(int64(b.N))
	var wg sync.WaitGroup
	b.ResetTimer()
	for range 64 {
		wg.Go(func() {
			conn, err := dial(listener.Addr().String())
			if err != nil {
				b.Error(err)
				return
			}
			defer conn.Close()
			in := bufio.NewReader(conn)
			for left.Add(-1) >= 0 {
				if _, err := conn.Write(request); err != nil {
					b.Error(err)
					return
				}
				if err := skipResponse(in); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "req/s")
}

// skipResponse reads one response with a Content-Length.
func skipResponse(in *bufio.Reader) error {
	length := 0
	for {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if len(line) <= 2 {
			break
		}
		if value, ok := strings.CutPrefix(string(line), "Content-Length: "); ok {
			if length, err = strconv.Atoi(strings.TrimSpace(value)); err != nil {
				return err
			}
		}
	}
	_, err := in.Discard(length)
	return err
}

// newBaseline returns the reference handler for OFREP benchmarks. It discards the request body and responds with body, which is the least
// work that a net/http handler can do.
func newBaseline(body []byte) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return
		}
		w.Header()["Content-Type"] = []string{"application/json"}
		w.Write(body) // it fails only if the client has disconnected
	})
}
