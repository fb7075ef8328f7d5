package rolloutcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func rolloutExplainCommand(a *command.App) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "explain ID",
		Short: "Explain every decision of a rollout, and check it against the records",
		Long: `Show each decision of a rollout with the measurements behind it. -o wide adds queries, counters and the IDs of the decision rules.
Each verdict is recomputed from the recorded data and the plan, and the command fails if it differs from the recorded verdict.

A rollout keeps its last 200 transitions, each with three measurements per metric. --all shows every measurement and its provider's response
from the server's archive, and also works for old rollouts.`,
		Example: "  hoist rollout explain checkout-42\n  hoist rollout explain checkout-42 --all",
		Args:    command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			if all {
				return explainRolloutLog(ctx, a, n, args[0])
			}
			return explainRollout(ctx, a, n, args[0])
		}),
	}
	c.Flags().BoolVar(&all, "all", false, "include every measurement and its response, from the server's archive")
	return a.Printing(a.Scoped(c), "table", "wide")
}

// explainRollout prints every transition that the state retains, with its evidence and the result of its recomputation.
func explainRollout(ctx context.Context, a *command.App, n *remote.Node, id string) error {
	r, events, err := recomputeRollout(ctx, n, id, nil)
	if err != nil {
		return err
	}
	mismatches, bySeq := 0, map[uint64]rollout.Replayed{}
	for _, x := range events {
		mismatches, bySeq[x.Event.Seq] = mismatches+len(x.Discrepancies), x
	}
	if a.Output == "wide" {
		printTransitions(a, r, bySeq)
	} else {
		a.ShowPage(func(p *output.Page) { addDecisions(p, r, bySeq) })
	}
	if mismatches > 0 {
		return failure.New(
			"hoist rollout get "+r.GetId()+a.ScopedOptions(),
			"the recomputation differs for %s",
			output.Count(mismatches, "recorded verdict"),
		)
	}
	return nil
}

// addDecisions adds a sentence for each decision of a rollout, with the measurements behind it.
func addDecisions(p *output.Page, r *hoistv1.Rollout, replayed map[uint64]rollout.Replayed) {
	addRolloutTitle(p, r)
	for _, e := range r.GetEvents() {
		at := output.Time(e.GetAt()) + "  "
		text, indent := e.GetSummary(), output.Plain.Of(strings.Repeat(" ", len(at)))
		if e.GetOverride() {
			text = strings.TrimSpace(text + " This was a manual override.")
		}
		p.Item(output.Faint.Of(at), output.Plain.Of(text))
		for _, g := range e.GetGates() {
			p.Item(indent, output.Faint.Of(strings.TrimSuffix("Gate "+g.GetName()+" was "+g.GetState()+": "+g.GetWhy(), ": ")))
		}
		// Measurements matter if they caused the decision or were overridden. A completion has those of the step before it.
		showsEvidence := text != "" && (e.GetRule() != "" || e.GetOverride()) && e.GetKind() != model.EventCompleted
		for _, x := range e.GetEvidence() {
			// The sentence has the figures of a requests metric, whose value is only one of its rates.
			if !showsEvidence || !wasMeasured(x.GetMetric()) || x.GetMetric().GetProvider() == "requests" {
				continue
			}
			m := readMetric(x.GetMetric())
			reading := strings.TrimSuffix(m.name+": "+m.value+", "+m.limit, ", ")
			p.Item(m.symbol.Style.Of(indent.Text+m.symbol.Text+" "), output.Plain.Of(reading))
			if !strings.HasSuffix(text, m.detail+".") {
				p.Item(output.Plain.Of(indent.Text+"  "), output.Faint.Of(m.detail))
			}
		}
		for _, mismatch := range replayed[e.GetSeq()].Discrepancies {
			p.Item(indent, output.Bad.Of("Mismatch: "+mismatch))
		}
	}
	addTables(p, currentMetrics(r))
	p.Text(output.Plain.Of(r.GetOutcome()))
}

// printTransitions prints the rule, queries and counters of each transition.
func printTransitions(a *command.App, r *hoistv1.Rollout, replayed map[uint64]rollout.Replayed) {
	a.Print("rollout %s of flag %s, which controls %s: %s → %s, %s\n", r.GetId(), r.GetFlag(),
		r.GetSeat(), r.GetStable(), candidateText(r), phaseText(r))
	for _, e := range r.GetEvents() {
		a.Print("\n%s  %s", eventLine(e), output.ByActor(e.GetActor()))
		if e.GetRule() != "" {
			a.Print(" (rule %s)", e.GetRule())
		}
		if e.GetOverride() {
			fmt.Fprint(a.Stdout, ", a manual override")
		}
		fmt.Fprintln(a.Stdout)
		for _, line := range gateLines("  gate ", e.GetGates()) {
			a.Print("%s\n", line)
		}
		for _, x := range e.GetEvidence() {
			printEvidence(a, x.GetMetric())
		}
		x := replayed[e.GetSeq()]
		if x.Again != nil {
			a.Print("    recomputed: %s\n", x.Again.Why)
		}
		printMismatches(a, &x)
	}
}

// printEvidence prints a metric's state at a transition.
func printEvidence(a *command.App, m *hoistv1.RolloutMetric) {
	if !wasMeasured(m) {
		return
	}
	printMetric(a, "    ", m)
	if m.GetQuery() != "" {
		a.Print("      query: %s\n", m.GetQuery())
	}
	if m.GetFailureCondition() != "" {
		a.Print("      fails if: %s\n", m.GetFailureCondition())
	}
	if m.GetSuccessCondition() != "" {
		a.Print("      succeeds if: %s\n", m.GetSuccessCondition())
	}
}

func wasMeasured(m *hoistv1.RolloutMetric) bool { return m.GetCount()+m.GetErrors()+m.GetNoData() > 0 }
