package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/fsm"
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

// keyedCluster runs servers whose default keys the test chooses.
type keyedCluster struct {
	t         *testing.T
	dir       string
	addresses []string // gossip, then peer
	servers   []*Instance
}

func newKeyedCluster(t *testing.T, servers int) *keyedCluster {
	addresses, err := freeport.Addresses(2 * servers)
	require.NoError(t, err)
	c := &keyedCluster{t: t, dir: t.TempDir(), addresses: addresses, servers: make([]*Instance, servers)}
	t.Cleanup(func() {
		for i := range c.servers {
			c.stop(i)
		}
	})
	return c
}

func (c *keyedCluster) stop(i int) {
	if c.servers[i] != nil {
		require.NoError(c.t, c.servers[i].Close())
		c.servers[i] = nil
	}
}

// restart starts a server with a default key that repeats a letter, or with Insecure if the letter is empty.
func (c *keyedCluster) restart(i int, letter string) {
	c.stop(i)
	name, n := string(rune('a'+i)), len(c.servers)
	var err error
	c.servers[i], err = Start(c.t.Context(), Config{HTTP: "127.0.0.1:0", Cluster: cluster.Config{
		NodeName: name, DataDir: filepath.Join(c.dir, name), PeerAddr: c.addresses[n+i], GossipAddr: c.addresses[i],
		Join: c.addresses[:n], BootstrapExpect: n, Logger: slog.New(slog.DiscardHandler),
		Insecure: letter == "", DefaultKey: func() []byte { return []byte(strings.Repeat(letter, 32)) },
	}})
	require.NoError(c.t, err)
}

func (c *keyedCluster) restartAll(letters ...string) {
	for i := range letters {
		c.stop(i)
	}
	for i, letter := range letters {
		c.restart(i, letter)
	}
}

// await waits until every server confirms its data with the leader, with or without a key.
func (c *keyedCluster) await(isKeyless bool) {
	c.t.Helper()
	for _, server := range c.servers {
		waitFor(c.t, "the server is in contact with its leader", func() bool {
			return server.store.State().ClusterVersion() == fsm.StateVersion && server.node.Status().Insecure == isKeyless &&
				server.node.Finalize(c.t.Context()) == nil
		})
	}
}

func TestDefaultGossipKey_IsUsedAtOnceWhereNoOtherServerLacksIt(t *testing.T) {
	t.Parallel()
	fresh := newKeyedCluster(t, 2)
	fresh.restartAll("k", "k")
	require.False(t, fresh.servers[0].node.Status().Insecure)
	fresh.await(false)

	single := newKeyedCluster(t, 1)
	single.restartAll("")
	single.await(true)
	single.restartAll("k")
	require.False(t, single.servers[0].node.Status().Insecure)
}

func TestDefaultGossipKey_IsAdoptedOnceEveryServerHasIt_Long(t *testing.T) {
	t.Parallel()
	c := newKeyedCluster(t, 3)
	c.restartAll("", "", "")
	c.await(true)
	isKeyed := func() bool { return !c.servers[0].node.Status().Insecure }
	c.restartAll("k", "k", "x")
	c.await(true)
	require.Never(t, isKeyed, 3*time.Second, 100*time.Millisecond, "one server has another key")
	c.stop(2)
	require.Never(t, isKeyed, 3*time.Second, 100*time.Millisecond, "one server is down")

	c.restart(2, "k")
	term := c.servers[0].node.Status().Term
	c.await(false)
	require.Never(t, func() bool { return c.servers[0].node.Status().Term != term }, 6*time.Second, 100*time.Millisecond, "an election")
	c.await(false)

	c.stop(2) // as if it had stopped just after it offered the key
	require.NoError(t, os.Remove(filepath.Join(c.dir, "c", cluster.DefaultKeyFile)))
	c.restart(2, "k")
	c.await(false)

	c.restartAll("x", "y", "z") // the data directories hold the key
	c.await(false)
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

	second := mustRun(t, "token", "create", "--kind", "admin", "--role", "admin", "--everywhere", "--owner", "bob")
	mustRun(t, "token", "revoke", strings.Split(second, "_")[2])
	revoke := []string{"token", "revoke", strings.Split(first, "_")[2], "--reason", "leaked"}
	mustFail(t, failure.ExitConflict, "last admin token of the cluster: after its revocation, a new one needs a server's files", revoke...)
	require.Contains(t, runHoist(t, append(revoke, "--dry-run")...).Stderr, "last admin token of the cluster")
	mustRun(t, append(revoke, "--yes")...)
	mustFail(t, failure.ExitConflict, "hoist token recover", "token", "bootstrap")
	hoisttest.Setenv(t, "HOIST_TOKEN", strings.TrimSpace(mustRun(t, "token", "recover", "--owner", "ann")))
	mustRun(t, "tenant", "create", "acme")
}
