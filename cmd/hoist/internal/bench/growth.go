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
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
)

// growth measures what large installations cost.
type growth struct {
	*command.App
	flags, members, environments, subscribers int

	dir     string // for files of flags
	row     string // the one that is being measured
	figures []figure
}

// figure is one line of the report.
type figure struct {
	Row   string  `json:"row"`
	What  string  `json:"what"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
}

// growthRows can each be measured alone, on servers of their own.
var growthRows = []struct {
	name    string
	measure func(*growth, context.Context) error
}{
	{"apply", (*growth).applies},
	{"start", (*growth).starts},
	{"segment", (*growth).segment},
	{"evaluation", (*growth).evaluations},
	{"memory", (*growth).ceiling},
	{"environments", (*growth).places},
	{"subscribers", (*growth).tree},
}

func benchGrowthCommand(a *command.App) *cobra.Command {
	g := &growth{App: a}
	var known, rows []string
	for _, row := range growthRows {
		known = append(known, row.name)
	}
	c := &cobra.Command{
		Use: "growth", Short: "Measure time and memory with many flags, keys, environments and subscribers",
		Long: `Start single servers with their data on disk, and measure what large installations cost. Flags have two rules each and come from a
YAML file, by "hoist apply". Memory is what is resident. It takes minutes, and "ulimit -n" has to be above --subscribers.

The last figure is simulated: a million subscribers behind a tree of edges, each on a machine of its own and 1 ms from the next. Every
server and edge of the tree takes the times that a real one took here.`,
		Example: "  hoist bench growth\n  hoist bench growth --rows apply,start --flags 20000", Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(rows) == 0 || slices.ContainsFunc(rows, func(row string) bool { return !slices.Contains(known, row) }) {
				return failure.Usage(cmd, "--rows takes some of %s", strings.Join(known, ","))
			}
			if min(g.flags, g.members, g.environments, g.subscribers) < 10 {
				return failure.Usage(cmd, "--flags, --members, --environments and --subscribers must be at least 10")
			}
			return g.run(cmd.Context(), rows)
		},
	}
	f := c.Flags()
	f.StringSliceVar(&rows, "rows", known, "what to measure, separated by commas")
	f.IntVar(&g.flags, "flags", 100_000, "flags of the large environment; the small one has a tenth")
	f.IntVar(&g.members, "members", 1_000_000, "keys in the segment")
	f.IntVar(&g.environments, "environments", 2000, "how many environments to make, and half as many tenants")
	f.IntVar(&g.subscribers, "subscribers", 10_000, "how many follow one server or edge")
	return a.Printing(c, "table", "json", "yaml")
}

func (g *growth) run(ctx context.Context, rows []string) (err error) {
	if g.dir, err = os.MkdirTemp("", "hoist-bench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(g.dir)) }()
	for _, row := range growthRows {
		if g.row = row.name; !slices.Contains(rows, row.name) {
			continue
		}
		g.Talk("%s …", row.name)
		if err := row.measure(g, ctx); err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
	}
	if g.Output != "table" {
		return g.ShowJSON(map[string]any{"results": g.figures})
	}
	v := output.View{Header: []string{"WHAT", "MEASURED"}}
	for _, f := range g.figures {
		number := grouped(int(f.Value + 0.5))
		if f.Value < 10 {
			number = fmt.Sprintf("%.2g", f.Value)
		}
		v.Rows = append(v.Rows, []string{f.What, number + " " + f.Unit})
	}
	return g.Show(v)
}

// note adds a line to the report.
func (g *growth) note(value float64, unit, what string, args ...any) {
	g.figures = append(g.figures, figure{Row: g.row, What: fmt.Sprintf(what, args...), Value: value, Unit: unit})
}

// grouped writes 10000 as 10,000.
func grouped(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}

// onServer runs work beside a new server, which has the flags of benchKey in the default environment.
func onServer(ctx context.Context, work func(*processes.Server) error) (err error) {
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

// another prepares a run of this program. failed adds to an error what that run has said.
func another(ctx context.Context, args ...string) (run *exec.Cmd, failed func(error) error) {
	self, err := os.Executable()
	var said bytes.Buffer
	run = exec.CommandContext(ctx, self, args...)
	run.Env, run.Stderr, run.Err = processes.Environment(), &said, err
	return run, func(err error) error {
		return fmt.Errorf("hoist %s: %w: %s", args[0], err, bytes.TrimSpace(said.Bytes()))
	}
}

// beside runs work while "hoist dev" or "hoist edge" serves on loopback. Both print their address when they do.
func beside(ctx context.Context, work func(addr string) error, args ...string) error {
	run, failed := another(ctx, append(args, "--http", "127.0.0.1:0", "--insecure-no-auth", "--stop-with-stdin")...)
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
