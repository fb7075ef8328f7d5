package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm/model"
)

// Raft rejects writes during a leadership transfer. A repeated transfer to a server that stores no entries can make that permanent
// (hashicorp/raft#696), so every transfer goes through transferTo, which checks the successor first.

const (
	successorTimeout    = time.Second // for the successor to store the leader's log; writes continue meanwhile
	failedTransferPause = 5 * time.Second
)

// transferState serializes transfers, and records the last one that Raft could not complete.
type transferState struct {
	running  chan struct{} // capacity 1; guards the other fields
	failedTo raft.ServerID
	failedAt time.Time
}

// transferLeadership transfers leadership to the best voter that passes checkSuccessor. Raft's own choice may be a server that is down.
func (t *termRunner) transferLeadership(ctx context.Context) error {
	tried := map[string]bool{}
	isCandidate := func(r peerReport) bool { return r.current() && !tried[r.state.ServerID] }
	if _, ok := t.pickSuccessor(isCandidate); !ok {
		t.node.PollServers() // a server may have started since the last poll
	}
	err := rejectTransfer("no other voter is healthy")
	for {
		to, ok := t.pickSuccessor(isCandidate)
		if !ok || tried[string(to.ID)] {
			return err
		}
		tried[string(to.ID)] = true
		err = t.transferTo(ctx, to)
		if failed, ok := errors.AsType[*model.Error](err); !ok || failed.Kind != model.KindInvalid {
			return err
		}
	}
}

// transferTo transfers leadership to another voter. After an error of KindInvalid, no write was held up.
func (t *termRunner) transferTo(ctx context.Context, to raft.Server) error {
	select {
	case t.transfer.running <- struct{}{}:
		defer func() { <-t.transfer.running }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := t.checkSuccessor(ctx, to.ID); err != nil {
		return err
	}
	if err := t.node.await(ctx, t.node.raft().LeadershipTransferToServer(to.ID, to.Address)); err != nil {
		t.transfer.failedTo, t.transfer.failedAt = to.ID, time.Now()
		return &model.Error{Kind: model.KindNotLeader, Op: verbTransfer, Err: err,
			Detail: "the leadership transfer to " + t.node.membership.nameOrID(string(to.ID)) +
				" failed: check it with `hoist cluster status`"}
	}
	return nil
}

// checkSuccessor returns an error unless a server responds now, and stores this leader's log in time.
func (t *termRunner) checkSuccessor(ctx context.Context, id raft.ServerID) error {
	name := t.node.membership.nameOrID(string(id))
	if t.transfer.failedTo == id && time.Since(t.transfer.failedAt) < failedTransferPause {
		return rejectTransfer(fmt.Sprintf("a transfer to %s has failed in the last %s", name, failedTransferPause))
	}
	began, last := time.Now(), t.node.raft().LastIndex()
	state, polled := t.node.peers.poll(string(id))
	switch {
	case !t.node.peers.reports.get(string(id)).refusedAt.IsZero(), t.node.links.majorityCannotDial(string(id)):
		return rejectTransfer(name + " cannot be reached")
	case state.AppendsFail:
		return rejectTransfer(name + " cannot store writes")
	}
	for t.node.raft().State() == raft.Leader {
		stored, sentAt := t.node.transport.Acknowledged(id)
		responds := polled || sentAt.After(began) // after a partition, Raft's connection can recover before that of the polls
		switch {
		case responds && stored >= last:
			return nil
		case time.Since(began) < max(successorTimeout, t.node.timings.maxSilence()):
		case responds:
			return rejectTransfer(name + " lags behind the leader")
		default:
			return rejectTransfer(name + " does not respond")
		}
		select {
		case <-time.After(2 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return &model.Error{Kind: model.KindNotLeader, Op: verbTransfer, Detail: "this server is no longer the leader: try again"}
}

func rejectTransfer(cause string) error {
	return &model.Error{Kind: model.KindInvalid, Op: verbTransfer,
		Detail: cause + ", so leadership was not transferred: check the servers with `hoist cluster status`"}
}

// pickSuccessor returns the best of the eligible voters that are healthy, can append and can be dialed. It prefers a voter whose disk is
// not full, and then the longest log.
func (t *termRunner) pickSuccessor(eligible func(peerReport) bool) (best raft.Server, ok bool) {
	var chosen peerState
	for _, s := range t.node.servers() {
		id := string(s.ID)
		r := t.node.peers.reports.get(id)
		if s.Suffrage != raft.Voter || id == t.node.id() || !r.healthy(time.Now()) || r.state.AppendsFail || !eligible(r) ||
			t.node.links.majorityCannotDial(id) {
			continue
		}
		if !ok || chosen.DiskFull && !r.state.DiskFull || chosen.DiskFull == r.state.DiskFull && r.state.Last > chosen.Last {
			best, chosen, ok = s, r.state, true
		}
	}
	return best, ok
}

// handOver transfers leadership before shutdown, if there is another voter.
func (t *termRunner) handOver() {
	if t.node.raft().State() != raft.Leader || t.node.membership.countVoters() < 2 {
		return
	}
	if err := t.transferLeadership(t.node.ctx); err != nil {
		t.node.log.Warn("cannot transfer leadership before shutdown; the other servers will elect a leader", "error", err)
	}
}
