package contract

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log"
	"net"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/internal/system/freeport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

type frame = hoistv1.FollowResponse

// faults describes how a proxy misbehaves. The zero value forwards everything.
type faults struct {
	// respond replaces the server for the procedure only, or for all procedures if only is empty.
	respond       http.HandlerFunc
	onlyProcedure string
	// loseResponse names a procedure whose requests reach the server, but whose responses do not reach the client.
	loseResponse string
	// buffer withholds a stream until the server ends it.
	bufferStream bool
	// editRequest changes the request of a new stream.
	editRequest func(*hoistv1.FollowRequest)
	// editFrame replaces each frame, also of open streams. An empty frame is sent as a frame type of a later release.
	editFrame func(*frame) []*frame
}

func neverRespond(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func respondUnavailable(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
}

func dropFrames(*frame) []*frame { return nil }

// addProgressAgeMs makes the server appear to have been without a leader for a number of milliseconds.
func addProgressAgeMs(ms int64) func(*frame) []*frame {
	return func(f *frame) []*frame {
		if mark := f.GetProgress(); mark != nil {
			mark.AgeMs += ms
		}
		return []*frame{f}
	}
}

const hourMs = 3_600_000

// neverLateMs is the late_after_ms of the marks that a proxy forwards, so that a busy machine causes no streams that a test does not
// expect. editFrame can lower it.
const neverLateMs = 24 * hourMs

var upstreamTransport = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}

// faultProxy is a reverse proxy for the Connect protocol, in both encodings. It records the messages that pass, and injects faults.
type faultProxy struct {
	t          *testing.T
	address    string
	target     string
	faults     atomic.Pointer[faults]
	httpServer *http.Server // nil while the port is closed

	mu          sync.Mutex
	connections []*proxyConn
	messages    []proto.Message // requests as the client sent them; responses and frames as the server sent them
	streamEnded []bool          // for each forwarded stream, in the order of their requests
}

func newFaultProxy(t *testing.T, target string) *faultProxy {
	addresses, err := freeport.Addresses(1)
	require.NoError(t, err)
	return newFaultProxyAt(t, addresses[0], target)
}

func newFaultProxyAt(t *testing.T, address, target string) *faultProxy {
	p := &faultProxy{t: t, address: address, target: target}
	p.clearFaults()
	t.Cleanup(p.closePort)
	return p
}

func (p *faultProxy) url() string { return "http://" + p.address }

// injectFaults replaces the faults, and opens the port again if it was closed.
func (p *faultProxy) injectFaults(f faults) {
	p.faults.Store(&f)
	if p.httpServer == nil {
		var listener net.Listener
		waitFor(p.t, "the proxy's port", func() bool { // a child that is just starting may still hold the closed listener
			listener, _ = net.Listen("tcp", p.address)
			return listener != nil
		})
		p.httpServer = &http.Server{Handler: p, ErrorLog: log.New(io.Discard, "", 0)}
		ready := make(chan struct{})
		p.httpServer.BaseContext = func(net.Listener) context.Context { close(ready); return context.Background() }
		go p.httpServer.Serve(&trackingListener{listener, p})
		<-ready // from now on, Close closes the listener before it returns
	}
}

func (p *faultProxy) clearFaults() { p.injectFaults(faults{}) }

// closePort closes the port and all connections.
func (p *faultProxy) closePort() {
	if p.httpServer != nil {
		p.httpServer.Close()
		p.httpServer = nil
	}
	p.closeConnections()
}

// closeConnections closes all connections.
func (p *faultProxy) closeConnections() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.connections {
		c.Conn.Close()
	}
	p.connections = nil
}

// blackholeConnections makes all connections half-open, as when a NAT gateway forgets them. New connections work.
func (p *faultProxy) blackholeConnections() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.connections {
		c.dead.Store(true)
	}
}

// recordedMessages returns the recorded messages of a type. They must not be modified.
func recordedMessages[M proto.Message](p *faultProxy) (found []M) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.messages {
		if m, ok := m.(M); ok {
			found = append(found, m)
		}
	}
	return found
}

func (p *faultProxy) streamRequests() []*hoistv1.FollowRequest {
	return recordedMessages[*hoistv1.FollowRequest](p)
}

// waitForStreamRequestAtIndex waits for the nth request for a stream, counted from 0.
func (p *faultProxy) waitForStreamRequestAtIndex(n int) *hoistv1.FollowRequest {
	p.t.Helper()
	waitFor(p.t, "another stream", func() bool { return len(p.streamRequests()) > n })
	return p.streamRequests()[n]
}

// trackStream records a forwarded stream, and returns the function that records its end.
func (p *faultProxy) trackStream() (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	index := len(p.streamEnded)
	p.streamEnded = append(p.streamEnded, false)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.streamEnded[index] = true
	}
}

// hasFirstStreamEnded reports whether the first stream that the proxy forwarded has ended.
func (p *faultProxy) hasFirstStreamEnded() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.streamEnded[0]
}

func (p *faultProxy) record(m proto.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.messages = append(p.messages, proto.Clone(m))
}

func (p *faultProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client has disconnected
	}
	if strings.HasPrefix(r.URL.Path, "/ofrep/") || r.URL.Path == eventsRoute {
		p.serveRemote(w, r, body)
		return
	}
	f, procedure, codec := p.faults.Load(), path.Base(r.URL.Path), codecOf(r)
	var request, response proto.Message
	switch procedure {
	case "Follow":
		request = &hoistv1.FollowRequest{}
		_, body, err = readEnvelope(bytes.NewReader(body))
	case "ReportUse":
		request, response = &hoistv1.ReportUseRequest{}, &hoistv1.ReportUseResponse{}
	case "Record":
		request, response = &hoistv1.RecordEventsRequest{}, &hoistv1.RecordEventsResponse{}
	default:
		p.t.Errorf("unexpected request %s %s", r.Method, r.URL)
		return
	}
	if !assert.NoError(p.t, err) || !assert.NoError(p.t, codec.unmarshal(body, request), procedure) {
		return
	}
	p.record(request)
	if f.respond != nil && (f.onlyProcedure == "" || f.onlyProcedure == procedure) {
		f.respond(w, r)
	} else if follow, ok := request.(*hoistv1.FollowRequest); ok {
		p.forwardStream(w, r, f, follow)
	} else {
		p.forwardCall(w, r, body, response, f.loseResponse == procedure)
	}
}

func (p *faultProxy) sendUpstream(ctx context.Context, r *http.Request, body []byte) (*http.Response, error) {
	out, err := http.NewRequestWithContext(ctx, r.Method, p.target+r.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	out.Header = r.Header.Clone()
	headerNames := []string{
		"Accept-Encoding", "Connect-Accept-Encoding", "Connect-Timeout-Ms", "Connection", "Upgrade", "Http2-Settings",
	}
	for _, name := range headerNames {
		out.Header.Del(name)
	}
	return upstreamTransport.RoundTrip(out)
}

func (p *faultProxy) forwardCall(w http.ResponseWriter, r *http.Request, body []byte, decoded proto.Message, lose bool) {
	// A request that has arrived is completed, even if the client stops waiting.
	response, err := p.sendUpstream(context.WithoutCancel(r.Context()), r, body)
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
	}
	if err == nil && response.StatusCode == http.StatusOK && codecOf(r).unmarshal(body, decoded) == nil {
		p.record(decoded)
	}
	if err != nil || lose {
		respondUnavailable(w, r)
		return
	}
	w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
	w.WriteHeader(response.StatusCode)
	w.Write(body)
}

func (p *faultProxy) forwardStream(w http.ResponseWriter, r *http.Request, f *faults, request *hoistv1.FollowRequest) {
	codec := codecOf(r)
	defer p.trackStream()()
	if f.editRequest != nil {
		f.editRequest(request)
	}
	response, err := p.sendUpstream(r.Context(), r, encodeEnvelope(0, codec.marshal(request)))
	if err != nil {
		respondUnavailable(w, r)
		return
	}
	defer response.Body.Close()
	w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
	if response.StatusCode != http.StatusOK {
		w.WriteHeader(response.StatusCode)
		io.Copy(w, response.Body)
		return
	}
	var pending []byte
	for {
		flags, body, err := readEnvelope(response.Body)
		if err != nil {
			panic(http.ErrAbortHandler) // breaks the client's connection too
		}
		received := &frame{}
		if flags == endOfStream || codec.unmarshal(body, received) != nil {
			w.Write(append(pending, encodeEnvelope(flags, body)...))
			return
		}
		p.record(received)
		if mark := received.GetProgress(); mark != nil {
			mark.LateAfterMs = neverLateMs
			body = codec.marshal(received)
		}
		if edit := p.faults.Load().editFrame; edit != nil {
			pending = append(pending, codec.encodeFrames(edit(received))...)
		} else {
			pending = append(pending, encodeEnvelope(flags, body)...)
		}
		if !f.bufferStream {
			w.Write(pending)
			w.(http.Flusher).Flush()
			pending = nil
		}
	}
}

// respondWithFrames returns a handler that responds to a stream request with fixed frames.
func respondWithFrames(frames ...*frame) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		w.Write(append(codecOf(r).encodeFrames(frames), encodeEnvelope(endOfStream, []byte("{}"))...))
	}
}

// codec is one of Connect's two encodings.
type codec struct{ json bool }

func codecOf(r *http.Request) codec {
	return codec{json: strings.Contains(r.Header.Get("Content-Type"), "json")}
}

func (c codec) unmarshal(data []byte, m proto.Message) error {
	if c.json {
		return protojson.Unmarshal(data, m)
	}
	return proto.Unmarshal(data, m)
}

func (c codec) marshal(m proto.Message) []byte {
	marshal := proto.Marshal
	if c.json {
		marshal = protojson.Marshal
	}
	data, err := marshal(m)
	if err != nil {
		panic(err)
	}
	return data
}

func (c codec) encodeFrames(frames []*frame) (data []byte) {
	for _, f := range frames {
		body := []byte{15<<3 | 2, 0} // an empty message in field 15
		if f.GetFrame() != nil {
			body = c.marshal(f)
		} else if c.json {
			body = []byte(`{"later":{}}`)
		}
		data = append(data, encodeEnvelope(0, body)...)
	}
	return data
}

const endOfStream = 2

func encodeEnvelope(flags byte, body []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(body))), body...)
}

func readEnvelope(r io.Reader) (flags byte, body []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	body = make([]byte, binary.BigEndian.Uint32(head[1:]))
	_, err = io.ReadFull(r, body)
	return head[0], body, err
}

type trackingListener struct {
	net.Listener
	proxy *faultProxy
}

func (l *trackingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &proxyConn{Conn: conn}
	l.proxy.mu.Lock()
	defer l.proxy.mu.Unlock()
	l.proxy.connections = append(l.proxy.connections, c)
	return c, nil
}

// proxyConn discards all data in both directions once it is dead, and then stays open until proxy.disconnect.
type proxyConn struct {
	net.Conn
	dead atomic.Bool
}

func (c *proxyConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.dead.Load() {
			return n, err
		}
	}
}

func (c *proxyConn) Write(p []byte) (int, error) {
	if c.dead.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *proxyConn) Close() error {
	if c.dead.Load() {
		return nil
	}
	return c.Conn.Close()
}
