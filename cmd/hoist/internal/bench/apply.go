package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func benchApplyCommand(a *command.App) *cobra.Command {
	var rounds, flags int
	var src flagfiles.Source
	c := &cobra.Command{
		Use:   "apply",
		Short: "Benchmark applying thousands of flags to a 3-server cluster during evaluations",
		Long: `Start three server processes on loopback and evaluate a flag every two milliseconds on each. Every round applies many flags to a new
environment in one step and then diffs them. The report shows medians over the rounds: the duration of apply and diff, and the evaluation
latency while idle and during the apply.`,
		Example: "  hoist bench apply\n  hoist bench apply -f examples/cloudbees --format cloudbees",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rounds < 1 || flags < 1 {
				return failure.Usage(cmd, "--rounds and --flags must be at least 1")
			}
			content := generateFlags(flags)
			if src.Path != "" {
				l, err := flagfiles.Load(a, &src)
				if err != nil {
					return err
				}
				content = l.Content
			}
			return benchApply(cmd.Context(), a, rounds, content)
		},
	}
	src.AddFlags(c)
	c.Flags().IntVar(&rounds, "rounds", 5, "number of rounds; medians are reported")
	c.Flags().IntVar(&flags, "flags", 2002, "number of flags to generate if --file is not set")
	return a.Printing(c, "table", "json", "yaml")
}

// generateFlags returns count flags with two rules each. Their keys have 40 different prefixes.
func generateFlags(count int) fsm.Content {
	yes, no := evaluator.Bool(true), evaluator.Bool(false)
	in := func(attribute string, values ...string) []evaluator.Clause {
		c := evaluator.Clause{Attribute: attribute, Operator: evaluator.OpIn}
		for _, v := range values {
			c.Values = append(c.Values, evaluator.String(v))
		}
		return []evaluator.Clause{c}
	}
	var content fsm.Content
	for i := range count {
		content.Flags = append(content.Flags, &evaluator.Flag{
			Key:      fmt.Sprintf("service-%d.feature-%04d", i%40, i),
			Type:     evaluator.TypeBoolean,
			Enabled:  true,
			Variants: []evaluator.Variant{{Key: "on", Value: &yes}, {Key: "off", Value: &no}},

			Off:     "off",
			Default: &evaluator.Serve{Variant: "off"},
			Rules: []evaluator.Rule{
				{ID: "plan", If: in("plan", "pro", "team", "enterprise"), Then: evaluator.Serve{Variant: "on"}},
				{ID: "country", If: in("country", "DE", "FR", "ES", "IT"), Then: evaluator.Serve{Variant: "on"}}},
		})
	}
	return content
}

// applyResult holds the results of one round. Times are in milliseconds.
type applyResult struct {
	Apply       float64 `json:"applyMs"`
	Diff        float64 `json:"diffMs"`
	IdleP99     float64 `json:"quietP99Ms"`
	LoadedP99   float64 `json:"duringP99Ms"`
	LoadedMax   float64 `json:"duringSlowestMs"`
	Evaluations int     `json:"evaluationsDuring"`
}

func benchApply(ctx context.Context, a *command.App, rounds int, content fsm.Content) (err error) {
	a.Notef("starting 3 servers …")
	children, stop, err := processes.Start(processes.ClusterSize, storage.Bolt)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	target, err := writeTarget(ctx, children)
	if err != nil {
		return err
	}
	a.Timeout = 30 * time.Second
	b := &applyBench{App: a, children: children, leader: target.addr, manifest: flagfiles.Manifest(content)}
	var all []applyResult
	for i := range rounds {
		a.Notef("round %d of %d …", i+1, rounds)
		r, err := b.round(ctx, fmt.Sprintf("round-%d", i))
		if err != nil {
			return err
		}
		all = append(all, r)
	}
	return b.show(all)
}

// applyBench measures manifest applies. promoteBench embeds it.
type applyBench struct {
	*command.App
	children []*processes.Server
	leader   string // API address
	manifest *hoistv1.Manifest
}

// round applies the manifest to a new environment, so that every round writes all flags. It measures evaluation latency before the apply,
// as a baseline, and during it. A final diff verifies that everything was written.
func (b *applyBench) round(ctx context.Context, environment string) (applyResult, error) {
	n, err := remote.Dial(remote.Target{Addr: b.leader, Tenant: remote.DefaultTenant, Environment: environment})
	if err != nil {
		return applyResult{}, err
	}
	if _, err := n.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: environment}); err != nil {
		return applyResult{}, err
	}
	idle, err := b.evaluateDuring(ctx, func() error { time.Sleep(2 * time.Second); return nil })
	if err != nil {
		return applyResult{}, err
	}
	var apply, diff time.Duration
	during, err := b.evaluateDuring(ctx, func() error {
		start := time.Now()
		_, err := n.Manifest.Apply(ctx, &hoistv1.ApplyRequest{
			Environment: environment,
			Manifest:    b.manifest,
			Write:       &hoistv1.WriteOptions{},
		})
		apply = time.Since(start)
		return err
	})
	if err != nil {
		return applyResult{}, err
	}
	start := time.Now()
	response, err := n.Manifest.Diff(ctx, &hoistv1.DiffRequest{Environment: environment, Manifest: b.manifest, Prune: true})
	diff = time.Since(start)
	if err == nil && len(response.GetChanges()) > 0 {
		err = fmt.Errorf("%d differences remain after the apply", len(response.GetChanges()))
	}
	return applyResult{
		Apply:       timing.Milliseconds(apply),
		Diff:        timing.Milliseconds(diff),
		IdleP99:     timing.QuantilesOf(idle).P99,
		LoadedP99:   timing.QuantilesOf(during).P99,
		LoadedMax:   timing.Milliseconds(slices.Max(during)),
		Evaluations: len(during),
	}, err
}

// evaluateDuring evaluates a flag on every server every two milliseconds while work runs, and returns the latencies.
func (b *applyBench) evaluateDuring(ctx context.Context, work func() error) ([]time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request := rawPost("/ofrep/v1/evaluate/flags/"+benchKey(0), "application/json", []byte(`{"context":{"targetingKey":"user-1"}}`))
	times, errs := make([][]time.Duration, len(b.children)), make([]error, len(b.children))
	var all sync.WaitGroup
	for i, c := range b.children {
		all.Go(func() { times[i], errs[i] = target{addr: c.HTTP}.sendPaced(ctx, request) })
	}
	err := work()
	cancel()
	all.Wait()
	if err := errors.Join(append(errs, err)...); err != nil {
		return nil, err
	}
	return slices.Concat(times...), nil
}

// sendPaced sends request every two milliseconds until ctx ends. A slow response delays the next request, so a stall is counted once.
func (t target) sendPaced(ctx context.Context, request []byte) ([]time.Duration, error) {
	connection, err := t.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = connection.Close() }() // all responses have been read
	reader := bufio.NewReaderSize(connection, 8<<10)
	ticker := time.NewTicker(2 * time.Millisecond)
	defer ticker.Stop()
	var times []time.Duration
	for {
		start := time.Now()
		if _, err := connection.Write(request); err != nil {
			return nil, err
		}
		if _, err := t.readResponse(reader, io.Discard); err != nil {
			return nil, err
		}
		times = append(times, time.Since(start))
		select {
		case <-ctx.Done():
			return times, nil
		case <-ticker.C:
		}
	}
}

func (b *applyBench) show(all []applyResult) error {
	medianOf := func(of func(applyResult) float64) float64 { return median(all, of) }
	total := applyResult{
		Apply:   medianOf(func(r applyResult) float64 { return r.Apply }),
		Diff:    medianOf(func(r applyResult) float64 { return r.Diff }),
		IdleP99: medianOf(func(r applyResult) float64 { return r.IdleP99 }),
		LoadedP99: medianOf(func(r applyResult) float64 {
			return r.LoadedP99
		}),
		LoadedMax: medianOf(func(r applyResult) float64 { return r.LoadedMax }),
		Evaluations: int(medianOf(func(r applyResult) float64 {
			return float64(r.Evaluations)
		})),
	}
	if b.Output != "table" {
		return b.ShowJSON(map[string]any{"flags": len(b.manifest.GetFlags()), "median": total, "rounds": all})
	}
	v := output.View{Header: []string{"FLAGS", "APPLY MS", "DIFF MS", "EVALUATION P99 MS QUIET", "DURING", "SLOWEST"}}
	ms := func(f float64) string { return fmt.Sprintf("%.2f", f) }
	v.Rows = append(v.Rows, []string{
		fmt.Sprint(len(b.manifest.GetFlags())), ms(total.Apply), ms(total.Diff),
		ms(total.IdleP99), ms(total.LoadedP99), ms(total.LoadedMax),
	})
	return b.App.Show(v)
}
