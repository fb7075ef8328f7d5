package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// An older release's log replays to the same state: a candidate that it considered hidden stays hidden until the upgrade.
func TestCandidateReachability_DependsOnStateVersion(t *testing.T) {
	n := bootstrapNode(t, []fsm.Command{
		fsm.LeaderEstablished{Term: 1, ServerID: "a", ClusterID: clusterID, Epoch: epoch, OldestVersion: 1, NewestVersion: 2},
		fsm.RaiseVersion{Version: 2},
	})
	required := `{"key":"p","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",` +
		`"default":{"split":{"by":"company","weights":[{"variant":"on","weight":100000}]}}}`
	f := flagServingOff("f")
	n.putFlags(required, f[:len(f)-1]+
		`,"rules":[{"id":"front","if":[{"attribute":"p","operator":"prerequisite","values":["on"]}],"then":{"variant":"off"}}]}`)
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"60s"}]`))
	require.Equal(t, model.ReasonUnseen, n.rollout(id).Reason, "users with a company match the earlier rule")
	n.raiseStateVersion(3)
	require.Empty(t, n.rollout(id).Reason, "users without a company get the candidate")
}
