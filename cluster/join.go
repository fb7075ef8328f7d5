package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
)

const (
	seedsFile = "members.json" // gossip addresses of the other servers, for a restart without --join
	joinEvery = 250 * time.Millisecond

	minContactBackoff = 500 * time.Millisecond // initial backoff between attempts to contact seeds
	maxContactBackoff = 10 * time.Second
)

// joiner makes this server a cluster member, by bootstrapping a new cluster or joining an existing one. On a server that is already a
// member, it only maintains gossip connectivity.
type joiner struct {
	node         *Node
	bootstrapSet bootstrapSet  // the servers with which this one agreed to bootstrap
	contacts     seedStatus    // which seed addresses did not respond
	member       atomic.Bool   // this server is, or was, in a committed configuration
	notMember    atomic.Bool   // a leader reported that this server is not a member, so it must request to join again
	contacted    chan struct{} // closed after the first attempt to contact the seeds
	contactOnce  sync.Once
	rejoining    bool // the data was quarantined, so this server must join again
}

// start bootstraps a standalone node, or starts the background loops that make a networked node a member.
func (j *joiner) start() error {
	self := raft.Server{ID: raft.ServerID(j.node.id()), Address: raft.ServerAddress(j.node.transport.LocalAddr())}
	if j.node.cfg.standalone() {
		if j.node.hadState {
			return nil
		}
		return j.node.runner.bootstrap([]raft.Server{self})
	}
	if j.rejoining && !j.node.hadState { // it belonged to a cluster, so it must not create another
		j.node.cfg.BootstrapExpect = 0
		j.node.log.Warn("the data of this server was corrupt and was quarantined; it is waiting to join its cluster as a new server")
	}
	if j.node.hadState && j.node.cfg.BootstrapExpect > 0 {
		j.node.log.Info("--bootstrap-expect is ignored: the data directory belongs to a cluster already",
			"bootstrap_expect", j.node.cfg.BootstrapExpect)
	}
	if !j.node.hadState && j.node.cfg.BootstrapExpect == 0 && len(j.node.cfg.Join) == 0 {
		j.node.log.Warn(
			"this server belongs to no cluster: start it with --bootstrap-expect N to create one of N servers, or with --join ADDRESS to join one; `hoist cluster join ADDRESS` does it without a restart",
		)
	}
	j.node.network.Serve()
	j.node.runBackground(j.maintainGossip)
	j.node.runBackground(j.joinCluster)
	j.node.runBackground(j.node.peers.watch)
	return nil
}

// inConfiguration reports whether this server is in its latest Raft configuration, which may be uncommitted.
func (j *joiner) inConfiguration() bool {
	return includes(j.node.servers(), j.node.id())
}

// maintainGossip keeps this node connected by gossip. While it sees no live peer, it retries the --join addresses and the saved addresses
// indefinitely. It also retries dead members: after a partition each side considers the other dead, and memberlist never contacts dead
// nodes.
func (j *joiner) maintainGossip() {
	remembered, err := j.savedSeeds(j.node.stores.Files)
	if err != nil {
		j.node.log.Warn("the saved addresses of the other servers cannot be read; --join still works", "error", err)
	}
	pause, next := minContactBackoff, time.Now() // current backoff, and when the next attempt is due
	var waiting repeatedMessage
	for {
		alive, lost := j.node.gossip.otherAddresses()
		if len(alive) > 0 && j.node.cfg.Store.State().Epoch() == "" {
			lost = slices.Concat(lost, j.unreachedSeeds()) // bootstrapping may need these servers
		}
		if j.node.gossip.mayBeListedElsewhere() { // memberlist would repeat the exchange only every 30 s
			lost, pause = slices.Concat(lost, alive), minContactBackoff
		}
		switch {
		case len(alive) > 0 && len(lost) == 0:
			pause, next = minContactBackoff, time.Now()
		case !time.Now().Before(next):
			if len(alive) == 0 {
				lost = slices.Concat(lost, j.node.cfg.Join, remembered)
			}
			err := j.contactSeeds(lost)
			if alive, _ = j.node.gossip.otherAddresses(); err != nil && len(alive) == 0 && j.node.ctx.Err() == nil {
				j.node.log.Info("no other server of the cluster responds yet; retrying", "tried", lost, "error", err)
			}
			pause = min(2*pause, maxContactBackoff)
			next = time.Now().Add(jittered(pause))
		}
		j.contactOnce.Do(func() { close(j.contacted) })
		j.logWaiting(&waiting)
		remembered = j.updateSeeds(remembered)
		select {
		case <-time.After(jittered(minContactBackoff)):
		case <-j.node.ctx.Done():
			return
		}
	}
}

// updateSeeds saves the peers' gossip addresses if they differ from before, and returns the current list.
func (j *joiner) updateSeeds(before []string) []string {
	now := slices.Sorted(slices.Values(slices.Concat(j.node.gossip.otherAddresses())))
	if len(now) == 0 || slices.Equal(now, before) {
		return before
	}
	if err := j.saveSeeds(now); err != nil {
		j.node.log.Warn("the addresses of the other servers cannot be saved; a restart then needs --join", "error", err)
	}
	return now
}

// jittered returns a random duration between 0.1 d and 1.1 d, so that servers do not retry in lockstep.
func jittered(d time.Duration) time.Duration {
	return time.Duration(rand.Int64N(int64(d))) + d/10
}

// contactTimeout limits one round of contacting seeds.
const contactTimeout = 5 * time.Second

// contactSeeds tries all addresses concurrently and returns nil as soon as one responds. memberlist waits 10 s for an unresponsive address,
// or 30 s with the WAN profile, and that must delay neither the other addresses nor shutdown.
func (j *joiner) contactSeeds(seeds []string) error {
	responses := make(chan error, len(seeds))
	for _, seed := range seeds {
		go func() {
			_, err := j.node.gossip.list.Join([]string{seed})
			j.contacts.record(seed, err)
			responses <- err
		}()
	}
	timeout := time.NewTimer(contactTimeout)
	defer timeout.Stop()
	var failed []error
	for len(failed) < len(seeds) {
		select {
		case err := <-responses:
			if err == nil {
				return nil
			}
			failed = append(failed, err)
		case <-timeout.C:
			return errors.Join(append(failed,
				fmt.Errorf("%d of %d addresses did not respond within %s", len(seeds)-len(failed), len(seeds), contactTimeout))...)
		case <-j.node.ctx.Done():
			return j.node.ctx.Err()
		}
	}
	return errors.Join(failed...)
}

// savedSeeds returns the gossip addresses of other members that this node saved.
func (j *joiner) savedSeeds(files storage.Files) (seeds []string, err error) {
	data, err := storage.ReadOptional(files, seedsFile)
	if err != nil || data == nil {
		return nil, err
	}
	return seeds, json.Unmarshal(data, &seeds)
}

func (j *joiner) saveSeeds(seeds []string) error {
	data, err := json.Marshal(seeds)
	if err != nil {
		return err
	}
	return j.node.stores.Files.WriteFile(seedsFile, data)
}

// Join contacts servers at the given gossip addresses, in addition to those in Config.Join. It returns as soon as one responds.
func (n *Node) Join(ctx context.Context, addrs []string) error {
	if n.network == nil {
		return fmt.Errorf("%w: this server runs without a network, so it cannot join a cluster: start it with a peer and a gossip address",
			ErrConfig)
	}
	done := make(chan error, 1)
	if !n.spawn(func() { done <- n.joining.contactSeeds(addrs) }) {
		return peer.ErrClosing
	}
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("no server responds at %v: %w", addrs, err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// joinCluster bootstraps or requests to join until this server is a member. A membership entry in the local log is not sufficient, because
// a deposed leader may have written it without a quorum.
func (j *joiner) joinCluster() {
	tick := time.NewTicker(joinEvery)
	defer tick.Stop()
	var failure repeatedMessage
	for !j.member.Load() && j.node.leadership.Load() == nil {
		if j.notMember.Swap(false) || !j.inConfiguration() {
			if err := j.tryJoin(); err != nil && failure.due(err.Error(), time.Now()) {
				j.node.log.Info("this server has not joined a cluster yet; retrying", "because", err)
			}
		}
		select {
		case <-tick.C:
		case <-j.node.gossip.dirty:
		case <-j.node.ctx.Done():
			return
		}
	}
	j.member.Store(true)
	j.endQuarantine()
}

// tryJoin sends a join request to each live server that belongs to a cluster, until one succeeds. It attempts to bootstrap only if there is
// no such server.
func (j *joiner) tryJoin() error {
	ctx, cancel := context.WithTimeout(j.node.ctx, adminTimeout)
	defer cancel()
	var joinErr error
	for _, m := range j.node.gossip.all() {
		if m.alive && m.id != j.node.id() && m.ClusterID != "" {
			err := j.requestJoin(ctx, m.id, m.Peer)
			if err == nil {
				return nil
			}
			joinErr = errors.Join(joinErr, err)
		}
	}
	if joinErr != nil {
		return joinErr
	}
	if j.node.hadState || j.node.cfg.BootstrapExpect == 0 || j.inConfiguration() {
		return nil // there is no cluster to join yet
	}
	return j.tryBootstrap(ctx)
}

// requestJoin asks a member to add this server. A follower responds with a redirect to the leader.
func (j *joiner) requestJoin(ctx context.Context, id, address string) error {
	body, err := json.Marshal(joinRequest{ServerID: j.node.id(), Name: j.node.cfg.NodeName, Address: j.node.network.Address()})
	if err != nil {
		return err
	}
	// At most two hops: any member, then the leader that it redirects to.
	for hop := 0; hop < 2; hop++ {
		reply, err := j.node.network.Request(ctx, id, address, kindJoin, body)
		if err != nil {
			return err
		}
		var a joinResponse
		if err := json.Unmarshal(reply, &a); err != nil {
			return peer.ErrMalformed
		}
		switch {
		case a.Error == "":
			return j.adoptCluster(ctx, a.ClusterID)
		case a.Address == "":
			return errors.New(a.Error)
		}
		id, address = a.Leader, a.Address
	}
	return errors.New("the leader changed during the join request")
}

// adoptCluster saves the cluster ID, then waits until the replicated configuration includes this server.
func (j *joiner) adoptCluster(ctx context.Context, clusterID string) error {
	// The read-modify-write of the identity must exclude progressTracker.syncIdentity.
	j.node.progress.identityLock <- struct{}{}
	id := *j.node.identity.Load()
	id.ClusterID = clusterID
	err := id.Save(j.node.stores.Files)
	j.node.identity.Store(&id)
	<-j.node.progress.identityLock
	if err != nil {
		return err
	}
	j.node.log.Info("joined the cluster; waiting for its data", "cluster", clusterID)
	for !j.inConfiguration() && ctx.Err() == nil {
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
	return nil
}
