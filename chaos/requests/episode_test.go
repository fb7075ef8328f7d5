package requests

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// episode is one random history of two flags and a segment.
type episode struct {
	t      *testing.T
	server *server
	random *rand.Rand
	// disjoint makes each request concern another user. All requests must then be applied with their first approval.
	disjoint bool
	// isPlan selects the work of plans_test.go, and hasScopes gives the edits of its segment to an approver with a scope.
	isPlan, hasScopes bool
	flags             [2]string
	segment           string

	model    model
	requests []*request
	planned  map[string]bool // the schedules and promotions that were requested; a flag gets at most one of each
	counts   *counts

	splitResults map[probe]result // on or off, for the users who were last seen in a split

	now        slot
	firstSlot  time.Time
	interval   time.Duration // between slots
	abandoned  bool
	transcript []string
}

// request is a change request or a promotion.
type request struct {
	storedRequest
	name, author string
	edits        []edit
	promotion    bool
	start        slot // 0 if it has no start time

	// shown holds the results that the last approval covers. It is nil without an approval.
	shown map[outcome]bool
	// mitigated holds the flags that were mitigated since the last approval. The request may only reduce their exposure.
	mitigated map[string]bool
	applied   bool

	approver string     // empty for the approver without a scope
	joinedBy []*request // the requests that were scheduled or applied while it was scheduled
}

type outcome struct {
	probe
	result result
}

func (r *request) hasStatus(statuses ...string) bool { return slices.Contains(statuses, r.Status) }
func (r *request) awaitsApproval() bool              { return r.hasStatus("PENDING", "VALIDATED") }
func (r *request) isApproved() bool                  { return r.hasStatus("APPROVED") }
func (r *request) isScheduled() bool                 { return r.hasStatus("SCHEDULED") }
func (r *request) isOpen() bool                      { return r.awaitsApproval() || r.isApproved() || r.isScheduled() }

func (r *request) writes(subject string) bool {
	return slices.ContainsFunc(r.edits, func(d edit) bool { return strings.HasSuffix(d.subject, subject) })
}

func (r *request) applyTo(m model, at slot) {
	for _, d := range r.edits {
		d.apply(m, at)
	}
}

func (r *request) service() string {
	if r.promotion {
		return "PromotionService"
	}
	return "ChangeService"
}

func (e *episode) findRequests(matches func(*request) bool) []*request {
	return slices.DeleteFunc(slices.Clone(e.requests), func(r *request) bool { return !matches(r) })
}

func (e *episode) timeOf(s slot) time.Time  { return e.firstSlot.Add(time.Duration(s-1) * e.interval) }
func (e *episode) formatSlot(s slot) string { return e.timeOf(s).UTC().Format(time.RFC3339) }

// record adds a line to the transcript.
func (e *episode) record(format string, args ...any) {
	e.transcript = append(e.transcript, fmt.Sprintf(format, args...))
}

// formatTranscript returns the transcript with names instead of IDs and times.
func (e *episode) formatTranscript() string {
	var names []string
	for _, r := range e.requests {
		names = append(names, r.ID, "$"+r.name)
	}
	for s := slot(1); s <= lastSlot; s++ {
		names = append(names, e.formatSlot(s), fmt.Sprint("$T", s))
	}
	return strings.NewReplacer(names...).Replace(strings.Join(e.transcript, "\n"))
}

// requireOnTime abandons the episode if the next slot has begun, because its observations then belong to no single slot.
func (e *episode) requireOnTime() {
	if e.now < lastSlot && !time.Now().Before(e.timeOf(e.now+1)) {
		e.abandon("a slot was too short")
	}
}

// abandon ends an episode whose result may be due to a slow machine.
func (e *episode) abandon(reason string) {
	e.abandoned = true
	e.t.Skipf("%s; the episode is repeated more slowly", reason)
}

func (e *episode) failf(format string, args ...any) {
	e.t.Helper()
	e.requireOnTime()
	e.record("VIOLATION: "+format, args...)
	e.t.Fatal("\n" + e.formatTranscript())
}

// Exit codes of the CLI.
const (
	exitDenied   = 4
	exitConflict = 5
)

// runCommand runs the CLI as a user. It returns false if the command was rejected with a conflict, or because only an approver may
// edit the request.
func (e *episode) runCommand(user string, args ...string) (r response, ok bool) {
	e.requireOnTime()
	e.record("%s: hoist %s", user, strings.Join(args, " "))
	stdout, stderr, code := e.server.run(e.t, user, "", slices.Concat(args, []string{"-o", "json"})...)
	if code == 0 {
		if err := json.Unmarshal([]byte(stdout), &r); err != nil {
			e.failf("invalid output %q: %v", stdout, err)
		}
		return r, true
	}
	e.record("    exit code %d: %s", code, stderr)
	if expected := code == exitConflict || code == exitDenied && slices.Contains(args, "--edit-change"); !expected || e.disjoint {
		e.failf("a valid command was rejected")
	}
	return r, false
}

// move performs an action on a request. It returns false if the action was rejected with a conflict.
func (e *episode) move(user string, r *request, action string, at slot) (moved response, ok bool) {
	e.requireOnTime()
	body, line := object{"id": r.ID, "move": action}, action+" "+r.ID
	if r.promotion && action == "apply" {
		body["move"] = "execute"
	}
	if at > 0 {
		body["scheduledAt"], line = e.formatSlot(at), line+" --at "+e.formatSlot(at)
	}
	if action == "approve" && !r.promotion { // a request that was edited needs its hash
		read, _ := e.server.post(e.t, user, "/hoist.v1.ChangeService/Get", object{"id": r.ID})
		body["diffHash"] = read.Change.DiffHash
	}
	e.record("%s: %s", user, line)
	moved, status := e.server.post(e.t, user, "/hoist.v1."+r.service()+"/Move", body)
	if status == http.StatusOK {
		return moved, true
	}
	e.record("    %s: %.400s", moved.Code, moved.Message)
	if moved.Code != "aborted" && moved.Code != "failed_precondition" {
		e.failf("a valid action was rejected")
	}
	return moved, false
}

// refresh reads the open requests, and applies those to the model that the server has applied.
func (e *episode) refresh() {
	var applied []*request
	for _, r := range e.findRequests(func(r *request) bool { return r.Status == "" || r.isOpen() }) {
		got, previous := e.server.mustCall(e.t, admin, r.service()+"/Get", object{"id": r.ID}), r.Status
		r.storedRequest = *cmp.Or(got.Change, got.Promotion)
		if previous != "" && previous != r.Status {
			e.record("    %s is %s %.400s", r.ID, r.Status, r.Cause)
		}
		if previous != "SCHEDULED" && (r.isScheduled() || r.ExecutedRevision > 0) {
			e.recordJoin(r)
		}
		if r.ExecutedRevision > 0 && r.hasStatus("APPLIED", "COMPLETED") {
			applied = append(applied, r)
		}
	}
	slices.SortFunc(applied, func(a, b *request) int { return cmp.Compare(a.ExecutedRevision, b.ExecutedRevision) })
	for _, r := range applied {
		before := e.model.clone()
		r.applyTo(e.model, e.now)
		r.applied = true
		e.counts.applied.Add(1)
		e.checkApprovalCovers(r, before)
	}
}

// awaitCondition polls until done returns true.
func (e *episode) awaitCondition(what string, done func() bool) {
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if e.requireOnTime(); time.Now().After(deadline) {
			e.failf("timed out waiting for %s", what)
		}
	}
}

// advance waits until the next slot has begun and everything that is due in it has run.
func (e *episode) advance() {
	e.requireOnTime()
	e.now++
	time.Sleep(time.Until(e.timeOf(e.now)))
	e.record("time: %s", e.formatSlot(e.now))
	isDue := func(at time.Time) bool { return !at.IsZero() && !at.After(e.timeOf(e.now)) }
	e.awaitCondition("the due requests and schedules", func() bool {
		for _, r := range e.findRequests(func(r *request) bool { return r.isScheduled() && isDue(r.ScheduledAt) }) {
			got := e.server.mustCall(e.t, admin, r.service()+"/Get", object{"id": r.ID})
			if cmp.Or(got.Change, got.Promotion).Status == "SCHEDULED" {
				return false
			}
		}
		for _, key := range e.flags {
			for _, s := range e.server.mustCall(e.t, admin, "ScheduleService/List", object{"environment": "production", "flag": key}).Schedules {
				if isDue(s.Next) {
					return false
				}
			}
		}
		return true
	})
	e.refresh()
}
