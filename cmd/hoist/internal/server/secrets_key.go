// This file manages the secrets key in the data directory, which is used if secrets_key_file is not set.

package server

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/internal/system/atomicfile"
	"github.com/hoistflags/hoist/internal/system/secrets"
)

// soleLeaderWait limits how long the start waits for a single server to elect itself before it creates a key.
const soleLeaderWait = 15 * time.Second

func (s *settings) defaultSecretsKeyPath() string { return filepath.Join(s.DataDir, "secrets.key") }

// secretsKeys reads secrets_key_file, or else the key in the data directory. It returns nil if there is neither.
func (s *settings) secretsKeys() (*secrets.Keyring, error) {
	if s.SecretsKeyFile != "" {
		return readSecretsKeys(s.SecretsKeyFile)
	}
	if _, err := os.Lstat(s.defaultSecretsKeyPath()); err == nil {
		return readSecretsKeys(s.defaultSecretsKeyPath())
	}
	return nil, nil
}

// startupTargetConfig is targetConfig, except that an unusable key in the data directory is only logged: flags are served without it.
func (s *settings) startupTargetConfig(logger *slog.Logger) (*targetConfig, error) {
	keys, err := s.secretsKeys()
	if err != nil {
		if s.SecretsKeyFile != "" {
			return nil, err
		}
		logger.Error("the secrets key cannot be read, so notification targets do not work", "error", err,
			"fix", "restore the file from your copy and send SIGHUP")
	}
	return newTargetConfig(keys, s.NotificationAllowlist)
}

// createSecretsKey creates and activates a key if the server is the whole cluster, has no key, and stores no notification target. Failures
// are logged. The caller must hold the lock of the data directory, which an open node does, and must not serve the API yet.
func (s *settings) createSecretsKey(ctx context.Context, node *cluster.Node, c *Config) {
	path, logger := s.defaultSecretsKeyPath(), c.Cluster.Logger
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || s.SecretsKeyFile != "" || len(s.Join) > 0 {
		return
	}
	sole, err := awaitSoleLeader(ctx, node, s.BootstrapExpect)
	if err == nil && !sole {
		return
	}
	if len(c.Cluster.Store.State().AllNotificationTargets()) > 0 {
		logger.Error("the secrets key is missing, so notification targets do not work", "path", path,
			"fix", "restore the file from your copy, or set secrets_key_file, and send SIGHUP")
		return
	}
	if err == nil {
		err = atomicfile.Write(path, secrets.NewKey(), atomicfile.Options{})
	}
	var targets *targetConfig
	if err == nil {
		targets, err = s.targetConfig()
	}
	if err != nil {
		logger.Warn("no secrets key was created, so notification targets cannot be added", "path", path, "error", err,
			"fix", "remove the cause and restart, or set secrets_key_file")
		return
	}
	c.Integrations.targets.Store(targets)
	logger.Info("created a secrets key for notification targets; keep a copy, because backups do not contain it", "path", path)
}

// awaitSoleLeader reports whether the node is the only server of its cluster. If so, it waits until the node has applied its whole log.
func awaitSoleLeader(ctx context.Context, node *cluster.Node, bootstrapExpect int) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, soleLeaderWait)
	defer cancel()
	for {
		changed, status := node.Changed(), node.Status()
		founding := status.Quorum == 0 && bootstrapExpect == 1
		if len(status.Members) > 1 || status.Quorum != 1 && !founding {
			return false, nil
		}
		if _, ok := node.Leading(); ok {
			_, err := node.ReadIndex(ctx)
			return true, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return true, errors.New("the server has not become the leader")
		}
	}
}
