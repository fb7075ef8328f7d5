package limit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestResponse_WaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Memory{responses: newResponsePools(100 << 20)}
		large := Cost{Building: 1 << 30, Sending: 8 << 20}
		first, second, third := m.NewResponse(), m.NewResponse(), m.NewResponse()
		require.NoError(t, first.Reserve(t.Context(), large), "a response that exceeds a pool runs alone")
		require.NoError(t, first.Reserve(t.Context(), large), "a response does not wait for itself")
		require.NoError(t, m.NewResponse().Reserve(t.Context(), CostOf(1000, 10)), "a small response does not wait")

		began := time.Now()
		time.AfterFunc(time.Second, first.BeginSending)
		require.NoError(t, second.Reserve(t.Context(), large), "a slow reader does not keep others from being built")
		require.Equal(t, time.Second, time.Since(began))

		second.BeginSending()
		var rejection *model.Error
		require.ErrorAs(t, third.Reserve(t.Context(), large), &rejection)
		require.Equal(t, model.KindOverloaded, rejection.Kind)

		time.AfterFunc(time.Hour, first.Release)
		require.NoError(t, third.Await(t.Context(), large), "a stream has no deadline")
	})
}
