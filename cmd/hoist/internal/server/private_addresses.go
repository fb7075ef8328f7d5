// This file rejects the metrics and gates with a private address before they start. Each query is checked again when it connects.

package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

// lookupTimeout limits how long DNS delays a write or a status request.
const lookupTimeout = time.Second

// checkPrivateAddresses returns model.Problems if a tenant may not query an address of a plan.
func (i *integrations) checkPrivateAddresses(ctx context.Context, tenant string, plan *model.Plan) error {
	network, sources := i.targets.Load().network, i.current.Load().providers
	for _, m := range plan.Metrics() {
		if err := network.Check(ctx, sources, tenant, m.Provider()); err != nil {
			return model.Problems{{Field: "/metrics/" + m.Name, Code: "plan.address", Message: err.Error()}}
		}
	}
	for at, g := range plan.StepGates() {
		if !g.QueriesServer() {
			continue
		}
		if err := network.Check(ctx, sources, tenant, g.Metric().Provider()); err != nil {
			return model.Problems{{Field: at, Code: "plan.address", Message: err.Error()}}
		}
	}
	return nil
}

// checkPrometheusAddress returns an error if a tenant may not query a Prometheus server.
func (i *integrations) checkPrometheusAddress(tenant, address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	request := model.MetricProvider{Name: "prometheus", Address: address}
	return i.targets.Load().network.Check(ctx, i.current.Load().providers, tenant, request)
}

// AllowsBudget returns an error if the tenant may not query the address of an error budget.
func (p plans) AllowsBudget(tenant string, budget *model.Budget) error {
	if err := p.checkPrometheusAddress(tenant, budget.Endpoint()); err != nil {
		return model.Problems{{Field: "/address", Code: "plan.address", Message: err.Error()}}
	}
	return nil
}

// guardOf returns the guard that a command would start with options, or nil. The write itself reports a guard that cannot start.
func guardOf(state *fsm.State, cmd fsm.Command, options *model.GuardOptions) *model.Guard {
	target := fsm.TargetOf(cmd)
	env, ok := state.Environment(target.Tenant, target.Environment)
	if !ok {
		return nil
	}
	g, err := state.RequestedGuard(cmd, options)
	if g == nil && err == nil && options == nil {
		g, err = state.RequestedGuard(cmd, new(env.Policy().DefaultGuard()))
	}
	if err != nil {
		return nil
	}
	return g
}

// findBlockedGuard returns why a guard cannot measure, or nil. g may be nil.
func (i *integrations) findBlockedGuard(ctx context.Context, tenant string, g *model.Guard) error {
	if g == nil {
		return nil
	}
	network, sources := i.targets.Load().network, i.current.Load().providers
	for _, m := range g.Metrics {
		if err := network.Check(ctx, sources, tenant, m.Spec.Provider()); err != nil {
			return fmt.Errorf("its guard (template %s) cannot measure: %w", g.Template, err)
		}
	}
	return nil
}

// findBlockedRollout returns why a rollout that a change request starts cannot measure, or nil.
func (i *integrations) findBlockedRollout(ctx context.Context, tenant string, c *fsm.Change) error {
	for _, cmd := range c.Commands() {
		if start, ok := cmd.(fsm.StartRollout); ok && start.Plan != nil {
			if problems, ok := errors.AsType[model.Problems](i.checkPrivateAddresses(ctx, tenant, start.Plan)); ok {
				return fmt.Errorf("its rollout of flag %s cannot measure: %s", start.Plan.Flag, problems[0].Message)
			}
		}
	}
	return nil
}

// CheckStart rejects a proposal that would start a guard or a stored rollout which cannot measure, so that nothing is released unwatched.
// Those were defined before the address was blocked. It never rejects a mitigation or an undo. It implements [rollout.StartChecker].
func (i *integrations) CheckStart(ctx context.Context, state *fsm.State, p fsm.Proposal, cmd fsm.Command) error {
	if len(i.current.Load().providers.Names()) > 0 || !fsm.StartsGuard(cmd) {
		return nil
	}
	_, appliesRequest := cmd.(fsm.TransitionChange)
	guard := guardOf(state, cmd, p.Guard)
	if guard == nil && !appliesRequest || priority.Of(state, cmd) >= priority.Stopping {
		return nil
	}
	lookups, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	target := fsm.TargetOf(cmd)
	ofGuard := i.findBlockedGuard(lookups, target.Tenant, guard)
	var ofRollout error
	commands := []fsm.Command{cmd}
	switch c := cmd.(type) {
	case fsm.Batch:
		commands = c.Commands
	case fsm.TransitionChange:
		if _, change, ok := state.Change(c.Tenant, c.ID); ok {
			commands, ofRollout = change.Commands(), i.findBlockedRollout(lookups, c.Tenant, change)
		}
	}
	if ofGuard == nil && ofRollout == nil || slices.ContainsFunc(commands, isKill) {
		return nil
	}
	var err error
	p.Command, err = fsm.EncodeCommand(cmd)
	if err != nil {
		return err
	}
	after, receipt, err := changecheck.Simulate(ctx, state, &p)
	if err != nil {
		return ctx.Err() // otherwise the write itself fails, also for a caller who may not learn the address
	}
	if _, g, isGuarded := after.Guard(target.Tenant, model.GuardID(receipt.Revision)); !isGuarded || g.Mitigation {
		ofGuard = nil
	}
	if blocked := cmp.Or(ofRollout, ofGuard); blocked != nil {
		return target.Annotate(&model.Error{Kind: model.KindInvalid, Op: cmd.Verb(), Detail: blocked.Error()})
	}
	return nil
}

func isKill(cmd fsm.Command) bool {
	_, ok := cmd.(fsm.Kill)
	return ok
}

// describeBlocked returns a message for each template, default guard and open change request that cannot measure because of a private
// address.
func (i *integrations) describeBlocked(state *fsm.State) (messages []string) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	for _, tenant := range state.Tenants() {
		for _, env := range state.Environments(tenant) {
			scope, name := model.Scope{Tenant: tenant, Environment: env.Key()}, tenant+"/"+env.Key()
			for _, t := range env.Templates() {
				if problems, ok := errors.AsType[model.Problems](i.checkPrivateAddresses(ctx, tenant, t.Example())); ok {
					messages = append(messages, fmt.Sprintf("template %s in %s cannot measure: %s", t.Key, name, problems[0].Message))
				}
			}
			if err := i.findBlockedGuard(ctx, tenant, guardOf(state, fsm.Batch{Scope: scope}, nil)); err != nil {
				messages = append(messages, fmt.Sprintf("an edit in %s is rejected by default, because %v", name, err))
			}
			for _, c := range env.Changes() {
				if !c.Open() {
					continue
				}
				err := i.findBlockedRollout(ctx, tenant, c)
				if err == nil && c.Guard != nil {
					err = i.findBlockedGuard(ctx, tenant, guardOf(state, fsm.Batch{Scope: scope}, c.Guard))
				}
				if err != nil {
					messages = append(messages, fmt.Sprintf("change request %s in %s cannot run, because %v", c.ID, name, err))
				}
			}
		}
	}
	return messages
}
