package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestGuard_ResumesUntilWriteIsMeasured(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.passGuard(n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 10)))
	schedule := n.createSchedule(model.Schedule{
		Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10), End: instantAfterMinutes(20),
	})
	n.advanceScheduleAtMinute(10, "a", schedule)
	before := n.devEnv().DeclaredHash()
	id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
	require.Equal(t, model.GuardNotMeasured, n.guardStatus(id))
	assert.Empty(t, n.devEnv().GuardsToResume())

	n.advanceScheduleAtMinute(20, "a", schedule)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	assert.Empty(t, n.devEnv().GuardsToResume())
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	assert.Empty(t, n.devEnv().GuardsToResume())
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
	require.Equal(t, []string{id}, n.devEnv().GuardsToResume())

	resume := fsm.ResolveGuard{Scope: dev, ID: id, Resume: true}
	require.NoError(t, n.applyAsController(resume))
	assert.ErrorContains(t, n.applyAsController(resume), "does not wait")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	n.observeGuard(fsm.GuardObservation{ID: id})
	require.Equal(t, model.GuardInconclusive, n.passGuard(id).Status)
	assert.Empty(t, n.devEnv().GuardsToResume())
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	require.Equal(t, []string{id}, n.devEnv().GuardsToResume())
	require.NoError(t, n.applyAsController(resume))
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, before, n.devEnv().DeclaredHash())
	assert.Empty(t, n.devEnv().GuardsToResume())
}
