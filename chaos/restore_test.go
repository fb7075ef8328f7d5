package chaos_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
)

// A backup is restored while clients write, read and subscribe, and while one node is down. Each epoch has its own history, and no state of
// the first epoch may be served as part of the second.
func TestRestore_StartsNewEpochUnderLoad_Long(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			var x *restoreEvidence
			synctest.Test(t, func(t *testing.T) { x = restoreUnderLoad(t, seed+1) })
			x.requireEpochsSeparate(t)
		})
	}
}

// restoreEvidence is the evidence of a restore under load.
type restoreEvidence struct {
	history            *chaos.History
	oldEpoch, newEpoch string
	backupRevision     uint64                    // revision of the backup
	servedDigests      map[servedPosition]string // digests of the states that nodes served
}

type servedPosition struct {
	epoch, environment string
	revision           uint64
}

func restoreUnderLoad(t *testing.T, seed uint64) *restoreEvidence {
	x := &restoreEvidence{history: chaos.NewHistory(time.Now()), servedDigests: map[servedPosition]string{}}
	w := chaos.NewVirtual(t, x.history, clustertest.Options{Nodes: 3, Seed: seed})
	defer w.Close()
	w.Cluster().WaitLeader()
	stop := chaos.Load{World: w, History: x.history, Seed: seed, Pause: 100 * time.Millisecond, Follow: 2}.Start(context.Background())
	x.sampleNodes(w, 5*time.Second)
	manifest, backup, err := w.Cluster().WaitLeader().Node().Backup()
	require.NoError(t, err)
	x.oldEpoch, x.backupRevision = manifest.Epoch, manifest.Revision
	x.sampleNodes(w, 5*time.Second)

	down := w.Cluster().Up()[0]
	if down == w.Cluster().WaitLeader() {
		down = w.Cluster().Up()[1]
	}
	require.NoError(t, w.Crash(down.Name))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // bounds the wait for the node that is down
	defer cancel()
	r, err := w.Cluster().WaitLeader().Node().Restore(ctx, backup)
	require.NoError(t, err)
	x.newEpoch = r.Epoch
	x.sampleNodes(w, time.Second)
	require.NoError(t, w.Restart(down.Name))
	x.sampleNodes(w, 10*time.Second)
	stop()
	require.Empty(t, chaos.Settle(w, x.history))
	require.Empty(t, w.ExitViolations())
	full := map[string]bool{}
	for _, n := range w.Dump().Nodes {
		require.Equal(t, x.newEpoch, n.Epoch, n.Node)
		full[n.Full] = true
	}
	require.Len(t, full, 1, "the nodes differ")
	return x
}

// sampleNodes samples every node for the given duration.
func (e *restoreEvidence) sampleNodes(w *chaos.Virtual, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		for _, m := range w.Cluster().Up() {
			_, store := m.Running()
			if store == nil {
				continue
			}
			s := store.State()
			for _, environment := range []string{chaos.Registers, chaos.Rollouts, chaos.Production} {
				if env, ok := s.Environment(fsm.DefaultTenant, environment); ok {
					e.servedDigests[servedPosition{s.Epoch(), environment, s.Index()}] = chaos.Digest(env.Snapshot())
				}
			}
		}
	}
}

func (e *restoreEvidence) requireEpochsSeparate(t *testing.T) {
	followers := map[int]string{}
	compared := 0
	for _, f := range e.history.Frames() {
		require.Contains(t, []string{e.oldEpoch, e.newEpoch}, f.Epoch)
		if followers[f.Client] == e.newEpoch {
			require.Equal(t, e.newEpoch, f.Epoch, "follower %d goes back into the old epoch", f.Client)
		}
		followers[f.Client] = f.Epoch
		if digest, ok := e.servedDigests[servedPosition{f.Epoch, f.Environment, f.Revision}]; ok && f.Epoch == e.newEpoch {
			compared++
			require.Equal(t, digest, f.Digest,
				"follower %d holds something else at revision %d of the new epoch than the nodes", f.Client, f.Revision)
		}
	}
	require.Len(t, followers, 6)
	for client, epoch := range followers {
		require.Equal(t, e.newEpoch, epoch, "follower %d never came over", client)
	}
	require.Greater(t, compared, 20, "too little was compared")
	e.requireLostWritesNotRead(t)
}

// requireLostWritesNotRead verifies that writes made after the backup disappear with their epoch, unless they were written again.
func (e *restoreEvidence) requireLostWritesNotRead(t *testing.T) {
	lost := map[string]bool{}
	again := map[string]bool{}
	for _, op := range e.history.Ops() {
		if op.Input.Kind != chaos.Put && op.Input.Kind != chaos.CAS {
			continue
		}
		if op.Outcome == chaos.OK && op.Epoch == e.oldEpoch && op.Revision > e.backupRevision {
			lost[op.Input.Value] = true
		} else if op.Outcome != chaos.Fail {
			again[op.Input.Value] = true
		}
	}
	came := map[string]bool{} // by client and node: the new epoch was observed
	reads := 0
	for _, op := range e.history.Ops() {
		if !op.Input.Kind.Reads() || op.Outcome != chaos.OK {
			continue
		}
		view := strings.Join([]string{op.Node, fmt.Sprint(op.Client)}, "/")
		if op.Epoch != e.newEpoch {
			require.False(t, came[view] && op.Input.Kind == chaos.Read, "a linearizable read on %s goes back into the old epoch", op.Node)
			continue
		}
		came[view] = true
		reads++
		require.False(t, lost[op.Result.Value] && !again[op.Result.Value],
			"%s serves %q in the new epoch, which only the old one had", op.Node, op.Result.Value)
	}
	require.NotEmpty(t, lost)
	require.Greater(t, reads, 20)
}
