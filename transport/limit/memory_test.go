package limit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMemory_AdmitsLargeRequestsWithinBudget(t *testing.T) {
	const mib = 1 << 20
	var live, counted int64 = 20 * mib, 90 * mib // the last collection was long ago
	m := &Memory{budget: 100 * mib, held: func(exact bool) int64 {
		if exact {
			counted = live
		}
		return counted
	}}
	busy := func(err error) bool {
		var short *MemoryError
		require.ErrorAs(t, err, &short)
		return short.Busy()
	}
	first, second := m.Claim(), m.Claim()
	require.NoError(t, first.Need(40*mib))
	live, counted = 60*mib, 60*mib
	require.NoError(t, first.Need(60*mib), "what it has taken does not count twice")
	require.True(t, busy(second.Need(30*mib)))
	require.False(t, busy(second.Need(81*mib)))
	require.NoError(t, second.Need(10*mib))

	first.Release()
	require.False(t, busy(second.Need(60*mib)), "what the first has stored stays")
	require.NoError(t, second.Need(40*mib))
	second.Release()

	live, counted = 200*mib, 200*mib
	require.NoError(t, m.Claim().Need(SmallRequest), "a full server takes small writes")
	require.ErrorContains(t, m.Claim().Need(5*mib), "has 0 MiB to spare")
	require.NoError(t, (&Memory{}).Claim().Need(1<<50), "without a limit")
}

func TestMemory_AdmitsStreamsWithinBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var live, counted, collections int64 = 50, 50, 0
		m := &Memory{budget: 100, held: func(exact bool) int64 {
			if exact {
				counted = live
				collections++
			}
			return counted
		}}
		admits := func() bool { _, ok := m.ReserveStream(30); return ok }
		release, ok := m.ReserveStream(30)
		require.True(t, ok)
		require.False(t, admits(), "the first stream is still opening")
		release()
		release()
		live, counted = 50, 80 // streams have ended since the last collection
		require.False(t, admits())
		require.EqualValues(t, 1, collections)
		time.Sleep(recountEvery)
		require.True(t, admits())
	})
}
