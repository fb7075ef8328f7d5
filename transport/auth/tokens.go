package auth

import (
	"cmp"
	"crypto/subtle"
	"encoding/hex"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

// TokenSource provides a server's tokens as consistent, versioned sets.
type TokenSource interface {
	// Version returns a value that changes whenever a token changes.
	Version() (epoch string, revision uint64)
	// Tokens returns all tokens and their version.
	Tokens() (epoch string, revision uint64, all []*fsm.Token)
}

// Authenticator authenticates requests. It looks tokens up in an immutable set that is rebuilt when any token changes, so a request costs
// one atomic load, one map lookup and one SHA-256. It never stores secrets.
type Authenticator struct {
	NoAuth   bool      // disables authentication and trusts the identity headers
	Defaults *Defaults // scope of requests that specify no environment; nil: DefaultEnvironment
	logger   *slog.Logger
	denials  denials
	keys     TokenSource              // a server's state, or an edge's Keyring
	store    *fsm.Store               // nil on an edge
	from     source.Source            // while it is behind, recently created tokens may be missing
	tokenSet atomic.Pointer[TokenSet] // the latest set; Current checks its version
	renew    sync.Mutex               // serializes rebuilds, so that concurrent requests share one
	Streams  TokenStreams             // open streams, which are cancelled when their token becomes invalid
}

// TokenSet is every token at one version. It is immutable.
type TokenSet struct {
	scopedServers map[model.Scope]bool // see HasScopedServers

	epoch    string
	revision uint64
	ByID     map[string]*Token
	Origins  map[string]bool // the allowed origins of all client tokens
}

// Unread reports whether no tokens have been loaded yet.
func (s *TokenSet) Unread() bool { return s.epoch == "" && s.revision == 0 }

// HasScopedServers reports whether an environment has a scoped server token, even one that has ended.
func (s *TokenSet) HasScopedServers(environment model.Scope) bool {
	return s.scopedServers[environment]
}

// NoTokensYet returns the NOT_READY error for requests that arrive before tokens are loaded. Clients retry after it, whereas they give up
// after an authentication error.
func (a *Authenticator) NoTokensYet() *model.Error {
	return &model.Error{Kind: apierror.KindNotReady, Op: "read", Target: "token",
		Detail: "tokens have not been loaded yet: " + cmp.Or(a.from.Waiting(), "no cluster has been reached since startup")}
}

// Token is a stored token record together with data precomputed for authenticating requests.
type Token struct {
	Record *fsm.Token
	Digest [32]byte        // SHA-256 of the token string
	Scope  model.Scope     // the token's only environment; empty if it has several
	Client bool            // restricted to the results of client-visible flags
	Filter *source.Filter  // the scope of a server or client token; nil: all flags
	Rate   *limit.Rate     // nil: no limit
	Pages  map[string]bool // allowed browser origins

	Session  *fsm.Session // the session that authenticated the caller; nil for the token itself
	sessions []*Token     // a copy of this token for each of its sessions
	used     *atomic.Bool // since the last call of TakeUsed; shared by all versions and sessions of the token
}

// New returns an Authenticator for the tokens of k. from reports whether this server is behind and may lack recent tokens.
func New(k TokenSource, from source.Source, noAuth bool, logger *slog.Logger) *Authenticator {
	g := &Authenticator{keys: k, from: from, NoAuth: noAuth, logger: logger}
	if server, ok := k.(StateTokens); ok {
		g.store = server.Store
	}
	g.tokenSet.Store(&TokenSet{})
	g.Streams.checkToken = func(key string) error {
		// A stream's key is ID, or ID/SESSION if a session opened it; see Token.key.
		id, session, _ := strings.Cut(key, "/")
		p := g.Current().ByID[id]
		if p != nil && session != "" {
			p = p.findSession(func(s *Token) bool { return s.Session.ID == session })
		}
		if p == nil {
			return unknownToken()
		}
		return p.Check(time.Now())
	}
	return g
}

// Current returns the latest token set. The first call after a change rebuilds it.
func (a *Authenticator) Current() *TokenSet {
	b := a.tokenSet.Load()
	if epoch, revision := a.keys.Version(); b.revision == revision && b.epoch == epoch && b.ByID != nil {
		return b
	}
	return a.rebuild()
}

// rebuild builds the set for the latest version. Unchanged tokens keep their *Token and thus their rate limiter.
func (a *Authenticator) rebuild() *TokenSet {
	a.renew.Lock()
	defer a.renew.Unlock()
	old := a.tokenSet.Load()
	epoch, revision, all := a.keys.Tokens()
	if old.epoch == epoch && old.revision == revision && old.ByID != nil {
		return old
	}
	next := &TokenSet{epoch: epoch, revision: revision, ByID: make(map[string]*Token, len(all)), Origins: map[string]bool{},
		scopedServers: map[model.Scope]bool{}}
	for _, t := range all {
		p := old.ByID[t.ID]
		// Comparing pointers is enough: a token that changes gets a new *fsm.Token.
		if p == nil || p.Record != t {
			p = newToken(t, p)
		}
		next.ByID[t.ID] = p
		if p.Filter != nil && t.Kind == model.TokenServer {
			next.scopedServers[p.Scope] = true
		}
		if t.RevokedAt == 0 {
			maps.Copy(next.Origins, p.Pages)
		}
	}
	a.tokenSet.Store(next)
	return next
}

// newToken precomputes a Token from its record. It reuses the previous version's rate limiter, so that editing a token does not reset its
// allowance.
func newToken(t *fsm.Token, before *Token) *Token {
	p := &Token{
		Record: t,
		Client: t.Kind == model.TokenClient,
		Filter: source.NewFilter(&t.Grant),
		Pages:  make(map[string]bool, len(t.Origins)),
	}
	for _, origin := range t.Origins {
		p.Pages[origin] = true
	}
	if n, err := hex.Decode(p.Digest[:], []byte(t.Digest)); err != nil || n != len(p.Digest) {
		p.Record = &fsm.Token{ID: t.ID, Grant: t.Grant, RevokedAt: 1} // the digest cannot be read: treat the token as revoked
	}
	if len(t.Environments) == 1 {
		p.Scope = model.Scope{Tenant: t.Tenant, Environment: t.Environments[0]}
	}
	if before != nil && before.Rate != nil && before.Record.Rate == t.Rate {
		p.Rate = before.Rate
	} else if t.Rate > 0 {
		p.Rate = limit.NewRate(t.Rate)
	}
	p.used = new(atomic.Bool)
	if before != nil {
		p.used = before.used
	}
	p.addSessions()
	return p
}

// Check returns an error if the token or its session is revoked or expired. It uses the local clock, because the replicated time does not
// advance while nothing is written.
func (t *Token) Check(now time.Time) error {
	detail := ""
	switch {
	case t.Record.RevokedAt > 0:
		detail = "the token was revoked; ask for a new one"
	case t.Record.RevokedOrExpired(now.UnixMilli()):
		detail = "the token has expired; ask for a new one"
	case t.Session != nil && !t.Session.ValidAt(now.UnixMilli()):
		detail = "your session has ended; sign in again"
	default:
		return nil
	}
	if t.Record.Workload {
		return workloadSessionEnded()
	}
	return &model.Error{Kind: model.KindUnknownToken, Op: "read", Target: "token " + t.Record.ID, Detail: detail}
}

// workloadSessionEnded returns the error for a workload's token. It does not name the cause, because the secret of an ended session can no
// longer be verified. The next sign-in reports the cause.
func workloadSessionEnded() *model.Error {
	return &model.Error{
		Kind:   model.KindUnknownToken,
		Op:     "read",
		Target: "session",
		Detail: "the workload's token has expired, or its binding was removed, changed or revoked",
		Hint:   "sign in again with an ID token; the CLI does so if neither --token nor HOIST_TOKEN is set",
	}
}

// tokensCurrentWithin is the age of a server's state above which the cluster may have tokens and sessions that the server lacks.
const tokensCurrentWithin = 5 * time.Second

func unknownToken() *model.Error {
	return &model.Error{
		Kind:   model.KindUnknownToken,
		Op:     "read",
		Target: "token",
		Detail: "the token is not known here; check that it belongs to this cluster",
	}
}

// Authenticate returns the token of a request. Errors are *model.Error with an AUTH_… kind or NOT_READY.
//
// An unknown token is rejected only if this server's tokens are current. While it has none yet, is catching up or is cut off, the error is
// NOT_READY, which clients retry; they give up after an authentication error.
func (a *Authenticator) Authenticate(h http.Header) (*Token, error) {
	p, err := a.AuthenticateOnce(h)
	if err == nil && p.Session != nil && p.Session.Once {
		return nil, &model.Error{
			Kind:   model.KindDenied,
			Op:     "read",
			Target: "token",
			Detail: "this is a one-time link code, which can only be used to sign in to the web UI",
		}
	}
	return p, err
}

// AuthenticateOnce is like Authenticate but also accepts a one-time link code, which may only be exchanged for a session.
func (a *Authenticator) AuthenticateOnce(h http.Header) (*Token, error) {
	text, err := credential(h)
	if err != nil {
		if a.from.Waiting() != "" && a.Current().Unread() {
			return nil, a.NoTokensYet() // no token can exist yet
		}
		if a.store != nil && !a.from.Behind() && !a.store.State().Bootstrapped() && len(h["Authorization"])+len(h["X-Api-Key"]) == 0 {
			return nil, &model.Error{Kind: apierror.KindNoToken, Op: "read", Target: "Authorization",
				Detail: "authentication required, and this cluster has no token yet: run `hoist token bootstrap` on a server's machine"}
		}
		return nil, err
	}
	b := a.Current()
	p, ok := b.ByID[model.CredentialID(text)]
	// Digests are compared in constant time, so that timing does not reveal a partial match.
	digest := model.CredentialDigest(text)
	// A session has its token's ID but its own secret, so try the sessions next.
	if ok && subtle.ConstantTimeCompare(p.Digest[:], digest[:]) != 1 {
		p = p.findSession(func(s *Token) bool { return subtle.ConstantTimeCompare(s.Digest[:], digest[:]) == 1 })
	}
	if p == nil {
		kind, _, err := model.ParseCredential(text)
		if err != nil {
			return nil, &model.Error{Kind: apierror.KindMalformedToken, Op: "read", Target: "token", Detail: err.Error()}
		}
		if !b.Unread() && !a.from.Behind() && a.store != nil && a.from.Age(model.Scope{}) > tokensCurrentWithin {
			return nil, &model.Error{Kind: apierror.KindNotReady, Op: "read", Target: "token",
				Detail: "the token is not known here, but may be new: this server is cut off from the leader; try another server"}
		}
		if kind == model.CredentialSession && !b.Unread() && !a.from.Behind() {
			if ok && b.ByID[model.CredentialID(text)].Record.Workload {
				return nil, workloadSessionEnded()
			}
			return nil, &model.Error{
				Kind:   model.KindUnknownToken,
				Op:     "read",
				Target: "session",
				Detail: "your session has ended; sign in again",
			}
		}
		if b.Unread() { // clients retry NOT_READY but not an authentication error
			return nil, a.NoTokensYet()
		}
		if a.from.Behind() {
			return nil, &model.Error{
				Kind:   apierror.KindNotReady,
				Op:     "read",
				Target: "token",
				Detail: "the token is not known here yet: this server is catching up with its cluster",
			}
		}
		return nil, unknownToken()
	}
	// Read the clock only for credentials that can be revoked or expired.
	if p.Record.RevokedAt > 0 || p.Record.Expires > 0 || p.Session != nil {
		if err := p.Check(time.Now()); err != nil {
			return nil, err
		}
	}
	if !p.used.Load() { // a store for each request would make the CPUs contend for this flag
		p.used.Store(true)
	}
	return p, nil
}

// EndedToken returns the revoked or expired token whose secret a request has, or nil.
func (a *Authenticator) EndedToken(h http.Header) *fsm.Token {
	text, err := credential(h)
	if err != nil {
		return nil
	}
	p, digest := a.Current().ByID[model.CredentialID(text)], model.CredentialDigest(text)
	if p == nil || subtle.ConstantTimeCompare(p.Digest[:], digest[:]) != 1 || !p.Record.RevokedOrExpired(time.Now().UnixMilli()) {
		return nil
	}
	return p.Record
}

// TakeUsed returns the IDs of the tokens that have authenticated a request since the last call.
func (a *Authenticator) TakeUsed() (ids []string) {
	for id, t := range a.Current().ByID {
		if t.used.Swap(false) {
			ids = append(ids, id)
		}
	}
	return ids
}

// credential returns the token string from Authorization or X-API-Key. It rejects a request with two different tokens as ambiguous.
func credential(h http.Header) (string, error) {
	bearer, key := h["Authorization"], h["X-Api-Key"]
	text := ""
	switch {
	case len(bearer) > 1 || len(key) > 1:
		return "", &model.Error{
			Kind:   apierror.KindMalformedToken,
			Op:     "read",
			Target: "Authorization",
			Detail: "the header is repeated; send one token",
		}
	case len(bearer) == 1:
		scheme, rest, _ := strings.Cut(bearer[0], " ")
		if !strings.EqualFold(scheme, "bearer") {
			return "", &model.Error{
				Kind:   apierror.KindMalformedToken,
				Op:     "read",
				Target: "Authorization",
				Detail: "must be the word Bearer and a token",
			}
		}
		if text = strings.TrimLeft(rest, " "); len(key) == 1 && key[0] != text {
			return "", &model.Error{
				Kind:   apierror.KindMalformedToken,
				Op:     "read",
				Target: "X-API-Key",
				Detail: "it differs from the token in Authorization; send one of them",
			}
		}
	case len(key) == 1:
		text = key[0]
	default:
		return "", &model.Error{Kind: apierror.KindNoToken, Op: "read", Target: "Authorization",
			Detail: "authentication required: send Authorization: Bearer hst_… (create a token with `hoist token create`)"}
	}
	return text, nil
}

// StateTokens is the TokenSource backed by a server's replicated state.
type StateTokens struct{ Store *fsm.Store }

// Version implements TokenSource.
func (s StateTokens) Version() (epoch string, revision uint64) {
	state := s.Store.State()
	return state.Epoch(), state.TokensRevision()
}

// Tokens implements TokenSource.
func (s StateTokens) Tokens() (epoch string, revision uint64, all []*fsm.Token) {
	state := s.Store.State()
	state.EachToken(func(t *fsm.Token) { all = append(all, t) })
	return state.Epoch(), state.TokensRevision(), all
}

// Changed returns a channel that closes on the next state change, which may have changed the tokens.
func (s StateTokens) Changed() <-chan struct{} { return s.Store.Changed() }

// Position returns the cluster position of the last token change.
func (s StateTokens) Position(b *TokenSet) (epoch string, revision uint64) {
	return b.epoch, b.revision
}
