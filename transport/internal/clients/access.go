package clients

import (
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// access is what the name of a token shows about its access to a flag. A status has only that name, which several tokens can share.
type access int

const (
	unknownAccess access = iota // no valid token has the name
	outOfScope
	readable // by at least one of the tokens
)

// flagAccess returns the access to one flag by the name of a token.
type flagAccess func(tokenName string) access

func (d *Directory) accessTo(scope model.Scope, flag string) flagAccess {
	now, valid := time.Now().UnixMilli(), map[string][]*fsm.Token{}
	for _, t := range d.tokens(scope.Tenant) {
		if t.Kind != model.TokenClient && t.Kind != model.TokenTrigger && t.Covers(scope.Environment) && !t.RevokedOrExpired(now) {
			valid[tokenName(t)] = append(valid[tokenName(t)], t)
		}
	}
	return func(name string) access {
		found := unknownAccess
		for _, t := range valid[name] {
			if !d.isOutOfScope(scope, t, flag) {
				return readable
			}
			found = outOfScope
		}
		return found
	}
}

// excludes reports whether the scope of a process's token is known to exclude the flag.
func (a flagAccess) excludes(s *hoistv1.ClientStatus) bool {
	return s.GetScopedToken() && a(s.GetTokenName()) == outOfScope
}
