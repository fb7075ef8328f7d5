package service

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/http"
	"net/netip"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/wire"
)

// tokenService implements hoist.v1.TokenService. It generates the secrets; the log and the state hold only their hashes.
type tokenService struct {
	*writer
	feed TokenFeed
}

// newSecret derives a token's credential, ID and digest from seed, or from a random seed if it is empty. The result is deterministic, so a
// retry proposes the same token.
func newSecret(kind model.TokenKind, seed []byte) (text, id, digest string, err error) {
	if seed, err = seedOrRandom(seed); err != nil {
		return "", "", "", err
	}
	id = deriveString(seed, "id", model.TokenIDLength)
	text, digest = deriveCredential(kind, id, seed)
	return text, id, digest, nil
}

// seedOrRandom validates seed, or returns a random seed if it is empty.
func seedOrRandom(seed []byte) ([]byte, error) {
	switch len(seed) {
	case 0:
		seed = make([]byte, seedLength)
		rand.Read(seed) // never returns an error; it crashes the process instead
	case seedLength:
	default:
		return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "seed", Detail: "must be 32 random bytes, or omitted"}
	}
	return seed, nil
}

// deriveCredential returns the credential for a seed and the hex digest that is stored.
func deriveCredential(kind model.TokenKind, id string, seed []byte) (text, digest string) {
	text = model.FormatCredential(kind, id, deriveString(seed, "secret", model.TokenSecretLength))
	sum := model.CredentialDigest(text)
	return text, hex.EncodeToString(sum[:])
}

const seedLength = 32

// deriveString derives uniformly distributed letters and digits from a seed, with HMAC-SHA256 in counter mode.
func deriveString(seed []byte, purpose string, length int) string {
	const fair = 256 - 256%len(model.Alphabet) // rejection sampling: higher bytes would bias the result
	out := make([]byte, 0, length)
	for block := byte(0); len(out) < length; block++ {
		mac := hmac.New(sha256.New, seed)
		mac.Write(append([]byte("hoist token "+purpose), block))
		for _, c := range mac.Sum(nil) {
			if int(c) < fair && len(out) < length {
				out = append(out, model.Alphabet[int(c)%len(model.Alphabet)])
			}
		}
	}
	return string(out)
}

// Bootstrap creates the first token. It accepts only local callers, because otherwise the first client to reach a new cluster would own it.
func (s tokenService) Bootstrap(ctx context.Context, r *hoistv1.BootstrapTokenRequest) (*hoistv1.TokenSecret, error) {
	info, ok := connect.CallInfoForHandlerContext(ctx)
	if !ok || !isLocalPeer(ctx, info.Peer().Addr) || info.RequestHeader().Get("Origin") != "" { // a local browser can run a page from any site
		return nil, &model.Error{Kind: model.KindDenied, Op: fsm.BootstrapToken{}.Verb(), Target: "the cluster",
			Detail: "the first token must be created on a server's machine; run `hoist token bootstrap` there"}
	}
	who, err := s.auth.Anonymous(info.RequestHeader())
	if err != nil {
		return nil, err
	}
	req, err := newRequest(who, info.Spec().Procedure, r)
	if err != nil {
		return nil, err
	}
	req.anonymous = true
	text, id, digest, err := newSecret(model.TokenAdmin, r.GetSeed())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	if _, again := state.Token(id); state.Bootstrapped() && !again { // the call will fail; a dry run keeps unauthenticated callers out of the log
		req.opts = &hoistv1.WriteOptions{RequestId: req.opts.GetRequestId(), DryRun: true}
	}
	return s.issueToken(ctx, req, text, fsm.BootstrapToken{ID: id, Digest: digest, Owner: cmp.Or(r.GetOwner(), "admin")})
}

// isLocalPeer reports whether peer is a loopback address or the address on which the server accepted the connection. The latter occurs when
// a local command connects to the machine's external address.
func isLocalPeer(ctx context.Context, peer string) bool {
	remote, err := netip.ParseAddrPort(peer)
	if err != nil {
		return peer == "pipe" // in-process connection
	}
	if remote.Addr().Unmap().IsLoopback() {
		return true
	}
	local, ok := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	if !ok {
		return false
	}
	own, err := netip.ParseAddrPort(local.String())
	return err == nil && own.Addr().Unmap() == remote.Addr().Unmap()
}

// Create creates a token. The secret is returned in the response and is never stored.
func (s tokenService) Create(ctx context.Context, r *hoistv1.CreateTokenRequest) (*hoistv1.TokenSecret, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	text, id, digest, err := newSecret(model.TokenKind(r.GetKind()), r.GetSeed())
	if err != nil {
		return nil, err
	}
	owner := req.who.Actor.ID
	if model.TokenKind(r.GetKind()) == model.TokenTrigger { // audit events must not attribute an alert's kill to the token's creator
		owner = cmp.Or(r.GetName(), id)
	}
	out, err := s.issueToken(ctx, req, text, fsm.CreateToken{ID: id, Digest: digest, For: model.Duration(r.GetExpiresInMs()), Grant: model.Grant{
		Tenant: req.who.Tenant, Kind: model.TokenKind(r.GetKind()), Name: r.GetName(), Environments: r.GetEnvironments(), Everywhere: r.GetEverywhere(),
		Role: model.Role(r.GetRole()), Groups: r.GetGroups(), Owner: cmp.Or(r.GetOwner(), owner), Email: r.GetEmail(),
		ActAs: r.GetActAs(), Origins: r.GetOrigins(), Rate: r.GetRate(), Action: model.TriggerAction(r.GetAction()), Flags: r.GetFlags(),
		Scope: r.GetScope(),
	}})
	if err != nil {
		return nil, err
	}
	addEffectWarnings(out.GetReceipt(), scopeWarnings(s.store.State(), req.who.Tenant, r.GetEnvironments(), r.GetScope()))
	return out, nil
}

// issueToken proposes the token and returns its secret. A retry with the same seed returns the same secret.
func (s tokenService) issueToken(ctx context.Context, req request, text string, c fsm.Command) (*hoistv1.TokenSecret, error) {
	receipt, err := s.write(ctx, req, fixed(c))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.TokenSecret{Receipt: receipt}
	_, id, err := model.ParseCredential(text)
	if err != nil {
		return nil, err
	}
	if t, ok := s.store.State().Token(id); ok && !receipt.GetDryRun() {
		out.Secret, out.Token = text, tokenAfter(t, receipt)
	}
	return out, nil
}

// tokenAfter returns the token as of the receipt's write, or nil if it has changed since.
func tokenAfter(t *fsm.Token, receipt *hoistv1.Receipt) *hoistv1.Token {
	if t.Revision > receipt.GetRevision() {
		return nil
	}
	return wire.EncodeToken(t)
}

func (s tokenService) Get(ctx context.Context, r *hoistv1.GetTokenRequest) (*hoistv1.GetTokenResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	state := s.store.State()
	t, ok := state.Token(r.GetId())
	if !ok || t.Tenant != who.Tenant {
		return nil, &model.Error{Kind: model.KindNotFound, Op: "get", Target: "token " + r.GetId(), Detail: "token not found; `hoist token list --all` lists all tokens"}
	}
	return &hoistv1.GetTokenResponse{Token: wire.EncodeToken(t), Position: s.position(state)}, nil
}

// List returns the tokens of a tenant, without secrets. Expired and revoked tokens are included only on request.
func (s tokenService) List(ctx context.Context, r *hoistv1.ListTokensRequest) (*hoistv1.ListTokensResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.ListTokensResponse{Position: s.position(state)}
	for _, t := range state.Tokens(who.Tenant) {
		if r.GetEnded() || !t.Ended(time.Now().UnixMilli()) {
			out.Tokens = append(out.Tokens, wire.EncodeToken(t))
		}
	}
	return out, nil
}

// Revoke revokes a token. Its open streams end within seconds, on servers and edges.
func (s tokenService) Revoke(ctx context.Context, r *hoistv1.RevokeTokenRequest) (*hoistv1.RevokeTokenResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.write(ctx, req, fixed(fsm.RevokeToken{Tenant: req.who.Tenant, ID: r.GetId(), Reason: r.GetReason()}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.RevokeTokenResponse{Receipt: receipt}
	if t, ok := s.store.State().Token(r.GetId()); ok {
		out.Token = tokenAfter(t, receipt)
	}
	return out, nil
}

// Follow implements hoistv1connect.TokenServiceHandler.
func (s tokenService) Follow(ctx context.Context, r *hoistv1.FollowTokensRequest, out *connect.ServerStream[hoistv1.FollowTokensResponse]) error {
	return s.feed.follow(ctx, r, out, auth.StateTokens{Store: s.store}, s.feed.Source.Current)
}
