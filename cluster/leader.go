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
	"github.com/hoistflags/hoist/fsm/model"
)

// leadership is the state of one term in which this node leads. It begins when the term's first entry, LeaderEstablished, is applied
// locally. The state then includes everything that earlier leaders committed. No write is accepted before that.
//
//	Raft wins the election      peers already forward writes here, and must retry them
//	LeaderEstablished applied   Node.leadership is set; writes and linearizable reads begin
//	Raft loses leadership       Node.leadership is nil; in-flight writes are retried on the next leader
type leadership struct {
	term       uint64
	onlyVoter  atomic.Bool // this is the only voter, so its data is always current
	firstTerm  bool        // this is the cluster's first term
	clock      *clock
	clockLag   clockLag  // owned by runPeriodicTasks
	checked    uint64    // index of the last checksum proposed; owned by runPeriodicTasks
	announced  int       // pending state version that was last logged; owned by runPeriodicTasks
	divergedAt time.Time // when a member first reported a different epoch, or zero; owned by runPeriodicTasks
}

// termRunner performs the leader's duties in each term that this node wins.
type termRunner struct {
	node      *Node
	announcer announcer
	transfer  transferState
}

// systemActor is the actor of entries that the cluster proposes for itself.
var systemActor = model.Actor{Kind: "system", ID: "cluster"}

// followLeadership runs one leader loop for each term won. Raft blocks while sending on notify, so this goroutine waits only for its own
// loop to stop. Two consecutive true values mean that leadership was lost and regained.
func (t *termRunner) followLeadership(notify <-chan bool) {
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

// startTerm starts the leader loop and returns a function that stops it and waits for it to exit.
func (t *termRunner) startTerm() (stop func()) {
	ctx, cancel := context.WithCancel(t.node.ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		t.leadTerm(ctx)
	}()
	return func() { cancel(); <-done }
}

// maxBlockedAttempts is how often a term's first entry is tried, one second apart, while an unfinished transfer blocks it.
const maxBlockedAttempts = 3

// leadTerm establishes the term, then leads until ctx is done. If the first entry cannot be committed, it transfers leadership, because
// another server may be better connected. If an unfinished transfer of an earlier term blocks the entry, it restarts Raft.
func (t *termRunner) leadTerm(ctx context.Context) {
	for failures := 1; ctx.Err() == nil; failures++ {
		began := time.Now()
		l, err := t.establish(ctx)
		if err == nil {
			t.node.freshness.prove(began) // everything committed by that time is now applied
			l.onlyVoter.Store(t.node.membership.countVoters() == 1)
			t.node.log.Info("this server leads the cluster", "term", l.term)
			t.node.leadership.Store(l)
			t.node.changed.raise()
			t.runTerm(ctx, l)
			t.endTerm()
			t.node.changed.raise()
			return
		}
		if ctx.Err() != nil {
			return
		}
		t.node.log.Warn("this server was elected, but cannot begin its term", "error", err, "failures", failures)
		pause := 5 * time.Second
		switch {
		case !errors.Is(err, raft.ErrLeadershipTransferInProgress): // a restart would not help, as with a full disk
			if err := t.transferLeadership(ctx); err != nil && ctx.Err() == nil {
				t.node.log.Warn("cannot transfer leadership", "error", err)
			}
		case failures < maxBlockedAttempts:
			pause = time.Second
		default:
			t.node.log.Warn("an unfinished leadership transfer blocks all writes; raft is restarted")
			t.node.runner.restartOrFail()
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// endTerm makes this node stop acting as the leader, regardless of Raft's state.
func (t *termRunner) endTerm() {
	if l := t.node.leadership.Swap(nil); l != nil && l.onlyVoter.Load() {
		t.node.freshness.prove(time.Now())
	}
}

// establish commits the term's first entry and waits until it is applied locally. Raft's Barrier is not usable here: barrier entries never
// reach the state machine, so a reader waiting for that index would block forever.
func (t *termRunner) establish(ctx context.Context) (*leadership, error) {
	term := t.node.raft().CurrentTerm()
	state := t.node.cfg.Store.State()
	command := fsm.LeaderEstablished{
		Term:          term,
		ServerID:      t.node.id(),
		OldestVersion: fsm.OldestStateVersion,
		NewestVersion: fsm.StateVersion,
	}
	// The first leader of a new cluster chooses its id and epoch.
	if state.ClusterID() == "" {
		command.ClusterID, command.Epoch = uuid.NewString(), uuid.NewString()
	}
	l := &leadership{term: term, firstTerm: command.ClusterID != ""}
	l.clock, l.clockLag.isConfirmed = t.startClock(ctx, state.Now())
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := t.node.proposeSystem(ctx, command, l.clock.now()); err != nil {
		return nil, err
	}
	if got := t.node.cfg.Store.State().EstablishedTerm(); got != term {
		return nil, fmt.Errorf("term %d is established, not %d", got, term)
	}
	l.clock.advanceTo(t.node.cfg.Store.State().Now()) // entries of earlier leaders have just been applied
	if err := t.activateLiveVersion(ctx, l); err != nil {
		return nil, err
	}
	if err := t.raiseVersion(ctx, l); err != nil { // a new cluster uses the newest version from its first write on
		return nil, err
	}
	return l, t.node.progress.syncIdentity()
}

// proposeSystem commits a command as the system actor and waits until it is applied.
func (n *Node) proposeSystem(ctx context.Context, c fsm.Command, at int64) error {
	encoded, err := fsm.EncodeCommand(c)
	if err != nil {
		return err
	}
	p := fsm.Proposal{Actor: systemActor, At: at, Command: encoded}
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

// await waits for a Raft future or for ctx, which futures do not support. A future whose caller gave up is counted in the abandoned gauge
// until it completes.
func (n *Node) await(ctx context.Context, f raft.Future) error {
	n.runner.instance.Load().failOnShutdown(f)
	// The future and the context may finish at the same time. The first to change state decides whether the future counts as abandoned, so
	// the gauge cannot leak.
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

// runTerm runs the leader's background work until the term ends.
func (t *termRunner) runTerm(ctx context.Context, l *leadership) {
	var announcing sync.WaitGroup
	if t.node.network != nil {
		announcing.Add(1)
		go func() {
			defer announcing.Done()
			t.announce(ctx, l)
		}()
	}
	t.runPeriodicTasks(ctx, l)
	announcing.Wait()
}

// runPeriodicTasks updates the clock, the membership and the state version once a second, and proposes a checksum once a minute.
func (t *termRunner) runPeriodicTasks(ctx context.Context, l *leadership) {
	members := time.NewTicker(time.Second)
	defer members.Stop()
	checksums := time.NewTicker(time.Minute)
	defer checksums.Stop()
	for {
		var err error
		select {
		case <-members.C:
			t.followMajorityTime(l)
			if err = t.node.membership.updateMembers(ctx, l); err == nil {
				err = t.raiseVersion(ctx, l)
			}
		case <-checksums.C:
			err = t.proposeChecksum(ctx, l)
		case <-ctx.Done():
			return
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			t.node.log.Warn("a periodic task of the leader failed; retrying", "error", err)
		}
	}
}

// Leading returns the term in which this node leads. ok is false on other nodes, and until the entries of earlier leaders are applied
// locally. A command that carries the term is rejected in any other term.
func (n *Node) Leading() (term uint64, ok bool) {
	if l := n.leadership.Load(); l != nil {
		return l.term, true
	}
	return 0, false
}

// Changed returns a channel that is closed when this node's leadership or the known leader changes, or Now jumps forward. To avoid missing
// a change, get the channel before calling Leading.
func (n *Node) Changed() <-chan struct{} { return n.changed.wait() }

// Now returns the clock with which the leader timestamps entries. On other nodes it returns the time that the state has reached.
func (n *Node) Now() time.Time {
	if l := n.leadership.Load(); l != nil {
		return time.UnixMilli(l.clock.now())
	}
	return time.UnixMilli(n.cfg.Store.State().Now())
}
