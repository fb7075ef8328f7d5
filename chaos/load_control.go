package chaos

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// Rollouts control the flags in targets, and schedules control those in scheduled.
var (
	targets   = []string{"r", "s", "t"}
	scheduled = []string{"x", "y"}
)

const planText = `
name: p%d
flag: %s
target: {variant: "%s"}
steps: [{setWeight: 10}, {hold: %ds}, {setWeight: 40}, {hold: %ds}, {setWeight: 100}, {hold: %ds}]
analysis:
  background:
    startingStep: 1
    metrics:
      - {name: errors, interval: 2s, failureCondition: "result[0] > 0.05", failureLimit: %d, consecutiveErrorLimit: 3, prometheus: {address: "http://p", query: "{{args.cohort}}"}}
`

// runRollouts starts rollouts and schedules, and intervenes like an operator: it pauses, aborts, kills, freezes and disables.
func (c *caller) runRollouts(ctx context.Context) {
	for _, key := range slices.Concat(targets, scheduled) {
		c.retryUntilOK(ctx, Input{Kind: Put, Environment: Rollouts, Key: key})
	}
	var started []string
	for ctx.Err() == nil {
		switch n := c.rng.IntN(20); {
		case n < 6:
			if id := c.start(ctx); id != "" {
				started = append(started, id)
			}
		case n < 11 && len(started) > 0:
			c.intervene(ctx, started[max(0, len(started)-3):])
		case n == 11:
			c.perform(ctx, Input{Kind: Freeze, Environment: Rollouts}, c.randomNode())
		case n < 15:
			// Unfreezing is three times as likely as freezing; otherwise few rollouts would advance.
			c.perform(ctx, Input{Kind: Unfreeze, Environment: Rollouts}, c.randomNode())
		case n == 15:
			c.perform(ctx, Input{Kind: Kill, Environment: Rollouts, Key: pick(c.rng, targets)}, c.randomNode())
		case n == 16:
			for _, key := range targets {
				c.perform(ctx, Input{Kind: Unkill, Environment: Rollouts, Key: key}, c.randomNode())
				c.perform(ctx, Input{Kind: Enable, Environment: Rollouts, Key: key}, c.randomNode())
			}
		case n == 17:
			c.perform(ctx, Input{Kind: Disable, Environment: Rollouts, Key: pick(c.rng, targets)}, c.randomNode())
		default:
			c.schedule(ctx)
		}
		pause(ctx, time.Duration(c.rng.IntN(6000))*time.Millisecond)
	}
}

// retryUntilOK repeats a write until it succeeds.
func (c *caller) retryUntilOK(ctx context.Context, in Input) {
	for ctx.Err() == nil {
		if op := c.perform(ctx, in, c.randomNode()); op.Outcome == OK {
			return
		}
		pause(ctx, 200*time.Millisecond)
	}
}

// start starts a rollout and returns its ID, or "" on failure. Holds are short, so that many rollouts fit into a run.
func (c *caller) start(ctx context.Context) string {
	name := c.sequence
	hold := func() int { return 2 + c.rng.IntN(6) }
	plan := fmt.Sprintf(planText, name, pick(c.rng, targets), pick(c.rng, []string{"on", "off"}), hold(), hold(), hold(), c.rng.IntN(3))
	in := Input{Kind: Start, Environment: Rollouts, Plan: plan}
	if c.rng.IntN(4) == 0 {
		in.Value = "supersede"
	}
	op := c.perform(ctx, in, c.randomNode())
	if op.Outcome != OK || !op.Result.Changed {
		return ""
	}
	return model.RolloutID(fmt.Sprint("p", name), op.Revision)
}

// intervene applies a random action to one of the rollouts. Half of the aborts come from two operators at once.
func (c *caller) intervene(ctx context.Context, ids []string) {
	in := Input{Kind: Move, Environment: Rollouts, Key: pick(c.rng, ids)}
	in.Value = string([]model.RolloutAction{
		model.RolloutActionAbort, model.RolloutActionAbort, model.RolloutActionPause, model.RolloutActionPause, model.RolloutActionResume,
		model.RolloutActionPromote, model.RolloutActionRetry, model.RolloutActionSkip,
	}[c.rng.IntN(8)])
	if in.Value == string(model.RolloutActionAbort) && c.rng.IntN(2) == 0 { // two operators at once
		again := c.load.caller(51 + c.rng.IntN(3))
		// Counting from 0 would repeat the request ids of an earlier caller with this number.
		again.sequence = c.sequence * 1000
		done := make(chan struct{})
		go func() {
			defer close(done)
			again.perform(ctx, in, c.load.World.Nodes()[0])
		}()
		defer func() { <-done }()
	}
	c.perform(ctx, in, c.randomNode())
}

// schedule raises a flag's percentage in two levels over the next seconds.
func (c *caller) schedule(ctx context.Context) {
	now := time.Now()
	at := func(d time.Duration) string { return now.Add(d).UTC().Format(model.InstantLayout) }
	c.perform(ctx, Input{Kind: Schedule, Environment: Rollouts, Plan: fmt.Sprintf(
		`{"flag":%q,"variant":"on","base":"off","salt":"chaos","levels":[{"at":%q,"weight":10000},{"at":%q,"weight":%d}]}`,
		pick(c.rng, scheduled), at(3*time.Second), at(9*time.Second), 20000+c.rng.IntN(80000))}, c.randomNode())
}
