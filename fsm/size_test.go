package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func numberedCustomers(first, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("customer-%06d", first+i))
	}
	return keys
}

// growthOf applies a command, and checks that Growth has predicted the change of the size.
func (n *node) growthOf(c fsm.Command) int64 {
	n.t.Helper()
	before := n.store.State()
	n.mustApply(c)
	p, err := fsm.DecodeProposal(n.log[len(n.log)-1].Data)
	require.NoError(n.t, err)
	predicted, err := before.Growth(p, c)
	require.NoError(n.t, err)
	require.Equal(n.t, n.store.State().Size()-before.Size(), predicted)
	return predicted
}

func TestSize_CountsBaseOfEditedListUntilItIsFreed(t *testing.T) {
	n := newNode(t)
	const keys, recordBytes = 20_000, 20_000 * 18
	empty := n.store.State().Size()
	n.growthOf(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Include: numberedCustomers(0, keys)}})
	for i := range 30 { // evicts the full version from the history
		n.growthOf(fsm.EditMembers{Scope: dev, Key: "s", Add: numberedCustomers(keys+i, 1)})
	}
	require.Negative(t, n.growthOf(fsm.EditMembers{Scope: dev, Key: "s", Remove: numberedCustomers(0, 1000)}))
	requireSameStateAfterReload(t, n)

	n.growthOf(fsm.DeleteSegment{Scope: dev, Key: "s"})
	require.InDelta(t, recordBytes, n.store.State().Size()-empty, recordBytes/8, "the history of the deleted list keeps its base")
	requireSameStateAfterReload(t, n)

	for i := range 21 {
		n.growthOf(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Include: numberedCustomers(i, 1)}})
	}
	require.Less(t, n.store.State().Size()-empty, int64(10_000))
	requireSameStateAfterReload(t, n)
}

func TestSize_CountsCompiledPatterns(t *testing.T) {
	n := newNode(t)
	size := func(key, operator string) int64 {
		return n.growthOf(putFlagCommand(t, flagServingOn(
			key,
			`,"rules":[{"id":"r","if":[{"attribute":"name","operator":"`+operator+`","values":["\"a","\\pL\\pN\\pP"]}],"then":{"variant":"on"}}]`,
		)))
	}
	require.Greater(t, size("a", "matches")-size("b", "in"), int64(8<<10))
}

func TestLoad_SharesEqualDefinitionsAmongEnvironments(t *testing.T) {
	n := newNode(t)
	staging := model.Scope{Tenant: dev.Tenant, Environment: "staging"}
	for _, scope := range []model.Scope{dev, staging} {
		n.mustApply(fsm.PutSegment{Scope: scope, Segment: &evaluator.Segment{Key: "s", Include: numberedCustomers(0, 5000)}})
	}
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	segmentIn := func(scope model.Scope) (*evaluator.CompiledSegment, *byte) {
		env, _ := loaded.State().Environment(scope.Tenant, scope.Environment)
		compiled, _, _ := env.Snapshot().Segment("s")
		stored, _ := env.Segment("s")
		return compiled, &stored.Record[0]
	}
	compiled, record := segmentIn(dev)
	otherCompiled, otherRecord := segmentIn(staging)
	require.Same(t, compiled, otherCompiled)
	require.Same(t, record, otherRecord)
}
