package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// revertDeletingFlag returns the batch of a revert that deletes a flag.
func revertDeletingFlag(n *node, key string) fsm.Batch {
	return fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.DeleteFlag{Key: key}, fsm.Revert{Base: n.devEnv().DeclaredRevision(), To: 2}}}
}

func addSampleRevert(n *node) {
	n.putFlags(flagServingOn("reverted", ""))
	n.mustApply(revertDeletingFlag(n, "reverted"))
}

func TestRevert_RejectsOutdatedChangeRequest(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile fsm.Command
		want      string
	}{
		"edit of another flag":   {fsm.SetEnabled{Scope: dev, Key: "other"}, ""},
		"edit of a deleted flag": {fsm.SetEnabled{Scope: dev, Key: "new"}, "conflict with a later write"},
		"kill of a deleted flag": {fsm.Kill{Scope: dev, Key: "new"}, `flag "new" was killed after the diff`},
		"kill of another flag":   {fsm.Kill{Scope: dev, Key: "other"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("new", ""), flagServingOn("other", ""))
			id := n.openChangeAsUser("ann", dev, fsm.OpenChange{
				Scope: dev, Title: "revert", Commands: revertDeletingFlag(n, "new").Commands,
			})
			n.mustApply(c.meanwhile)
			if c.want != "" {
				require.Contains(t, n.requireRejected(model.KindConflict, changeTransition(dev, id, fsm.ChangeActionApply)).Detail, c.want)
				return
			}
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
			_, exists := n.devEnv().Flag("new")
			require.False(t, exists)
		})
	}
}

// Earlier releases reject an archived event with overrides, so a cluster that can still be downgraded must not write any.
func TestAudit_OverridesAreRecordedSinceStateVersion4(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(3)
	n.putFlags(flagServingOn("f", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	require.Nil(t, n.store.State().NewEvents()[0].Overrides)

	n.raiseStateVersion(4)
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
	event := n.store.State().NewEvents()[0]
	require.Contains(t, string(event.Overrides), `"before":[{"flag":"f","owner":"kill"`)
	decoded, err := model.DecodeWritten(event.Encode(nil))
	require.NoError(t, err)
	require.Equal(t, event, decoded)
}

func TestWithNewEpoch_RecordsDiscardedPeriod(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	backup := n.store.State()
	var saved bytes.Buffer
	require.NoError(t, backup.WithNewEpoch("other", "other").Save(&saved))
	require.NoError(t, n.store.Load(&saved))
	n.now += 60_000
	first := n.mustApply(fsm.Kill{Scope: dev, Key: "f"}).Revision
	want := []model.Discarded{{After: backup.Now(), AfterRevision: backup.Index(), Until: n.store.State().Now(), UntilRevision: first}}
	n.now += 60_000
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})

	again := fsm.NewStore()
	require.NoError(t, again.Load(bytes.NewReader(n.saveSnapshot())))
	require.Equal(t, want, again.State().Discarded())
}

func TestRevert_DirectWriteConflictsWithAnyLaterEdit(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	outdated := revertDeletingFlag(n, "a")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	require.Contains(t, n.requireRejected(model.KindConflict, outdated).Detail, "run hoist env revert again")

	n.applyWithComment("ann", "incident 7", revertDeletingFlag(n, "a"))
	require.Equal(t, "reverted to revision 2: incident 7", n.store.State().NewEvents()[0].Reason)
}
