package server

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// loadOrCreateTokens returns the tokens in a file, which it creates on the first start. The file also holds their seed, from which an
// in-memory server recreates the same tokens after a restart. A server with a data directory still has them.
//
//	admin: hst_adm_…
//	server: hst_srv_…
//	client: hst_cli_…
//	seed: 64 hex digits
func loadOrCreateTokens(ctx context.Context, w remote.Target, path, secret string) (*command.Tokens, error) {
	saved := &command.Tokens{}
	data, err := os.ReadFile(path)
	first := errors.Is(err, fs.ErrNotExist)
	switch {
	case first:
		saved.Seed = hex.EncodeToString(command.NewSeed())
	case err != nil:
		return nil, failure.New("", "cannot read the token file: %v", err)
	default:
		if err := yaml.Load(data, saved, yaml.WithKnownFields()); err != nil {
			return nil, failure.New("fix the file, or delete it to get new tokens", "%s: %v", path, err)
		}
	}
	if saved.Seed == "" { // written by an older release; the server has these tokens in its data directory
		return saved, nil
	}
	seed, err := hex.DecodeString(saved.Seed)
	if err != nil || len(seed) != 32 {
		return nil, failure.New("delete the file to get new tokens", "%s: invalid seed: expected 64 hex digits", path)
	}
	made, err := command.MakeTokens(ctx, w, seed, secret)
	if err != nil && !first && failure.From(err).Code == failure.ExitConflict { // the server still has them in its data directory
		return saved, nil
	}
	// On later starts the same seed yields the same tokens, so the file needs no update.
	if err != nil || !first {
		return made, err
	}
	made.Seed = saved.Seed
	if data, err = yaml.Dump(made); err == nil {
		err = os.WriteFile(path, data, 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("saving the tokens: %w", err)
	}
	return made, nil
}
