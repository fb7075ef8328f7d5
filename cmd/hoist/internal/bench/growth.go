package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

// growthBench measures the time and memory that large installations need.
type growthBench struct {
	*command.App
	flags, members, environments, subscribers int

	dir     string // directory for generated flag files
	row     string // name of the row being measured
	figures []figure
}

// figure is one row of the report.
type figure struct {
	Row         string  `json:"row"`
	Description string  `json:"what"`
	Value       float64 `json:"value"`
	Unit        string  `json:"unit"`
}

// growthScenarios lists the measurements. Each starts its own servers, so any subset can run.
var growthScenarios = []struct {
	name    string
	measure func(*growthBench, context.Context) error
}{
	{"apply", (*growthBench).measureApply},
	{"start", (*growthBench).measureStartup},
	{"segment", (*growthBench).measureSegment},
	{"evaluation", (*growthBench).measureEvaluations},
	{"memory", (*growthBench).measureMemoryLimit},
	{"environments", (*growthBench).measureEnvironments},
	{"subscribers", (*growthBench).measureSubscribers},
	{"kill", (*growthBench).measureKills},
	{rootOnlyScenario, (*growthBench).measureQuota},
}

// rootOnlyScenario is the measurement that needs root, and therefore runs only on request.
const rootOnlyScenario = "quota"

func benchGrowthCommand(a *command.App) *cobra.Command {
	g := &growthBench{App: a}
	var known, rows []string
	for _, row := range growthScenarios {
		known = append(known, row.name)
	}
	c := &cobra.Command{
		Use:   "growth",
		Short: "Measure time and memory with many flags, keys, environments and subscribers",
		Long: `Start single disk-backed servers and measure the time and resident memory that large installations need. Flags have two rules each and are
loaded from a YAML file with "hoist apply". A run takes minutes, and "ulimit -n" must exceed --subscribers.

The row "kill" starts three servers, and kills a flag every 20 ms during large writes. It reports the longest time until a subscriber of
a follower had a kill. The row "quota" counts elections during an apply at 0.2 cores per server. It creates cgroups, so it needs root on Linux.

The last figure of "subscribers" is simulated: a million subscribers behind a tree of edges, each on its own machine with 1 ms between
machines. The simulated servers and edges use the latencies measured in this run.`,
		Example: "  hoist bench growth\n  hoist bench growth --rows apply,start --flags 20000",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(rows) == 0 || slices.ContainsFunc(rows, func(row string) bool { return !slices.Contains(known, row) }) {
				return failure.Usage(cmd, "invalid --rows: expected one or more of %s", strings.Join(known, ","))
			}
			if min(g.flags, g.members, g.environments, g.subscribers) < 10 {
				return failure.Usage(cmd, "--flags, --members, --environments and --subscribers must be at least 10")
			}
			return g.run(cmd.Context(), rows)
		},
	}
	f := c.Flags()
	f.StringSliceVar(&rows, "rows", slices.DeleteFunc(slices.Clone(known), func(row string) bool { return row == rootOnlyScenario }),
		"measurements to run, separated by commas; quota runs only if it is listed")
	f.IntVar(&g.flags, "flags", 100_000, "flags in the large environment; the small one has a tenth as many")
	f.IntVar(&g.members, "members", 1_000_000, "keys in the segment")
	f.IntVar(&g.environments, "environments", 2000, "number of environments to create; half as many tenants are created")
	f.IntVar(&g.subscribers, "subscribers", 10_000, "subscribers per server or edge")
	return a.Printing(c, "table", "json", "yaml")
}

func (g *growthBench) run(ctx context.Context, rows []string) (err error) {
	g.dir, err = os.MkdirTemp("", "hoist-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(g.dir)) }()
	for _, row := range growthScenarios {
		g.row = row.name
		if !slices.Contains(rows, row.name) {
			continue
		}
		g.Notef("%s …", row.name)
		if err := row.measure(g, ctx); err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
	}
	if g.Output != "table" {
		return g.ShowJSON(map[string]any{"results": g.figures})
	}
	v := output.View{Header: []string{"WHAT", "MEASURED"}}
	for _, f := range g.figures {
		number := formatThousands(int(f.Value + 0.5))
		if f.Value < 10 {
			number = fmt.Sprintf("%.2g", f.Value)
		}
		v.Rows = append(v.Rows, []string{f.Description, number + " " + f.Unit})
	}
	return g.Show(v)
}

// record adds a row to the report.
func (g *growthBench) record(value float64, unit, description string, args ...any) {
	g.figures = append(g.figures, figure{Row: g.row, Description: fmt.Sprintf(description, args...), Value: value, Unit: unit})
}

// formatThousands formats 10000 as 10,000.
func formatThousands(n int) string { return humanize.Comma(int64(n)) }

// withServer starts a server, creates the benchKey flags in its default environment, and runs work.
func withServer(ctx context.Context, work func(*processes.Server) error) (err error) {
	servers, stop, err := processes.Start(1, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if _, err := writeTarget(ctx, servers); err != nil {
		return err
	}
	return work(servers[0])
}

// hoistCommand prepares a child process of this executable. failed adds the child's standard error to an error.
func hoistCommand(ctx context.Context, args ...string) (run *exec.Cmd, failed func(error) error) {
	self, err := os.Executable()
	var stderr bytes.Buffer
	run = exec.CommandContext(ctx, self, args...)
	run.Env, run.Stderr, run.Err = launcher.Environment(), &stderr, err
	return run, func(err error) error {
		return fmt.Errorf("hoist %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
}

// withChild starts "hoist dev" or "hoist edge" on loopback, waits until it prints its address, and runs work.
func withChild(ctx context.Context, work func(addr string) error, args ...string) error {
	run, failed := hoistCommand(ctx, append(args, "--http", "127.0.0.1:0", "--insecure-no-auth", "--stop-with-stdin")...)
	in, inErr := run.StdinPipe()
	out, outErr := run.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	if err := run.Start(); err != nil {
		return err
	}
	url, err := bufio.NewReader(out).ReadString('\n')
	if err == nil {
		err = work(strings.TrimPrefix(strings.TrimSpace(url), "http://"))
	}
	if err = errors.Join(err, in.Close(), run.Wait()); err != nil {
		return failed(err)
	}
	return nil
}
