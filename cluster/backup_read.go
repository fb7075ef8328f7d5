package cluster

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// backupParts is a backup file that matches the digest in its manifest.
type backupParts struct {
	manifest        Manifest
	state, archives *io.SectionReader
}

func invalidBackupError(format string, args ...any) error {
	return &model.Error{Kind: model.KindMalformed, Op: "read backup", Detail: fmt.Sprintf(format, args...)}
}

// splitBackup checks a backup against its manifest.
func splitBackup(file *io.SectionReader) (backupParts, error) {
	m, line, err := readManifest(bufio.NewReaderSize(fromStart(file), maxManifest))
	if err != nil {
		return backupParts{}, err
	}
	size := file.Size() - int64(len(line))
	content := io.NewSectionReader(file, int64(len(line)), size)
	digest, err := sha256Of(content)
	if err != nil {
		return backupParts{}, fmt.Errorf("read backup: %w", err)
	}
	if digest != m.SHA256 {
		return backupParts{}, invalidBackupError("the backup was truncated or modified: "+
			"the SHA-256 of its %d bytes of content does not match the manifest (%d bytes); use another copy", size, m.Size)
	}
	if m.ArchiveSize != 0 && (m.ArchiveSize < skippableHeader || m.ArchiveSize > size) {
		return backupParts{}, invalidBackupError("invalid archive_size %d in the manifest: use another copy", m.ArchiveSize)
	}
	stateSize := size - m.ArchiveSize
	return backupParts{m, io.NewSectionReader(content, 0, stateSize), io.NewSectionReader(content, stateSize, m.ArchiveSize)}, nil
}

// readManifest reads the first line of a backup. The line is valid until the next read.
func readManifest(file *bufio.Reader) (m Manifest, line []byte, err error) {
	line, err = file.ReadSlice('\n')
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
		return m, nil, fmt.Errorf("read backup: %w", err)
	}
	if err != nil || json.Unmarshal(line, &m) != nil || m.Format == 0 {
		return m, nil, invalidBackupError(
			"invalid backup file: decompress or decrypt it first, or create one with `hoist cluster backup FILE`",
		)
	}
	if m.Format != backupFormat {
		return m, nil, invalidBackupError(
			"unsupported backup format %d: this release reads format %d; use the release that created the backup", m.Format, backupFormat)
	}
	return m, line, nil
}

// ReadBackupFile returns the bytes of a backup. It checks the manifest first, so that a large file of another kind is not held in memory.
func ReadBackupFile(from io.Reader) ([]byte, error) {
	buffered := bufio.NewReaderSize(from, maxManifest)
	m, line, err := readManifest(buffered)
	if err != nil {
		return nil, err
	}
	file := bytes.NewBuffer(make([]byte, 0, len(line)+int(min(max(m.Size, 0), MaxBackup))+bytes.MinRead)) // it need not grow
	file.Write(line)
	if _, err := file.ReadFrom(buffered); err != nil {
		return nil, fmt.Errorf("read backup: %w", err)
	}
	return file.Bytes(), nil
}

// checkState returns the error for the result of loading or verifying the state.
func (b backupParts) checkState(domainHash string, err error) error {
	if err != nil {
		return invalidBackupError("cannot load the state: %v", err)
	}
	if domainHash != b.manifest.DomainHash {
		return invalidBackupError("the state has domain hash %s, but the manifest specifies %s", domainHash, b.manifest.DomainHash)
	}
	return nil
}

func (b backupParts) load() (*fsm.State, error) {
	store := fsm.NewStore()
	err := readCompressed(fromStart(b.state), store.Load)
	if err := b.checkState(store.State().DomainHash(), err); err != nil {
		return nil, err
	}
	return store.State(), nil
}

// measure returns the size of the state without loading it. It decodes and hashes every record, but compiles none.
func (b backupParts) measure() (int64, error) {
	summary, err := summarizeCompressed(fromStart(b.state), math.MaxUint64, reserveWithoutLimit)
	return summary.Size, b.checkState(summary.DomainHash, err)
}

// ReadBackup checks a backup against its manifest and decodes it.
func ReadBackup(file []byte) (Manifest, *fsm.State, error) {
	b, err := splitBackup(sectionOf(file))
	if err != nil {
		return Manifest{}, nil, err
	}
	state, err := b.load()
	if err != nil {
		return Manifest{}, nil, err
	}
	return b.manifest, state, nil
}

// ReadBackupForPreview is ReadBackup in a fraction of the memory. The state lacks the earlier versions of flags, unless a running guard
// may need them.
func ReadBackupForPreview(file []byte, loader *fsm.PreviewLoader) (Manifest, *fsm.State, error) {
	b, err := splitBackup(sectionOf(file))
	if err != nil {
		return Manifest{}, nil, err
	}
	state := fsm.NewStore().State()
	err = readCompressed(fromStart(b.state), func(plain io.Reader) error {
		loaded, err := loader.Load(plain)
		state = cmp.Or(loaded, state)
		return err
	})
	if err := b.checkState(state.DomainHash(), err); err != nil {
		return Manifest{}, nil, err
	}
	if hasRunningGuards(state) {
		state, err = b.load()
	}
	return b.manifest, state, err
}

func hasRunningGuards(state *fsm.State) bool {
	return slices.ContainsFunc(state.Tenants(), func(tenant string) bool {
		return slices.ContainsFunc(state.Environments(tenant), func(e *fsm.Environment) bool { return len(e.RunningGuards()) > 0 })
	})
}

// CheckBackup returns the manifest and the error that ReadBackup would return, without building the state.
func CheckBackup(file []byte) (Manifest, error) {
	b, err := splitBackup(sectionOf(file))
	if err != nil {
		return Manifest{}, err
	}
	summary, err := summarizeCompressed(fromStart(b.state), 0, reserveWithoutLimit)
	return b.manifest, b.checkState(summary.DomainHash, err)
}

func sectionOf(file []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file)))
}

// VerifyBackup returns the error that ReadBackup would return, without building the state. As for a snapshot, a lack of memory never
// prevents it: definitions are then only hashed.
func (n *Node) VerifyBackup(file *io.SectionReader) error {
	b, err := splitBackup(file)
	if err != nil {
		return err
	}
	need, release := n.machine.verifier.claim()
	defer release()
	var memoryErr error
	summary, err := summarizeCompressed(fromStart(b.state), 0, func(bytes int64) error {
		memoryErr = need(bytes)
		return memoryErr
	})
	if memoryErr != nil {
		_, err = b.measure()
		return err
	}
	return b.checkState(summary.DomainHash, err)
}
