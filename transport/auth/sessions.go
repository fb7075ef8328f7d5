package auth

import (
	"encoding/hex"
	"net/http"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
)

// addSessions creates a Token for each session. Sessions share the token's permissions and rate limiter.
func (t *Token) addSessions() {
	for i := range t.Record.Sessions {
		shown := *t
		shown.Session, shown.sessions = &t.Record.Sessions[i], nil
		if n, err := hex.Decode(shown.Digest[:], []byte(shown.Session.Digest)); err == nil && n == len(shown.Digest) {
			t.sessions = append(t.sessions, &shown)
		}
	}
}

// findSession returns the first session that satisfies fits, or nil.
func (t *Token) findSession(fits func(*Token) bool) *Token {
	for _, s := range t.sessions {
		if fits(s) {
			return s
		}
	}
	return nil
}

// key returns the key under which streams are registered. Sessions have their own keys because they expire before their token.
func (t *Token) key() string {
	if t.Session == nil {
		return t.Record.ID
	}
	return t.Record.ID + "/" + t.Session.ID
}

// OwnerOf authenticates an operator token, one of its sessions, or a one-time link code. It checks no permissions.
func (a *Authenticator) OwnerOf(h http.Header) (Caller, error) {
	p, err := a.AuthenticateOnce(h)
	if err != nil {
		return Caller{}, err
	}
	if kind := p.Record.Kind; kind != model.TokenAdmin && kind != model.TokenBreakGlass {
		return Caller{}, &model.Error{
			Kind:   model.KindDenied,
			Detail: "this is an application token; operators need their own: hoist token create --kind admin",
		}
	}
	if p.Record.Workload {
		return Caller{}, &model.Error{
			Kind:   model.KindDenied,
			Code:   phrase.CodeWorkloadLimit,
			Detail: "a workload cannot use the web UI; sign in as a user with hoist login",
		}
	}
	return Caller{Token: p, Tenant: p.Record.Tenant, Actor: p.Record.Actor("", "")}, nil
}
