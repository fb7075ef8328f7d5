package requests

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// observe checks that no applied edit is lost: users are served the result of all applied edits, in the order of their application.
func (e *episode) observe() map[probe]evaluation {
	e.refresh()
	served := map[probe]evaluation{}
	for _, p := range e.model.probes() {
		served[p] = e.evaluate(p)
		if got, want := served[p].result(), e.model.evaluate(p, e.now); got != want {
			e.failf("lost edit: %s gets %s, but the applied edits give %s", p, got, want)
		}
	}
	e.checkConfig()
	e.requireOnTime()
	return served
}

// evaluate returns what a user is served, and remembers the user's side of a split.
func (e *episode) evaluate(p probe) evaluation {
	served := e.server.evaluate(e.t, p)
	if served.result() == split {
		e.splitResults[p] = evaluation{Value: served.Value}.result()
	}
	return served
}

// haveSameValue reports whether one result is a split that has been seen to give a user the other. An effect omits such a user.
func (e *episode) haveSameValue(p probe, a, b result) bool {
	e.evaluate(p)
	side, isKnown := e.splitResults[p]
	return isKnown && (a == split && b == side || b == split && a == side)
}

// predictResults returns the results that an approval of the request covers now. These are the results that users would get with the
// request, from its start. An effect also states what happens if a kill ends, a schedule is deleted or a scheduled request does not run,
// so each combination of these events counts. If the server reports that no user is affected, the approval covers no result,
// except that a request with a start time leaves the users who have the off variant with it.
func (e *episode) predictResults(r *request) map[outcome]bool {
	shown := map[outcome]bool{}
	if !slices.ContainsFunc(r.edits, func(d edit) bool { return !slices.Contains(d.command, "disable") }) {
		for _, p := range e.model.probes() { // a request that only disables flags keeps its approval, whatever happens
			shown[outcome{p, off}] = true
		}
	}
	hasNoEffect := r.Effect.Summary == "No user is affected." || strings.HasPrefix(r.Effect.Summary, "The request is held. Resuming")
	if hasNoEffect && r.start == 0 {
		return shown
	}
	scheduled := e.findRequests(func(other *request) bool { return other != r && other.isScheduled() })
	for subset := range 1 << len(scheduled) {
		running := e.findRequests(func(other *request) bool {
			i := slices.Index(scheduled, other)
			return other == r || i >= 0 && subset&(1<<i) != 0
		})
		withoutSchedules := e.model.clone()
		for _, f := range withoutSchedules.flags {
			f.schedule = schedule{}
		}
		for _, m := range []model{e.model.clone(), withoutSchedules} {
			addResults(shown, m, running, r.start)
		}
	}
	maps.DeleteFunc(shown, func(o outcome, _ bool) bool { return hasNoEffect && o.result != off })
	return shown
}

// addResults applies requests to m at their start times, and adds the results that users get from a slot on.
func addResults(results map[outcome]bool, m model, requests []*request, from slot) {
	probes := m.probes()
	for at := range lastSlot + 1 {
		for _, r := range requests {
			if r.start == at {
				r.applyTo(m, at)
			}
		}
		if at < from {
			continue
		}
		for _, p := range probes {
			results[outcome{p, m.evaluateWithoutKills(p, at)}] = true
		}
	}
}

// checkApprovalCovers checks that each user whose result an applied request changes, now or later, gets a result that was shown.
func (e *episode) checkApprovalCovers(r *request, before model) {
	if r.shown == nil {
		e.failf("%s was applied without an approval of its content", r.ID)
	}
	for at := e.now; at <= lastSlot; at++ {
		for _, p := range e.model.probes() {
			old, got := before.evaluateWithoutKills(p, at), e.model.evaluateWithoutKills(p, at)
			if got != old && !r.wasShown(outcome{p, got}) && !e.haveSameValue(p, old, got) {
				e.failf("not shown: with %s, %s gets %s instead of %s in slot %d", r.ID, p, got, old, at)
			}
			if got > old && r.mitigated[p.flag] {
				e.failf("not stopped by a mitigation: with %s, %s gets %s instead of %s in slot %d", r.ID, p, got, old, at)
			}
		}
	}
}

// checkAllApplied checks that every request was applied. A disjoint episode approves each request only once.
func (e *episode) checkAllApplied() {
	for _, r := range e.requests {
		if !r.applied {
			e.failf("needless stop: %s is %s, although an entitled approver was shown each result", r.ID, r.Status)
		}
	}
}

// forecast is what the server predicts before the first slot.
type forecast struct {
	served map[slot]map[probe]evaluation
	// notApplied holds the scheduled requests that have a blocker, or that will not run according to the effect of another request.
	notApplied []prediction
}

type prediction struct {
	request *request
	source  *request // the request whose effect has the prediction; nil for a blocker
	text    string
}

func (e *episode) readForecast() forecast {
	f := forecast{served: map[slot]map[probe]evaluation{}}
	for at := slot(1); at <= lastSlot; at++ {
		f.served[at] = map[probe]evaluation{}
		for _, p := range e.model.probes() {
			f.served[at][p] = e.server.forecast(e.t, p, e.timeOf(at).Add(e.interval/2).UTC().Format("2006-01-02T15:04:05.000Z"))
		}
	}
	for _, r := range e.findRequests((*request).isScheduled) {
		if len(r.Blockers) > 0 {
			f.notApplied = append(f.notApplied, prediction{request: r, text: r.Blockers[0].Message})
		}
		for _, id := range r.Effect.StoppedRequests {
			for _, other := range e.findRequests(func(other *request) bool { return other.ID == id }) {
				f.notApplied = append(f.notApplied, prediction{request: other, source: r, text: r.Effect.Summary})
			}
		}
	}
	return f
}

// checkForecast checks that the forecast for the current slot equals what is served.
func (e *episode) checkForecast(f forecast, served map[probe]evaluation) {
	for _, p := range e.model.probes() {
		if got, want := served[p], f.served[e.now][p]; got.Value != want.Value || got.result() != want.result() {
			e.failf("wrong forecast: %s gets %s (%v), but the forecast was %s (%v)", p, got.result(), got.Value, want.result(), want.Value)
		}
	}
	for _, p := range f.notApplied {
		if source := cmp.Or(p.source, p.request); p.request.applied && source.applied {
			e.failf("wrong forecast: %s was applied, but %s had reported: %s", p.request.ID, source.ID, strings.TrimSpace(p.text))
		}
	}
}
