package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm"
)

// leadership is one term of this node as a leader. It begins when the term's first entry, LeaderEstablished, is applied here: the
// local state then holds everything that earlier leaders committed. No write is accepted before that.
//
// A term, step by step:
//
//	raft was elected    other servers already send their writes here, and have to repeat them
//	LeaderEstablished   is committed and applied: Node.lead is set, writes and reads begin
//	raft lost the term  Node.lead is nil again; writes in flight are repeated at the next leader
type leadership struct {
	term      uint64
	alone     atomic.Bool // this is the only voter, so its data is always current
	founding  bool        // it is the first term of the cluster
	clock     clock
	checked   uint64    // index of the last checksum proposed; owned by periodicTasks
	announced int       // state version whose waiting was logged; owned by periodicTasks
	diverged  time.Time // since when a member shows another epoch; zero: none does; owned by periodicTasks
}

// terms runs this node's terms as a leader.
type terms struct {
	node      *Node
	announcer announcer
}

// system is the actor of entries that the cluster proposes for itself.
var system = fsm.Actor{Kind: "system", ID: "cluster"}

// followLeadership runs one leader loop for each term won. Raft blocks while it writes to notify, so this goroutine waits for
// nothing but the end of its own loop. Two times true mean: lost and won again.
func (t *terms) followLeadership(notify <-chan bool) {
	stop := func() {}
	for {
		select {
		case won := <-notify:
			stop()
			stop = func() {}
			if won {
				stop = t.startTerm()
			}
			t.node.changed.raise()
		case <-t.node.ctx.Done():
			stop()
			return
		}
	}
}

// startTerm starts the leader loop and returns a function that ends it and waits for its end.
func (t *terms) startTerm() (stop func()) {
	ctx, cancel := context.WithCancel(t.node.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		t.leadTerm(ctx)
	}()
	return func() { cancel(); <-done }
}

// leadTerm establishes the term, then leads until ctx ends. If the first entry cannot be committed, another server may be better
// connected, so leadership is handed over. After three failures this server only tries again.
func (t *terms) leadTerm(ctx context.Context) {
	for failures := 1; ctx.Err() == nil; failures++ {
		began := time.Now()
		l, err := t.establish(ctx)
		if err == nil {
			t.node.fresh.prove(began) // everything committed by then is applied now
			l.alone.Store(t.node.membership.voters() == 1)
			t.node.log.Info("this server leads the cluster", "term", l.term)
			t.node.lead.Store(l)
			t.node.changed.raise()
			t.inTerm(ctx, l)
			t.endTerm()
			t.node.changed.raise()
			return
		}
		if ctx.Err() != nil {
			return
		}
		t.node.log.Warn("this server was elected, but its first log entry was not committed", "error", err, "failures", failures)
		if failures <= 3 {
			if err := t.transferLeadership().Error(); err != nil {
				t.node.log.Warn("leadership could not be handed over", "error", err)
			}
		}
		select {
		case <-time.After(5 * time.Second):
		case <-ctx.Done():
		}
	}
}

// endTerm makes this node stop acting as a leader, whatever raft still believes.
func (t *terms) endTerm() {
	if l := t.node.lead.Swap(nil); l != nil && l.alone.Load() {
		t.node.fresh.prove(time.Now())
	}
}

// transferLeadership hands leadership to the voter with the longest log among those that answer. Raft's own choice may be one
// that is down.
func (t *terms) transferLeadership() raft.Future {
	if to, ok := t.node.space.successor(); ok {
		return t.node.raft().LeadershipTransferToServer(to.ID, to.Address)
	}
	return t.node.raft().LeadershipTransfer()
}

// establish commits the first entry of the term and waits until it is applied here. Raft's own barrier would not do: its entries
// never reach the state machine, so a reader that waits for their index would wait for ever.
func (t *terms) establish(ctx context.Context) (*leadership, error) {
	term := t.node.raft().CurrentTerm()
	state := t.node.cfg.Store.State()
	command := fsm.LeaderEstablished{Term: term, ServerID: t.node.id(), LawLow: fsm.OldestStateVersion, LawHigh: fsm.StateVersion}
	// The first leader of a new cluster chooses its id and epoch.
	if state.ClusterID() == "" {
		command.ClusterID, command.Epoch = uuid.NewString(), uuid.NewString()
	}
	correction := t.node.peers.clockCorrection()
	provisional := newClock(t.node.cfg.Hooks.Wall(), correction, state.Now())
	if err := t.node.proposeOwn(ctx, command, provisional.now()); err != nil {
		return nil, err
	}
	if got := t.node.cfg.Store.State().EstablishedTerm(); got != term {
		return nil, fmt.Errorf("term %d is established, not %d", got, term)
	}
	// Entries of earlier leaders were applied just now, and may have moved the time of the state beyond the provisional clock.
	l := &leadership{term: term, founding: command.ClusterID != ""}
	l.clock = newClock(t.node.cfg.Hooks.Wall(), correction, t.node.cfg.Store.State().Now())
	if l.founding && len(t.node.peers.upgrade().Lacking) > 0 {
		t.node.Look() // the election can be over before the others were first asked which versions they know
	}
	if err := t.raiseVersion(ctx, l); err != nil { // a new cluster uses the newest version from its first write on
		return nil, err
	}
	return l, t.node.progress.learnNow()
}

// proposeOwn commits a command of the cluster itself and waits until it is applied.
func (n *Node) proposeOwn(ctx context.Context, c fsm.Command, at int64) error {
	encoded, err := fsm.EncodeCommand(c)
	if err != nil {
		return err
	}
	p := fsm.Proposal{Actor: system, At: at, Command: encoded}
	future := n.raft().Apply(p.Encode(), enqueueTimeout)
	if err := n.await(ctx, future); err != nil {
		return fmt.Errorf("%s: %w", c.Verb(), err)
	}
	outcome, ok := future.Response().(fsm.Outcome)
	if !ok {
		return fmt.Errorf("%s: no outcome", c.Verb())
	}
	return outcome.Err
}

// await waits for a future of raft or for the context, which raft's futures do not know. A future whose caller left is counted
// until it ends.
func (n *Node) await(ctx context.Context, f raft.Future) error {
	n.runner.engine.Load().endsWith(f)
	// The future and the context may end at the same moment. Whoever changes the state first decides whether the future counts as
	// abandoned, so the gauge never keeps one too many.
	const waiting, finished, left = 0, 1, 2
	var state atomic.Int32
	done := make(chan error, 1)
	go func() {
		done <- f.Error()
		if !state.CompareAndSwap(waiting, finished) {
			n.metrics.abandoned.Dec()
		}
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		n.metrics.abandoned.Inc()
		if !state.CompareAndSwap(waiting, left) {
			n.metrics.abandoned.Dec()
			return <-done
		}
		return ctx.Err()
	}
}

// inTerm runs everything that a leader does, until the term is over.
func (t *terms) inTerm(ctx context.Context, l *leadership) {
	var announcing sync.WaitGroup
	if t.node.network != nil {
		announcing.Add(1)
		go func() {
			defer announcing.Done()
			t.announce(ctx, l)
		}()
	}
	t.periodicTasks(ctx, l)
	announcing.Wait()
}

// periodicTasks is what a leader does besides answering: once a second it updates the members, once a minute it proposes a
// checksum.
func (t *terms) periodicTasks(ctx context.Context, l *leadership) {
	members := time.NewTicker(time.Second)
	defer members.Stop()
	checksums := time.NewTicker(time.Minute)
	defer checksums.Stop()
	for {
		var err error
		select {
		case <-members.C:
			if err = t.node.membership.updateMembers(ctx, l); err == nil {
				err = t.raiseVersion(ctx, l)
			}
		case <-checksums.C:
			err = t.proposeChecksum(ctx, l)
		case <-ctx.Done():
			return
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			t.node.log.Warn("a periodic task of the leader failed; it is tried again", "error", err)
		}
	}
}

// Leading returns the term in which this node leads. It is false while another node leads, and while entries of earlier leaders
// are not applied here yet. A command that carries the term is refused in any other.
func (n *Node) Leading() (term uint64, ok bool) {
	if l := n.lead.Load(); l != nil {
		return l.term, true
	}
	return 0, false
}

// Changed returns a channel that closes when this node's leadership, or the leader it knows, changes. Take the channel first,
// then ask Leading: so no change is missed.
func (n *Node) Changed() <-chan struct{} { return n.changed.wait() }

// Now is the leader's time, with which it stamps the entries of its term. On other nodes it is the time that the state has
// reached.
func (n *Node) Now() time.Time {
	if l := n.lead.Load(); l != nil {
		return time.UnixMilli(l.clock.now())
	}
	return time.UnixMilli(n.cfg.Store.State().Now())
}

// handOver gives leadership to another voter, if there is one.
func (t *terms) handOver() {
	if t.node.raft().State() != raft.Leader || t.node.membership.voters() < 2 {
		return
	}
	if err := t.transferLeadership().Error(); err != nil {
		t.node.log.Warn("leadership could not be handed over before the stop; the other servers elect a leader", "error", err)
	}
}
