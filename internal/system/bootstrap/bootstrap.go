// Package bootstrap manages the secret with which a caller proves that it can read a server's data directory. That proof replaces a token
// when the first admin token is created, or a lost one is replaced.
package bootstrap

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/internal/system/atomicfile"
)

const (
	FileName   = "bootstrap.secret" // in the data directory
	ErrorCode  = "bootstrap-secret" // of the error for a missing or wrong secret
	ObjectKind = "file"             // of the object of that error, whose key is the file's path
)

// Secret is the current secret of a server. It is safe for concurrent use. A nil Secret matches nothing.
type Secret struct {
	path   string // empty without a data directory
	logger *slog.Logger

	mu        sync.Mutex
	value     string
	isWritten bool // the file has the value
}

// New generates a secret, and writes it into dataDir unless that is empty. The caller must hold the lock of that directory.
func New(dataDir string, logger *slog.Logger) (*Secret, error) {
	s := &Secret{logger: logger}
	if dataDir != "" {
		var err error
		s.path, err = filepath.Abs(filepath.Join(dataDir, FileName))
		if err != nil {
			return nil, fmt.Errorf("locate %s: %w", FileName, err)
		}
	}
	s.Renew()
	return s, nil
}

// Renew replaces the secret. It only logs a failed write, because a server with a full disk must still start.
func (s *Secret) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.value, s.isWritten = rand.Text(), false
	if err := s.write(); err != nil {
		s.logger.Error("hoist token bootstrap and hoist token recover do not work on this server", "error", err,
			"fix", "remove the cause, or use another server; no restart is needed")
	}
}

// write stores the value unless the file has it. The caller must hold mu.
func (s *Secret) write() error {
	if s.path == "" || s.isWritten {
		return nil
	}
	data := []byte(s.value + "\n")
	err := atomicfile.Write(s.path, data, atomicfile.Options{})
	// A full disk has no space for a second file, but all secrets have the same length.
	if err != nil && overwrite(s.path, data) != nil {
		return err
	}
	s.isWritten = true
	return nil
}

// overwrite replaces the content of an existing file without releasing its disk space.
func overwrite(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Truncate(int64(len(data))), file.Close())
}

// Value returns the secret, for a caller in the server's own process.
func (s *Secret) Value() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value
}

// Publish returns the absolute path of the file, or "" if there is none. If writing the file has failed, it tries again first.
func (s *Secret) Publish() (path string, err error) {
	if s == nil {
		return "", nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.path, s.write()
}

// Matches reports whether text is the current secret.
func (s *Secret) Matches(text string) bool {
	return s != nil && subtle.ConstantTimeCompare([]byte(s.Value()), []byte(strings.TrimSpace(text))) == 1
}

// Read returns the secret in the file that a server has named. It reads no other file, so that a server cannot obtain the caller's files.
func Read(path string) (string, error) {
	if filepath.Base(path) != FileName {
		return "", fmt.Errorf("invalid path %q: expected a file named %s", path, FileName)
	}
	data, err := os.ReadFile(path)
	return strings.TrimSpace(string(data)), err
}
