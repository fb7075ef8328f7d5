package cluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var devScope = model.Scope{Tenant: "default", Environment: "dev"}

func proposeAsUser(t *testing.T, node *cluster.Node, c fsm.Command) {
	t.Helper()
	command, err := fsm.EncodeCommand(c)
	require.NoError(t, err)
	proposeWithRetry(t, node, &fsm.Proposal{
		RequestID: uuid.NewString(), Actor: model.Actor{Kind: model.ActorUser, ID: "ann"}, Command: command,
	})
}

func TestRestoreWith_NoServerPublishesStateWithoutKillOrFreeze(t *testing.T) {
	t.Parallel()
	// a restore cannot be retried, so the leader must keep its lease
	nodes, stores := startThreeNodesWithStores(t, func(c *cluster.Config) {
		c.Hooks.Raft = func(r *raft.Config) {
			r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = 3*time.Second, 3*time.Second, 3*time.Second
		}
	})
	at := slices.IndexFunc(nodes, func(n *cluster.Node) bool { return n.Status().Role == "leader" })
	leader := nodes[at]
	startRolloutWithMeasureFunc(t, leader, stores[at])() // starts a rollout of the flag f
	_, file, err := leader.Backup()
	require.NoError(t, err)
	proposeAsUser(t, leader, fsm.Kill{Scope: devScope, Key: "f", Reason: "corrupts carts"})

	var trails []*fsm.Trail
	for _, store := range stores {
		trails = append(trails, store.Trail())
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	done, err := leader.RestoreWith(ctx, file, cluster.RestoreOptions{KeepKills: true, Freeze: true})
	require.NoError(t, err)
	require.Len(t, done.Verified, 3)
	for i, trail := range trails {
		restored := 0
		for state, ok := trail.Advance(); ok; state, ok = trail.Advance() {
			if env, _ := state.Environment("default", "dev"); state.Epoch() == done.Epoch {
				restored++
				require.True(t, model.Killed(env.Overrides("f")))
				require.Equal(t, model.PhaseAborted, env.Rollouts()[0].Phase)
				require.NotNil(t, env.Frozen())
			}
		}
		require.Positive(t, restored)
		_, events := verifyAndReadArchive(t, nodes[i].AuditArchive())
		kill := events[slices.IndexFunc(events, func(e model.Written) bool { return e.Verb == "flag.kill" })]
		require.Regexp(t, "^kept across a restore: killed by ann at .*: corrupts carts$", kill.Reason)
		_, history := verifyAndReadArchive(t, nodes[i].Rollouts())
		require.Equal(t, "rollout.abort", history[len(history)-1].Verb)
		require.NotEmpty(t, history[len(history)-1].Record)
	}
}

// The first entry after the restore ends the freeze, so no server keeps the backup's domain hash.
func TestRestore_SucceedsIfFreezeOfBackupHasExpired(t *testing.T) {
	t.Parallel()
	source, _ := openNode(t, cluster.Config{Hooks: cluster.Hooks{Wall: func() time.Time { return time.Now().Add(-2 * time.Hour) }}})
	proposeAsUser(t, source, fsm.Freeze{Scope: devScope, Reason: "incident", For: model.Duration(time.Hour.Milliseconds())})
	_, file, err := source.Backup()
	require.NoError(t, err)
	target, store := openNode(t, cluster.Config{})
	restoreThroughLeader(t, file, target)
	env, _ := store.State().Environment("default", "dev")
	require.Nil(t, env.Frozen())
}

// A cluster whose time is far ahead is replaced by a new one, which must get a backup from before the fault.
func TestRestore_NewClusterInheritsTimeOffsetOfBackup(t *testing.T) {
	t.Parallel()
	for _, lead := range []time.Duration{0, 24 * time.Hour} {
		source, _ := openNode(t, cluster.Config{Hooks: cluster.Hooks{Wall: func() time.Time { return time.Now().Add(lead) }}})
		proposeAsUser(t, source, fsm.Freeze{Scope: devScope, Reason: "incident"})
		_, file, err := source.Backup()
		require.NoError(t, err)
		target, _ := openNode(t, cluster.Config{})
		restoreThroughLeader(t, file, target)
		offset, _ := target.TimeOffset()
		require.Equal(t, lead, offset.Round(time.Hour))
	}
}
