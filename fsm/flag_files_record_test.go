package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/drift"
)

var keepingDrift = drift.Applier{KeepsDrift: true}

func addSampleFileRecords(n *node) {
	applied := putFlagCommand(n.t, flagServingOff("from-files"))
	n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{applied}})
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "from-files"})
	n.mustApply(fsm.Batch{Scope: dev, Record: &drift.Record{Applier: drift.Applier{Source: "FlagSet shop/all", KeepsDrift: true},
		Entries: []drift.Entry{
			{Node: "flag/from-files", Definition: string(decodeFlag(n.t, flagServingOn("from-files", "")).Canonical())},
			{Node: "template/deleted", Definition: `{"key":"deleted"}`},
		}}})
	n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "from-files"}}})
}

// defaultAfterMerge returns the default that the flag f has after an apply of files that keeps drift.
func (n *node) defaultAfterMerge(files string) string {
	merged, _ := n.store.State().MergeFiles(n.devEnv(), fileOfFWithDefaultAndRule(n.t, files), drift.Options{Applier: keepingDrift})
	return merged.Flags[0].Default.Variant
}

func TestFileRecord_IsThatOfTheComparedVersion(t *testing.T) {
	n := newNode(t)
	put := func(serves string) fsm.Command {
		return fsm.PutFlag{Scope: dev, Flag: fileOfFWithDefaultAndRule(t, serves).Flags[0]}
	}
	compared := n.mustApply(put("v1 v1")).Revision
	record := fsm.Batch{Scope: dev, Record: &drift.Record{Applier: keepingDrift, Base: compared, Entries: []drift.Entry{{Node: "flag/f"}}}}
	n.mustApply(put("v2 v1"))
	n.mustApply(record)
	n.reloadFromSnapshot()
	require.Equal(t, "v2", n.defaultAfterMerge("v1 v1"), "an edit between the comparison and the record is drift")

	n.mustApply(fsm.Batch{Scope: dev, Files: true, Record: &drift.Record{Applier: keepingDrift}, Commands: []fsm.Command{put("v3 v1")}})
	require.False(t, n.mustApply(record).Changed, "a late record does not replace that of a newer apply")
	require.Equal(t, "v1", n.defaultAfterMerge("v1 v1"))
}

func TestFileRecord_OutlastsMoveToAnotherSource(t *testing.T) {
	n, _ := nodeWithFFromFiles(t)
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: fileOfFWithDefaultAndRule(t, "v2 v1").Flags[0]})
	n.mustApply(fsm.Batch{Scope: dev, Record: &drift.Record{Entries: []drift.Entry{{Node: "flag/f", IsRemoved: true}}}})
	require.Equal(t, "v2", n.defaultAfterMerge("v1 v1"))
}
