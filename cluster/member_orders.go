package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm"
)

// order is a change of the cluster for which an operator asked the leader.
type order struct {
	Verb  string        `json:"verb"`            // remove, transfer, finalize
	ID    string        `json:"id,omitempty"`    // of the server, or its name; empty with transfer: the leader chooses
	Force bool          `json:"force,omitempty"` // remove even if the remaining voters have no quorum
	Time  time.Duration `json:"time"`            // what is left of the caller's time; 0: the order was given on the leader itself
}

const (
	verbRemove   = "remove"
	verbTransfer = "transfer"
	verbFinalize = "finalize"
)

// Remove takes a server (its id or name) out of the cluster for good. Any node can be asked. It is refused when the remaining
// voters would have no quorum, unless force is set.
func (n *Node) Remove(ctx context.Context, id string, force bool) error {
	return n.membership.toLeader(ctx, order{Verb: verbRemove, ID: id, Force: force})
}

// Transfer hands leadership to a server (its id or name). An empty name means the one with the longest log.
func (n *Node) Transfer(ctx context.Context, to string) error {
	return n.membership.toLeader(ctx, order{Verb: verbTransfer, ID: to})
}

// toLeader carries an order out here, or sends it to the leader.
func (ms *membership) toLeader(ctx context.Context, o order) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, orderTime)
		defer cancel()
	}
	_, leader := ms.node.raft().LeaderWithID()
	if ms.node.network == nil || string(leader) == ms.node.id() {
		return ms.carryOut(ctx, o)
	}
	if leader == "" {
		return &fsm.Error{Kind: fsm.KindNoQuorum, Op: o.Verb, Detail: "there is no leader, so the members cannot be changed: try again when a majority of the voters is running"}
	}
	deadline, _ := ctx.Deadline()
	o.Time = time.Until(deadline)
	body, err := json.Marshal(o)
	if err != nil {
		return err
	}
	reply, err := ms.node.network.Ask(ctx, string(leader), ms.node.peers.addressOf(string(leader)), kindOrder, body)
	if errors.Is(err, peer.ErrNotSent) {
		return &fsm.Error{Kind: fsm.KindNotLeader, Op: o.Verb, Detail: "the leader could not be reached: try again", Err: err}
	}
	if err != nil {
		return &fsm.Error{Kind: fsm.KindUnknownOutcome, Op: o.Verb, Detail: "the leader did not answer, so the change may have happened: check `hoist cluster members` before trying again", Err: err}
	}
	var p packedError
	if err := json.Unmarshal(reply, &p); err != nil {
		return peer.ErrMalformed
	}
	return p.unpack()
}

// carryOut carries an order out on the leader.
func (ms *membership) carryOut(ctx context.Context, o order) error {
	if o.Time > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Time)
		defer cancel()
	}
	l := ms.node.lead.Load()
	if l == nil {
		return &fsm.Error{Kind: fsm.KindNotLeader, Op: o.Verb, Detail: "this server is no longer the leader: try again"}
	}
	var server raft.Server
	if o.ID != "" {
		var err error
		if server, err = ms.findServer(o.ID, o.Verb == verbTransfer); err != nil {
			return err
		}
	}
	switch o.Verb {
	case verbRemove:
		return ms.remove(ctx, server, o.Force)
	case verbTransfer:
		return ms.transfer(ctx, server)
	case verbFinalize:
		return ms.node.terms.finalize(ctx, l)
	}
	return &fsm.Error{Kind: fsm.KindInvalid, Op: o.Verb, Detail: "the leader does not know this command: do all servers run compatible releases?"}
}

// findServer finds a member by id or name. If several have the name, it is the only one of them that is alive, or with alive
// false the only one that is not.
func (ms *membership) findServer(name string, alive bool) (found raft.Server, err error) {
	var named, wanted []raft.Server
	for _, s := range ms.node.servers() {
		if string(s.ID) == name {
			return s, nil
		}
		if ms.nameOf(string(s.ID)) == name {
			named = append(named, s)
			if alive == (string(s.ID) == ms.node.id() || ms.node.peers.reports.get(string(s.ID)).healthy(time.Now())) {
				wanted = append(wanted, s)
			}
		}
	}
	switch {
	case len(named) == 1:
		return named[0], nil
	case len(wanted) == 1:
		return wanted[0], nil
	case len(named) == 0:
		return found, &fsm.Error{Kind: fsm.KindNotFound, Op: "find server", Target: name, Detail: fmt.Sprintf("no server %q is in the cluster: `hoist cluster members` lists them", name)}
	}
	return found, &fsm.Error{Kind: fsm.KindInvalid, Op: "find server", Target: name, Detail: fmt.Sprintf("%d servers are named %q: use the id, which hoist cluster members -o wide shows", len(named), name)}
}

// remove takes a server out of the cluster. Without force, it is refused if it would cost the quorum.
func (ms *membership) remove(ctx context.Context, s raft.Server, force bool) error {
	if err := ms.mayRemove(string(s.ID)); err != nil && !force {
		return err
	}
	if ms.voters() == 1 && s.Suffrage == raft.Voter {
		return &fsm.Error{Kind: fsm.KindInvalid, Op: verbRemove, Target: string(s.ID), Detail: "the only voter cannot be removed: stop the process and delete its data directory instead"}
	}
	if string(s.ID) == ms.node.id() { // the next leader does it, or the others might not hear that it was committed
		return ms.removeSelf(ctx, force)
	}
	err := ms.change(ctx, func() raft.IndexFuture { return ms.node.raft().RemoveServer(s.ID, 0, changeQueue) })
	if err != nil {
		return fmt.Errorf("remove server %s: %w", s.ID, err)
	}
	ms.node.log.Info("a server was removed", "server", s.ID, "name", ms.nameOf(string(s.ID)))
	return nil
}

// removeSelf hands over leadership and asks the next leader.
func (ms *membership) removeSelf(ctx context.Context, force bool) error {
	if err := ms.node.await(ctx, ms.node.terms.transferLeadership()); err != nil {
		return fmt.Errorf("the leader cannot hand over leadership, which its removal needs: %w", err)
	}
	for {
		changed := ms.node.changed.wait()
		if _, id := ms.node.raft().LeaderWithID(); id != "" && string(id) != ms.node.id() {
			err := ms.toLeader(ctx, order{Verb: verbRemove, ID: ms.node.id(), Force: force})
			var e *fsm.Error
			if !errors.As(err, &e) || e.Kind != fsm.KindNotLeader {
				return err
			}
		}
		select {
		case <-changed:
		case <-time.After(retryPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// mayRemove refuses a removal after which the healthy voters would be no majority. If two of five voters are down, one of those two
// can be removed: three of the remaining four are healthy. A healthy one cannot.
func (ms *membership) mayRemove(id string) error {
	var voters, healthy []string
	removed := "a non-voter"
	for _, s := range ms.node.servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		if string(s.ID) == id {
			removed = "a voter"
			continue
		}
		voters = append(voters, string(s.ID))
		if string(s.ID) == ms.node.id() || ms.node.peers.reports.get(string(s.ID)).healthy(time.Now()) {
			healthy = append(healthy, string(s.ID))
		}
	}
	quorum := len(voters)/2 + 1
	if len(healthy) >= quorum {
		return nil
	}
	return &fsm.Error{Kind: fsm.KindInvalid, Op: verbRemove, Target: id, Detail: fmt.Sprintf(
		"without %s (%s) %d voters remain, their quorum is %d, and %d of them are healthy (%s): bring another voter up first, or use --force", id, removed, len(voters), quorum, len(healthy), strings.Join(healthy, ", "))}
}

// transfer hands leadership to a voter. Without an id, the voter with the longest log gets it.
func (ms *membership) transfer(ctx context.Context, to raft.Server) error {
	if ms.voters() < 2 {
		return &fsm.Error{Kind: fsm.KindInvalid, Op: verbTransfer, Detail: "there is no other voter that could lead"}
	}
	if string(to.ID) == ms.node.id() {
		return nil
	}
	var f raft.Future
	switch {
	case to.ID == "":
		f = ms.node.terms.transferLeadership()
	case to.Suffrage != raft.Voter:
		return &fsm.Error{Kind: fsm.KindInvalid, Op: verbTransfer, Target: string(to.ID), Detail: "the server does not vote yet, so it cannot lead"}
	default:
		f = ms.node.raft().LeadershipTransferToServer(to.ID, to.Address)
	}
	if err := ms.node.await(ctx, f); err != nil {
		return &fsm.Error{Kind: fsm.KindNotLeader, Op: verbTransfer, Detail: "leadership was not handed over: is the other server running, and has it caught up?", Err: err}
	}
	return nil
}
