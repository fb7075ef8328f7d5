package metrics

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// Cohorts counts evaluations of flags on a live rollout, by what was served: the numbers that an analysis of the canary
// needs to know whether it had any traffic. Flags that nothing controls are not counted, so flag keys never become labels
// on their own.
type Cohorts struct {
	total *prometheus.CounterVec
	store *fsm.Store   // without rollouts at an edge
	mu    sync.RWMutex // guards known
	known map[cohort]prometheus.Counter
}

type cohort struct {
	scope                  fsm.Scope
	flag, variant, rollout string
}

func (c cohort) labels() []string {
	return []string{c.scope.Tenant, c.scope.Environment, c.flag, c.variant, c.rollout}
}

// maxCohorts is how many counters there may be before those of ended rollouts are dropped. Without a limit every rollout would
// leave some behind, here and in Prometheus.
const maxCohorts = 4096

// NewCohorts registers the counter. store tells which rollouts are still live.
func NewCohorts(registry prometheus.Registerer, store *fsm.Store) (*Cohorts, error) {
	c := &Cohorts{store: store, known: map[cohort]prometheus.Counter{}, total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "hoist_cohort_evaluations_total", Help: "Evaluations of flags on an active rollout, by the variant served. Compare it with the share that the rollout should have.",
	}, []string{"tenant", "environment", "flag", "variant", "rollout"})}
	return c, registry.Register(c.total)
}

// Count notes what was served. Most results carry no label, and cost one comparison.
func (c *Cohorts) Count(scope fsm.Scope, flag string, r *evaluator.Result) {
	if r.Label == "" {
		return
	}
	rollout, ok := strings.CutPrefix(strings.TrimPrefix(r.Label, fsm.OwnerExperiment), fsm.OwnerRollout) // see fsm.Rollout.Label
	if !ok || rollout == "" {
		return
	}
	key := cohort{scope, flag, r.Variant, rollout}
	c.mu.RLock()
	counter, ok := c.known[key]
	c.mu.RUnlock()
	if !ok {
		counter = c.add(key)
	}
	counter.Inc()
}

func (c *Cohorts) add(key cohort) prometheus.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.known) >= maxCohorts {
		c.drop()
	}
	counter := c.total.WithLabelValues(key.labels()...)
	c.known[key] = counter
	return counter
}

// Forget removes the series of a deleted environment.
func (c *Cohorts) Forget(scope fsm.Scope) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.known {
		if key.scope == scope {
			delete(c.known, key)
			c.total.DeleteLabelValues(key.labels()...)
		}
	}
}

// drop forgets the cohorts of rollouts that have ended.
func (c *Cohorts) drop() {
	for key := range c.known {
		if c.store == nil { // an edge knows no rollouts: the counters begin anew
			delete(c.known, key)
			c.total.DeleteLabelValues(key.labels()...)
			continue
		}
		if env, ok := c.store.State().Environment(key.scope.Tenant, key.scope.Environment); ok {
			if r, found := env.Rollout(key.rollout); found && r.Phase.Live() {
				continue
			}
		}
		delete(c.known, key)
		c.total.DeleteLabelValues(key.labels()...)
	}
}
