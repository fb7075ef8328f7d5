package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	snapshotsDir  = "snapshots"
	snapshotMeta  = "meta.json"
	snapshotSum   = "meta.sum" // checksum of snapshotMeta
	keptSnapshots = 3
	unloadableDir = "quarantine-unloadable"
)

// snapshotStore extends Raft's file store with a checksum for each snapshot's metadata, which holds the configuration and the log index. A
// snapshot with corrupt metadata is ignored, because the previous snapshot and the log produce the same state.
type snapshotStore struct {
	*raft.FileSnapshotStore
	dir Directory // the data directory
}

func openSnapshots(dir string, logger hclog.Logger) (*snapshotStore, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, logger)
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	if err := os.Chmod(filepath.Join(dir, snapshotsDir), 0o700); err != nil { // Raft creates it world-readable
		return nil, fmt.Errorf("restrict the permissions of the snapshots: %w", err)
	}
	return &snapshotStore{store, Directory(dir)}, nil
}

func (s *snapshotStore) folder(id string) Directory {
	return Directory(filepath.Join(string(s.dir), snapshotsDir, id))
}

// List returns the snapshots with intact metadata, newest first.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.FileSnapshotStore.List()
	if err != nil {
		return nil, err
	}
	whole := all[:0]
	for _, meta := range all {
		sum, err := s.sum(meta.ID)
		if errors.Is(err, fs.ErrNotExist) { // the snapshot was deleted concurrently
			continue
		}
		if err != nil {
			return nil, err
		}
		written, err := ReadOptional(s.folder(meta.ID), snapshotSum)
		if err != nil {
			return nil, err
		}
		// the checksum is absent in older releases, and after a crash just before it was written
		if written == nil || string(written) == sum {
			whole = append(whole, meta)
		}
	}
	return whole, nil
}

func (s *snapshotStore) sum(id string) (string, error) {
	data, err := os.ReadFile(filepath.Join(string(s.folder(id)), snapshotMeta))
	return fmt.Sprintf("%08x\n", checksum(data)), err
}

// Create begins a snapshot.
func (s *snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, servers, serversIndex, t)
	if err != nil {
		return nil, err
	}
	return &checksummedSink{SnapshotSink: sink, store: s}, nil
}

// checksummedSink writes the metadata checksum when the snapshot is complete.
type checksummedSink struct {
	raft.SnapshotSink
	store  *snapshotStore
	closed bool // raft closes it twice, and the checksum is written once
}

// Close completes the snapshot. It is idempotent, because Raft calls it again.
func (s *checksummedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil || s.closed {
		return err
	}
	s.closed = true
	sum, err := s.store.sum(s.ID())
	if err != nil {
		return err
	}
	return s.store.folder(s.ID()).WriteFile(snapshotSum, []byte(sum))
}

// SetSnapshotsAside quarantines corrupt snapshots that the state does not need. Raft would otherwise resume from them and send them to
// followers.
func (s *Stores) SetSnapshotsAside(dir string, damaged []string) (to string, err error) {
	store, ok := s.Snapshots.(*snapshotStore)
	if len(damaged) == 0 || !ok {
		return "", nil
	}
	to = filepath.Join(dir, quarantineName())
	if err := os.MkdirAll(to, 0o700); err != nil {
		return "", fmt.Errorf("quarantine a corrupt snapshot: %w", err)
	}
	for _, id := range damaged {
		if err := os.Rename(string(store.folder(id)), filepath.Join(to, id)); err != nil {
			return "", fmt.Errorf("quarantine a corrupt snapshot: %w", err)
		}
	}
	return to, nil
}

// SetUnloadableAside moves a snapshot that does not load to a directory, which it returns. The snapshot replaces the one that is there,
// because a leader may send the same snapshot many times.
func (s *Stores) SetUnloadableAside(id string) (directory string, err error) {
	store, onDisk := s.Snapshots.(*snapshotStore)
	if !onDisk {
		return "", nil
	}
	directory = filepath.Join(string(store.dir), unloadableDir)
	if err = os.RemoveAll(directory); err == nil {
		err = os.Rename(string(store.folder(id)), directory)
	}
	if err != nil {
		return "", fmt.Errorf("set aside a snapshot that does not load: %w", err)
	}
	return directory, nil
}

// UnloadableSnapshot returns the directory of SetUnloadableAside if it exists, and "" otherwise.
func (s *Stores) UnloadableSnapshot() string {
	if store, onDisk := s.Snapshots.(*snapshotStore); onDisk {
		directory := filepath.Join(string(store.dir), unloadableDir)
		if _, err := os.Stat(directory); err == nil {
			return directory
		}
	}
	return ""
}

// RemoveUnfinishedSnapshots deletes the snapshots that a crash interrupted, which Raft neither reads nor removes. Raft must not be running.
func (s *Stores) RemoveUnfinishedSnapshots() error {
	files, onDisk := s.Snapshots.(*snapshotStore)
	if !onDisk {
		return nil
	}
	dir := filepath.Join(string(files.dir), snapshotsDir)
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".tmp" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}
