// Package notify turns audit events into notifications, and delivers the notifications that the state has queued. The rollout controller
// runs one Session for each term in which its server is the leader.
package notify

import (
	"context"
	"log/slog"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// Config connects a Session to its controller.
type Config struct {
	Store     *fsm.Store
	Now       func() time.Time        // returns the cluster's time
	Propose   func(fsm.Command) error // blocks until the command is applied; fenced by the term
	Wake      func()                  // requests another pass, and does not block
	Notifier  Notifier                // nil: notifications stay queued
	Audience  Audience                // may be nil
	Clients   any                     // may implement LagDescriber, undeliveredDescriber and staleFinder
	Meters    Meters                  // may be nil
	Logger    *slog.Logger
	PublicURL string // empty: notifications have no links
}

// Meters counts delivery attempts.
type Meters interface {
	Delivered(receiver string, err bool)
}

// Session holds the volatile state of one term. Only one goroutine may call its methods.
type Session struct {
	notifier changeNotifier
	digests  digester
}

// NewSession returns a Session whose deliveries end with ctx.
func NewSession(ctx context.Context, cfg Config) *Session {
	o := &outbox{Config: cfg, ctx: ctx, busy: map[string]bool{}, through: map[string]uint64{}, outcomes: map[string][]uint64{}}
	return &Session{changeNotifier{outbox: o}, digester{outbox: o}}
}

// Queue proposes the notifications for new audit events. It returns when to call it again unless the state changes earlier.
func (s *Session) Queue(now time.Time, state *fsm.State) time.Time {
	return s.notifier.runPass(now, state)
}

// QueueDigests proposes the weekly digests that are due. It returns when to call it again unless the state changes earlier.
func (s *Session) QueueDigests(now time.Time) time.Time {
	return s.digests.runPass(now, s.digests.Store.State()) // Queue may have moved the cursor since the pass began
}

// Deliver starts the delivery of queued notifications, and commits the results so far. It returns when to call it again.
func (s *Session) Deliver(now time.Time, state *fsm.State) time.Time {
	return s.notifier.outbox.runPass(now, state)
}

// Wait blocks until all deliveries have ended.
func (s *Session) Wait() { s.notifier.working.Wait() }

// After returns the first batch of notifications that Queue would propose for the audit events after seq. There must be such an event.
func After(state *fsm.State, seq uint64, audience Audience) []fsm.AddressedNotification {
	n := changeNotifier{outbox: &outbox{Config: Config{Audience: audience, Logger: slog.Default()}}, next: seq + 1}
	_, notifications, _ := n.buildBatch(state)
	return notifications
}
