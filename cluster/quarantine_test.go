package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

// corruption is a way to corrupt the data directory of a stopped server.
type corruption struct {
	wantError string // expected substring of the error
	apply     func(t *testing.T, dir string)
}

func corruptions() map[string]corruption {
	overwrite := func(name string, at int64, bytes int) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = f.WriteAt(make([]byte, bytes), at)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
	}
	head := corruption{"raft.db is corrupt", overwrite("raft.db", 0, 2*os.Getpagesize())}
	if testing.Short() { // each case starts a three-node cluster
		return map[string]corruption{"the log's head is overwritten": head}
	}
	return map[string]corruption{
		"the log's head is overwritten": head,
		"the log's file is cut off":     {"raft.db is corrupt", truncateLogFile},
		"the log's file is lost": {"raft.db is missing", func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(filepath.Join(dir, "raft.db")))
		}},
		"the identity is overwritten": {"node.json is corrupt", overwrite("node.json", 0, 10)},
		"a snapshot does not match its checksum": {"snapshot", func(t *testing.T, dir string) {
			all, err := filepath.Glob(filepath.Join(dir, "snapshots", "*", "state.bin"))
			require.NoError(t, err)
			require.NotEmpty(t, all)
			for _, path := range all {
				name, err := filepath.Rel(dir, path)
				require.NoError(t, err)
				overwrite(name, 20, 4)(t, dir)
			}
		}},
		"the snapshots are lost and the log was cut": {"it begins at entry", func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, "snapshots")))
		}},
	}
}

func TestQuarantine_NodeRejoinsAsNewServer(t *testing.T) {
	t.Parallel()
	for name, d := range corruptions() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			members := startThreeRestartableNodes(t)
			victim := members[2]
			writeTwentyFlags(t, members[0].node)
			_, err := victim.node.Snapshot(t.Context())
			require.NoError(t, err)
			old := victim.node.Status().NodeID
			require.NoError(t, victim.node.Close())
			d.apply(t, victim.config.DataDir)

			victim.open(t)
			require.NotEqual(t, old, victim.node.Status().NodeID, "never under the id it may have voted with")
			aside, err := filepath.Glob(filepath.Join(victim.config.DataDir, "quarantine-*"))
			require.NoError(t, err)
			require.Len(t, aside, 1)
			receipt, err := members[0].node.Propose(t.Context(), putFlagProposal(t, "after"))
			require.NoError(t, err)
			require.Eventually(t, func() bool { return victim.config.Store.State().Index() >= receipt.Revision },
				time.Minute, 10*time.Millisecond)
			require.Equal(t, "non-voter", victim.node.Status().Role)
			for _, m := range members[0].node.Status().Members {
				require.False(t, m.ID == old && m.Role != "gossip-only", "the old server gave its place up")
			}
			require.Eventually(t, func() bool {
				_, err := os.Stat(filepath.Join(victim.config.DataDir, "rejoin.json"))
				return os.IsNotExist(err)
			}, time.Minute, 10*time.Millisecond)
		})
	}
}

// A log that ends before the applied index is internally consistent. Only the separately stored applied index reveals the loss.
func TestQuarantine_DetectsLostLogTail(t *testing.T) {
	t.Parallel()
	members := startThreeRestartableNodes(t)
	victim := members[2]
	writeTwentyFlags(t, members[0].node)
	applied := members[0].config.Store.State().Index()
	require.Eventually(t, func() bool { return victim.config.Store.State().Index() >= applied }, time.Minute, 10*time.Millisecond)
	old := victim.node.Status().NodeID
	require.NoError(t, victim.node.Close())
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(victim.config.DataDir, "raft.db"), MsgpackUseNewTimeFormat: true})
	require.NoError(t, err)
	last, err := bolt.LastIndex()
	require.NoError(t, err)
	require.NoError(t, bolt.DeleteRange(last-3, last))
	require.NoError(t, bolt.Close())

	victim.open(t)
	require.NotEqual(t, old, victim.node.Status().NodeID, "it may have acknowledged what it lost")
	require.Eventually(t, func() bool { return victim.config.Store.State().Index() >= applied }, time.Minute, 10*time.Millisecond)
}

// The process crashed midway through the quarantine: the identity has been moved, but the old log has not.
func TestQuarantine_ResumesAfterCrash(t *testing.T) {
	t.Parallel()
	members := startThreeRestartableNodes(t)
	victim := members[2]
	writeTwentyFlags(t, members[0].node)
	applied := members[0].config.Store.State().Index()
	require.NoError(t, victim.node.Close())
	in := func(name ...string) string { return filepath.Join(append([]string{victim.config.DataDir}, name...)...) }
	require.NoError(t, os.WriteFile(in("rejoin.json"), []byte(`{"because": "a test", "directory": "quarantine-1"}`), 0o600))
	require.NoError(t, os.Mkdir(in("quarantine-1"), 0o700))
	require.NoError(t, os.Rename(in("node.json"), in("quarantine-1", "node.json")))

	victim.open(t)
	require.FileExists(t, in("quarantine-1", "raft.db"), "no new server over an old log")
	require.Eventually(t, func() bool { return victim.config.Store.State().Index() >= applied }, time.Minute, 10*time.Millisecond)
	require.Eventually(t, func() bool {
		_, err := os.Stat(in("rejoin.json"))
		return os.IsNotExist(err)
	}, time.Minute, 10*time.Millisecond)
}

// A node without peers must not discard its only copy of the data or bootstrap a new cluster over it.
func TestQuarantine_SkippedWithoutPeers(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(t *testing.T, dir string){
		"the log's file is cut off": truncateLogFile,
		"all but the identity is lost": func(t *testing.T, dir string) {
			for _, name := range []string{"raft.db", "snapshots", "applied.json", "applied.mark"} {
				require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			open := func() (*cluster.Node, error) {
				return cluster.Open(t.Context(), cluster.Config{
					Store: fsm.NewStore(), DataDir: dir, PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0",
					BootstrapExpect: 1, Logger: testLogger(),
				})
			}
			node, err := open()
			require.NoError(t, err)
			writeTwentyFlags(t, node)
			require.NoError(t, node.Close())
			harm(t, dir)
			_, err = open()
			var exit *storage.ExitError
			require.ErrorAs(t, err, &exit)
			require.Equal(t, storage.ExitDisk, exit.Code)
			require.ErrorContains(t, err, "hoist cluster restore")
			require.FileExists(t, filepath.Join(dir, "node.json"), "nothing is moved")
		})
	}
}

func truncateLogFile(t *testing.T, dir string) {
	require.NoError(t, os.Truncate(filepath.Join(dir, "raft.db"), 3*int64(os.Getpagesize())))
}

// The remaining servers have no quorum to admit members. The quarantined servers must not bootstrap a new cluster, although
// bootstrap-expect is 3 and three servers see each other.
func TestQuarantine_WaitsForQuorumInsteadOfBootstrapping(t *testing.T) {
	t.Parallel()
	for _, victims := range []int{2, 3} {
		t.Run(fmt.Sprint(victims, " of three"), func(t *testing.T) {
			members := startThreeRestartableNodes(t)
			writeTwentyFlags(t, members[0].node)
			for _, m := range members {
				require.Eventually(t, func() bool {
					_, err := os.Stat(filepath.Join(m.config.DataDir, "members.json"))
					return err == nil
				}, time.Minute, 10*time.Millisecond)
			}
			for _, m := range members {
				require.NoError(t, m.node.Close())
			}
			for _, m := range members[3-victims:] {
				truncateLogFile(t, m.config.DataDir)
			}
			for _, m := range members {
				m.open(t)
			}
			before := members[0].config.Store.State().Index()
			require.Equal(t, victims == 3, before == 0)
			for _, m := range members {
				require.Eventually(t, func() bool { return len(m.node.Status().Members) >= 3 },
					time.Minute, 10*time.Millisecond, "they see each other")
			}
			last := members[2].node
			founded := func() bool {
				return slices.ContainsFunc(last.Status().Members, func(m cluster.Member) bool { return m.Role != "gossip-only" })
			}
			require.Never(t, func() bool { return founded() || members[1].node.Status().Leader != "" }, 3*time.Second, 100*time.Millisecond)
			require.Equal(t, before, members[0].config.Store.State().Index())
		})
	}
}

// restartableNode is a node that can be closed and opened again; it keeps its ports and its directory.
type restartableNode struct {
	node   *cluster.Node
	config cluster.Config
}

// open starts the member with a fresh store.
func (n *restartableNode) open(t *testing.T) {
	n.config.Store = fsm.NewStore()
	var err error
	n.node, err = cluster.Open(t.Context(), n.config)
	require.NoError(t, err)
}

// startThreeRestartableNodes starts three on-disk members over loopback with aggressive log compaction, and waits for the first write.
func startThreeRestartableNodes(t *testing.T) (members []*restartableNode) {
	addresses, err := freeport.Addresses(6) // a member keeps its ports across restarts
	require.NoError(t, err)
	for i := range 3 {
		m := &restartableNode{config: cluster.Config{
			Logger: testLogger(), NodeName: fmt.Sprint("n", i+1), DataDir: t.TempDir(), TrailingLogs: 5,
			PeerAddr: addresses[2*i], GossipAddr: addresses[2*i+1], BootstrapExpect: 3, Join: addresses[1:2],
		}}
		m.open(t)
		t.Cleanup(func() { require.NoError(t, m.node.Close()) })
		members = append(members, m)
	}
	require.Eventually(t, func() bool {
		_, err := members[0].node.Propose(t.Context(), putFlagProposal(t, "first"))
		return err == nil
	}, time.Minute, 10*time.Millisecond)
	return members
}

// writeTwentyFlags writes a few flags.
func writeTwentyFlags(t *testing.T, n *cluster.Node) {
	for i := range 20 {
		_, err := n.Propose(t.Context(), putFlagProposal(t, fmt.Sprint("some-", i)))
		require.NoError(t, err)
	}
}
