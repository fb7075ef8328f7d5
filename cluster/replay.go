package cluster

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	replayBatch = 256
	replayBytes = 8 << 10 // byte limit of a replayed chunk, which can still hold thousands of compressed flags
)

// replay restores the state that this node served before it stopped: the newest snapshot that loads, then the log up to the previously
// applied index. Raft would apply those entries only after hearing from a leader, which may never happen.
//
// The rest of the log is read too, because Raft panics on an unreadable entry.
//
// With a snapshot at 100, a log from 61 to 150, and an applied index of 140:
//
//	the snapshot is loaded
//	entries 101 to 140 are applied and served
//	entries 141 to 150 are only read; Raft applies them once it knows that they are committed
func replay(stores *storage.Stores, m *stateMachine, upTo uint64) (skipped skippedSnapshots, err error) {
	from, skipped, err := restoreNewest(stores.Snapshots, m)
	if err != nil {
		return skipped, err
	}
	last, err := checkGap(stores.Log, from, upTo)
	// A log that ends before the skipped snapshot lacks entries that this server has acknowledged.
	if len(skipped.unloadable) > 0 && (isCorruption(err) || err == nil && last < skipped.unloadable[0].meta.Index) {
		return skipped, noFallbackError(skipped.unloadable)
	}
	if err != nil {
		return skipped, errors.Join(append([]error{err}, snapshotErrors(skipped.corrupt)...)...)
	}
	if err := replayLog(stores.Log, m, from, upTo); err != nil {
		return skipped, err
	}
	for i := max(from, upTo+1); i <= last; i++ {
		if err := stores.Log.GetLog(i, new(raft.Log)); err != nil {
			return skipped, storage.Corrupted("the log", fmt.Errorf("entry %d of those up to %d: %w", i, last, err))
		}
	}
	return skipped, nil
}

// skippedSnapshots are the snapshots that are newer than the one that a replay has loaded, newest first.
type skippedSnapshots struct {
	corrupt    []string // IDs
	unloadable []unloadableSnapshot
}

// isCorruption reports whether an error is about the content of the data directory, and not about a failed system call.
func isCorruption(err error) bool {
	_, corrupt := errors.AsType[*storage.CorruptError](storage.Corrupted("the data", err))
	return corrupt
}

func snapshotErrors(broken []string) (errs []error) {
	for _, id := range broken {
		errs = append(errs, fmt.Errorf("snapshot %s: %w", id, storage.ErrChecksum))
	}
	return errs
}

// restoreNewest loads the newest snapshot that is undamaged and loads, and returns the index at which the log continues.
func restoreNewest(snapshots raft.SnapshotStore, m *stateMachine) (from uint64, skipped skippedSnapshots, err error) {
	list, err := snapshots.List()
	if err != nil {
		return 0, skipped, fmt.Errorf("list snapshots: %w", err)
	}
	for _, listed := range list {
		meta, content, err := snapshots.Open(listed.ID)
		if isCorruption(err) {
			skipped.corrupt = append(skipped.corrupt, listed.ID)
			continue
		}
		if err != nil {
			return 0, skipped, err
		}
		err = errors.Join(m.load(content), content.Close())
		if isCorruption(err) && !m.halted.Load() { // the checksum is valid, so the disk is not at fault
			skipped.unloadable = append(skipped.unloadable, unloadableSnapshot{meta, err})
			continue
		}
		if err != nil {
			return 0, skipped, fmt.Errorf("load snapshot %s: %w", meta.ID, err)
		}
		m.configuration(meta.ConfigurationIndex, meta.Configuration)
		m.snapshotAt.Store(snapshotTime(meta.ID))
		m.replayedFrom = meta.Index
		return meta.Index + 1, skipped, nil
	}
	return 1, skipped, nil
}

// checkGap verifies that the log continues where the snapshot ends and reaches the applied index. Both were synced before anything was
// served, so a gap means that the disk lost data.
func checkGap(log raft.LogStore, from, upTo uint64) (last uint64, err error) {
	first, err := log.FirstIndex()
	if err != nil {
		return 0, storage.Corrupted("the log", err)
	}
	last, err = log.LastIndex()
	switch {
	case err != nil:
		return 0, storage.Corrupted("the log", err)
	case first > from:
		return 0, storage.Corrupted("the log",
			fmt.Errorf("it begins at entry %d, but the newest intact snapshot ends before entry %d", first, from))
	case upTo >= from && last < upTo:
		return 0, storage.Corrupted("the log", fmt.Errorf("it ends at entry %d, and entry %d was applied", last, upTo))
	case last > 0:
		err = log.GetLog(last, new(raft.Log)) // the last entry must be readable, because elections compare it
	}
	return last, err
}

// snapshotTime returns a snapshot's creation time in Unix nanoseconds. It parses the ID that Raft's file store assigns,
// term-index-milliseconds, and returns 0 for other IDs.
func snapshotTime(id string) int64 {
	parts := strings.Split(id, "-")
	ms, err := strconv.ParseInt(parts[len(parts)-1], 10, 64)
	if err != nil || len(parts) != 3 {
		return 0
	}
	return ms * int64(time.Millisecond)
}

// replayChunk is a run of log entries that has been read and is waiting to be applied.
type replayChunk struct {
	logs      []*raft.Log
	entries   []fsm.Entry
	preparing sync.WaitGroup
	err       error // the log could not be read any further
}

// replayLog applies a range of the log. Later chunks are read and decoded in parallel meanwhile.
func replayLog(log raft.LogStore, m *stateMachine, from, to uint64) error {
	parts, leave := make(chan *replayChunk, min(runtime.GOMAXPROCS(0), 8)), make(chan struct{})
	go readAhead(log, from, to, parts, leave)
	defer func() {
		close(leave)
		for range parts { // wait for readAhead to exit, because the caller may close the log
		}
	}()
	for part := range parts {
		if part.err != nil {
			return part.err
		}
		part.preparing.Wait()
		for _, r := range m.apply(part.logs, part.entries) {
			var fatal *model.UnsupportedEntryError
			if o, ok := r.(fsm.Outcome); ok && errors.As(o.Err, &fatal) {
				return exitError(fatal)
			}
		}
	}
	return nil
}

// readAhead sends a range of the log to parts in chunks, then closes parts. It stops early when leave is closed.
func readAhead(log raft.LogStore, from, to uint64, parts chan<- *replayChunk, leave <-chan struct{}) {
	defer close(parts)
	part := &replayChunk{}
	size := 0
	send := func() bool {
		entries := entriesOf(part.logs)
		part.entries = entries
		part.preparing.Go(func() {
			// Apply repeats the work for entries that are not prepared, and reports the panic with its revision.
			_ = catchPanic(func() error {
				for i := range entries {
					entries[i].Prepare()
				}
				return nil
			})
		})
		select {
		case parts <- part:
			part, size = &replayChunk{}, 0
			return true
		case <-leave:
			return false
		}
	}
	for i := from; i <= to; i++ {
		entry := new(raft.Log)
		if err := log.GetLog(i, entry); err != nil {
			part = &replayChunk{err: storage.Corrupted("the log", fmt.Errorf("entry %d of those from %d to %d: %w", i, from, to, err))}
			send()
			return
		}
		// Skip Raft's internal entries, which never reach the state machine.
		if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
			continue
		}
		part.logs, size = append(part.logs, entry), size+len(entry.Data)
		if (len(part.logs) >= replayBatch || size >= replayBytes) && !send() {
			return
		}
	}
	if len(part.logs) > 0 {
		send()
	}
}
