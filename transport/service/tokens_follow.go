package service

import (
	"context"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

const (
	tokensHeartbeat = 5 * time.Second  // heartbeat interval of a token stream
	tokensMaxAge    = 15 * time.Second // a source that is staler ends its streams, since another server may know of a revocation
	tokensConfirm   = time.Second      // how long a new stream waits for the leader's confirmation
)

// tokenPublisher is a source of tokens that edges can subscribe to.
type tokenPublisher interface {
	// Changed returns a channel that closes when a token may have changed.
	Changed() <-chan struct{}
	// Position returns the cluster position at which the token set last changed, or zero values if it is unknown.
	Position(b *auth.TokenSet) (epoch string, revision uint64)
}

// TokenFeed streams the valid tokens to edges.
type TokenFeed struct {
	Auth    *auth.Authenticator
	Source  source.Source
	Streams *limit.Streams
}

// follow sends the valid tokens of the requested environments, initially and after every change. An edge authenticates its clients with
// them locally, so it keeps serving when its upstream is unreachable.
func (f TokenFeed) follow(
	ctx context.Context, r *hoistv1.FollowTokensRequest, out *connect.ServerStream[hoistv1.FollowTokensResponse], from tokenPublisher,
	confirm func(context.Context) error,
) error {
	caller, err := f.Auth.CallerFrom(ctx)
	if err != nil {
		return err
	}
	if err := mayFollowTokens(caller, r.GetEnvironments()); err != nil {
		return err
	}
	leave, err := f.Streams.Open("tokens", false)
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := f.Streams.Bound(ctx)
	defer cancel()
	bounded, stop := context.WithTimeout(ctx, tokensConfirm)
	confirmed := confirm(bounded) == nil // without a leader the tokens are still sent, and subscribers compare revisions
	stop()
	if age := f.Source.Age(caller.Scope(r.GetEnvironments()[0])); !confirmed && age > tokensHeartbeat {
		// Epochs are unordered, so a subscriber needs the age to recognize a source that has missed a restore.
		out.ResponseHeader().Set("Hoist-Age-Ms", strconv.FormatInt(age.Milliseconds(), 10))
	}
	beat := time.NewTicker(tokensHeartbeat)
	defer beat.Stop()
	for last, lastEpoch, alive := (*auth.TokenSet)(nil), "", false; ; { // alive: the next message is a heartbeat
		// Subscribe before reading the tokens, so that no revocation is missed.
		changed := from.Changed()
		now := f.Auth.Current()
		epoch, revision := from.Position(now)
		complete := last == nil || epoch != lastEpoch || now != last && !sameExceptWorkloads(last, now)
		if last, lastEpoch = now, epoch; complete || alive {
			m := f.tokensMessage(caller, r.GetEnvironments(), now, complete)
			m.Epoch = epoch
			if confirmed {
				// After a disk rollback the subscriber may hold a higher revision, and would reject these tokens. It accepts revision 0.
				if err := out.Send(m); err != nil {
					return apierror.SlowConsumer(ctx, err)
				}
				confirmed = false
			}
			m.Revision = revision
			if err := out.Send(m); err != nil {
				return apierror.SlowConsumer(ctx, err)
			}
		}
		select {
		case <-changed:
			alive = false
		case <-beat.C:
			if f.Source.Age(caller.Scope(r.GetEnvironments()[0])) > tokensMaxAge {
				return nil
			}
			alive = true
		case <-ctx.Done():
		}
		if ctx.Err() != nil { // select may have chosen another ready case
			return f.Streams.End(ctx)
		}
	}
}

// sameExceptWorkloads reports whether two sets differ only in workload bindings, which edges never get. Every sign-in changes a binding.
func sameExceptWorkloads(a, b *auth.TokenSet) bool {
	includes := func(set, subset *auth.TokenSet) bool {
		for id, t := range subset.ByID {
			if other := set.ByID[id]; !t.Record.Workload && (other == nil || other.Record != t.Record) {
				return false
			}
		}
		return true
	}
	return includes(a, b) && includes(b, a)
}

func mayFollowTokens(c auth.Caller, environments []string) error {
	if len(environments) == 0 {
		return &model.Error{Kind: model.KindMalformed, Op: "read", Target: "environments", Detail: "at least one environment is required"}
	}
	for _, environment := range environments {
		if err := c.May(auth.Permission{Verb: fsm.VerbFollowTokens}, environment); err != nil {
			return err
		}
	}
	return nil
}

// tokensMessage returns the full token list if complete is set, and otherwise a heartbeat.
func (f TokenFeed) tokensMessage(caller auth.Caller, environments []string, b *auth.TokenSet, complete bool) *hoistv1.FollowTokensResponse {
	m := &hoistv1.FollowTokensResponse{Complete: complete, Open: f.Auth.NoAuth}
	if !complete {
		return m
	}
	for _, p := range b.ByID {
		switch t := p.Record; {
		case t.Kind == model.TokenTrigger || t.Workload || !t.Everywhere && t.Tenant != caller.Tenant || !coversAny(t, environments):
		case t.RevokedAt > 0 && t.Kind != model.TokenServer && t.Kind != model.TokenEdge: // an edge lists only such callers as rejected
		case p.Filter != nil:
			m.ScopedTokens = append(m.ScopedTokens, tokenRecord(t))
		default:
			m.Tokens = append(m.Tokens, tokenRecord(t))
		}
	}
	return m
}

func coversAny(t *fsm.Token, environments []string) bool {
	for _, environment := range environments {
		if t.Covers(environment) {
			return true
		}
	}
	return false
}

// tokenRecord encodes the fields of a token that an edge needs. It omits the creator, the revoker, groups, sessions and SSO identity, and
// the name of an operator's token. Other names identify applications in usage counts.
func tokenRecord(t *fsm.Token) []byte {
	short := *t
	short.CreatedBy, short.Groups, short.Sessions = model.Actor{}, nil, nil
	if t.Kind == model.TokenAdmin || t.Kind == model.TokenBreakGlass {
		short.Name = ""
	}
	short.RevokedBy, short.Reason = model.Actor{}, ""
	short.Issuer, short.Subject, short.Roles, short.ScopedRoles = "", "", nil, nil
	record, err := json.Marshal(&short, json.Deterministic(true))
	if err != nil {
		panic("transport: cannot encode a token: " + err.Error()) // unreachable: the token was decoded from JSON
	}
	return record
}

// EdgeTokens is the TokenService of an edge. It implements only Follow, for downstream edges.
type EdgeTokens struct {
	hoistv1connect.UnimplementedTokenServiceHandler
	Feed    TokenFeed
	Keyring *auth.Keyring
}

// Follow implements hoistv1connect.TokenServiceHandler.
func (e EdgeTokens) Follow(
	ctx context.Context, r *hoistv1.FollowTokensRequest, out *connect.ServerStream[hoistv1.FollowTokensResponse],
) error {
	return e.Feed.follow(ctx, r, out, e.Keyring, e.Keyring.Confirm)
}
