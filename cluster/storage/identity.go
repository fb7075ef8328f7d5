package storage

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"github.com/hoistflags/hoist/fsm"
)

const (
	IdentityFile = "node.json"    // identifies the server that owns a data directory; absent in a new directory
	removedFile  = "removed.json" // exists if this server was removed from its cluster
)

// Identity is the content of node.json. The server ID never changes and is independent of the server's address.
type Identity struct {
	ServerID     string `json:"server_id"`
	ClusterID    string `json:"cluster_id,omitempty"` // empty until this server belongs to a cluster
	StateVersion int    `json:"law"`                  // highest state version that the data directory has seen

	LogStore LogKind `json:"log_store,omitempty"` // empty means bolt
}

// Removal is the content of removed.json, which records that this server was permanently removed from its cluster.
type Removal struct {
	ClusterID string `json:"cluster_id"`
	ServerID  string `json:"server_id"`
	Revision  uint64 `json:"revision"` // last log index of the leader that reported the removal
}

// LoadIdentity reads node.json. In an empty directory it creates a new identity that records the log store.
func LoadIdentity(files Files, log LogKind) (Identity, error) {
	id, made, err := ReadIdentity(files)
	if err != nil || made {
		return id, err
	}
	id = Identity{ServerID: uuid.NewString(), StateVersion: fsm.OldestStateVersion, LogStore: log}
	return id, id.Save(files)
}

// ReadIdentity reads node.json. made is false in an empty directory.
func ReadIdentity(files Files) (id Identity, made bool, err error) {
	if err := checkRemoved(files); err != nil {
		return Identity{}, false, err
	}
	data, err := ReadOptional(files, IdentityFile)
	if err != nil {
		return Identity{}, false, fmt.Errorf("read %s: %w", IdentityFile, err)
	}
	if data == nil {
		return Identity{}, false, nil
	}
	if err := json.Unmarshal(data, &id); err != nil {
		return Identity{}, false, Corrupted(IdentityFile, err)
	}
	if id.ServerID == "" {
		return Identity{}, false, Corrupted(IdentityFile, errors.New("server_id is missing"))
	}
	return id, true, id.checkVersion()
}

// checkRemoved returns an ExitError if this server was removed. The file has that effect even if it is corrupt.
func checkRemoved(files Files) error {
	data, err := ReadOptional(files, removedFile)
	if err == nil && data == nil {
		return nil
	}
	var t Removal
	if err == nil {
		err = Corrupted(removedFile, json.Unmarshal(data, &t))
	}
	var corrupt *CorruptError
	const again = "to join again start it with an empty data directory"
	switch {
	case errors.As(err, &corrupt):
		return &ExitError{Code: ExitRemoved, Detail: fmt.Sprintf("this server was removed from its cluster (%v); %s", err, again)}
	case err != nil:
		return fmt.Errorf("read %s: %w", removedFile, err)
	}
	return &ExitError{
		Code:   ExitRemoved,
		Detail: fmt.Sprintf("server %s was removed from cluster %s at revision %d; %s", t.ServerID, t.ClusterID, t.Revision, again),
	}
}

// checkVersion rejects data from a newer release. This release would apply its entries differently, and the replicas would diverge.
func (id Identity) checkVersion() error {
	if id.StateVersion <= fsm.StateVersion {
		return nil
	}
	return &ExitError{Code: ExitUnknownVersion, Detail: fmt.Sprintf(
		"the data directory was written by a newer release (cluster version %d; this release supports up to %d); start a release that supports cluster version %d",
		id.StateVersion,
		fsm.StateVersion,
		id.StateVersion,
	)}
}

// Save writes node.json.
func (id Identity) Save(files Files) error {
	data, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	if err := files.WriteFile(IdentityFile, append(data, '\n')); err != nil {
		return fmt.Errorf("write %s: %w", IdentityFile, err)
	}
	return nil
}

// Save writes removed.json. Afterwards no server starts on this data directory.
func (r Removal) Save(files Files) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return files.WriteFile(removedFile, append(data, '\n'))
}
