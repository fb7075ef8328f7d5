// This file implements the child processes of "hoist bench fanout --compare-baseline": the bare loop, and the subscribers of one side.

package bench

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
)

const (
	roleBaselineServer = "loop"
	roleSubscribers    = "subscribers"
)

// helperRequest makes the subscribers grow to a number, and then measure a change.
type helperRequest struct {
	Subscribers int
	Change      bool
}

type helperResponse struct {
	LastMs     float64
	DeltaBytes int
	Error      string
}

// fanoutHelper holds the options of a child.
type fanoutHelper struct {
	role, key    string
	cert         testCertificate
	deltaBytes   int
	sdk, reports bool
}

func (h *fanoutHelper) register(f *pflag.FlagSet) {
	f.StringVar(&h.role, "role", "", "run the loop or the subscribers of bench fanout instead of Raft")
	f.StringVar(&h.cert.dir, "certificate-dir", "", "directory with the certificate and its CA; enables TLS")
	f.StringVar(&h.key, "flag", "", "flag that the subscribers change")
	f.IntVar(&h.deltaBytes, "delta-bytes", 0, "size of the loop's deltas")
	f.BoolVar(&h.sdk, "sdk", false, "subscribe with the HTTP client of the Go SDK")
	f.BoolVar(&h.reports, "reports", false, "each subscriber sends a report")
}

// run serves the role until in ends. It writes an empty response when it is ready, and one with the error if it fails.
func (h *fanoutHelper) run(ctx context.Context, addr string, in io.Reader, out io.Writer) (err error) {
	responses := json.NewEncoder(out)
	switch h.role {
	case roleBaselineServer:
		err = h.serveLoop(ctx, addr, in, responses)
	case roleSubscribers:
		err = h.serveSubscribers(ctx, addr, json.NewDecoder(in), responses)
	default:
		err = fmt.Errorf("invalid role %q: expected %s or %s", h.role, roleBaselineServer, roleSubscribers)
	}
	if err != nil {
		err = errors.Join(err, responses.Encode(helperResponse{Error: err.Error()}))
	}
	return err
}

func (h *fanoutHelper) serveSubscribers(ctx context.Context, addr string, requests *json.Decoder, responses *json.Encoder) (err error) {
	pool := &subscriberPool{addr: addr, key: h.key, enabled: true}
	pool.tls, err = h.cert.clientConfig()
	if err != nil {
		return err
	}
	if h.sdk {
		pool.subscribe = func(ctx context.Context, i int) (streamReader, error) { return h.subscribeSDK(ctx, pool, i) }
	}
	defer pool.closeAll()
	writer, err := remote.Dial(remote.Target{Addr: h.cert.url(addr), Trust: h.cert.trust()})
	if err != nil {
		return err
	}
	for response := (helperResponse{}); ; {
		if err := responses.Encode(response); err != nil {
			return err
		}
		var r helperRequest
		if requests.Decode(&r) != nil {
			return nil // the parent has exited
		}
		if err := pool.grow(ctx, r.Subscribers); err != nil {
			return err
		}
		if r.Change {
			pool.enabled = !pool.enabled
			_, arrived, err := pool.deliver(ctx, writer, pool.key, pool.enabled, func(int) bool { return true })
			if err != nil {
				return err
			}
			response = helperResponse{LastMs: timing.Milliseconds(slices.Max(arrived)), DeltaBytes: int(pool.deltaBytes.Load())}
		}
	}
}

// subscribeSDK subscribes as the Go SDK and edges do, with an HTTP client of its own. It decodes the frames, but does not compile flags.
func (h *fanoutHelper) subscribeSDK(ctx context.Context, pool *subscriberPool, i int) (streamReader, error) {
	calls, err := client.OpenServices(client.ServicesConfig{
		Address:     h.cert.url(pool.addr),
		TLS:         h.cert.trust(),
		Environment: remote.DefaultEnvironment,
	})
	if err != nil {
		return nil, err
	}
	info := &hoistv1.ClientInfo{Session: fmt.Sprintf("%032d", i), Application: "bench", Instance: fmt.Sprint("instance-", i), Sdk: "go"}
	frames, err := calls.Sync.Follow(ctx, &hoistv1.FollowRequest{Client: info, ReportsUse: true, Form: evaluator.NewestSchemaVersion})
	if err == nil && h.reports { // opens the second connection
		_, err = calls.Sync.ReportUse(ctx, &hoistv1.ReportUseRequest{Status: &hoistv1.ClientStatus{Client: info}})
	}
	if err != nil {
		return nil, err
	}
	return func(ready func()) error {
		for frames.Receive() {
			switch m := frames.Msg(); {
			case m.GetProgress() != nil:
				ready()
			case m.GetDifference() != nil:
				pool.recordArrival(i, proto.Size(m))
			}
		}
		return errors.Join(errors.New("the server ended the stream"), frames.Err(), frames.Close())
	}, nil
}

// serveLoop is the least that a server can do: it keeps the connections of its subscribers in a list, and for every write it sends the same
// bytes to each of them in turn. It stores nothing and sends no progress marks, and one slow subscriber would block all others.
func (h *fanoutHelper) serveLoop(ctx context.Context, addr string, in io.Reader, responses *json.Encoder) error {
	var mu sync.Mutex
	var connections []net.Conn
	const overhead = 6 // tags and lengths
	delta := encodeChunk(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Difference{
		Difference: &hoistv1.Difference{Epoch: strings.Repeat("x", max(h.deltaBytes-overhead, maxEmptyDifference))}}})
	first := append([]byte("HTTP/1.1 200 OK\r\nContent-Type: application/connect+proto\r\nTransfer-Encoding: chunked\r\n\r\n"),
		encodeChunk(&hoistv1.FollowResponse{Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{}}})...)
	metrics := promhttp.Handler()
	_, stop, err := serveBare(ctx, addr, h.cert, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // a broken connection fails the subscriber
		w.Header().Set("Content-Type", "application/proto")
		mu.Lock()
		defer mu.Unlock()
		switch r.URL.Path {
		case "/metrics":
			debug.FreeOSMemory() // as a quiet hoist does
			metrics.ServeHTTP(w, r)
		case hoistv1connect.SyncServiceFollowProcedure:
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = conn.Write(first)
				connections = append(connections, conn)
			}
		case hoistv1connect.FlagServiceSetEnabledProcedure:
			for _, conn := range connections {
				_, _ = conn.Write(delta) // a missed delta fails the measurement
			}
		}
	})
	if err != nil {
		return err
	}
	defer stop()
	if err := responses.Encode(helperResponse{}); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// encodeChunk returns an HTTP chunk with one enveloped message.
func encodeChunk(m proto.Message) []byte {
	message, _ := proto.Marshal(m) // ASCII strings always encode
	return fmt.Appendf(nil, "%x\r\n%s\r\n", len(withEnvelope(message)), withEnvelope(message))
}

// withEnvelope adds the prefix of a Connect stream's message, which gRPC has too.
func withEnvelope(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}
