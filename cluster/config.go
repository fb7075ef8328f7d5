package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

// Config configures a node. With only Store set, it describes a single in-memory node.
//
// The first of three servers that bootstrap a cluster:
//
//	cluster.Config{
//		Store: store, DataDir: "/var/lib/hoist", GossipKey: key,
//		PeerAddr: "10.0.0.1:7701", GossipAddr: "10.0.0.1:7702",
//		BootstrapExpect: 3, Join: []string{"10.0.0.2:7702", "10.0.0.3:7702"},
//	}
type Config struct {
	ClusterName string          // servers with a different name are rejected; default "hoist"
	NodeName    string          // display name; defaults to the host name
	DataDir     string          // empty keeps everything in memory
	LogStore    storage.LogKind // Raft log store; empty uses the data directory's existing store, or bolt for a new directory
	// PeerAddr is the HOST:PORT to listen on for other servers. If it and GossipAddr are empty, the node runs alone and opens no ports.
	PeerAddr        string
	PeerAdvertise   string // address that other servers connect to; defaults to PeerAddr
	GossipAddr      string // HOST:PORT to listen on for gossip, TCP and UDP
	GossipAdvertise string // address that other servers send gossip to; defaults to GossipAddr
	APIAddr         string // API address, advertised to the other servers for redirects and `hoist cluster members`
	// GossipKey encrypts gossip and the peer port. All servers share it, and it has 16, 24 or 32 bytes. It is required for non-loopback
	// addresses unless Insecure is set.
	GossipKey       []byte
	DefaultKey      func() []byte         // if not nil, supplies a key where GossipKey is empty; see keyring.configuredKey
	Insecure        bool                  // use no default key, and allow non-loopback addresses without a key
	Join            []string              // gossip addresses of servers of the cluster to join
	DialVia         map[string]string     // maps a member's peer or gossip address to the address to dial instead, for example behind NAT
	BootstrapExpect int                   // number of servers that create a new cluster together; 0: only join an existing one
	Profile         Profile               // default ProfileAuto
	Version         string                // release of this build, shown to the other servers
	Store           *fsm.Store            // receives the applied entries; required
	Logger          *slog.Logger          // nil disables logging
	Registerer      prometheus.Registerer // nil: metrics are kept but not registered

	PromoteAfter time.Duration // how long a new member must be healthy before it becomes a voter; default 10 s
	// DowngradeWindow is how long after the last server's upgrade all servers can still be downgraded. Features that need the new state
	// version are rejected meanwhile. The default, 0, activates the new version immediately.
	DowngradeWindow   time.Duration
	SnapshotThreshold uint64 // log entries between snapshots; default 16,384
	SnapshotBytes     int64  // bytes of log between snapshots, or twice the size of the last snapshot if that is more; default 8 MiB
	TrailingLogs      uint64 // log entries kept after a snapshot, for members that lag behind; default 65,536

	DiskReserve int64 // writes are rejected below this much free space or 5 % of the disk; default 256 MiB, at most a quarter of the disk
	// DiskBallast is the size of a file that reserves space and is deleted when the disk is full. The default is 64 MiB, at most 1/16 of
	// the disk. A negative value disables it.
	DiskBallast int64

	ArchiveRetention time.Duration // minimum age of archived audit events and rollout history before they are deleted; default 0: never

	StateQuota quota.Quota // the size to which this server lets ordinary writes grow the state; default: no quota

	// ClaimMemory begins a reservation of memory for the verification of a snapshot. need raises it to a size, or returns an error if that
	// much is not free, and release ends it. If ClaimMemory is nil, memory is not limited.
	ClaimMemory func() (need func(bytes int64) error, release func())

	Hooks Hooks
}

// Hooks replace parts of a node in tests. Production uses the zero value.
type Hooks struct {
	Wall    func() time.Time        // wall clock; nil uses time.Now
	Stores  *storage.Stores         // replaces DataDir
	Network *Network                // replaces TCP and UDP
	Raft    func(*raft.Config)      // modifies the Raft configuration
	Machine func(raft.FSM) raft.FSM // wraps the state machine; must return a raft.BatchingFSM
}

// Network replaces a node's sockets. Addresses are opaque strings that only the replacement interprets.
type Network struct {
	Listener net.Listener                                                  // accepts connections from peers
	Dial     func(address string, timeout time.Duration) (net.Conn, error) // connects to the Listener of another server
	Raft     func(raft.ServerAddressProvider) peer.RaftTransport           // nil runs Raft over Listener and Dial
	Gossip   memberlist.Transport                                          // nil disables gossip
}

// Profile names a set of Raft timeouts.
type Profile string

// The timing profiles. Auto tolerates stalls of more than a second, and replaces a leader whose process has ended without waiting for a
// timeout. LAN and WAN rely on fixed timeouts alone.
const (
	ProfileAuto Profile = "auto"
	ProfileLAN  Profile = "lan"
	ProfileWAN  Profile = "wan"
)

// timings are the timeouts of a profile.
type timings struct {
	// A follower starts an election after heartbeat without a leader's message. A leader steps down after lease without a quorum.
	heartbeat, lease time.Duration
	monitored        bool // a failoverMonitor runs
}

// lanHeartbeat is the heartbeat timeout of ProfileLAN.
const lanHeartbeat = 300 * time.Millisecond

// maxSilence returns the longest normal gap between a leader's messages. Freshness, readiness and retries depend on it, so they do not
// become slower with a profile that only postpones elections.
func (t timings) maxSilence() time.Duration {
	if t.monitored {
		return lanHeartbeat
	}
	return t.heartbeat
}

func (p Profile) timings() (timings, error) {
	switch p {
	case ProfileAuto: // no read relies on the lease, so it can be as long as Raft allows
		return timings{heartbeat: 1500 * time.Millisecond, lease: 1500 * time.Millisecond, monitored: true}, nil
	case ProfileLAN:
		return timings{heartbeat: lanHeartbeat, lease: 150 * time.Millisecond}, nil
	case ProfileWAN:
		return timings{heartbeat: 1500 * time.Millisecond, lease: 750 * time.Millisecond}, nil
	}
	return timings{}, fmt.Errorf("invalid profile %q: expected %q, %q or %q", p, ProfileAuto, ProfileLAN, ProfileWAN)
}

// ErrConfig wraps errors in a Config, so that the CLI can report them as usage errors.
var ErrConfig = errors.New("cluster: configuration")

// applyDefaults fills in defaults and runs the validation that needs no files or sockets.
func (c *Config) applyDefaults() error {
	if c.Store == nil {
		return fmt.Errorf("%w: Store is missing", ErrConfig)
	}
	if c.ClusterName == "" {
		c.ClusterName = "hoist"
	}
	if c.NodeName == "" {
		c.NodeName, _ = os.Hostname() // an empty name is allowed; the ID is displayed instead
	}
	if c.Profile == "" {
		c.Profile = ProfileAuto
	}
	if c.Profile == ProfileAuto && c.standalone() { // there are no other servers to monitor
		c.Profile = ProfileLAN
	}
	if _, err := c.Profile.timings(); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	switch c.LogStore {
	case "", storage.Bolt, storage.WAL:
	default:
		return fmt.Errorf("%w: invalid log store %q: expected %q or %q", ErrConfig, c.LogStore, storage.Bolt, storage.WAL)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.PromoteAfter == 0 {
		c.PromoteAfter = 10 * time.Second
	}
	if c.SnapshotThreshold == 0 {
		c.SnapshotThreshold = 16384
	}
	if c.SnapshotBytes == 0 {
		c.SnapshotBytes = 8 << 20
	}
	if c.TrailingLogs == 0 {
		c.TrailingLogs = 65536
	}
	if c.DiskReserve <= 0 {
		c.DiskReserve = defaultReserve
	}
	if c.DiskBallast == 0 {
		c.DiskBallast = defaultBallast
	}
	c.DiskBallast = max(c.DiskBallast, 0)
	if c.Hooks.Wall == nil {
		c.Hooks.Wall = time.Now
	}
	if c.BootstrapExpect < 0 {
		return fmt.Errorf("%w: bootstrap-expect is %d: use the number of servers that create the cluster", ErrConfig, c.BootstrapExpect)
	}
	return c.checkNetwork()
}

// checkNetwork rejects addresses that peers could not use, and non-loopback ports without a gossip key.
func (c *Config) checkNetwork() error {
	if (c.PeerAddr == "") != (c.GossipAddr == "") {
		return fmt.Errorf("%w: set both the peer and the gossip address, or neither", ErrConfig)
	}
	if c.standalone() {
		if len(c.Join) > 0 || c.BootstrapExpect > 1 {
			return fmt.Errorf("%w: join and bootstrap-expect above 1 need a peer and a gossip address", ErrConfig)
		}
		return nil
	}
	if c.Hooks.Network != nil {
		return nil
	}
	switch len(c.GossipKey) {
	case 0, 16, 24, 32:
	default:
		return fmt.Errorf("%w: the gossip key has %d bytes: use one of 32 bytes", ErrConfig, len(c.GossipKey))
	}
	if len(c.ClusterName) > memberlist.LabelMaxSize {
		return fmt.Errorf("%w: cluster_name has %d bytes; use at most %d", ErrConfig, len(c.ClusterName), memberlist.LabelMaxSize)
	}
	for _, a := range []struct{ name, listen, advertise string }{
		{"peer", c.PeerAddr, c.PeerAdvertise}, {"gossip", c.GossipAddr, c.GossipAdvertise},
	} {
		host, _, err := net.SplitHostPort(a.listen)
		if err != nil {
			return fmt.Errorf("%w: %s address %q: %w", ErrConfig, a.name, a.listen, err)
		}
		if a.advertise != "" {
			if host, _, err := net.SplitHostPort(a.advertise); err != nil || isUnspecified(host) {
				return fmt.Errorf("%w: %s advertise address %q cannot be used by other servers: use HOST:PORT",
					ErrConfig, a.name, a.advertise)
			}
		}
		if isUnspecified(host) && a.advertise == "" {
			return fmt.Errorf("%w: %s address %q listens on all interfaces: set the advertise address to the one that other servers use",
				ErrConfig, a.name, a.listen)
		}
		if !isLoopback(host) && len(c.GossipKey) == 0 && !c.Insecure {
			return fmt.Errorf(
				"%w: %s address %q is not a loopback address, so other machines can connect: set a gossip key, or allow unauthenticated joins with --insecure",
				ErrConfig,
				a.name,
				a.listen,
			)
		}
	}
	return nil
}

// standalone reports whether the node runs without a network, as in `hoist dev`.
func (c *Config) standalone() bool { return c.PeerAddr == "" && c.Hooks.Network == nil }

func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}

func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
