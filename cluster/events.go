package cluster

import (
	"context"
	"math"

	"github.com/hoistflags/hoist/cluster/journal"
)

// OpenEvents opens the journal of experiment events in dir. received is called with the records that other servers append. The caller must
// close the journal before the node.
func (n *Node) OpenEvents(dir string, received func(records []byte)) (*journal.Journal, error) {
	j, err := journal.Open(journal.Config{
		Dir:         dir,
		Server:      n.id(),
		Log:         n.log,
		Peers:       n.peers.otherServers,
		SendRequest: n.peers.requester(kindEvents),
		Received:    received,
	})
	if err != nil {
		return nil, err
	}
	n.events.Store(j)
	return j, nil
}

// DiskSpare returns how many bytes can be written to the data directory before this node rejects writes. The value is up to a second
// old, and is math.MaxInt64 while the size of the disk is unknown.
func (n *Node) DiskSpare() int64 {
	size := n.diskMonitor.size.Load()
	if size == 0 {
		return math.MaxInt64
	}
	_, full, _ := n.cfg.diskLimits(size)
	return int64(n.diskMonitor.free.Load()) - int64(full)
}

// otherServers returns the ids of the other servers.
func (m *peerMonitor) otherServers() (ids []string) {
	if m.node.network != nil {
		for id := range m.ids() {
			ids = append(ids, id)
		}
	}
	return ids
}

// requester returns a function that sends requests of one kind to a peer.
func (m *peerMonitor) requester(kind byte) func(ctx context.Context, server string, request []byte) ([]byte, error) {
	return func(ctx context.Context, server string, request []byte) ([]byte, error) {
		return m.node.network.Request(ctx, server, m.addressOf(server), kind, request)
	}
}
