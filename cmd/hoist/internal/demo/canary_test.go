package demo

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

func newEmptyShopMetrics() *shopMetrics {
	return &shopMetrics{requests: map[cohort][]shopRequest{}, firstBad: map[string]time.Time{}}
}

func TestShopMetrics_RatioNeedsMinimumSample_Long(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shop := newEmptyShopMetrics()
		for i := range minSample {
			_, ok := shop.ratio("f", "on")
			require.False(t, ok, "after %d requests", i)
			time.Sleep(time.Second)
			shop.recordRequest("f", "on", i < minSample/2)
		}
		ratio, ok := shop.ratio("f", "on")
		require.True(t, ok)
		require.Equal(t, 0.5, ratio, "the last seconds had no error")
		time.Sleep(2 * ratioWindow)
		_, ok = shop.ratio("f", "on")
		require.False(t, ok, "the requests have stopped")
	})
}

// oneSecondDelayTransport takes a second to serve the candidate.
type oneSecondDelayTransport struct{}

func (oneSecondDelayTransport) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(time.Second)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"variant":"on"}`))}, nil
}

func TestCanary_FailsOnTimeDespiteSlowResponses_Long(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &canary{
			flag: brokenFlag, metrics: newEmptyShopMetrics(), exposed: map[int]bool{}, servers: []*remote.Node{{Base: "http://node.test"}},
		}
		c.metrics.breaksAt = time.Now().Add(27 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		c.simulateUsers(ctx, &http.Client{Transport: oneSecondDelayTransport{}}, 0)
		// Each request then fails with a probability of 0.3, so 100 successes in a row are impossible in practice.
		require.WithinRange(t, c.metrics.firstBad[brokenFlag], c.metrics.breaksAt, c.metrics.breaksAt.Add(100*time.Second))
	})
}
