package cluster

import (
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReserveHeap_StaysBelowMemoryLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.True(t, reserveHeap(4<<20))
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(16 << 20))
		require.False(t, reserveHeap(8<<20))
		time.Sleep(2 * reservedFor) // virtual time: GOGC is restored
	})
}

func TestRaiseGCPercent_RestoresOnlyItsOwnValue(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(40))
	current := func() int {
		percent := debug.SetGCPercent(-1)
		debug.SetGCPercent(percent)
		return percent
	}
	synctest.Test(t, func(t *testing.T) {
		raiseGCPercent(150)
		raiseGCPercent(300)
		require.Equal(t, 150, current())
		time.Sleep(2 * reservedFor)
		require.Equal(t, 40, current())

		raiseGCPercent(150)
		debug.SetGCPercent(60)
		time.Sleep(2 * reservedFor)
		require.Equal(t, 60, current())
	})
}
