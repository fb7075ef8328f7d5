package operations

import (
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/source"
)

// SetSplit sets the percentages of a flag's default. It keeps the rest of the flag, including the split attribute, and moves as few users
// as possible. It fails with a conflict if the flag is edited meanwhile.
func (items Items) SetSplit(
	ctx context.Context, req Request, scope model.Scope, key string, weights map[string]model.Percent,
) (*hoistv1.Receipt, error) {
	var revision uint64
	builder := computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, record, err := FindSplitFlag(state, scope, key)
		if err != nil {
			return nil, err
		}
		revision = record.Revision
		f := *record.Flag()
		serve, err := buildServe(&f, weights)
		if err != nil {
			return nil, err
		}
		f.Default = serve
		return fsm.PutFlag{Scope: scope, Flag: completeSplits(env, &f, true)}, nil
	})
	builder.flagRevision, req.setsDefault = &revision, true
	return items.write(ctx, req, builder)
}

// FindSplitFlag returns a flag, or an error for a config, which cannot be split.
func FindSplitFlag(state *fsm.State, scope model.Scope, key string) (*fsm.Environment, *fsm.FlagRecord, error) {
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, nil, err
	}
	record, ok := env.Flag(key)
	if !ok {
		return nil, nil, KeyNotFound("find flag", model.ObjectFlag, key, env)
	}
	if record.Flag().Kind == evaluator.KindConfig {
		return nil, nil, problem.Lookup(model.ObjectFlag, key, &model.Error{
			Kind:   model.KindInvalid,
			Op:     "find flag",
			Detail: "a config has one value for all users and cannot be split",
		})
	}
	return env, record, nil
}

// buildServe builds a flag's default from percentages. It orders them like the flag's variants, because JSON objects are unordered.
func buildServe(f *evaluator.Flag, weights map[string]model.Percent) (*evaluator.Serve, error) {
	split, sum := &evaluator.Split{}, model.Percent(0)
	if f.Default != nil && f.Default.Split != nil {
		old := f.Default.Split
		split.By, split.Hash, split.Missing = old.By, old.Hash, old.Missing
	}
	for variant := range weights {
		if !slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == variant }) {
			return nil, FieldProblem("/weights", "split.variant", fmt.Sprintf("flag %q has no variant %q", f.Key, variant))
		}
	}
	for _, v := range f.Variants {
		if weight, named := weights[v.Key]; named {
			split.Weights, sum = append(split.Weights, evaluator.Weight{Variant: v.Key, Weight: int(weight)}), sum+weight
		}
	}
	if sum != model.All {
		return nil, FieldProblem("/weights", "split.sum", fmt.Sprintf("the percentages add up to %s, not 100%%", sum))
	}
	// A split with bucketing options stays a split even with one variant, so that users keep their buckets when the percentages change
	// again.
	if len(split.Weights) == 1 && split.By == "" && split.Hash == "" && split.Missing == "" {
		return &evaluator.Serve{Variant: split.Weights[0].Variant}, nil
	}
	return &evaluator.Serve{Split: split}, nil
}
