package warnings

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file names the plans that a stop holds, and those that stay held when it ends.

// AfterHolds is fsm.State.AfterHolds with a time limit. If that does not succeed in time, it returns the given state, and false.
func AfterHolds(ctx context.Context, state *fsm.State, scope model.Scope, limit time.Duration) (_ *fsm.State, isComplete bool) {
	if env, exists := state.Environment(scope.Tenant, scope.Environment); !exists || !env.HasPendingStops() {
		return state, true
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	type result struct {
		state *fsm.State
		err   error // the leader meets the same error, and logs it
	}
	results := make(chan result, 1)
	go func() {
		after, err := state.AfterHolds(ctx, scope)
		results <- result{after, err}
	}()
	select {
	case r := <-results:
		return r.state, r.err == nil
	case <-ctx.Done():
		return state, false
	}
}

// PredictHolds adds to After the holds that the leader is about to store, so that the effect and the warnings do not depend on its timing.
func (w *Write) PredictHolds(ctx context.Context) {
	limit := EffectWait
	if w.IsUrgent {
		limit = UrgentEffectWait
	}
	after, isComplete := AfterHolds(ctx, w.After, model.Scope{Tenant: w.Target.Tenant, Environment: w.Target.Environment}, limit)
	w.simulatedRevision, w.After, w.LacksHolds = w.After.Index(), after, !isComplete
}

// liftedFlags returns the flags that some commands unkill or enable.
func liftedFlags(commands []fsm.Command) (keys []string) {
	for _, c := range commands {
		if c.Verb() == (fsm.Unkill{}).Verb() || c.Verb() == (fsm.SetEnabled{Enabled: true}).Verb() {
			keys = append(keys, fsm.TargetOf(c).Key)
		}
	}
	return keys
}

// heldWarnings names the plans that a write holds, and the held plans of the flags whose kill or disable it ends.
func (*Checker) heldWarnings(_ context.Context, w *Write) (warnings problem.List) {
	const maxNamed = 10
	env, ok := w.readableEnvironment()
	if !ok || !w.Receipt.GetChanged() {
		return nil
	}
	warnings = resumedWarnings(env, w.revision())
	if c, isOpened := env.Opened(w.revision()); isOpened && c.IsHeld() {
		plan := fsm.HeldPlan{Kind: "request", ID: c.ID, Title: c.Title, Hold: c.Hold}
		warnings = append(warnings, heldWarning(env, plan, "stays held, because "+c.Hold.Reason))
	}
	if !w.changesOnlyItems && w.Launch == nil && len(w.schedules.lifted) == 0 {
		return warnings
	}
	if w.LacksHolds {
		return problem.List{problem.New(problem.PartialData, "the plans of its flags are being checked, and none of them runs until then").
			WithCommand("to see which are held", "hoist flag schedule list --status held")}
	}
	for _, plan := range w.After.HeldPlans(env) {
		if plan.Hold.Stop == w.revision() {
			warnings = append(warnings, heldWarning(env, plan, "is held"))
		} else if w.leavesHeld(env, plan) {
			warnings = append(warnings, heldWarning(env, plan, "stays held"))
		}
	}
	return warnings.Limit(maxNamed, "%d more plans are held; hoist flag schedule list --status held lists them")
}

// leavesHeld reports whether a write ends a kill or a disable of a plan's flag, and does not resume the plan.
func (w *Write) leavesHeld(env *fsm.Environment, plan fsm.HeldPlan) bool {
	if !slices.ContainsFunc(plan.Flags, func(key string) bool { return slices.Contains(w.schedules.lifted, key) }) {
		return false
	}
	c, isRequest := w.ChangeRequest(env, w.Receipt)
	if !isRequest || !changereview.IsPending(c) {
		return true
	}
	applied := w.Preview.Of(w.After, env, c).After // the request may resume the plan
	return applied == nil || slices.ContainsFunc(w.After.HeldPlans(applied), func(held fsm.HeldPlan) bool { return held.ID == plan.ID })
}

// resumedWarnings names the next step of each request or promotion that a write has resumed, and that does not run without one.
func resumedWarnings(env *fsm.Environment, revision uint64) (warnings problem.List) {
	for _, c := range env.OpenChanges() {
		if c.Status == fsm.ChangeScheduled || !c.WasResumedAt(revision) {
			continue
		}
		noun, apply := "change", "apply"
		if c.Kind == fsm.ChangePromotion {
			noun, apply = "promotion", "execute"
		}
		state, purpose, action := "waits for approval", "to review and approve it", "get" // the approval may need its hash
		if c.ValidApprovals() >= c.Required {
			state, purpose, action = "is not in effect", "to "+apply+" it", apply
		}
		warnings = append(warnings, problem.New(problem.Held, "%s is resumed, but %s", changereview.Name(c), state).
			About(model.ObjectChange, c.ID).WithCommand(purpose, "hoist "+noun+" "+action+" "+c.ID))
	}
	return warnings
}

func heldWarning(env *fsm.Environment, plan fsm.HeldPlan, state string) problem.Problem {
	command := "hoist flag schedule resume " + plan.ID
	if plan.Kind != "rollout" { // it continues under the approval that it has
		command += ChangeOptionIn(env)
	}
	name, kind := namePlan(plan)
	text := name + " " + state + heldStepText(plan)
	if len(plan.Hold.Kills) > 0 {
		text += "; its kills still run"
	}
	return problem.New(problem.Held, "%s", text).About(kind, plan.ID).WithTime(plan.Hold.DueAt).WithCommand("to resume it", command)
}

// namePlan returns the name of a plan in a message, and the kind of its object.
func namePlan(plan fsm.HeldPlan) (string, model.ObjectKind) {
	switch plan.Kind {
	case "request":
		return fmt.Sprintf("request %q", plan.Title), model.ObjectChange
	case "rollout":
		return "rollout " + plan.ID, model.ObjectRollout
	case "schedule":
		return "schedule " + plan.ID + " of flag " + plan.Flags[0], objectSchedule
	}
	return plan.Kind + " " + plan.ID, model.ObjectChange
}

func heldStepText(plan fsm.HeldPlan) string {
	if plan.Hold.DueAt == 0 {
		return ""
	}
	return ", with its step at " + problem.TimeText(plan.Hold.DueAt)
}
