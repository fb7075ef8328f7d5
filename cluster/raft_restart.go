package cluster

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
)

// maxRestarts is the number of Raft restarts allowed per minute. Beyond that, the process exits so that its supervisor restarts it.
const maxRestarts = 3

// raftInstance is one running Raft and a signal for its shutdown.
type raftInstance struct {
	*raft.Raft
	markEnded func()        // closes ended
	ended     chan struct{} // closed after shutdown
}

func newRaftInstance(r *raft.Raft) *raftInstance {
	ended := make(chan struct{})
	return &raftInstance{Raft: r, markEnded: sync.OnceFunc(func() { close(ended) }), ended: ended}
}

// stop shuts the instance down permanently.
func (i *raftInstance) stop() error {
	defer i.markEnded()
	return i.Shutdown().Error()
}

// failOnShutdown makes a future fail when this instance shuts down. Raft never completes calls that it had enqueued but not processed at
// shutdown (hashicorp/raft#498). Some futures have a ShutdownCh for that purpose, but Raft sets it only on its internal ones, so it is set
// here by reflection.
func (i *raftInstance) failOnShutdown(f raft.Future) {
	if r, ok := f.(releasingFuture); ok {
		f = r.Future
	}
	future := reflect.ValueOf(f)
	if future.Kind() != reflect.Pointer || future.Elem().Kind() != reflect.Struct {
		return // an error future, which is already complete
	}
	if way := future.Elem().FieldByName("ShutdownCh"); way.IsValid() && way.CanSet() && way.IsNil() {
		way.Set(reflect.ValueOf(i.ended))
	}
}

// raft returns the running Raft instance. Callers must not cache it, because a restart replaces it.
func (n *Node) raft() *raft.Raft {
	if e := n.runner.instance.Load(); e != nil {
		return e.Raft
	}
	return nil
}

// aheadOfLog reports whether Raft claims entries that its log does not hold. This happens when a follower with a diverged log installs a
// snapshot that ends before its own last entry: Raft empties the log on disk but keeps the old last index in memory. It then rejects every
// entry after the snapshot and receives the same snapshot forever. Worse, it could win an election with entries that it does not have.
//
// For example, the follower's log ended at 120 and the snapshot at 100. The log on disk is now empty, but Raft still reports 120.
func (rr *raftRunner) aheadOfLog() bool {
	believed := rr.node.raft().LastIndex() // read before the disk, so that concurrent appends cause no false positive
	last, err := rr.node.disk.LastIndex()
	if err != nil {
		return false // the node is closing
	}
	list, err := rr.node.stores.Snapshots.List()
	if err != nil || len(list) == 0 || last >= list[0].Index {
		return believed > last
	}
	return believed > list[0].Index || believed == list[0].Index && rr.endsInAnotherTerm(believed, list[0].Term)
}

// endsInAnotherTerm reports whether Raft's last entry has the given index but a different term.
func (rr *raftRunner) endsInAnotherTerm(index, term uint64) bool {
	stats := rr.node.raft().Stats()
	return stats["last_log_index"] == strconv.FormatUint(index, 10) && stats["last_log_term"] != strconv.FormatUint(term, 10)
}

// restartIfAhead restarts Raft if it is ahead of its log. After a snapshot install, it runs before the leader gets the response.
func (rr *raftRunner) restartIfAhead() {
	if !rr.aheadOfLog() {
		return
	}
	rr.node.log.Warn("the log differed from the leader's and was replaced by a snapshot; raft is restarted",
		"last", rr.node.raft().LastIndex())
	rr.restartOrFail()
}

// restartOrFail restarts Raft, and fails the node if that is impossible.
func (rr *raftRunner) restartOrFail() {
	if err := rr.restartRaft(); err != nil {
		rr.node.failf(storage.ExitDisk, "raft could not be restarted: %v; restart the server, which repairs the log", err)
	}
}

// checkAhead runs once a second. A full disk, on which the log can be truncated but not appended to, causes the same inconsistency. It also
// occurs briefly while Raft modifies its log, so only two consecutive observations trigger a restart.
func (rr *raftRunner) checkAhead() {
	if !rr.aheadOfLog() {
		rr.aheadAt = 0
		return
	}
	believed := rr.node.raft().LastIndex()
	if rr.aheadAt == believed {
		rr.aheadAt = 0
		rr.restartIfAhead()
		return
	}
	rr.aheadAt = believed
}

// restartRaft replaces the running Raft instance with a new one on the same log, state, transport and configuration. In-flight writes get
// an unknown outcome and are retried with their request ID.
func (rr *raftRunner) restartRaft() error {
	// Close takes this lock before it stops Raft, so it never misses an instance that is being started.
	rr.restarting.Lock()
	defer rr.restarting.Unlock()
	if rr.node.closing.Load() {
		return nil
	}
	now := time.Now()
	recent := rr.restarts[:0]
	for _, at := range rr.restarts {
		if now.Sub(at) < time.Minute {
			recent = append(recent, at)
		}
	}
	rr.restarts = append(recent, now)
	if len(rr.restarts) > maxRestarts {
		return fmt.Errorf("it was restarted %d times within a minute, and the fault persists", len(rr.restarts)-1)
	}
	if err := rr.instance.Load().stop(); err != nil {
		return err
	}
	if err := rr.newRaft(rr.raftConfig(rr.notify)); err != nil {
		return err
	}
	rr.node.metrics.restarts.Inc()
	rr.node.changed.raise()
	return nil
}

// newRaft starts a Raft instance on the node's stores.
func (rr *raftRunner) newRaft(c *raft.Config) error {
	var machine raft.FSM = rr.node.machine
	if rr.node.cfg.Hooks.Machine != nil {
		machine = rr.node.cfg.Hooks.Machine(machine)
	}
	var r *raft.Raft
	// NewRaft can return an error for a corrupt entry. A running Raft would panic instead, so GuardedLog.GetLog fails the node while
	// Running is set.
	rr.node.disk.Running.Store(false)
	err := storage.CatchPanic("the log", func() (err error) {
		r, err = raft.NewRaft(c, machine, rr.node.logs, rr.node.disk, rr.node.stores.Snapshots, rr.node.transport.ForRaft())
		return err
	})
	rr.node.disk.Running.Store(true)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	r.RegisterObserver(raft.NewObserver(rr.observations, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	}))
	rr.instance.Store(newRaftInstance(r))
	rr.node.transport.Raft.Store(r)
	return nil
}
