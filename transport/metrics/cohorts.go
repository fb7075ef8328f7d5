package metrics

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Cohorts counts evaluations of flags under an active rollout by served variant, so that canary analysis can check that there was traffic.
// Other flags are not counted, which bounds the label cardinality.
type Cohorts struct {
	total *prometheus.CounterVec
	store *fsm.Store   // nil on an edge, which has no rollout state
	mu    sync.RWMutex // guards known
	known map[cohort]prometheus.Counter
}

type cohort struct {
	scope                  model.Scope
	flag, variant, rollout string
}

func (c cohort) labels() []string {
	return []string{c.scope.Tenant, c.scope.Environment, c.flag, c.variant, c.rollout}
}

// maxCohorts is the number of series at which those of ended rollouts are removed. Otherwise every rollout would leak series.
const maxCohorts = 4096

// NewCohorts registers the counter. store is used to find the active rollouts.
func NewCohorts(registry prometheus.Registerer, store *fsm.Store) (*Cohorts, error) {
	c := &Cohorts{store: store, known: map[cohort]prometheus.Counter{}, total: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "hoist_cohort_evaluations_total",
		Help: "Evaluations of flags on an active rollout, by the variant served. Compare it with the rollout's current percentage.",
	}, []string{"tenant", "environment", "flag", "variant", "rollout"})}
	return c, registry.Register(c.total)
}

// Count records one evaluation. Most results have no label and cost one comparison.
func (c *Cohorts) Count(scope model.Scope, flag string, r *evaluator.Result) {
	if r.Label == "" {
		return
	}
	rollout, ok := strings.CutPrefix(strings.TrimPrefix(model.BaseLabel(r.Label), model.OwnerExperiment), model.OwnerRollout)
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
		c.dropEnded()
	}
	counter := c.total.WithLabelValues(key.labels()...)
	c.known[key] = counter
	return counter
}

// Forget removes the series of a deleted environment.
func (c *Cohorts) Forget(scope model.Scope) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.known {
		if key.scope == scope {
			delete(c.known, key)
			c.total.DeleteLabelValues(key.labels()...)
		}
	}
}

// dropEnded removes the series of rollouts that have ended.
func (c *Cohorts) dropEnded() {
	for key := range c.known {
		if c.store == nil { // an edge cannot tell which rollouts are active, so it resets all series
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
