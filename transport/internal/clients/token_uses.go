package clients

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// An application is remembered while it has no process, because a worker may fork for each job, or run only now and then. Such a job cannot
// report again after a server's restart, so all uses of tokens are replicated.

const (
	useCopiesTopic    = "clients.uses"
	tokenUseRetention = 24 * time.Hour
	maxTokenUses      = 1000 // in one environment
)

// tokenUse is an application with one of its tokens. Unrelated services can share a default name, such as "gunicorn".
type tokenUse struct {
	application string
	token       tokenRef
}

// Placeholders for unknown uses. No client can report their names, which are not printable.
var (
	excessUse = tokenUse{application: "\x00excess"} // the uses beyond maxTokenUses
	lostUse   = tokenUse{application: "\x00lost"}   // the uses before Registry.usesLostAt
)

func tokenUseOf(s *hoistv1.ClientStatus) tokenUse {
	return tokenUse{applicationOf(s), tokenRefOf(s)}
}

// isServerSideApplication reports whether a client is neither a browser or mobile application nor an edge.
func isServerSideApplication(s *hoistv1.ClientStatus) bool {
	return !s.GetClientToken() && !s.GetEdgeToken()
}

// useHistory is what an environment remembers of the processes of one use.
type useHistory struct {
	Counted   processTimes `json:"counted,omitzero"`   // of the processes that count requests
	Uncounted processTimes `json:"uncounted,omitzero"` // of the others, and of any process before it counts
}

// processTimes holds when one of some processes was last heard from, and when the newest of them started. A process that does not count
// requests yet may still do so, so its start is recorded only when it exits.
type processTimes struct {
	Heard   time.Time `json:"heard"`
	Started time.Time `json:"started,omitzero"`
}

// merge returns the later times. It limits those of other to now, because they can come from another server's clock.
func (t processTimes) merge(other processTimes, now time.Time) processTimes {
	later := func(own, other time.Time) time.Time {
		if other.After(now) {
			other = now
		}
		if other.After(own) {
			return other
		}
		return own
	}
	return processTimes{later(t.Heard, other.Heard), later(t.Started, other.Started)}
}

func (t processTimes) isRecent() bool { return time.Since(t.Heard) <= tokenUseRetention }

func (h useHistory) isRecent() bool { return h.Counted.isRecent() || h.Uncounted.isRecent() }

// useSummary is the part of a history that decides whether a use counts requests. A change to it is replicated at once.
type useSummary struct{ hasCounted, hasUncounted, newestCounts bool }

func (h useHistory) summary() useSummary {
	return useSummary{h.Counted.isRecent(), h.Uncounted.isRecent(), h.Counted.Started.After(h.Uncounted.Started)}
}

// recordTokenUse remembers the application and the token of a client. The caller holds e.mu.
func (e *Environment) recordTokenUse(s *hoistv1.ClientStatus, heard, started time.Time) {
	isOwnExit := s.GetClosing() && s.GetEpoch() != "" // a parent that reports its child's exit knows only the session
	switch {
	case !isServerSideApplication(s):
	case s.GetCountsRequests():
		e.mergeTokenUse(tokenUseOf(s), useHistory{Counted: processTimes{heard, started}})
	case isOwnExit:
		e.mergeTokenUse(tokenUseOf(s), useHistory{Uncounted: processTimes{heard, started}})
	default:
		e.mergeTokenUse(tokenUseOf(s), useHistory{Uncounted: processTimes{Heard: heard}})
	}
}

// mergeTokenUse adds to the history of a use. The caller holds e.mu.
func (e *Environment) mergeTokenUse(use tokenUse, other useHistory) {
	if _, isKnown := e.uses[use]; !isKnown && len(e.uses) >= maxTokenUses {
		use = excessUse
	}
	old, now := e.uses[use], time.Now()
	merged := useHistory{old.Counted.merge(other.Counted, now), old.Uncounted.merge(other.Uncounted, now)}
	e.uses[use] = merged
	if merged.summary() != old.summary() {
		e.requestCopies()
	}
}

// status returns the message in which a server reports a use. Its AgeMs is the time since started, or centuries if that is zero.
func (use tokenUse) status(counts bool, started time.Time) *hoistv1.ClientStatus {
	session := deriveSession(use.application, use.token.id, use.token.name, strconv.FormatBool(counts))
	return &hoistv1.ClientStatus{
		Client:  &hoistv1.ClientInfo{Session: session, Application: use.application},
		TokenId: use.token.id, TokenName: use.token.name, CountsRequests: counts, AgeMs: time.Since(started).Milliseconds(),
	}
}

func (r *Registry) usesLostTime() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.usesLostAt
}

// recentTokenUses returns a status for each recent use of a token with counting, and for each without.
func (e *Environment) recentTokenUses() (list []*hoistv1.ClientStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for use, history := range e.uses {
		for counts, times := range map[bool]processTimes{true: history.Counted, false: history.Uncounted} {
			if !times.isRecent() {
				continue
			}
			list = append(list, use.status(counts, times.Started))
		}
	}
	return list
}

// useCopy is the replicated record of a use.
type useCopy struct {
	Scope       model.Scope `json:"scope"`
	Application string      `json:"application"`
	TokenID     string      `json:"tokenId,omitempty"`
	TokenName   string      `json:"tokenName,omitempty"`
	History     useHistory  `json:"history"`
}

type useCopyKey struct {
	scope model.Scope
	use   tokenUse
}

// addUseCopies adds the recent uses to copies, and forgets the others.
func (e *Environment) addUseCopies(scope model.Scope, copies map[useCopyKey]useCopy) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for use, history := range e.uses {
		if history.isRecent() {
			copies[useCopyKey{scope, use}] = useCopy{scope, use.application, use.token.id, use.token.name, history}
		} else {
			delete(e.uses, use)
		}
	}
}

func (d *Directory) serveUseCopies(_ context.Context, request []byte) ([]byte, error) {
	var copies []useCopy
	if err := json.Unmarshal(request, &copies); err != nil {
		return nil, err
	}
	for _, c := range copies {
		if _, exists := d.state.Live(c.Scope.Tenant, c.Scope.Environment); exists {
			d.registry.mergeUseCopy(c)
		}
	}
	return nil, nil
}

func (r *Registry) mergeUseCopy(c useCopy) {
	if !c.History.isRecent() {
		return
	}
	e := r.Environment(c.Scope)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mergeTokenUse(tokenUse{c.Application, tokenRef{c.TokenID, c.TokenName}}, c.History)
}
