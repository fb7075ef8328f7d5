package transport_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// streamKind is a long-lived request, and the bytes with which its response ends.
type streamKind struct {
	name, path, contentType, message string // without a path it is the OFREP event stream
	noFastPath                       bool
	goAway                           string // in the end of the body at shutdown
	rotates                          bool   // it ends after Config.StreamAge
}

const followPath = "/hoist.v1.SyncService/Follow"

var streamKinds = []streamKind{
	{"follow", followPath, "application/connect+proto", "", false, "shutting down", true},
	{"follow without the fast path", followPath, "application/connect+proto", "", true, "shutting down", true},
	{"follow in JSON", followPath, "application/connect+json", "{}", false, "shutting down", true},
	{"follow in gRPC", followPath, "application/grpc", "", false, "shutting down", true},
	{"follow in gRPC-Web", followPath, "application/grpc-web", "", false, "shutting down", true},
	{"watch", "/hoist.v1.EvaluationService/Watch", "application/connect+json", "{}", false, "{}", true},
	{"tokens", "/hoist.v1.TokenService/Follow", "application/connect+json", `{"environments":["dev"]}`, false, "{}", true},
	{"flagd sync", "/flagd.sync.v1.FlagSyncService/SyncFlags", "application/connect+json", "{}", false, "shutting down", false},
	{"flagd events", "/flagd.evaluation.v1.Service/EventStream", "application/connect+json", "{}", false, "shutting down", false},
	{name: "OFREP events"},
}

// streamFixture is a server in virtual time, and the means to open one kind of stream on it.
type streamFixture struct {
	t         *testing.T
	kind      streamKind
	http2     bool
	tls       *tls.Config // nil: no TLS
	node      *apitest.Node
	server    *transport.Server
	listener  *apitest.PipeListener
	metrics   *prometheus.Registry
	closeOnce sync.Once
	changes   int
}

func newStreamFixture(t *testing.T, kind streamKind, http2, secure bool) *streamFixture {
	r := &streamFixture{
		t: t, kind: kind, http2: http2, node: apitest.NewNodeAtNewestVersion(t),
		listener: apitest.NewPipeListener(), metrics: prometheus.NewRegistry(),
	}
	r.publishChange()
	var err error
	r.server, err = transport.NewCore(transport.Config{Store: r.node.Store, Node: r.node, NoFastPath: kind.noFastPath, Registry: r.metrics,
		StreamAge: 5 * time.Minute})
	require.NoError(t, err)
	var listener net.Listener = r.listener
	if secure {
		var reloader *certificate.Reloader
		reloader, r.tls, _ = makeCertificate(t, "node")
		listener = reloader.Listen(listener)
	}
	served := make(chan error, 1)
	go func() { served <- r.server.Serve(listener) }()
	t.Cleanup(func() {
		r.close()
		require.NoError(t, <-served)
		time.Sleep(time.Minute) // a TLS connection waits for its peer while it closes
	})
	return r
}

func makeCertificate(t *testing.T, name string) (reloader *certificate.Reloader, trust *tls.Config, caFile string) {
	dir := t.TempDir()
	files, err := certificate.Make(dir, certificate.Subject{Names: []string{name}})
	require.NoError(t, err)
	reloader, err = certificate.Open(files[0], slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	caFile = filepath.Join(dir, certificate.CACertFile)
	roots, err := certificate.ReadCAs(caFile)
	require.NoError(t, err)
	return reloader, &tls.Config{RootCAs: roots}, caFile
}

func (f *streamFixture) close() { f.closeOnce.Do(func() { require.NoError(f.t, f.server.Close()) }) }

// publishChange makes every kind of stream send a message, and waits until nothing else happens without time passing.
func (f *streamFixture) publishChange() {
	f.changes++
	f.node.PutFlagJSON(f.t, apitest.BoolFlagServing("checkout", []string{"on", "off"}[f.changes%2]))
	if f.kind.name == "tokens" {
		f.node.CreateToken(f.t, fmt.Sprintf("t%04d", f.changes), apitest.ServerGrant())
	}
	synctest.Wait()
}

// openStreamCount returns the value of the gauge of open streams.
func (f *streamFixture) openStreamCount() (open int) {
	synctest.Wait()
	families, err := f.metrics.Gather()
	require.NoError(f.t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "hoist_streams" {
				open += int(m.GetGauge().GetValue())
			}
		}
	}
	return open
}

// testStream is the client's side of a stream on its own connection.
type testStream struct {
	httpClient *http.Client
	base       string
	frozen     atomic.Bool  // the connection is not read
	pause      atomic.Int64 // the time between reads of the body
	gone       chan struct{}
	disconnect func()

	mu   sync.Mutex
	body []byte
	err  error
}

// streamConn is the client's end of a pipe. Like a socket, it has a send buffer. Without one, two TLS peers that close at the same time
// would block each other with their closing alerts.
type streamConn struct {
	net.Conn
	stream *testStream
	unsent chan []byte
}

func (c streamConn) Write(p []byte) (int, error) {
	select {
	case c.unsent <- bytes.Clone(p):
		return len(p), nil
	case <-c.stream.gone:
		return 0, net.ErrClosed
	}
}

func (c streamConn) sendUntilDisconnected() {
	for {
		select {
		case p := <-c.unsent:
			_, _ = c.Conn.Write(p) // Read reports a closed pipe
		case <-c.stream.gone:
			return
		}
	}
}

func (c streamConn) Read(p []byte) (int, error) {
	if c.stream.frozen.Load() {
		<-c.stream.gone
	}
	return c.Conn.Read(p)
}

// newStreamClient returns a stream with only its HTTP client.
func (f *streamFixture) newStreamClient() *testStream {
	s := &testStream{gone: make(chan struct{}), base: "http://node"}
	carrier := &http.Transport{TLSClientConfig: f.tls.Clone(), Protocols: new(http.Protocols), DisableCompression: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 1 << 10}}
	carrier.Protocols.SetHTTP1(!f.http2)
	carrier.Protocols.SetHTTP2(f.http2)
	carrier.Protocols.SetUnencryptedHTTP2(f.http2)
	if f.tls != nil {
		s.base = "https://node"
	}
	pipe, err := f.listener.Dial(context.Background(), "", "")
	require.NoError(f.t, err)
	conn := streamConn{Conn: pipe, stream: s, unsent: make(chan []byte, 16)}
	go conn.sendUntilDisconnected()
	carrier.DialContext = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	s.httpClient = &http.Client{Transport: carrier}
	s.disconnect = sync.OnceFunc(func() { conn.Close(); close(s.gone) })
	f.t.Cleanup(s.disconnect)
	return s
}

func (s *testStream) sendRequest(t *testing.T, method, path, contentType, body, token string) *http.Response {
	request, err := http.NewRequest(method, s.base+path, strings.NewReader(body))
	require.NoError(t, err)
	request.Header = http.Header{"Content-Type": {contentType}, "Authorization": {"Bearer " + token}}
	response, err := s.httpClient.Do(request)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode)
	return response
}

func (s *testStream) fetchBody(t *testing.T, method, path, body, token string) string {
	response := s.sendRequest(t, method, path, "application/json", body, token)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	synctest.Wait() // the connection returns to the pool
	return string(text)
}

func withEnvelope(message string) string {
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))) + message
}

// openStream opens a stream with a new token of this name, and reads it in the background.
func (f *streamFixture) openStream(name string) *testStream {
	grant := apitest.ServerGrant()
	if f.kind.name == "tokens" {
		grant = model.Grant{Role: model.RoleAdmin}
	}
	s, token := f.newStreamClient(), f.node.CreateToken(f.t, name, grant)
	method, path, body := "POST", f.kind.path, withEnvelope(f.kind.message)
	if path == "" {
		uri := apitest.StreamURI(f.t, apitest.Response{Body: s.fetchBody(f.t, "POST", "/ofrep/v1/evaluate/flags", "{}", token)})
		method, path, body = "GET", strings.TrimPrefix(uri, "http://node"), ""
	}
	response := s.sendRequest(f.t, method, path, f.kind.contentType, body, token)
	require.Equal(f.t, f.http2, response.ProtoMajor == 2)
	go s.readUntilEnd(response)
	synctest.Wait()
	return s
}

func (s *testStream) readUntilEnd(response *http.Response) {
	defer response.Body.Close()
	for buffer := make([]byte, 200); ; {
		n, err := response.Body.Read(buffer)
		s.mu.Lock()
		s.body, s.err = append(s.body, buffer[:n]...), err
		s.mu.Unlock()
		if err != nil {
			return
		}
		if pause := s.pause.Load(); pause > 0 {
			select {
			case <-time.After(time.Duration(pause)):
			case <-s.gone:
			}
		}
	}
}

// takeReceived returns the bytes that have arrived since its last call, and the error that ended the stream, or nil.
func (s *testStream) takeReceived() (string, error) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.body = nil }()
	return string(s.body), s.err
}

// publishAndRequireDelivery checks that a change reaches the stream without any time passing.
func (f *streamFixture) publishAndRequireDelivery(s *testStream) {
	f.t.Helper()
	_, _ = s.takeReceived()
	f.publishChange()
	body, err := s.takeReceived()
	require.NoError(f.t, err)
	require.NotEmpty(f.t, body)
}

// testClosingOfStalledStream stalls one of two streams. The other one must get every change on time.
func (f *streamFixture) testClosingOfStalledStream(stall func(*testStream)) {
	stalled, healthy := f.openStream("stalled"), f.openStream("healthy")
	stall(stalled)
	for range 80 {
		f.publishAndRequireDelivery(healthy)
	}
	require.Equal(f.t, 2, f.openStreamCount())
	time.Sleep(16 * time.Second) // 10 s for the write, and 5 s for closing a TLS connection
	require.Equal(f.t, 1, f.openStreamCount())
	f.publishAndRequireDelivery(healthy)
}

var streamScenarios = map[string]func(*testing.T, *streamFixture){
	"an idle stream stays open": func(t *testing.T, r *streamFixture) {
		s := r.openStream("idle")
		time.Sleep(time.Minute)
		r.publishAndRequireDelivery(s)
	},
	"shutdown": func(t *testing.T, r *streamFixture) {
		s, began := r.openStream("leaving"), time.Now()
		time.Sleep(20 * time.Second)
		_, _ = s.takeReceived()
		r.close()
		body, err := s.takeReceived()
		require.ErrorIs(t, err, io.EOF)
		require.Contains(t, body, r.kind.goAway)
		require.Less(t, time.Since(began), 22*time.Second)
		require.Zero(t, r.openStreamCount())
	},
	"shutdown with a stalled subscriber": func(t *testing.T, r *streamFixture) {
		r.openStream("stalled").frozen.Store(true)
		r.publishChange()
		r.publishChange()
		began := time.Now()
		r.close()
		require.Less(t, time.Since(began), 6*time.Second)
		require.Zero(t, r.openStreamCount())
	},
	"maximum age": func(t *testing.T, r *streamFixture) {
		s := r.openStream("aging")
		time.Sleep(6*time.Minute + time.Second)
		body, err := s.takeReceived()
		if !r.kind.rotates {
			require.NoError(t, err)
			return
		}
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, r.kind.path == followPath, strings.Contains(body, "maximum age"))
	},
	"revocation": func(t *testing.T, r *streamFixture) {
		revoked, kept := r.openStream("revoked"), r.openStream("kept")
		r.node.RevokeToken(t, "revoked")
		time.Sleep(2 * time.Second)
		body, err := revoked.takeReceived()
		require.ErrorIs(t, err, io.EOF)
		if strings.HasPrefix(r.kind.contentType, "application/connect") {
			require.Contains(t, body, `"unauthenticated"`)
		}
		r.publishAndRequireDelivery(kept)
	},
	"revocation of a subscriber that never catches up": func(t *testing.T, r *streamFixture) {
		r.openStream("revoked").pause.Store(int64(100 * time.Millisecond))
		for i := range 70 {
			if i == 20 {
				r.node.RevokeToken(t, "revoked")
			}
			r.publishChange()
			r.publishChange()
			time.Sleep(100 * time.Millisecond)
		}
		if r.kind.name != "tokens" { // its last message takes longer at this speed
			require.Zero(t, r.openStreamCount())
		}
		time.Sleep(20 * time.Second)
		require.Zero(t, r.openStreamCount())
	},
	"the connection is not read": func(_ *testing.T, r *streamFixture) {
		r.testClosingOfStalledStream(func(s *testStream) { s.frozen.Store(true) })
	},
	"the body is not read": func(_ *testing.T, r *streamFixture) {
		r.testClosingOfStalledStream(func(s *testStream) { s.pause.Store(int64(time.Hour)) })
	},
	"the client leaves": func(t *testing.T, r *streamFixture) {
		s, viewer, token := r.openStream("leaver"), r.newStreamClient(), r.node.CreateToken(t, "viewer", model.Grant{Role: model.RoleAdmin})
		require.Equal(t, r.kind.name != "tokens", strings.Contains(viewer.fetchBody(t, "GET", "/api/v1/clients", "", token), `"protocol"`))
		s.disconnect()
		time.Sleep(4 * time.Second)
		require.Zero(t, r.openStreamCount())
		require.Zero(t, r.server.Feeds())
		time.Sleep(70 * time.Second)
		require.NotContains(t, viewer.fetchBody(t, "GET", "/api/v1/clients", "", token), `"protocol"`)
	},
}

func TestStreams_BehaveAlikeOnEveryPath_Long(t *testing.T) {
	for _, kind := range streamKinds {
		for _, over := range []struct {
			name          string
			http2, secure bool
		}{{"HTTP1", false, false}, {"HTTP1 with TLS", false, true}, {"HTTP2 with TLS", true, true}} {
			if kind.contentType == "application/grpc" && !over.http2 {
				continue
			}
			for name, scenario := range streamScenarios {
				t.Run(kind.name+"/"+over.name+"/"+name, func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) { scenario(t, newStreamFixture(t, kind, over.http2, over.secure)) })
				})
			}
		}
	}
}
