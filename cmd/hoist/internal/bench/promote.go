package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func benchPromoteCommand(a *command.App) *cobra.Command {
	var rounds, flags int
	c := &cobra.Command{
		Use:   "promote",
		Short: "Benchmark promoting thousands of flags on a 3-server cluster during evaluations",
		Long: `Start three server processes on loopback with two large environments, and evaluate a flag of a third environment every two milliseconds on
each server. Every round changes all flags of the first environment and promotes them to the second in one step (FULL). The report shows
medians over the rounds: the duration of validation and execution, and the evaluation latency while idle and during execution. Because one
execution is short, it also shows the p99 over all rounds. A round fails unless all flags are promoted at one revision.`,
		Example: "  hoist bench promote\n  hoist bench promote --rounds 20 --flags 2000",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rounds < 1 || flags < 1 {
				return failure.Usage(cmd, "--rounds and --flags must be at least 1")
			}
			return benchPromote(cmd.Context(), a, rounds, flags)
		},
	}
	c.Flags().IntVar(&rounds, "rounds", 5, "number of rounds; medians are reported")
	c.Flags().IntVar(&flags, "flags", 10_000, "number of flags in each of the two environments")
	return a.Printing(c, "table", "json", "yaml")
}

// promoteResult holds the results of one round. Times are in milliseconds.
type promoteResult struct {
	Validate    float64 `json:"validateMs"`
	Execute     float64 `json:"executeMs"`
	IdleP99     float64 `json:"quietP99Ms"`
	LoadedP99   float64 `json:"duringP99Ms"`
	LoadedMax   float64 `json:"duringSlowestMs"`
	Evaluations int     `json:"evaluationsDuring"`
}

// The source and target environments. The evaluated flag is in a third environment.
const (
	promoteFrom = "bench-from"
	promoteTo   = "bench-to"
)

// promoteBench measures promotions while applyBench runs evaluations.
type promoteBench struct {
	applyBench
	node                           *remote.Node    // the leader
	flags                          int             // number of flags per environment
	idleLatencies, loadedLatencies []time.Duration // evaluation latencies of all rounds
}

// benchPromote sends all writes to the leader, so that the results do not include forwarding.
func benchPromote(ctx context.Context, a *command.App, rounds, flags int) (err error) {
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
	b := &promoteBench{applyBench: applyBench{App: a, children: children, leader: target.addr}, flags: flags}
	b.node, err = remote.Dial(remote.Target{Addr: target.addr, Tenant: remote.DefaultTenant, Environment: promoteFrom})
	if err != nil {
		return err
	}
	a.Notef("filling two environments with %d flags …", flags)
	if err := b.fill(ctx); err != nil {
		return err
	}
	var all []promoteResult
	for i := range rounds {
		a.Notef("round %d of %d …", i+1, rounds)
		r, err := b.round(ctx, i)
		if err != nil {
			return err
		}
		all = append(all, r)
	}
	return b.show(all)
}

// fill creates both environments with identical flags.
func (b *promoteBench) fill(ctx context.Context) error {
	for _, key := range []string{promoteFrom, promoteTo} {
		if _, err := b.node.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: key}); err != nil {
			return err
		}
		if err := b.apply(ctx, key, "off"); err != nil {
			return err
		}
	}
	_, err := b.node.Envs.SetPolicy(ctx, &hoistv1.SetPolicyRequest{
		Environment: promoteTo,
		Fields:      []string{"allowFrom", "requiredApprovals"},
		Policy:      &hoistv1.EnvironmentPolicy{AllowFrom: []string{promoteFrom}},
	})
	return err
}

// apply writes all flags of an environment, with variant as their default.
func (b *promoteBench) apply(ctx context.Context, environment, variant string) error {
	content := generateFlags(b.flags)
	for _, f := range content.Flags {
		f.Default = &evaluator.Serve{Variant: variant}
	}
	_, err := b.node.Manifest.Apply(ctx, &hoistv1.ApplyRequest{Environment: environment, Manifest: flagfiles.Manifest(content)})
	return err
}

// round changes all flags of the source, validates their promotion, and executes it while evaluations run.
func (b *promoteBench) round(ctx context.Context, i int) (r promoteResult, err error) {
	if err := b.apply(ctx, promoteFrom, []string{"on", "off"}[i%2]); err != nil {
		return r, err
	}
	created, err := b.node.Promotes.Create(ctx, &hoistv1.CreatePromotionRequest{
		SourceEnvironment: promoteFrom,
		TargetEnvironment: promoteTo,
		PromotionType:     "FULL",
	})
	if err != nil {
		return r, err
	}
	id, start := created.GetPromotion().GetId(), time.Now()
	if _, err := b.node.Promotes.Move(ctx, &hoistv1.MovePromotionRequest{Id: id, Move: "validate"}); err != nil {
		return r, err
	}
	r.Validate = timing.Milliseconds(time.Since(start))
	idle, err := b.evaluateDuring(ctx, func() error { time.Sleep(2 * time.Second); return nil })
	if err != nil {
		return r, err
	}
	var response *hoistv1.MovePromotionResponse
	during, err := b.evaluateDuring(ctx, func() (err error) {
		start := time.Now()
		response, err = b.node.Promotes.Move(ctx, &hoistv1.MovePromotionRequest{Id: id, Move: "execute"})
		r.Execute = timing.Milliseconds(time.Since(start))
		return err
	})
	if err != nil {
		return r, err
	}
	b.idleLatencies, b.loadedLatencies = append(b.idleLatencies, idle...), append(b.loadedLatencies, during...)
	r.IdleP99, r.LoadedP99, r.LoadedMax, r.Evaluations =
		timing.QuantilesOf(idle).P99, timing.QuantilesOf(during).P99, timing.Milliseconds(slices.Max(during)), len(during)
	return r, b.checkPromoted(ctx, response.GetReceipt())
}

// checkPromoted returns an error unless every flag was promoted at the revision of the receipt.
func (b *promoteBench) checkPromoted(ctx context.Context, receipt *hoistv1.Receipt) error {
	remaining, err := b.node.Promotes.Compare(ctx,
		&hoistv1.ComparePromotionRequest{SourceEnvironment: promoteFrom, TargetEnvironment: promoteTo})
	if err != nil {
		return err
	}
	if n := int(receipt.GetItems()); n != b.flags || len(remaining.GetItems()) > 0 ||
		remaining.GetTargetRevision() != receipt.GetRevision() {
		return fmt.Errorf("%d of %d flags were promoted at revision %d, %d remain, and the target was last changed at revision %d",
			n, b.flags,
			receipt.GetRevision(), len(remaining.GetItems()), remaining.GetTargetRevision())
	}
	return nil
}

func (b *promoteBench) show(all []promoteResult) error {
	total := promoteResult{
		Validate: median(all, func(r promoteResult) float64 { return r.Validate }),
		Execute:  median(all, func(r promoteResult) float64 { return r.Execute }),
		IdleP99:  median(all, func(r promoteResult) float64 { return r.IdleP99 }),
		LoadedP99: median(all,
			func(r promoteResult) float64 { return r.LoadedP99 }),
		LoadedMax: median(all, func(r promoteResult) float64 { return r.LoadedMax }),

		Evaluations: int(median(all, func(r promoteResult) float64 { return float64(r.Evaluations) })),
	}
	idle, during := timing.QuantilesOf(b.idleLatencies).P99, timing.QuantilesOf(b.loadedLatencies).P99
	if b.Output != "table" {
		return b.ShowJSON(map[string]any{"flags": b.flags, "median": total, "rounds": all, "quietP99Ms": idle, "duringP99Ms": during})
	}
	ms := func(f float64) string { return fmt.Sprintf("%.2f", f) }
	return b.App.Show(output.View{
		Header: []string{
			"FLAGS", "VALIDATE MS", "EXECUTE MS", "EVALUATION P99 MS QUIET",
			"DURING", "SLOWEST", "ALL ROUNDS QUIET", "DURING", "EVALUATIONS",
		},
		Rows: [][]string{
			{fmt.Sprint(b.flags), ms(total.Validate), ms(total.Execute), ms(total.IdleP99), ms(total.LoadedP99),
				ms(total.LoadedMax), ms(idle), ms(during), fmt.Sprint(len(b.loadedLatencies))},
		},
	})
}
