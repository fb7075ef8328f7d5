package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/internal/system/launcher"
)

// spinUntilEOF uses one core until standard input is closed, so a busy loop never outlives the benchmark.
func spinUntilEOF() {
	var done atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the loop too
		done.Store(true)
	}()
	for !done.Load() {
		continue
	}
}

// withBusyLoops runs work beside the given number of processes that only use CPU time.
func withBusyLoops(count int, work func()) (err error) {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for range count {
		loop, startErr := launcher.Start(exec.Command(self, "-spin"), "")
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, loop.Kill()) }()
	}
	work()
	return nil
}

// killResults counts the kills and unkills of one cluster.
type killResults struct {
	sent, failed int
	slowest      time.Duration
}

// measureBusyLoops runs both clusters at the same time, beside the same busy loops.
func (b *benchmark) measureBusyLoops() (rows []row, err error) {
	err = b.withClusters(func(clusters [2]*cluster) error {
		before, err := currentTerms(clusters)
		if err != nil {
			return err
		}
		var streams [2]streamCounter
		for i, c := range clusters {
			subscribers, err := c.openCountedSubscribers(&streams[i])
			defer closeAll(subscribers)
			if err != nil {
				return err
			}
		}
		var results [2]killResults
		err = withBusyLoops(b.loops, func() {
			var both sync.WaitGroup
			for i, c := range clusters {
				both.Go(func() { results[i] = c.killRepeatedly(b.duration) })
			}
			both.Wait()
		})
		after, termErr := currentTerms(clusters)
		if err := errors.Join(err, termErr); err != nil {
			return err
		}
		where := fmt.Sprintf(" in %.0f s beside %d busy loops", b.duration.Seconds(), b.loops)
		elections := row{what: "elections" + where, limit: "0", met: after[0] == before[0]}
		kills := row{what: "failed kills and unkills" + where, limit: "0", met: results[0].failed == 0}
		reconnects := row{
			what:  fmt.Sprintf("further streams that %d SDKs opened%s", busySubscribers, where),
			limit: "one for each SDK more than the baseline", met: streams[0].Load() <= streams[1].Load()+busySubscribers,
		}
		for i, r := range results {
			reconnects.figures[i] = fmt.Sprint(streams[i].Load() - busySubscribers)
			elections.figures[i] = fmt.Sprint(after[i] - before[i])
			kills.figures[i] = fmt.Sprintf("%d of %d; slowest %.1f s", r.failed, r.sent, r.slowest.Seconds())
		}
		rows = []row{elections, kills, reconnects}
		return nil
	})
	return rows, err
}

// currentTerms returns the Raft term of each cluster, once it has a leader.
func currentTerms(clusters [2]*cluster) (terms [2]float64, err error) {
	for i, c := range clusters {
		leader, err := c.awaitLeader()
		if err != nil {
			return terms, err
		}
		m, err := c.metrics(c.servers[leader])
		if err != nil {
			return terms, err
		}
		terms[i] = m["hoist_raft_term"]
	}
	return terms, nil
}

// killRepeatedly kills and unkills probeFlag with the CLI and its default timeout, through each server in turn.
func (c *cluster) killRepeatedly(duration time.Duration) (r killResults) {
	for start := time.Now(); time.Since(start) < duration; r.sent++ {
		command := [][]string{{"flag", "kill", "--reason", "benchmark"}, {"flag", "unkill"}}[r.sent%2]
		sent := time.Now()
		if _, err := c.run(
			append(command, probeFlag, "-e", probeEnvironment, "--addr", c.servers[r.sent%len(c.servers)].HTTP)...); err != nil {
			fmt.Fprintln(os.Stderr, err)
			r.failed++
		}
		r.slowest = max(r.slowest, time.Since(sent))
		time.Sleep(time.Until(sent.Add(500 * time.Millisecond)))
	}
	return r
}
