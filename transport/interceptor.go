package transport

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/source"
)

// interceptor wraps every Connect call. It authorizes the call, converts errors to codes with details, records metrics, and writes the
// request's log line.
type interceptor struct{ *Server }

// WrapUnary implements connect.Interceptor. The request is already decoded, so the permission is checked for the environment that it
// specifies.
func (i interceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		began := time.Now()
		procedure := req.Spec().Procedure
		caller, err := i.auth.Authorize(req.Header(), auth.Procedures[procedure], auth.EnvironmentOf(req.Any()))
		otherUser := unexpectedUser(req.Header(), caller)
		if otherUser != "" && needsExpectedUser(req.Any()) { // this precedes a missing permission, which it explains
			err = unexpectedUserError(otherUser)
		}
		var res connect.AnyResponse
		reading := err == nil && fsm.Reads(auth.Procedures[procedure].Verb)
		if err == nil {
			i.closeReportConnectionIfStale(ctx, caller, req)
			res, err = next(ctx, req)
		}
		if err == nil {
			err = i.checkExitReachesLeader(caller, req)
		}
		took := time.Since(began)
		i.meters.Latency.WithLabelValues(procedure).Observe(took.Seconds())
		if err != nil {
			failed := i.connectError(err)
			if known := apierror.From(err); known != nil {
				reconnect.AfterCall(ctx, known.Kind)
			}
			if reading {
				i.reportAge(failed.Meta(), caller, req)
			}
			i.finish(ctx, procedure, caller, nil, err, failed, took)
			return nil, failed
		}
		if _, positioned := res.Any().(interface{ GetPosition() *hoistv1.Position }); reading && !positioned {
			i.reportAge(res.Header(), caller, req)
		}
		if otherUser != "" {
			res.Header().Set(headerActualUser, url.PathEscape(otherUser))
		}
		written, _ := res.Any().(interface{ GetReceipt() *hoistv1.Receipt })
		var receipt *hoistv1.Receipt
		if written != nil {
			receipt = written.GetReceipt()
		}
		i.finish(ctx, procedure, caller, receipt, nil, nil, took)
		return res, nil
	}
}

// reportAge sets Hoist-Age-Ms on the result of a read that has no Position, if the state is stale. "Not found" from a stale server
// may be wrong, too.
func (i interceptor) reportAge(h http.Header, caller auth.Caller, req connect.AnyRequest) {
	if age := i.ageOf(caller, req); age > currentWithin {
		h.Set("Hoist-Age-Ms", strconv.FormatInt(age.Milliseconds(), 10))
	}
}

// closeReportConnectionIfStale closes the connection after a report if this server may be cut off. Behind a TCP load
// balancer, the subscriber's stream can be on a healthy server, so the subscriber would never leave this connection.
func (i interceptor) closeReportConnectionIfStale(ctx context.Context, caller auth.Caller, req connect.AnyRequest) {
	switch req.Any().(type) {
	case *hoistv1.ReportUseRequest, *hoistv1.RecordEventsRequest:
		if i.ageOf(caller, req) > currentWithin && i.reportCloses.Allow() {
			reconnect.AfterCall(ctx, model.KindBehind)
		}
	}
}

// checkExitReachesLeader fails a closing report that a stale server has recorded, so that the SDK repeats it at its next address. The
// leader would otherwise take the exit for a crash. The report stays recorded, because the SDK may have no other address.
func (i interceptor) checkExitReachesLeader(caller auth.Caller, req connect.AnyRequest) error {
	report, _ := req.Any().(*hoistv1.ReportUseRequest)
	if i.clients == nil || !report.GetStatus().GetClosing() || i.ageOf(caller, req) <= currentWithin {
		return nil
	}
	return &model.Error{Kind: apierror.KindNotReady, Detail: "this server is not current; send the closing report to another server too"}
}

// ageOf returns the age of the state of a request's environment.
func (i interceptor) ageOf(caller auth.Caller, req connect.AnyRequest) time.Duration {
	scope := caller.Scope(auth.EnvironmentOf(req.Any()))
	_, server := i.source.(source.Local)
	if _, served := i.source.Live(scope.Tenant, scope.Environment); !served && !server {
		return 0 // an edge has an age only for the environments that it follows
	}
	return i.source.Age(scope)
}

// WrapStreamingHandler implements connect.Interceptor. The request of a server stream is not available yet, so guardedConn authorizes it on
// arrival. A server stream ends when its token expires or is revoked. For client streams, see uploadConn.
func (i interceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		began := time.Now()
		procedure := conn.Spec().Procedure
		caller, err := i.auth.CallerOf(conn.RequestHeader())
		switch permission := auth.Procedures[procedure]; {
		case err != nil:
		case conn.Spec().StreamType == connect.StreamTypeServer:
			bounded, leave := i.auth.Streams.Guard(ctx, caller.Token)
			err = streamError(bounded, next(bounded, &guardedConn{conn, caller, permission}))
			leave()
		default:
			if err = caller.May(permission, ""); err == nil {
				err = next(ctx, &uploadConn{conn, i.Server, permission})
			}
		}
		if err == nil {
			i.finish(ctx, procedure, caller, nil, nil, nil, time.Since(began))
			return nil
		}
		failed := i.connectError(err)
		i.finish(ctx, procedure, caller, nil, err, failed, time.Since(began))
		return failed
	}
}

// guardedConn authorizes a server stream when its request arrives, before any response is sent.
type guardedConn struct {
	connect.StreamingHandlerConn
	caller     auth.Caller
	permission auth.Permission
}

// Receive reads the request.
func (c *guardedConn) Receive(m any) error {
	if err := c.StreamingHandlerConn.Receive(m); err != nil {
		return err
	}
	return c.caller.May(c.permission, auth.EnvironmentOf(m))
}

// uploadConn authorizes a client stream again after every message, and at its end. Once the upload is complete, the call no longer
// depends on the token: a restore may remove the token that started it.
type uploadConn struct {
	connect.StreamingHandlerConn
	server     *Server
	permission auth.Permission
}

// Receive reads the next message.
func (c *uploadConn) Receive(m any) error {
	err := c.StreamingHandlerConn.Receive(m)
	if _, denied := c.server.auth.Authorize(c.RequestHeader(), c.permission, ""); denied != nil {
		return denied
	}
	return err
}

// streamError returns the *model.Error that canceled ctx, such as a token revocation, or else err.
func streamError(ctx context.Context, err error) error {
	var ended *model.Error
	if ctx.Err() != nil && errors.As(context.Cause(ctx), &ended) {
		return ended
	}
	return err
}

// WrapStreamingClient implements connect.Interceptor. It returns next unchanged.
func (i interceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// finish counts and logs a call. Internal errors are logged at error level, writes at info level, and other calls at debug level.
// Authentication and authorization failures go to the rate-limited denial log.
func (i interceptor) finish(
	ctx context.Context, procedure string, caller auth.Caller, receipt *hoistv1.Receipt, cause error, failed *connect.Error,
	took time.Duration,
) {
	code, level := "ok", slog.LevelDebug
	if failed != nil {
		code = failed.Code().String()
	}
	i.meters.Requests.WithLabelValues(procedure, code).Inc()
	switch {
	case failed != nil && (failed.Code() == connect.CodeUnauthenticated || failed.Code() == connect.CodePermissionDenied):
		i.auth.Denied(caller, procedure, cause)
		return
	case failed != nil && failed.Code() == connect.CodeInternal:
		level = slog.LevelError
	case receipt != nil:
		level = slog.LevelInfo
	}
	if !i.logger.Enabled(ctx, level) {
		return
	}
	attrs := append(caller.Attrs(), slog.String("procedure", procedure), slog.String("code", code), slog.Duration("took", took))
	if receipt != nil {
		attrs = append(attrs, slog.Uint64("revision", receipt.GetRevision()), slog.String("request_id", receipt.GetRequestId()),
			slog.Bool("changed", receipt.GetChanged()), slog.Bool("replayed", receipt.GetReplayed()))
	}
	if cause != nil {
		attrs = append(attrs, slog.Any("error", apierror.WithCause(cause)))
	}
	i.logger.LogAttrs(ctx, level, "request", attrs...)
}
