package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// membership changes the servers of the cluster, on the leader: by itself, and when an operator asks.
//
// The stages of a server:
//
//	seen by gossip only
//	member without a vote, which gets the log   admit
//	voter, once it has kept up for a while      updateMembers
//	removed by an operator                      remove
//	or replaced by a new server of its name     predecessor
type membership struct {
	node    *Node
	changes atomic.Int32 // changes that are in progress here; meanwhile the list of servers is not final
}

// joinRequest asks the leader to add a server.
type joinRequest struct {
	ServerID string `json:"id"`
	Name     string `json:"name,omitempty"`
	Address  string `json:"address"`
}

// joinAnswer is the answer of the leader, or of another server, which names the leader.
type joinAnswer struct {
	ClusterID string `json:"cluster_id,omitempty"`
	Leader    string `json:"leader,omitempty"`  // ask this server instead
	Address   string `json:"address,omitempty"` // peer address of Leader
	Error     string `json:"error,omitempty"`
}

// admit adds a server that asks to join. A new one has no vote yet; a known one with a new address keeps its role.
func (ms *membership) admit(ctx context.Context, r joinRequest) joinAnswer {
	if ms.node.lead.Load() == nil {
		_, id := ms.node.raft().LeaderWithID()
		a := joinAnswer{Error: "this server does not lead", Leader: string(id)}
		if id != "" {
			a.Address = ms.node.peers.addressOf(string(id))
		}
		return a
	}
	servers := ms.node.servers()
	for _, s := range servers {
		switch {
		// It is a member already, and has not heard of it.
		case string(s.ID) == r.ServerID && string(s.Address) == r.Address:
			return joinAnswer{ClusterID: ms.node.clusterID()}
		case string(s.ID) != r.ServerID && string(s.Address) == r.Address:
			if err := ms.replace(ctx, s); err != nil {
				return joinAnswer{Error: err.Error()}
			}
		}
	}
	if err := ms.checkVersion(r.ServerID); err != nil {
		return joinAnswer{Error: err.Error()}
	}
	ms.warnOfSameName(servers, r)
	if err := ms.setServer(ctx, servers, r.ServerID, r.Address); err != nil {
		return joinAnswer{Error: err.Error()}
	}
	ms.node.log.Info("a server joined", "server", r.ServerID, "name", r.Name, "address", r.Address)
	return joinAnswer{ClusterID: ms.node.clusterID()}
}

// checkVersion refuses a server whose release does not know the state version in force: entries of the log would end its
// process.
func (ms *membership) checkVersion(id string) error {
	inForce := ms.node.cfg.Store.State().ClusterVersion()
	if m, ok := ms.node.gossip.find(id); ok && m.LawHigh < inForce {
		return fmt.Errorf("this server's release supports cluster version %d at most, and the cluster uses version %d: start a newer release", m.LawHigh, inForce)
	}
	return nil
}

// replace removes a server whose address belongs to a new one now, because it lost its disk. One that still answers has lost
// nothing.
func (ms *membership) replace(ctx context.Context, old raft.Server) error {
	if string(old.ID) == ms.node.id() || ms.node.peers.reports.get(string(old.ID)).healthy(time.Now()) {
		// The old server has moved to another address, and the configuration does not show it yet.
		if ms.node.peers.addressOf(string(old.ID)) != string(old.Address) {
			return ms.clearAddress(ctx, old)
		}
		return fmt.Errorf("the address %s belongs to server %s, which is running: give this server another address (--peer-advertise)", old.Address, old.ID)
	}
	if err := ms.mayRemove(string(old.ID)); err != nil {
		return fmt.Errorf("the address %s belongs to server %s, which does not answer and cannot be replaced: %w", old.Address, old.ID, err)
	}
	return ms.change(ctx, func() raft.IndexFuture { return ms.node.raft().RemoveServer(old.ID, 0, changeQueue) })
}

// warnOfSameName logs that a member has the same name: most likely it is the same machine, before it lost its disk.
func (ms *membership) warnOfSameName(servers []raft.Server, r joinRequest) {
	for _, s := range servers {
		if m, ok := ms.node.gossip.find(string(s.ID)); ok && r.Name != "" && m.Name == r.Name && m.id != r.ServerID {
			ms.node.log.Warn("a server joins with the name of an existing member; it replaces that member once it votes, unless both are running", "name", r.Name, "new", r.ServerID, "old", m.id)
		}
	}
}

// setServer adds a server without a vote, or gives a known one its new address.
func (ms *membership) setServer(ctx context.Context, servers []raft.Server, id, address string) error {
	voter := slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
	return ms.change(ctx, func() raft.IndexFuture {
		if voter {
			return ms.node.raft().AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, changeQueue)
		}
		return ms.node.raft().AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), 0, changeQueue)
	})
}

// clearAddress replaces a server's address by its id, because another server has that address now and raft allows each address
// once. The right address is set when the server is heard of.
func (ms *membership) clearAddress(ctx context.Context, s raft.Server) error {
	return ms.setServer(ctx, []raft.Server{s}, string(s.ID), string(s.ID))
}

// change runs one change of the servers. It is counted until raft has finished it, even if the caller leaves earlier.
func (ms *membership) change(ctx context.Context, do func() raft.IndexFuture) error {
	ms.changes.Add(1)
	return ms.node.await(ctx, releasing{do(), func() { ms.changes.Add(-1) }})
}

// updateMembers runs once a second on the leader: it sets new addresses, and gives a vote to servers that have caught up. Each call
// makes one change at most, because the list of servers is out of date after it.
func (ms *membership) updateMembers(ctx context.Context, l *leadership) error {
	if ms.node.network == nil {
		return nil
	}
	now := time.Now()
	servers := ms.node.servers()
	ms.node.restores.resync(l, servers, now)
	for _, s := range servers {
		if string(s.ID) == ms.node.id() && string(s.Address) == ms.node.network.Address() {
			continue
		}
		address := ms.node.peers.addressOf(string(s.ID))
		r := ms.node.peers.reports.get(string(s.ID))
		if address != string(s.Address) && (r.healthy(now) || string(s.ID) == ms.node.id()) {
			// Raft allows each address once, so whoever still has it in the configuration gives it up first.
			if i := slices.IndexFunc(servers, func(o raft.Server) bool { return string(o.Address) == address }); i >= 0 {
				return ms.clearAddress(ctx, servers[i])
			}
			ms.node.log.Info("a server has a new address", "server", s.ID, "old", s.Address, "new", address)
			return ms.setServer(ctx, servers, string(s.ID), address)
		}
		if s.Suffrage != raft.Voter && r.healthy(now) && now.Sub(r.since) >= ms.node.cfg.PromoteAfter && r.lag <= maxLag {
			if old, ok := ms.predecessor(s, servers, now); ok {
				ms.node.log.Info("a server replaces the one that had its name and is gone", "name", ms.nameOf(string(s.ID)), "new", s.ID, "old", old)
				if err := ms.change(ctx, func() raft.IndexFuture { return ms.node.raft().RemoveServer(old, 0, changeQueue) }); err != nil {
					return fmt.Errorf("remove server %s, whose place %s takes: %w", old, s.ID, err)
				}
			}
			ms.node.log.Info("a server has caught up and votes now", "server", s.ID)
			return ms.change(ctx, func() raft.IndexFuture { return ms.node.raft().AddVoter(s.ID, s.Address, 0, changeQueue) })
		}
	}
	return nil
}

// predecessor finds the member that a new server replaces when it gets its vote: it has the same name, and was gone before the
// new one came. It is removed first. If both voted, the living servers would be no majority after the next replacement.
func (ms *membership) predecessor(by raft.Server, servers []raft.Server, now time.Time) (old raft.ServerID, ok bool) {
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

// nameOf is the name of a server, as far as gossip knows it; else empty.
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

// voters counts the voters of the newest configuration.
func (ms *membership) voters() (count int) {
	for _, s := range ms.node.servers() {
		if s.Suffrage == raft.Voter {
			count++
		}
	}
	return count
}
