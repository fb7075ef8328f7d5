package server

import (
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/limit"
)

func TestClaimSnapshotMemory_ExcludesLargeRequestsIfShortOfMemory(t *testing.T) {
	const large = 1 << 38 // the heap of the test is negligible in comparison
	previous := debug.SetMemoryLimit(4 * large)
	memory := limit.NewMemory()
	debug.SetMemoryLimit(previous)
	synctest.Test(t, func(t *testing.T) {
		request := memory.Claim()
		need, release := claimSnapshotMemory(memory)
		require.NoError(t, need(large))
		require.NoError(t, request.Need(large), "a snapshot that fits leaves the rest free")

		start := time.Now()
		require.Error(t, need(8*large))
		require.Equal(t, maxSnapshotDelay, time.Since(start), "a request cannot prevent a snapshot")

		start = time.Now()
		time.AfterFunc(time.Second, request.Release)
		require.Error(t, need(8*large))
		require.InDelta(t, 1, time.Since(start).Seconds(), 0.1, "the snapshot waits for the request")

		require.ErrorContains(t, memory.Claim().Need(large), "try again in a moment")
		require.NoError(t, memory.Claim().Need(limit.SmallRequest))
		release()
		require.NoError(t, memory.Claim().Need(large))
	})
}
