package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestChangeConflict_NamesRemovedRule(t *testing.T) {
	t.Parallel()
	f, flag := newFixture(t), trialFlag(t, `"acme"`)
	flag.Rules[0].ID, flag.Enabled = "team", false // removing the rule then takes nothing from users, and holds no request
	f.mustPut(staging, flag)
	flag.Rules[0].If[0].Attribute = "company"
	id := f.mustPut(staging, flag, &writeOptions{ChangeTitle: "by company"}).GetChangeId()
	f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
	flag.Rules = nil
	warnings := linesWith(f.mustPut(staging, flag).GetWarnings(), id)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "can no longer be applied")

	apply := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionApply}
	_, err := f.Changes.Transition(t.Context(), f.request(f.admin), operations.FindChange, apply)
	requireRejected(t, err, model.KindConflict, "which has been removed")
	require.NotContains(t, err.Error(), `"variants"`)
}
