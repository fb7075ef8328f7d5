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
)

// snapshots are raft's own files, with a checksum for the description of each, which holds the list of servers and where the log
// continues. A snapshot with a damaged description does not count: the one before it and the log lead to the same state.
type snapshots struct {
	*raft.FileSnapshotStore
	dir Directory // the data directory
}

func openSnapshots(dir string, logger hclog.Logger) (*snapshots, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, logger)
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	if err := os.Chmod(filepath.Join(dir, snapshotsDir), 0o700); err != nil { // raft creates it readable for everybody
		return nil, fmt.Errorf("keep the snapshots private: %w", err)
	}
	return &snapshots{store, Directory(dir)}, nil
}

func (s *snapshots) folder(id string) Directory {
	return Directory(filepath.Join(string(s.dir), snapshotsDir, id))
}

// List returns the snapshots with an undamaged description, the newest first.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.FileSnapshotStore.List()
	if err != nil {
		return nil, err
	}
	whole := all[:0]
	for _, meta := range all {
		sum, err := s.sum(meta.ID)
		if errors.Is(err, fs.ErrNotExist) { // it was replaced just now
			continue
		}
		if err != nil {
			return nil, err
		}
		written, err := ReadOptional(s.folder(meta.ID), snapshotSum)
		if err != nil {
			return nil, err
		}
		if written == nil || string(written) == sum { // there is none from an older release, or after a crash right before it
			whole = append(whole, meta)
		}
	}
	return whole, nil
}

func (s *snapshots) sum(id string) (string, error) {
	data, err := os.ReadFile(filepath.Join(string(s.folder(id)), snapshotMeta))
	return fmt.Sprintf("%08x\n", checksum(data)), err
}

// Create begins a snapshot.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, servers, serversIndex, t)
	if err != nil {
		return nil, err
	}
	return &summedSink{SnapshotSink: sink, store: s}, nil
}

// summedSink writes the checksum when the snapshot is complete.
type summedSink struct {
	raft.SnapshotSink
	store  *snapshots
	closed bool // raft closes it twice, and the checksum is written once
}

// Close can be called again, as raft does.
func (s *summedSink) Close() error {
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

// SetSnapshotsAside moves damaged snapshots away that the state does not need. Otherwise raft would continue from them, and send
// them to others.
func (s *Stores) SetSnapshotsAside(dir string, damaged []string) (to string, err error) {
	store, ok := s.Snapshots.(*snapshots)
	if len(damaged) == 0 || !ok {
		return "", nil
	}
	to = filepath.Join(dir, quarantineName())
	if err := os.MkdirAll(to, 0o700); err != nil {
		return "", fmt.Errorf("set a damaged snapshot aside: %w", err)
	}
	for _, id := range damaged {
		if err := os.Rename(string(store.folder(id)), filepath.Join(to, id)); err != nil {
			return "", fmt.Errorf("set a damaged snapshot aside: %w", err)
		}
	}
	return to, nil
}

// RemoveUnfinishedSnapshots deletes those that a crash interrupted; raft neither reads nor removes them. Raft must not be running.
func (s *Stores) RemoveUnfinishedSnapshots() error {
	files, onDisk := s.Snapshots.(*snapshots)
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
