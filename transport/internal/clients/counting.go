package clients

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// An application counts requests even while none of its processes does: a worker may fork for each job, or run only now and then.
const (
	countingRetention       = 24 * time.Hour
	maxCountingApplications = 1000 // in one environment
)

// CountingApplications returns the sorted names of the applications that have counted requests within a day. It waits at most 2 s.
func (d *Directory) CountingApplications(ctx context.Context, scope model.Scope) []string {
	names := map[string]bool{}
	for _, s := range d.gather(ctx, query{Scope: scope, OnlyCounting: true, ByApplication: true}).clients {
		if s.GetCountsRequests() {
			names[applicationOf(s)] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// StartingApplications returns the sorted names of the applications with a process that counts requests, and has connected within the last
// minute. It waits at most 2 s.
func (d *Directory) StartingApplications(ctx context.Context, scope model.Scope) []string {
	names := map[string]bool{}
	for _, s := range d.gather(ctx, query{Scope: scope, OnlyCounting: true}).clients {
		if s.GetCountsRequests() && s.GetKnownMs() < time.Minute.Milliseconds() {
			names[applicationOf(s)] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// recordCounting remembers the application of a client that counts requests. The caller holds e.mu.
func (e *Environment) recordCounting(s *hoistv1.ClientStatus, heard time.Time) {
	if !s.GetCountsRequests() || s.GetClientToken() {
		return
	}
	last, isKnown := e.countedAt[applicationOf(s)]
	if heard.After(last) && (isKnown || len(e.countedAt) < maxCountingApplications) {
		e.countedAt[applicationOf(s)] = heard
	}
}

// countingApplications returns one status for each application that has recently counted requests.
func (e *Environment) countingApplications() (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.countedAt, func(_ string, at time.Time) bool { return time.Since(at) > countingRetention })
	for name := range e.countedAt {
		list = append(list, &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: name, Application: name}, CountsRequests: true})
	}
	return list
}
