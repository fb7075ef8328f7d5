package cluster_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Startup replays the log after the newest snapshot. That tail is limited to SnapshotBytes, or an eighth of it while idle, or twice the
// snapshot's size if that is more.
func TestSnapshot_TriggeredByLongLogTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := storage.MemoryStores()
		open := func() *cluster.Node {
			node, err := cluster.Open(t.Context(), cluster.Config{
				Store: fsm.NewStore(), Logger: testLogger(), SnapshotBytes: 8 * 4000, Hooks: cluster.Hooks{Stores: stores},
			})
			require.NoError(t, err)
			return node
		}
		node := open()
		written := 0
		busy := func(bytes int, pause time.Duration) {
			for from := written; written < from+bytes; time.Sleep(pause) {
				p := putFlagProposal(t, fmt.Sprint("flag-", written))
				_, err := node.Propose(t.Context(), p)
				require.NoError(t, err)
				written += len(p.Command)
			}
		}
		write := func(bytes int) {
			busy(bytes, 0)
			time.Sleep(3 * time.Second)
		}
		newest := func() (index uint64, size int) {
			list, err := stores.Snapshots.List()
			require.NoError(t, err)
			if len(list) == 0 {
				return 0, 0
			}
			return list[0].Index, int(list[0].Size)
		}
		write(2000)
		first, _ := newest()
		require.Zero(t, first, "it is short")
		busy(8000, 500*time.Millisecond)
		first, _ = newest()
		require.Zero(t, first, "a write succeeds")
		write(0)
		first, _ = newest()
		require.NotZero(t, first)
		write(2000)
		same, _ := newest()
		require.Equal(t, first, same, "it is short again")
		write(60_000)
		large, size := newest()
		require.Greater(t, large, first)
		require.Greater(t, 2*size, 6000)
		write(4000)
		same, _ = newest()
		require.Equal(t, large, same, "the state is larger than that")
		require.NoError(t, node.Close())
		node = open()
		write(2*size - 4000)
		again, _ := newest()
		require.Greater(t, again, large, "what a start applied again counts")
		require.NoError(t, node.Close())
	})
}

// The commit entry of a large write is small, but replaying it processes everything that was written.
func TestSnapshot_TriggeredByLargeCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := storage.MemoryStores()
		node, err := cluster.Open(t.Context(), cluster.Config{
			Store: fsm.NewStore(), Logger: testLogger(), SnapshotBytes: 4 << 20, Hooks: cluster.Hooks{Stores: stores},
		})
		require.NoError(t, err)
		batch := fsm.Batch{Scope: model.Scope{Tenant: "default", Environment: "dev"}}
		for i := range 3000 {
			on := evaluator.Bool(true)
			batch.Commands = append(batch.Commands, fsm.PutFlag{
				Scope: batch.Scope, Flag: &evaluator.Flag{Key: fmt.Sprint("flag-", i), Type: evaluator.TypeBoolean,
					Kind: evaluator.KindConfig, Value: &on},
			})
		}
		parts, err := fsm.Parts(batch, "large")
		require.NoError(t, err)
		bytes := 0
		for i, part := range parts {
			bytes += len(part)
			_, err := node.Propose(t.Context(), &fsm.Proposal{
				RequestID: fmt.Sprint("part-", i), Actor: model.Actor{Kind: "system"}, Command: part,
			})
			require.NoError(t, err)
		}
		require.Less(t, bytes, 4<<20/8, "the log alone would be short enough")
		time.Sleep(3 * time.Second)
		list, err := stores.Snapshots.List()
		require.NoError(t, err)
		require.NotEmpty(t, list)
		require.NoError(t, node.Close())
	})
}

// Staged parts do not trigger a snapshot. Their commit triggers one immediately.
func TestSnapshot_FollowsHeavyEntriesImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := storage.MemoryStores()
		node, err := cluster.Open(t.Context(), cluster.Config{
			Store: fsm.NewStore(), Logger: testLogger(), SnapshotBytes: 1 << 20, Hooks: cluster.Hooks{Stores: stores},
		})
		require.NoError(t, err)
		defer node.Close()
		dev, segment := model.Scope{Tenant: "default", Environment: "dev"}, &evaluator.Segment{Key: "long"}
		for i := range 17_000 {
			segment.Include = append(segment.Include, fmt.Sprintf("%0500d", i))
		}
		parts, err := fsm.Parts(fsm.PutSegment{Scope: dev, Segment: segment}, "large")
		require.NoError(t, err)
		for i, part := range parts {
			time.Sleep(70 * time.Millisecond)
			receipt, err := node.Propose(t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: "system"}, Command: part})
			require.NoError(t, err)
			synctest.Wait()
			list, err := stores.Snapshots.List()
			require.NoError(t, err)
			if i < len(parts)-1 {
				require.Empty(t, list)
			} else {
				require.NotEmpty(t, list)
				require.Equal(t, receipt.Revision, list[0].Index)
			}
		}
	})
}

// The state keeps 8,192 audit events. After a start from a snapshot, older events exist only in the archive.
func TestSnapshot_WaitsForArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := fsm.NewStore()
		node, err := cluster.Open(t.Context(), cluster.Config{Store: store, Logger: testLogger(), DataDir: t.TempDir()})
		require.NoError(t, err)
		defer node.Close()
		_, err = node.Propose(t.Context(), putFlagProposal(t, "checkout"))
		require.NoError(t, err)
		_, err = node.Snapshot(t.Context())
		require.NoError(t, err)
		written, _ := store.State().AuditHead()
		archived, _ := node.AuditArchive().Head()
		require.NotZero(t, written)
		require.Equal(t, written, archived)
	})
}

func TestReplay_LargeWriteIsReplayedOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := storage.MemoryStores()
		open := func(bytes int64) *cluster.Node {
			node, err := cluster.Open(t.Context(), cluster.Config{
				Store: fsm.NewStore(), Logger: testLogger(), SnapshotBytes: bytes, Hooks: cluster.Hooks{Stores: stores},
			})
			require.NoError(t, err)
			return node
		}
		node, batch, on := open(1<<40), fsm.Batch{Scope: model.Scope{Tenant: "default", Environment: "dev"}}, evaluator.Bool(true)
		for i := range 3000 {
			batch.Commands = append(batch.Commands, fsm.PutFlag{
				Flag: &evaluator.Flag{Key: fmt.Sprint("flag-", i), Type: evaluator.TypeBoolean,
					Kind: evaluator.KindConfig, Value: &on},
			})
		}
		parts, err := fsm.Parts(batch, "large")
		require.NoError(t, err)
		for _, part := range parts {
			_, err := node.Propose(t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: "system"}, Command: part})
			require.NoError(t, err)
		}
		require.NoError(t, node.Close())
		defer open(1 << 20).Close()
		time.Sleep(3 * time.Second)
		list, err := stores.Snapshots.List()
		require.NoError(t, err)
		require.NotEmpty(t, list)
	})
}
