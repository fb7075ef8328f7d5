package statistics_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/experiment/statistics"
)

func TestStore_RoundsDown(t *testing.T) {
	for _, e := range []float64{0, 1, -1, 1.23456789, -1.23456789, 1e-9, -1e-9} {
		require.LessOrEqual(t, statistics.Load(statistics.Store(e)), e+1e-12)
		require.InDelta(t, e, statistics.Load(statistics.Store(e)), 1.1e-6)
	}
}

func TestSplit_SampleRatioPValues(t *testing.T) {
	for name, c := range map[string]struct {
		users  []int64
		shares []float64
		want   float64
	}{
		"three arms":     {[]int64{40, 129, 233}, []float64{.1, .4, .5}, .04845591105969517},
		"crashes":        {[]int64{148, 62}, []float64{.8, .2}, .04557963175924969},
		"a long running": {[]int64{821588, 815482}, []float64{.5, .5}, .0014556},
	} {
		t.Run(name, func(t *testing.T) {
			var s statistics.Split
			s.Add(c.users, c.shares)
			require.InEpsilon(t, c.want, s.PValue(), 1e-4)
		})
	}
}
