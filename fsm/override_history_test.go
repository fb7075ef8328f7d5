package fsm_test

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// user1VariantAtRevision is the variant that a flag served to user-1 at a revision.
func (n *node) user1VariantAtRevision(key string, revision uint64) string {
	n.t.Helper()
	snapshot, err := n.devEnv().Past(key, revision)
	require.NoError(n.t, err)
	about := evaluator.Context{TargetingKey: "user-1"}
	return snapshot.Evaluate(key, &about).Variant
}

func (n *node) index() uint64 { return n.store.State().Index() }

func TestPastSnapshot_IncludesDefinitionsAndOverrides(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("payments", ""))
	n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
	n.putFlags(flagWithPrerequisites("checkout", "payments"))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
	declared := n.index()
	n.mustApply(fsm.Kill{Scope: dev, Key: "payments"})
	killed := n.index()
	n.mustApply(fsm.Unkill{Scope: dev, Key: "payments"})
	back := n.index()
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "payments"})
	disabled := n.index()

	check := func() {
		require.Equal(t, "on", n.user1VariantAtRevision("checkout", declared))
		require.Equal(t, "off", n.user1VariantAtRevision("checkout", killed), "the prerequisite was killed")
		require.Equal(t, "on", n.user1VariantAtRevision("checkout", back))
		require.Equal(t, "off", n.user1VariantAtRevision("checkout", disabled))
		_, err := n.devEnv().Past("checkout", 1)
		require.ErrorContains(t, err, "the oldest retained version is from revision")
		_, err = n.devEnv().Past("nothing", declared)
		require.ErrorContains(t, err, "the key does not exist")
	}
	check()
	hash := n.store.State().FullHash()
	require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
	require.Equal(t, hash, n.store.State().FullHash())
	check()
}

func TestPastSnapshot_ReportsEndOfHistory(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	early := n.index()
	for range 12 {
		n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"})
		n.mustApply(fsm.Unkill{Scope: dev, Key: "checkout"})
	}
	_, err := n.devEnv().Past("checkout", early)
	require.ErrorContains(t, err, "its kills, rollouts and schedules are kept from revision")
	require.Equal(t, "off", n.user1VariantAtRevision("checkout", n.index()-1))
}

func TestPastSnapshot_FailsForDeletedFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"})
	killed := n.index()
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	_, err := n.devEnv().Past("checkout", killed)
	require.ErrorContains(t, err, "deleted since")
	_, err = n.devEnv().Past("checkout", n.index())
	require.ErrorContains(t, err, "it had been deleted")
	n.putFlags(flagServingOn("checkout", ""))
	_, err = n.devEnv().Past("checkout", killed)
	require.ErrorContains(t, err, "deleted since")
	require.Equal(t, "on", n.user1VariantAtRevision("checkout", n.index()))
}

// Deleting a flag that was once killed must remove its override history from the hash. Otherwise snapshots fail to load.
func TestDeleteFlag_DropsOverrideHistory(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	n.putFlags(flagServingOn("a", ""))
	restored.Apply(n.log[len(n.log)-1:])
	requireSameState(t, n.store.State(), restored.State())
}

func TestAt_DistinguishesDeletedAndRecreatedItem(t *testing.T) {
	n, put := newNode(t), putSegmentCommand(t, `{"key":"s"}`)
	created := n.mustApply(put).Revision
	n.mustApply(fsm.DeleteSegment{Scope: dev, Key: "s"})
	record, _, whole := n.devEnv().At(model.ObjectSegment, "s", created)
	require.Equal(t, created, record.Revision)
	require.False(t, whole)

	n.mustApply(put)
	record, _, whole = n.devEnv().At(model.ObjectSegment, "s", created)
	require.Equal(t, created, record.Created)
	require.False(t, whole)
	record, _, _ = n.devEnv().At(model.ObjectSegment, "s", created+1)
	require.Nil(t, record)
	_, _, whole = n.devEnv().At(model.ObjectSegment, "s", created+2)
	require.True(t, whole)
}

func TestPast_CollectsSharedDependencies(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
	n.putFlags(flagOffIfAny("a", clauseInS), flagOffIfAny("b", clauseInS, clauseAIsOn), flagOffIfAny("c", clauseBIsOn, clauseAIsOn))
	require.Equal(t, "off", n.user1VariantAtRevision("c", n.index()))
}

func TestPast_EndsAtCycleOfArchivedFlags(t *testing.T) {
	n := newNode(t)
	n.putFlags(`{"archived":true,`+flagWithPrerequisites("a", "b")[1:], `{"archived":true,`+flagWithPrerequisites("b", "a")[1:])
	_, err := n.devEnv().Past("a", n.index())
	require.NoError(t, err)
}

func TestLoad_RejectsMisplacedOverrideHistory(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	created := byte(n.index())
	n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"})
	saved, record := n.saveSnapshot(), append([]byte("checkout"), created, 2, '[', ']')
	require.Equal(t, 1, bytes.Count(saved, record))
	at := bytes.Index(saved, record)

	// A record begins with its type, its length and the length of the key. The length of the flag's record takes two bytes.
	flagAt := bytes.Index(saved, []byte("\x08checkout")) - 3
	early := slices.Concat(saved[:flagAt], saved[at-3:at+len(record)], saved[flagAt:])
	require.ErrorContains(t, fsm.NewStore().Load(withChecksum(early)), "are not stored right after that flag")

	saved[at] = 'C'
	require.ErrorContains(t, fsm.NewStore().Load(withChecksum(saved)), "are not stored right after that flag")
}

func TestPast_FailsIfVersionOfDependencyIsNoLongerRetained(t *testing.T) {
	for key, edit := range map[string]func(i int) fsm.Command{
		"base": func(i int) fsm.Command { return editDescriptionCommand(t, "base", strconv.Itoa(i)) },
		"beta": func(i int) fsm.Command {
			return putSegmentCommand(t, `{"key":"beta","description":"`+strconv.Itoa(i)+`"}`)
		},
	} {
		n := newNode(t)
		n.mustApply(putSegmentCommand(t, `{"key":"beta"}`))
		n.putFlags(flagServingOffToSegments("base", "beta"), flagWithPrerequisites("a", "base"))
		revision := n.index()
		require.Equal(t, "on", n.user1VariantAtRevision("a", revision))
		for i := range 100 {
			n.mustApply(edit(i))
		}
		_, err := n.devEnv().Past("a", revision)
		require.ErrorContains(t, err, "the oldest retained version")
		require.ErrorContains(t, err, key)
	}
}
