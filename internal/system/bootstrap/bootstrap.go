// Package bootstrap manages the secret with which a caller proves that it can read a server's data directory. That proof replaces a token
// when the first admin token is created, or a lost one is replaced.
package bootstrap

import (
	"crypto/rand"
	"crypto/subtle"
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

	mu    sync.Mutex
	value string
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
	s.value = rand.Text()
	if s.path == "" {
		return
	}
	if err := atomicfile.Write(s.path, []byte(s.value+"\n"), atomicfile.Options{}); err != nil {
		s.logger.Error("hoist token bootstrap and hoist token recover do not work on this server", "error", err,
			"fix", "remove the cause and restart, or use another server")
	}
}

// Value returns the secret, for a caller in the server's own process.
func (s *Secret) Value() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.value
}

// Path returns the absolute path of the file, or "" if there is none.
func (s *Secret) Path() string {
	if s == nil {
		return ""
	}
	return s.path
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
