package transport

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/limit"
)

// serveRecovered serves a request with h and recovers from panics, which it logs and reports with status 500. If the response has already
// started, it aborts the connection instead, so that the client cannot mistake a truncated response for a complete one.
func (s *Server) serveRecovered(h http.Handler, w http.ResponseWriter, r *http.Request) {
	out, r := limit.WithDeadlines(w, r)
	out.Response = s.cfg.Memory.NewResponse()
	if out.Response != nil {
		defer out.Response.Release()
		r = r.WithContext(limit.WithResponse(r.Context(), out.Response))
	}
	defer func() {
		caught := recover()
		if caught == nil {
			return
		}
		if reason, is := caught.(error); is && errors.Is(reason, http.ErrAbortHandler) {
			panic(caught)
		}
		// The query can hold a token and is never logged.
		s.logger.Error("panic while serving", slog.String("method", r.Method), slog.String("path", r.URL.Path),
			slog.Any("error", apierror.Panic(caught)))
		if out.Begun {
			panic(http.ErrAbortHandler)
		}
		s.reject(w, r, &model.Error{Kind: model.KindInternal, Detail: "internal error; see this server's log for the cause"})
	}()
	h.ServeHTTP(out, reconnect.WithResponse(r, w.Header()))
}

// rpcErrors writes errors in the formats of Connect, gRPC and gRPC-Web.
var rpcErrors = connect.NewErrorWriter()

// reject writes err in the protocol of the request. Every error that no handler writes goes through it.
//
// A gRPC error is a trailers-only response: one block of headers that has the status and ends the stream. If the status followed in
// trailers, net/http would add "Content-Length: 0" to the headers, and nginx and HAProxy would end the response there, without a status.
func (s *Server) reject(w http.ResponseWriter, r *http.Request, err *model.Error) {
	switch {
	case isGRPC(r):
		rejectGRPC(w, r, s.connectError(err))
	case isRPC(r):
		reconnect.After(err.Kind, w.Header())
		_ = rpcErrors.Write(apierror.Unfailing{ResponseWriter: w}, r, s.connectError(err)) // the client may have disconnected
	default:
		s.writeProblem(w, r, err)
	}
}

// rejectGRPC responds to a gRPC call with a status and no message.
func rejectGRPC(w http.ResponseWriter, r *http.Request, err *connect.Error) {
	discardRequest(r)
	_ = rpcErrors.Write(headerOnlyWriter{w}, r, err) // it only sets headers
	w.Header().Del("Trailer")
	w.Header()["Content-Length"] = nil
	w.WriteHeader(http.StatusOK)
}

// rejectUnknownEncoding rejects a gRPC call whose compression is not supported, and reports whether it did. Connect would add an empty
// grpc-encoding header to that response, which clients treat as a protocol error.
func rejectUnknownEncoding(w http.ResponseWriter, r *http.Request) bool {
	encoding := r.Header.Get("Grpc-Encoding")
	if encoding == "" || encoding == "identity" || encoding == "gzip" || !isGRPC(r) {
		return false
	}
	w.Header().Set("Grpc-Accept-Encoding", "gzip")
	rejectGRPC(w, r, connect.NewError(connect.CodeUnimplemented, fmt.Errorf("unknown compression %.40q: use gzip or none", encoding)))
	return true
}

// Limits on reading a rejected gRPC request. A streaming client may wait for a response before it ends its request.
const (
	maxDiscardedBytes = 4 << 20
	maxDiscardTime    = 2 * time.Second
)

// discardRequest reads the rest of an HTTP/2 request. Otherwise net/http resets the stream after the response, and HAProxy and curl then
// drop the status.
func discardRequest(r *http.Request) {
	if r.ProtoMajor != 2 {
		return
	}
	defer time.AfterFunc(maxDiscardTime, func() { _ = r.Body.Close() }).Stop() // closing ends the read
	_, _ = io.CopyN(io.Discard, r.Body, maxDiscardedBytes)                     // the call is rejected in any case
}

// headerOnlyWriter ignores WriteHeader, so that the trailers that are set afterwards become headers.
type headerOnlyWriter struct{ http.ResponseWriter }

func (headerOnlyWriter) WriteHeader(int) {}

// isGRPC reports whether r is a gRPC or gRPC-Web call.
func isGRPC(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

// isRPC reports whether r is a Connect, gRPC or gRPC-Web call. Only its path distinguishes a Connect call from a REST request: it starts
// with the full name of a service.
func isRPC(r *http.Request) bool {
	service, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	return isGRPC(r) || strings.Contains(service, ".") && rpcErrors.IsSupported(r)
}

// connectError converts err to the error format of Connect, gRPC and gRPC-Web.
func (s *Server) connectError(err error) *connect.Error {
	epoch, revision := s.source.At(model.Scope{})
	return apierror.Connect(err, epoch, revision)
}

// writeProblem writes e as an RFC 9457 problem. It also logs authentication and authorization failures.
func (s *Server) writeProblem(w http.ResponseWriter, r *http.Request, e *model.Error) {
	if status := apierror.Status(e.Kind); status == http.StatusUnauthorized || status == http.StatusForbidden {
		caller, _ := s.auth.CallerOf(r.Header) // the zero Caller if authentication failed
		s.auth.Denied(caller, r.Method+" "+r.URL.Path, e)
	}
	epoch, revision := s.source.At(model.Scope{})
	apierror.WriteProblem(w, r, e, epoch, revision)
}
