package clients

import (
	"context"
	"maps"
	"math"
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

// tokenUse is an application with one of its tokens. Unrelated services can share a default name, such as "gunicorn".
type tokenUse struct {
	application string
	token       tokenRef
}

func tokenUseOf(s *hoistv1.ClientStatus) tokenUse {
	return tokenUse{applicationOf(s), tokenRefOf(s)}
}

// isServerSideApplication reports whether a client is neither a browser or mobile application nor an edge.
func isServerSideApplication(s *hoistv1.ClientStatus) bool {
	return !s.GetClientToken() && !s.GetEdgeToken()
}

// tokenUses holds when a process of each use was last heard from, and when its newest process started. A process that does not count
// requests yet may still do so, so its start is recorded only when it exits.
type tokenUses map[tokenUse]struct{ heard, started time.Time }

// Coverage has the sorted names of an application's tokens that can read a flag, by whether any of their processes counts requests. A
// name is empty for processes that connect without authentication, or that only an older server remembers.
type Coverage struct {
	Counted, Uncounted []string
	Ambiguous          []string // a process counts, but an older server or edge does not report which token of this name it has
}

// CountingApplications returns the applications that have counted requests within a day, with their coverage of a flag. It waits at most
// 4 s.
func (d *Directory) CountingApplications(ctx context.Context, scope model.Scope, flag string) map[string]Coverage {
	recent := d.gather(ctx, query{Scope: scope, OnlyCounting: true, ByApplication: true}).clients
	applications := map[string]Coverage{}
	for _, s := range recent {
		if s.GetCountsRequests() {
			applications[applicationOf(s)] = Coverage{}
		}
	}
	access := d.accessTo(scope, flag)
	for use, state := range summarizeUses(recent, d.gather(ctx, query{Scope: scope}).clients, access) {
		if c, ok := applications[use.application]; ok {
			c.add(use.token, state.isCounted(), access)
			applications[use.application] = c
		}
	}
	return applications
}

// useState is what the processes of one use of a token show about counting.
type useState struct {
	countsNow      bool  // a running process counts requests
	newestCounting int64 // milliseconds since the last start of a process that has counted, running or not
	newestOther    int64 // likewise for the processes that have not
}

// noProcess is the age in a useState if there is no such process.
const noProcess = math.MaxInt64

// isCounted reports whether a running process or the newest process counts requests. The child of a worker that forks for each job is
// newer than its parent, whereas a deployment without the middleware is newer than all processes that had it.
func (u *useState) isCounted() bool { return u.countsNow || u.newestCounting < u.newestOther }

// summarizeUses combines the results of recentTokenUses with the list of all clients.
func summarizeUses(recent, clients []*hoistv1.ClientStatus, access flagAccess) map[tokenUse]*useState {
	states := map[tokenUse]*useState{}
	stateOf := func(s *hoistv1.ClientStatus) *useState {
		use := tokenUse{applicationOf(s), access.resolve(tokenRefOf(s))}
		if states[use] == nil {
			states[use] = &useState{newestCounting: noProcess, newestOther: noProcess}
		}
		return states[use]
	}
	for _, s := range recent {
		if state := stateOf(s); s.GetCountsRequests() {
			state.newestCounting = min(state.newestCounting, s.GetAgeMs())
		} else {
			state.newestOther = min(state.newestOther, s.GetAgeMs())
		}
	}
	for _, s := range clients {
		if !isServerSideApplication(s) {
			continue
		}
		if state := stateOf(s); !s.GetCountsRequests() {
			state.newestOther = min(state.newestOther, s.GetKnownMs())
		} else if ageOf(s.GetAgeMs()) <= silentAfter && !hasLostStream(s) {
			state.countsNow = true
		}
	}
	return states
}

// add adds a token, unless it cannot read the flag.
func (c *Coverage) add(ref tokenRef, isCounted bool, access flagAccess) {
	tokens := access.validTokens(ref)
	var names *[]string
	switch {
	case ref != tokenRef{} && !slices.ContainsFunc(tokens, access.inScope):
		return
	case !isCounted:
		names = &c.Uncounted
	case len(tokens) > 1:
		names = &c.Ambiguous
	default:
		names = &c.Counted
	}
	*names = append(*names, access.describe(ref))
	slices.Sort(*names)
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
func (e *Environment) recordTokenUse(s *hoistv1.ClientStatus, heard, started time.Time) {
	if !isServerSideApplication(s) {
		return
	}
	uses := e.uncounted
	if s.GetCountsRequests() {
		uses = e.counted
	}
	times, isKnown := uses[tokenUseOf(s)]
	if !isKnown && len(uses) >= maxTokenUses {
		return
	}
	if heard.After(times.heard) {
		times.heard = heard
	}
	isOwnExit := s.GetClosing() && s.GetEpoch() != "" // a parent that reports its child's exit knows only the session
	if started.After(times.started) && (s.GetCountsRequests() || isOwnExit) {
		times.started = started
	}
	uses[tokenUseOf(s)] = times
}

// recentTokenUses returns a status for each recent use of a token with counting, and for each without. Its AgeMs is the time since the
// newest recorded start, or centuries if there is none.
func (e *Environment) recentTokenUses() (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for counts, uses := range map[bool]tokenUses{true: e.counted, false: e.uncounted} {
		for use, times := range uses {
			if time.Since(times.heard) > tokenUseRetention {
				delete(uses, use)
				continue
			}
			session := deriveSession(use.application, use.token.id, use.token.name, strconv.FormatBool(counts))
			list = append(list, &hoistv1.ClientStatus{
				Client:  &hoistv1.ClientInfo{Session: session, Application: use.application},
				TokenId: use.token.id, TokenName: use.token.name, CountsRequests: counts, AgeMs: time.Since(times.started).Milliseconds(),
			})
		}
	}
	return list
}
