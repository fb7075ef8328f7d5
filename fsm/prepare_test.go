package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// A restored node has an empty cache and a running node a warm one. Both must compute the same state.
func TestRecentFlags_CacheDoesNotAffectResults(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		n := newNode(t)
		applyRandomLog(rt, n, 12)
		for range 8 {
			forgetful := fsm.NewStore()
			require.NoError(rt, forgetful.Load(bytes.NewReader(n.saveSnapshot())))
			before := len(n.log)
			applyRandomLog(rt, n, 1)
			forgetful.Apply(n.log[before:])
			requireSameState(rt, n.store.State(), forgetful.State())
		}
	})
}

func TestDecode_ReturnsStoredFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", `,"tags":["z","b"],"owner":"x"`))
	for i := range 4 {
		n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: i%2 == 0})
		record, ok := n.devEnv().Flag("a")
		require.True(t, ok)
		require.Equal(t, record.Flag(), n.store.State().Decode(record))
	}
}

// Opening a change request dry-runs it. That must not modify the pages that the entries of one Apply share.
func TestDryRun_DoesNotModifySharedPages(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	var entries []fsm.Entry
	for i, c := range []fsm.Command{
		fsm.SetEnabled{Scope: dev, Key: "b", Enabled: false},
		fsm.SetEnabled{Scope: dev, Key: "b", Enabled: true},
		fsm.OpenChange{Scope: dev, Title: "a goes off", Commands: []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "a", Enabled: false}}},
	} {
		p := n.proposalFromAnn(c)
		p.At = n.now
		entries = append(entries, fsm.Entry{Index: n.store.State().Index() + 1 + uint64(i), Term: 1, Data: p.Encode()})
	}
	record, served := flagRecords(t, n, "a")
	for _, out := range n.store.Apply(entries) {
		require.NoError(t, out.Err)
		require.True(t, out.Receipt.Changed)
	}
	after, servedAfter := flagRecords(t, n, "a")
	require.Equal(t, record, after)
	require.Equal(t, served, servedAfter)
}

func flagRecords(t *testing.T, n *node, key string) (declared, served string) {
	record, ok := n.devEnv().Flag(key)
	require.True(t, ok)
	compiled, _, ok := n.devEnv().Snapshot().Flag(key)
	require.True(t, ok)
	return string(record.Record), string(compiled.Record())
}
