package fsm_test

import (
	"fmt"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestWritten_KeepsSmallDefinitionsThatLeftTheHistory(t *testing.T) {
	n := newNode(t)
	for i := range 22 {
		n.mustApply(editDescriptionCommand(t, "a", fmt.Sprint("version ", i)))
	}
	oldest := n.store.State().Written(0, 1)[0]
	require.Nil(t, n.store.State().RecordOf(&oldest.Audit))
	require.Contains(t, string(oldest.Record), `"version 0"`)
}

func TestWritten_CarriesTheOverridesOfAKill(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	var change model.OverrideChange
	require.NoError(t, json.Unmarshal(n.store.State().Written(1, 1)[0].Overrides, &change))
	require.Equal(t, "a", change.Flag)
	require.Empty(t, change.Before)
	require.Len(t, change.After, 1)
}

func TestRecordOf_IsNilAfterTheEnvironmentWasDeleted(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment})
	n.putFlagsIn(branchEnv, flagServingOn("a", ""))
	event := n.store.State().NewEvents()[0]
	require.Equal(t, event.Record, n.store.State().RecordOf(&event.Audit))
	n.mustApply(deleteBranchEnv)
	require.Nil(t, n.store.State().RecordOf(&event.Audit))
}

func TestChainAuditAfter_ContinuesTheChain(t *testing.T) {
	events := []model.Written{{Audit: model.Audit{Verb: "flag.put"}}, {Audit: model.Audit{Verb: "flag.kill"}}}
	whole := fsm.ChainAudit(events)
	require.NoError(t, model.VerifyAudit("", auditEvents(whole)))
	require.Equal(t, whole[1:], fsm.ChainAuditAfter(1, whole[0].Hash, events[1:]))
}

func TestWritten_WaitingScheduleChangesNoOverride(t *testing.T) {
	n := newNode(t)
	n.putFlags(configCWithTypeAndValue("number", "30", ""))
	n.mustApply(scheduleConfigCValueCommand(t, "45"))
	require.Equal(t, "{}", string(n.store.State().NewEvents()[0].Overrides))
}

func TestWritten_TakesLargeDefinitionFromTheHistory(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: segmentOfKilobytes("s", 3)})
	stored, _ := n.devEnv().Segment("s")
	require.Equal(t, stored.Record, n.store.State().Written(0, 1)[0].Record)
}

func TestWritten_EditThatChangesAnOverrideHasAnEventForEach(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.createSchedule(
		model.Schedule{Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(10), End: instantAfterMinutes(60)})
	n.advanceScheduleAtMinute(10, "a", id)
	n.defersHolds = true
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	events := n.store.State().NewEvents()
	require.Len(t, events, 2)
	require.NotEqual(t, events[0].Before, events[0].After)
	require.Nil(t, events[0].Overrides)
	var change model.OverrideChange
	require.NoError(t, json.Unmarshal(events[1].Overrides, &change))
	require.Equal(t, "a", change.Flag)
	require.Len(t, change.Before, 1)
	require.Empty(t, change.After)
}
