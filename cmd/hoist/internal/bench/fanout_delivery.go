package bench

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxEmptyDifference is the size in bytes up to which a delta has no records. A scoped subscriber gets one for changes outside its scope.
const maxEmptyDifference = 100

// subscriberPool is a group of subscribers that measure how long a change takes to arrive.
type subscriberPool struct {
	subscriberGroup
	addr    string
	headers []string                 // extra header lines, which the subscribers take in turn; may be empty
	current atomic.Pointer[delivery] // the change being measured; nil between changes
	key     string                   // key of the flag to toggle
	enabled bool                     // last enabled state written

	tls        *tls.Config                                            // nil: no TLS
	subscribe  func(ctx context.Context, i int) (streamReader, error) // nil: subscribeRaw
	deltaBytes atomic.Int64                                           // size of the last change
}

// delivery tracks the delivery of one change to all subscribers.
type delivery struct {
	sentAt  time.Time       // just before the write
	times   []time.Duration // indexed by subscriber and written only by its reader; 0 until delivered
	pending atomic.Int64    // subscribers that have not received the change
	arrived chan struct{}   // closed when pending reaches 0
}

// grow adds subscribers until there are size, and waits until all have caught up.
func (p *subscriberPool) grow(ctx context.Context, size int) error {
	if p.subscribe != nil {
		return p.start(ctx, size, p.subscribe)
	}
	return p.start(ctx, size, p.subscribeRaw)
}

// subscribeRaw opens subscriber i without an HTTP client.
func (p *subscriberPool) subscribeRaw(ctx context.Context, i int) (streamReader, error) {
	s := newSubscriber(target{addr: p.addr, tls: p.tls}, decodeNone)
	if len(p.headers) > 0 {
		s.header = p.headers[i%len(p.headers)]
	}
	return func(ready func()) error {
		return s.read(func(f frame) (bool, error) {
			if f.kind == tagProgress {
				ready()
			} else if f.kind == tagDifference && f.size > maxEmptyDifference {
				p.recordArrival(i, f.size)
			}
			return false, nil
		})
	}, s.connect(ctx)
}

// recordArrival records that subscriber i has received the current change. The last arrival unblocks toggleFlag.
func (p *subscriberPool) recordArrival(i, size int) {
	change := p.current.Load()
	if change == nil || change.times[i] != 0 {
		return // a new subscriber is catching up
	}
	change.times[i] = time.Since(change.sentAt)
	if change.pending.Add(-1) == 0 {
		p.deltaBytes.Store(int64(size))
		close(change.arrived)
	}
}

// toggleFlag toggles the flag through server and waits until all subscribers have received the change. It returns the write latency and
// each subscriber's latency, both measured from when the write was sent.
func (p *subscriberPool) toggleFlag(
	ctx context.Context, server *processes.Server,
) (writeLatency time.Duration, arrived []time.Duration, err error) {
	p.enabled = !p.enabled
	return p.deliver(ctx, server.Node, p.key, p.enabled, func(int) bool { return true })
}

// deliver enables or disables a flag, and waits for the subscribers that receive it. The others get an arrival time of -1.
func (p *subscriberPool) deliver(ctx context.Context, writer *remote.Node, key string, enabled bool, receives func(subscriber int) bool) (
	writeLatency time.Duration, arrived []time.Duration, err error) {
	change := &delivery{times: make([]time.Duration, p.size()), arrived: make(chan struct{})}
	for i := range change.times {
		if receives(i) {
			change.pending.Add(1)
		} else {
			change.times[i] = -1
		}
	}
	change.sentAt = time.Now()
	p.current.Store(change)
	defer p.current.Store(nil)
	_, err = writer.Flags.SetEnabled(ctx, &hoistv1.SetEnabledRequest{Environment: remote.DefaultEnvironment, Key: key, Enabled: enabled})
	if err != nil {
		return 0, nil, err
	}
	writeLatency = time.Since(change.sentAt)
	select {
	case <-change.arrived:
	case <-time.After(30 * time.Second):
		return 0, nil, fmt.Errorf("%d of %d subscribers did not receive a change within 30 s", change.pending.Load(), p.size())
	case <-ctx.Done():
		return 0, nil, ctx.Err()
	}
	return writeLatency, change.times, nil
}
