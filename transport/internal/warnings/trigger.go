package warnings

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// maxAlertAge is how long an unresolved alert causes warnings for a flag that its trigger is not holding killed. A sender can be configured
// not to report resolutions.
const maxAlertAge = 24 * time.Hour

// unresolvedAlertWarnings reports the flags for which a write, or the request that it leaves open, ends the action of a trigger whose alert
// is still firing. A trigger acts once for each alert, so it no longer protects them.
func (*Checker) unresolvedAlertWarnings(_ context.Context, w *Write) (warnings problem.List) {
	after, readable := w.readableEnvironment()
	before, existed := w.environmentIn(w.Before)
	if !readable || !existed || w.IsUrgent || !w.Receipt.GetChanged() {
		return nil
	}
	if w.Target.Object == model.ObjectFlag && w.Launch == nil && len(before.Overrides(w.Target.Key)) == 0 {
		return nil // an ordinary edit is spared the search through all tokens
	}
	var triggers []*fsm.Token
	w.After.EachToken(func(t *fsm.Token) {
		if len(t.Received.Firing) > 0 && t.Tenant == after.Tenant() && slices.Contains(t.Environments, after.Key()) {
			triggers = append(triggers, t)
		}
	})
	if len(triggers) == 0 {
		return nil
	}
	if c, ok := w.ChangeRequest(after, w.Receipt); ok && changereview.IsPending(c) {
		if after = w.Preview.Of(w.After, after, c).After; after == nil {
			return nil
		}
	}
	slices.SortFunc(triggers, func(a, b *fsm.Token) int { return strings.Compare(a.ID, b.ID) })
	for _, t := range triggers {
		since := t.Received.Firing[len(t.Received.Firing)-1].StartsAt
		for _, key := range t.Flags {
			kill, _ := before.KillOf(key)
			isRelevant := w.After.Now()-since < maxAlertAge.Milliseconds() || kill != nil && kill.By.Token == t.ID
			if object := releasedObject(before, after, t.Action, key); isRelevant && object != "" {
				warning := problem.New(problem.Trigger,
					"the alert that has been firing since %s has not resolved, and will not %s %s again",
					problem.TimeText(since), t.Action, object)
				warnings = append(
					warnings,
					warning.About(model.ObjectFlag, key).
						WithTime(since).
						WithRemedy("watch its metric yourself until the alert has resolved"),
				)
			}
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more alerts have not resolved")
}

// releasedObject names the flag or its rollout if a write has ended the effect of a trigger's action on it, and otherwise returns "".
func releasedObject(before, after *fsm.Environment, action model.TriggerAction, flag string) string {
	if action == model.TriggerKill {
		if _, exists := after.Flag(flag); exists && model.Killed(before.Overrides(flag)) && !model.Killed(after.Overrides(flag)) {
			return "flag " + flag
		}
		return ""
	}
	isRunning := func(r *model.Rollout) bool { return r.Phase.Live() && !r.WaitsFor(model.ReasonManual) }
	for _, r := range after.LiveRollouts() {
		if earlier, existed := before.Rollout(r.ID); r.Flag == flag && isRunning(r) && (!existed || !isRunning(earlier)) {
			return "rollout " + r.ID
		}
	}
	return ""
}
