package operations

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/splits"
	"github.com/hoistflags/hoist/fsm/model"
)

// completingSplits builds a put whose splits have what they inherit. It modifies the flag, which builder shares.
func completingSplits(put fsm.PutFlag, copiesMissing bool, builder commandBuilder) commandBuilder {
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		if env, ok := state.Environment(put.Tenant, put.Environment); ok {
			*put.Flag = *completeSplits(env, put.Flag, copiesMissing)
		}
		return builder.build(state)
	})
}

// completeSplits is [fsm.Environment.CompleteSplits]. If a write of percentages sends all requests of a route to one target, the result
// serves that variant without a split.
func completeSplits(env *fsm.Environment, f *evaluator.Flag, copiesMissing bool) *evaluator.Flag {
	f = env.CompleteSplits(f, copiesMissing)
	isRouted := slices.ContainsFunc(env.Routes(), func(r *model.Route) bool { return r.Flag == f.Key })
	if !copiesMissing || !isRouted || f.Default == nil || f.Default.Split == nil {
		return f
	}
	split := f.Default.Split
	if stored, exists := env.Flag(f.Key); exists && splits.SameWeights(split, stored.Flag().Default.Split) {
		return f
	}
	if splits.ServedWeights(*f.Default)[split.Missing] == int(model.All) && split.By+split.Hash == "" {
		return model.WithServe(f, model.TargetDefault, evaluator.Serve{Variant: split.Missing, Label: f.Default.Label})
	}
	return f
}
