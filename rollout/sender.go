package rollout

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// Messenger brings a notice to its receiver. It returns nil when the receiver has taken it. Errors may be shown to
// everybody who reads the state, so they hold no address and no secret.
type Messenger interface {
	Deliver(ctx context.Context, n *fsm.Notice) error
}

// ErrRefused in the error of a Messenger says that the receiver will never take this notice, however often it is sent.
var ErrRefused = errors.New("the receiver refuses it")

// ErrGone in the error of a Messenger says that the receiver wants no notices any more. Those that wait are dropped; each later
// one is tried once, so that a receiver that comes back hears what is new.
var ErrGone = errors.New("the receiver is gone")

// Busy in the error of a Messenger says how long the receiver wants to be left alone.
type Busy struct {
	For time.Duration
	Err error
}

// Error says why, and until when.
func (b *Busy) Error() string { return fmt.Sprintf("%v and asks to wait %s", b.Err, b.For) }

// Unwrap gives the cause.
func (b *Busy) Unwrap() error { return b.Err }

// Pace of the outbox: the first try is at once, then pauses double up to the longest, each shortened at random so that
// receivers which come back are not met by everything at the same moment.
const (
	deliverFor   = 15 * time.Second
	firstPause   = time.Second
	longestPause = 5 * time.Minute
	longestBusy  = time.Hour // a receiver that asks for more is tried after it
	giveUpAfter  = 72 * time.Hour
	settledEvery = time.Second
	mostSettled  = 100 // in one entry
)

// outbox delivers, in one term, what waits in the state: to each receiver in order, to all of them side by side. What
// was delivered is said in the log at most once a second; whatever is lost by then another leader sends again, with the
// same ID.
type outbox struct {
	ctx        context.Context
	controller *Controller
	term       uint64
	arrived    chan struct{} // wakes the term's loop
	working    sync.WaitGroup

	mu      sync.Mutex        // guards the three below
	busy    map[string]bool   // receivers with a sender
	through map[string]uint64 // what this term has done with, per receiver
	settled []fsm.Settled     // not in the log yet

	lastSent time.Time // when settled was last recorded; only the pass uses it
}

func newOutbox(ctx context.Context, p *Controller, term uint64, arrived chan struct{}) *outbox {
	return &outbox{ctx: ctx, controller: p, term: term, arrived: arrived, busy: map[string]bool{}, through: map[string]uint64{}}
}

// pass starts senders and records in the log what became of their notices. It returns when there is something to say again.
func (o *outbox) pass(now time.Time, state *fsm.State) time.Time {
	next := now.Add(idle)
	if o.controller.Messenger == nil {
		return next
	}
	for _, r := range state.Receivers() {
		if o.claim(r) {
			o.working.Go(func() { o.send(r.Name) })
		}
	}
	return o.commit(now)
}

// commit records in the log what became of the notices that were sent.
func (o *outbox) commit(now time.Time) time.Time {
	wait := settledEvery - now.Sub(o.lastSent)
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case len(o.settled) == 0:
		return now.Add(idle)
	case wait > 0 && wait <= settledEvery:
		return now.Add(wait)
	}
	list := o.settled[:min(len(o.settled), mostSettled)]
	rest := o.settled[len(list):]
	// The lock is free while the entry is on its way, so that senders can go on. What they add meanwhile comes behind.
	o.settled = nil
	o.mu.Unlock()
	err := o.controller.propose(o.ctx, o.term, nil, fsm.SettleNotices{Settled: list})
	o.mu.Lock()
	if err == nil {
		o.settled, o.lastSent = slices.Concat(rest, o.settled), now
		return now.Add(settledEvery)
	}
	if !expectedRefusal(err) {
		o.controller.Logger.Warn("webhook deliveries could not be recorded; trying again", "error", err)
	}
	o.settled = slices.Concat(list, rest, o.settled)
	return now.Add(retryAfter)
}

// claim tells whether the receiver needs a sender, and notes that it has one.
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

// next is the oldest notice that this term has not done with, and whether the log says that its receiver fails.
func (o *outbox) next(to string) (n *fsm.Notice, failing bool) {
	r, ok := o.controller.Store.State().Receiver(to)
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

// newest is the last notice that waits for a receiver, and at least seq.
func (o *outbox) newest(to string, seq uint64) uint64 {
	if r, ok := o.controller.Store.State().Receiver(to); ok && len(r.Waiting()) > 0 {
		seq = max(seq, r.Waiting()[len(r.Waiting())-1].Seq)
	}
	return seq
}

// send delivers to one receiver until nothing waits.
//
// A notice that was taken, refused for good or tried for too long is settled, and the next one follows at once. After any
// other error the same notice is sent again, after a pause that doubles each time.
func (o *outbox) send(to string) {
	defer o.wake()
	defer o.release(to)
	pause := firstPause
	// told: the log knows already that this receiver fails. One that is down for hours costs one entry, not one for each try.
	for told := false; ; {
		n, failing := o.next(to)
		if n == nil || o.ctx.Err() != nil {
			return
		}
		ctx, cancel := context.WithTimeout(o.ctx, deliverFor)
		err := o.controller.Messenger.Deliver(ctx, n)
		cancel()
		if m := o.controller.Meters; m != nil && o.ctx.Err() == nil {
			m.Delivered(to, err != nil)
		}
		switch age := o.controller.Cluster.Now().Sub(time.UnixMilli(n.At)); {
		case o.ctx.Err() != nil:
			return
		case err == nil:
			o.settle(fsm.Settled{To: to, Through: n.Seq})
			pause, told = firstPause, false
			continue
		case errors.Is(err, ErrGone):
			o.settle(fsm.Settled{To: to, Through: o.newest(to, n.Seq), GaveUp: true, Why: clip(err.Error())})
			continue
		case errors.Is(err, ErrRefused):
			o.settle(fsm.Settled{To: to, Through: n.Seq, GaveUp: true, Why: clip(err.Error())})
			continue
		case age > giveUpAfter:
			o.settle(fsm.Settled{To: to, Through: n.Seq, GaveUp: true, Why: clip(fmt.Sprintf("tried for %s: %v", giveUpAfter, err))})
			continue
		case !told && !failing:
			o.settle(fsm.Settled{To: to, Why: clip(err.Error())})
			told = true
		}
		o.controller.Logger.Warn("a notice could not be delivered and will be sent again", "receiver", to, "notice", n.ID, "error", err)
		wait := pause/2 + rand.N(pause/2)
		if busy := (*Busy)(nil); errors.As(err, &busy) {
			wait = max(wait, min(busy.For, longestBusy)+rand.N(firstPause))
		}
		select {
		case <-time.After(wait):
		case <-o.ctx.Done():
			return
		}
		pause = min(2*pause, longestPause)
	}
}

// settle keeps what became of notices until it is in the log. Deliveries that follow each other are one line.
func (o *outbox) settle(x fsm.Settled) {
	o.mu.Lock()
	o.through[x.To] = max(o.through[x.To], x.Through)
	if n := len(o.settled) - 1; n >= 0 && o.settled[n].To == x.To && o.settled[n].Why == "" && x.Why == "" {
		o.settled[n] = x
	} else {
		o.settled = append(o.settled, x)
	}
	o.mu.Unlock()
	o.wake()
}

func (o *outbox) release(to string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.busy[to] = false
}

func (o *outbox) wake() {
	select {
	case o.arrived <- struct{}{}:
	default:
	}
}
