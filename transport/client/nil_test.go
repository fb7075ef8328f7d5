package client_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// An application that only logs the error of Open continues with a nil client.
func TestClient_NilReturnsDefaultsAndCloses(t *testing.T) {
	flags, err := client.Open(t.Context(), client.Config{})
	require.Error(t, err)
	require.Nil(t, flags)

	require.True(t, flags.WithContext(t.Context()).Bool("checkout", true, nil))
	require.Equal(t, []int{1}, client.ObjectAs(flags, "sizes", []int{1}, nil))
	details := flags.StringDetails("button", "red", nil)
	require.Equal(t, "red", details.Value)
	require.Equal(t, evaluator.ErrorProviderNotReady, details.ErrorCode)
	require.True(t, details.Stale)
	_, err = flags.ClientFlags(nil)
	require.Error(t, err)

	require.False(t, flags.Status().Connected)
	require.Error(t, flags.Ready(t.Context()))
	require.Error(t, flags.WaitCurrent(t.Context()))
	require.Empty(t, flags.Unreadable())
	require.Empty(t, flags.Snapshot().Flags())
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for event := range flags.Events(ended) {
		t.Errorf("unexpected event %v", event)
	}

	handled := 0
	flags.Middleware(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { handled++ })).
		ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	flags.CountGRPCCall(t.Context(), "Get", func(context.Context) uint32 { handled++; return 0 })
	require.NoError(t, flags.CountRequest(t.Context(), func(ctx context.Context) error {
		handled++
		require.Equal(t, int64(3), flags.WithContext(ctx).Int("limit", 3, nil))
		return nil
	}))
	require.Equal(t, 3, handled)

	flags.Track("purchase", nil, 1)
	require.NoError(t, flags.Flush(t.Context()))
	require.NoError(t, flags.Close())
}
