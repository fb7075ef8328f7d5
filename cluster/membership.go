package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// membership changes the Raft configuration on the leader, automatically and on operator request.
//
// A server passes through these stages:
//
//	known to gossip only
//	non-voter that receives the log               admit
//	voter, after keeping up for PromoteAfter      updateMembers
//	removed by an operator                        remove
//	or replaced by a new server of the same name  findPredecessor
type membership struct {
	node    *Node
	changes atomic.Int32 // configuration changes in progress; while nonzero, the server list may be uncommitted
}

// joinRequest asks the leader to add a server.
type joinRequest struct {
	ServerID string `json:"id"`
	Name     string `json:"name,omitempty"`
	Address  string `json:"address"`
}

// joinResponse is the leader's response to a joinRequest, or a follower's redirect to the leader.
type joinResponse struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Leader    string `json:"leader,omitempty"`  // ID of the server to retry on
	Address   string `json:"address,omitempty"` // peer address of Leader
	Error     string `json:"error,omitempty"`
}

// admit handles a join request. A new server becomes a non-voter; a known server with a new address keeps its role.
func (ms *membership) admit(ctx context.Context, r joinRequest) joinResponse {
	if ms.node.leadership.Load() == nil {
		_, id := ms.node.raft().LeaderWithID()
		a := joinResponse{Error: "this server is not the leader", Leader: string(id)}
		if id != "" {
			a.Address = ms.node.peers.addressOf(string(id))
		}
		return a
	}
	servers := ms.node.servers()
	for _, s := range servers {
		switch {
		// The server is already a member but has not received the configuration yet.
		case string(s.ID) == r.ServerID && string(s.Address) == r.Address:
			return joinResponse{ClusterID: ms.node.clusterID()}
		case string(s.ID) != r.ServerID && string(s.Address) == r.Address:
			if err := ms.replaceServer(ctx, s); err != nil {
				return joinResponse{Error: err.Error()}
			}
		}
	}
	if err := ms.checkVersion(r.ServerID); err != nil {
		return joinResponse{Error: err.Error()}
	}
	ms.warnOfSameName(servers, r)
	if err := ms.setServer(ctx, servers, r.ServerID, r.Address); err != nil {
		return joinResponse{Error: err.Error()}
	}
	ms.node.log.Info("a server joined", "server", r.ServerID, "name", r.Name, "address", r.Address)
	return joinResponse{ClusterID: ms.node.clusterID()}
}

// checkVersion rejects a server whose release does not support the active state version. Applying the log would make its process exit.
func (ms *membership) checkVersion(id string) error {
	inForce := ms.node.cfg.Store.State().ClusterVersion()
	if m, ok := ms.node.gossip.find(id); ok && m.NewestVersion < inForce {
		return fmt.Errorf(
			"this server's release supports cluster version %d at most, and the cluster uses version %d: start a newer release",
			m.NewestVersion, inForce)
	}
	return nil
}

// replaceServer frees the address of old for a joining server. It removes old, on the assumption that the machine lost its disk, unless old
// still responds.
func (ms *membership) replaceServer(ctx context.Context, old raft.Server) error {
	if string(old.ID) == ms.node.id() || ms.node.peers.reports.get(string(old.ID)).healthy(time.Now()) {
		// The old server has moved to another address, and the configuration does not reflect that yet.
		if ms.node.peers.addressOf(string(old.ID)) != string(old.Address) {
			return ms.clearAddress(ctx, old)
		}
		return fmt.Errorf("the address %s belongs to server %s, which is running: give this server another address (--peer-advertise)",
			old.Address, old.ID)
	}
	if err := ms.checkRemoval(string(old.ID)); err != nil {
		return fmt.Errorf("the address %s belongs to server %s, which does not respond and cannot be replaced: %w",
			old.Address, old.ID, err)
	}
	return ms.changeConfiguration(ctx, func() raft.IndexFuture { return ms.node.raft().RemoveServer(old.ID, 0, changeEnqueueTimeout) })
}

// warnOfSameName logs a warning if a member has the joining server's name. Most likely it is the same machine before it lost its disk.
func (ms *membership) warnOfSameName(servers []raft.Server, r joinRequest) {
	for _, s := range servers {
		if m, ok := ms.node.gossip.find(string(s.ID)); ok && r.Name != "" && m.Name == r.Name && m.id != r.ServerID {
			ms.node.log.Warn(
				"a server joins with the name of an existing member; it replaces that member once it votes, unless both are running",
				"name", r.Name, "new", r.ServerID, "old", m.id)
		}
	}
}

// setServer adds a non-voter, or updates the address of a known server.
func (ms *membership) setServer(ctx context.Context, servers []raft.Server, id, address string) error {
	voter := slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
	return ms.changeConfiguration(ctx, func() raft.IndexFuture {
		if voter {
			return ms.node.raft().AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, changeEnqueueTimeout)
		}
		return ms.node.raft().AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), 0, changeEnqueueTimeout)
	})
}

// clearAddress sets a server's address to its ID as a placeholder, because another server now has the address and Raft requires addresses
// to be unique. updateMembers sets the real address once the server is seen again.
func (ms *membership) clearAddress(ctx context.Context, s raft.Server) error {
	return ms.setServer(ctx, []raft.Server{s}, string(s.ID), string(s.ID))
}

// changeConfiguration runs one configuration change. It counts as in progress until Raft finishes it, even if ctx ends first.
func (ms *membership) changeConfiguration(ctx context.Context, do func() raft.IndexFuture) error {
	ms.changes.Add(1)
	return ms.node.await(ctx, releasingFuture{do(), func() { ms.changes.Add(-1) }})
}

// updateMembers runs once a second on the leader. It updates changed addresses and promotes non-voters that have caught up. Each call
// handles at most one server, because a change makes the server list stale.
func (ms *membership) updateMembers(ctx context.Context, l *leadership) error {
	if ms.node.network == nil {
		return nil
	}
	now := time.Now()
	servers := ms.node.servers()
	ms.node.restores.resyncDiverged(l, servers, now)
	for _, s := range servers {
		if string(s.ID) == ms.node.id() && string(s.Address) == ms.node.network.Address() {
			continue
		}
		address := ms.node.peers.addressOf(string(s.ID))
		r := ms.node.peers.reports.get(string(s.ID))
		if address != string(s.Address) && (r.healthy(now) || string(s.ID) == ms.node.id()) {
			// Raft requires unique addresses, so first clear the address from the server that still has it in the configuration.
			if i := slices.IndexFunc(servers, func(o raft.Server) bool { return string(o.Address) == address }); i >= 0 {
				return ms.clearAddress(ctx, servers[i])
			}
			ms.node.log.Info("a server has a new address", "server", s.ID, "old", s.Address, "new", address)
			return ms.setServer(ctx, servers, string(s.ID), address)
		}
		if s.Suffrage != raft.Voter && r.healthy(now) && now.Sub(r.since) >= ms.node.cfg.PromoteAfter && r.lag <= maxLag {
			if old, ok := ms.findPredecessor(s, servers, now); ok {
				ms.node.log.Info("replacing an unreachable server with a new server of the same name",
					"name", ms.nameOf(string(s.ID)), "new", s.ID, "old", old)
				remove := func() raft.IndexFuture { return ms.node.raft().RemoveServer(old, 0, changeEnqueueTimeout) }
				if err := ms.changeConfiguration(ctx, remove); err != nil {
					return fmt.Errorf("remove server %s, which %s replaces: %w", old, s.ID, err)
				}
			}
			ms.node.log.Info("promoting a server that has caught up to voter", "server", s.ID)
			return ms.changeConfiguration(ctx, func() raft.IndexFuture {
				return ms.node.raft().AddVoter(s.ID, s.Address, 0, changeEnqueueTimeout)
			})
		}
	}
	return nil
}

// findPredecessor returns the member that a new server replaces on promotion: one with the same name that has not responded since the new
// server appeared. It is removed first. If both stayed voters, the live servers would lose their quorum after the next replacement.
func (ms *membership) findPredecessor(by raft.Server, servers []raft.Server, now time.Time) (old raft.ServerID, ok bool) {
	name, came := ms.nameOf(string(by.ID)), ms.node.peers.reports.get(string(by.ID)).since
	for _, s := range servers {
		if name == "" || s.ID == by.ID || ms.nameOf(string(s.ID)) != name {
			continue
		}
		if r := ms.node.peers.reports.get(string(s.ID)); ok || string(s.ID) == ms.node.id() || r.healthy(now) || r.at.After(came) {
			return "", false // several machines share the name
		}
		old, ok = s.ID, true
	}
	return old, ok
}

// nameOf returns a server's name according to gossip, or "" if it is unknown.
func (ms *membership) nameOf(id string) string {
	if id == ms.node.id() {
		return ms.node.cfg.NodeName
	}
	if ms.node.network == nil {
		return ""
	}
	s, _ := ms.node.gossip.find(id)
	return s.Name
}

// nameOrID returns a server's name for a message, or its ID if gossip has not reported a name.
func (ms *membership) nameOrID(id string) string { return cmp.Or(ms.nameOf(id), id) }

// countVoters returns the number of voters in the latest configuration.
func (ms *membership) countVoters() (count int) {
	for _, s := range ms.node.servers() {
		if s.Suffrage == raft.Voter {
			count++
		}
	}
	return count
}
