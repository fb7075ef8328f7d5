package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

func (b *benchmark) measureKilledLeader() ([]row, error) {
	return b.measureFailover("leader process is killed", syscall.SIGKILL, func(c *cluster, s *server) error {
		return errors.Join(s.process.Kill(), c.start(s))
	})
}

func (b *benchmark) measureSilentLeader() ([]row, error) {
	return b.measureFailover("leader goes silent", syscall.SIGSTOP, func(_ *cluster, s *server) error {
		return s.process.Signal(syscall.SIGCONT)
	})
}

// measureFailover sends a signal to the leader and times the next write through a follower. revive brings the former leader back.
func (b *benchmark) measureFailover(
	what string, signal syscall.Signal, revive func(*cluster, *server) error,
) (rows []row, err error) {
	const maxRatio = 1.05
	err = b.withClusters(func(clusters [2]*cluster) error {
		samples, err := interleave(2*b.rounds+1, func(binary int) (float64, error) {
			c := clusters[binary]
			leader, err := c.awaitLeader()
			if err != nil {
				return 0, err
			}
			time.Sleep(rand.N(300 * time.Millisecond)) // the loss is independent of the servers' timers
			start := time.Now()
			if err := c.servers[leader].process.Signal(signal); err != nil {
				return 0, err
			}
			err = c.writeWithRetry(c.servers[(leader+1)%len(c.servers)], 15*time.Second)
			took := time.Since(start)
			return took.Seconds(), errors.Join(err, revive(c, c.servers[leader]))
		})
		if err != nil {
			return err
		}
		ratio := harness.Median(samples[0]) / harness.Median(samples[1])
		r := row{what: what + ", until the next acknowledged write: median, slowest", met: ratio <= maxRatio,
			limit: fmt.Sprintf("at most %g ×; is %.2f ×", maxRatio, ratio)}
		for i, s := range samples {
			r.figures[i] = fmt.Sprintf("%.2f s, %.2f s", harness.Median(s), slices.Max(s))
		}
		rows = []row{r}
		return nil
	})
	return rows, err
}

// writeWithRetry repeats a write until it is acknowledged, or the limit has passed.
func (c *cluster) writeWithRetry(s *server, limit time.Duration) error {
	for end := time.Now().Add(limit); ; time.Sleep(5 * time.Millisecond) {
		if err := c.toggleKill(time.Until(end), s); err == nil || time.Now().After(end) {
			return err
		}
	}
}
