package operations

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
)

// Sessions holds the operations on the sessions of the web UI and the CLI.
type Sessions struct{ *writer }

// Open opens a session for the caller's token. If the caller authenticated with a one-time code, the same write consumes the code.
func (s Sessions) Open(ctx context.Context, caller auth.Caller, r *hoistv1.OpenSessionRequest) (*hoistv1.OpenSessionResponse, error) {
	if caller.Token == nil {
		return nil, sessionsDisabledError()
	}
	record, life := caller.Token.Record, time.Duration(cmp.Or(r.GetExpiresInMs(), int64(fsm.SessionLifetime)))*time.Millisecond
	instead, until := "", int64(0)
	// the new session expires with its parent, so that a stolen session cannot be renewed forever
	if by := caller.Token.Session; by != nil {
		if until = by.Expires; by.Once {
			instead, until = by.ID, by.Until
		}
	}
	seed, err := seedOrRandom(r.GetSeed())
	if err != nil {
		return nil, err
	}
	id := deriveString(seed, "id", model.TokenIDLength)
	text, digest := deriveCredential(model.CredentialSession, record.ID, seed)
	req, err := NewMessageRequest(caller, hoistv1connect.SessionServiceOpenProcedure, r)
	if err != nil {
		return nil, err
	}
	setBreakGlassComment(&req, "sign in")
	receipt, err := s.write(ctx, req,
		fixedCommand(fsm.OpenSession{Tenant: record.Tenant, Token: record.ID, ID: id, Digest: digest, Name: r.GetName(),
			For: model.Duration(life.Milliseconds()), Once: r.GetOnce(), Until: until, Instead: instead}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.OpenSessionResponse{Receipt: receipt}
	if t, ok := s.store.State().Token(record.ID); ok && !receipt.GetDryRun() {
		if at := slices.IndexFunc(t.Sessions, func(x fsm.Session) bool { return x.ID == id }); at >= 0 {
			out.Secret, out.Session = text, SessionMessage(&t.Sessions[at], nil)
		}
	}
	return out, nil
}

// Close closes a session of the caller's token, by default the current one.
func (s Sessions) Close(ctx context.Context, caller auth.Caller, r *hoistv1.CloseSessionRequest) (*hoistv1.CloseSessionResponse, error) {
	if caller.Token == nil {
		return nil, sessionsDisabledError()
	}
	id := r.GetId()
	if id == "" {
		if caller.Token.Session == nil {
			return nil, &model.Error{
				Kind:   model.KindMalformed,
				Op:     "read",
				Target: "id",
				Detail: "a session ID is required, because this call was authenticated with a token instead of a session",
			}
		}
		id = caller.Token.Session.ID
	}
	req, err := NewMessageRequest(caller, hoistv1connect.SessionServiceCloseProcedure, r)
	if err != nil {
		return nil, err
	}
	setBreakGlassComment(&req, "sign out")
	receipt, err := s.write(ctx, req,
		fixedCommand(fsm.CloseSession{Tenant: caller.Token.Record.Tenant, Token: caller.Token.Record.ID, ID: id}))
	if err != nil {
		return nil, err
	}
	return &hoistv1.CloseSessionResponse{Receipt: receipt}, nil
}

// SignIn opens a session for an identity that an OpenID Connect issuer has authenticated. It generates the IDs, secrets and lifetime; the
// caller sets the other fields of c.
func (s Sessions) SignIn(ctx context.Context, c fsm.SignIn) (*hoistv1.OpenSessionResponse, error) {
	identity := sha256.Sum256([]byte(c.Tenant + "\x00" + c.Issuer + "\x00" + c.Subject))
	c.ID, c.For = deriveString(identity[:], "id", model.TokenIDLength), fsm.SessionLifetime
	if c.Session.Once {
		c.For = model.Duration(time.Minute.Milliseconds())
	}
	text, err := generateSessionSecret(c.ID, &c.Session)
	if err != nil {
		return nil, err
	}
	_, _, c.Digest, err = newSecret(model.TokenAdmin, nil)
	if err != nil { // the token's own secret is discarded
		return nil, err
	}
	receipt, err := s.submit(ctx, &checkedWrite{}, fsm.Proposal{Actor: signInActor}, c)
	if err != nil {
		return nil, err
	}
	expires := time.Now().Add(time.Duration(c.For) * time.Millisecond).UnixMilli()
	return &hoistv1.OpenSessionResponse{Secret: text, Receipt: receiptMessage(receipt, ""),
		Session: SessionMessage(&fsm.Session{ID: c.Session.ID, Name: c.Session.Name, Expires: expires}, nil)}, nil
}

// SignInWorkload opens a session for a workload whose ID token has been verified. It generates the session's ID and secret, and returns the
// secret with the revision of the write.
func (s Sessions) SignInWorkload(ctx context.Context, c fsm.SignInWorkload, reason string) (secret string, revision uint64, err error) {
	if secret, err = generateSessionSecret(c.ID, &c.Session); err != nil {
		return "", 0, err
	}
	c.Session.TriggeredBy = s.store.State().UsersNamed(c.Tenant, c.Session.TriggeredBy...)
	receipt, err := s.submit(ctx, &checkedWrite{}, fsm.Proposal{Actor: signInActor, Comment: reason}, c)
	if err != nil {
		return "", 0, err
	}
	return secret, receipt.Revision, nil
}

var signInActor = model.Actor{Kind: model.ActorSystem, ID: "sign-in"}

// generateSessionSecret returns a random secret for a session of a token, and sets the session's ID and digest.
func generateSessionSecret(tokenID string, session *fsm.Session) (secret string, err error) {
	seed, err := seedOrRandom(nil)
	if err != nil {
		return "", err
	}
	secret, session.Digest = deriveCredential(model.CredentialSession, tokenID, seed)
	session.ID = deriveString(seed, "id", model.TokenIDLength)
	return secret, nil
}

// setBreakGlassComment sets a default comment, which every write with a break-glass token requires.
func setBreakGlassComment(req *Request, comment string) {
	if req.Caller.Actor.Kind == model.ActorBreakGlass {
		req.setDefaultComment(comment)
	}
}

func sessionsDisabledError() *model.Error {
	return &model.Error{
		Kind:   model.KindDenied,
		Op:     fsm.OpenSession{}.Verb(),
		Target: "the server",
		Detail: "authentication is disabled on this server, so there are no sessions",
	}
}

// SessionMessage encodes a session. current is the caller's session, or nil.
func SessionMessage(s, current *fsm.Session) *hoistv1.Session {
	return &hoistv1.Session{
		Id:       s.ID,
		Name:     s.Name,
		OpenedAt: timestamppb.New(time.UnixMilli(s.OpenedAt)),
		Expires:  timestamppb.New(time.UnixMilli(s.Expires)),
		Current:  current != nil && current.ID == s.ID,
	}
}
