package clients

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Coverage has the sorted names of an application's tokens that can read a flag, by whether any of their processes counts requests. A
// name is empty for processes that connect without authentication.
type Coverage struct {
	Counted, Uncounted []string
}

// CountingApplications returns the applications that have counted requests within a day, with their coverage of a flag. gaps has the
// reasons why a coverage may lack tokens. A server that is down causes none, because the uses are replicated. It waits at most 4 s.
func (d *Directory) CountingApplications(
	ctx context.Context, scope model.Scope, flag string,
) (applications map[string]Coverage, gaps []string) {
	recent := d.gather(ctx, query{Scope: scope, OnlyCounting: true, ByApplication: true}).clients
	access := d.accessTo(scope, flag)
	applications = map[string]Coverage{}
	for _, s := range recent {
		if gap := gapOf(tokenUseOf(s)); gap != "" {
			gaps = append(gaps, gap)
		}
		if s.GetCountsRequests() && tokenUseOf(s) != excessUse {
			applications[applicationOf(s)] = Coverage{}
		}
	}
	slices.Sort(gaps)
	for use, state := range summarizeUses(recent, d.gather(ctx, query{Scope: scope}).clients, access) {
		if c, ok := applications[use.application]; ok {
			c.add(use.token, state.isCounted(), access)
			applications[use.application] = c
		}
	}
	return applications, slices.Compact(gaps)
}

const lostUsesGap = "less than a day ago, a server was upgraded or restored without its list of the processes that had run"

// gapOf returns why a use can stand for the token of any application, or "".
func gapOf(use tokenUse) string {
	switch use {
	case excessUse:
		return fmt.Sprintf("more than %d combinations of an application and a token were used in a day", maxTokenUses)
	case lostUse:
		return lostUsesGap
	}
	return ""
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
