package operations

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// A route sends requests without a user to the `missing` variant of its flag's split, or else to its first target above 0 %. Stored splits
// and edges of every release rely on that rule, so a write that sets only percentages logs an explicit `missing` instead.

// keepingAnonymousTarget builds a put whose default comes from serveKeepingAnonymous. It modifies the flag, which builder shares.
func keepingAnonymousTarget(put fsm.PutFlag, builder commandBuilder) commandBuilder {
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		if env, ok := state.Environment(put.Tenant, put.Environment); ok {
			put.Flag.Default = serveKeepingAnonymous(env, put.Flag.Key, put.Flag.Default)
		}
		return builder.build(state)
	})
}

// serveKeepingAnonymous returns the default to store for new percentages of a flag that a route follows. Requests without a user keep
// their variant while it is above 0 %, and otherwise get the largest. It returns next for other flags, and for unchanged percentages.
func serveKeepingAnonymous(env *fsm.Environment, key string, next *evaluator.Serve) *evaluator.Serve {
	record, exists := env.Flag(key)
	if !exists || next.Split == nil || !slices.ContainsFunc(env.Routes(), func(r *model.Route) bool { return r.Flag == key }) {
		return next
	}
	stored, weights, split := record.Flag(), servedWeights(next), *next.Split
	if len(weights) == 0 || maps.Equal(servedWeights(stored.Default), weights) || len(weights) == 1 && split.Missing == "" {
		return next
	}
	split.Missing = cmp.Or(split.Missing, anonymousVariant(model.Effective(stored, env.Overrides(key))))
	if split.Missing != "" && weights[split.Missing] == 0 {
		split.Missing = slices.MaxFunc(split.Weights, func(a, b evaluator.Weight) int { return cmp.Compare(a.Weight, b.Weight) }).Variant
	}
	if len(weights) == 1 && weights[split.Missing] == int(model.All) && split.By+split.Hash == "" {
		return &evaluator.Serve{Variant: split.Missing, Label: next.Label}
	}
	return &evaluator.Serve{Split: &split, Label: next.Label}
}

// anonymousVariant returns the variant that an effective flag gives requests without a user, or "" if each route's targets decide.
func anonymousVariant(f *evaluator.Flag) string {
	if !f.Enabled {
		return f.Off
	}
	if f.Default != nil && f.Default.Split != nil && f.Default.Split.Missing != "" {
		return f.Default.Split.Missing
	}
	if variants := slices.Collect(maps.Keys(servedWeights(f.Default))); len(variants) == 1 {
		return variants[0]
	}
	return ""
}

// servedWeights returns the weights above 0 by variant. serve may be nil.
func servedWeights(serve *evaluator.Serve) map[string]int {
	if serve == nil {
		return nil
	}
	weights := flagrule.WeightsOf(*serve)
	maps.DeleteFunc(weights, func(_ string, weight int) bool { return weight == 0 })
	return weights
}
