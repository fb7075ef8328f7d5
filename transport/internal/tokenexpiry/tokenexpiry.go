// Package tokenexpiry finds the tokens whose expiry ends a protection: those of triggers, edges, server-side SDKs, break-glass access and
// operators. Such a token may not be seen to fail before the incident in which it is needed.
package tokenexpiry

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	warnBefore = 30 * 24 * time.Hour // at most a quarter of the lifetime, as for certificates
	warnAfter  = 30 * 24 * time.Hour

	// maxWatched bounds the number of series and the size of a server's status.
	maxWatched = 200
)

var watchedKinds = []model.TokenKind{model.TokenTrigger, model.TokenEdge, model.TokenServer, model.TokenBreakGlass, model.TokenAdmin}

// RenewalTime returns when the warning about a token's expiry begins, in Unix milliseconds.
func RenewalTime(t *fsm.Token) int64 {
	return t.Expires - min(warnBefore.Milliseconds(), (t.Expires-t.CreatedAt)/4)
}

// Watched returns the tokens of all tenants that expire or have recently expired, and are neither revoked nor replaced. The tokens that
// are due for renewal come first, in the order of watchedKinds, so that the limit omits the least important ones.
func Watched(state *fsm.State, now time.Time) []*fsm.Token {
	type group struct {
		tenant string
		kind   model.TokenKind
	}
	var watched []*fsm.Token
	candidates := map[group][]*fsm.Token{}
	state.EachToken(func(t *fsm.Token) {
		if t.RevokedAt > 0 || !slices.Contains(watchedKinds, t.Kind) || t.Expires > 0 && t.Expires < now.Add(-warnAfter).UnixMilli() {
			return
		}
		if t.Workload { // it expires when its binding is removed
			return
		}
		key := group{t.Tenant, t.Kind}
		if candidates[key] = append(candidates[key], t); t.Expires > 0 {
			watched = append(watched, t)
		}
	})
	for _, list := range candidates { // a successor is most likely among the newest
		slices.SortFunc(list, func(a, b *fsm.Token) int { return cmp.Compare(b.Created, a.Created) })
	}
	rank := func(t *fsm.Token) int {
		if RenewalTime(t) > now.UnixMilli() {
			return len(watchedKinds)
		}
		return slices.Index(watchedKinds, t.Kind)
	}
	slices.SortFunc(watched, func(a, b *fsm.Token) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(RenewalTime(a), RenewalTime(b)), cmp.Compare(a.ID, b.ID))
	})
	var out []*fsm.Token
	for _, t := range watched {
		if len(out) == maxWatched {
			break
		}
		if !slices.ContainsFunc(candidates[group{t.Tenant, t.Kind}], func(next *fsm.Token) bool { return replaces(next, t) }) {
			out = append(out, t)
		}
	}
	return out
}

// replaces reports whether next, a token of the same tenant and kind, is the successor of old: it is newer, lasts longer, can do as much,
// and has the same holder. The action and the flags of a trigger already identify its job, so any trigger that was created after the
// warning began counts as having the same holder.
func replaces(next, old *fsm.Token) bool {
	if next.Created <= old.Created || next.Expires > 0 && next.Expires <= old.Expires {
		return false
	}
	sameHolder := next.Name == old.Name && (next.Owner == old.Owner || old.Name != "" && !old.Personal()) ||
		old.Kind == model.TokenTrigger && next.CreatedAt >= RenewalTime(old)
	if next.Role != old.Role || old.Everywhere && !next.Everywhere {
		return false
	}
	return sameHolder && next.Action == old.Action && includes(next.Flags, old.Flags) && includes(next.Environments, old.Environments)
}

// includes reports whether the list a has every key of b. An empty list stands for all keys.
func includes(a, b []string) bool {
	return len(a) == 0 || len(b) > 0 && !slices.ContainsFunc(b, func(key string) bool { return !slices.Contains(a, key) })
}
