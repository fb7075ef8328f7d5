package limit

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/metrics"
)

// Five thousand subscribers fail over to one server at the same time. It admits them at its rate limit, and with the client's backoff all
// are connected within ten seconds.
func TestStreams_RateLimitsReconnectStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd = 5000
		m, err := metrics.New(prometheus.NewRegistry(), "test")
		require.NoError(t, err)
		a := NewStreams(20_000, time.Hour, m)
		defer a.Drain()
		began := time.Now()
		var entered [60]atomic.Int64 // by second
		var rejected atomic.Int64
		var all sync.WaitGroup
		for range crowd {
			all.Go(func() {
				for failures := 0; ; failures++ {
					time.Sleep(client.Backoff(failures))
					if _, err := a.Open("follow", false); err == nil {
						break
					}
					rejected.Add(1)
				}
				entered[min(int(time.Since(began)/time.Second), len(entered)-1)].Add(1)
			})
		}
		all.Wait()
		require.LessOrEqual(t, time.Since(began), 10*time.Second)
		require.LessOrEqual(t, entered[0].Load(), int64(2*streamRate), "a second's worth at once, and a second's worth in the second")
		require.Positive(t, rejected.Load())
		require.EqualValues(t, crowd, a.open.Load())
	})
}

func TestStreams_AdmitSnapshotsWhileThereIsMemory(t *testing.T) {
	const budget = 100 << 20
	for _, c := range []struct {
		name               string
		open, heldPercent  int64
		detached, attached bool
	}{
		{"free memory", 5000, 50, true, true},
		{"only the part for SDKs is free", 5000, 90, true, false},
		{"full", 5000, 101, false, false},
		{"full without many streams", minStreams, 101, true, true},
	} {
		memory := &Memory{budget: budget, held: func(bool) int64 { return budget / 100 * c.heldPercent }}
		streams := &Streams{}
		streams.open.Store(c.open)
		for isDetached, isAdmitted := range map[bool]bool{true: c.detached, false: c.attached} {
			if loaded, err := streams.AdmitLoading(memory, isDetached); isAdmitted {
				require.NoError(t, err, c.name)
				loaded()
			} else {
				require.ErrorContains(t, err, "raise its memory limit", c.name)
			}
		}
		require.Zero(t, memory.opening)
	}
}

func TestStreams_RejectsSecondStreamsFirst(t *testing.T) {
	meters, err := metrics.New(prometheus.NewRegistry(), "test")
	require.NoError(t, err)
	streams := NewStreams(12, time.Minute, meters)
	countAdmitted := func(open func() (func(), error)) (admitted int) {
		for _, err := open(); err == nil; _, err = open() {
			admitted++
		}
		return admitted
	}
	require.Equal(t, 8, countAdmitted(func() (func(), error) { return streams.OpenFollow(true, nil) }))
	require.Equal(t, 1, countAdmitted(func() (func(), error) { return streams.Open("sse", true) }))
	require.Equal(t, 3, countAdmitted(func() (func(), error) { return streams.OpenFollow(false, nil) }))
}
