package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestScheduledChange_WaitsForFreeze(t *testing.T) {
	disable := fsm.SetEnabled{Scope: dev, Key: "a"}
	for name, c := range map[string]struct {
		freeze  fsm.Freeze
		command fsm.Command
		held    bool
	}{
		"environment":           {fsm.Freeze{DelaysEnds: true}, disable, true},
		"tenant":                {fsm.Freeze{DelaysEnds: true, Of: model.OfTenant}, disable, true},
		"the flag":              {fsm.Freeze{DelaysEnds: true, Of: model.OfFlag, Flag: "a"}, disable, true},
		"a dependent flag":      {fsm.Freeze{DelaysEnds: true, Of: model.OfFlag, Flag: "dependent"}, disable, true},
		"another flag":          {fsm.Freeze{DelaysEnds: true, Of: model.OfFlag, Flag: "other"}, disable, false},
		"a request that kills":  {fsm.Freeze{DelaysEnds: true}, fsm.Kill{Scope: dev, Key: "a"}, false},
		"a freeze that expires": {fsm.Freeze{DelaysEnds: true, For: 1000}, disable, false},
		"an ordinary freeze":    {fsm.Freeze{}, disable, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("a", ""), flagWithPrerequisites("dependent", "a"), flagServingOn("other", ""))
			id := n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{c.command}})
			n.mustApplyAsUser("ann", fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: n.now + 60_000})
			if c.freeze.Scope, c.freeze.Reason = dev, "incident"; c.freeze.Of == model.OfTenant {
				c.freeze.Environment = ""
			}
			n.mustApply(c.freeze)
			assert.Equal(t, c.held, len(n.store.State().Blockers(n.devEnv(), n.changeRequest(dev, id), userActor("ann"))) > 0)

			n.now += 60_000
			if c.held {
				_, due := n.devEnv().NextChange()
				assert.False(t, due)
				require.ErrorContains(t, n.runDueChange(dev, id).Err, "frozen")
				require.Equal(t, "on", n.evaluateForUser1("a").Variant)
				n.mustApply(fsm.Unfreeze{Scope: c.freeze.Scope, Of: c.freeze.Of, Flag: c.freeze.Flag})
			}
			require.NoError(t, n.runDueChange(dev, id).Err)
			assert.Equal(t, "off", n.evaluateForUser1("a").Variant)
		})
	}
}

func TestHoldingFreeze_HoldsOnlyScheduledEdits(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.putFlagsIn(staging, flagServingOn("a", ""), flagServingOn("b", ""))
	n.putFlags(flagServingOn("promoted", ""))
	scheduled := n.createChangeInStatus(fsm.ChangeEdit, fsm.ChangeScheduled)
	approved := n.createChangeInStatus(fsm.ChangeEdit, fsm.ChangeApproved)
	promotion := n.createChangeInStatus(fsm.ChangePromotion, fsm.ChangeScheduled)
	n.mustApply(fsm.Freeze{Scope: staging, Reason: "restore", DelaysEnds: true})
	assert.NotNil(t, n.envAt(staging).HoldingFreeze(n.changeRequest(staging, scheduled)))
	assert.Nil(t, n.envAt(staging).HoldingFreeze(n.changeRequest(staging, approved)))
	assert.Nil(t, n.envAt(staging).HoldingFreeze(n.changeRequest(staging, promotion)), "a promotion fails instead")
}

// Before state version 5 only the leader holds a request, so a log can have an entry that applies one in a freeze.
func TestScheduledChange_IsAppliedInAFreezeBeforeStateVersion5(t *testing.T) {
	n := nodeOfVersion(t, 4)
	id := n.openEdit(0, fsm.SetEnabled{Key: "a"})
	n.mustApply(scheduleChangeInMillisCommand(n, dev, id, friday-n.now))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	n.runDueChangeAt(friday, id, fsm.ChangeApplied)
	require.Equal(t, "off", n.evaluateForUser1("a").Variant)
}

func TestScheduledChange_StopsTheOverdueRequestThatItOvertakes(t *testing.T) {
	n := newNode(t)
	n.mustApply(putPercentageCommand(t, true, 10))
	overdue, later := n.openEdit(friday, putPercentageCommand(t, true, 25)), n.openEdit(monday, putPercentageCommand(t, true, 50))
	n.runDueChangeAt(monday, later, fsm.ChangeApplied)
	n.requireStopped(overdue, friday, "it was overdue, and a later change of flag sale has run")
}
