package clients

import (
	"cmp"
	"context"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Crashes returns the SDK processes that have crashed during a rollout's attempt of the given age.
func (d *Directory) Crashes(ctx context.Context, scope model.Scope, attemptAge time.Duration) []requesthealth.Crash {
	// Usually no server suspects a client. Otherwise only the whole list shows whether the client has moved to another server.
	if len(d.gather(ctx, query{Scope: scope, CrashedWithin: max(attemptAge, 1)}).clients) == 0 {
		return nil
	}
	var crashes []requesthealth.Crash
	for _, s := range d.gather(ctx, query{Scope: scope}).clients {
		if c, ok := crashOf(s, attemptAge); ok {
			crashes = append(crashes, c)
		}
	}
	return crashes
}

// crashOf reports whether a status is that of an SDK process that has crashed.
func crashOf(s *hoistv1.ClientStatus, attemptAge time.Duration) (requesthealth.Crash, bool) {
	c := requesthealth.Crash{
		Application: cmp.Or(s.GetClient().GetApplication(), s.GetTokenName()),
		StartedAgo:  ageOf(s.GetKnownMs()),
		EndedAgo:    ageOf(min(s.GetDisconnectedMs(), s.GetAgeMs())),
	}
	announcesExit := !s.GetCannotConfirm() && !s.GetClientToken() && !isReportingEdge(s)
	return c, announcesExit && !s.GetClosing() && s.GetConnections() == 0 && c.Counts(attemptAge)
}

// suspectedCrashes returns the clients that have crashed as far as this server knows.
func (e *Environment) suspectedCrashes(attemptAge time.Duration) (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for _, one := range e.entries {
		if one.disconnected.IsZero() {
			continue
		}
		s := one.statusAt(now)
		if _, ok := crashOf(s, attemptAge); ok {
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
