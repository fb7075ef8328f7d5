package server

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// defaultGossipKey returns the key for a server without gossip_key_file. The servers of one user share it through the user's
// configuration folder, so that they can form a cluster. Without such a folder, the server gets a key of its own.
func defaultGossipKey(vars input.Variables, logger *slog.Logger) []byte {
	own := make([]byte, 32)
	rand.Read(own) // never returns an error; it crashes the process instead
	contexts := remote.ContextsPath(vars)
	if contexts == "" {
		return own
	}
	shared, err := readOrCreateKey(filepath.Join(filepath.Dir(contexts), cluster.DefaultKeyFile), own)
	if err != nil {
		logger.Info("the gossip key is only in data_dir; to add a server, give it that file as gossip_key_file", "because", err)
		return own
	}
	return shared
}

// readOrCreateKey returns the key in a file, after writing key to it if there is none. Of several servers that start at once, one wins.
func readOrCreateKey(path string, key []byte) ([]byte, error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if err := createExclusively(path, hex.EncodeToString(key)+"\n"); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
	}
	return readGossipKey(path)
}

// createExclusively creates a file with the mode 0600, which no reader sees incomplete. It returns fs.ErrExist if there is one.
func createExclusively(path, content string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	_, err = temp.WriteString(content)
	if err = errors.Join(err, temp.Sync(), temp.Close()); err == nil {
		err = os.Link(temp.Name(), path)
	}
	return errors.Join(err, os.Remove(temp.Name()))
}
