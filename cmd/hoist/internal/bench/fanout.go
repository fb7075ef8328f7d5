package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

func benchFanoutCommand(a *command.App) *cobra.Command {
	var sizes []int
	var flags, rounds, scopes int
	var confirm, compare bool
	var comparison fanoutComparison
	var o confirmOptions
	c := &cobra.Command{
		Use:   "fanout",
		Short: "Measure how fast a flag change reaches many subscribers",
		Long: `Start a server process, subscribe to an environment over one connection per subscriber, and change one flag repeatedly. Latency is measured
from just before the write is sent until a subscriber has read the change, so it includes the write. LAST is the slowest subscriber of each
change. CPU and memory come from the server's metrics. Each subscriber needs two file descriptors on this machine, one per process, so raise
"ulimit -n" for large counts.

With --compare-baseline, changes alternate between the server and a bare loop, which writes a frame of the same size to as many connections and
does nothing else. --tls enables TLS on both. With --sdk, each subscriber has the HTTP client of the Go SDK and of edges, and decodes its frames.
--reports adds the connection on which such a client reports.

With --confirm, the subscribers report as SDKs do. The command then measures the time from a kill until all have confirmed it, and the CPU time
and live heap that periodic reports add on the server. --edges puts edge processes in between. Reports share connections, as they do behind
a proxy; --report-connections 0 gives each subscriber a second connection, as the Go SDK has.

With --scopes, the command compares two servers with the same flags, and alternates between them. On one, the subscribers are divided among that
many scoped keys and a scoped editor writes. It changes a flag of one scope, and a prerequisite that all scopes use. Ratios are scoped to unscoped.`,
		Example: "  hoist bench fanout\n  hoist bench fanout --subscribers 1,10000 --flags 100000\n  hoist bench fanout --confirm --subscribers 1000 --edges 10\n" +
			"  hoist bench fanout --compare-baseline --tls --subscribers 10000\n  hoist bench fanout --scopes 200 --flags 10000 --subscribers 1000",
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			last := 0
			for _, size := range sizes {
				if size <= last {
					return failure.Usage(cmd, "--subscribers must be positive and in ascending order")
				}
				last = size
			}
			if flags < 1 || rounds < 1 {
				return failure.Usage(cmd, "--flags and --rounds must be at least 1")
			}
			o.flags, o.rounds = flags, rounds
			if o.edges < 0 || o.reportConnections < 0 {
				return failure.Usage(cmd, "--edges and --report-connections must not be negative")
			}
			if scopes < 0 || scopes >= flags || scopes > 0 && confirm {
				return failure.Usage(cmd, "--scopes must be between 0 and one less than --flags, and cannot be combined with --confirm")
			}
			if compare && (confirm || scopes > 0) || !compare && (comparison.tls || comparison.sdk) ||
				comparison.reports && !comparison.sdk {
				return failure.Usage(cmd,
					"--reports requires --sdk; --tls and --sdk require --compare-baseline, which excludes --confirm and --scopes")
			}
			if confirm {
				return benchConfirm(cmd.Context(), a, sizes, o)
			}
			if cmd.Flags().Changed("edges") || cmd.Flags().Changed("report-connections") {
				return failure.Usage(cmd, "--edges and --report-connections require --confirm")
			}
			if scopes > 0 {
				return benchScopes(cmd.Context(), a, sizes, flags, scopes, rounds)
			}
			comparison.flags, comparison.rounds = flags, rounds
			if compare {
				return withCertificate(comparison.tls, func(cert testCertificate) error {
					return comparison.run(cmd.Context(), a, sizes, cert)
				})
			}
			return benchFanout(cmd.Context(), a, sizes, flags, rounds)
		},
	}
	c.Flags().IntSliceVar(&sizes, "subscribers", []int{1, 1000, 5000}, "subscriber counts, separated by commas")
	c.Flags().IntVar(&flags, "flags", 100, "flags in the environment")
	c.Flags().IntVar(&rounds, "rounds", 30, "changes")
	c.Flags().BoolVar(&compare, "compare-baseline", false, "measure a bare loop too, in alternating rounds, and print the ratio")
	c.Flags().BoolVar(&comparison.tls, "tls", false, "with --compare-baseline, use TLS")
	c.Flags().BoolVar(&comparison.sdk, "sdk", false, "with --compare-baseline, subscribe with the HTTP client of the Go SDK and of edges")
	c.Flags().BoolVar(&comparison.reports, "reports", false, "with --sdk, each subscriber also keeps a connection for reports")
	c.Flags().IntVar(&scopes, "scopes", 0, "compare this many scoped keys with unscoped keys instead")
	c.Flags().BoolVar(&confirm, "confirm", false, "measure delivery confirmation and the cost of reports instead")
	c.Flags().IntVar(&o.edges, "edges", 0, "with --confirm, edges between the server and the subscribers")
	c.Flags().IntVar(&o.reportConnections, "report-connections", 32,
		"with --confirm, connections for reports to each server or edge; 0: one for each subscriber")
	return a.Printing(c, "table", "json", "yaml")
}

// fanoutResult holds the results for one subscriber count.
type fanoutResult struct {
	Subscribers int     `json:"subscribers"`
	Flags       int     `json:"flags"`
	P50         float64 `json:"p50Ms"` // over all deliveries
	P99         float64 `json:"p99Ms"`
	LastP50     float64 `json:"lastP50Ms"` // over the last delivery of each change
	LastP99     float64 `json:"lastP99Ms"`
	CPU         float64 `json:"cpuMicrosPerSubscriber"` // server CPU per change
	Memory      float64 `json:"kibPerSubscriber"`       // increase in resident memory
}

// benchFanout adds subscribers to one server and measures each count. Memory per subscriber is relative to the server without subscribers.
func benchFanout(ctx context.Context, a *command.App, sizes []int, flags, rounds int) (err error) {
	children, stop, err := processes.Start(1, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	server := children[0]
	key, err := loadGeneratedFlags(ctx, a, server.Node, flags)
	if err != nil {
		return err
	}
	idle, err := readUsage(ctx, server)
	if err != nil {
		return err
	}
	pool := &subscriberPool{addr: server.HTTP, key: key, enabled: true}
	defer pool.closeAll()
	var all []fanoutResult
	for _, size := range sizes {
		a.Notef("%s …", english.Plural(size, "subscriber", ""))
		if err := pool.grow(ctx, size); err != nil {
			return err
		}
		result, err := pool.measure(ctx, server, rounds)
		if err != nil {
			return err
		}
		result.Flags = flags
		usage, err := readUsage(ctx, server)
		if err != nil {
			return err
		}
		result.Memory = (usage.memory - idle.memory) / 1024 / float64(size)
		all = append(all, result)
	}
	return showFanout(a, all)
}

func showFanout(a *command.App, all []fanoutResult) error {
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	v := output.View{Header: []string{"SUBSCRIBERS", "FLAGS", "P50 MS", "P99 MS", "LAST P50 MS", "LAST P99 MS", "CPU µS EACH", "KIB EACH"}}
	for _, m := range all {
		cost := []string{"-", "-"} // too noisy to report for few subscribers
		if m.Subscribers >= 100 {
			cost = []string{fmt.Sprintf("%.1f", m.CPU), fmt.Sprintf("%.1f", m.Memory)}
		}
		v.Rows = append(v.Rows,
			append([]string{fmt.Sprint(m.Subscribers), fmt.Sprint(m.Flags), fmt.Sprintf("%.2f", m.P50), fmt.Sprintf("%.2f", m.P99),
				fmt.Sprintf("%.2f", m.LastP50), fmt.Sprintf("%.2f", m.LastP99)}, cost...))
	}
	return a.Show(v)
}

// loadGeneratedFlags writes count flags to the environment and returns the first key.
func loadGeneratedFlags(ctx context.Context, a *command.App, n *remote.Node, count int) (first string, err error) {
	content := generateFlags(count)
	return content.Flags[0].Key, loadContent(ctx, a, n, content)
}

// resourceUsage is the CPU time and memory of a server.
type resourceUsage struct {
	cpu    float64 // seconds
	memory float64 // resident bytes
	heap   float64 // bytes of heap objects and goroutine stacks
}

// readUsage reads the resource usage from the server's metrics.
func readUsage(ctx context.Context, c *processes.Server) (resourceUsage, error) {
	response, err := c.Node.Get(ctx, "/metrics")
	if err != nil {
		return resourceUsage{}, err
	}
	defer func() { _ = response.Body.Close() }() // read-only body
	var u resourceUsage
	var stacks float64
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		for name, into := range map[string]*float64{"process_cpu_seconds_total ": &u.cpu, "process_resident_memory_bytes ": &u.memory,
			"go_memstats_heap_alloc_bytes ": &u.heap, "go_memstats_stack_inuse_bytes ": &stacks} {
			if text, ok := strings.CutPrefix(lines.Text(), name); ok {
				if _, err := fmt.Sscan(text, into); err != nil {
					return resourceUsage{}, fmt.Errorf("reading %s: %w", name, err)
				}
			}
		}
	}
	u.heap += stacks
	return u, lines.Err()
}

// measure toggles the flag rounds times and waits for all subscribers each time.
func (p *subscriberPool) measure(ctx context.Context, server *processes.Server, rounds int) (fanoutResult, error) {
	before, err := readUsage(ctx, server)
	if err != nil {
		return fanoutResult{}, err
	}
	var times, last []time.Duration
	for range rounds {
		_, arrived, err := p.toggleFlag(ctx, server)
		if err != nil {
			return fanoutResult{}, err
		}
		times, last = append(times, arrived...), append(last, slices.Max(arrived))
	}
	after, err := readUsage(ctx, server)
	if err != nil {
		return fanoutResult{}, err
	}
	overall, slowest := timing.QuantilesOf(times), timing.QuantilesOf(last)
	return fanoutResult{Subscribers: p.size(), P50: overall.P50, P99: overall.P99, LastP50: slowest.P50, LastP99: slowest.P99,
		CPU: (after.cpu - before.cpu) * 1e6 / float64(rounds*p.size())}, nil
}
