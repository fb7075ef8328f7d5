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

// Crashes returns the SDK processes that may read a flag, and may have crashed during a rollout's attempt of the given age.
func (d *Directory) Crashes(ctx context.Context, scope model.Scope, flag string, attemptAge time.Duration) (crashes []requesthealth.Crash) {
	// Usually no server suspects a client. Otherwise only the whole list shows whether the client has moved to another server.
	if len(d.gather(ctx, query{Scope: scope, LostWithin: max(attemptAge, 1)}).clients) == 0 {
		return nil
	}
	access := d.accessTo(scope, flag)
	for _, s := range d.gather(ctx, query{Scope: scope}).clients {
		if c, ok := crashOf(s, attemptAge); ok && !access.excludes(s) {
			crashes = append(crashes, c)
		}
	}
	return crashes
}

// CountingProcesses returns the processes that may read a flag, count requests and have not closed their clients, by application.
// revision is that at which the flag's rollout set its current weight.
func (d *Directory) CountingProcesses(
	ctx context.Context, scope model.Scope, flag string, revision uint64,
) map[string][]requesthealth.Process {
	epoch, _ := d.state.At(scope)
	processes, access := map[string][]requesthealth.Process{}, d.accessTo(scope, flag)
	for _, s := range d.gather(ctx, query{Scope: scope, OnlyCounting: true}).clients {
		if s.GetCountsRequests() && !access.excludes(s) {
			processes[applicationOf(s)] = append(processes[applicationOf(s)], requesthealth.Process{
				HeardAgo: ageOf(s.GetAgeMs()), IsConnected: s.GetConnections() > 0, IsIdle: s.GetIdle(),
				HasWeight: s.GetEpoch() == epoch && s.GetRevision() >= revision && !slices.Contains(s.GetUnreadable(), flag),
			})
		}
	}
	return processes
}

// countingClients returns the clients that count requests, and those of which this server has only the stream.
func (e *Environment) countingClients() (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for id, one := range e.entries {
		if s := one.status.Load(); s.GetCountsRequests() || id.reports && s.GetSequence() == 0 {
			list = append(list, one.statusAt(now))
		}
	}
	return list
}

func applicationOf(s *hoistv1.ClientStatus) string {
	return cmp.Or(s.GetClient().GetApplication(), s.GetTokenName())
}

// crashOf reports whether a status is that of an SDK process that may have crashed. That includes an idle process, because its
// next request can end it before its status is sent.
func crashOf(s *hoistv1.ClientStatus, attemptAge time.Duration) (requesthealth.Crash, bool) {
	c := requesthealth.Crash{
		Application: applicationOf(s),
		StartedAgo:  ageOf(s.GetKnownMs()),
		EndedAgo:    ageOf(min(s.GetDisconnectedMs(), s.GetAgeMs())),
	}
	announcesExit := !s.GetCannotConfirm() && !s.GetClientToken() && !isReportingEdge(s)
	return c, announcesExit && !s.GetClosing() && hasLostStream(s) && c.Counts(attemptAge)
}

func hasLostStream(s *hoistv1.ClientStatus) bool {
	return s.GetConnections() == 0 && s.GetDisconnectedMs() > 0
}

// suspectedLosses returns the clients that have crashed as far as this server knows.
func (e *Environment) suspectedLosses(attemptAge time.Duration) (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for _, one := range e.entries {
		if one.disconnected.IsZero() {
			continue
		}
		s := one.statusAt(now)
		if _, hasCrashed := crashOf(s, attemptAge); hasCrashed {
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
