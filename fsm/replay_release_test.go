package fsm_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Writes that an older release accepted must survive every upgrade, even if later rules would reject them. A failure means that a new rule
// is not gated on its state version; see "State versions" in DESIGN.md.
func TestReplay_KeepsWritesThatOlderReleaseAccepted(t *testing.T) {
	const created = "testdata/17a7bf1/let-through"
	hash, err := os.ReadFile(created + ".hash")
	require.NoError(t, err)
	n := &node{t: t, store: fsm.NewStore(), term: 1}
	for _, e := range readLog(t, created+".log") {
		require.NoError(t, n.store.Apply([]fsm.Entry{e})[0].Err, "entry %d was taken", e.Index)
	}
	require.Equal(t, string(hash), n.store.State().FullHash())

	n.now = n.store.State().Now()
	require.NoError(t, n.apply(&fsm.Proposal{
		Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.RaiseVersion{Version: fsm.StateVersion}),
	}).Err)
	restarted := fsm.NewStore()
	require.NoError(t, restarted.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restarted.State())
	require.Len(t, restarted.State().Environments(fsm.DefaultTenant), 6, "three of them differ from others in case")
}
