package service

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// maxSessionName is the number of User-Agent bytes that are kept as a session name.
const maxSessionName = 200

// SessionService implements hoist.v1.SessionService.
type SessionService struct {
	handler
	ops operations.Sessions
}

// Open implements hoistv1connect.SessionServiceHandler.
func (s SessionService) Open(ctx context.Context, r *hoistv1.OpenSessionRequest) (*hoistv1.OpenSessionResponse, error) {
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if info, ok := connect.CallInfoForHandlerContext(ctx); ok && r.GetName() == "" {
		r.Name = SessionName(info.RequestHeader().Get("User-Agent"))
	}
	return s.OpenFor(ctx, caller, r)
}

// SessionName derives a session name from a User-Agent header. It returns "" if the header is not printable.
func SessionName(agent string) string {
	agent = agent[:min(len(agent), maxSessionName)]
	if !auth.Presentable(agent, maxSessionName) {
		return ""
	}
	return agent
}

// List implements hoistv1connect.SessionServiceHandler.
func (s SessionService) List(ctx context.Context, _ *hoistv1.ListSessionsRequest) (*hoistv1.ListSessionsResponse, error) {
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.ListSessionsResponse{Position: s.position(state)}
	if caller.Token == nil {
		return out, nil
	}
	for _, one := range slices.Backward(caller.Token.Record.Sessions) {
		if one.ValidAt(time.Now().UnixMilli()) && !one.Once {
			out.Sessions = append(out.Sessions, operations.SessionMessage(&one, caller.Token.Session))
		}
	}
	return out, nil
}

// Close implements hoistv1connect.SessionServiceHandler.
func (s SessionService) Close(ctx context.Context, r *hoistv1.CloseSessionRequest) (*hoistv1.CloseSessionResponse, error) {
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	return s.CloseFor(ctx, caller, r)
}

// OpenFor opens a session for the caller's token. If the caller authenticated with a one-time code, the same write consumes the code.
func (s SessionService) OpenFor(
	ctx context.Context, caller auth.Caller, r *hoistv1.OpenSessionRequest,
) (*hoistv1.OpenSessionResponse, error) {
	return s.ops.Open(ctx, caller, r)
}

// CloseFor closes a session of the caller's token, by default the current one.
func (s SessionService) CloseFor(
	ctx context.Context, caller auth.Caller, r *hoistv1.CloseSessionRequest,
) (*hoistv1.CloseSessionResponse, error) {
	return s.ops.Close(ctx, caller, r)
}

// SignIn opens a session for an identity that an OpenID Connect issuer has authenticated. It generates the IDs, secrets and lifetime; the
// caller sets the other fields of c.
func (s SessionService) SignIn(ctx context.Context, c fsm.SignIn) (*hoistv1.OpenSessionResponse, error) {
	return s.ops.SignIn(ctx, c)
}

// SignInWorkload opens a session for a workload whose ID token has been verified. It generates the session's ID and secret, and returns the
// secret with the revision of the write.
func (s SessionService) SignInWorkload(ctx context.Context, c fsm.SignInWorkload) (secret string, revision uint64, err error) {
	return s.SignInWorkloadWithReason(ctx, c, "")
}

// SignInWorkloadWithReason is SignInWorkload with a reason of at most 512 bytes for the audit event.
func (s SessionService) SignInWorkloadWithReason(
	ctx context.Context, c fsm.SignInWorkload, reason string,
) (secret string, revision uint64, err error) {
	return s.ops.SignInWorkload(ctx, c, reason)
}
