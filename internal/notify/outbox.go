package notify

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// Notifier delivers a notification to its receiver. Deliver returns nil if the receiver accepted it. Its errors are visible to all readers
// of the state, so they must not contain addresses or secrets.
type Notifier interface {
	Deliver(ctx context.Context, n *fsm.Notification) error
}

// ErrRejected, wrapped in a Notifier's error, marks a permanent rejection of this notification. It is not retried.
var ErrRejected = errors.New("the receiver rejected the notification")

// ErrGone, wrapped in a Notifier's error, means that the receiver accepts no more notifications. Queued notifications are dropped. Each
// later one is tried once, so a receiver that returns gets new notifications.
var ErrGone = errors.New("the receiver is gone")

// RetryAfterError, wrapped in the error of a Notifier or a Source, carries the retry delay that the receiver or the provider requested.
type RetryAfterError struct {
	For time.Duration
	Err error
}

// Error returns the cause and the requested delay.
func (e *RetryAfterError) Error() string { return fmt.Sprintf("%v and asks to wait %s", e.Err, e.For) }

// Unwrap returns the cause.
func (e *RetryAfterError) Unwrap() error { return e.Err }

// Timing of deliveries. The first attempt is immediate. Retries use exponential backoff with jitter, so that a recovering receiver does not
// get all requests at once.
const (
	deliveryTimeout      = 15 * time.Second
	initialBackoff       = time.Second
	maxBackoff           = 5 * time.Minute
	maxRetryAfter        = time.Hour // upper limit of a delay that a receiver requests
	giveUpAfter          = 72 * time.Hour
	resultCommitInterval = time.Second
	maxResultsPerEntry   = 100 // delivery results per log entry
)

// outbox delivers the notifications that are queued in the state, during one term. Deliveries are sequential per receiver and concurrent
// across receivers. Results are committed once per second. If the leader fails before that, the next leader sends the notifications
// again with the same IDs.
type outbox struct {
	Config
	ctx     context.Context
	working sync.WaitGroup

	mu       sync.Mutex           // guards the next four fields
	busy     map[string]bool      // receivers that have a sender goroutine
	through  map[string]uint64    // by receiver: the highest sequence number that was delivered or dropped in this term
	results  []fsm.DeliveryResult // delivery results that are not committed yet
	outcomes map[string][]uint64  // by receiver: the revisions of the last outcomes of guards that it has accepted

	lastSent time.Time // when results were last committed; used only by the controller loop
}

// runPass starts senders and commits their delivery results. It returns when to run again.
func (o *outbox) runPass(now time.Time, state *fsm.State) time.Time {
	next := now.Add(proposal.IdleInterval)
	if o.Notifier == nil {
		return next
	}
	for _, r := range state.Receivers() {
		if o.claim(r) {
			o.working.Go(func() { o.send(r.Name) })
		}
	}
	return o.commit(now)
}

// commit proposes the pending delivery results, and returns when to call it again.
func (o *outbox) commit(now time.Time) time.Time {
	wait := resultCommitInterval - now.Sub(o.lastSent)
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case len(o.results) == 0:
		return now.Add(proposal.IdleInterval)
	case wait > 0 && wait <= resultCommitInterval:
		return now.Add(wait)
	}
	list := o.results[:min(len(o.results), maxResultsPerEntry)]
	rest := o.results[len(list):]
	// Release the lock during the proposal, so that senders can continue. Results that they add meanwhile are ordered after these.
	o.results = nil
	o.mu.Unlock()
	err := o.Propose(fsm.RecordDeliveries{Settled: list})
	o.mu.Lock()
	if err == nil && len(rest) > 0 { // results must not accumulate, or full queues would count delivered notifications as dropped
		o.results = slices.Concat(rest, o.results)
		return now
	}
	if err == nil {
		o.lastSent = now
		return now.Add(resultCommitInterval)
	}
	if !proposal.IsExpectedRejection(err) {
		o.Logger.Warn("webhook deliveries could not be recorded; trying again", "error", err)
	}
	o.results = slices.Concat(list, rest, o.results)
	return now.Add(proposal.RetryDelay)
}

// claim reports whether the receiver needs a new sender goroutine, and if so marks it as having one.
func (o *outbox) claim(r *fsm.Receiver) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	waiting := r.Waiting()
	if o.busy[r.Name] || len(waiting) == 0 || waiting[len(waiting)-1].Seq <= o.through[r.Name] {
		return false
	}
	o.busy[r.Name] = true
	return true
}

// next returns the oldest notification that is not settled in this term, and whether the state marks its receiver as failing.
func (o *outbox) next(state *fsm.State, to string) (n *fsm.Notification, failing bool) {
	r, ok := state.Receiver(to)
	if !ok {
		return nil, false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, n := range r.Waiting() {
		if n.Seq > o.through[to] {
			return n, r.Failing != ""
		}
	}
	return nil, false
}

// lastQueuedSeq returns the sequence number of the receiver's last queued notification, and at least seq.
func (o *outbox) lastQueuedSeq(to string, seq uint64) uint64 {
	if r, ok := o.Store.State().Receiver(to); ok && len(r.Waiting()) > 0 {
		seq = max(seq, r.Waiting()[len(r.Waiting())-1].Seq)
	}
	return seq
}

// send delivers notifications to one receiver until its queue is empty.
//
// A notification that is accepted, permanently rejected or expired is settled, and the next one follows immediately. After any other error
// the same notification is retried with exponential backoff.
func (o *outbox) send(to string) {
	defer o.Wake()
	defer o.release(to)
	pause, attempt := initialBackoff, fsm.Attempt{}
	// reported means that the failure was already recorded, so a long outage costs one log entry instead of one per attempt. A notification
	// target records every attempt, because its admins cannot read the leader's log.
	for reported := false; ; {
		state := o.Store.State()
		n, failing := o.next(state, to)
		if n == nil || o.ctx.Err() != nil {
			return
		}
		version := targetVersionOf(state, to)
		status, err := o.deliver(version.target, n)
		if o.ctx.Err() != nil {
			return
		}
		if m := o.Meters; m != nil && !isTestQueue(version.target, to) {
			m.Delivered(to, err != nil)
		}
		if now, _ := o.Store.State().TargetOfQueue(to); err != nil && now != version.target {
			pause = initialBackoff
			continue // the failure says nothing about the target's new URL or secret
		}
		x := o.resultOf(version.target, n, err)
		if version.target != nil {
			if attempt.Seq != n.Seq {
				attempt = fsm.Attempt{Seq: n.Seq}
			}
			attempt.Count, attempt.Status, attempt.At = attempt.Count+1, status, o.Now().UnixMilli()
			x.Attempt = attempt
		}
		if x.Through > 0 || version.target != nil || !reported && !failing {
			o.recordResult(x)
			reported = reported || x.Through == 0
		}
		if err == nil {
			pause, reported = initialBackoff, false
			o.rememberOutcome(n)
		}
		if x.Through > 0 {
			continue
		}
		o.Logger.Warn("a notification could not be delivered and will be sent again",
			"receiver", to, "notice", n.ID, "error", err)
		changed := o.awaitRetry(to, version, retryDelay(pause, err))
		if pause = min(2*pause, maxBackoff); changed {
			pause = initialBackoff
		}
	}
}

// resultOf returns the delivery result of an attempt. Its Through is 0 if the notification must be retried.
func (o *outbox) resultOf(target *fsm.NotificationTarget, n *fsm.Notification, err error) fsm.DeliveryResult {
	switch {
	case err == nil:
		return fsm.DeliveryResult{To: n.To, Through: n.Seq}
	case errors.Is(err, ErrRejected) || isTestQueue(target, n.To):
		return fsm.DeliveryResult{To: n.To, Through: n.Seq, GaveUp: true, Why: safetext.Clip(err.Error())}
	case errors.Is(err, ErrGone):
		return fsm.DeliveryResult{To: n.To, Through: o.lastQueuedSeq(n.To, n.Seq), GaveUp: true, Why: safetext.Clip(err.Error())}
	case o.Now().Sub(time.UnixMilli(n.At)) > giveUpAfter:
		return fsm.DeliveryResult{
			To:      n.To,
			Through: n.Seq,
			GaveUp:  true,
			Why:     safetext.Clip(fmt.Sprintf("tried for %s: %v", giveUpAfter, err)),
		}
	}
	return fsm.DeliveryResult{To: n.To, Why: safetext.Clip(err.Error())}
}

// retryDelay returns a jittered delay of at most pause, or the longer one that the receiver requested.
func retryDelay(pause time.Duration, err error) time.Duration {
	wait := pause/2 + rand.N(pause/2)
	if busy, ok := errors.AsType[*RetryAfterError](err); ok {
		wait = max(wait, min(busy.For, maxRetryAfter)+rand.N(initialBackoff))
	}
	return wait
}

// awaitRetry waits for the delay or the end of the term. It returns true, earlier, if the queue's target no longer has the version.
func (o *outbox) awaitRetry(to string, version targetVersion, delay time.Duration) bool {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	var poll <-chan time.Time // waiting for state changes instead would wake every failing sender at each write
	if version.target != nil {
		poll = time.Tick(resultCommitInterval)
	}
	for {
		select {
		case <-poll:
			if targetVersionOf(o.Store.State(), to) != version {
				return true
			}
		case <-timer.C:
			return targetVersionOf(o.Store.State(), to) != version
		case <-o.ctx.Done():
			return false
		}
	}
}

// recordResult queues a delivery result for the next commit. Consecutive successes of one receiver are merged, unless they have attempts.
func (o *outbox) recordResult(x fsm.DeliveryResult) {
	o.mu.Lock()
	o.through[x.To] = max(o.through[x.To], x.Through)
	if n := len(o.results) - 1; n >= 0 && o.results[n].To == x.To && o.results[n].Why == "" && x.Why == "" && x.Attempt.Seq == 0 {
		o.results[n] = x
	} else {
		o.results = append(o.results, x)
	}
	o.mu.Unlock()
	o.Wake()
}

func (o *outbox) release(to string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.busy[to] = false
}
