package auth

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
)

// maxRevoked is the number of revoked tokens that a keyring remembers. It reports older ones as unknown.
const maxRevoked = 1000

// revokedTokens returns the held tokens that are missing from the complete message m because they were revoked, with RevokedAt set.
// Upstreams omit revoked tokens other than server and edge tokens, so an edge can only infer this. A missing token is rejected anyway.
// listed are the decoded tokens of m.
func (s *keyringState) revokedTokens(m *hoistv1.FollowTokensResponse, listed []*fsm.Token) (revoked []*fsm.Token) {
	present := make(map[string]bool, len(listed))
	for _, t := range listed {
		present[t.ID] = true
	}
	// A token also disappears if a restore starts a new epoch, or if this release cannot decode it.
	certain := !s.cached && s.epoch != "" && s.epoch == m.GetEpoch() && len(listed) == len(m.GetTokens())+len(m.GetScopedTokens())
	now := time.Now().UnixMilli()
	for _, t := range s.tokens {
		switch scoped := source.NewFilter(&t.Grant) != nil; {
		case present[t.ID], scoped && t.Kind == model.TokenServer: // upstreams send scoped server keys even when they are revoked
		case t.RevokedAt > 0:
			revoked = append(revoked, t)
		case certain && !t.RevokedOrExpired(now): // an expired token may have been evicted
			ended := *t
			ended.RevokedAt = now
			revoked = append(revoked, &ended)
		}
	}
	slices.SortStableFunc(revoked, func(a, b *fsm.Token) int { return cmp.Compare(b.RevokedAt, a.RevokedAt) })
	return revoked[:min(len(revoked), maxRevoked)]
}
