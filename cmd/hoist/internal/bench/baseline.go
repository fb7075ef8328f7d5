package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// baselineDecode and baselineConstant name the two net/http handlers that evaluations are compared with. The first decodes the request with
// encoding/json, or for gRPC with protobuf, and writes a constant response. The second discards the request body, so it is an upper
// bound for any net/http handler.
const (
	baselineDecode   = "base: decode, constant response"
	baselineConstant = "bound: constant response"
)

// startBaselines starts both baseline handlers, which return response. They get the same requests as the measured target.
func startBaselines(
	ctx context.Context, response []byte, measured target, cert testCertificate,
) (targets []target, stop func(), err error) {
	decode, contentType := decodeJSON, "application/json"
	if measured.grpc != nil {
		decode, contentType = decodeGRPC, "application/grpc"
	}
	respond := func(consume func(io.Reader) error) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if err := consume(r.Body); err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			w.Header().Set("Content-Type", contentType)
			if measured.grpc != nil {
				w.Header()[http.TrailerPrefix+"Grpc-Status"], w.Header()["Content-Length"] = []string{"0"}, nil
			}
			_, _ = w.Write(response) // fails only if the client has disconnected
		}
	}
	base := target{name: baselineDecode, grpc: measured.grpc, requests: measured.requests}
	base.tls, err = cert.clientConfig()
	if err != nil {
		return nil, nil, err
	}
	upperBound := base
	upperBound.name, base.isBaseline = baselineConstant, true
	var stopBase, stopUpperBound func()
	base.addr, stopBase, err = serveBare(ctx, loopback+":0", cert, respond(decode))
	if err != nil {
		return nil, nil, err
	}
	upperBound.addr, stopUpperBound, err = serveBare(ctx, loopback+":0", cert, respond(func(body io.Reader) error {
		_, err := io.Copy(io.Discard, body)
		return err
	}))
	if err != nil {
		stopBase()
		return nil, nil, err
	}
	return []target{base, upperBound}, func() { stopBase(); stopUpperBound() }, nil
}

func decodeJSON(body io.Reader) error {
	var request struct {
		Context map[string]any `json:"context"`
	}
	return json.NewDecoder(body).Decode(&request)
}

func decodeGRPC(body io.Reader) error {
	var prefix [5]byte
	if _, err := io.ReadFull(body, prefix[:]); err != nil {
		return err
	}
	message, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return proto.Unmarshal(message, new(hoistv1.EvaluateRequest))
}

// serveBare serves a handler with net/http, over HTTP/1.1 and HTTP/2, and returns the address that it listens on.
func serveBare(ctx context.Context, addr string, cert testCertificate, h http.HandlerFunc) (_ string, stop func(), err error) {
	reloader, err := cert.reloader()
	if err != nil {
		return "", nil, err
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return "", nil, fmt.Errorf("starting the baseline server: %w", err)
	}
	if reloader != nil {
		listener = opaqueListener{reloader.Listen(listener)}
	}
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: h, Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true) // the listener has terminated TLS
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener) // returns ErrServerClosed after stop
	}()
	return listener.Addr().String(), func() { _ = server.Close(); <-done }, nil
}

// opaqueListener hides TLS from net/http, as hoist does. net/http would otherwise not look for the preface of HTTP/2.
type opaqueListener struct{ net.Listener }

func (l opaqueListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return struct{ net.Conn }{conn}, err
}
