package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm"
)

// gossipMeta is the metadata that a server publishes by gossip. Its JSON encoding must fit in 512 bytes.
type gossipMeta struct {
	ClusterID     string `json:"c,omitempty"` // empty while unknown
	Name          string `json:"n,omitempty"`
	Expect        int    `json:"x,omitempty"` // bootstrap-expect, while the log is empty
	Version       string `json:"v,omitempty"`
	OldestVersion int    `json:"l"`           // oldest supported state version
	NewestVersion int    `json:"h"`           // newest supported state version
	Peer          string `json:"p"`           // peer address
	API           string `json:"a,omitempty"` // API address
}

// gossipMember is a server as seen by gossip.
type gossipMember struct {
	gossipMeta
	id     string
	gossip string // gossip address
	alive  bool
}

// gossip discovers servers and detects failures. It does not decide membership; the Raft configuration does. Its callbacks run inside
// memberlist and must not block, so they only record a change and signal it.
type gossip struct {
	node  *Node
	list  *memberlist.Memberlist
	dirty chan struct{} // capacity 1; signaled when a member changes

	mu      sync.Mutex
	members map[string]gossipMember // by server ID, including dead servers
	own     gossipMeta              // the last published metadata

	conflictAt time.Time // when another server last listed this server at another address
}

// openGossip starts gossip. It fails if this server's metadata exceeds memberlist's size limit.
func openGossip(n *Node) error {
	g := &gossip{node: n, dirty: make(chan struct{}, 1), members: map[string]gossipMember{}}
	n.gossip = g
	g.own = g.localMeta()
	if err := g.own.checkSize(); err != nil {
		return err
	}
	c, err := g.config()
	if err != nil {
		return err
	}
	if n.isKeyless() && n.cfg.Hooks.Network == nil {
		n.log.Warn(
			"no gossip key is set: any process that can connect to the peer and gossip ports can join the cluster; set the same gossip key on every server",
		)
	}
	g.list, err = memberlist.Create(c)
	if err != nil {
		return fmt.Errorf("start gossip: %w", err)
	}
	return nil
}

// checkSize rejects metadata that is too large now or will be once the cluster has an ID, which would make memberlist panic.
func (m gossipMeta) checkSize() error {
	// Measure the metadata of a cluster member: with a cluster ID and without bootstrap-expect.
	m.ClusterID, m.Expect = uuid.Nil.String(), 0
	fits := func() bool {
		encoded, err := json.Marshal(m)
		return err == nil && len(encoded) <= memberlist.MetaMaxSize
	}
	name := []rune(m.Name)
	most := len(name)
	// Find the longest name that fits, so that the error can report the limit.
	for ; most > 0 && !fits(); most-- {
		m.Name = string(name[:most-1])
	}
	switch {
	case !fits():
		return fmt.Errorf("%w: the advertised addresses are too long for the 512 bytes of gossip metadata: %s, %s",
			ErrConfig, m.Peer, m.API)
	case most < len(name):
		return fmt.Errorf("%w: node_name has %d characters; at most %d fit in the gossip metadata", ErrConfig, len(name), most)
	}
	return nil
}

// config returns the memberlist configuration. Members are named by server ID, because node names need not be unique.
func (g *gossip) config() (*memberlist.Config, error) {
	cfg := &g.node.cfg
	c := memberlist.DefaultLANConfig()
	if cfg.Profile == ProfileWAN {
		c = memberlist.DefaultWANConfig()
	}
	c.Name = g.node.id()
	c.Label = cfg.ClusterName
	c.Keyring = g.node.keyring.gossip
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	c.Delegate, c.Events, c.Merge, c.Alive, c.Conflict = g, g, g, g, g
	c.DeadNodeReclaimTime = time.Second // promptly accept a server that returns with a new address
	c.GossipToTheDeadTime = time.Hour   // a server that was wrongly declared dead learns of it and can refute it
	c.LogOutput = nil
	c.Logger = slog.NewLogLogger(gossipLog{g.node.log.Handler()}, slog.LevelWarn)
	c.MsgpackUseNewTimeFormat = true
	if h := cfg.Hooks.Network; h != nil {
		c.Transport = h.Gossip
		return c, nil
	}
	host, port, err := g.resolveAddress("gossip", cfg.GossipAddr)
	if err != nil {
		return nil, err
	}
	c.BindAddr, c.BindPort, c.AdvertisePort = host, port, port
	if cfg.GossipAdvertise != "" {
		c.AdvertiseAddr, c.AdvertisePort, err = g.resolveAddress("gossip_advertise", cfg.GossipAdvertise)
		if err != nil {
			return nil, err
		}
	}
	if len(cfg.DialVia) > 0 {
		c.Transport, err = newRedirectTransport(c, cfg.DialVia)
		if err != nil {
			return nil, fmt.Errorf("start gossip: %w", err)
		}
	}
	return c, nil
}

// resolveAddress resolves a gossip address to an IP and a port. memberlist would treat a host name as "all interfaces".
func (g *gossip) resolveAddress(option, address string) (ip string, port int, err error) {
	found, err := net.ResolveTCPAddr("tcp", address)
	if err == nil && found.Zone != "" {
		err = errors.New("an IP address with a zone has no meaning on other machines")
	}
	if err != nil {
		return "", 0, fmt.Errorf("%w: %s %s: %w; use IP:PORT, or a name that this machine can resolve", ErrConfig, option, address, err)
	}
	if found.IP == nil {
		return "", found.Port, nil
	}
	if host, _, _ := net.SplitHostPort(address); found.IP.IsLoopback() && !isLoopback(host) {
		g.node.log.Warn("this name resolves to a loopback address, where other servers cannot reach this one; use the IP address instead",
			option, address, "ip", found.IP)
	}
	return found.IP.String(), found.Port, nil
}

// localMeta returns this node's current metadata.
func (g *gossip) localMeta() gossipMeta {
	n := g.node
	m := gossipMeta{ClusterID: n.clusterID(), Name: n.cfg.NodeName, Version: n.cfg.Version,
		OldestVersion: fsm.OldestStateVersion, NewestVersion: fsm.StateVersion, Peer: n.network.Address(), API: n.cfg.APIAddr}
	if m.ClusterID == "" {
		m.Expect = n.cfg.BootstrapExpect
	}
	return m
}

// publishMeta broadcasts this node's metadata if it has changed. After a failure, the next periodic exchange delivers it.
func (g *gossip) publishMeta() {
	now := g.localMeta()
	g.mu.Lock()
	same := now == g.own
	g.own = now
	g.mu.Unlock()
	if same {
		return
	}
	if err := g.list.UpdateNode(time.Second); err != nil {
		g.node.log.Debug("cannot publish this server's gossip metadata yet", "error", err)
	}
}

// NodeMeta implements memberlist.Delegate.
func (g *gossip) NodeMeta(int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	b, err := json.Marshal(g.own)
	if err != nil { // unreachable: the struct holds only strings and numbers
		return nil
	}
	return b
}

// NotifyMsg, GetBroadcasts, LocalState and MergeRemoteState implement memberlist.Delegate. They do nothing, because gossip carries only
// metadata.
func (g *gossip) NotifyMsg([]byte)                  {}
func (g *gossip) GetBroadcasts(_, _ int) [][]byte   { return nil }
func (g *gossip) LocalState(bool) []byte            { return nil }
func (g *gossip) MergeRemoteState(_ []byte, _ bool) {}

// NotifyJoin, NotifyLeave and NotifyUpdate implement memberlist.EventDelegate. Liveness comes from the event type, because memberlist does
// not update the State field of the node that it passes.
func (g *gossip) NotifyJoin(node *memberlist.Node)   { g.recordMember(node, true) }
func (g *gossip) NotifyLeave(node *memberlist.Node)  { g.recordMember(node, false) }
func (g *gossip) NotifyUpdate(node *memberlist.Node) { g.recordMember(node, true) }

// recordMember stores a server's metadata and liveness, and wakes joinCluster.
func (g *gossip) recordMember(node *memberlist.Node, alive bool) {
	s := gossipMember{id: node.Name, gossip: node.Address(), alive: alive}
	if json.Unmarshal(node.Meta, &s.gossipMeta) != nil {
		return // not a hoist server
	}
	g.mu.Lock()
	g.members[s.id] = s
	g.mu.Unlock()
	select {
	case g.dirty <- struct{}{}:
	default:
	}
}

// NotifyMerge implements memberlist.MergeDelegate: clusters never merge. peers is the whole member list of the other side, which is not
// identified. A server without a cluster also lists servers of other clusters, such as the members from before a recovery. The exchange is
// therefore rejected only if no live server in it is acceptable. NotifyAlive then checks each server.
func (g *gossip) NotifyMerge(peers []*memberlist.Node) error {
	others := slices.DeleteFunc(slices.Clone(peers), func(p *memberlist.Node) bool {
		return p.Name == g.node.id() || p.State != memberlist.StateAlive
	})
	if len(others) == 0 || slices.ContainsFunc(others, func(p *memberlist.Node) bool { return g.checkSameCluster(p) == nil }) {
		return nil
	}
	return g.NotifyAlive(others[0])
}

// NotifyAlive implements memberlist.AliveDelegate. An entry of this server itself is accepted even if it has the cluster ID from before a
// recovery, so that memberlist refutes it with the current metadata.
func (g *gossip) NotifyAlive(peer *memberlist.Node) error {
	if peer.Name == g.node.id() {
		return nil
	}
	err := g.checkSameCluster(peer)
	if err != nil {
		g.node.network.LogRejection(peer.Name, err.Error())
	}
	return err
}

// checkSameCluster returns an error for a server of another cluster. A server without a cluster is always accepted.
func (g *gossip) checkSameCluster(peer *memberlist.Node) error {
	var m gossipMeta
	if err := json.Unmarshal(peer.Meta, &m); err != nil {
		return fmt.Errorf("the gossip data of member %s cannot be read: %w; does it run a compatible release?", peer.Name, err)
	}
	own := g.node.clusterID()
	if own == "" || m.ClusterID == "" || own == m.ClusterID {
		return nil
	}
	return fmt.Errorf("%s (%s) belongs to cluster %s, this server to cluster %s: clusters cannot be merged; check --join, "+
		"or after a recovery empty the data directories of the servers that were not recovered", m.Name, peer.Address(), m.ClusterID, own)
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (g *gossip) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name == g.node.id() {
		g.mu.Lock()
		g.conflictAt = time.Now()
		g.mu.Unlock()
	}
	g.node.network.LogRejection(existing.Name,
		fmt.Sprintf("server id %s is known at %s and appears at %s: if it has restarted at a new address, this ends by itself; "+
			"if this lasts for minutes and both servers run, a data directory was copied, so empty one of them",
			existing.Name, existing.Address(), other.Address()))
}

// mayBeListedElsewhere reports whether the other servers may still have this server's previous address. They accept a new address only
// after they have declared the old one dead.
func (g *gossip) mayBeListedElsewhere() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.conflictAt) < time.Minute
}

// all returns every server ever seen, sorted by ID. That includes this server and dead ones.
func (g *gossip) all() []gossipMember {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.SortedFunc(maps.Values(g.members), func(a, b gossipMember) int {
		if a.id < b.id {
			return -1
		}
		return 1
	})
}

func (g *gossip) find(id string) (gossipMember, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, ok := g.members[id]
	return s, ok
}

// peerAddress returns the peer address that a server last advertised, or "" if it is unknown.
func (g *gossip) peerAddress(id string) string {
	if g == nil {
		return ""
	}
	s, _ := g.find(id)
	return s.Peer
}

// otherAddresses returns the gossip addresses of the other live servers, and of the cluster members that are considered dead.
func (g *gossip) otherAddresses() (alive, lost []string) {
	servers := g.node.servers()
	for _, s := range g.all() {
		switch {
		case s.id == g.node.id():
		case s.alive:
			alive = append(alive, s.gossip)
		case slices.ContainsFunc(servers, func(r raft.Server) bool { return string(r.ID) == s.id }):
			lost = append(lost, s.gossip)
		}
	}
	return alive, lost
}

// Close stops gossip without notifying the other servers.
func (g *gossip) Close() error {
	if g == nil || g.list == nil {
		return nil
	}
	return g.list.Shutdown()
}

// leave announces that this node is stopping; peers would otherwise consider it healthy for several seconds. The node remains a Raft
// member.
func (g *gossip) leave() {
	if g == nil || g.list == nil {
		return
	}
	if err := g.list.Leave(leaveTimeout); err != nil {
		g.node.log.Debug("cannot announce the shutdown by gossip", "error", err)
	}
}

const leaveTimeout = 300 * time.Millisecond
