package demo

import (
	"context"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// killer repeatedly kills the leader with SIGKILL, measures how long writes are unavailable, and restarts the server. It waits until all
// servers have caught up before the next kill, because a cluster of three tolerates only one failure.
type killer struct {
	children []*processes.Server
	writes   *writeVerifier
	counter  *counter
	every    time.Duration
	logf     func(format string, args ...any)

	mu        sync.Mutex // guards the fields below
	kills     int
	failovers []time.Duration
}

// run kills leaders until ctx ends. The last killed server has been restarted when it returns.
func (k *killer) run(ctx context.Context) error {
	for timing.SleepUntil(ctx, time.Now().Add(k.every)) {
		victim := processes.LeaderOf(ctx, k.children)
		if victim == nil {
			continue
		}
		if err := k.killAndRestart(ctx, victim); err != nil {
			return err
		}
		if err := processes.AwaitCurrent(ctx, k.children); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// killAndRestart kills one server, times the next acknowledged write, and restarts the server. No failover time is recorded if the write is
// not acknowledged within 15 s.
func (k *killer) killAndRestart(ctx context.Context, victim *processes.Server) error {
	at := time.Now()
	if err := victim.Kill(); err != nil {
		return err
	}
	k.logf("killed the leader %s", victim.Name)
	acknowledged := k.writes.increment(ctx, k.counter, processes.IndexOf(k.children, victim)+1, 15*time.Second)
	took := time.Since(at)
	k.mu.Lock()
	k.kills++
	if acknowledged {
		k.failovers = appendSample(k.failovers, took)
	}
	k.mu.Unlock()
	if acknowledged {
		k.logf("the next write was acknowledged after %d ms", took.Milliseconds())
	} else {
		k.logf("no write was acknowledged for %d ms", took.Milliseconds())
	}
	timing.SleepUntil(ctx, at.Add(time.Second)) // let the cluster run on two servers for a while
	if err := victim.Start(); err != nil {
		return err
	}
	k.logf("restarting %s", victim.Name)
	return nil
}
