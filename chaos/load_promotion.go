package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// promoted lists the flags that are edited for promotions, in addition to those that rollouts and schedules control.
var promoted = []string{"u", "v", "w"}

// secondApprover is the second operator, whose approval every promotion needs.
const secondApprover = "checker"

// promote repeatedly edits flags in Rollouts and promotes that environment to Production.
func (c *caller) promote(ctx context.Context) {
	for ctx.Err() == nil {
		c.sequence++
		edit := Input{Kind: Batch, Environment: Rollouts}
		for i, key := range promoted {
			if c.rng.IntN(3) > 0 {
				edit.Parts = append(edit.Parts, Input{
					Kind:        Put,
					Environment: Rollouts,
					Key:         key,
					Value:       fmt.Sprint("p", c.sequence, "-", i),
				})
			}
		}
		if len(edit.Parts) > 0 {
			c.perform(ctx, edit, c.randomNode())
		}
		if c.rng.IntN(8) == 0 {
			// This write must be rejected: Production is protected.
			c.perform(ctx, Input{Kind: Put, Environment: Production, Key: pick(c.rng, promoted), Value: "directly"}, c.randomNode())
		}
		if op := c.perform(ctx, Input{Kind: Promote, Environment: Production}, c.randomNode()); op.Outcome == OK && op.Result.Made != "" {
			c.drivePromotion(ctx, op.Result.Made)
		}
		pause(ctx, time.Duration(c.rng.IntN(8000))*time.Millisecond)
	}
}

// drivePromotion validates, approves, and applies or cancels a promotion, and sometimes rolls it back. Many of these actions are rejected
// because of races, edits of the source, or a missing leader.
func (c *caller) drivePromotion(ctx context.Context, id string) {
	step := func(m fsm.ChangeAction, as string) Op {
		in := Input{Kind: Step, Environment: Production, Key: id, Value: string(m), As: as}
		if m == fsm.ChangeActionSchedule {
			in.Plan = time.Now().Add(3 * time.Second).UTC().Format(time.RFC3339Nano)
		}
		return c.perform(ctx, in, c.randomNode())
	}
	step(fsm.ChangeActionValidate, "")
	step(fsm.ChangeActionApprove, secondApprover)
	if c.rng.IntN(6) == 0 { // an attempt at self-approval
		step(fsm.ChangeActionApprove, "")
	}
	switch n := c.rng.IntN(10); {
	case n == 0:
		step(fsm.ChangeActionCancel, "")
	case n < 3:
		step(fsm.ChangeActionSchedule, "")
		pause(ctx, 4*time.Second)
	case n < 5: // two operators at once
		other := &caller{
			load:     c.load,
			number:   c.number + 1,
			rng:      rand.New(rand.NewPCG(c.load.Seed, uint64(c.sequence))),
			sequence: c.sequence * 1000,
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			other.perform(ctx, Input{
				Kind:        Step,
				Environment: Production,
				Key:         id,
				Value:       string(fsm.ChangeActionApply),
				As:          secondApprover,
			}, c.load.World.Nodes()[0])
		}()
		step(fsm.ChangeActionApply, "")
		<-done
	default:
		step(fsm.ChangeActionApply, "")
	}
	if c.rng.IntN(2) == 0 {
		step(fsm.ChangeActionRollback, "")
		step(fsm.ChangeActionRollback, secondApprover)
	}
}
