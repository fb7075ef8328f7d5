package provider

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The timeout ends the last attempt on the survivor before it can respond.
func TestFailover_KeepsResponseOfSurvivor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, err := parseAddresses("https://survivor,https://silent")
		require.NoError(t, err)
		noQuorum := connect.NewError(connect.CodeUnavailable, errors.New("sees no leader"))
		detail, err := connect.NewErrorDetail(&hoistv1.ErrorInfo{Code: "NO_QUORUM"})
		require.NoError(t, err)
		noQuorum.AddDetail(detail)
		f := &failover{servers: servers, timeout: 12 * time.Second}
		_, err = f.intercept(func(ctx context.Context, _ connect.AnyRequest) (connect.AnyResponse, error) {
			var responded <-chan time.Time
			if ctx.Value(serverKey{}) == servers[0] {
				responded = time.After(1300 * time.Millisecond)
			}
			select {
			case <-responded:
				return nil, noQuorum
			case <-ctx.Done():
				return nil, connect.NewError(connect.CodeDeadlineExceeded, ctx.Err())
			}
		})(t.Context(), connect.NewRequest(&hoistv1.ListEnvironmentsRequest{}))
		require.ErrorContains(t, err, "https://survivor: sees no leader")
		require.ErrorContains(t, err, "https://silent: context deadline exceeded")
	})
}
