package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
	StateSize      int64     `json:"state_size,omitempty"`    // estimated bytes of memory, as the quota counts them; 0 if unknown
	ArchiveSize    int64     `json:"archive_size,omitempty"`  // size of the archives at the end of the file; 0 if there are none
	ArchiveError   string    `json:"archive_error,omitempty"` // why the server's archives are missing or incomplete
}

const backupFormat = 1

// MaxBackup is the maximum accepted size of a compressed backup, in bytes.
const MaxBackup = 1 << 30

// maxManifest is the space for the first line of a backup, in bytes.
const maxManifest = 64 << 10

// Backup is WithBackup for a caller that holds the whole file in memory.
func (n *Node) Backup() (manifest Manifest, file []byte, err error) {
	err = n.WithBackup(func(m Manifest, r *io.SectionReader) error {
		manifest, file = m, make([]byte, r.Size())
		_, err := io.ReadFull(r, file)
		return err
	})
	return manifest, file, err
}

// WithBackup calls use with this node's state and archives as one file, which is valid until use returns. It needs no leader: the file
// holds the local data, and the manifest records its age. An archive error does not prevent a backup of the state; see
// Manifest.ArchiveError.
func (n *Node) WithBackup(use func(Manifest, *io.SectionReader) error) error {
	return n.withBackup(false, use)
}

// WriteBackup writes the file of WithBackup. Without its archives, the file takes a fraction of the time.
func (n *Node) WriteBackup(to io.Writer, omitArchives bool) error {
	return n.withBackup(omitArchives, func(_ Manifest, file *io.SectionReader) error {
		_, err := io.Copy(to, file)
		return err
	})
}

func (n *Node) withBackup(omitArchives bool, use func(Manifest, *io.SectionReader) error) error {
	s := n.newSpool()
	m, file, err := n.spoolBackup(s, omitArchives)
	if err == nil {
		err = use(m, file)
	}
	return errors.Join(err, s.Close())
}

func (n *Node) spoolBackup(s spool, omitArchives bool) (Manifest, *io.SectionReader, error) {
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
		StateSize:      state.Size(),
		Node:           n.cfg.NodeName,

		AgeMS: n.Age().Milliseconds(),
		At:    time.Now().UTC(),
	}
	file, err := n.writeContent(s, state, &m, omitArchives)
	if err != nil {
		return Manifest{}, nil, fmt.Errorf("backup: %w", err)
	}
	return m, file, nil
}

// writeContent writes the state and the archives, completes the manifest, and puts it directly before them.
func (n *Node) writeContent(s spool, state *fsm.State, m *Manifest, omitArchives bool) (*io.SectionReader, error) {
	compressed, err := writeSection(s, maxManifest, func(w io.Writer) error { return compressState(state, w) })
	if err != nil {
		return nil, err
	}
	if omitArchives {
		m.ArchiveError = "the request for the backup omitted them"
	} else {
		m.ArchiveSize, err = n.archives.export(state, s, maxManifest+compressed.Size(), archiveBudget(compressed.Size()))
	}
	if err != nil {
		m.ArchiveError = err.Error()
	}
	m.Size = compressed.Size() + m.ArchiveSize
	m.SHA256, err = sha256Of(io.NewSectionReader(s, maxManifest, m.Size))
	if err != nil {
		return nil, err
	}
	line, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	start := maxManifest - int64(len(line)+1)
	_, err = s.WriteAt(append(line, '\n'), start)
	return io.NewSectionReader(s, start, maxManifest-start+m.Size), err
}

func sha256Of(r io.Reader) (string, error) {
	digest := sha256.New()
	_, err := io.Copy(digest, r)
	return hex.EncodeToString(digest.Sum(nil)), err
}

// compressState encodes a state in the format that backups and Raft snapshots share.
func compressState(state *fsm.State, to io.Writer) error {
	w, err := zstd.NewWriter(to, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(snapshotWindow))
	if err != nil {
		return err
	}
	return errors.Join(state.Save(w), w.Close())
}
