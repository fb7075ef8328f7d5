package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// KillWherePossible is [Items.Kill] for keys, except that a flag that cannot be killed does not keep the others from being killed. The
// response names such flags. If no flag can be killed, it returns the error of that kill.
func (items Items) KillWherePossible(
	ctx context.Context, req Request, scope model.Scope, flags Selection, reason string,
) (*hoistv1.FlagReceipt, error) {
	skipped := unkillableFlags(items.store.State(), req.Caller.Actor, scope, flags.Keys)
	// A flag may be missing only because this server lags. If it cannot catch up, the other flags must still be killed.
	if len(skipped) > 0 && items.awaitAcknowledged(ctx) == nil {
		skipped = unkillableFlags(items.store.State(), req.Caller.Actor, scope, flags.Keys)
	}
	killable := slices.DeleteFunc(slices.Clone(flags.Keys), func(key string) bool { return skipped[key] != "" })
	if len(killable) == 0 {
		return items.Kill(ctx, req, scope, flags, reason)
	}
	flags.Keys = killable
	out, err := items.Kill(ctx, req, scope, flags, reason)
	if err != nil {
		return nil, err
	}
	out.Skipped = skipped
	return out, nil
}

// unkillableFlags returns, by key, why an actor's kill of a flag would be rejected.
func unkillableFlags(state *fsm.State, actor model.Actor, scope model.Scope, keys []string) map[string]string {
	env, exists := state.Environment(scope.Tenant, scope.Environment)
	if !exists {
		return nil // the kill reports that
	}
	reasons := map[string]string{}
	for _, key := range keys {
		record, exists := env.Flag(key)
		switch {
		case !exists:
			reasons[key] = "not defined in " + env.Key()
		case record.Flag().Kind == evaluator.KindConfig && !overridesConfig(env, key):
			reasons[key] = "a config has no off variant"
		case state.CheckScope(env, actor, fsm.Kill{Scope: scope, Key: key}) != nil:
			reasons[key] = "outside your scope"
		}
	}
	return reasons
}

// overridesConfig reports whether a rollout or a schedule serves the value of a config, so that a kill has something to stop.
func overridesConfig(env *fsm.Environment, key string) bool {
	isActiveSchedule := func(x model.Override) bool { return x.Schedule != nil && x.Effect != nil }
	return env.RollsOutConfig(key) || slices.ContainsFunc(env.Overrides(key), isActiveSchedule)
}
