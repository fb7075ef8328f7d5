package operations

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/source"
)

// This file ends a kill or a disable together with the holds that it has caused.

// WithResume returns the request of an unkill or an enable with the option to resume the plans that no other stop holds.
func (r Request) WithResume(resumesPlans bool) Request {
	r.resumesPlans = resumesPlans
	return r
}

// writeStopEnd writes the unkills or enables of a builder. If the request asks for it, the same write resumes their plans.
func (wr *writer) writeStopEnd(ctx context.Context, req Request, scope model.Scope, ending commandBuilder) (*hoistv1.Receipt, error) {
	if !req.resumesPlans {
		return wr.write(ctx, req, ending)
	}
	if err := req.Caller.May(auth.Permission{Verb: fsm.ResumeChange{}.Verb()}, scope.Environment); err != nil {
		return nil, err
	}
	expected := expectedRevision(req.Options)
	if expected != nil { // fsm would compare it with the revision of the environment
		req.Options = proto.CloneOf(req.Options)
		req.Options.ExpectedRevision = nil
	}
	var listing problem.List
	receipt, err := wr.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		cmd, err := ending.build(state)
		if err != nil {
			return nil, err
		}
		state, env, err := environmentAfterHolds(ctx, state, scope)
		if err != nil {
			return nil, err
		}
		if expected != nil {
			if err := env.CheckRevision(cmd, *expected); err != nil {
				return nil, err
			}
		}
		plans := state.PlansHeldOnlyBy(env, unbatched(cmd))
		listing = append(warnings.OfResumedPlans(plans), warnings.OfUnresumedReleases(env, unbatched(cmd))...)
		return withResumes(state, env, cmd, plans)
	}))
	if err != nil {
		return nil, err
	}
	addWarnings(receipt, listing...)
	return receipt, nil
}

// withResumes returns one write that ends a stop and resumes plans.
func withResumes(state *fsm.State, env *fsm.Environment, ending fsm.Command, plans []fsm.HeldPlan) (fsm.Command, error) {
	if len(plans) == 0 {
		return ending, nil
	}
	ids := make([]string, len(plans))
	for i, plan := range plans {
		ids[i] = plan.ID
	}
	resumes, launches, err := resumeCommands(state, env, ids)
	// The audit event of a flag is named for its last command, and must report the unkill.
	return fsm.Batch{Scope: scopeOfEnvironment(env), Commands: slices.Concat(resumes, unbatched(ending), launches)}, err
}

// environmentAfterHolds returns a state and its environment without possible stops.
func environmentAfterHolds(ctx context.Context, state *fsm.State, scope model.Scope) (*fsm.State, *fsm.Environment, error) {
	state, err := state.AfterHolds(ctx, scope)
	if err != nil {
		return nil, nil, err
	}
	env, err := source.FindEnvironment(state, scope)
	return state, env, err
}
