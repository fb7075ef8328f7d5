package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/cluster/storage"
)

// Virtual is a World inside a testing/synctest bubble. It runs real nodes, rollout controllers, APIs and subscribers over a simulated
// network, disks and clocks.
type Virtual struct {
	t       testing.TB
	cluster *clustertest.Cluster
	tape    *clustertest.Tape // what every node applied
	history *History
	source  *provider      // serves the metrics of rollouts
	gate    chan struct{}  // held while processes start or stop; waiting on a mutex would stop the bubble's clock
	running sync.WaitGroup // requests in flight

	mu        sync.Mutex
	processes map[string]*virtualProcess // running processes, by node
	removed   map[string]bool            // nodes that were removed from the cluster
	exits     []Violation                // exits that no fault explains
	closing   bool                       // prevents supervisors from restarting processes
}

var _ World = (*Virtual)(nil)

// NewVirtual starts a world inside the calling bubble. The caller must call Close before the bubble's function returns.
func NewVirtual(t testing.TB, h *History, o clustertest.Options) *Virtual {
	v := &Virtual{t: t, history: h, tape: clustertest.NewTape(), source: &provider{}, gate: make(chan struct{}, 1),
		processes: map[string]*virtualProcess{}, removed: map[string]bool{}}
	o.Tape = v.tape
	v.cluster = clustertest.Start(t, o)
	for _, m := range v.cluster.Members() {
		v.startServices(m)
	}
	return v
}

// Cluster returns the underlying cluster, for scenarios that need more than World.
func (v *Virtual) Cluster() *clustertest.Cluster { return v.cluster }

// Close stops every process of the world.
func (v *Virtual) Close() {
	v.Heal()
	v.mu.Lock()
	v.closing = true
	v.mu.Unlock()
	defer v.lockLifecycle()()
	for _, m := range v.cluster.Members() {
		v.stopServices(m.Name)
	}
	v.running.Wait()
}

// lockLifecycle prevents processes from starting and stopping until the returned function is called.
func (v *Virtual) lockLifecycle() func() {
	v.gate <- struct{}{}
	return func() { <-v.gate }
}

func (v *Virtual) member(node string) *clustertest.Member {
	for _, m := range v.cluster.Members() {
		if m.Name == node {
			return m
		}
	}
	return nil
}

// Nodes implements World.
func (v *Virtual) Nodes() (names []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, m := range v.cluster.Members() {
		if !v.removed[m.Name] {
			names = append(names, m.Name)
		}
	}
	return names
}

// Up implements World.
func (v *Virtual) Up(node string) bool {
	m := v.member(node)
	return m != nil && m.Node() != nil
}

// Leader implements World.
func (v *Virtual) Leader() string {
	if l := v.cluster.Leader(); l != nil {
		return l.Name
	}
	return ""
}

// Line implements World.
func (v *Virtual) Line(from, to string, l Line) error {
	v.cluster.Network.Set(from, to, l)
	return nil
}

// Crash implements World.
func (v *Virtual) Crash(node string) error {
	defer v.lockLifecycle()()
	return v.crash(node)
}

// crash is Crash for callers that hold the gate.
func (v *Virtual) crash(node string) error {
	m := v.member(node)
	if m == nil || m.Node() == nil {
		return nil
	}
	v.cluster.Crash(m)
	v.history.Mark(MarkCrash, node, "")
	v.stopServices(node)
	return nil
}

// Restart implements World.
func (v *Virtual) Restart(node string) error {
	defer v.lockLifecycle()()
	return v.restart(node)
}

// restart is Restart for callers that hold the gate.
func (v *Virtual) restart(node string) error {
	m := v.member(node)
	if m == nil || m.Node() != nil || v.isNodeRemoved(node) {
		return nil
	}
	return v.start(m, v.cluster.Seeds())
}

// start starts a process. An immediate exit, such as that of a removed server, is passed to exited.
func (v *Virtual) start(m *clustertest.Member, seeds []string) error {
	err := v.cluster.TryStart(m, 0, seeds)
	if exit := (*storage.ExitError)(nil); errors.As(err, &exit) {
		v.exited(m.Name, exit)
		return nil
	}
	if err != nil {
		return err
	}
	v.history.Mark(MarkStart, m.Name, "")
	v.startServices(m)
	return nil
}

// Stop stops a process gracefully, as a rolling restart does.
func (v *Virtual) Stop(node string) error {
	defer v.lockLifecycle()()
	m := v.member(node)
	if m == nil || m.Node() == nil {
		return nil
	}
	v.cluster.Stop(m)
	v.stopServices(node)
	return nil
}

func (v *Virtual) isNodeRemoved(node string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.removed[node]
}

// exited records why a process exited. Divergence, an unknown version, and an error without an exit code are violations, because no fault
// explains them.
func (v *Virtual) exited(node string, why error) {
	v.history.Mark(MarkExit, node, why.Error())
	v.mu.Lock()
	defer v.mu.Unlock()
	var exit *storage.ExitError
	if !errors.As(why, &exit) {
		v.exits = append(v.exits, newViolation(Recovery, v.history.Now(), "%s ended: %v", node, why))
		return
	}
	switch exit.Code {
	case storage.ExitRemoved:
		v.removed[node] = true
	case storage.ExitDivergence, storage.ExitUnknownVersion:
		v.exits = append(v.exits, newViolation(EqualHashes, v.history.Now(), "%s ended with code %d: %v", node, exit.Code, exit))
	}
}

// ExitViolations returns the process exits that no fault explains.
func (v *Virtual) ExitViolations() []Violation {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.exits)
}

// Pause implements World.
func (v *Virtual) Pause(node string) error {
	v.cluster.Network.Pause(node)
	return nil
}

// Resume implements World.
func (v *Virtual) Resume(node string) error {
	v.cluster.Network.Resume(node)
	return nil
}

// Disk implements World.
func (v *Virtual) Disk(node string, d Disk) error {
	m := v.member(node)
	if m == nil {
		return nil
	}
	switch {
	case d.Torn:
		m.Disk.Tear(d.Err)
	default:
		m.Disk.Fail(d.Err)
	}
	free := uint64(clustertest.DiskSize)
	if d.Low {
		free /= 100
	}
	m.Disk.SetFree(free)
	m.Disk.Slow(max(d.Sync, healthySync))
	if d.Hang {
		m.Disk.Hang()
	} else {
		m.Disk.Release()
	}
	return nil
}

const healthySync = 100 * time.Microsecond

// Clock implements World.
func (v *Virtual) Clock(node string, offset time.Duration, drift float64) error {
	if m := v.member(node); m != nil {
		m.Skew(offset, drift)
	}
	return nil
}

// Metrics implements World.
func (v *Virtual) Metrics(m Metric) error {
	v.source.setBehavior(m)
	return nil
}

// Join implements World.
func (v *Virtual) Join(context.Context) (string, error) {
	defer v.lockLifecycle()()
	m := v.cluster.Add()
	return m.Name, v.start(m, v.cluster.Seeds())
}

// Remove implements World.
func (v *Virtual) Remove(ctx context.Context, node string) error {
	for _, other := range v.cluster.Up() {
		if other.Name == node || v.isNodeRemoved(other.Name) {
			continue
		}
		n := other.Node()
		if n == nil {
			continue
		}
		// With fewer voters, the next crash would be a loss of quorum.
		if countVoters(n) <= minNodes {
			return nil
		}
		if err := n.Remove(ctx, node, false); err != nil {
			return fmt.Errorf("remove %s: %w", node, err)
		}
		v.mu.Lock()
		v.removed[node] = true
		v.mu.Unlock()
		return nil
	}
	return errors.New("no other node is running")
}

// countVoters returns the number of voters that a node knows.
func countVoters(n *cluster.Node) (count int) {
	for _, m := range n.Status().Members {
		if m.Role == "leader" || m.Role == "voter" {
			count++
		}
	}
	return count
}

// Heal implements World.
func (v *Virtual) Heal() {
	v.cluster.Network.Heal()
	v.source.setBehavior(Metric{})
	for _, m := range v.cluster.Members() {
		_ = v.Disk(m.Name, Disk{}) // cannot fail
		m.Skew(0, 0)
	}
	defer v.lockLifecycle()()
	for _, node := range v.Nodes() {
		if err := v.restart(node); err != nil {
			v.t.Errorf("restart %s: %v", node, err)
		}
	}
}

// Client implements World.
func (v *Virtual) Client(node string) Client { return virtualClient{v, node} }

// Address implements World.
func (v *Virtual) Address(node string) string { return "http://" + node }

// HTTP implements World.
func (v *Virtual) HTTP(int) connect.HTTPClient { return inMemoryHTTP{v} }

// Dump implements World.
func (v *Virtual) Dump() Dump {
	d := Dump{Clashes: v.tape.Conflicts()}
	for _, a := range v.tape.Entries() {
		e := Entry{Entry: a.Entry, Applied: int64(a.At.Sub(v.history.startedAt)), Config: a.Data == nil}
		for _, s := range a.Servers {
			e.Members = append(e.Members, string(s.ID))
			if s.Suffrage == 0 { // raft.Voter
				e.Voters = append(e.Voters, string(s.ID))
			}
		}
		d.Entries = append(d.Entries, e)
	}
	for _, s := range v.tape.StateHashes() {
		d.Sightings = append(d.Sightings, StateHash{Node: s.Member, Epoch: s.Epoch, Index: s.Index, Domain: s.Domain, Full: s.Full})
	}
	for _, m := range v.cluster.Up() {
		node, store := m.Running()
		if node == nil || v.isNodeRemoved(m.Name) {
			continue
		}
		s := store.State()
		seq, head := s.AuditHead()
		d.Nodes = append(d.Nodes, FinalState{Node: m.Name, ServerID: node.Status().NodeID, Epoch: s.Epoch(), Index: s.Index(),
			Domain: s.DomainHash(), Full: s.FullHash(), AuditSeq: seq, AuditHead: head})
	}
	return d
}

// Installs returns the times at which a node received a snapshot.
func (v *Virtual) Installs(node string) []time.Time { return v.tape.Installs(node) }
