package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// excludingUser0 adds a first rule that serves off to user-0.
func excludingUser0(put fsm.PutFlag) fsm.PutFlag {
	put.Flag.Rules = append([]evaluator.Rule{{ID: "excluded", Then: evaluator.Serve{Variant: "off"}, If: []evaluator.Clause{
		{Attribute: "targetingKey", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String("user-0")}}}}}, put.Flag.Rules...)
	return put
}

func TestOvertakenRequest_RunsOnlyARestThatReduces(t *testing.T) {
	disable := fsm.SetEnabled{Scope: dev, Key: "banner"}
	for name, test := range map[string]struct {
		rest     []fsm.Command
		excludes bool
		status   fsm.ChangeStatus
		banner   string
	}{
		"alone":    {status: fsm.ChangeFailed, banner: "on"},
		"disables": {rest: []fsm.Command{disable}, status: fsm.ChangeApplied, banner: "off"},
		"kills":    {rest: []fsm.Command{fsm.Kill{Scope: dev, Key: "banner", Reason: "r"}}, status: fsm.ChangeApplied, banner: "off"},
		"excludes": {excludes: true, status: fsm.ChangeApplied, banner: "on"},
		"launches": {rest: []fsm.Command{disable, putFlagCommand(t, flagServingOn("new", ""))}, status: fsm.ChangeFailed, banner: "on"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelease(newNode(t), 10)
			r.putFlags(flagServingOn("banner", ""))
			raise, at := r.put(25), r.now+60_000
			if test.excludes {
				raise = excludingUser0(raise)
			}
			id := r.openEdit(at, append(test.rest, raise)...)
			r.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
			r.transitionRollout(r.start(heldWeight(50)), model.RolloutActionPromoteFull)
			r.now = at
			require.NoError(t, r.runDueChange(dev, id).Err)
			require.NotContains(t, r.variants()[1:], "off")
			require.Equal(t, test.excludes, r.variants()[0] == "off")
			require.Equal(t, test.banner, r.evaluateForUser1("banner").Variant)
			require.Equal(t, test.status, r.changeRequest(dev, id).Status)
		})
	}
}
