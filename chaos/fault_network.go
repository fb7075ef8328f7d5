package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hoistflags/hoist/cluster/clustertest"
)

var cut = Line{Cut: true}

func networkNemeses() []Nemesis {
	list := []Nemesis{
		// The two sides have random sizes, so the leader may be in the minority.
		{Name: "halves", Run: injectOnce(func(w World, rng *rand.Rand) error {
			nodes := slices.Clone(w.Nodes())
			rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
			at := 1 + rng.IntN(max(len(nodes)-1, 1))
			return partition(w, nodes[:at], nodes[at:])
		})},
		{Name: "isolate-leader", Run: injectOnce(func(w World, rng *rand.Rand) error { return isolate(w, leaderOrRandom(w, rng)) })},
		{Name: "isolate-follower", Run: injectOnce(func(w World, rng *rand.Rand) error { return isolate(w, randomFollower(w, rng)) })},
		{Name: "ring", Run: injectOnce(ring)},
		// The leader receives but cannot send: the others elect a new leader, and it must step down.
		{Name: "one-way-out", Run: injectOnce(func(w World, rng *rand.Rand) error { return oneWay(w, leaderOrRandom(w, rng), true) })},
		// The leader sends but cannot receive: it must detect that it commits nothing.
		{Name: "one-way-in", Run: injectOnce(func(w World, rng *rand.Rand) error { return oneWay(w, leaderOrRandom(w, rng), false) })},
		{Name: "bridge", Run: injectOnce(bridge)},
		// To one follower, the healthy leader looks like a process that has ended.
		{Name: "firewall-follower", Run: injectOnce(func(w World, rng *rand.Rand) error {
			a, b := leaderOrRandom(w, rng), randomFollower(w, rng)
			return errors.Join(w.Line(a, b, Line{Refuse: true}), w.Line(b, a, Line{Refuse: true}))
		})},
		// Heartbeats arrive, but no follower can forward a write.
		{Name: "undialable-leader", Run: blockDialsToLeader(Line{Refuse: true})},
		{Name: "undialable-leader-dropped", Run: blockDialsToLeader(cut)},
		{Name: "flapping", Run: flapping},
		{Name: "slow-link", Run: injectOnce(func(w World, rng *rand.Rand) error {
			a, b := leaderOrRandom(w, rng), randomFollower(w, rng)
			return errors.Join(w.Line(a, b, Line{Delay: time.Second}), w.Line(b, a, Line{Delay: time.Second}))
		})},
		{Name: "loss", Run: injectOnce(func(w World, _ *rand.Rand) error { return setAllLinks(w, Line{Drop: 0.2}) })},
		{Name: "reorder", Run: injectOnce(func(w World, _ *rand.Rand) error {
			return setAllLinks(w, Line{Jitter: 100 * time.Millisecond, Duplicate: 0.3})
		})},
		// Raft works, but gossip reports every server as dead.
		{
			Name: "gossip-cut",
			Run:  injectOnce(func(w World, _ *rand.Rand) error { return setAllLinks(w, Line{Cut: true, Only: clustertest.Gossip}) }),
		},
		// Gossip reports the leader as alive, but no Raft traffic reaches it.
		{Name: "raft-cut", Run: injectOnce(func(w World, rng *rand.Rand) error {
			return setLinks(w, leaderOrRandom(w, rng), Line{Cut: true, Only: clustertest.Raft})
		})},
		{Name: "install-cut", Run: installCut},
	}
	return withGroup("network", list)
}

func withGroup(group string, list []Nemesis) []Nemesis {
	for i := range list {
		list[i].Group = group
	}
	return list
}

// injectOnce adapts a fault that is injected once and lasts until World.Heal.
func injectOnce(begin func(w World, rng *rand.Rand) error) func(context.Context, World, *rand.Rand) error {
	return func(_ context.Context, w World, rng *rand.Rand) error { return begin(w, rng) }
}

// partition cuts every link between the two sides.
func partition(w World, a, b []string) error {
	var errs []error
	for _, x := range a {
		for _, y := range b {
			errs = append(errs, w.Line(x, y, cut), w.Line(y, x, cut))
		}
	}
	return errors.Join(errs...)
}

// isolate cuts a node off from all others.
func isolate(w World, node string) error { return setLinks(w, node, cut) }

// setLinks applies a fault to all links from and to a node.
func setLinks(w World, node string, l Line) error {
	var errs []error
	for _, other := range w.Nodes() {
		if other != node {
			errs = append(errs, w.Line(node, other, l), w.Line(other, node, l))
		}
	}
	return errors.Join(errs...)
}

// setAllLinks applies a fault to every link, in both directions.
func setAllLinks(w World, l Line) error {
	var errs []error
	for _, a := range w.Nodes() {
		for _, b := range w.Nodes() {
			if a != b {
				errs = append(errs, w.Line(a, b, l))
			}
		}
	}
	return errors.Join(errs...)
}

// ring connects each node only to its neighbours, so that each sees a different majority.
func ring(w World, rng *rand.Rand) error {
	nodes := slices.Clone(w.Nodes())
	rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	reach := len(nodes) / 4 // five nodes form a ring, three a chain
	var errs []error
	for i := range nodes {
		for j := range nodes {
			distance := min((i-j+len(nodes))%len(nodes), (j-i+len(nodes))%len(nodes))
			if distance > max(reach, 1) || len(nodes) == 3 && i+j == 2 && i != j {
				errs = append(errs, w.Line(nodes[i], nodes[j], cut))
			}
		}
	}
	return errors.Join(errs...)
}

// oneWay cuts a node's outgoing links if mute is set, and its incoming links otherwise.
func oneWay(w World, node string, mute bool) error {
	var errs []error
	for _, other := range w.Nodes() {
		switch {
		case other == node:
		case mute:
			errs = append(errs, w.Line(node, other, cut))
		default:
			errs = append(errs, w.Line(other, node, cut))
		}
	}
	return errors.Join(errs...)
}

// blockDialsToLeader applies a fault to the connections that the other nodes open to the leader's peer port.
func blockDialsToLeader(l Line) func(context.Context, World, *rand.Rand) error {
	l.DialOnly, l.Only = true, clustertest.Raft
	return injectOnce(func(w World, rng *rand.Rand) error {
		leader := leaderOrRandom(w, rng)
		var errs []error
		for _, other := range w.Nodes() {
			if other != leader {
				errs = append(errs, w.Line(other, leader, l))
			}
		}
		return errors.Join(errs...)
	})
}

// bridge connects the leader to only one peer, while the others remain fully connected.
func bridge(w World, rng *rand.Rand) error {
	leader := leaderOrRandom(w, rng)
	kept := randomFollower(w, rng)
	rest := slices.DeleteFunc(slices.Clone(w.Nodes()), func(n string) bool { return n == leader || n == kept })
	return partition(w, []string{leader}, rest)
}

// flapping repeatedly isolates and reconnects one node.
func flapping(ctx context.Context, w World, rng *rand.Rand) error {
	node := leaderOrRandom(w, rng)
	for ctx.Err() == nil {
		if err := isolate(w, node); err != nil {
			return err
		}
		if !pause(ctx, time.Duration(100+rng.IntN(900))*time.Millisecond) {
			return nil
		}
		if err := setLinks(w, node, Line{}); err != nil {
			return err
		}
		pause(ctx, time.Duration(50+rng.IntN(500))*time.Millisecond)
	}
	return nil
}

// installCut makes a follower lag until it needs a snapshot, and then interrupts the transfer.
func installCut(ctx context.Context, w World, rng *rand.Rand) error {
	node := randomFollower(w, rng)
	if err := isolate(w, node); err != nil {
		return err
	}
	pause(ctx, 3*time.Second)
	return setLinks(w, node, Line{CutAfter: int64(1 + rng.IntN(4096))})
}
