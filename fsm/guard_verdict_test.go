package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

func TestEndGuard_RejectsInvalidVerdict(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	_, g := n.guard(n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOff("a"))))
	revertWith := func(command []byte) verdict.Guard {
		revert := &verdict.Revert{Merged: []verdict.Merged{{Command: command}}}
		return verdict.Guard{Started: g.Started, Status: model.GuardReverted, Revert: revert}
	}
	invalid := decodeFlag(t, flagServingOn("a", ""))
	invalid.Off = "unknown"
	const noDefinition = "the verdict has no definition of flag a"
	for name, c := range map[string]struct {
		verdict verdict.Guard
		want    string
	}{
		"running":           {verdict.Guard{Started: g.Started, Status: model.GuardRunning}, `invalid status "RUNNING"`},
		"unknown status":    {verdict.Guard{Started: g.Started, Status: "DONE"}, `invalid status "DONE"`},
		"of an earlier run": {verdict.Guard{Started: g.Started - 1, Status: model.GuardPassed}, "needs a current verdict"},
		"damaged command":   {revertWith([]byte{0}), noDefinition},
		"invalid flag":      {revertWith(n.encode(fsm.PutFlag{Scope: dev, Flag: invalid})), noDefinition},
		"another flag":      {revertWith(n.encode(fsm.DeleteFlag{Scope: dev, Key: "b"})), noDefinition},
		"no definition":     {revertWith(n.encode(fsm.Kill{Scope: dev, Key: "a"})), noDefinition},
	} {
		t.Run(name, func(t *testing.T) {
			require.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: g.ID, Verdict: &c.verdict}), c.want)
			assert.Equal(t, model.GuardRunning, n.guardStatus(g.ID))
		})
	}
}

func TestGuardResult_NeedsRunningGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	for _, id := range []string{n.failGuard(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))).ID, "unknown"} {
		_, running := n.devEnv().GuardResult(id)
		assert.False(t, running, id)
	}
}

// observeFailingBaseline reports that the metric of a guard was already failing before the write.
func (n *node) observeFailingBaseline(id string) {
	n.observeGuard(fsm.GuardObservation{ID: id, Assessed: []verdict.Baseline{
		{Sample: &model.Measurement{Verdict: model.VerdictFailed, Value: "[0.5]"}, Excuses: true},
	}})
}

func TestEndGuard_StoresVerdictOnMetricThatWasAlreadyFailing(t *testing.T) {
	write := putSplitOfFlagA(t, "r", "on", 50)
	failAtEnd := func(n *node, id string) *model.Guard {
		n.observeFailingBaseline(id)
		n.now += 60_000
		return n.failGuard(id)
	}
	t.Run("requested guard", func(t *testing.T) {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		g := failAtEnd(n, n.applyWithOneMinuteGuard(write))
		assert.Equal(t, model.GuardReverted, g.Status)
		assert.Equal(t, g.Ended, g.Failed)
		assert.Contains(t, g.Definitions, "flag/a")
	})
	t.Run("guard of the policy", func(t *testing.T) {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.putFlags(flagServingOff("a"))
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(guardMinute)}})
		g := failAtEnd(n, model.GuardID(n.mustApply(write).Revision))
		assert.Equal(t, model.GuardInconclusive, g.Status)
		assert.True(t, g.FailingAndLive())
		assert.Zero(t, g.Failed)
		assert.Empty(t, g.Definitions)
	})
}

func TestGuard_AnnouncesExcuseUnlessWriteIsSuspect(t *testing.T) {
	for name, c := range map[string]struct {
		write fsm.Command
		want  []string
	}{
		"an edit":   {putSplitOfFlagA(t, "r", "on", 50), []string{"guard.started", "guard.already-failing"}},
		"an unkill": {fsm.Unkill{Scope: dev, Key: "b"}, []string{"guard.started"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
			id := n.applyWithOneMinuteGuard(c.write)
			n.observeFailingBaseline(id)
			n.measureGuard(id, model.VerdictFailed)
			assert.Equal(t, c.want, n.queuedKinds("on-call"))
		})
	}
}

func TestGuard_FailsWhenLeaderAnnouncesWait(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	n.observeGuard(fsm.GuardObservation{ID: id, Wait: "the revert waits"})
	_, g := n.guard(id)
	assert.Equal(t, n.now, g.Failed)
	assert.Equal(t, "the revert waits", n.devEnv().GuardWait(id))
}
