package chaos

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
)

// World is a cluster into which faults can be injected. An unsupported fault returns errors.ErrUnsupported, and its nemesis then has no
// effect.
type World interface {
	Nodes() []string                    // all nodes, running or not, in creation order
	Up(node string) bool                // reports whether the node's process is running
	Leader() string                     // the leader of an established term; empty if none is known
	Client(node string) Client          // talks to one node only
	Address(node string) string         // the node's API address, for subscribers
	HTTP(client int) connect.HTTPClient // reaches the APIs
	Line(from, to string, l Line) error
	Crash(node string) error
	Restart(node string) error // starts a node that is down, which then finds its peers
	Pause(node string) error   // suspends the node until Resume or Heal
	Resume(node string) error
	Disk(node string, d Disk) error
	Clock(node string, offset time.Duration, drift float64) error // skews the wall clock; drift 0.05 gains 3 s a minute
	Metrics(m Metric) error                                       // sets what the metric queries of rollouts return
	Join(ctx context.Context) (string, error)                     // adds a node
	Remove(ctx context.Context, node string) error                // removes a node permanently
	Heal()                                                        // removes all faults, restarts stopped nodes, and resets clocks
	Dump() Dump                                                   // call after Heal, once the cluster is idle
}

// Client performs operations on one node.
type Client interface {
	// Do performs op.Input and fills in Outcome, Epoch, Revision and Result. It returns no later than when ctx is done.
	Do(ctx context.Context, op *Op)
}

// Line is the fault state of the link from one node to another. The zero value is healthy.
type Line = clustertest.Fault

// Disk is the fault state of a node's storage. The zero value is healthy.
type Disk struct {
	Hang bool          // syncs wait until the disk is healthy again
	Sync time.Duration // duration of a sync; 0 for the default
	Err  error         // returned by log writes
	Low  bool          // 1 % of the space is free, at which only urgent writes are accepted
	Torn bool          // with Err: half of a batch is still stored
}

// Metric is the behaviour of the metric provider. The zero value is healthy and reports no failures.
type Metric struct {
	Value float64       // the error rate
	NaN   bool          // returns NaN
	Empty bool          // returns no series
	Down  bool          // returns an error
	Delay time.Duration // delays every response
}

// Dump is the nodes' own state at the end of a run.
type Dump struct {
	Entries   []Entry      // the committed log, from index 1 (or from the first kept), without gaps
	Nodes     []FinalState // one for each running node
	Sightings []StateHash  // hashes sampled during the run; may be empty
	Clashes   []string     // two nodes applied different entries at one index; may be empty
}

// Entry is one committed log entry.
type Entry struct {
	fsm.Entry
	Applied int64    // when the first node applied it, on the history's clock; 0 if unknown
	Voters  []string // configuration entries: the IDs of the voters
	Members []string // configuration entries: the IDs of all servers
	Config  bool     // it is a configuration entry
}

// FinalState is the state of one node at the end of a run.
type FinalState struct {
	Node, ServerID string
	Epoch          string
	Index          uint64
	Domain, Full   string // hashes, hex
	AuditSeq       uint64
	AuditHead      string
}

// StateHash is the hash of one node's state at one index.
type StateHash struct {
	Node   string
	Epoch  string
	Index  uint64
	Domain string
	Full   string
}
