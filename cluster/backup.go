package cluster

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Manifest describes a backup. It is the first line of the file, as JSON; the compressed state and the archives follow.
type Manifest struct {
	Format         int       `json:"format"` // always 1
	ClusterID      string    `json:"cluster_id"`
	ClusterName    string    `json:"cluster_name"`
	Epoch          string    `json:"epoch"`
	Revision       uint64    `json:"revision"`
	ClusterVersion int       `json:"cluster_version"` // state version that was active when the backup was taken
	DomainHash     string    `json:"domain_hash"`     // hash of flags, segments, rollouts and all other user-defined objects
	SHA256         string    `json:"sha256"`          // digest of everything after the first line
	Size           int64     `json:"size"`            // bytes after the first line
	Node           string    `json:"node"`            // name of the server that wrote it
	AgeMS          int64     `json:"age_ms"`          // staleness of the data when the backup was taken; see Node.Age
	At             time.Time `json:"at"`
	ArchiveSize    int64     `json:"archive_size,omitempty"`  // size of the archives at the end of the file; 0 if there are none
	ArchiveError   string    `json:"archive_error,omitempty"` // why the server's archives are missing or incomplete
}

const backupFormat = 1

// MaxBackup is the maximum accepted size of a compressed backup, in bytes.
const MaxBackup = 1 << 30

// Backup returns this node's state and archives as one file. It needs no leader: the file holds the local data, and the manifest records
// its age. An archive error does not prevent a backup of the state; see Manifest.ArchiveError.
func (n *Node) Backup() (Manifest, []byte, error) {
	state := n.cfg.Store.State()
	if state.Epoch() == "" {
		return Manifest{}, nil, &model.Error{
			Kind:   model.KindNoQuorum,
			Op:     "backup",
			Detail: "this server has not joined a cluster yet, so there is nothing to back up",
		}
	}
	m := Manifest{
		Format:         backupFormat,
		ClusterID:      state.ClusterID(),
		ClusterName:    n.cfg.ClusterName,
		Epoch:          state.Epoch(),
		Revision:       state.Index(),
		ClusterVersion: state.ClusterVersion(),
		DomainHash:     state.DomainHash(),
		Node:           n.cfg.NodeName,

		AgeMS: n.Age().Milliseconds(),
		At:    time.Now().UTC(),
	}
	content, err := compressState(state)
	if err != nil {
		return Manifest{}, nil, fmt.Errorf("backup: %w", err)
	}
	archives, err := n.archives.export(state, archiveBudget(len(content)))
	if err != nil {
		m.ArchiveError = err.Error()
	}
	digest := sha256.New()
	digest.Write(content)
	digest.Write(archives)
	m.SHA256, m.Size, m.ArchiveSize = hex.EncodeToString(digest.Sum(nil)), int64(len(content)+len(archives)), int64(len(archives))
	line, err := json.Marshal(m)
	if err != nil {
		return Manifest{}, nil, fmt.Errorf("backup: %w", err)
	}
	return m, slices.Concat(line, []byte{'\n'}, content, archives), nil
}

// compressState encodes a state in the format that backups and Raft snapshots share.
func compressState(state *fsm.State) ([]byte, error) {
	var content bytes.Buffer
	w, err := zstd.NewWriter(&content, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	err = errors.Join(state.Save(w), w.Close())
	return content.Bytes(), err
}

// ReadBackup checks a backup against its manifest and decodes it.
func ReadBackup(file []byte) (Manifest, *fsm.State, error) {
	bad := func(format string, args ...any) (Manifest, *fsm.State, error) {
		return Manifest{}, nil, &model.Error{Kind: model.KindMalformed, Op: "read backup", Detail: fmt.Sprintf(format, args...)}
	}
	line, content, ok := bytes.Cut(file, []byte("\n"))
	var m Manifest
	if !ok || json.Unmarshal(line, &m) != nil || m.Format == 0 {
		return bad("invalid backup file: decompress or decrypt it first, or create one with `hoist cluster backup FILE`")
	}
	if m.Format != backupFormat {
		return bad("unsupported backup format %d: this release reads format %d; use the release that created the backup",
			m.Format, backupFormat)
	}
	if digest := sha256.Sum256(content); hex.EncodeToString(digest[:]) != m.SHA256 {
		return bad(
			"the backup was truncated or modified: the SHA-256 of its %d bytes of content does not match the manifest (%d bytes); use another copy",
			len(content),
			m.Size,
		)
	}
	if m.ArchiveSize != 0 && (m.ArchiveSize < skippableHeader || m.ArchiveSize > int64(len(content))) {
		return bad("invalid archive_size %d in the manifest: use another copy", m.ArchiveSize)
	}
	plain, err := zstd.NewReader(bytes.NewReader(content[:len(content)-int(m.ArchiveSize)]), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return Manifest{}, nil, err
	}
	defer plain.Close()
	store := fsm.NewStore()
	if err := store.Load(plain); err != nil {
		return bad("cannot load the state: %v", err)
	}
	if got := store.State().DomainHash(); got != m.DomainHash {
		return bad("the state has domain hash %s, but the manifest specifies %s", got, m.DomainHash)
	}
	return m, store.State(), nil
}
