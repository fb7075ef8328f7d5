// This file rejects the metrics and gates with a private address before they start. Each query is checked again when it connects.

package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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

// describeBlockedTemplates returns a message for each stored template that checkPrivateAddresses rejects.
func (i *integrations) describeBlockedTemplates(state *fsm.State) (messages []string) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	for _, tenant := range state.Tenants() {
		for _, env := range state.Environments(tenant) {
			for _, t := range env.Templates() {
				if problems, ok := errors.AsType[model.Problems](i.checkPrivateAddresses(ctx, tenant, t.Example())); ok {
					messages = append(messages, fmt.Sprintf("template %s in %s/%s cannot measure: %s", t.Key, tenant, env.Key(),
						problems[0].Message))
				}
			}
		}
	}
	return messages
}
