package operations

import (
	"context"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/source"
)

// Experiments holds the operations on experiments and their metrics.
type Experiments struct{ *writer }

// Put creates an experiment or updates a draft.
func (e Experiments) Put(ctx context.Context, req Request, scope model.Scope, plan *model.ExperimentPlan) (*hoistv1.Receipt, error) {
	receipt, err := e.write(ctx, req, fixedCommand(fsm.PutExperiment{Scope: scope, Plan: plan}))
	if err != nil {
		return nil, err
	}
	if env, ok := e.store.State().Environment(scope.Tenant, scope.Environment); ok {
		addWarnings(receipt, warnings.OfControl(env, plan)...)
	}
	return receipt, nil
}

// Transition performs an action: start, pause, resume, ship, keep or archive. fsm checks that the current state permits it. With enable, a
// start
// first enables the flag if it is disabled.
func (e Experiments) Transition(ctx context.Context, req Request, c fsm.TransitionExperiment, enable bool) (*hoistv1.Receipt, error) {
	const code = "experiment.enable"
	denied := req.Caller.May(auth.Permission{Verb: c.Verb()}, c.Environment)
	if c.Action == model.ExperimentShip && !enable { // it needs the current verdicts of the guardrails
		return e.write(ctx, req, computedCommand(func(*fsm.State) (fsm.Command, error) { return c, nil }))
	}
	// The change request to which a start is added may enable the flag itself.
	if !enable && (c.Action != model.ExperimentStart || denied != nil || req.Options.GetChangeId() != "") {
		return e.write(ctx, req, fixedCommand(c))
	}
	return e.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		if c.Action != model.ExperimentStart {
			return nil, FieldProblem("/enable", code, "only the action start enables the flag")
		}
		if denied != nil { // errors reveal the flag
			return nil, denied
		}
		env, err := source.FindEnvironment(state, c.Scope)
		if err != nil {
			return nil, err
		}
		x, ok := env.Experiment(c.Key)
		if !ok || x.State != model.ExperimentDraft { // fsm reports that
			return c, nil
		}
		if !enable {
			return c, checkScheduledEnable(env, x, c)
		}
		enabling, err := enableFlag(state, env, x.Flag, x.Controls, code)
		return enabling.followedBy(c.Scope, c), err
	}))
}

// checkScheduledEnable rejects the start of a draft whose control users get only because a schedule enables the flag. fsm rejects that
// start too, but advises --enable, which needs the off variant as the control.
func checkScheduledEnable(env *fsm.Environment, x *model.Experiment, c fsm.Command) error {
	if record, ok := env.Flag(x.Flag); ok {
		f := record.Flag()
		if schedule := warnings.HoldingSchedule(env, f.Key, true); schedule != "" && !f.Enabled && !f.Archived && f.Off != x.Control() {
			return problem.WithAdvice(fsm.TargetOf(c).Annotate(&model.Error{Kind: model.KindConflict, Op: c.Verb(),
				Detail: fmt.Sprintf("flag %s is enabled only by schedule %s", f.Key, schedule)}),
				fmt.Sprintf("to keep what users get, first run: hoist flag enable %s -e %s", f.Key, env.Key()))
		}
	}
	return nil
}

// Delete deletes a draft.
func (e Experiments) Delete(ctx context.Context, req Request, scope model.Scope, key string) (*hoistv1.Receipt, error) {
	return e.write(ctx, req, fixedCommand(fsm.DeleteExperiment{Scope: scope, Key: key}))
}

// After returns an experiment as of the receipt's write. It is nil after a dry run, while the write awaits approval, or if the experiment
// has changed again.
func (e Experiments) After(scope model.Scope, key string, receipt *hoistv1.Receipt) (*fsm.State, *fsm.Environment, *model.Experiment) {
	if state, env := e.writtenEnvironment(scope, receipt); env != nil {
		if x, ok := env.Experiment(key); ok && x.Revision == receipt.GetObjectRevision() {
			return state, env, x
		}
	}
	return nil, nil, nil
}

// Results analyzes an experiment. With history it includes earlier data points. It returns nil on a server without an Analyzer.
func (e Experiments) Results(state *fsm.State, env *fsm.Environment, x *model.Experiment, history bool) *hoistv1.ExperimentResults {
	if e.analyzer == nil {
		return nil
	}
	results := e.analyzer.Results(x, state.Now(), history)
	if cause := unreachableCause(env, x); cause != "" {
		warning := "no users can enter the experiment: " + cause
		results.Notes = append(results.Notes, warning)
		if results.GetVerdict() == "nobody" {
			results.Words, results.Explanation = warning, warning
		} else {
			results.Words += "; " + warning
			results.Explanation = strings.TrimPrefix(results.GetExplanation()+"; "+warning, "; ")
		}
	}
	return results
}

// ListExperiments returns the experiments of an environment that have a flag and a state. An empty filter matches all.
func ListExperiments(env *fsm.Environment, flag, state string) (out []*model.Experiment, err error) {
	for _, x := range env.Experiments() {
		if (flag == "" || x.Flag == flag) && (state == "" || strings.EqualFold(string(x.State), state)) {
			out = append(out, x)
		}
	}
	return out, CheckOneOf("state", state, ExperimentStates...)
}

// PutMetric creates or replaces a metric. It rejects a Prometheus address that this server may not query, and leaves other problems to fsm.
func (e Experiments) PutMetric(ctx context.Context, req Request, scope model.Scope, m *model.OutcomeMetric) (*hoistv1.Receipt, error) {
	return e.write(ctx, req, computedCommand(func(*fsm.State) (fsm.Command, error) {
		if e.analyzer != nil && !m.PerUser() && len(m.Check()) == 0 {
			if err := e.analyzer.Reaches(scope.Tenant, m.Prometheus.Endpoint()); err != nil {
				return nil, FieldProblem("/prometheus/address", "metric.address", err.Error())
			}
		}
		return fsm.PutMetric{Scope: scope, Metric: m}, nil
	}))
}

// DeleteMetric deletes a metric.
func (e Experiments) DeleteMetric(ctx context.Context, req Request, scope model.Scope, key string) (*hoistv1.Receipt, error) {
	return e.write(ctx, req, fixedCommand(fsm.DeleteMetric{Scope: scope, Key: key}))
}

// unreachableCause returns why no user can get a treatment of a running experiment, or "". It uses the check that makes a rollout wait.
func unreachableCause(env *fsm.Environment, x *model.Experiment) string {
	if x.State != model.ExperimentRunning {
		return ""
	}
	return env.Snapshot().UnreachableReason(x.Flag, x.Owner(), x.Arms[1].Variant, x.SplitBy)
}

// FindExperiment returns an experiment, or an error that names the remedy.
func FindExperiment(env *fsm.Environment, key string) (*model.Experiment, error) {
	x, ok := env.Experiment(key)
	if !ok {
		return nil, problem.WithAdvice(
			problem.Lookup(model.ObjectExperiment, key, &model.Error{Kind: model.KindNotFound, Op: "find experiment",
				Detail: "environment " + env.Key() + " has no such experiment"}),
			"`hoist experiment list` lists them",
		)
	}
	return x, nil
}

// ExperimentStates are the valid values of the state filter.
var ExperimentStates = []string{
	string(model.ExperimentDraft), string(model.ExperimentRunning), string(model.ExperimentPaused), string(model.ExperimentCompleted),
	string(model.ExperimentArchived),
}

// Plan computes the sample size of an experiment.
func (e Experiments) Plan(ctx context.Context, r *hoistv1.PlanExperimentRequest) (*hoistv1.PlanExperimentResponse, error) {
	p, ok := e.analyzer.(planner)
	if !ok {
		return nil, problem.WithAdvice(&model.Error{
			Kind:   model.KindIllegal,
			Op:     "plan experiment",
			Detail: "this server does not analyze experiments",
		}, "use hoist experiment plan")
	}
	return p.Plan(ctx, r)
}
