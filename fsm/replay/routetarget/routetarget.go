// Package routetarget finds the variants that a flag's default can serve and that a route has no target for.
package routetarget

import (
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Has reports whether a route lists a variant.
func Has(route *model.RoutePlan, variant string) bool {
	return slices.ContainsFunc(route.Targets, func(t model.RouteTarget) bool { return t.Variant == variant })
}

// Missing returns the variants without a target that the flag's default serves, now or through a rollout, an experiment or a schedule. Each
// has the highest weight that it can reach without another write. A flag that stays off serves no default, and neither does a nil flag.
func Missing(route *model.RoutePlan, f *evaluator.Flag, overrides []model.Override) map[string]model.Percent {
	if f == nil || f.Default == nil || f.Archived || model.Killed(overrides) {
		return nil
	}
	weights, canBeEnabled := Weights(f.Default), f.Enabled
	for _, x := range overrides {
		switch s := x.Schedule; {
		case s != nil && x.Effect == nil && x.Done():
		case s != nil && s.Action == model.ActionEnable:
			canBeEnabled = true
		case x.Controls != model.TargetDefault:
		case s != nil:
			weights[s.Variant], weights[s.Base] = model.All, model.All
		case x.Effect != nil:
			for _, variant := range model.ServedBy(x.Effect.Serve) {
				weights[variant] = model.All
			}
		}
	}
	maps.DeleteFunc(weights, func(variant string, _ model.Percent) bool {
		return !canBeEnabled || variant == "" || Has(route, variant)
	})
	return weights
}

// Weights returns the variants that get requests from a serve. One that only gets requests without a user has the smallest weight.
func Weights(serve *evaluator.Serve) map[string]model.Percent {
	if serve.Split == nil {
		return map[string]model.Percent{serve.Variant: model.All}
	}
	weights := map[string]model.Percent{}
	for _, w := range serve.Split.Weights {
		if w.Weight > 0 {
			weights[w.Variant] += model.Percent(w.Weight)
		}
	}
	if missing := serve.Split.Missing; missing != "" {
		weights[missing] = max(weights[missing], 1)
	}
	return weights
}

// List returns the targets of a route as the option --to of "hoist route set" takes them.
func List(route *model.RoutePlan) string {
	pairs := make([]string, len(route.Targets))
	for i, t := range route.Targets {
		pairs[i] = t.Variant + "=" + t.Target
	}
	return strings.Join(pairs, ",")
}
