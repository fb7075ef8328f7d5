// Package journal replicates records outside the Raft log. Each server appends its own records, and its peers have them about a second
// later.
//
// It is for data that is too voluminous for the Raft log and needs no total order. Each server appends to its own files and copies those of
// its peers. Files are append-only and have a single writer, so every copy is a prefix of the original. Any server with a longer prefix can
// supply the rest, even to the original writer after it lost the tail in a crash.
package journal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// writeEvery is the interval for writing the buffer and polling peers, and bounds what a crash can lose. syncEvery bounds what a power
// failure can lose.
const (
	writeEvery     = time.Second
	syncEvery      = 5 * time.Second
	requestTimeout = 5 * time.Second
)

// A server rotates its file at this age or size, so that old files can be deleted.
const (
	fileAge  = 24 * time.Hour
	fileSize = 64 << 20
)

// Config specifies where the files are stored and how peers are reached.
type Config struct {
	Dir      string        // directory of the files; created if it does not exist
	Server   string        // id of this server
	MaxBytes int64         // limit on the total size of the files in bytes; default 4 GiB
	Log      *slog.Logger  // required
	Every    time.Duration // interval for writing and copying; default 1 s

	Peers       func() []string // ids of the other servers
	SendRequest func(ctx context.Context, server string, question []byte) ([]byte, error)

	// Received is called with the records that another server appended, in the batches in which that server wrote them.
	Received func(records []byte)
}

// Journal is a set of replicated append-only files. It is safe for concurrent use.
type Journal struct {
	cfg  Config
	stop context.CancelFunc
	done sync.WaitGroup

	mu     sync.Mutex
	files  map[string]*file // by name
	own    *file            // the file that this process appends to; nil before the first record
	size   int64            // total bytes of all files
	buffer []byte           // records appended since the last write
	since  time.Time        // files that ended before it are deleted
	warned bool             // the low-capacity warning has been logged

	copied chan struct{} // closed after the first round of copying from all peers
}

// ErrFull means that the files have reached the size limit, Config.MaxBytes.
var ErrFull = errors.New("the files of events on this disk have reached their size limit")

// Open loads the existing files and starts copying those of other servers.
func Open(cfg Config) (*Journal, error) {
	if cfg.MaxBytes == 0 {
		cfg.MaxBytes = 4 << 30
	}
	if cfg.Every == 0 {
		cfg.Every = writeEvery
	}
	j := &Journal{cfg: cfg, files: map[string]*file{}, copied: make(chan struct{})}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, err
	}
	paths, err := filepath.Glob(filepath.Join(cfg.Dir, "*"+extension))
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		f, err := openFile(path)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("open event journal: %w", err), j.closeFiles())
		}
		j.files[f.name] = f
		j.size += f.size
	}
	ctx, cancel := context.WithCancel(context.Background())
	j.stop = cancel
	j.done.Go(func() { j.runWriteLoop(ctx) })
	j.done.Go(func() { j.runCopyLoop(ctx) })
	return j, nil
}

// Append buffers up to MaxRecords bytes of records, which are written within a second. The records of one call are never split: a reader
// receives them together.
func (j *Journal) Append(records []byte) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case len(records) > MaxRecords: // peers could not read this frame or any later one
		return fmt.Errorf("a batch of %d bytes of events exceeds the journal's limit of %d", len(records), MaxRecords)
	case j.size+int64(len(j.buffer)+len(records)) > j.cfg.MaxBytes:
		return ErrFull
	}
	if len(j.buffer)+len(records) > MaxRecords {
		j.flush()
	}
	j.buffer = append(j.buffer, records...)
	return nil
}

// Read passes all locally stored records to the callback, including those copied from peers.
func (j *Journal) Read(records func([]byte)) (failed error) {
	j.mu.Lock()
	j.flush()
	sizes := map[*file]int64{} // fix the sizes now, so that concurrent appends are not read
	for _, f := range j.files {
		sizes[f] = f.size
	}
	j.mu.Unlock()
	for f, size := range sizes {
		if err := f.readFrames(size, records); err != nil && !errors.Is(err, os.ErrClosed) { // the file was deleted meanwhile
			failed = errors.Join(failed, fmt.Errorf("events in %s: %w", f.disk.Name(), err))
		}
	}
	return failed
}

// Forget deletes the files whose records are all older than the given time, and stops copying them.
func (j *Journal) Forget(older time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.since = older
	if j.own != nil && time.Since(j.own.startedAt) > fileAge {
		j.own = nil // the next record starts a new file
	}
	for name, f := range j.files {
		if f != j.own && f.endedBefore(older) {
			j.size -= f.size
			delete(j.files, name)
			if err := f.remove(); err != nil {
				j.cfg.Log.Warn("a file of old events cannot be deleted", "file", name, "error", err)
			}
		}
	}
	j.warned = j.warned && j.nearlyFull()
}

// Size returns the total size of the files in bytes.
func (j *Journal) Size() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.size
}

// addSize accounts for written bytes, and warns once when the journal is nearly full. The caller holds j.mu.
func (j *Journal) addSize(bytes int64) {
	j.size += bytes
	if j.warned || !j.nearlyFull() {
		return
	}
	j.warned = true
	const message = "the events of experiments and rollouts are near their size limit on this disk; beyond it, new events are lost when this server stops. " +
		"End the oldest experiment or rollout that is no longer needed"
	j.cfg.Log.Warn(message, "bytes", j.size, "room", j.cfg.MaxBytes)
}

// nearlyFull reports whether more than 80 % of the size limit is used.
func (j *Journal) nearlyFull() bool { return j.size > j.cfg.MaxBytes/5*4 }

// Copied returns a channel that is closed after the first round of copying from all peers.
func (j *Journal) Copied() <-chan struct{} { return j.copied }

// Close writes the buffered records and closes the files.
func (j *Journal) Close() error {
	j.stop()
	j.done.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.flush()
	return j.closeFiles()
}

func (j *Journal) closeFiles() (err error) {
	for _, f := range j.files {
		err = errors.Join(err, f.close())
	}
	return err
}

// runWriteLoop periodically writes and syncs the buffered records until ctx ends.
func (j *Journal) runWriteLoop(ctx context.Context) {
	tick := time.NewTicker(j.cfg.Every)
	defer tick.Stop()
	for synced := time.Now(); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		j.mu.Lock()
		j.flush()
		own := j.own
		j.mu.Unlock()
		if own != nil && time.Since(synced) >= syncEvery {
			synced = time.Now()
			if err := own.sync(); err != nil {
				j.cfg.Log.Warn("cannot sync the event journal; recent events are not durable yet", "error", err)
			}
		}
	}
}

// flush writes the buffer as one frame. The caller holds j.mu. Records that cannot be written are dropped from the journal, but remain in
// this server's in-memory counts.
func (j *Journal) flush() {
	if len(j.buffer) == 0 {
		return
	}
	err := j.ensureActiveFile()
	if err == nil {
		before := j.own.size
		err = j.own.append(appendFrame(nil, j.buffer))
		j.addSize(j.own.size - before)
	}
	if err != nil {
		j.cfg.Log.Error("events cannot be written; if this server stops, they are lost", "bytes", len(j.buffer), "error", err)
	}
	j.buffer = j.buffer[:0]
}

// ensureActiveFile creates a file to append to if there is none or the current one is full.
func (j *Journal) ensureActiveFile() (err error) {
	if j.own != nil && j.own.size < fileSize {
		return nil
	}
	j.own, err = createFile(j.cfg.Dir, j.cfg.Server, time.Now())
	if err == nil {
		j.files[j.own.name] = j.own
	}
	return err
}
