package cluster

import (
	"encoding/hex"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cluster/peer"
)

// keyAdoption is the progress of a running cluster without a key towards its default key. Apart from offered, only [peerMonitor.watch]
// uses it once the node runs.
type keyAdoption struct {
	isPending bool
	key       []byte                 // nil until it is offered
	offered   atomic.Pointer[string] // the key's ID, for the status polls of other servers
	closeAt   time.Time              // when to close the connections that are not encrypted; zero if there are none
}

// offeredID returns the ID of the key that this server is ready to adopt or has adopted since its start, or "".
func (a *keyAdoption) offeredID() string {
	if id := a.offered.Load(); id != nil {
		return *id
	}
	return ""
}

// adoptDefaultKey starts to encrypt with the default key once every server has it. It runs after each round of polls. Open connections are
// kept until the other servers have had time to decide the same, so that the cluster keeps its leader.
func (k *keyring) adoptDefaultKey() error {
	a, n := &k.adoption, k.node
	if !a.closeAt.IsZero() && time.Now().After(a.closeAt) {
		a.closeAt = time.Time{}
		n.network.Reconnect()
	}
	if !a.isPending {
		return nil
	}
	if a.key == nil {
		a.key = n.cfg.DefaultKey()
		id := KeyID(a.key)
		a.offered.Store(&id)
	}
	if isShared, err := k.isOfferShared(); !isShared {
		return err
	}
	a.isPending, a.closeAt = false, time.Now().Add(healthyFor)
	if err := k.storeDefaultKey(a.key); err != nil { // the others adopt it regardless, and a restart finds that out again
		n.log.Error("cannot store the gossip key in the data directory", "error", err)
	}
	n.log.Info("every server has the default gossip key, which now encrypts the traffic between them", "key", a.offeredID())
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.activate(savedKeys{Keys: []string{hex.EncodeToString(a.key)}})
}

// isOfferShared reports whether all other servers offer the same key, or one of them already encrypts with it. The second case is that of
// a server which offered the key and then stopped or lost its connections.
func (k *keyring) isOfferShared() (bool, error) {
	n := k.node
	keys, err := peer.NewKeys([][]byte{k.adoption.key})
	if err != nil {
		return false, err
	}
	isShared := includes(n.servers(), n.id()) // otherwise this server does not know the members yet
	for id := range n.peers.ids() {
		report := n.peers.reports.get(id)
		if !report.current() && keys.AreHeldAt(peer.Redirects(n.cfg.DialVia).Of(n.peers.addressOf(id)), pollTimeout) {
			return true, nil
		}
		isShared = isShared && report.current() && report.state.OfferedKey == k.adoption.offeredID()
	}
	return isShared, nil
}
