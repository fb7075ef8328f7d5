package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/stream"
)

const (
	protoStreamType = "application/connect+proto"
	jsonStreamType  = "application/connect+json"
)

// fastFollow serves SyncService.Follow without a Connect handler for clients that use the Connect protocol, as the SDKs and edges do, so
// that their streams can be detached. Other requests go to next.
func (s *Server) fastFollow(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if out, ok := w.(*limit.Writer); ok {
			out.Heartbeat = true // progress marks, on both paths
		}
		if s.cfg.NoFastPath || !isFastFollow(r) {
			next.ServeHTTP(w, r)
			return
		}
		p := &fastSubscriber{server: s, sent: *newFrameStream(w, r), startedAt: time.Now()}
		if detachable, err := p.begin(r); err != nil {
			p.finish(r.Context(), err)
		} else if !detachable || !p.detach() {
			p.finish(r.Context(), p.serve(r.Context()))
		}
	})
}

// fastSubscriber is one fast-path stream. It does not keep its request, which would keep the buffers of net/http after detach. Setup and
// teardown are separate functions, because the runtime shrinks the stack of a stream that blocks in serve only if less than a quarter of
// it is in use.
type fastSubscriber struct {
	server       *Server
	sent         frameStream
	startedAt    time.Time
	caller       auth.Caller
	subscription *subscription
}

// contentType returns the type of the request, and so of the response.
func (s *fastSubscriber) contentType() []string {
	if s.sent.isJSON {
		return []string{jsonStreamType}
	}
	return []string{protoStreamType}
}

// finish ends the stream, with err if it is not nil, and counts and logs the call.
func (s *fastSubscriber) finish(ctx context.Context, err error) {
	var failed *connect.Error
	if err != nil {
		failed = s.server.connectError(err)
		// The error is the last message of the stream. The client may have disconnected already.
		format := &http.Request{Method: http.MethodPost, Header: http.Header{"Content-Type": s.contentType()}}
		_ = connect.NewErrorWriter().Write(apierror.Unfailing{ResponseWriter: &s.sent}, format, failed)
	} else {
		_ = s.sent.send(endOfStream, false) // the client may have disconnected
	}
	interceptor{s.server}.finish(ctx, hoistv1connect.SyncServiceFollowProcedure, s.caller, nil, err, failed, time.Since(s.startedAt))
}

// isFastFollow reports whether the request uses no Connect feature other than message envelopes.
func isFastFollow(r *http.Request) bool {
	encoding := auth.Header(r.Header, "Connect-Content-Encoding", "identity")
	contentType := auth.Header(r.Header, "Content-Type", "")
	isConnect := r.Method == http.MethodPost && (contentType == protoStreamType || contentType == jsonStreamType)
	return isConnect && encoding == "identity" && auth.Header(r.Header, "Connect-Timeout-Ms", "") == ""
}

// endOfStream is the message that ends a stream without an error.
var endOfStream = append([]byte{2, 0, 0, 0, 2}, "{}"...)

// serve sends frames through net/http until the stream ends.
func (s *fastSubscriber) serve(ctx context.Context) error {
	defer s.subscription.close()
	ctx, leave := s.server.auth.Streams.Guard(ctx, s.caller.Token)
	defer leave()
	_, err := s.subscription.sendFrames(ctx, (*stream.Cursor).Next, &s.sent)
	return streamError(ctx, err)
}

// begin authenticates the subscriber, reads and authorizes its request, and subscribes it.
func (s *fastSubscriber) begin(r *http.Request) (detachable bool, err error) {
	s.caller, err = s.server.auth.CallerOf(r.Header)
	if err != nil {
		return false, err
	}
	var follow hoistv1.FollowRequest
	var codec connect.Codec = protoCodec{}
	if s.sent.isJSON {
		codec = jsonCodec{}
	}
	if err := readEnvelope(r.Body, &follow, codec); err != nil {
		return false, err
	}
	if err := s.caller.May(auth.Procedures[hoistv1connect.SyncServiceFollowProcedure], follow.GetEnvironment()); err != nil {
		return false, err
	}
	s.sent.Header()["Content-Type"] = s.contentType()
	detachable = s.server.canDetach(r, &follow)
	s.subscription, err = s.server.subscribe(r.Context(), s.caller, r.RemoteAddr, &follow, detachable)
	return detachable, err
}

// readEnvelope decodes the single enveloped message that body must contain.
func readEnvelope(body io.Reader, into proto.Message, codec connect.Codec) error {
	var head [5]byte
	if _, err := io.ReadFull(body, head[:]); err != nil {
		return &model.Error{Kind: model.KindMalformed, Op: "read", Target: "request", Detail: "the stream's request is missing", Err: err}
	}
	size := binary.BigEndian.Uint32(head[1:])
	if head[0] != 0 || size > limit.MaxManagementBody {
		return &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "request",
			Detail: "the request must be one uncompressed message of at most 1 MiB",
		}
	}
	data := make([]byte, size)
	_, err := io.ReadFull(body, data)
	if err == nil {
		_, err = io.ReadFull(body, head[:1])
		if errors.Is(err, io.EOF) {
			err = codec.Unmarshal(data, into)
		} else {
			err = errors.New("unexpected data after the request")
		}
	}
	if err != nil {
		return &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "request",
			Detail: "the request is not a hoist.v1.FollowRequest",
			Err:    err,
		}
	}
	return nil
}
