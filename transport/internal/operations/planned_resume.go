package operations

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/leader/coverage"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
)

// This file resumes plans: schedules, change requests, promotions and rollouts.

// resumeTogether resumes plans of any kind in one write, which needs one approval.
func (s Schedules) resumeTogether(ctx context.Context, req Request, scope model.Scope, ids []string) (*hoistv1.ScheduleReceipt, error) {
	resume := computedCommand(func(state *fsm.State) (fsm.Command, error) {
		state, env, err := environmentAfterHolds(ctx, state, scope)
		if err != nil {
			return nil, err
		}
		resumes, launches, err := resumeCommands(state, env, ids)
		return asOneCommand(scope, append(resumes, launches...)), err
	})
	for _, id := range ids {
		if _, _, isRequest := s.store.State().Change(scope.Tenant, id); !isRequest {
			continue
		}
		// The effect of a request may depend on the others, so the leader compares it after the resume.
		renewal, err := s.renewRequest(ctx, req, scope, id, resume, false)
		if err != nil {
			return nil, err
		}
		if renewal.GetDryRun() { // the resume cannot be tried without it
			return &hoistv1.ScheduleReceipt{Receipt: renewal}, nil
		}
	}
	receipt, err := s.write(ctx, req, resume)
	if err != nil {
		return nil, err
	}
	return s.scheduleAfter(scope, ids[0], receipt), nil
}

// resumeCommands returns the commands that resume some plans. Those of rollouts are launches, which must come last in a write.
func resumeCommands(state *fsm.State, env *fsm.Environment, ids []string) (resumes, launches []fsm.Command, _ error) {
	scope := scopeOfEnvironment(env)
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if c, isRequest := env.Change(id); isRequest {
			resumes = append(resumes, plannedChange{state, env, c}.resumeCommand(true))
			continue
		}
		if _, isRollout := env.Rollout(id); isRollout {
			launches = append(launches, fsm.TransitionRollout{Scope: scope, ID: id, Action: model.RolloutActionResume})
			continue
		}
		x, err := findSchedule(env, id)
		if err != nil {
			return nil, nil, err
		}
		resumes = append(
			resumes,
			fsm.SwitchSchedule{Scope: scope, Flag: x.Flag, Rule: fileRule(x.Schedule), ID: x.Schedule.ID, Running: true},
		)
	}
	return resumes, launches, nil
}

func scopeOfEnvironment(env *fsm.Environment) model.Scope {
	return model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
}

func (s Schedules) resumeRollout(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	receipt, err := s.write(ctx, req, fixedCommand(fsm.TransitionRollout{Scope: scope, ID: id, Action: model.RolloutActionResume}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ScheduleReceipt{Receipt: receipt}
	if _, env := s.writtenEnvironment(scope, receipt); env != nil {
		if r, exists := env.Rollout(id); exists && r.Phase.Live() {
			out.PlannedWrite = plannedRollout(r)
		}
	}
	return out, nil
}

// resumeRequest resumes a request or promotion in up to three writes. The first bases it on the present state, the second ends its hold or
// opens a request for that, and the third applies it if it has its approvals and no time to wait for.
func (s Schedules) resumeRequest(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	if err := req.Caller.May(auth.Permission{Verb: fsm.ResumeChange{}.Verb()}, scope.Environment); err != nil {
		return nil, err
	}
	if err := s.awaitAcknowledged(ctx); err != nil {
		return nil, err
	}
	req.Options = proto.CloneOf(cmp.Or(req.Options, &hoistv1.WriteOptions{}))
	resume := computedCommand(func(state *fsm.State) (fsm.Command, error) {
		plan, err := findPlannedRequest(ctx, state, scope, id)
		if err != nil {
			return nil, err
		}
		return plan.resumeCommand(goesIntoRequest(req.Options) || plan.startsLater()), nil
	})
	renewal, err := s.renewRequest(ctx, req, scope, id, resume, true)
	if err != nil {
		return nil, err
	}
	if renewal.GetDryRun() { // the resume cannot be tried without it
		return &hoistv1.ScheduleReceipt{Receipt: renewal}, nil
	}
	receipt, err := s.write(ctx, req, resume)
	if err != nil {
		return nil, err
	}
	plan, err := findPlannedRequest(ctx, s.store.State(), scope, id)
	if err != nil {
		return nil, err
	}
	switch {
	case goesIntoRequest(req.Options) || !plan.isReadyToApply():
	case receipt.GetDryRun():
		preview := new(changereview.Preview).Of(plan.state, plan.env, plan.change)
		receipt.Effect, receipt.Warnings = previewEffect(preview, effect.Options{}), nil
	case receipt.GetChanged():
		if receipt, err = s.applyAfter(ctx, req.WithResume(true), plan.env, id, receipt); err != nil {
			return nil, withMoreDetail(err, "it is resumed, and stays open")
		}
		return &hoistv1.ScheduleReceipt{Receipt: receipt}, nil
	}
	out := &hoistv1.ScheduleReceipt{Receipt: receipt}
	if plan.change.Open() {
		out.PlannedWrite = plannedRequest(plan.state, plan.env, plan.change)
	}
	return out, nil
}

// renewRequest writes the renewal of a held request, if it needs one, and otherwise returns nil. A renewal discards approvals, so the
// resume is tried first.
func (s Schedules) renewRequest(
	ctx context.Context, req Request, scope model.Scope, id string, resume commandBuilder, comparesEffect bool,
) (*hoistv1.Receipt, error) {
	plan, err := findPlannedRequest(ctx, s.store.State(), scope, id)
	if err != nil {
		return nil, err
	}
	renewal, err := plan.renewal(comparesEffect)
	if err != nil || renewal == nil {
		return nil, err
	}
	trial := req
	trial.Options = proto.CloneOf(cmp.Or(req.Options, &hoistv1.WriteOptions{}))
	trial.Options.DryRun, trial.Options.OmitEffect = true, true
	if _, err := s.write(ctx, trial, resume); err != nil {
		return nil, err
	}
	options := &hoistv1.WriteOptions{
		Comment:   req.Options.GetComment(),
		Confirmed: req.Options.GetConfirmed(),
		DryRun:    req.Options.GetDryRun(),
	}
	if req.Options.GetRequestId() != "" {
		options.RequestId = partID(req.Options.GetRequestId()+" "+id, 0)
	}
	req.Options = options
	return s.writeOnce(ctx, req, fixedCommand(renewal))
}

// plannedChange is a request or promotion in a state without possible stops.
type plannedChange struct {
	state  *fsm.State
	env    *fsm.Environment
	change *fsm.Change
}

func findPlannedRequest(ctx context.Context, state *fsm.State, scope model.Scope, id string) (plannedChange, error) {
	state, env, err := environmentAfterHolds(ctx, state, scope)
	if err != nil {
		return plannedChange{}, err
	}
	c, exists := env.Change(id)
	if !exists {
		_, err = findSchedule(env, id)
		return plannedChange{}, err
	}
	return plannedChange{state, env, state.WithRequiredApprovals(env, c)}, nil
}

func (p plannedChange) scope() model.Scope { return scopeOfEnvironment(p.env) }

// renewal returns the command that bases a held request or promotion on the present state, or nil if it needs none. With
// comparesEffect, a request whose effect has grown needs one too.
func (p plannedChange) renewal(comparesEffect bool) (fsm.Command, error) {
	switch {
	case p.change.Hold == nil:
		return nil, nil
	case p.change.Kind == fsm.ChangePromotion:
		return fsm.TransitionChange{Scope: p.scope(), ID: p.change.ID, Action: fsm.ChangeActionValidate}, nil
	}
	hasGrown := comparesEffect && coverage.Of(p.state, p.env, p.change, changereview.CurrentTime(p.state)).Uncovered() != ""
	return p.env.ResolvingEdit(p.change, hasGrown)
}

// resumeCommand returns the command that ends the hold. runsIfOverdue is for a caller that does not apply the request itself afterwards.
func (p plannedChange) resumeCommand(runsIfOverdue bool) fsm.Command {
	resume := fsm.ResumeChange{Scope: p.scope(), ID: p.change.ID, RunsIfOverdue: runsIfOverdue}
	if p.change.Hold != nil {
		resume.Stop = p.change.Hold.Stop
	}
	return resume
}

func (p plannedChange) hasApprovals() bool {
	return p.change.Open() && p.change.Status != fsm.ChangeInvalid && p.change.ValidApprovals() >= p.change.Required
}

// startsLater reports whether the request waits for its start time, or for its distance from a late raise.
func (p plannedChange) startsLater() bool {
	return p.env.ChangeTime(p.change).At > changereview.CurrentTime(p.state).UnixMilli()
}

// isReadyToApply reports whether only its hold has kept the request from running.
func (p plannedChange) isReadyToApply() bool {
	isAutomatic := p.change.StartTime() != 0 || p.change.AutoApply // the author of any other request chooses when to apply it
	return isAutomatic && !p.startsLater() && p.hasApprovals()
}
