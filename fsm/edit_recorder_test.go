package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

func TestAudit_NamesTheLastCommandThatChangedTheItem(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	disabled := strings.Replace(flagServingOn("a", ""), `"enabled":true`, `"enabled":false`, 1)
	n.mustApply(devBatch(fsm.SetEnabled{Key: "a"}, putFlagCommand(t, disabled)))
	events := n.store.State().NewEvents()
	require.Len(t, events, 1)
	require.Equal(t, "flag.disable", events[0].Verb)
	record, _ := n.devEnv().Flag("a")
	require.Equal(t, record.Record, events[0].Record, "the event carries the new definition")
}

func TestKill_IsNotAWriteOfTheDefinition(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	declared := n.devEnv().DeclaredRevision()
	require.Len(t, n.devEnv().FlagsWrittenAt(declared), 1)
	killed := n.mustApply(fsm.Kill{Scope: dev, Key: "b"}).Revision
	require.Equal(t, declared, n.devEnv().DeclaredRevision())
	require.Empty(t, n.devEnv().FlagsWrittenAt(killed))
}

func TestEditMembers_TwiceInOneBatchKeepsEarlierDeltas(t *testing.T) {
	n := newNode(t)
	segment := &evaluator.Segment{Key: "staff"}
	for i := range 1100 {
		segment.Include = append(segment.Include, fmt.Sprint("k", i))
	}
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: segment})
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "staff", Add: []string{"first"}})
	n.mustApply(devBatch(fsm.EditMembers{Key: "staff", Add: []string{"second"}}, fsm.EditMembers{Key: "staff", Add: []string{"third"}}))
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "staff", Add: []string{"fourth"}})
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "staff", Remove: segment.Include})
	require.ElementsMatch(t, []string{"first", "second", "third", "fourth"}, staffMembers(n))
}

// One write evicts the history of the oldest of 10,000 deleted items, and creates that item again.
func TestDeletedHistory_IsEvictedAndRecreatedInOneWrite(t *testing.T) {
	n := newNode(t)
	var puts, deletions []fsm.Command
	for i := range 10_001 {
		key := fmt.Sprint("s", i)
		puts = append(puts, fsm.PutSegment{Segment: &evaluator.Segment{Key: key}})
		deletions = append(deletions, fsm.DeleteSegment{Key: key})
	}
	n.mustApply(devBatch(puts...))
	n.mustApply(devBatch(deletions[:10_000]...))
	require.Equal(t, 2, n.mustApply(devBatch(deletions[10_000], puts[0])).Items)
	require.Len(t, n.devEnv().Segments(), 1)
	requireStateLoads(t, n.store.State())
}
