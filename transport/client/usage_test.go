package client_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

func TestGetters_CountReturnedVariant(t *testing.T) {
	var counts counter.Counter
	c := newClientWithSampleFlags(t).CountInto(&counts)
	c.Bool("rule", false, proPlanUser)
	c.BoolDetails("rule", false, proPlanUser)
	c.Bool("rule", false, nil)
	c.Int("text", 0, proPlanUser)
	c.String("split", "", nil)
	c.String("dark", "", proPlanUser)
	c.Bool("nothing", false, proPlanUser)
	usage, _ := counts.Take()
	var got []string
	for _, n := range usage.GetCounts() {
		got = append(got, fmt.Sprintf("%s/%s %d", n.GetFlag(), n.GetVariant(), n.GetCount()))
	}
	require.Equal(t, []string{"dark/ 1", "rule/off 1", "rule/on 2", "split/ 1", "text/ 1"}, got)
	require.Len(t, usage.GetUnknownKeys(), 1)
	require.Equal(t, "nothing", usage.GetUnknownKeys()[0].GetKey())
}

// BenchmarkCounting evaluates one flag on all cores: without reports, with only the flag's key recorded as in earlier releases, and with
// counting. They alternate in rounds that are shorter than a time slice, and medians are reported, so that the differences are meaningful
// on a busy machine.
func BenchmarkCounting(b *testing.B) {
	const perRound = 2000
	about := evaluator.NewContext("user-1", append([]evaluator.Attribute{
		{Name: "age", Value: evaluator.Number(30)}, {Name: "beta", Value: evaluator.Bool(true)},
		{Name: "country", Value: evaluator.String("de")},
	}, proPlanUser.Attributes...)...)
	plain, counting := newClientWithSampleFlags(b), newClientWithSampleFlags(b).CountInto(&counter.Counter{})
	flag, _, _ := plain.Snapshot().Flag("rule")
	keys := &client.Use{}
	round := func(c *client.Client, use *client.Use) float64 {
		start := time.Now()
		for range perRound {
			use.Named(flag)
			c.Bool("rule", false, about)
		}
		return float64(time.Since(start)) / perRound
	}
	var mu sync.Mutex
	samples := map[string][]float64{}
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			baseline, keysOnly, counted := round(plain, nil), round(plain, keys), round(counting, nil)
			mu.Lock()
			timings := map[string]float64{
				"no-reports-ns": baseline, "keys-add-ns": keysOnly - baseline, "counting-adds-ns": counted - baseline,
			}
			for unit, ns := range timings {
				samples[unit] = append(samples[unit], ns)
			}
			mu.Unlock()
		}
	})
	b.ReportMetric(0, "ns/op")
	for unit, values := range samples {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
	b.ReportMetric(testing.AllocsPerRun(1000, func() { counting.Bool("rule", false, about) }), "allocs/eval")
}
