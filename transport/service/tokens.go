package service

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/bootstrap"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/tokenuse"
	"github.com/hoistflags/hoist/transport/wire"
)

// tokenUseTimeout limits how long a server that does not respond delays a read of tokens.
const tokenUseTimeout = time.Second

// tokenService implements hoist.v1.TokenService.
type tokenService struct {
	handler
	ops      operations.Tokens
	triggers operations.Triggers
	feed     TokenFeed
	use      *tokenuse.Tracker // may be nil
	cluster  ClusterAdmin      // may be nil
	secret   *bootstrap.Secret // may be nil
}

// Bootstrap needs no token. The caller's address proves nothing either, because proxies connect from the server's machine.
func (s tokenService) Bootstrap(ctx context.Context, r *hoistv1.BootstrapTokenRequest) (*hoistv1.TokenSecret, error) {
	info, ok := connect.CallInfoForHandlerContext(ctx)
	if !ok {
		return nil, &model.Error{Kind: model.KindInternal, Detail: "the call has no headers"}
	}
	caller, err := s.auth.Anonymous(info.RequestHeader())
	if err != nil {
		return nil, err
	}
	req, err := operations.NewMessageRequest(caller, info.Spec().Procedure, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Bootstrap(ctx, req, r, s.secret)
}

func (s tokenService) Create(ctx context.Context, r *hoistv1.CreateTokenRequest) (*hoistv1.TokenSecret, error) {
	return callWrite(ctx, s.handler, r, s.ops.Create)
}

func (s tokenService) Get(ctx context.Context, r *hoistv1.GetTokenRequest) (*hoistv1.GetTokenResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	t, ok := state.Token(r.GetId())
	if !ok || t.Tenant != caller.Tenant {
		return nil, problem.WithAdvice(&model.Error{
			Kind:   model.KindNotFound,
			Op:     "get",
			Target: "token " + r.GetId(),
			Detail: "token not found",
		}, "`hoist token list --all` lists all tokens")
	}
	out := &hoistv1.GetTokenResponse{Token: wire.EncodeToken(t), Position: s.position(state)}
	out.MissingServers = s.addUse(ctx, out.GetToken())
	return out, nil
}

// addUse sets the fields of tokens that the servers keep outside the log. It returns the servers that did not contribute.
func (s tokenService) addUse(ctx context.Context, tokens ...*hoistv1.Token) (missing []string) {
	if s.use == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, tokenUseTimeout)
	defer cancel()
	report := s.use.Gather(ctx)
	for _, t := range tokens {
		t.Claims = report.Claims[t.GetId()]
		if at, ok := report.LastUsed[t.GetId()]; ok {
			t.LastUsed = timestamppb.New(time.UnixMilli(at))
		}
	}
	return report.Missing
}

// List returns the tokens of a tenant, without secrets. Expired and revoked tokens are included only on request.
func (s tokenService) List(ctx context.Context, r *hoistv1.ListTokensRequest) (*hoistv1.ListTokensResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.ListTokensResponse{Position: s.position(state)}
	for _, t := range state.Tokens(caller.Tenant) {
		if r.GetEnded() || !t.RevokedOrExpired(time.Now().UnixMilli()) {
			out.Tokens = append(out.Tokens, wire.EncodeToken(t))
		}
	}
	out.MissingServers = s.addUse(ctx, out.GetTokens()...)
	return out, nil
}

func (s tokenService) Revoke(ctx context.Context, r *hoistv1.RevokeTokenRequest) (*hoistv1.RevokeTokenResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.Revoke)
}

// Follow implements hoistv1connect.TokenServiceHandler.
func (s tokenService) Follow(
	ctx context.Context, r *hoistv1.FollowTokensRequest, out *connect.ServerStream[hoistv1.FollowTokensResponse],
) error {
	return s.feed.follow(ctx, r, out, auth.StateTokens{Store: s.store}, s.feed.Source.Current)
}

// Fire implements hoistv1connect.TokenServiceHandler.
func (s tokenService) Fire(ctx context.Context, r *hoistv1.FireTriggerRequest) (*hoistv1.FireTriggerResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	call, _ := connect.CallInfoForHandlerContext(ctx) // present, since request succeeded
	token, err := s.triggers.Token(call.RequestHeader())
	if err != nil {
		return nil, err
	}
	n, err := s.triggers.ReadNotification(strings.NewReader(r.GetPayload()))
	if err != nil {
		return nil, err
	}
	return s.triggers.Fire(ctx, req, token, n)
}
