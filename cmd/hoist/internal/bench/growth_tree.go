// The row of "hoist bench growth" that is about subscribers: measured at a server and at an edge, simulated for a tree of edges.

package bench

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

const (
	treeSubscribers = 1_000_000
	treeLink        = time.Millisecond // from one machine to the next; the one cost that is not measured
	treeChanges     = 15
)

// arrivals are, for each of several changes, the times from its write until it reached the first, second, … subscriber.
type arrivals [][]time.Duration

func (g *growth) tree(ctx context.Context) error {
	return onServer(ctx, func(s *processes.Server) error {
		before, err := usage(ctx, s)
		if err != nil {
			return err
		}
		server, with, err := g.spread(ctx, s, &crowd{addr: s.HTTP, key: benchKey(0)}, "a server")
		if err != nil {
			return err
		}
		g.note(max(with.memory-before.memory, 0)/1e3/float64(g.subscribers), "kB", "memory for each of them")
		return beside(ctx, func(addr string) error {
			if err := evaluation(addr, "dev", benchKey(1)).firstAnswer(ctx); err != nil {
				return err
			}
			edge, _, err := g.spread(ctx, s, &crowd{addr: addr, key: benchKey(1)}, "an edge")
			if err != nil {
				return err
			}
			last, edges := simulateTree(server, edge, treeSubscribers, rand.New(rand.NewPCG(1, 1)))
			g.note(timing.Milliseconds(last), "ms", "the last of %s behind %s edges, simulated", grouped(treeSubscribers), grouped(edges))
			return nil
		}, "edge", "--upstream", s.Node.Base, "--data-dir", filepath.Join(g.dir, "edge"))
	})
}

// spread lets a crowd subscribe and changes its flag at the server. with is what the server uses meanwhile.
func (g *growth) spread(ctx context.Context, s *processes.Server, c *crowd, at string) (all arrivals, with used, err error) {
	defer c.leave()
	if err := c.grow(ctx, g.subscribers); err != nil {
		return nil, with, err
	}
	for range treeChanges {
		_, times, err := c.change(ctx, s)
		if err != nil {
			return nil, with, err
		}
		all = append(all, slices.Sorted(slices.Values(times)))
	}
	g.note(median(all, func(times []time.Duration) float64 { return timing.Milliseconds(slices.Max(times)) }), "ms",
		"from a write to the last of %s subscribers of %s, median", grouped(g.subscribers), at)
	with, err = usage(ctx, s)
	return all, with, err
}

// simulateTree passes one change down the flattest tree in which nobody has more followers than were measured. Each server and edge takes
// the times of a measured change, drawn at random. Those of an edge contain a write, which a real tree has only once.
func simulateTree(server, edge arrivals, subscribers int, random *rand.Rand) (last time.Duration, edges int) {
	width := len(server[0])
	levels := []int{subscribers}
	for levels[0] > width {
		levels = slices.Insert(levels, 0, (levels[0]+width-1)/width)
		edges += levels[0]
	}
	heard, costs := []time.Duration{0}, server
	for _, count := range levels {
		below := make([]time.Duration, 0, count)
		for _, at := range heard {
			for _, took := range costs[random.IntN(len(costs))][:min(width, count-len(below))] {
				below = append(below, at+took+treeLink)
			}
		}
		heard, costs = below, edge
	}
	return slices.Max(heard), edges
}
