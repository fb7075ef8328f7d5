package stream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReturnPacer_SlowsOnlyManyPollsOfStaleData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pacer returnPacer
		windowAfter := func(polls int, age time.Duration) (window time.Duration) {
			for range polls {
				window = pacer.pollWindow(age)
			}
			return window
		}
		require.Equal(t, pollWithin, windowAfter(10, time.Minute), "a few subscribers soon try another server")
		require.Equal(t, 30*time.Second, windowAfter(10_000, time.Minute))
		require.Equal(t, pollWithin, windowAfter(10_000, time.Second))
		time.Sleep(15 * time.Second)
		require.Equal(t, pollWithin, windowAfter(1, time.Minute))
	})
}
