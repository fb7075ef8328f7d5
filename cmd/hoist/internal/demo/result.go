package demo

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// result is the outcome of a demo, and the output of -o json.
type result struct {
	Evaluations        int64            `json:"evaluations"`
	FailedEvaluations  int64            `json:"failedEvaluations"`
	BackwardReads      int64            `json:"backwardReads"`
	AcknowledgedWrites int              `json:"acknowledgedWrites"`
	LostWrites         int              `json:"lostWrites"`
	UnknownWrites      int              `json:"unknownWrites"`
	LeaderKills        int              `json:"leaderKills"`
	FailoverMs         timing.Quantiles `json:"failoverMs"`
	PropagationMs      timing.Quantiles `json:"propagationMs"`
	StateHashesEqual   bool             `json:"stateHashesEqual"`

	Healthy  canaryResult `json:"healthyCanary"`
	Poisoned canaryResult `json:"poisonedCanary"`

	Effect   string `json:"experimentWithEffect"`    // summary of the experiment whose variants differ
	NoEffect string `json:"experimentWithoutEffect"` // summary of the experiment whose variants do not

	hasExperimentResults bool // false if the run was too short to count a user

	canariesFinished bool   // the canaries were not interrupted
	firstError       string // error of the first failed evaluation
}

// verify runs after the load has stopped. It waits for all servers to catch up, compares their states, and checks that each has every
// acknowledged write.
func (d *demonstration) verify(ctx context.Context) (result, error) {
	res := result{
		Evaluations: d.traffic.done.Load(), FailedEvaluations: d.traffic.failed.Load(),
		BackwardReads:      d.traffic.backward.Load() + d.writes.backward.Load(),
		AcknowledgedWrites: int(d.writes.acknowledged.Load()) + d.flipper.acknowledged,
		UnknownWrites:      int(d.writes.unknown.Load()) + d.flipper.unknown,
		LeaderKills:        d.killer.kills,
		FailoverMs:         timing.QuantilesOf(d.killer.failovers),
		PropagationMs:      timing.QuantilesOf(d.subscribers.times),
		firstError:         d.traffic.first,
		Healthy:            d.healthy.result(), Poisoned: d.poisoned.result(), canariesFinished: d.canariesFinished,
		Effect: d.effect.summary, NoEffect: d.none.summary, hasExperimentResults: d.effect.hasUsers || d.none.hasUsers,
	}
	if err := processes.AwaitCurrent(ctx, d.children); err != nil {
		return res, err
	}
	equal, err := sameHash(ctx, d.children)
	if err != nil {
		return res, err
	}
	res.StateHashesEqual = equal
	if res.canariesFinished && res.canaryViolations() != "" {
		var errHealthy, errPoisoned error
		res.Healthy.disturbed, errHealthy = d.healthy.disturbedByVisitor(ctx, d.startedAt)
		res.Poisoned.disturbed, errPoisoned = d.poisoned.disturbedByVisitor(ctx, d.startedAt)
		if err := cmp.Or(errHealthy, errPoisoned); err != nil {
			return res, err
		}
	}
	lost, err := d.writes.lost(ctx)
	if err != nil {
		return res, err
	}
	flips, err := d.flipper.lost(ctx)
	res.LostWrites = lost + flips
	return res, err
}

// sameHash reports whether all servers have the same state hash at one revision. Internal log entries can advance a server between the
// requests, so it retries until the revisions match.
func sameHash(ctx context.Context, children []*processes.Server) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		revisions, hashes := map[uint64]bool{}, map[string]bool{}
		for _, c := range children {
			s, err := c.Status(ctx)
			if err != nil {
				return false, fmt.Errorf("getting the state hash of %s: %w", c.Name, err)
			}
			revisions[s.GetApplied()], hashes[s.GetDomainHash()] = true, true
		}
		if len(revisions) == 1 {
			return len(hashes) == 1, nil
		}
		if !timing.SleepUntil(ctx, time.Now().Add(20*time.Millisecond)) {
			return false, nil // the revisions never matched, which counts as a mismatch
		}
	}
}

// violations describes the failed checks, or returns "".
func (r *result) violations() string {
	var problems []string
	if r.Evaluations == 0 {
		problems = append(problems, "nothing was evaluated")
	}
	if r.FailedEvaluations > 0 {
		problems = append(problems,
			fmt.Sprintf("%s failed; first error: %s", english.Plural(int(r.FailedEvaluations), "evaluation", ""), r.firstError))
	}
	if r.LostWrites > 0 {
		problems = append(problems, fmt.Sprintf("lost %s", english.Plural(r.LostWrites, "acknowledged write", "")))
	}
	if r.BackwardReads > 0 {
		problems = append(problems, fmt.Sprintf("%s went backward", english.Plural(int(r.BackwardReads), "read", "")))
	}
	if breach := r.canaryViolations(); r.canariesFinished && breach != "" {
		problems = append(problems, breach)
	}
	if !r.StateHashesEqual {
		problems = append(problems, "the servers ended in different states")
	}
	return strings.Join(problems, "; ")
}

// showResult prints the result and returns an error if a check failed.
func showResult(a *command.App, r result) error {
	if a.Output == "json" {
		if err := a.ShowJSON(r); err != nil {
			return err
		}
	} else {
		a.Print("\nevaluations   %d, failed %d\nwrites        %d acknowledged, %d lost, %d unknown\n"+
			"backward      %d reads went back in time\nleader kills  %d\n",
			r.Evaluations, r.FailedEvaluations, r.AcknowledgedWrites, r.LostWrites, r.UnknownWrites, r.BackwardReads, r.LeaderKills)
		if r.LeaderKills > 0 {
			a.Print("failover      p50 %.0f ms, p99 %.0f ms\n", r.FailoverMs.P50, r.FailoverMs.P99)
		}
		a.Print("propagation   p50 %.1f ms, p99 %.1f ms\nsame state    %s\n",
			r.PropagationMs.P50, r.PropagationMs.P99, output.YesNo(r.StateHashesEqual))
	}
	if a.Output != "json" {
		a.Print("canaries      %s: %s; %s: %s\n              %.2f %% of users received the broken variant (its step: %g %%)\n",
			r.Healthy.Rollout, phaseOrNotStarted(r.Healthy.Phase), r.Poisoned.Rollout, phaseOrNotStarted(r.Poisoned.Phase),
			r.Poisoned.SharePct, r.Poisoned.StepPct)
		if r.Poisoned.WithdrawnMs > 0 {
			a.Print("              it was last served %.0f ms after its first failed request\n", r.Poisoned.WithdrawnMs)
		}
		if r.hasExperimentResults {
			a.Print("experiments   a real difference: %s\n              no difference: %s\n", r.Effect, r.NoEffect)
		}
	}
	if problems := r.violations(); problems != "" {
		return failure.New("check the servers' logs in the directory named above", "%s", problems)
	}
	if a.Output != "json" {
		a.Print("\nAll checks passed: no evaluation failed, and no acknowledged write was lost.\n")
	}
	return nil
}
