package storage

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	hangAfter     = 2 * time.Second        // a write that takes longer means that the disk hangs
	hangTicks     = 8                      // hangAfter is counted in this many timer ticks; see watchdog
	failureWindow = time.Minute            // two failed writes within this time end the process
	fullPause     = 100 * time.Millisecond // retry interval for writing a term or a vote to a full disk
	opSet         = "set"                  // a term or a vote
)

var errStoreClosed = errors.New("the log store is closed")

// GuardedLog shields Raft from disk failures. It times every write, and fails the node when the disk hangs or keeps failing. Close waits
// for calls in progress. A hung write never returns an error: it may still succeed, and a leader that assumed otherwise would be wrong
// about its own log.
//
// Failed writes are handled as follows:
//
//	                           log entries                 term or vote
//	the disk is full           error; a leader steps down  blocks until there is space
//	first failure              error; a leader steps down  the process exits
//	second failure in 1 min    the process exits           the process exits
//	no result after 2 s        the process exits           the process exits
type GuardedLog struct {
	raft.LogStore
	Stable    raft.StableStore
	Duration  *prometheus.HistogramVec
	Fail      func(error)   // reports a fatal error, after which the process exits
	Isolate   func()        // closes the peer connections, so that a node with a hung disk loses leadership
	FreeSpace func() bool   // called when the disk is full; returns true if the write should be retried
	End       func()        // exits the calling goroutine, because Raft would panic on the error; if nil, Raft gets the error
	Running   atomic.Bool   // raft is running and reads the log
	Covered   func() uint64 // returns the last index that the newest snapshot covers
	Absent    func()        // called while a term or vote is blocked on a full disk, during which this node cannot lead

	mu       sync.RWMutex
	closed   bool           // new calls are rejected
	users    sync.WaitGroup // calls in progress
	failedAt time.Time      // time of the last failed write, excluding a full disk
}

// IsMonotonic makes raft delete the whole log when it installs a snapshot. Otherwise a follower whose log differs would get the
// same snapshot again and again.
func (l *GuardedLog) IsMonotonic() bool { return true }

// enter counts a call, so that Close can wait for it.
func (l *GuardedLog) enter() error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return errStoreClosed
	}
	l.users.Add(1)
	return nil
}

// Close rejects further calls and waits for those in progress. The wrapped stores can be closed afterwards.
func (l *GuardedLog) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.users.Wait()
}

// write runs a durable write under the watchdog.
func (l *GuardedLog) write(op string, do func() error) error {
	if err := l.enter(); err != nil {
		return err
	}
	defer l.users.Done()
	err := l.writeWatched(op, func() error { return CatchPanic("the log", do) })
	if IsFull(err) {
		return l.handleFullDisk(op, do, err)
	}
	if err != nil {
		l.recordFailure(op, err)
	}
	return err
}

// writeTerm writes a term or a vote. Raft panics if that fails, so the node shuts down cleanly instead of returning the error.
func (l *GuardedLog) writeTerm(do func() error) error {
	err := l.write(opSet, do)
	if err == nil || l.End == nil || errors.Is(err, errStoreClosed) {
		return err
	}
	l.Fail(&ExitError{
		Code:   ExitDisk,
		Detail: fmt.Sprintf("a term or a vote cannot be written (%v); check the disk of the data directory, then start again", err),
	})
	l.Isolate()
	l.End()
	return err
}

// writeWatched runs a write under the watchdog and records its latency.
func (l *GuardedLog) writeWatched(op string, do func() error) error {
	start := time.Now()
	watched := startWatchdog(func() {
		l.Fail(&ExitError{
			Code: ExitDisk,
			Detail: fmt.Sprintf("the disk hangs: %s takes longer than %s; check the disk of the data directory, then start again",
				op, hangAfter),
		})
		l.Isolate()
	})
	err := do()
	watched.stop()
	l.Duration.WithLabelValues(op).Observe(time.Since(start).Seconds())
	return err
}

// handleFullDisk handles a write that failed for lack of space, which is not fatal. A failed append makes a leader step down, and the
// entries are resent later. Raft panics if a term or vote cannot be written, so those writes block until there is space, and the node does
// not participate meanwhile.
func (l *GuardedLog) handleFullDisk(op string, do func() error, err error) error {
	if l.FreeSpace() {
		err = l.writeWatched(op, do)
	}
	for op == opSet && IsFull(err) && !l.isClosed() {
		l.Absent()
		time.Sleep(fullPause)
		err = l.writeWatched(op, do)
	}
	if err != nil && !IsFull(err) {
		l.recordFailure(op, err)
	}
	return err
}

func (l *GuardedLog) isClosed() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.closed
}

// recordFailure fails the node on the second write error within a minute. After one error Raft only steps down, and a node that keeps
// failing could be elected again.
func (l *GuardedLog) recordFailure(op string, err error) {
	l.mu.Lock()
	again := !l.failedAt.IsZero() && time.Since(l.failedAt) < failureWindow
	l.failedAt = time.Now()
	l.mu.Unlock()
	if again {
		l.Fail(&ExitError{
			Code: ExitDisk,
			Detail: fmt.Sprintf(
				"the log cannot be written (%s: %v), twice within a minute; check the disk of the data directory, then start again",
				op, err),
		})
		l.Isolate()
	}
}

// FirstIndex implements raft.LogStore. It and the methods below fail once the log is closed.
func (l *GuardedLog) FirstIndex() (uint64, error) {
	if err := l.enter(); err != nil {
		return 0, err
	}
	defer l.users.Done()
	return l.LogStore.FirstIndex()
}

func (l *GuardedLog) LastIndex() (uint64, error) {
	if err := l.enter(); err != nil {
		return 0, err
	}
	defer l.users.Done()
	return l.LogStore.LastIndex()
}

// GetLog reads an entry. Raft panics on any error for an entry that it needs, so corruption is never returned to a running Raft. A corrupt
// entry that a snapshot covers is reported as deleted; any other shuts the node down cleanly.
func (l *GuardedLog) GetLog(index uint64, log *raft.Log) error {
	if err := l.enter(); err != nil {
		return err
	}
	defer l.users.Done()
	err := l.LogStore.GetLog(index, log)
	// The entry may be missing only because raft is replacing it, so it is read once more.
	if errors.Is(err, raft.ErrLogNotFound) && l.inRange(index) {
		if err = l.LogStore.GetLog(index, log); errors.Is(err, raft.ErrLogNotFound) { // the entry is really lost
			err = Corrupted("the log", fmt.Errorf("entry %d is missing", index))
		}
	}
	var corrupt *CorruptError
	switch {
	case !errors.As(err, &corrupt) || !l.Running.Load():
		return err
	case index <= l.Covered():
		return raft.ErrLogNotFound
	}
	l.Fail(&ExitError{
		Code:   ExitDisk,
		Detail: err.Error() + "; restart the server: it quarantines the data and copies it from the other servers",
	})
	l.Isolate()
	l.End()
	return err
}

// inRange reports whether index lies between the log's first and last index.
func (l *GuardedLog) inRange(index uint64) bool {
	first, err := l.LogStore.FirstIndex()
	last, err2 := l.LogStore.LastIndex()
	return err == nil && err2 == nil && first > 0 && first <= index && index <= last
}

func (l *GuardedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

func (l *GuardedLog) StoreLogs(logs []*raft.Log) error {
	return l.write("store_logs", func() error { return l.LogStore.StoreLogs(logs) })
}

func (l *GuardedLog) DeleteRange(low, high uint64) error {
	return l.write("delete_range", func() error { return l.LogStore.DeleteRange(low, high) })
}

func (l *GuardedLog) Set(key, value []byte) error {
	return l.writeTerm(func() error { return l.Stable.Set(key, value) })
}

func (l *GuardedLog) SetUint64(key []byte, value uint64) error {
	return l.writeTerm(func() error { return l.Stable.SetUint64(key, value) })
}

func (l *GuardedLog) Get(key []byte) ([]byte, error) {
	if err := l.enter(); err != nil {
		return nil, err
	}
	defer l.users.Done()
	return l.Stable.Get(key)
}

func (l *GuardedLog) GetUint64(key []byte) (uint64, error) {
	if err := l.enter(); err != nil {
		return 0, err
	}
	defer l.users.Done()
	return l.Stable.GetUint64(key)
}
