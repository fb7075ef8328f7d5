package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

func TestDefaultGossipKey_IsSharedByServersThatStartAtOnce(t *testing.T) {
	path, keys := filepath.Join(t.TempDir(), "hoist", "gossip.key"), make([][]byte, 8)
	var servers sync.WaitGroup
	for i := range keys {
		servers.Go(func() {
			var err error
			keys[i], err = readOrCreateKey(path, []byte(strings.Repeat(string(rune('a'+i)), 32)))
			assert.NoError(t, err)
		})
	}
	servers.Wait()
	for _, key := range keys {
		require.Equal(t, keys[0], key)
	}
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
}

func TestDefaultGossipKey_IsAdoptedOnlyWhereNoOtherServerLacksIt(t *testing.T) {
	for name, c := range map[string]struct {
		servers                 int
		startedKeyless, keyless bool
	}{"new cluster": {2, false, false}, "single server without a key": {1, true, false}, "cluster without a key": {2, true, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addresses, err := freeport.Addresses(2 * c.servers)
			require.NoError(t, err)
			dir, key := t.TempDir(), []byte(strings.Repeat("k", 32))
			runCluster := func(insecure, wantKeyless bool) {
				var running []*Instance
				for i := range c.servers {
					name := string(rune('a' + i))
					server, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", Cluster: cluster.Config{
						NodeName: name, DataDir: filepath.Join(dir, name), PeerAddr: addresses[c.servers+i], GossipAddr: addresses[i],
						Join: addresses[:c.servers], BootstrapExpect: c.servers, Logger: slog.New(slog.DiscardHandler),
						Insecure: insecure, DefaultKey: func() []byte { return key },
					}})
					require.NoError(t, err)
					defer func() { require.NoError(t, server.Close()) }()
					running = append(running, server)
				}
				for _, server := range running {
					waitFor(t, "it has joined", func() bool { return server.store.State().Epoch() != "" })
					require.Equal(t, wantKeyless, server.node.Status().Insecure)
				}
			}
			runCluster(c.startedKeyless, c.startedKeyless)
			runCluster(false, c.keyless)
			runCluster(false, c.keyless)
		})
	}
}

func TestServer_GeneratesItsSecrets(t *testing.T) {
	isolateConfig(t)
	dir := t.TempDir()
	startServer(t, "--data-dir", dir)
	shared, err := readGossipKey(filepath.Join(hoisttest.Getenv(t, "XDG_CONFIG_HOME"), "hoist", "gossip.key"))
	require.NoError(t, err)
	own, err := readGossipKey(filepath.Join(dir, "gossip.key"))
	require.NoError(t, err)
	require.Equal(t, shared, own)

	secret := filepath.Join(dir, "bootstrap.secret")
	require.NoError(t, os.Rename(secret, secret+".hidden"))
	mustFail(t, failure.ExitDenied, "with sudo", "token", "bootstrap")
	require.NoError(t, os.Rename(secret+".hidden", secret))
	first := strings.TrimSpace(mustRun(t, "token", "bootstrap"))
	hoisttest.Setenv(t, "HOIST_TOKEN", first)
	require.NotContains(t, mustRun(t, "cluster", "status"), "not encrypted")

	mustRun(t, "token", "revoke", strings.Split(first, "_")[2], "--reason", "leaked")
	mustFail(t, failure.ExitConflict, "hoist token recover", "token", "bootstrap")
	hoisttest.Setenv(t, "HOIST_TOKEN", strings.TrimSpace(mustRun(t, "token", "recover", "--owner", "ann")))
	mustRun(t, "tenant", "create", "acme")
}
