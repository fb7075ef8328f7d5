package collector

import (
	"context"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// accept notes that a metric can use an outcome. An outcome without a value does not show that a quantile is instrumented.
func (in *ingestion) accept(m *model.OutcomeMetric, o *Outcome) {
	if o.Event == m.Event && (m.Kind != model.OutcomeQuantile || o.Value > 0) && !slices.Contains(in.accepted, m.Event) {
		in.accepted = append(in.accepted, m.Event)
	}
}

// markAccepted remembers event names until recordAccepted has stored them.
func (c *Collector) markAccepted(scope model.Scope, names []string) {
	if names = c.notStored(scope, names); len(names) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.accepted[scope] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.accepted[scope], names))))
}

// notStored returns the event names that the environment's state lacks, or nil if the environment was deleted.
func (c *Collector) notStored(scope model.Scope, names []string) []string {
	env, ok := c.cfg.Store.State().Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(names), env.AcceptedEvent)
}

// recordAccepted proposes the event names that this server has accepted and the state lacks. Followers call it too, because outcomes that
// no running experiment or rollout uses never reach the leader. A name is proposed until it is stored.
func (c *Collector) recordAccepted(ctx context.Context) {
	c.mu.Lock()
	for scope, names := range c.accepted {
		c.accepted[scope] = c.notStored(scope, names)
		if len(c.accepted[scope]) == 0 {
			delete(c.accepted, scope)
		}
	}
	pending := maps.Clone(c.accepted)
	c.mu.Unlock()
	for scope, names := range pending {
		c.propose(ctx, fsm.RecordOutcomes{Scope: scope, Accepted: names})
	}
}
