package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

// Invariant: clock errors never shorten a hold. The cases are a jump of an hour at an election, a wall clock jump within a term (the
// leader's time is monotonic), and a drift of five percent.
func TestHold_NeverEndsEarlyUnderClockSkew(t *testing.T) {
	for name, c := range map[string]struct {
		jump  time.Duration // of the next leader's wall clock, at the election
		drift float64       // of the leader's clock
	}{
		"an hour ahead at an election":  {jump: time.Hour},
		"an hour behind at an election": {jump: -time.Hour},
		"five percent fast":             {drift: 0.05},
		"five percent slow":             {drift: -0.05},
		"behind and fast":               {jump: -time.Hour, drift: 0.05},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				w.mu.Lock()
				w.clockDrift = c.drift
				w.mu.Unlock()
				id := w.startRollout(canaryPlan)
				w.advanceTime(35 * time.Second) // in the middle of the first hold
				w.mu.Lock()
				w.wallClockOffset = c.jump
				w.electLocked()
				w.mu.Unlock()
				w.advanceTime(90 * time.Minute)
				r := w.rollout(id)
				require.Equal(t, model.PhaseCompleted, r.Phase)
				require.Equal(t, []string{"step", "holding", "step", "holding", "step", "holding", "step", "completed"}, eventKinds(r))
				jumped := 0
				for i, e := range r.History() {
					if i == 0 || r.History()[i-1].Kind != model.EventHolding {
						continue
					}
					held := e.At - r.History()[i-1].At
					require.GreaterOrEqual(t, held, int64(60_000), "in the leader's time, event %d", e.Seq)
					if held > 70_000 {
						jumped++
					}
				}
				require.LessOrEqual(t, jumped, 1, "only the hold that was running can be overdue; the next is served in full")
			})
		})
	}
}

// The state machine rejects an advance before the hold has elapsed, regardless of the proposer's clock.
func TestHold_StateMachineRejectsEarlyAdvance(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(30 * time.Second)
		r := w.rollout(id)
		d := rollout.Decide(time.Now().Add(time.Hour), r, rollout.Gates{}) // a controller whose clock is an hour ahead
		require.Equal(t, model.RolloutActionAdvance, d.Action, "such a controller believes that the hold is served")
		revision := r.Revision
		command, err := fsm.EncodeCommand(fsm.TransitionRollout{
			Scope: dev, ID: id, Action: model.RolloutActionAdvance, Seq: r.Seq + 1, Rule: rolloutrule.Advance, Reason: "early",
		})
		require.NoError(t, err)
		w.mu.Lock()
		out := w.apply(&fsm.Proposal{
			RequestID: "early", Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: w.term,
			ExpectedRevision: &revision, Command: command,
		})
		w.mu.Unlock()
		var e *model.Error
		require.ErrorAs(t, out.Err, &e, fmt.Sprint(out.Receipt))
		require.Equal(t, model.KindIllegal, e.Kind)
	})
}
