package operations

import (
	"context"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
)

// putFlagWithEndSchedules is PutFlagWithEnds for a cluster at state version 7, which stores end dates only as schedules.
func (items Items) putFlagWithEndSchedules(
	ctx context.Context, req Request, scope model.Scope, flag *evaluator.Flag, ends []*hoistv1.TargetEnd,
) (*hoistv1.Receipt, error) {
	if len(req.Options.GetNamedPaths()) > 0 {
		return nil, FieldProblem("/write/namedPaths", "change.named", "cannot be combined with targetEnds; send two writes")
	}
	put, expected := fsm.PutFlag{Scope: scope, Flag: flag}, expectedRevision(req.Options)
	if expected != nil { // it is that of the flag, and a batch would compare it with that of the environment
		req.Options.ExpectedRevision = nil
	}
	return items.writeDefinition(ctx, req, scope, put, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, scope)
		if err == nil {
			err = fsm.Check(put)
		}
		if err == nil && expected != nil {
			err = env.CheckRevision(put, *expected)
		}
		if err != nil {
			return nil, err
		}
		if stored, exists := env.Flag(flag.Key); exists {
			flag = merge.FlagInStoredOrder(flag, stored.Flag())
		}
		commands := targetEndCommands(env, flag, ends)
		return fsm.Batch{Scope: scope, Since: env.Revision(), Commands: append([]fsm.Command{fsm.PutFlag{Scope: scope, Flag: flag}},
			commands...)}, nil
	}))
}

// targetEndCommands returns the commands that give the targets of a flag their end dates. It omits the dates that are already set.
func targetEndCommands(env *fsm.Environment, flag *evaluator.Flag, ends []*hoistv1.TargetEnd) (commands []fsm.Command) {
	scope, pending := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, map[string]model.Override{}
	for _, x := range env.Overrides(flag.Key) {
		if x.Schedule != nil && x.Schedule.Action == model.ActionRemoveTarget && x.Progress.Reached == 0 {
			pending[x.Schedule.TargetingKey] = x
		}
	}
	for _, end := range ends {
		key := end.GetKey()
		old, hasEnd := pending[key]
		if end.GetAt() == nil {
			if hasEnd {
				commands = append(commands, fsm.DropSchedule{Scope: scope, Flag: flag.Key, ID: old.Schedule.ID})
			}
			continue
		}
		if at := model.Instant(end.GetAt().AsTime().UnixMilli()); !hasEnd || old.Next() != at {
			commands = append(commands, fsm.PutSchedule{Scope: scope,
				Schedule: &model.Schedule{Flag: flag.Key, Action: model.ActionRemoveTarget, TargetingKey: key, Start: at, Land: true}})
		}
	}
	return commands
}
