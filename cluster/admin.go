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
	"github.com/hoistflags/hoist/fsm/model"
)

// adminRequest is an operator command that the leader executes.
type adminRequest struct {
	Verb  string        `json:"verb"`            // remove, transfer, finalize
	ID    string        `json:"id,omitempty"`    // server ID or name; for transfer, empty lets the leader choose
	Force bool          `json:"force,omitempty"` // remove even if the remaining voters have no quorum
	Time  time.Duration `json:"time"`            // the caller's remaining time; 0 if the request originated on the leader
}

const (
	verbRemove   = "remove"
	verbTransfer = "transfer"
	verbFinalize = "finalize"
)

// Remove permanently removes a server, given by ID or name. It can be called on any node. Unless force is set, it fails if the remaining
// voters would have no quorum.
func (n *Node) Remove(ctx context.Context, id string, force bool) error {
	return n.membership.sendToLeader(ctx, adminRequest{Verb: verbRemove, ID: id, Force: force})
}

// Transfer transfers leadership to a server, given by ID or name. An empty string selects the voter with the longest log.
func (n *Node) Transfer(ctx context.Context, to string) error {
	return n.membership.sendToLeader(ctx, adminRequest{Verb: verbTransfer, ID: to})
}

// sendToLeader executes a request locally if this node leads, and otherwise forwards it.
func (ms *membership) sendToLeader(ctx context.Context, o adminRequest) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, adminTimeout)
		defer cancel()
	}
	_, leader := ms.node.raft().LeaderWithID()
	if ms.node.network == nil || string(leader) == ms.node.id() {
		return ms.execute(ctx, o)
	}
	if leader == "" {
		return &model.Error{
			Kind:   model.KindNoQuorum,
			Op:     o.Verb,
			Detail: "this server sees no leader, so it cannot change the members: use another server, or try again when a majority of the voters is running",
		}
	}
	if err := ms.node.ForwardError(); err != nil {
		return err
	}
	deadline, _ := ctx.Deadline()
	o.Time = time.Until(deadline)
	body, err := json.Marshal(o)
	if err != nil {
		return err
	}
	reply, err := ms.node.network.Request(ctx, string(leader), ms.node.peers.addressOf(string(leader)), kindAdmin, body)
	if errors.Is(err, peer.ErrNotSent) {
		return &model.Error{Kind: model.KindNotLeader, Op: o.Verb, Detail: "the leader could not be reached: try again", Err: err}
	}
	if err != nil {
		return &model.Error{
			Kind:   model.KindUnknownOutcome,
			Op:     o.Verb,
			Detail: "the leader did not respond, so the change may have happened: check `hoist cluster members` before trying again",
			Err:    err,
		}
	}
	var p packedError
	if err := json.Unmarshal(reply, &p); err != nil {
		return peer.ErrMalformed
	}
	return p.unpack()
}

// execute runs an operator command on the leader.
func (ms *membership) execute(ctx context.Context, o adminRequest) error {
	if o.Time > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Time)
		defer cancel()
	}
	l := ms.node.leadership.Load()
	if l == nil {
		return &model.Error{Kind: model.KindNotLeader, Op: o.Verb, Detail: "this server is no longer the leader: try again"}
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
	return &model.Error{
		Kind:   model.KindInvalid,
		Op:     o.Verb,
		Detail: "the leader does not support this command: do all servers run compatible releases?",
	}
}

// findServer finds a member by ID or name. If several members share the name, it returns the only one whose liveness equals alive.
func (ms *membership) findServer(name string, alive bool) (found raft.Server, err error) {
	var named, matching []raft.Server
	for _, s := range ms.node.servers() {
		if string(s.ID) == name {
			return s, nil
		}
		if ms.nameOf(string(s.ID)) == name {
			named = append(named, s)
			if alive == (string(s.ID) == ms.node.id() || ms.node.peers.reports.get(string(s.ID)).healthy(time.Now())) {
				matching = append(matching, s)
			}
		}
	}
	switch {
	case len(named) == 1:
		return named[0], nil
	case len(matching) == 1:
		return matching[0], nil
	case len(named) == 0:
		return found, &model.Error{
			Kind:   model.KindNotFound,
			Op:     "find server",
			Target: name,
			Detail: fmt.Sprintf("server %q not found in the cluster: `hoist cluster members` lists the servers", name),
		}
	}
	return found, &model.Error{
		Kind:   model.KindInvalid,
		Op:     "find server",
		Target: name,
		Detail: fmt.Sprintf("%d servers are named %q: use the id, which hoist cluster members -o wide shows", len(named), name),
	}
}

// remove removes a server from the cluster. Without force, it fails if that would lose the quorum.
func (ms *membership) remove(ctx context.Context, s raft.Server, force bool) error {
	if !force {
		ms.node.PollServers() // a server that has just crashed must not count towards the quorum
		if err := ms.checkRemoval(string(s.ID)); err != nil {
			return err
		}
	}
	if ms.countVoters() == 1 && s.Suffrage == raft.Voter {
		return &model.Error{
			Kind:   model.KindInvalid,
			Op:     verbRemove,
			Target: string(s.ID),
			Detail: "the only voter cannot be removed: stop the process and delete its data directory instead",
		}
	}
	if string(s.ID) == ms.node.id() { // leave it to the next leader; otherwise the peers might not learn that the removal was committed
		return ms.removeSelf(ctx, force)
	}
	err := ms.changeConfiguration(ctx, func() raft.IndexFuture { return ms.node.raft().RemoveServer(s.ID, 0, changeEnqueueTimeout) })
	if err != nil {
		if classifyRaftError(err) == notLogged {
			return &model.Error{Kind: model.KindNotLeader, Op: verbRemove, Detail: "the leader is changing or busy: try again", Err: err}
		}
		return &model.Error{Kind: model.KindUnknownOutcome, Op: verbRemove, Err: err,
			Detail: "a majority did not confirm the removal, but it may still take effect: check `hoist cluster members`"}
	}
	ms.node.log.Info("a server was removed", "server", s.ID, "name", ms.nameOf(string(s.ID)))
	return nil
}

// removeSelf transfers leadership and sends the removal to the new leader.
func (ms *membership) removeSelf(ctx context.Context, force bool) error {
	if err := ms.node.terms.transferLeadership(ctx); err != nil {
		return fmt.Errorf("cannot remove the leader, because the leadership transfer failed: %w", err)
	}
	for {
		changed := ms.node.changed.wait()
		if _, id := ms.node.raft().LeaderWithID(); id != "" && string(id) != ms.node.id() {
			err := ms.sendToLeader(ctx, adminRequest{Verb: verbRemove, ID: ms.node.id(), Force: force})
			var e *model.Error
			if !errors.As(err, &e) || e.Kind != model.KindNotLeader {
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

// checkRemoval rejects a removal after which the healthy voters would not form a quorum. For example, with two of five voters down, one of
// those two can be removed, which leaves three healthy voters of four. A healthy voter cannot be removed.
func (ms *membership) checkRemoval(id string) error {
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
		if string(s.ID) == ms.node.id() || ms.node.peers.reports.get(string(s.ID)).current() {
			healthy = append(healthy, ms.nameOrID(string(s.ID)))
		}
	}
	quorum := len(voters)/2 + 1
	if len(healthy) >= quorum {
		return nil
	}
	if len(voters) == 0 {
		return &model.Error{Kind: model.KindInvalid, Op: verbRemove, Target: id, Detail: "it is the only voter: add another server first"}
	}
	return &model.Error{Kind: model.KindInvalid, Op: verbRemove, Target: ms.nameOrID(id), Detail: fmt.Sprintf(
		"without %s (%s) %d voters remain, their quorum is %d, and %d of them are healthy (%s): bring another voter up first, or use --force",
		ms.nameOrID(id),
		removed,
		len(voters),
		quorum,
		len(healthy),
		strings.Join(healthy, ", "),
	)}
}

// transfer transfers leadership to a voter, or to the voter with the longest log if to has no ID.
func (ms *membership) transfer(ctx context.Context, to raft.Server) error {
	if ms.countVoters() < 2 {
		return &model.Error{Kind: model.KindInvalid, Op: verbTransfer, Detail: "no other voter can become the leader"}
	}
	if string(to.ID) == ms.node.id() {
		return nil
	}
	switch {
	case to.ID == "":
		return ms.node.terms.transferLeadership(ctx)
	case to.Suffrage != raft.Voter:
		return &model.Error{
			Kind:   model.KindInvalid,
			Op:     verbTransfer,
			Target: string(to.ID),
			Detail: "the server is not a voter yet, so it cannot lead",
		}
	}
	return ms.node.terms.transferTo(ctx, to)
}
