package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// newHiddenLaunchFixture returns a fixture in which the flag checkout is disabled everywhere, and only dev has "on" as its default.
func newHiddenLaunchFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled))
	f.putFlags(staging, checkoutFlagWith(t, checkoutDisabledWithOff))
	return f
}

// scheduleCheckoutSwitch schedules an action on the flag checkout in staging.
func (f *fixture) scheduleCheckoutSwitch(action model.Action) {
	f.apply(fsm.PutSchedule{Scope: staging,
		Schedule: &model.Schedule{Flag: "checkout", Action: action, Start: model.Instant(hoursAhead(1).UnixMilli())}})
}

func TestChangeView_ReportsEffectThatHasOutgrownApprovals(t *testing.T) {
	t.Parallel()
	for kind, open := range map[model.Kind]func(*fixture) string{
		model.KindState: func(f *fixture) string {
			return f.mustPut(staging, f.storedFlag(dev, "checkout"), &writeOptions{ChangeTitle: "prepare"}).GetChangeId()
		},
		model.KindStale: func(f *fixture) string { return f.promoteAll(dev, staging) },
	} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			f := newHiddenLaunchFixture(t)
			id := open(f)
			f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
			f.scheduleCheckoutSwitch(model.ActionDisable)
			view := f.viewChange(id, nil)
			require.Empty(t, view.Blockers(), "users still get nothing new")
			require.False(t, view.HasUncoveredApprovals())
			require.Equal(t, view.Change.Hash, view.ReviewHash())

			f.apply(fsm.DropSchedule{Scope: staging, Flag: "checkout", ID: f.env(staging).Scheduled()[0].Schedule.ID})
			f.scheduleCheckoutSwitch(model.ActionEnable)
			view = f.viewChange(id, nil)
			require.Equal(t, []string{string(kind) + ": the effect of the request on flag checkout has grown since its approval; " +
				"it needs approval again"}, changeBlockerLines(view))
			require.True(t, view.HasUncoveredApprovals())
			require.NotEqual(t, view.Change.Hash, view.ReviewHash())
		})
	}
}

func TestChangeView_IgnoresGrownEffectIfNoApprovalIsRequired(t *testing.T) {
	t.Parallel()
	f := newHiddenLaunchFixture(t)
	f.apply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
	id := f.mustPut(staging, f.storedFlag(dev, "checkout"), &writeOptions{ChangeTitle: "prepare"}).GetChangeId()
	f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
	f.scheduleCheckoutSwitch(model.ActionEnable)
	require.Empty(t, f.viewChange(id, nil).Blockers())
	f.moveChange(f.admin, id, fsm.ChangeActionApply)
}
