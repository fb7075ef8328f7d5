package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"
)

func processNemeses() []Nemesis {
	return withGroup("process", []Nemesis{
		{Name: "kill-leader", Run: injectOnce(func(w World, rng *rand.Rand) error { return w.Crash(leaderOrRandom(w, rng)) })},
		{Name: "kill-leader-one-witness", Run: injectOnce(crashWithOneWitness)},
		{Name: "stalls", Run: stallAll},
		{Name: "kill-one", Run: injectOnce(func(w World, rng *rand.Rand) error { return w.Crash(pick(rng, runningNodes(w))) })},
		{Name: "kill-majority", Run: injectOnce(func(w World, rng *rand.Rand) error {
			return crash(w, pickSeveral(rng, runningNodes(w), len(w.Nodes())/2+1))
		})},
		// Only synced data survives.
		{Name: "power-failure", Run: injectOnce(func(w World, _ *rand.Rand) error { return crash(w, runningNodes(w)) })},
		{Name: "transfer-to-stopped", Run: transferRepeatedly(World.Crash)},
		{Name: "transfer-to-slow", Run: transferRepeatedly(delayInbound)},
		{Name: "restart-storm", Run: restartStorm},
		{Name: "restart-alone", Run: restartWithoutPeers},
		{Name: "pause-leader", Run: pauseRepeatedly(func(w World, rng *rand.Rand) []string { return []string{leaderOrRandom(w, rng)} })},
		{Name: "pause-follower", Run: pauseRepeatedly(func(w World, rng *rand.Rand) []string { return []string{randomFollower(w, rng)} })},
		{Name: "pause-majority", Run: pauseRepeatedly(func(w World, rng *rand.Rand) []string {
			return pickSeveral(rng, runningNodes(w), len(w.Nodes())/2+1)
		})},
	})
}

// pickSeveral returns count random nodes.
func pickSeveral(rng *rand.Rand, nodes []string, count int) []string {
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(count, len(nodes))]
}

func crash(w World, nodes []string) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, w.Crash(n))
	}
	return errors.Join(errs...)
}

// crashWithOneWitness crashes the leader. Its port refuses the connections of only one follower.
func crashWithOneWitness(w World, rng *rand.Rand) error {
	leader, witness := leaderOrRandom(w, rng), randomFollower(w, rng)
	var errs []error
	for _, n := range w.Nodes() {
		if n != leader && n != witness {
			errs = append(errs, w.Line(n, leader, Line{HideCrash: true}))
		}
	}
	return errors.Join(append(errs, w.Crash(leader))...)
}

// stallAll suspends each node independently for up to a second at a time, as an overloaded machine does.
func stallAll(ctx context.Context, w World, rng *rand.Rand) error {
	nodes := runningNodes(w)
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		all.Go(func() {
			for errs[i] == nil && pause(ctx, time.Duration(100+own.IntN(900))*time.Millisecond) {
				err := w.Pause(node)
				pause(ctx, time.Duration(1+own.IntN(1000))*time.Millisecond)
				errs[i] = errors.Join(err, w.Resume(node))
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// restartStorm continually crashes and restarts nodes, mostly the leader.
func restartStorm(ctx context.Context, w World, rng *rand.Rand) error {
	for ctx.Err() == nil {
		node := leaderOrRandom(w, rng)
		if rng.IntN(3) == 0 {
			node = pick(rng, runningNodes(w))
		}
		if err := w.Crash(node); err != nil {
			return err
		}
		pause(ctx, time.Duration(rng.IntN(700))*time.Millisecond)
		if ctx.Err() != nil {
			return nil
		}
		if err := w.Restart(node); err != nil {
			return err
		}
		pause(ctx, time.Duration(rng.IntN(1500))*time.Millisecond)
	}
	return nil
}

// restartWithoutPeers crashes all nodes and restarts one, which must serve its stored state without a quorum.
func restartWithoutPeers(ctx context.Context, w World, rng *rand.Rand) error {
	nodes := runningNodes(w)
	if err := crash(w, nodes); err != nil {
		return err
	}
	if !pause(ctx, 500*time.Millisecond) {
		return nil
	}
	return w.Restart(pick(rng, nodes))
}

// pauseRepeatedly suspends nodes for about three seconds at most and resumes them, until the fault ends.
func pauseRepeatedly(caller func(w World, rng *rand.Rand) []string) func(context.Context, World, *rand.Rand) error {
	return func(ctx context.Context, w World, rng *rand.Rand) error {
		for ctx.Err() == nil {
			nodes := caller(w, rng)
			for _, n := range nodes {
				if err := w.Pause(n); err != nil {
					return err
				}
			}
			pause(ctx, time.Duration(200+rng.IntN(3000))*time.Millisecond)
			for _, n := range nodes {
				if err := w.Resume(n); err != nil {
					return err
				}
			}
			pause(ctx, time.Duration(rng.IntN(1500))*time.Millisecond)
		}
		return nil
	}
}

func diskNemeses() []Nemesis {
	on := func(d Disk, caller func(World, *rand.Rand) string) func(context.Context, World, *rand.Rand) error {
		return injectOnce(func(w World, rng *rand.Rand) error { return w.Disk(caller(w, rng), d) })
	}
	// A disk that hangs, or fails twice within a minute, terminates the process (see storage.GuardedLog). The supervisor restarts it.
	return withGroup("disk", []Nemesis{
		{Name: "disk-hang-leader", Run: on(Disk{Hang: true}, leaderOrRandom)},
		{Name: "disk-hang-follower", Run: on(Disk{Hang: true}, randomFollower)},
		{Name: "disk-error-leader", Run: on(Disk{Err: syscall.EIO}, leaderOrRandom)},
		{Name: "disk-error-follower", Run: on(Disk{Err: syscall.EIO}, randomFollower)},
		{Name: "disk-torn", Run: on(Disk{Err: syscall.EIO, Torn: true}, leaderOrRandom)},
		{Name: "disk-slow", Run: on(Disk{Sync: 500 * time.Millisecond}, leaderOrRandom)},
		{Name: "disk-low-leader", Run: on(Disk{Low: true}, leaderOrRandom)},
		{Name: "disk-low", Run: injectOnce(func(w World, _ *rand.Rand) error {
			var errs []error
			for _, n := range w.Nodes() {
				errs = append(errs, w.Disk(n, Disk{Low: true}))
			}
			return errors.Join(errs...)
		})},
		{Name: "lost-tail", Run: func(ctx context.Context, w World, rng *rand.Rand) error {
			// Slow syncs leave many writes in flight when the power fails.
			for _, n := range runningNodes(w) {
				if err := w.Disk(n, Disk{Sync: 50 * time.Millisecond}); err != nil {
					return err
				}
			}
			pause(ctx, time.Duration(1+rng.IntN(3))*time.Second)
			return crash(w, pickSeveral(rng, runningNodes(w), 1+rng.IntN(len(w.Nodes()))))
		}},
	})
}

func clockNemeses() []Nemesis {
	return withGroup("clock", []Nemesis{
		{Name: "clock-jump", Run: injectOnce(func(w World, rng *rand.Rand) error {
			return w.Clock(pick(rng, runningNodes(w)), randomSign(rng)*time.Hour, 0)
		})},
		{Name: "clock-drift", Run: injectOnce(func(w World, rng *rand.Rand) error {
			return w.Clock(pick(rng, runningNodes(w)), 0, float64(randomSign(rng))*0.05)
		})},
		{Name: "clock-jump-leader", Run: func(ctx context.Context, w World, rng *rand.Rand) error {
			// The clock jumps during a term, and an election follows.
			if err := w.Clock(leaderOrRandom(w, rng), randomSign(rng)*time.Hour, 0); err != nil {
				return err
			}
			pause(ctx, 2*time.Second)
			return isolate(w, leaderOrRandom(w, rng))
		}},
	})
}

// randomSign returns 1 or -1.
func randomSign(rng *rand.Rand) time.Duration { return time.Duration(1 - 2*rng.IntN(2)) }

func memberNemeses() []Nemesis {
	return withGroup("membership", []Nemesis{
		{Name: "join", Run: join},
		{Name: "remove", Run: remove(randomFollower)},
		{Name: "remove-leader", Run: remove(leaderOrRandom)},
		{Name: "replace", Run: func(ctx context.Context, w World, rng *rand.Rand) error {
			return errors.Join(join(ctx, w, rng), remove(randomFollower)(ctx, w, rng))
		}},
		{Name: "join-in-partition", Run: func(ctx context.Context, w World, rng *rand.Rand) error {
			if err := isolate(w, randomFollower(w, rng)); err != nil {
				return err
			}
			return join(ctx, w, rng)
		}},
	})
}

// The bounds of the cluster size during membership changes.
const (
	minNodes = 3
	maxNodes = 6
)

// join adds a node unless the cluster is at its maximum size.
func join(ctx context.Context, w World, _ *rand.Rand) error {
	if len(w.Nodes()) >= maxNodes {
		return nil
	}
	_, err := w.Join(ctx)
	return err
}

// remove removes a node unless the cluster is at its minimum size.
func remove(caller func(World, *rand.Rand) string) func(context.Context, World, *rand.Rand) error {
	return func(ctx context.Context, w World, rng *rand.Rand) error {
		node := caller(w, rng)
		if len(w.Nodes()) <= minNodes || node == "" {
			return nil
		}
		return w.Remove(ctx, node)
	}
}

func controlNemeses() []Nemesis {
	respondWith := func(m Metric) func(context.Context, World, *rand.Rand) error {
		return injectOnce(func(w World, _ *rand.Rand) error { return w.Metrics(m) })
	}
	return withGroup("control", []Nemesis{
		{Name: "metrics-slow", Run: respondWith(Metric{Delay: 4 * time.Second})},
		// Half of the requests fail, so running rollouts have to be rolled back.
		{Name: "metrics-poisoned", Run: respondWith(Metric{Value: 0.5})},
		{Name: "metrics-nan", Run: respondWith(Metric{NaN: true})},
		{Name: "metrics-empty", Run: respondWith(Metric{Empty: true})},
		{Name: "metrics-down", Run: respondWith(Metric{Down: true})},
		{Name: "metrics-gaps", Run: metricGaps},
	})
}

// metricGaps alternates between data and no data. Rollouts that an operator paused meanwhile must stay paused.
func metricGaps(ctx context.Context, w World, rng *rand.Rand) error {
	for empty := true; ; empty = !empty {
		if err := w.Metrics(Metric{Empty: empty}); err != nil || !pause(ctx, time.Duration(500+rng.IntN(2000))*time.Millisecond) {
			return err
		}
	}
}
