package rolloutcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func rolloutReplayCommand(a *command.App) *cobra.Command {
	var policy string
	var c *cobra.Command
	c = &cobra.Command{
		Use:   "replay ID",
		Short: "Recompute a rollout's decisions from its records, optionally with another plan",
		Long: `Recompute every decision of a rollout from its records: the verdict of each measurement and of each metric, and each automatic transition.
The command fails if a result differs from the recorded one, or if a record was altered. With --policy FILE it also shows what another plan with
the same steps would have done with the same measurements.`,
		Example: "  hoist rollout replay checkout-42\n  hoist rollout replay checkout-42 --policy stricter.yaml",
		Args:    command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			if policy == "" {
				return replayRollout(ctx, a, n, args[0], nil)
			}
			otherPlan, err := readPolicyFile(c, policy)
			if err != nil {
				return err
			}
			return replayRollout(ctx, a, n, args[0], otherPlan)
		}),
	}
	c.Flags().StringVar(&policy, "policy", "", "another plan with the same steps, to see what it would have done")
	return a.Printing(a.Scoped(c), "table")
}

func readPolicyFile(cmd *cobra.Command, path string) (*model.Plan, error) {
	text, _, err := readPlan(cmd, path)
	if err != nil {
		return nil, err
	}
	return rollout.ParsePlan([]byte(text))
}

// recomputeRollout reads a rollout, and recomputes every transition from its records. The server sends the records exactly as they were
// hashed, and all decisions are made locally. otherPlan may be nil.
func recomputeRollout(ctx context.Context, n *remote.Node, id string, otherPlan *model.Plan) (*hoistv1.Rollout, []rollout.Replayed, error) {
	response, err := n.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: n.Environment, Id: id, Records: true})
	if err != nil {
		return nil, nil, err
	}
	r := response.GetRollout()
	plan, err := decodeRolloutPlan(r)
	if err != nil {
		return nil, nil, err
	}
	if otherPlan != nil && len(otherPlan.ExpandedSteps()) != len(plan.ExpandedSteps()) {
		return nil, nil, failure.New("a plan with the steps of "+id, "--policy: the plan has %d steps, but the rollout has %d",
			len(otherPlan.ExpandedSteps()), len(plan.ExpandedSteps()))
	}
	var events []*model.Event
	for _, record := range r.GetRecords() {
		e, err := model.DecodeEvent(record)
		if err != nil {
			return nil, nil, fmt.Errorf("decoding a record of rollout %s: %w", id, err)
		}
		events = append(events, e)
	}
	return r, rollout.Replay(plan, otherPlan, events), nil
}

// replayRollout prints the recomputation of every transition, and checks the hash chain of their records.
func replayRollout(ctx context.Context, a *command.App, n *remote.Node, id string, otherPlan *model.Plan) error {
	r, events, err := recomputeRollout(ctx, n, id, otherPlan)
	if err != nil {
		return err
	}
	mismatches, verdicts, transitions, last := 0, 0, 0, uint64(0)
	for _, x := range events {
		showReplayedEvent(a, &x)
		mismatches, verdicts = mismatches+len(x.Discrepancies), verdicts+x.Judged
		if x.Again != nil && x.Event.Revision != last { // completion is one transition with two events
			transitions++
		}
		last = x.Event.Revision
	}
	chain := "the hash chain is intact"
	switch first := len(events) > 0 && events[0].Event.Seq == 1; {
	case !first:
		chain = "the oldest records have expired, so the hash chain cannot be verified from its start"
	case model.ChainEvents(r.GetRecords()) != r.GetRecordHead():
		mismatches++
		chain = "the hash chain is broken: a record was altered"
	}
	a.Print(
		"\n%s and %s recomputed; %s\n",
		english.Plural(verdicts, "verdict", ""),
		english.Plural(transitions, "automatic transition", ""),
		chain,
	)
	if mismatches > 0 {
		return failure.New(
			"hoist rollout explain "+id+a.ScopedOptions(),
			"the decisions that were made do not match %s",
			english.Plural(mismatches, "record", ""),
		)
	}
	return nil
}

// showReplayedEvent prints one event, and what another plan would have done where that differs.
func showReplayedEvent(a *command.App, x *rollout.Replayed) {
	e := x.Event
	a.Print("%s  %-11s step %d at %s", output.LocalTime(time.UnixMilli(e.At)), e.Kind, e.Step, e.Weight)
	switch {
	case x.Again != nil && len(x.Discrepancies) == 0:
		a.Print("  recomputed: %s by rule %s", x.Again.Action.Text(), x.Again.Rule)
	case e.Rule == "":
		a.Print("  %s", output.ByActor(&hoistv1.Actor{Kind: string(e.Actor.Kind), Id: e.Actor.ID}))
	}
	fmt.Fprintln(a.Stdout)
	printMismatches(a, x)
	if x.Other == nil || x.Again != nil && x.Other.Action == x.Again.Action && x.Other.Pause == x.Again.Pause ||
		x.Again == nil && x.Other.Action == "" {
		return
	}
	action := x.Other.Action.Text()
	if action == "" {
		action = "nothing"
	}
	a.Print("    with the other plan: %s by rule %s: %s\n", action, x.Other.Rule, x.Other.Why)
	if len(x.Notes) > 0 {
		a.Print("      (%s)\n", strings.Join(x.Notes, "; "))
	}
}

func printMismatches(a *command.App, x *rollout.Replayed) {
	for _, mismatch := range x.Discrepancies {
		a.Print("    mismatch: %s\n", mismatch)
	}
}

// decodeRolloutPlan returns the plan that a rollout was started with.
func decodeRolloutPlan(r *hoistv1.Rollout) (*model.Plan, error) {
	data, err := r.GetPlan().MarshalJSON()
	if err != nil {
		return nil, fmt.Errorf("encoding the plan of the rollout: %w", err)
	}
	plan, err := rollout.ParsePlan(data)
	if err != nil {
		return nil, fmt.Errorf("parsing the plan of the rollout: %w", err)
	}
	return plan, nil
}
