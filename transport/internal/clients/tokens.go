package clients

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// tokenRef identifies the token of a client. A saved list of clients may have only its name, which several tokens can share.
type tokenRef struct{ id, name string }

func tokenRefOf(s *hoistv1.ClientStatus) tokenRef {
	return tokenRef{s.GetTokenId(), s.GetTokenName()}
}

func tokenName(t *fsm.Token) string { return printable(cmp.Or(t.Name, t.ID)) }

// tokenIndex has the tokens that each reference can mean.
type tokenIndex map[tokenRef][]*fsm.Token

// indexTokens returns the tokens that cover an environment, including revoked and expired ones.
func (d *Directory) indexTokens(scope model.Scope) tokenIndex {
	index := tokenIndex{}
	for _, t := range d.tokens(scope.Tenant) {
		if t.Covers(scope.Environment) {
			byName := tokenRef{name: tokenName(t)}
			index[byName] = append(index[byName], t)
			index[tokenRef{t.ID, byName.name}] = []*fsm.Token{t}
		}
	}
	return index
}

// flagAccess determines which of the server-side applications' tokens can read one flag.
type flagAccess struct {
	tokens  tokenIndex
	inScope func(t *fsm.Token) bool
}

func (d *Directory) accessTo(scope model.Scope, flag string) flagAccess {
	return flagAccess{d.indexTokens(scope), func(t *fsm.Token) bool { return !d.isOutOfScope(scope, t, flag) }}
}

// validTokens returns the tokens with which a server-side application can connect, among those that ref can mean.
func (a flagAccess) validTokens(ref tokenRef) []*fsm.Token {
	now := time.Now().UnixMilli()
	return slices.DeleteFunc(slices.Clone(a.tokens[ref]), func(t *fsm.Token) bool {
		return t.Kind == model.TokenClient || t.Kind == model.TokenTrigger || t.RevokedOrExpired(now)
	})
}

// excludes reports whether the scope of a process's token is known to exclude the flag.
func (a flagAccess) excludes(s *hoistv1.ClientStatus) bool {
	if !s.GetScopedToken() {
		return false
	}
	tokens := a.validTokens(tokenRefOf(s))
	return len(tokens) > 0 && !slices.ContainsFunc(tokens, a.inScope)
}

// resolve adds the ID to a reference that can mean only one valid token.
func (a flagAccess) resolve(ref tokenRef) tokenRef {
	if tokens := a.validTokens(ref); len(tokens) == 1 {
		ref.id = tokens[0].ID
	}
	return ref
}

// describe returns the name of a token, with its ID if another valid token has that name.
func (a flagAccess) describe(ref tokenRef) string {
	if ref.id != "" && len(a.validTokens(tokenRef{name: ref.name})) > 1 {
		return ref.name + " [" + ref.id + "]"
	}
	return ref.name
}
