package clients

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// Bounds of the pause between two rounds of a wait, unless the rounds are slow.
const (
	minPause = 10 * time.Millisecond
	maxPause = 250 * time.Millisecond
)

// Target is a revision whose delivery is checked.
type Target struct {
	Scope    model.Scope
	Epoch    string
	Revision uint64 // this server must have applied it
	// Flags are the definitions that a client must be able to read. The default is those that changed at or after Revision, or all of them
	// if Revision did not change the environment.
	Flags []string
	// Waited is how long the caller has already waited. A client that was present when the wait began stays Lagging, however long it is
	// silent. Otherwise a long enough wait would confirm anything.
	Waited time.Duration
	// AwaitConnected keeps a silent client Lagging for as long as its stream is open, as that of a suspended process is. For an edge
	// this always applies.
	AwaitConnected bool
	// TolerateMinority leaves the view complete while a minority of the servers is down. The other servers have copies of their edges and
	// of a sample of their SDKs, which count as Lagging until they confirm elsewhere.
	TolerateMinority bool

	// head is set if Revision is not that of a write. Clients then need only the environment's last change, and Flags defaults to all.
	// After a write they must report its revision even if it changed nothing, so that a suspended client never confirms one.
	head bool
}

// Delivery is the state of all clients relative to a Target.
type Delivery struct {
	List
	Counts map[string]int // by state
	Absent []string       // the servers that TolerateMinority has left out of Partial, each with the reason
}

// Confirmed reports whether the view is complete, no client is lagging or rejected, and a witness has confirmed the target if any could.
func (d Delivery) Confirmed() bool {
	return len(d.Partial) == 0 && d.countBlockers() == 0 && (d.countWitnesses()[Current] > 0 || !d.hasReportingClients())
}

// countBlockers returns the number of clients that block a wait. They come first in a sorted list.
func (d Delivery) countBlockers() int { return d.Counts[Rejected] + d.Counts[Lagging] }

// countWitnesses counts, by state, the clients whose confirmation shows that users get a write. Those are the applications that report
// revisions. An edge only relays flags to them, so edges count only if no such application is known.
func (d Delivery) countWitnesses() map[string]int {
	applications, edges := map[string]int{}, map[string]int{}
	for _, c := range d.Clients {
		switch {
		case !c.reportsRevisions():
		case c.SDK == edgeSDK:
			edges[c.State]++
		default:
			applications[c.State]++
		}
	}
	if len(applications) > 0 {
		return applications
	}
	return edges
}

// hasReportingClients reports whether any known client reports revisions.
func (d Delivery) hasReportingClients() bool {
	return slices.ContainsFunc(d.Clients, Client.reportsRevisions)
}

// Wait asks the clients to confirm a revision, and returns when the delivery is confirmed or after timeout. It fails if ctx ends, or if the
// environment is deleted or restored.
func (d *Directory) Wait(ctx context.Context, t Target, timeout time.Duration) (Delivery, error) {
	began, waited := time.Now(), t.Waited
	for {
		round := time.Now()
		t.Waited = waited + round.Sub(began)
		delivery, err := d.check(ctx, t, true)
		left := timeout - time.Since(began)
		if err != nil || delivery.Confirmed() || left <= 0 {
			sortClients(delivery.Clients)
			return delivery, err
		}
		// A round costs time in proportion to the number of clients, and must leave the servers time for their reports.
		pause := min(max(2*time.Since(round), min(time.Since(began)/8, maxPause), minPause), confirmEvery, left)
		if err := d.registry.Environment(t.Scope).awaitQuiet(ctx, pause, min(confirmEvery, left)); err != nil {
			return Delivery{}, err
		}
	}
}

// awaitQuiet waits for at least pause, and then up to limit for as long as confirmations keep arriving at this server. A round during that
// burst would find lagging clients, and delay their reports.
func (e *Environment) awaitQuiet(ctx context.Context, pause, limit time.Duration) error {
	for began := time.Now(); pause > 0; pause = min(minPause, limit-time.Since(began)) {
		before := e.confirmations.Load()
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if e.confirmations.Load() == before {
			break
		}
	}
	return nil
}

// List returns all clients with their states relative to the environment's last change. It gives them up to a second to confirm that
// change.
func (d *Directory) List(ctx context.Context, scope model.Scope) (Delivery, error) {
	return d.Wait(ctx, d.head(scope), time.Second)
}

// head returns the target for everything that this server has applied.
func (d *Directory) head(scope model.Scope) Target {
	epoch, revision := d.state.At(scope)
	return Target{Scope: scope, Epoch: epoch, Revision: revision, head: true}
}

// check makes one round of queries. If ask is set, clients that are not known to have the revision are asked to report.
func (d *Directory) check(ctx context.Context, t Target, request bool) (Delivery, error) {
	snapshot, err := d.snapshotFor(t)
	if err != nil {
		return Delivery{}, err
	}
	lastChange, _, ok := snapshot.LastChangeAt(t.Revision)
	if !ok {
		lastChange = t.Revision // a later change is remembered, so every client will pass this revision
	}
	needed := t.Revision
	if t.head {
		needed = lastChange
	}
	q := query{Scope: t.Scope, Epoch: t.Epoch}
	if request {
		q.Confirm = needed
	}
	began := time.Now()
	v := d.gather(ctx, q)
	if err := ctx.Err(); err != nil {
		return Delivery{}, err
	}
	if snapshot, err = d.snapshotFor(t); err != nil { // clients may have reported later changes meanwhile
		return Delivery{}, err
	}
	out := Delivery{List: List{Partial: v.partial, Clients: make([]Client, 0, len(v.clients))}, Counts: map[string]int{}}
	if t.TolerateMinority && v.hasMajority {
		out.Partial = slices.DeleteFunc(out.Partial, func(reason string) bool { return slices.Contains(v.absent, reason) })
		out.Absent = slices.Sorted(slices.Values(v.absent))
	}
	for _, name := range slices.Sorted(maps.Keys(v.servers)) {
		switch at := v.servers[name]; {
		case at.GetEpoch() == "": // it is joining, and serves nothing yet
		case at.GetEpoch() != t.Epoch:
			out.Partial = append(out.Partial, fmt.Sprintf("server %s serves epoch %s", name, at.GetEpoch()))
		case at.GetRevision() < needed:
			out.Partial = append(out.Partial, fmt.Sprintf("server %s has applied only revision %d", name, at.GetRevision()))
		}
	}
	t.Waited += time.Since(began)
	a := newAssessor(snapshot, t, needed, lastChange)
	for _, s := range v.clients {
		out.Clients = append(out.Clients, a.assess(s, v.ended))
	}
	keepLaggingBehindEdges(out.Clients)
	out.Clients = append(out.Clients, v.lost...)
	for _, c := range out.Clients {
		out.Counts[c.State]++
	}
	return out, nil
}

// snapshotFor returns the current snapshot of the target's environment, provided that it has the target's epoch.
func (d *Directory) snapshotFor(t Target) (*evaluator.Snapshot, error) {
	if epoch, revision := d.state.At(t.Scope); epoch != t.Epoch {
		return nil, &model.Error{Kind: model.KindRestored, Op: "confirm delivery in epoch", Target: t.Epoch, Revision: revision,
			Detail: "the cluster was restored from a backup and has epoch " + epoch + " now; check whether it still has the write"}
	}
	live, ok := d.state.Live(t.Scope.Tenant, t.Scope.Environment)
	if !ok {
		return nil, problem.WithAdvice(
			problem.Lookup(model.ObjectEnvironment, t.Scope.Environment, &model.Error{Kind: model.KindNotFound, Op: "find environment",
				Code: phrase.CodeUnknownEnvironment, Detail: "tenant " + t.Scope.Tenant + " has " + phrase.UnknownEnvironment}),
			"`hoist env list` shows those it has",
		)
	}
	return live.Snapshot(), nil
}
