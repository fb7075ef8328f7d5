package impact

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/source"
)

// slowContext makes each comparison take time, because Run checks its context once per user.
type slowContext struct{ context.Context }

func (slowContext) Err() error { time.Sleep(compareTime / 10); return nil }

func TestComparison_ReportsThatItRanOutOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sample Sample
		for i := range 100 {
			sample.Contexts = append(sample.Contexts, source.RecentContext{JSON: fmt.Appendf(nil, `{"targetingKey":"%d"}`, i)})
		}
		empty := evaluator.EmptySnapshot("e")
		got, err := Comparison{Before: empty, After: empty}.Run(slowContext{t.Context()}, sample)
		require.NoError(t, err)
		require.Equal(t, []string{"only 9 of 100 contexts were compared within the time limit"}, got.GetGaps())
	})
}

func TestLargest_OmitsNewFlagsFirst(t *testing.T) {
	counts := map[int]uint32{}
	for key := range maxListed + 5 {
		counts[key] = uint32(key)
	}
	keys := largest(counts, func(int) []string { return nil }, func(key int) bool { return key > 0 })
	require.Len(t, keys, maxListed)
	require.Equal(t, []int{6, 0}, keys[maxListed-2:])
}
