package transport_test

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Edits above 1 MiB recompile the segment, and smaller ones use its overlay. Scoped and unscoped subscribers must follow every transition.
func TestFollow_MixesRecompiledAndIncrementalEdits(t *testing.T) {
	keys := func(from, to int) (list []string) {
		for i := from; i < to; i++ {
			list = append(list, fmt.Sprintf("%0500d", i))
		}
		return list
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := startNodeAndTwoChainedEdges(t, dir)
		c.node.Write(t, fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "staff", Include: keys(0, 1100)}})
		c.putFlagOwnedBy("mine", "red", `,"rules":[{"id":"r","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"off"}}]`)
		scopes := []model.Selector{{"owner:red"}, {"owner:blue"}, nil}
		var sdks []*client.Replica
		for i, scope := range scopes {
			sdks = append(sdks, c.startSDK(fmt.Sprint(i), c.createScopedToken(fmt.Sprintf("key%dx", i), apitest.ServerGrant(), scope...),
				[]string{"edge", "node", "node"}[i]))
		}
		waitForStreamsToCatchUp()
		edits := []fsm.EditMembers{
			{Add: keys(1100, 1101)}, {Add: keys(2000, 4200), Remove: keys(0, 5)}, {Add: keys(5000, 5500)},
			{Remove: keys(5000, 5001)}, {Remove: keys(2000, 4200)},
		}
		for step, edit := range edits {
			edit.Scope, edit.Key = apitest.DevScope, "staff"
			c.node.Write(t, edit)
			c.node.Write(t,
				[]fsm.Command{fsm.Kill{Scope: apitest.DevScope, Key: "mine"}, fsm.Unkill{Scope: apitest.DevScope, Key: "mine"}}[step%2])
			synctest.Wait()
			for i, sdk := range sdks {
				require.True(t, maps.Equal(c.expectedRecords(scopes[i]), recordsByKey(sdk.Live().Snapshot())),
					"step %d, scope %v", step, scopes[i])
			}
		}
	})
}
