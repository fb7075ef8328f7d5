package client

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// EventKind is the type of a client lifecycle event.
type EventKind string

// The kinds of events.
const (
	EventReady   EventKind = "READY"   // flags are available and current; sent again after recovery from STALE or ERROR
	EventStale   EventKind = "STALE"   // the served data is older than Config.StaleAfter
	EventChanged EventKind = "CHANGED" // the flags in Event.Flags may evaluate differently
	EventError   EventKind = "ERROR"   // the client is disconnected (see Event.Err); it keeps retrying and serving
)

// Event reports a change in a client's state or flags.
type Event struct {
	Kind     EventKind
	Flags    []string // sorted keys of flags that changed, directly or through a segment or prerequisite
	Revision uint64   // revision of the served snapshot
	Err      error
}

// Events yields the client's events until ctx ends. It starts with the current state: EventReady or EventStale, as soon as Ready would
// return. For a slow consumer, several changes are coalesced into one event.
func (c *Client) Events(ctx context.Context) iter.Seq[Event] {
	c = c.orEmpty()
	return func(yield func(Event) bool) {
		e := &eventCursor{client: c}
		for ctx.Err() == nil {
			var wake <-chan struct{}
			if c.replica != nil {
				wake = c.replica.state.Load().replaced // read before polling, so that no update is missed
			} else if c.offline() {
				wake = ctx.Done() // only its age changes
			}
			for _, event := range e.poll() {
				if !yield(event) {
					return
				}
			}
			e.wait(ctx, wake)
		}
	}
}

// eventCursor records what one consumer has been sent. Events are not queued: each is computed by comparing the cursor with the current
// state, so a slow consumer costs no memory.
type eventCursor struct {
	client   *Client
	seen     *evaluator.Snapshot // nil until the first snapshot is available
	reported EventKind           // EventReady or EventStale
	outage   outage              // as of the previous poll
	started  bool                // this consumer has already been woken by the completion of startup
}

// poll returns the events that have occurred since the previous call.
func (c *eventCursor) poll() []Event {
	var out []Event
	status, current := c.client.Status(), c.client.currentOutage()
	now := c.client.live.Snapshot()
	if current.err == nil && c.outage.err != nil && c.reported == EventReady {
		c.reported = "" // repeat READY after an ERROR
	}
	if current.err != nil && (c.outage.err == nil || current.rejection != c.outage.rejection) {
		out = append(out, Event{Kind: EventError, Revision: now.Revision(), Err: current.err})
	}
	c.outage = current
	if now.Epoch() == "" || status.KnownAt.IsZero() {
		return out
	}
	// Changes come first, so that a consumer that receives READY has seen all earlier changes.
	if c.seen != nil && c.seen != now {
		if flags := changedFlags(c.seen, now); len(flags) > 0 {
			out = append(out, Event{Kind: EventChanged, Flags: flags, Revision: now.Revision()})
		}
	}
	c.seen = now
	if r := c.client.replica; r != nil && !r.start.ready.isOpen() {
		return out
	}
	kind := EventReady
	if c.client.stale(status) {
		kind = EventStale
	}
	if kind != c.reported {
		c.reported = kind
		out = append(out, Event{Kind: kind, Revision: now.Revision()})
	}
	return out
}

// currentOutage returns the zero value for a client that is closed or has no stream.
func (c *Client) currentOutage() outage {
	if c.replica == nil || c.closed.Load() {
		return outage{}
	}
	return c.replica.state.Load().outage
}

// wait blocks until the status or snapshot changes, the data becomes stale, or ctx ends.
func (c *eventCursor) wait(ctx context.Context, wake <-chan struct{}) {
	if wake == nil {
		if _, err := c.client.live.Wait(ctx, c.seen); err != nil {
			return // ctx has ended, which the caller checks
		}
		return
	}
	var stale <-chan time.Time
	if c.reported == EventReady && c.client.staleAfter > 0 {
		timer := time.NewTimer(c.client.staleAfter - c.client.Status().Age() + time.Millisecond)
		defer timer.Stop()
		stale = timer.C
	}
	var started <-chan struct{}
	if c.reported == "" && !c.started {
		started = c.client.replica.start.ready.c
	}
	select {
	case <-started:
		c.started = true
	case <-wake:
	// Becoming stale triggers no notification, so it needs a timer.
	case <-stale:
	case <-ctx.Done():
	}
}

// changedFlags returns the sorted keys of flags that may evaluate differently in the two snapshots.
func changedFlags(before, after *evaluator.Snapshot) []string {
	var out []string
	other := !after.SameHistory(before)
	for _, f := range after.Flags() {
		if _, _, known := before.Flag(f.Key()); other || !known || after.ClosureRevision(f.Key()) > before.Revision() {
			out = append(out, f.Key())
		}
	}
	for _, f := range before.Flags() {
		if _, _, ok := after.Flag(f.Key()); !ok {
			out = append(out, f.Key())
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
