// Package journal keeps records that every server writes for itself and that all servers have a second later.
//
// It is for what is too much for the log of the cluster and need not be in one order: each server appends to files of its own, and
// copies those of the others. A file only ever grows, and one process writes it. So a copy is always the beginning of the original, and
// whoever has more of a file gives the rest, also to a server that lost its own end in a crash.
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

// How often a server writes, and asks the others. With what the disk may lose at a power failure that is what a crash can cost.
const (
	writeEvery = time.Second
	syncEvery  = 5 * time.Second
	askTime    = 5 * time.Second
)

// A server begins another file from time to time, so that old ones can be deleted.
const (
	fileAge  = 24 * time.Hour
	fileSize = 64 << 20
)

// Config says where the files are and how the other servers are reached.
type Config struct {
	Dir    string        // of the files; it is made if it does not exist
	Server string        // id of this server
	Room   int64         // bytes of all files together; 0: 4 GiB
	Log    *slog.Logger  // required
	Every  time.Duration // between two writes; 0: a second. Tests are quicker

	Peers func() []string // ids of the other servers
	Ask   func(ctx context.Context, server string, question []byte) ([]byte, error)

	// Received gets the records that another server appended, in pieces as they were appended there.
	Received func(records []byte)
}

// Journal is open from Open to Close and safe for concurrent use.
type Journal struct {
	cfg  Config
	stop context.CancelFunc
	done sync.WaitGroup

	mu     sync.Mutex
	files  map[string]*file // by name
	own    *file            // the one that this process appends to; nil before the first record
	size   int64            // of all files
	buffer []byte           // appended since the last write
	since  time.Time        // files that ended before it are deleted
	warned bool             // that there is little room left

	copied chan struct{} // closed when every other server was asked once
}

// ErrFull means that the files take all the room that they may.
var ErrFull = errors.New("the files of events on this disk have reached their size limit")

// Open reads which files there are, and begins to copy those of other servers.
func Open(cfg Config) (*Journal, error) {
	if cfg.Room == 0 {
		cfg.Room = 4 << 30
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
			return nil, errors.Join(fmt.Errorf("events that wait: %w", err), j.closeFiles())
		}
		j.files[f.name] = f
		j.size += f.size
	}
	ctx, cancel := context.WithCancel(context.Background())
	j.stop = cancel
	j.done.Go(func() { j.write(ctx) })
	j.done.Go(func() { j.copyAll(ctx) })
	return j, nil
}

// Append adds records, at most MaxRecords bytes, which are written within a second. They stay together: whoever reads gets all of one
// call at once.
func (j *Journal) Append(records []byte) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case len(records) > MaxRecords: // no other server could read it, nor what follows it
		return fmt.Errorf("%d bytes of events at once are too many for the journal, which takes %d", len(records), MaxRecords)
	case j.size+int64(len(j.buffer)+len(records)) > j.cfg.Room:
		return ErrFull
	}
	if len(j.buffer)+len(records) > MaxRecords {
		j.flush()
	}
	j.buffer = append(j.buffer, records...)
	return nil
}

// Read gives all records that are here, those of this server and of the others.
func (j *Journal) Read(records func([]byte)) (failed error) {
	j.mu.Lock()
	j.flush()
	sizes := map[*file]int64{} // what is appended meanwhile is not read
	for _, f := range j.files {
		sizes[f] = f.size
	}
	j.mu.Unlock()
	for f, size := range sizes {
		if err := f.frames(size, records); err != nil && !errors.Is(err, os.ErrClosed) { // deleted meanwhile
			failed = errors.Join(failed, fmt.Errorf("events in %s: %w", f.disk.Name(), err))
		}
	}
	return failed
}

// Forget deletes the files in which everything is older. They are not copied again either.
func (j *Journal) Forget(older time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.since = older; j.own != nil && time.Since(j.own.began) > fileAge {
		j.own = nil // the next record begins another file
	}
	for name, f := range j.files {
		if f != j.own && f.over(older) {
			j.size -= f.size
			delete(j.files, name)
			if err := f.remove(); err != nil {
				j.cfg.Log.Warn("a file of old events cannot be deleted", "file", name, "error", err)
			}
		}
	}
	j.warned = j.warned && j.short()
}

// Size is how many bytes all files take.
func (j *Journal) Size() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.size
}

// grow counts bytes that were written. It warns once, while there is time to act. The caller holds j.mu.
func (j *Journal) grow(bytes int64) {
	if j.size += bytes; j.warned || !j.short() {
		return
	}
	j.warned = true
	j.cfg.Log.Warn("the events of experiments and rollouts have little room left on this disk; once it is full, new ones are lost when this server stops. "+
		"End the oldest experiment or rollout that nobody needs", "bytes", j.size, "room", j.cfg.Room)
}

// short tells whether more than four fifths of the room are taken.
func (j *Journal) short() bool { return j.size > j.cfg.Room/5*4 }

// Copied is closed when every other server was asked once for what it has.
func (j *Journal) Copied() <-chan struct{} { return j.copied }

// Close writes what was appended.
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

// write writes what was appended until ctx ends.
func (j *Journal) write(ctx context.Context) {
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
				j.cfg.Log.Warn("events are not safe on this disk yet", "error", err)
			}
		}
	}
}

// flush writes the buffer as one frame. The caller holds j.mu. Records that cannot be written still count on this server.
func (j *Journal) flush() {
	if len(j.buffer) == 0 {
		return
	}
	err := j.begin()
	if err == nil {
		before := j.own.size
		err = j.own.append(appendFrame(nil, j.buffer))
		j.grow(j.own.size - before)
	}
	if err != nil {
		j.cfg.Log.Error("events cannot be written; if this server stops, they are lost", "bytes", len(j.buffer), "error", err)
	}
	j.buffer = j.buffer[:0]
}

// begin makes a file to append to, if there is none or the last one is full.
func (j *Journal) begin() (err error) {
	if j.own != nil && j.own.size < fileSize {
		return nil
	}
	if j.own, err = createFile(j.cfg.Dir, j.cfg.Server, time.Now()); err == nil {
		j.files[j.own.name] = j.own
	}
	return err
}
