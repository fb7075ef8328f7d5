package transport_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Any number of evaluations of a flag produces one log entry per day.
func TestUsage_IsRecordedOncePerDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		request := func() {
			t.Helper()
			res, err := web.Post("http://hoist/ofrep/v1/evaluate/flags/checkout", "application/json",
				strings.NewReader(`{"context":{"targetingKey":"u"}}`))
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.Equal(t, http.StatusOK, res.StatusCode)
		}
		used := func() bool {
			env, _ := n.Store.State().Environment("default", "dev")
			_, ok := env.Used("checkout")
			return ok
		}
		reports := func() (count int) {
			n.Mu.Lock()
			defer n.Mu.Unlock()
			for _, p := range n.Proposals {
				if c, err := fsm.DecodeCommand(p.Command); err == nil {
					if _, ok := c.(fsm.RecordUse); ok {
						count++
					}
				}
			}
			return count
		}
		for range 20 {
			request()
		}
		require.False(t, used())
		time.Sleep(11 * time.Minute)
		synctest.Wait()
		require.True(t, used())
		for range 3 {
			request()
			time.Sleep(10 * time.Minute)
			synctest.Wait()
		}
		require.Equal(t, 1, reports(), "once a day is enough")
		env, _ := n.Store.State().Environment("default", "dev")
		require.Empty(t, env.Stale(n.Store.State().Now(), 30))
	})
}
