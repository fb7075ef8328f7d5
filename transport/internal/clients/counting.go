package clients

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// An application is remembered while it has no process, because a worker may fork for each job, or run only now and then.
const (
	tokenUseRetention = 24 * time.Hour
	maxTokenUses      = 1000 // in one tokenUses
)

// tokenUse is an application with the name of one of its tokens. Unrelated services can share a default name, such as "gunicorn".
type tokenUse struct{ application, token string }

func tokenUseOf(s *hoistv1.ClientStatus) tokenUse {
	return tokenUse{applicationOf(s), s.GetTokenName()}
}

// tokenUses holds when each use was last seen.
type tokenUses map[tokenUse]time.Time

// Coverage has the sorted names of an application's tokens that can read a flag, by whether any of their processes counts requests.
type Coverage struct{ Counted, Uncounted []string }

// CountingApplications returns the applications that have counted requests within a day, with their coverage of a flag. It waits at most
// 2 s.
func (d *Directory) CountingApplications(ctx context.Context, scope model.Scope, flag string) map[string]Coverage {
	applications, counts := map[string]Coverage{}, map[tokenUse]bool{}
	for _, s := range d.gather(ctx, query{Scope: scope, OnlyCounting: true, ByApplication: true}).clients {
		counts[tokenUseOf(s)] = counts[tokenUseOf(s)] || s.GetCountsRequests()
		if s.GetCountsRequests() {
			applications[applicationOf(s)] = Coverage{}
		}
	}
	access := d.accessTo(scope, flag)
	for use, isCounted := range counts {
		c, ok := applications[use.application]
		switch {
		case !ok:
			continue
		case isCounted && access(use.token) != outOfScope:
			c.Counted = append(c.Counted, use.token)
			slices.Sort(c.Counted)
		case access(use.token) == readable:
			c.Uncounted = append(c.Uncounted, use.token)
			slices.Sort(c.Uncounted)
		}
		applications[use.application] = c
	}
	return applications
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

// recordTokenUse remembers the application and the token of a client. The caller holds e.mu.
func (e *Environment) recordTokenUse(s *hoistv1.ClientStatus, heard time.Time) {
	if s.GetClientToken() || s.GetEdgeToken() {
		return
	}
	uses := e.uncounted
	if s.GetCountsRequests() {
		uses = e.counted
	}
	if last, isKnown := uses[tokenUseOf(s)]; heard.After(last) && (isKnown || len(uses) < maxTokenUses) {
		uses[tokenUseOf(s)] = heard
	}
}

// recentTokenUses returns a status for each recent use of a token with counting, and for each without.
func (e *Environment) recentTokenUses() (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for counts, uses := range map[bool]tokenUses{true: e.counted, false: e.uncounted} {
		maps.DeleteFunc(uses, func(_ tokenUse, at time.Time) bool { return time.Since(at) > tokenUseRetention })
		for use := range uses {
			session := deriveSession(use.application, use.token, strconv.FormatBool(counts))
			list = append(list, &hoistv1.ClientStatus{
				Client: &hoistv1.ClientInfo{Session: session, Application: use.application}, TokenName: use.token, CountsRequests: counts,
			})
		}
	}
	return list
}
