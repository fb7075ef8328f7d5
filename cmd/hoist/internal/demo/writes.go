package demo

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// writesEnvironment holds the counters, in checksTenant.
const writesEnvironment = "ledger"

// writeVerifier increments counters through all servers, and checks that no acknowledged increment is lost. Each write requires the
// revision of the previous one, so a later write cannot hide a loss, and the number of configs does not grow with the number of writes.
type writeVerifier struct {
	children []*processes.Server

	backward     atomic.Int64 // reads that required a write's revision but did not reflect the write
	acknowledged atomic.Int64
	unknown      atomic.Int64 // writes whose outcome stayed unknown until the deadline
	lostEarlier  atomic.Int64 // acknowledged writes that a later write found missing

	mu       sync.Mutex // guards the slice, not its elements
	counters []*counter
}

// counter is a config that one goroutine increments.
type counter struct {
	key      string
	value    int64  // the last value known to be stored
	revision uint64 // the config's revision with that value; 0 before the first write
}

func newWriteVerifier(children []*processes.Server) *writeVerifier {
	return &writeVerifier{children: children}
}

// addCounter returns a counter for one more writer.
func (v *writeVerifier) addCounter() *counter {
	v.mu.Lock()
	defer v.mu.Unlock()
	c := &counter{key: fmt.Sprintf("counter-%d", len(v.counters)+1)}
	v.counters = append(v.counters, c)
	return c
}

// run writes from several concurrent clients until ctx ends.
func (v *writeVerifier) run(ctx context.Context, writers int, pause func() time.Duration) {
	var all sync.WaitGroup
	for w := range writers {
		c := v.addCounter()
		all.Go(func() {
			for turn := w; timing.SleepUntil(ctx, time.Now().Add(pause())); turn++ {
				v.increment(ctx, c, turn, 10*time.Second)
			}
		})
	}
	all.Wait()
}

// increment writes the counter's next value, retrying on each server in turn with the same request ID, and reads it back from the next
// server. It reports whether the write was acknowledged.
func (v *writeVerifier) increment(ctx context.Context, c *counter, turn int, timeout time.Duration) bool {
	// Finish a write in progress even after the demo has ended, so that its outcome is known.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	request := c.nextWrite()
	for attempt := 0; limited.Err() == nil; attempt++ {
		server := v.children[(turn+attempt)%len(v.children)]
		one, done := context.WithTimeout(limited, 3*time.Second)
		written, err := server.Node.Flags.Put(one, request)
		if isConflict(err) && v.reload(one, server, c) == nil {
			request = c.nextWrite()
		}
		done()
		if err == nil {
			c.value, c.revision = c.value+1, written.GetReceipt().GetObjectRevision()
			v.acknowledged.Add(1)
			v.readBack(limited, v.children[(turn+attempt+1)%len(v.children)], c, written.GetReceipt())
			return true
		}
		timing.SleepUntil(limited, time.Now().Add(10*time.Millisecond))
	}
	v.unknown.Add(1)
	return false
}

// isConflict reports whether a write was rejected because the config does not have the expected revision, or no longer exists.
func isConflict(err error) bool {
	return err != nil && (failure.From(err).Code == failure.ExitConflict || failure.From(err).Code == failure.ExitNotFound)
}

func (c *counter) nextWrite() *hoistv1.PutFlagRequest {
	return &hoistv1.PutFlagRequest{Environment: writesEnvironment,
		Flag:  &hoistv1.Flag{Key: c.key, Kind: "config", Type: "number", Value: structpb.NewNumberValue(float64(c.value + 1))},
		Write: &hoistv1.WriteOptions{RequestId: fsm.NewRequestID(time.Now().UnixMilli(), uuid.New()), ExpectedRevision: new(c.revision)}}
}

// reload continues from the stored value after a conflict. A lower value means lost writes, and a higher one that a write with an unknown
// outcome was applied.
func (v *writeVerifier) reload(ctx context.Context, server *processes.Server, c *counter) error {
	stored, err := readCounter(ctx, server, c.key, linearizable())
	if err != nil {
		return err
	}
	v.lostEarlier.Add(max(0, c.value-stored.value))
	*c = stored
	return nil
}

// readCounter returns a counter as one server has it. A missing config is a counter that was never written.
func readCounter(ctx context.Context, server *processes.Server, key string, read *hoistv1.ReadOptions) (counter, error) {
	got, err := server.Node.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: writesEnvironment, Key: key, Read: read})
	if err != nil && failure.From(err).Code != failure.ExitNotFound {
		return counter{}, fmt.Errorf("reading %s from %s: %w", key, server.Name, err)
	}
	return counter{
		key:      key,
		value:    int64(got.GetState().GetFlag().GetValue().GetNumberValue()),
		revision: got.GetState().GetRevision(),
	}, nil
}

// readBack reads the write from another server with a minimum revision. An error from a server that is down or lagging is acceptable, but a
// successful response must include the write.
func (v *writeVerifier) readBack(ctx context.Context, server *processes.Server, c *counter, r *hoistv1.Receipt) {
	stored, err := readCounter(ctx, server, c.key, &hoistv1.ReadOptions{MinRevision: r.GetRevision(), Epoch: r.GetEpoch()})
	if err == nil && stored.value < c.value {
		v.backward.Add(1)
	}
}

// lost returns the number of acknowledged writes that were or are missing on at least one server. All writers must have stopped.
func (v *writeVerifier) lost(ctx context.Context) (int, error) {
	lost := v.lostEarlier.Load()
	for _, c := range v.counters {
		lowest := c.value
		for _, server := range v.children {
			stored, err := readCounter(ctx, server, c.key, nil)
			if err != nil {
				return 0, err
			}
			lowest = min(lowest, stored.value)
		}
		lost += c.value - lowest
	}
	return int(lost), nil
}
