package cluster_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm"
)

// runKeyringStep repeats a step until all three servers have responded, as an operator would. A node may not know its peers yet, and the
// removal of a key closes all connections.
func runKeyringStep(t *testing.T, node *cluster.Node, verb, key string) error {
	t.Helper()
	isSilent := func(s cluster.ServerKeys) bool { return len(s.Keys) == 0 }
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		all, err := node.Keyring(t.Context(), verb, key)
		if len(all) == 3 && !slices.ContainsFunc(all, isSilent) {
			return err
		}
		require.Less(t, time.Since(start), time.Minute, "%s: %v: %v", verb, all, err)
	}
}

// Three servers rotate their key under write load without losing a write. Afterwards the old key is rejected.
func TestKeyring_RotatesKeyUnderWrites(t *testing.T) {
	t.Parallel()
	old, fresh := []byte("0123456789abcdef0123456789abcdef"), []byte("fedcba9876543210fedcba9876543210")
	var configs []cluster.Config
	nodes, _ := startThreeNodesWithStores(t, func(c *cluster.Config) { c.GossipKey = old; configs = append(configs, *c) })

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	written := make([]int, len(nodes))
	for i, n := range nodes {
		writing.Go(func() {
			for ctx.Err() == nil {
				key := fmt.Sprint("n", i, "-", written[i])
				_, err := n.Propose(t.Context(), putFlagProposal(t, key))
				switch {
				case err == nil:
					written[i]++
				case !isTransient(err):
					t.Errorf("%s: %v", key, err)
					return
				}
			}
		})
	}
	change := func(verb, key string) {
		t.Helper()
		require.NoError(t, runKeyringStep(t, nodes[1], verb, key))
	}
	requireRejected := func(words, verb, key string) {
		t.Helper()
		require.ErrorContains(t, runKeyringStep(t, nodes[2], verb, key), words)
	}
	requireRejected("install it first", cluster.KeyUse, cluster.KeyID(fresh))
	requireRejected("64 hex digits", cluster.KeyInstall, "abc")
	change(cluster.KeyInstall, hex.EncodeToString(fresh))
	requireRejected("use another one first", cluster.KeyRemove, cluster.KeyID(old))
	change(cluster.KeyUse, cluster.KeyID(fresh))
	change(cluster.KeyRemove, cluster.KeyID(old))
	change(cluster.KeyRemove, cluster.KeyID(old)) // as after a lost response
	requireRejected("no server has the key", cluster.KeyRemove, cluster.KeyID([]byte("never installed")))

	address := nodes[0].Status().PeerAddr
	for name, key := range map[string][]byte{"old": old, "new": fresh} {
		keys, err := peer.NewKeys([][]byte{key})
		require.NoError(t, err)
		listener, dial, err := peer.Listen("127.0.0.1:0", keys, nil)
		require.NoError(t, err)
		require.NoError(t, listener.Close())
		probe := func() error {
			conn, err := dial(address, 5*time.Second)
			if err == nil {
				conn.Close()
			}
			return err
		}
		// Shortly after the removal, the server closes all connections once, which may hit the first probe.
		if err = probe(); err != nil {
			err = probe()
		}
		require.Equal(t, name == "new", err == nil, "%s key: %v", name, err)
	}
	// Connections that used the old key are closed within a second or two. Writes continue over new ones.
	before := nodes[0].Status().Applied
	require.Eventually(t, func() bool { return nodes[0].Status().Applied > before+100 }, time.Minute, 10*time.Millisecond)
	stop()
	writing.Wait()

	// A restart finds the new key, although its configuration still has the old one.
	// It keeps its address, because Raft 1.7.3 reads a peer's ID without a lock while the address changes, which the race detector reports.
	again := configs[2]
	again.Store, again.PeerAddr = fsm.NewStore(), nodes[2].Status().PeerAddr
	require.NoError(t, nodes[2].Close())
	n, err := cluster.Open(t.Context(), again)
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	require.True(t, n.HasKey(fresh))
	require.False(t, n.HasKey(old))
	proposeWithRetry(t, n, putFlagProposal(t, "after")) // it returns when this node has applied all earlier writes
	env, _ := again.Store.State().Environment(fsm.DefaultTenant, "dev")
	for i := range written {
		for w := range written[i] {
			_, _, found := env.Snapshot().Flag(fmt.Sprint("n", i, "-", w))
			require.True(t, found, "n%d-%d was acknowledged", i, w)
		}
	}
}
