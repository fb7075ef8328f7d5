package collector_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// blockedServer is a server whose journal blocks until free is closed.
type blockedServer struct {
	*server
	unblock chan struct{}
	dropped atomic.Int64
}

func (s *blockedServer) Append([]byte) error { <-s.unblock; return nil }

func (s *blockedServer) Counted(r collector.Result, events int) {
	if r == collector.Overloaded {
		s.dropped.Add(int64(events))
	}
}

func TestIngest_RejectsWhenBusyWithoutBlockingEvaluations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutExperiment(t)
		s := &blockedServer{server: &server{cluster: c}, unblock: make(chan struct{})}
		s.Collector = collector.New(collector.Config{Store: c.store, Cluster: s, Meters: s, Now: func() time.Time { return c.now }})
		s.SkipAssignmentCheck(true)
		s.Open(s)
		batch := func(i int) collector.Events {
			return collector.Events{Exposures: []collector.Exposure{checkoutExposureOfUser(i, "on")}}
		}
		for i := range 4 {
			go s.Ingest(dev, batch(i))
		}
		synctest.Wait()
		_, err := s.Ingest(dev, batch(4))
		require.ErrorIs(t, err, collector.ErrBusy)
		for range 10_000 {
			s.Exposed(dev, "checkout", &evaluator.Result{Variant: "on", Label: experimentLabel}, evaluator.NewContext("ann"))
		}
		require.EqualValues(t, 1+10_000-8192, s.dropped.Load())
		close(s.unblock)
		synctest.Wait()
		require.Equal(t, map[collector.Result]int{collector.Counted: 1}, s.sendEvents(batch(4)), "it is sent again")
	})
}
