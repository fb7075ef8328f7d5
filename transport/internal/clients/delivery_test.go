package clients

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAwaitQuiet_ExtendsPauseOnlyDuringConfirmations(t *testing.T) {
	for name, c := range map[string]struct {
		revision    uint64 // reported by a new client every 3 ms, for 99 ms
		limit, want time.Duration
	}{
		"confirmations":        {7, time.Second, 110 * time.Millisecond},
		"limit":                {7, 55 * time.Millisecond, 55 * time.Millisecond},
		"other status reports": {6, time.Second, 20 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, began := newEnvironmentWithoutClients(), time.Now()
				e.BeginConfirm(7)
				for i := range 34 {
					r := statusReport(fmt.Sprint(i))
					r.Status.Revision = c.revision
					time.AfterFunc(time.Duration(3*i)*time.Millisecond, func() { assert.NoError(t, e.Report(Caller{}, r)) })
				}
				require.NoError(t, e.awaitQuiet(t.Context(), 20*time.Millisecond, c.limit))
				require.Equal(t, c.want, time.Since(began))
			})
		})
	}
}

func TestKeepLaggingBehindEdges(t *testing.T) {
	const hour = time.Hour
	clients := []Client{
		{Instance: "nested", Via: "inner", Heard: hour, State: Silent},
		{Instance: "inner", Via: "outer", SDK: edgeSDK, Heard: hour, State: Silent},
		{Instance: "outer", SDK: edgeSDK, Heard: hour, State: Lagging},
		{Instance: "present", Via: "outer", Heard: hour + 20*time.Second, State: Silent},
		{Instance: "left earlier", Via: "outer", Heard: hour + 2*silentAfter, State: Silent},
		{Instance: "crashed", SDK: edgeSDK, Heard: hour, State: Silent},
		{Instance: "behind crashed", Via: "crashed", Heard: hour, State: Silent},
	}
	keepLaggingBehindEdges(clients)
	var lagging []string
	for _, c := range clients {
		if c.State == Lagging {
			lagging = append(lagging, c.Instance)
		}
	}
	require.Equal(t, []string{"nested", "inner", "outer", "present"}, lagging)
}
