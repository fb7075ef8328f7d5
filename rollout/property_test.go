package rollout_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
	"github.com/hoistflags/hoist/rollout"
)

// generatePlan generates a valid plan with weight increases and decreases, and a waiting step after each increase.
func generatePlan(t *rapid.T) string {
	text := "name: p\nflag: f\ntarget: {variant: \"on\"}\nsteps:\n"
	for range rapid.IntRange(1, 4).Draw(t, "steps") {
		text += fmt.Sprintf("  - setWeight: %d\n", rapid.IntRange(1, 100).Draw(t, "weight"))
		text += "  - " + rapid.SampledFrom([]string{
			"hold: 20s",
			"hold: 1m",
			"hold: {}",
			"approval: {}",
			`analysis: {metrics: [{name: once, count: 2, interval: 5s, failureCondition: "result[0] > 0.5", prometheus: {address: "http://p", query: "{{args.cohort}}"}}]}`,
		}).
			Draw(t, "gate") + "\n"
	}
	text += "onFailure: " + rapid.SampledFrom([]string{"rollback", "pause"}).Draw(t, "onFailure") + "\n"
	if rapid.Bool().Draw(t, "watched") {
		return text +
			`analysis: {background: {metrics: [{name: errors, interval: 5s, inconclusiveLimit: 2, failureCondition: "result[0] > 0.5", successCondition: "result[0] < 0.2",
  prometheus: {address: "http://p", query: "{{args.cohort}}"}}]}}` + "\n"
	}
	if strings.Contains(text, "metrics:") {
		return text
	}
	return text + "analysis: none\n"
}

// applyRandomFault applies a random action or fault to a live rollout, its controller, its provider or its environment.
func (w *world) applyRandomFault(t *rapid.T, id string) {
	switch rapid.IntRange(0, 9).Draw(t, "what") {
	case 0:
		w.electNewLeader()
	case 1:
		w.mu.Lock()
		w.failAtEntry, w.failAfterCommit = w.controllerEntries+rapid.IntRange(1, 3).Draw(t, "entries"), rapid.Bool().Draw(t, "post")
		w.mu.Unlock()
	case 2:
		w.setMetricProvider(constantProvider(rapid.SampledFrom([]float64{0, 0.1, 0.3, 0.9}).Draw(t, "value")))
	case 3:
		// a rejection is acceptable
		_, _ = w.tryApply(fsm.Freeze{Scope: dev, Reason: "r", For: model.Duration(rapid.SampledFrom([]int64{0, 15_000}).Draw(t, "for"))})
	case 4:
		_, _ = w.tryApply(fsm.Unfreeze{Scope: dev})
	default:
		_, _ = w.tryApply(fsm.TransitionRollout{Scope: dev, ID: id, Reason: "r", Action: rapid.SampledFrom([]model.RolloutAction{
			model.RolloutActionPause, model.RolloutActionResume, model.RolloutActionPromote,
			model.RolloutActionSkip, model.RolloutActionApprove}).Draw(t, "move")})
	}
}

func (w *world) exposedWeight(id string) (model.Percent, bool) {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	for _, x := range env.Overrides("f") {
		if x.Owner == model.OwnerRollout+id {
			return w.rollout(id).Weight, true
		}
	}
	return 0, false
}

// For random plans, actions, providers and leaders: after an abort, a kill or a rollback the candidate is never served again, and repeating
// that action changes nothing.
func TestAbort_ExposureNeverRisesProperty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proptest.Check(t, func(rt *rapid.T) {
			w := newWorld(t, nil)
			defer w.close()
			w.createFlagServingOff("f")
			before := w.store.State().DomainHash()
			plan, err := rollout.ParsePlan([]byte(generatePlan(rt)))
			require.NoError(rt, err)
			id := model.RolloutID("p", w.mustApply(fsm.StartRollout{Scope: dev, Plan: plan}).Revision)
			for range rapid.IntRange(0, 8).Draw(rt, "disturbances") {
				w.advanceTime(time.Duration(rapid.IntRange(100, 30_000).Draw(rt, "ms")) * time.Millisecond)
				w.applyRandomFault(rt, id)
			}
			if w.rollout(id).Phase == model.PhaseCompleted {
				return
			}
			end := rapid.SampledFrom([]fsm.Command{
				fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionAbort, Reason: "stop"},
				fsm.Kill{Scope: dev, Key: "f", Reason: "stop"}, fsm.KillRollouts{Scope: dev, Reason: "stop"}}).Draw(rt, "end")
			w.mustApply(end)
			audit, _ := w.store.State().AuditHead()
			revision := w.store.State().Index()
			for range 3 {
				w.mustApply(end)
				w.advanceTime(time.Duration(rapid.IntRange(1, 300_000).Draw(rt, "later")) * time.Millisecond)
				_, exposed := w.exposedWeight(id)
				require.False(rt, exposed)
			}
			r := w.rollout(id)
			require.Contains(rt, []model.Phase{model.PhaseAborted, model.PhaseRolledBack}, r.Phase)
			for _, e := range r.History() {
				require.LessOrEqual(rt, e.Revision, revision)
			}
			_, _ = w.tryApply(fsm.Unfreeze{Scope: dev})
			if _, killed := end.(fsm.Kill); killed {
				w.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
			} else if after, _ := w.store.State().AuditHead(); true {
				require.LessOrEqual(rt, after, audit+2, "a freeze may have ended; nothing else happened")
			}
			require.Equal(rt, before, w.store.State().DomainHash(), "the flag serves what it declared before the start")
		})
	})
}
