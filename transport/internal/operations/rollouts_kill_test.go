package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestKillAll_NamesScheduledRequestsThatMayRelease(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled), booleanFlag(t, "search"))
	f.scheduleChangeAt(f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "search"}), hoursAhead(1))
	warnings := func() []string {
		out, err := f.Rollouts.KillAll(t.Context(), f.request(f.admin), &hoistv1.KillRolloutsRequest{Environment: "dev"})
		require.NoError(t, err)
		return out.GetReceipt().GetWarnings()
	}
	require.Empty(t, warnings(), "a disable releases nothing")

	f.scheduleChangeAt(f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true}), hoursAhead(1))
	require.Len(t, warnings(), 1)
	require.Regexp(t, `^scheduled: change request "setup" is still applied at .*: hoist env freeze`, warnings()[0])

	f.apply(fsm.Freeze{Scope: dev, Reason: "incident"})
	require.Empty(t, warnings())
}
