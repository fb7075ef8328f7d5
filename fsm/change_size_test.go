package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

func TestOpenChange_SegmentWritesMayExceedTheUsualSize(t *testing.T) {
	segment := &evaluator.Segment{Key: "customers"}
	for i := range 17_000 { // just over 8 MiB
		segment.Include = append(segment.Include, fmt.Sprintf("%0500d", i))
	}
	put := fsm.PutSegment{Scope: dev, Segment: segment}
	open := func(n *node, commands ...fsm.Command) error {
		return n.apply(n.proposalFromAnn(fsm.OpenChange{Scope: dev, Title: "customers", Commands: commands})).Err
	}
	old := nodeAtOldestVersion(t)
	old.raiseStateVersion(3)
	require.ErrorContains(t, open(old, put), "a change request holds at most 8 MiB of commands")

	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	require.ErrorContains(t, open(n, put, fsm.DeleteFlag{Scope: dev, Key: "a"}), "at most 8 MiB")
	require.NoError(t, open(n, put))
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), loaded.State())
}
