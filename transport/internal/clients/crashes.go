package clients

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Losses returns the SDK processes that have crashed during a rollout's attempt of the given age, and the applications whose processes
// have all fallen silent in that time.
func (d *Directory) Losses(
	ctx context.Context, scope model.Scope, attemptAge time.Duration,
) (crashes []requesthealth.Crash, silent []string) {
	// Usually no server suspects a client. Otherwise only the whole list shows whether the client has moved to another server.
	if len(d.gather(ctx, query{Scope: scope, LostWithin: max(attemptAge, 1)}).clients) == 0 {
		return nil, nil
	}
	isReporting := map[string]bool{}
	for _, s := range d.gather(ctx, query{Scope: scope}).clients {
		if c, ok := crashOf(s, attemptAge); ok {
			crashes = append(crashes, c)
		}
		if hasFallenSilent(s, ageOf(s.GetAgeMs()), attemptAge) {
			silent = append(silent, applicationOf(s))
		} else if ageOf(s.GetAgeMs()) <= silentAfter {
			isReporting[applicationOf(s)] = true
		}
	}
	return crashes, slices.DeleteFunc(silent, func(application string) bool { return isReporting[application] })
}

func applicationOf(s *hoistv1.ClientStatus) string {
	return cmp.Or(s.GetClient().GetApplication(), s.GetTokenName())
}

// hasFallenSilent reports whether a client that counts requests has become silent during an attempt.
func hasFallenSilent(s *hoistv1.ClientStatus, heardAgo, attemptAge time.Duration) bool {
	return s.GetCountsRequests() && !s.GetClosing() && heardAgo > silentAfter && heardAgo <= attemptAge+silentAfter
}

// crashOf reports whether a status is that of an SDK process that has crashed.
func crashOf(s *hoistv1.ClientStatus, attemptAge time.Duration) (requesthealth.Crash, bool) {
	c := requesthealth.Crash{
		Application: applicationOf(s),
		StartedAgo:  ageOf(s.GetKnownMs()),
		EndedAgo:    ageOf(min(s.GetDisconnectedMs(), s.GetAgeMs())),
	}
	announcesExit := !s.GetCannotConfirm() && !s.GetClientToken() && !isReportingEdge(s)
	return c, announcesExit && !s.GetClosing() && s.GetConnections() == 0 && c.Counts(attemptAge)
}

// suspectedLosses returns the clients that have crashed or fallen silent as far as this server knows.
func (e *Environment) suspectedLosses(attemptAge time.Duration) (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for _, one := range e.entries {
		isSilent := hasFallenSilent(one.status.Load(), now.Sub(one.lastSeen), attemptAge)
		if !isSilent && one.disconnected.IsZero() {
			continue
		}
		s := one.statusAt(now)
		if _, hasCrashed := crashOf(s, attemptAge); hasCrashed || isSilent {
			list = append(list, s)
		}
	}
	return list
}

// ageOf converts a number of milliseconds that an edge or another server has sent.
func ageOf(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), 24*time.Hour.Milliseconds())) * time.Millisecond
}

// adoptTimes stores when a client behind an edge appeared and lost its stream. The caller holds the lock of the environment.
func (e *entry) adoptTimes(relayed *hoistv1.ClientStatus, now time.Time) {
	if first := now.Add(-ageOf(relayed.GetKnownMs())); first.Before(e.firstSeen) {
		e.firstSeen = first
	}
	e.disconnected = time.Time{}
	if relayed.GetDisconnectedMs() > 0 {
		e.disconnected = now.Add(-ageOf(relayed.GetDisconnectedMs()))
	}
}
