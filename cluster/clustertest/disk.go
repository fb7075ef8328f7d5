package clustertest

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
)

// Disk is a node's simulated storage, which survives crashes. A write becomes durable when its sync completes, so a crash loses exactly the
// writes that have not returned yet.
type Disk struct {
	inner *storage.Stores // the durable data

	mu          sync.Mutex
	generation  int           // incremented at each crash
	sync        time.Duration // sync latency
	err         error         // error returned by log writes; nil if they succeed
	all         bool          // err also applies to all other writes
	appendsOnly bool          // err applies only to appends
	torn        bool          // a failing append still stores half of its batch
	hung        chan struct{} // closed when a hang is over
	space       diskSpace
}

// NewDisk makes an empty disk.
func NewDisk() *Disk {
	return &Disk{inner: storage.MemoryStores(), sync: 100 * time.Microsecond, space: diskSpace{free: DiskSize}}
}

// Crash discards unsynced writes, and all later writes of the old process.
func (d *Disk) Crash() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.generation++
	d.err, d.all, d.torn, d.appendsOnly = nil, false, false, false
	d.release()
}

// Tear makes writes to the log fail with err after half of a batch was stored.
func (d *Disk) Tear(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err, d.all, d.torn, d.appendsOnly = err, false, true, false
}

// Fail makes log writes fail with err. Passing nil clears the fault.
func (d *Disk) Fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err, d.all, d.torn, d.appendsOnly = err, false, false, false
}

// FailAppends makes appends fail with err, while truncations succeed. Passing nil clears the fault.
func (d *Disk) FailAppends(err error) {
	d.Fail(err)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.appendsOnly = err != nil
}

// FailAll makes every write fail with err, including terms and votes. Passing nil clears the fault.
func (d *Disk) FailAll(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err, d.all, d.torn, d.appendsOnly = err, true, false, false
}

// Length returns the number of entries in the log.
func (d *Disk) Length() (uint64, error) {
	first, err := d.inner.Log.FirstIndex()
	if err != nil {
		return 0, err
	}
	last, err := d.inner.Log.LastIndex()
	return last + 1 - first, err
}

// Slow sets the latency of each sync.
func (d *Disk) Slow(sync time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sync = sync
}

// Hang blocks writes until Crash or Release is called.
func (d *Disk) Hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hung == nil { // replacing the channel would strand writes that are already blocked
		d.hung = make(chan struct{})
	}
}

// Release ends a hang and lets the blocked writes complete.
func (d *Disk) Release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.release()
}

func (d *Disk) release() {
	if d.hung != nil {
		close(d.hung)
		d.hung = nil
	}
}

// stores returns the current process's view of the disk.
func (d *Disk) stores() *storage.Stores {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := &view{LogStore: d.inner.Log, StableStore: d.inner.Stable, disk: d, generation: d.generation}
	return &storage.Stores{
		Log:       v,
		Stable:    v,
		Snapshots: &snapshotView{d.inner.Snapshots, v},
		Files:     &filesView{d.inner.Files, v},
		DiskSpace: d,
	}
}

// view gives one process access to the disk. After a crash, its generation no longer matches the disk's, and its writes are discarded.
type view struct {
	raft.LogStore
	raft.StableStore
	disk       *Disk
	generation int
}

// write performs a write after the sync latency, unless the process has crashed by then. log is true for writes of log entries, the only
// ones that Fail, Tear and FailAppends affect.
func (v *view) write(log bool, do func() error) error {
	v.disk.mu.Lock()
	wait, hung, err, all := v.disk.sync, v.disk.hung, v.disk.err, v.disk.all
	if v.disk.space.free == 0 {
		v.disk.mu.Unlock()
		return syscall.ENOSPC
	}
	v.disk.mu.Unlock()
	if hung != nil {
		<-hung
	}
	time.Sleep(wait)
	if err != nil && (log || all) {
		return err
	}
	v.disk.mu.Lock()
	defer v.disk.mu.Unlock()
	switch {
	case v.disk.generation == v.generation:
		return do()
	case log: // fail, so that a sole voter cannot continue to commit
		return errCrashed
	}
	return nil // the network is cut, so no peer sees this success; an error would make Raft panic
}

var errCrashed = errors.New("clustertest: the process that writes has crashed")

func (v *view) StoreLog(l *raft.Log) error { return v.StoreLogs([]*raft.Log{l}) }

func (v *view) StoreLogs(logs []*raft.Log) error {
	err := v.write(true, func() error { return v.LogStore.StoreLogs(logs) })
	// A torn write returns the error but still stores half of its entries.
	if v.disk.tears() && err != nil && len(logs) > 1 {
		return errors.Join(err, v.write(false, func() error { return v.LogStore.StoreLogs(logs[:len(logs)/2]) }))
	}
	return err
}

func (d *Disk) tears() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.torn
}

func (v *view) DeleteRange(low, high uint64) error {
	v.disk.mu.Lock()
	spared := v.disk.appendsOnly
	v.disk.mu.Unlock()
	return v.write(!spared, func() error { return v.LogStore.DeleteRange(low, high) })
}

func (v *view) Set(key, value []byte) error {
	return v.write(false, func() error { return v.StableStore.Set(key, value) })
}

func (v *view) SetUint64(key []byte, value uint64) error {
	return v.write(false, func() error { return v.StableStore.SetUint64(key, value) })
}

// filesView applies a view to the metadata files.
type filesView struct {
	storage.Files
	view *view
}

func (f *filesView) WriteFile(name string, data []byte) error {
	return f.view.write(false, func() error { return f.Files.WriteFile(name, data) })
}

// snapshotView applies a view to snapshots, which are written when they are closed.
type snapshotView struct {
	raft.SnapshotStore
	view *view
}

func (s *snapshotView) Create(
	version raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, servers, serversIndex, t)
	return &sinkView{sink, s.view}, err
}

type sinkView struct {
	raft.SnapshotSink
	view *view
}

func (s *sinkView) Close() error { return s.view.write(false, s.SnapshotSink.Close) }
