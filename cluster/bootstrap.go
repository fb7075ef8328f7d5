package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/peer"
)

// bootstrapSet is the set of servers with which this server has agreed to bootstrap a cluster. The agreement holds while all of them are
// alive, so two overlapping sets can never both be unanimous.
type bootstrapSet struct {
	mu  sync.Mutex
	ids []string // sorted; nil until a set is agreed
}

func (s *bootstrapSet) chosen() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ids
}

// choose agrees to set, unless an earlier agreement still holds or a server of set is not a candidate. It returns the agreed set.
func (s *bootstrapSet) choose(set, candidates []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	missing := func(id string) bool { return !slices.Contains(candidates, id) }
	if slices.ContainsFunc(s.ids, missing) {
		s.ids = nil
	}
	if s.ids == nil && !slices.ContainsFunc(set, missing) {
		s.ids = set
	}
	return s.ids
}

// candidates returns the sorted IDs and the peer addresses of the live servers that are waiting to bootstrap, including this one.
func (j *joiner) candidates() (ids []string, peers map[string]string, err error) {
	peers = map[string]string{j.node.id(): j.node.network.Address()}
	for _, m := range j.node.gossip.all() {
		if !m.alive || m.id == j.node.id() || m.Expect == 0 {
			continue
		}
		if m.Expect != j.node.cfg.BootstrapExpect {
			return nil, nil, fmt.Errorf(
				"--bootstrap-expect is %d here and %d on %s (%s): start all servers of a new cluster with the same number",
				j.node.cfg.BootstrapExpect, m.Expect, m.Name, m.Peer)
		}
		peers[m.id] = m.Peer
	}
	return slices.Sorted(maps.Keys(peers)), peers, nil
}

// tryBootstrap creates the cluster once BootstrapExpect new servers see each other and have agreed to the same set.
//
// Every server requests agreement in ID order. With more servers than expected, two sets could otherwise deadlock, each holding a server
// that the other needs. All servers write the same configuration, so it does not matter which is first.
//
// If four servers expect three, all choose the first three by ID, and the fourth joins afterwards.
func (j *joiner) tryBootstrap(ctx context.Context) error {
	select {
	case <-j.contacted: // contact the --join addresses first: a server that lost its disk must not create a second cluster
	default:
		return nil
	}
	candidates, peers, err := j.candidates()
	if err != nil {
		j.node.fail(err)
		return err
	}
	// Keep the agreed set if all of its servers are alive. Otherwise take the first candidates, which are sorted, so that servers with the
	// same view choose the same set.
	set := j.bootstrapSet.choose(nil, candidates)
	if set == nil && len(candidates) >= j.node.cfg.BootstrapExpect {
		set = candidates[:j.node.cfg.BootstrapExpect]
	}
	if !slices.Contains(set, j.node.id()) {
		return nil // too few candidates, or the others bootstrap and this server joins afterwards
	}
	servers := make([]raft.Server, 0, len(set))
	for _, id := range set {
		if err := j.requestAgreement(ctx, id, peers[id], set); err != nil {
			return err
		}
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(peers[id])})
	}
	j.node.log.Info("creating a cluster", "servers", set)
	return j.node.runner.bootstrap(servers)
}

// agreeTo accepts a proposed bootstrap set, unless this server has already agreed to another.
func (j *joiner) agreeTo(set []string) {
	if j.node.hadState || len(set) != j.node.cfg.BootstrapExpect || !slices.Contains(set, j.node.id()) {
		return
	}
	if candidates, _, err := j.candidates(); err == nil {
		j.bootstrapSet.choose(set, candidates)
	}
}

// requestAgreement asks one server to agree to set, and checks that it does not belong to a different cluster.
func (j *joiner) requestAgreement(ctx context.Context, id, address string, set []string) error {
	if id == j.node.id() {
		if j.agreeTo(set); !slices.Equal(j.bootstrapSet.chosen(), set) {
			return errors.New("this server is creating a cluster with other servers")
		}
		return nil
	}
	body, err := j.node.network.Request(ctx, id, address, kindPeers, encodeResponse(set))
	if err != nil {
		return err
	}
	var s peerState
	if err := json.Unmarshal(body, &s); err != nil {
		return peer.ErrMalformed
	}
	if len(s.Servers) > 0 && !sameServers(s.Servers, set) {
		return fmt.Errorf("server %s is already in a cluster of %d: waiting to join it", id, len(s.Servers))
	}
	if len(s.Servers) == 0 && !slices.Equal(s.BootstrapSet, set) {
		return fmt.Errorf("server %s does not see all servers of the new cluster yet, or is creating one with others", id)
	}
	return nil
}

// sameServers reports whether a Raft configuration consists of exactly the servers in set, all voters. If so, the peer that returned it has
// already bootstrapped this cluster.
func sameServers(servers []raft.Server, set []string) bool {
	for _, s := range servers {
		if s.Suffrage != raft.Voter || !slices.Contains(set, string(s.ID)) {
			return false
		}
	}
	return len(servers) == len(set)
}
