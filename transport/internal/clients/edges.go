package clients

import (
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// An edge keeps serving without its upstream. One that disappears without a closing report is therefore presumed to be serving, until it
// is replaced or retired, or edgeRetention has passed.

// presumedServing returns the end of the reason of a lagging edge that has no stream.
func presumedServing(s *hoistv1.ClientStatus) string {
	token := strings.TrimSpace("its token " + s.GetTokenName())
	return "; it is disconnected and presumed to be serving until it reconnects or restarts, " + token +
		" is revoked, or it has not reported for 30m"
}

// isReportingEdge reports whether a status is that of an edge that reports its revision and its clients.
func isReportingEdge(s *hoistv1.ClientStatus) bool {
	return s.GetClient().GetSdk() == edgeSDK && !s.GetCannotConfirm()
}

// lifetime is the period in which any server knew a client to be running.
type lifetime struct {
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

func (l *lifetime) extend(at time.Time) {
	if l.First.IsZero() || at.Before(l.First) {
		l.First = at
	}
	if at.After(l.Last) {
		l.Last = at
	}
}

// lifetimeOf returns the lifetime of a client, and false if this server does not know the client.
func (e *Environment) lifetimeOf(s *hoistv1.ClientStatus) (lifetime, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if one := e.entries[identityOf(s)]; one != nil {
		return one.lifetime, true
	}
	return lifetime{}, false
}

// withoutDeparted removes the clients that have exited or were dismissed, and the edges that were replaced or retired. The clients behind
// such an edge stay, because they keep serving their flags without it.
func (d *Directory) withoutDeparted(scope model.Scope, ended endedTokens, all []*hoistv1.ClientStatus) []*hoistv1.ClientStatus {
	var edges []*hoistv1.ClientStatus
	for _, s := range all {
		if isReportingEdge(s) {
			edges = append(edges, s)
		}
	}
	departed := map[*hoistv1.ClientStatus]bool{}
	var tokens tokenIndex
	for _, s := range edges {
		if s.GetConnections() > 0 || s.GetClosing() {
			continue
		}
		if tokens == nil {
			tokens = d.indexTokens(scope)
		}
		departed[s] = isRetired(s, tokens) && !ended.rejects(s) || d.registry.Environment(scope).isReplaced(s, edges)
	}
	return slices.DeleteFunc(all, func(s *hoistv1.ClientStatus) bool { return s.GetClosing() || departed[s] || ended.dismisses(s) })
}

// isRetired reports whether every token that the status of an edge can refer to is revoked. Expiry does not count, because it is not an
// operator's decision.
func isRetired(s *hoistv1.ClientStatus, tokens tokenIndex) (revoked bool) {
	lastSeen := time.Now().UnixMilli() - s.GetAgeMs()
	for _, t := range tokens[tokenRefOf(s)] {
		if (t.Kind == model.TokenEdge) != s.GetEdgeToken() || t.CreatedAt > lastSeen {
			continue
		}
		if revoked = t.RevokedAt > 0; !revoked {
			return false
		}
	}
	return revoked
}

// isReplaced reports whether an edge has a successor: an edge of the same name that appeared after it was last known to be running. Host
// names repeat between sites, so the successor must also have the same address or token.
func (e *Environment) isReplaced(s *hoistv1.ClientStatus, edges []*hoistv1.ClientStatus) bool {
	own, known := e.lifetimeOf(s)
	return known && slices.ContainsFunc(edges, func(other *hoistv1.ClientStatus) bool {
		a, b := s.GetClient(), other.GetClient()
		if a.GetInstance() != b.GetInstance() || a.GetApplication() != b.GetApplication() ||
			s.GetAddress() != other.GetAddress() && s.GetTokenName() != other.GetTokenName() {
			return false
		}
		next, known := e.lifetimeOf(other)
		return known && next.First.After(own.Last)
	})
}
