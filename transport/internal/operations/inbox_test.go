package operations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestGuardsToResolve_OmitGuardsWithoutNextCommand(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	ids := func() (list []string) {
		for _, g := range operations.GuardsToResolve(f.state(), f.env(dev)) {
			list = append(list, g.GetId())
		}
		return list
	}
	cancelled := f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId()
	f.mustPut(dev, booleanFlag(t, "search"), guardedWrite())
	require.Empty(t, ids(), "running guards need no decision")

	_, err := f.Guards.Cancel(t.Context(), f.request(f.admin), cancelled)
	require.NoError(t, err)
	require.Equal(t, []string{cancelled}, ids())
}

func TestOwnPromotionsSinceRejection_EndAtOldestRejection(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "pay"))
	approver := f.caller("bob", "approver")
	f.promoteAll(staging, production)
	require.Empty(t, operations.OwnPromotionsSinceRejection(f.state(), f.admin))

	rejected := f.promoteAll(staging, production)
	f.moveChange(approver, rejected, fsm.ChangeActionReject, &writeOptions{Comment: "too early"})
	newer := f.promoteAll(staging, production)
	var ids []string
	for _, v := range operations.OwnPromotionsSinceRejection(f.state(), f.admin) {
		ids = append(ids, v.Change.ID)
	}
	require.Equal(t, []string{newer, rejected}, ids)
	require.Empty(t, operations.OwnPromotionsSinceRejection(f.state(), approver))
}

func TestLastRollbacks_OmitOldAndReplacedRollouts(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	count := func(since time.Time) int {
		list, err := operations.LastRollbacks(f.env(dev), since)
		require.NoError(t, err)
		return len(list)
	}
	id := startCheckoutRollout(f)
	require.Zero(t, count(time.Time{}))
	r, _ := f.env(dev).Rollout(id)
	f.rollBack(r)
	require.Equal(t, 1, count(time.Time{}))
	require.Zero(t, count(time.Now().Add(time.Hour)))
	startRolloutFromPlan(f, f.admin, checkoutPlan)
	require.Zero(t, count(time.Time{}))
}
