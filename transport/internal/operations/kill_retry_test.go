package operations_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// The response to a kill omits the holds after warnings.UrgentEffectWait, which a busy machine can exceed in real time.
func TestKill_EveryCopyReportsWhatWasKilledAndHeld(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string]operations.Selection{"key": {Key: "pay"}, "keys": {Keys: []string{"pay"}}, "all": {All: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				f.putFlags(dev, flagServing(t, "pay", "off"), flagServing(t, "search", "on"))
				f.apply(fsm.Kill{Scope: dev, Key: "search"})
				_, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev, &operations.ScheduleRequest{
					Flag: "pay", Action: "SET_PERCENTAGE", Percentage: new(80.0), Start: time.Now().Add(time.Hour).Format(time.RFC3339)})
				require.NoError(t, err)
				kill := func() *hoistv1.FlagReceipt {
					out, err := f.Items.Kill(t.Context(), f.request(f.admin, &writeOptions{RequestId: "kill"}), dev, flags, "incident")
					require.NoError(t, err)
					return out
				}
				first, second := kill(), kill()
				require.True(t, second.GetReceipt().GetReplayed())
				require.Equal(t, first.GetKeys(), second.GetKeys())
				require.NotEmpty(t, second.GetReceipt().GetEffect().GetSummary())
				require.Equal(t, first.GetReceipt().GetEffect().GetSummary(), second.GetReceipt().GetEffect().GetSummary())
				requireLines(t, 1, second.GetReceipt().GetWarnings(), "is held")
			})
		})
	}
}
