// The subscriber measurements of "hoist bench growth": real for a server and an edge, simulated for a tree of edges.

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
	treeLinkLatency = time.Millisecond // network latency between machines; the only cost that is not measured
	treeChanges     = 15
)

// deliveryLatencies holds, for each change, the sorted latencies from the write to each subscriber.
type deliveryLatencies [][]time.Duration

func (g *growthBench) measureSubscribers(ctx context.Context) error {
	return withServer(ctx, func(s *processes.Server) error {
		before, err := readUsage(ctx, s)
		if err != nil {
			return err
		}
		server, loaded, err := g.measureDelivery(ctx, s, &subscriberPool{addr: s.HTTP, key: benchKey(0)}, "a server")
		if err != nil {
			return err
		}
		g.record(max(loaded.memory-before.memory, 0)/1e3/float64(g.subscribers), "kB", "memory per subscriber")
		return withChild(ctx, func(addr string) error {
			if err := evaluationTarget(addr, "dev", benchKey(1)).awaitResponse(ctx); err != nil {
				return err
			}
			edge, _, err := g.measureDelivery(ctx, s, &subscriberPool{addr: addr, key: benchKey(1)}, "an edge")
			if err != nil {
				return err
			}
			last, edges := simulateTree(server, edge, treeSubscribers, rand.New(rand.NewPCG(1, 1)))
			g.record(timing.Milliseconds(last), "ms", "the last of %s behind %s edges, simulated",
				formatThousands(treeSubscribers), formatThousands(edges))
			return nil
		}, "edge", "--upstream", s.Node.Base, "--data-dir", filepath.Join(g.dir, "edge"))
	})
}

// measureDelivery subscribes the pool and toggles its flag on the server. with is the server's resource usage while the pool is connected.
func (g *growthBench) measureDelivery(
	ctx context.Context, s *processes.Server, c *subscriberPool, at string,
) (all deliveryLatencies, loaded resourceUsage, err error) {
	defer c.closeAll()
	if err := c.grow(ctx, g.subscribers); err != nil {
		return nil, loaded, err
	}
	for range treeChanges {
		_, times, err := c.toggleFlag(ctx, s)
		if err != nil {
			return nil, loaded, err
		}
		all = append(all, slices.Sorted(slices.Values(times)))
	}
	g.record(median(all, func(times []time.Duration) float64 { return timing.Milliseconds(slices.Max(times)) }), "ms",
		"from a write to the last of %s subscribers of %s, median", formatThousands(g.subscribers), at)
	loaded, err = readUsage(ctx, s)
	return all, loaded, err
}

// simulateTree delivers one change through the flattest tree in which no node has more subscribers than were measured. Each server and edge
// uses the latencies of a randomly chosen measured change. The latencies of an edge include a write, which a real tree incurs only once.
func simulateTree(server, edge deliveryLatencies, subscribers int, random *rand.Rand) (last time.Duration, edges int) {
	width := len(server[0])
	levels := []int{subscribers}
	for levels[0] > width {
		levels = slices.Insert(levels, 0, (levels[0]+width-1)/width)
		edges += levels[0]
	}
	received, costs := []time.Duration{0}, server
	for _, count := range levels {
		nextLevel := make([]time.Duration, 0, count)
		for _, at := range received {
			for _, elapsed := range costs[random.IntN(len(costs))][:min(width, count-len(nextLevel))] {
				nextLevel = append(nextLevel, at+elapsed+treeLinkLatency)
			}
		}
		received, costs = nextLevel, edge
	}
	return slices.Max(received), edges
}
