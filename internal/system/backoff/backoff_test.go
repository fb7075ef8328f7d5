package backoff_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/backoff"
)

func TestDelay_SpreadsUpToItsLimit(t *testing.T) {
	for _, c := range []struct {
		failures      int
		outage, limit time.Duration
	}{
		{0, 0, 500 * time.Millisecond}, {2, 0, 2 * time.Second}, {5000, 59 * time.Second, 5 * time.Second},
		{0, time.Minute, 500 * time.Millisecond}, {5000, time.Minute, 30 * time.Second},
	} {
		delays := make([]time.Duration, 1000)
		for i := range delays {
			delays[i] = backoff.Delay(c.failures, c.outage)
		}
		require.Less(t, slices.Min(delays), c.limit/4, c)
		require.Greater(t, slices.Max(delays), c.limit*3/4, c)
		require.Less(t, slices.Max(delays), c.limit, c)
	}
}
