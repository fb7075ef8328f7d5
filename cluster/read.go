package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm/model"
)

// readBatch batches linearizable reads: all reads that arrive during a confirmation round share the next round. They cannot join the
// running round, which may have started before a write that they must observe.
//
//	read 1            starts round 1
//	reads 2, 3 and 4  arrive during round 1 and share round 2
type readBatch struct {
	node    *Node
	mu      sync.Mutex
	running bool
	next    *readRound
}

// readRound is one leadership confirmation, shared by all reads that wait for it.
type readRound struct {
	done  chan struct{} // closed when the fields below are set
	index uint64
	epoch string // epoch of the leader's state; empty if unknown
	err   error
}

// join returns the round that this read can use, and whether the caller has to start the goroutine that runs rounds.
func (b *readBatch) join() (round *readRound, run bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = &readRound{done: make(chan struct{})}
	}
	run, b.running = !b.running, true
	return b.next, run
}

// takeNext dequeues the next round, or returns nil if no read is waiting.
func (b *readBatch) takeNext() *readRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	round := b.next
	b.next, b.running = nil, round != nil
	return round
}

// readRoundTimeout limits one confirmation round.
const readRoundTimeout = 2 * time.Second

// ReadIndex blocks until the local state includes everything that was committed before the call, which makes a subsequent read of the Store
// linearizable. It returns the index that it waited for. It fails with NO_QUORUM if no leader confirms an index, with NOT_LEADER if ctx
// ends during a slow election or the leader cannot be dialed, and with BEHIND if the index is not applied before ctx ends.
func (n *Node) ReadIndex(ctx context.Context) (uint64, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultDeadline)
		defer cancel()
	}
	index, err := n.reads.readIndexWithRetry(ctx)
	if err != nil {
		return 0, err
	}
	if err := n.awaitApplied(ctx, index); err != nil {
		return 0, &model.Error{Kind: model.KindBehind, Op: "read index", Revision: n.cfg.Store.State().Index(),
			Detail: "this server did not catch up before the deadline: try another server, or retry in a moment", Err: err}
	}
	return index, nil
}

// fullDiskWait limits how long a node with a full disk waits for an entry, which it may be unable to append.
const fullDiskWait = 2 * time.Second

// awaitApplied returns when the local state has reached index.
func (n *Node) awaitApplied(ctx context.Context, index uint64) error {
	if n.diskMonitor.full.Load() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, fullDiskWait)
		defer cancel()
	}
	return n.cfg.Store.Wait(ctx, index)
}

// readIndexWithRetry retries until an index is confirmed or there has been no leader for too long.
func (b *readBatch) readIndexWithRetry(ctx context.Context) (uint64, error) {
	start := time.Now()
	for {
		changed := b.node.changed.wait()
		if err := b.node.ForwardError(); err != nil {
			return 0, err
		}
		round, err := b.joinRound(ctx)
		if err == nil {
			return round.index, nil
		}
		const unaffected = "; local reads and evaluations keep working" // the CLI's hint has that too
		if ctx.Err() != nil && time.Since(start) > cutOffWait+leaderContactTimeout && b.node.electionPending() {
			return 0, &model.Error{Kind: model.KindNotLeader, Op: "read index", Err: err,
				Detail: "the servers are electing a leader: retry in a moment" + unaffected, Boilerplate: []string{unaffected}}
		}
		if ctx.Err() != nil || b.node.closing.Load() || b.node.leaderWaitOver(start, start) {
			return 0, &model.Error{Kind: model.KindNoQuorum, Op: "read index", Err: err,
				Detail:      "server " + b.node.cfg.NodeName + " sees no leader that could confirm that its state is current" + unaffected,
				Boilerplate: []string{unaffected}}
		}
		select {
		case <-changed:
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
}

// joinRound waits for a confirmation that starts after the call.
func (b *readBatch) joinRound(ctx context.Context) (*readRound, error) {
	round, run := b.join()
	if run {
		if !b.node.spawn(b.runRounds) {
			return nil, peer.ErrClosing
		}
	}
	select {
	case <-round.done:
		return round, round.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// runRounds runs confirmation rounds until no read is waiting.
func (b *readBatch) runRounds() {
	for round := b.takeNext(); round != nil; round = b.takeNext() {
		ctx, cancel := context.WithTimeout(b.node.ctx, readRoundTimeout)
		round.index, round.epoch, round.err = b.confirm(ctx)
		cancel()
		close(round.done)
	}
}

var errNoLeader = errors.New("no leader is known")

// confirm returns a read index, from this node if it leads and otherwise from the leader.
func (b *readBatch) confirm(ctx context.Context) (index uint64, epoch string, err error) {
	if l := b.node.leadership.Load(); l != nil {
		index, err = b.confirmLocally(ctx, l)
		return index, b.node.cfg.Store.State().Epoch(), err
	}
	id := b.node.reachableLeader()
	if id == "" || id == b.node.id() {
		return 0, "", errNoLeader
	}
	return b.node.peers.requestReadIndex(ctx, id)
}

// confirmLocally returns this leader's commit index after verifying that it has not been deposed. The term must be established; before
// that, this node may not know everything that earlier leaders committed.
func (b *readBatch) confirmLocally(ctx context.Context, l *leadership) (uint64, error) {
	if b.node.raft().CurrentTerm() != l.term {
		return 0, errNoLeader
	}
	// Read the index first. If a quorum still follows this leader afterwards, no other leader had committed more at that time.
	index, requested := b.node.raft().CommitIndex(), time.Now()
	if err := b.verifyQuorum(ctx, requested); err != nil {
		return 0, err
	}
	if b.node.raft().CurrentTerm() != l.term {
		return 0, errNoLeader
	}
	return index, nil
}

// verifyPause is the delay between attempts to verify leadership. It avoids a busy loop when only non-voters respond, in which case
// VerifyLeader succeeds immediately.
const verifyPause = 5 * time.Millisecond

// verifyQuorum waits until a quorum of voters has acknowledged a message sent after asked. Raft's VerifyLeader is not sufficient, because
// it also counts responses to earlier messages and responses from non-voters.
func (b *readBatch) verifyQuorum(ctx context.Context, requested time.Time) error {
	for {
		if err := b.node.await(ctx, b.node.raft().VerifyLeader()); err != nil {
			return err
		}
		if !b.node.transport.FollowedSince(b.node.id(), b.node.servers()).Before(requested) {
			return nil
		}
		select {
		case <-time.After(verifyPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
