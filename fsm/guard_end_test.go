package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestEndGuard_NeedsControllerTerm(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	n.measureGuard(id, model.VerdictFailed)
	assert.ErrorContains(t, n.applyAsSystem(fsm.EndGuard{Scope: dev, ID: id}), "must include the controller's term")
	assert.Equal(t, model.GuardRunning, n.guardStatus(id))
}

func TestGuardCanEnd_OnlyRunningGuardEndsOrWaits(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	ended := n.failGuard(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))).ID
	n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "2"))
	for _, id := range []string{ended, "unknown"} {
		assert.False(t, n.devEnv().GuardCanEnd(id, n.now), id)
		assert.Empty(t, n.devEnv().GuardWait(id), id)
	}
}

func TestGuardCanEnd_HealthyGuardDoesNotWaitForLaterGuard(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	first := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	later := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "2"))
	assert.Empty(t, n.devEnv().GuardWait(first))
	n.measureGuard(later, model.VerdictFailed)
	assert.Equal(t, model.GuardPassed, n.passGuard(first).Status)
}

func TestGuard_RevertLeavesChangeRequestApplied(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.openChangeAsUser("ann", dev,
		fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{editDescriptionCommand(t, "a", "1")}})
	n.applyWithOneMinuteGuard(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Equal(t, model.GuardReverted, n.failGuard(model.GuardID(n.changeRequest(dev, id).Executed)).Status)
	assert.Equal(t, fsm.ChangeApplied, n.changeRequest(dev, id).Status)
}

func TestGuard_IgnoresMeasurementForMissingEnvironment(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	failure := []model.MetricMeasured{{Measurement: model.Measurement{Verdict: model.VerdictFailed}}}
	require.NoError(t, n.applyAsController(fsm.Measured{Guards: []fsm.RolloutMeasured{
		{Scope: model.Scope{Tenant: dev.Tenant, Environment: "deleted"}, ID: id, Metrics: failure}, {Scope: dev, ID: id, Metrics: failure},
	}}))
	assert.True(t, n.devEnv().GuardCanEnd(id, n.now), "the other measurements are stored")
}

func TestGuard_SnapshotDetectsDamagedEarlierDefinition(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(editDescriptionCommand(t, "a", "earlier text"))
	n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	parts := bytes.SplitAfter(n.saveSnapshot(), []byte("earlier text"))
	require.Len(t, parts, 3, "the history and the guard each have a copy")
	for _, part := range parts[:2] {
		part[len(part)-1] = 'T'
		assert.Error(t, fsm.NewStore().Load(withChecksum(bytes.Join(parts, nil))))
		part[len(part)-1] = 't'
	}
}

func TestGuard_SnapshotDetectsDamagedWrittenDefinition(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "written text"))
	saved := n.saveSnapshot()
	saved[bytes.LastIndex(saved, []byte("written text"))] = 'W' // the guard's copy follows that of the flag
	assert.Error(t, fsm.NewStore().Load(withChecksum(saved)))
}
