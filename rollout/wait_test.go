package rollout_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

func waitReasons(r *model.Rollout) (out []model.Reason) {
	for _, w := range r.Waiting() {
		out = append(out, w.Reason)
	}
	return out
}

// requireTransitionsReplay asserts that every transition replays from its record.
func requireTransitionsReplay(t *testing.T, r *model.Rollout) {
	t.Helper()
	for _, x := range replayRollout(t, r, nil) {
		require.Empty(t, x.Discrepancies, "%s at %d", x.Event.Kind, x.Event.Seq)
	}
}

// An operator's pause survives a gap in the data and a leader change, in either order.
func TestPause_SurvivesDataGap(t *testing.T) {
	for name, first := range map[string]bool{"paused before the gap": true, "paused within it": false} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.createFlagServingOff("f")
				id := w.startRollout(canaryPlan)
				w.advanceTime(15 * time.Second)
				if first {
					w.transitionRollout(id, model.RolloutActionPause)
				}
				w.setMetricProvider(constantProvider())
				w.advanceTime(30 * time.Second)
				if !first {
					w.transitionRollout(id, model.RolloutActionPause)
				}
				require.ElementsMatch(t, []model.Reason{model.ReasonManual, model.ReasonNoData}, waitReasons(w.rollout(id)))
				w.electNewLeader()
				w.advanceTime(30 * time.Second)
				w.setMetricProvider(constantProvider(0))
				w.advanceTime(time.Hour)
				r := w.rollout(id)
				require.Equal(t, []model.Reason{model.ReasonManual}, waitReasons(r))
				require.Equal(t, "told to", r.Waiting()[0].Why)
				require.Equal(t, model.Percent(10_000), r.Weight)
				w.transitionRollout(id, model.RolloutActionResume)
				w.advanceTime(5 * time.Minute)
				require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
				requireTransitionsReplay(t, w.rollout(id))
			})
		})
	}
}

// While the flag is disabled, no queries are sent and no hold time passes. The rollout is held until it is resumed.
func TestPause_WhileCandidateIsNotServed(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(15 * time.Second)
		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
		w.advanceTime(time.Second)
		queries, end := w.queryCount(), w.rollout(id).HoldEnd
		w.advanceTime(24 * time.Hour)
		require.Equal(t, queries, w.queryCount())
		require.Equal(t, []model.Reason{model.ReasonUnseen, model.ReasonManual}, waitReasons(w.rollout(id)))
		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true})
		require.NotNil(t, w.rollout(id).HoldingWait())
		w.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionResume})
		require.InDelta(t, end+(24*time.Hour).Milliseconds(), w.rollout(id).HoldEnd, 2000)
		require.Equal(t, model.Percent(10_000), w.rollout(id).Weight)
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		requireTransitionsReplay(t, w.rollout(id))
	})
}

func TestPause_RetriesRollbackWhileCandidateIsNotServed(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(time.Second)
		w.failProposals(isCommand[fsm.TransitionRollout], &model.Error{Kind: model.KindNoQuorum})
		w.setMetricProvider(constantProvider(0.5))
		w.advanceTime(45 * time.Second)
		w.mustApply(fsm.SetEnabled{Scope: dev, Key: "f"})
		w.advanceTime(2 * time.Second)
		require.Contains(t, waitReasons(w.rollout(id)), model.ReasonUnseen)
		w.failProposals(isCommand[fsm.TransitionRollout], nil)
		w.advanceTime(time.Second)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
	})
}

// A hold that ends with more errors than successes pauses for an operator, who can restart the measurements.
func TestPause_OnMoreErrorsThanSuccesses(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) {
			if w.queryCount()%3 == 0 {
				return rollout.Response{Value: []float64{0}}, nil
			}
			return rollout.Response{}, errors.New("busy")
		})
		id := w.startRollout(canaryPlan)
		w.advanceTime(2 * time.Minute)
		r := w.rollout(id)
		require.Equal(t, []model.Reason{model.ReasonInconclusive}, waitReasons(r))
		require.Equal(t, model.Percent(10_000), r.Weight)
		require.Contains(t, r.Waiting()[0].Why, "more measurements ended in errors than in successes: errors")
		w.setMetricProvider(constantProvider(0))
		w.advanceTime(time.Hour)
		require.Equal(t, model.PhasePaused, w.rollout(id).Phase, "a person was asked")
		w.transitionRollout(id, model.RolloutActionResume)
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		requireTransitionsReplay(t, w.rollout(id))
	})
}

// The progress deadline does not count the time of a freeze.
func TestProgressDeadline_ExcludesFreeze(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{Value: []float64{0.03}}, nil })
		id := w.startRollout(strings.Replace(canaryPlan, "inconclusiveLimit: 1", "inconclusiveLimit: -1", 1) + "onDeadline: rollback\n")
		w.advanceTime(5 * time.Minute)
		w.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		w.advanceTime(time.Hour)
		w.mustApply(fsm.Unfreeze{Scope: dev})
		w.advanceTime(9 * time.Minute)
		require.Equal(t, model.PhaseHolding, w.rollout(id).Phase)
		w.advanceTime(2 * time.Minute)
		require.Equal(t, model.PhaseRolledBack, w.rollout(id).Phase)
		requireTransitionsReplay(t, w.rollout(id))
	})
}

// A rollout whose prerequisite no user meets starts paused, and reports the reason.
func TestPause_AtStartIfCandidateIsNotServed(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("p")
		f, err := evaluator.DecodeFlag(
			[]byte(`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
			"off":"off","prerequisites":[{"flag":"p","variants":["on"]}],"default":{"variant":"off"}}`))
		require.NoError(t, err)
		w.mustApply(fsm.PutFlag{Scope: dev, Flag: f})
		id := w.startRollout(canaryPlan)
		require.Contains(t, w.rollout(id).Waiting()[0].Why, "its prerequisite p serves nobody on")
		w.advanceTime(time.Hour)
		require.Equal(t, model.Percent(10_000), w.rollout(id).Weight)
	})
}

// Records that older CLIs can replay keep their original format: a pause, a gap in the data, and occasional errors.
func TestRolloutRecords_KeepReleasedFormat(t *testing.T) {
	withController(t, func(w *world) {
		w.createFlagServingOff("f")
		id := w.startRollout(canaryPlan)
		w.advanceTime(15 * time.Second)
		w.transitionRollout(id, model.RolloutActionPause)
		w.advanceTime(20 * time.Second)
		w.transitionRollout(id, model.RolloutActionResume)
		w.setMetricProvider(constantProvider())
		w.advanceTime(20 * time.Second)
		w.setMetricProvider(func(rollout.Query) (rollout.Response, error) { return rollout.Response{}, errors.New("busy") })
		w.advanceTime(15 * time.Second)
		w.setMetricProvider(constantProvider(0))
		w.advanceTime(5 * time.Minute)
		require.Equal(t, model.PhaseCompleted, w.rollout(id).Phase)
		requireTransitionsReplay(t, w.rollout(id))
		for _, e := range w.rollout(id).History() {
			for _, member := range []string{"version", "waits", "clockFrom", "approvals", "added", "errorsSinceRaise"} {
				require.NotContains(t, string(e.Record()), `"`+member+`"`, e.Kind)
			}
		}
	})
}
