package outcomes_test

import (
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/experiment/outcomes"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

var (
	startTime      = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
	purchaseMetric = outcomes.Metric{Window: 5 * time.Minute}
	revenueMetric  = outcomes.Metric{Window: 8 * time.Minute, Sums: true}
)

// atSecond rounds to nanoseconds. Truncation would move a time such as 525.8 s into the account's previous tick.
func atSecond(seconds float64) time.Time {
	return startTime.Add(time.Duration(math.Round(seconds * float64(time.Second))))
}

func twoArmAccountWithCapacity(capacity int) *outcomes.Account {
	return outcomes.New(outcomes.Config{
		Start: startTime, Arms: 2, Metrics: []outcomes.Metric{purchaseMetric, revenueMetric}, Capacity: capacity,
	})
}

// armTotalsOfMetricIndex returns the totals of all users of the first hours.
func armTotalsOfMetricIndex(a *outcomes.Account, metric int) []outcomes.Count {
	blocks := a.Blocks(metric, outcomes.TimeRange{From: startTime, Until: atSecond(36000), Ends: true})
	sum := make([]outcomes.Count, 2)
	for _, b := range blocks {
		for i, c := range b.Arms {
			sum[i].Users += c.Users
			sum[i].Events += c.Events
			sum[i].Sum += c.Sum
			sum[i].Squares += c.Squares
		}
	}
	return sum
}

func TestAccount_AttributionRules(t *testing.T) {
	const million = 1_000_000
	expose := func(user uint64, arm int, seconds float64) outcomes.Exposure {
		return outcomes.Exposure{User: user, Arm: arm, At: atSecond(seconds)}
	}
	happen := func(user uint64, metric int, seconds float64, value int64, event uint32) outcomes.Outcome {
		return outcomes.Outcome{User: user, Metric: metric, At: atSecond(seconds), Value: value, Event: event}
	}
	for name, c := range map[string]struct {
		events []any
		metric int
		want   []outcomes.Count
	}{
		"an outcome within the window": {
			[]any{expose(1, 1, 0), happen(1, 0, 300, 0, 1)},
			0,
			[]outcomes.Count{{}, {Users: 1, Events: 1}},
		},
		"an outcome after the window":    {[]any{expose(1, 1, 0), happen(1, 0, 300.1, 0, 1)}, 0, []outcomes.Count{{}, {Users: 1}}},
		"one tick after the window":      {[]any{expose(1, 1, 225.7), happen(1, 0, 525.8, 0, 1)}, 0, []outcomes.Count{{}, {Users: 1}}},
		"an outcome before the exposure": {[]any{happen(1, 0, 10, 0, 1), expose(1, 0, 11)}, 0, []outcomes.Count{{Users: 1}, {}}},
		"an outcome without an exposure": {[]any{happen(1, 0, 10, 0, 1)}, 0, []outcomes.Count{{}, {}}},
		"an outcome that arrives first": {
			[]any{happen(1, 0, 12, 0, 1), expose(1, 0, 11)},
			0,
			[]outcomes.Count{{Users: 1, Events: 1}, {}},
		},
		"two outcomes are one person": {
			[]any{expose(1, 0, 0), happen(1, 0, 1, 0, 1), happen(1, 0, 2, 0, 2)},
			0,
			[]outcomes.Count{{Users: 1, Events: 1}, {}},
		},
		"the first arm stays": {
			[]any{expose(1, 0, 1), expose(1, 1, 2), happen(1, 0, 3, 0, 1)},
			0,
			[]outcomes.Count{{Users: 1, Events: 1}, {}},
		},
		"the first arm, heard of later": {[]any{expose(1, 1, 2), expose(1, 0, 1)}, 0, []outcomes.Count{{Users: 1}, {}}},
		"two arms in the same moment":   {[]any{expose(1, 1, 1), expose(1, 0, 1)}, 0, []outcomes.Count{{Users: 1}, {}}},
		"the same, the other way round": {[]any{expose(1, 0, 1), expose(1, 1, 1)}, 0, []outcomes.Count{{Users: 1}, {}}},
		"an event with a corrected time": {
			[]any{expose(1, 0, 2), happen(1, 1, 3, million, 1), happen(1, 1, 1, million, 1)},
			1,
			[]outcomes.Count{{Users: 1}, {}},
		},
		"values of a person are added up": {
			[]any{expose(1, 0, 0), happen(1, 1, 1, 2*million, 1), happen(1, 1, 1, 3*million, 2)},
			1,
			[]outcomes.Count{{Users: 1, Events: 1, Sum: 5, Squares: 25}, {}},
		},
		"an event that is sent again": {
			[]any{expose(1, 0, 0), happen(1, 1, 1, 2*million, 1), happen(1, 1, 1, 2*million, 1)},
			1,
			[]outcomes.Count{{Users: 1, Events: 1, Sum: 2, Squares: 4}, {}},
		},
		"large values keep all their digits": {
			[]any{expose(1, 0, 0), happen(1, 1, 1, 1_000_000_000*million, 1)},
			1,
			[]outcomes.Count{{Users: 1, Events: 1, Sum: 1e9, Squares: 1e18}, {}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := twoArmAccountWithCapacity(0)
			for _, e := range c.events {
				addEvent(a, e)
			}
			require.Equal(t, c.want, armTotalsOfMetricIndex(a, c.metric))
		})
	}
}

func addEvent(a *outcomes.Account, event any) outcomes.Effect {
	if e, ok := event.(outcomes.Exposure); ok {
		return a.Expose(e)
	}
	return a.RecordOutcome(event.(outcomes.Outcome))
}

// randomEvents returns random exposures and outcomes over half an hour. Some users are exposed repeatedly, some to two arms, and some
// never.
func randomEvents(random *rand.Rand, users, n int) []any {
	events := make([]any, n)
	for i := range events {
		user := outcomes.Outcome{User: uint64(random.IntN(users)+1) * 0x9E3779B97F4A7C15}.User
		when := atSecond(float64(random.IntN(18000)) / 10)
		if random.IntN(3) == 0 {
			events[i] = outcomes.Exposure{User: user, Arm: random.IntN(2), At: when}
		} else {
			events[i] = outcomes.Outcome{
				User: user, Metric: random.IntN(2), At: when, Value: random.Int64N(2e12) - 1e12, Event: uint32(i),
			}
		}
	}
	return events
}

// referenceCounts is a reference implementation of the counting rules that keeps all events in memory.
func referenceCounts(events []any, metric int, counted func(user uint64) bool) []outcomes.Count {
	first := map[uint64]outcomes.Exposure{}
	for _, event := range events {
		if e, ok := event.(outcomes.Exposure); ok {
			old, known := first[e.User]
			if !known || e.At.Before(old.At) || e.At.Equal(old.At) && e.Arm < old.Arm {
				first[e.User] = e
			}
		}
	}
	values, occurred := map[uint64]int64{}, map[uint64]bool{}
	rule := []outcomes.Metric{purchaseMetric, revenueMetric}[metric]
	for _, event := range events {
		o, ok := event.(outcomes.Outcome)
		e, exposed := first[o.User]
		if ok && exposed && o.Metric == metric && !o.At.Before(e.At) && o.At.Sub(e.At) <= rule.Window {
			occurred[o.User] = true
			if rule.Sums {
				values[o.User] += o.Value
			}
		}
	}
	sum := make([]outcomes.Count, 2)
	for user, e := range first {
		if !counted(user) {
			continue
		}
		c := &sum[e.Arm]
		c.Users++
		if occurred[user] {
			c.Events++
		}
		c.Sum += float64(values[user]) / 1e6
		c.Squares += float64(values[user]) / 1e6 * float64(values[user]) / 1e6
	}
	return sum
}

func requireNear(t *testing.T, want, got []outcomes.Count) {
	t.Helper()
	for i := range want {
		require.Equal(t, want[i].Users, got[i].Users)
		require.Equal(t, want[i].Events, got[i].Events)
		require.InEpsilon(t, want[i].Squares+1, got[i].Squares+1, 1e-9)
		require.InDelta(t, want[i].Sum, got[i].Sum, 1e-3)
	}
}

func TestAccount_IgnoresOrderAndDuplicates(t *testing.T) {
	for _, seed := range proptest.Seeds(t, 40) {
		random := rand.New(rand.NewPCG(seed, 1))
		events := randomEvents(random, 200, 2000)
		var before [][]outcomes.Block
		for range 3 {
			a := twoArmAccountWithCapacity(0)
			for _, e := range events {
				addEvent(a, e)
				if random.IntN(4) == 0 {
					addEvent(a, events[random.IntN(len(events))]) // out of order, or a duplicate
				}
			}
			var now [][]outcomes.Block
			for metric := range 2 {
				requireNear(t, referenceCounts(events, metric, func(uint64) bool { return true }), armTotalsOfMetricIndex(a, metric))
				now = append(now, a.Blocks(metric, outcomes.TimeRange{From: startTime, Until: atSecond(1800)}))
			}
			if before != nil {
				require.Equal(t, before, now, "seed %d", seed)
			}
			before = now
			random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
		}
	}
}

// The blocks are the same whether a leader counts every 10 s or after a long gap.
func TestBlocks_IndependentOfCallTimes(t *testing.T) {
	for _, seed := range proptest.Seeds(t, 20) {
		random := rand.New(rand.NewPCG(seed, 2))
		events := randomEvents(random, 150, 600)
		slices.SortFunc(events, func(a, b any) int { return timeOf(a).Compare(timeOf(b)) })
		often, once := twoArmAccountWithCapacity(0), twoArmAccountWithCapacity(0)
		for _, e := range events {
			addEvent(once, e)
		}
		counted := []time.Time{startTime, startTime}
		got := make([][]outcomes.Block, 2)
		now := startTime
		look := func() {
			for metric := range 2 {
				blocks := often.Blocks(metric, outcomes.TimeRange{From: counted[metric], Until: often.Ready(metric, now)})
				got[metric] = append(got[metric], blocks...)
				if len(blocks) > 0 {
					counted[metric] = blocks[len(blocks)-1].Until
				}
			}
			often.Forget(slices.MinFunc(counted, time.Time.Compare), now)
		}
		for _, e := range events {
			for now.Before(timeOf(e)) {
				now = now.Add(time.Duration(random.IntN(60)+1) * time.Second)
				look()
			}
			addEvent(often, e)
		}
		now = atSecond(3600)
		look()
		for metric := range 2 {
			require.Equal(t, once.Blocks(metric, outcomes.TimeRange{From: startTime, Until: once.Ready(metric, now)}), got[metric],
				"seed %d", seed)
		}
		require.Empty(t, often.Blocks(0, outcomes.TimeRange{From: counted[0], Until: now, Ends: true}), "no user is counted twice")
	}
}

func timeOf(event any) time.Time {
	if e, ok := event.(outcomes.Exposure); ok {
		return e.At
	}
	return event.(outcomes.Outcome).At
}

func TestAccount_SamplesAllArmsEquallyWhenFull(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 3))
	events := randomEvents(random, 5000, 20000)
	a := twoArmAccountWithCapacity(2000)
	for _, e := range events {
		addEvent(a, e)
	}
	share := a.SampleRate()
	require.Less(t, share, 0.5)
	counted := func(user uint64) bool { return float64(user) <= share*(1<<64) }
	for metric := range 2 {
		requireNear(t, referenceCounts(events, metric, counted), armTotalsOfMetricIndex(a, metric))
	}
	arms := armTotalsOfMetricIndex(a, 0)
	require.InDelta(t, 1, float64(arms[0].Users)/float64(arms[1].Users), 0.25)
}

func TestBlocks_WaitForEveryArmUpToLimit(t *testing.T) {
	a := twoArmAccountWithCapacity(0)
	for i := range 100 { // one arm only, every 10 s
		a.Expose(outcomes.Exposure{User: uint64(i + 1), At: atSecond(float64(i * 10))})
	}
	a.Expose(outcomes.Exposure{User: 1000, Arm: 1, At: atSecond(655)})
	blocks := a.Blocks(0, outcomes.TimeRange{From: startTime, Until: atSecond(1000)})
	require.Len(t, blocks, 2, "the last one still waits")
	require.Equal(t, atSecond(600), blocks[0].Until)
	require.Equal(t, []outcomes.Count{{Users: 60}, {}}, blocks[0].Arms)
	require.Equal(t, atSecond(660), blocks[1].Until)
	require.Equal(t, []outcomes.Count{{Users: 6}, {Users: 1}}, blocks[1].Arms)
	rest := a.Blocks(0, outcomes.TimeRange{From: blocks[1].Until, Until: atSecond(1000), Ends: true})
	require.Len(t, rest, 1, "the weights changed, so it waits no longer")
	require.Equal(t, atSecond(1000), rest[0].Until)
}

// BenchmarkAccount measures the time per event and the memory per user.
func BenchmarkAccount(b *testing.B) {
	const users = 1_000_000
	random := rand.New(rand.NewPCG(1, 4))
	hashes := make([]uint64, users)
	for i := range hashes {
		hashes[i] = random.Uint64()
	}
	for b.Loop() {
		b.StopTimer()
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		b.StartTimer()
		a := twoArmAccountWithCapacity(0)
		for i, user := range hashes {
			when := atSecond(float64(i) / 1000)
			a.Expose(outcomes.Exposure{User: user, Arm: i % 2, At: when})
			if i%10 == 0 {
				a.RecordOutcome(outcomes.Outcome{User: user, At: when.Add(time.Second)})
			}
		}
		b.StopTimer()
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/users, "B/person")
		began := time.Now()
		a.Blocks(0, outcomes.TimeRange{From: startTime, Until: atSecond(10)})
		b.ReportMetric(float64(time.Since(began).Microseconds())/1000, "ms/look")
		runtime.KeepAlive(a)
		b.StartTimer()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/(users*1.1), "ns/event")
}
