package cluster_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Three servers rotate their key under write load without losing a write. Afterwards the old key is rejected.
func TestKeyring_RotatesKeyUnderWrites(t *testing.T) {
	t.Parallel()
	old, fresh := []byte("0123456789abcdef0123456789abcdef"), []byte("fedcba9876543210fedcba9876543210")
	var configs []cluster.Config
	nodes, _ := startThreeNodesWithStores(t, func(c *cluster.Config) { c.GossipKey = old; configs = append(configs, *c) })

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	written := make([]int, len(nodes))
	for i, n := range nodes {
		writing.Go(func() {
			for ctx.Err() == nil {
				key := fmt.Sprint("n", i, "-", written[i])
				_, err := n.Propose(t.Context(), putFlagProposal(t, key))
				var rejected *model.Error
				switch {
				case err == nil:
					written[i]++
				case !errors.As(err, &rejected) || rejected.Kind != model.KindUnknownOutcome && rejected.Kind != model.KindNotLeader:
					t.Errorf("%s: %v", key, err)
					return
				} // otherwise the connection was closed, and the write is retried
			}
		})
	}
	change := func(verb, key string) {
		t.Helper()
		all, err := nodes[1].Keyring(t.Context(), verb, key)
		require.NoError(t, err)
		require.Len(t, all, 3)
	}
	requireRejected := func(words, verb, key string) {
		t.Helper()
		_, err := nodes[2].Keyring(t.Context(), verb, key)
		require.ErrorContains(t, err, words)
	}
	requireRejected("install it first", cluster.KeyUse, cluster.KeyID(fresh))
	requireRejected("64 hex digits", cluster.KeyInstall, "abc")
	change(cluster.KeyInstall, hex.EncodeToString(fresh))
	requireRejected("use another one first", cluster.KeyRemove, cluster.KeyID(old))
	change(cluster.KeyUse, cluster.KeyID(fresh))
	change(cluster.KeyRemove, cluster.KeyID(old))
	requireRejected("no server has the key", cluster.KeyRemove, cluster.KeyID(old))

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
	require.NoError(t, nodes[2].Close())
	again := configs[2]
	again.Store = fsm.NewStore()
	n, err := cluster.Open(t.Context(), again)
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	require.True(t, n.HasKey(fresh))
	require.False(t, n.HasKey(old))
	require.Eventually(t, func() bool {
		_, err := n.Propose(t.Context(), putFlagProposal(t, "after"))
		var rejected *model.Error
		return err == nil || !errors.As(err, &rejected)
	}, time.Minute, 50*time.Millisecond)
	_, err = n.ReadIndex(t.Context())
	require.NoError(t, err)
	env, _ := again.Store.State().Environment(fsm.DefaultTenant, "dev")
	for i := range written {
		for w := range written[i] {
			_, _, found := env.Snapshot().Flag(fmt.Sprint("n", i, "-", w))
			require.True(t, found, "n%d-%d was acknowledged", i, w)
		}
	}
}
