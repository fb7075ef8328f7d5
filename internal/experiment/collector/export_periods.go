package collector

import (
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Events alone do not determine a result: the end of an experiment cuts off users whose window is open, and a rollout skips users around
// each change of its weight. So every server also exports which first exposures count, whenever a subject changes its state or weights.

// Period is a time range with constant weights. A metric counts the users who were first exposed in it.
type Period struct {
	Label     string // of the exposures
	State     string // of the experiment, or the phase of the rollout
	Metric    string
	StartedAt time.Time                // of the experiment, or of the rollout's attempt
	Number    int                      // from 1
	Weights   map[string]model.Percent // by variant
	From      time.Time
	Until     time.Time // exclusive; zero while the period is open. A later export may move it to an earlier time
}

// exportedPeriods remembers the subjects whose periods this server has exported since its start.
type exportedPeriods struct {
	mu   sync.Mutex
	byID map[uint64]*subject // without accounts
}

// lifecycle returns the state of the subject, and whether it has stopped counting.
func (s *subject) lifecycle() (state string, ended bool) {
	if s.rollout != nil {
		return string(s.rollout.Phase), !s.rollout.Phase.Live()
	}
	return string(s.experiment.State), !s.experiment.State.Live()
}

// periods returns the periods of all metrics that count users. They match the time ranges of nextBlocks.
func (s *subject) periods() (out []Period) {
	state, ended := s.lifecycle()
	for metric, m := range s.metrics {
		if !m.Metric.PerUser() {
			continue
		}
		for i, round := range s.rounds {
			p := Period{Label: s.label, State: state, Metric: m.Metric.Key, StartedAt: s.startedAt(), Number: i + 1,
				Weights: map[string]model.Percent{}, From: time.UnixMilli(round.At).Add(s.settleTime)}
			for arm, variant := range s.arms {
				p.Weights[variant] = round.Shares[arm]
			}
			if i+1 < len(s.rounds) {
				p.Until = s.roundCutoff(metric, time.UnixMilli(s.rounds[i+1].At))
			}
			if counted := time.UnixMilli(m.Until); ended && (p.Until.IsZero() || counted.Before(p.Until)) {
				p.Until = counted
			}
			if !p.Until.IsZero() && p.Until.Before(p.From) {
				p.Until = p.From
			}
			out = append(out, p)
		}
	}
	return out
}

// reloaded returns the subject as of another state, also if it has ended. It returns nil if it was deleted or has begun another attempt.
func (s *subject) reloaded(state *fsm.State) (current *subject) {
	env, ok := state.Environment(s.scope.Tenant, s.scope.Environment)
	if !ok {
		return nil
	}
	if s.rollout != nil {
		if r, ok := env.Rollout(s.rollout.ID); ok && len(r.Rounds) > 0 {
			current = newRolloutSubject(s.scope, r)
		}
	} else if x, ok := env.Experiment(s.experiment.Key); ok && len(x.Rounds) > 0 {
		current = newExperimentSubject(s.scope, x)
	}
	if current == nil || current.id != s.id {
		return nil
	}
	return current
}

// exportPeriods exports the periods of the subjects that have started, changed or ended. If the export drops them, the next call repeats
// them. With completed, it also searches for experiments that ended while this server was down.
func (c *Collector) exportPeriods(completed bool) {
	if c.cfg.ExportPeriods == nil {
		return
	}
	exported := &c.exportedPeriods
	exported.mu.Lock()
	defer exported.mu.Unlock()
	if exported.byID == nil {
		exported.byID = map[uint64]*subject{}
	}
	running, state := c.running.Load(), c.cfg.Store.State()
	for _, s := range running.byID {
		c.exportIfChanged(s)
	}
	for id, last := range exported.byID {
		if _, ended := last.lifecycle(); running.byID[id] != nil || ended && !completed {
			continue
		}
		current := last.reloaded(state)
		if current == nil || c.exportIfChanged(current) && current.isHistory() {
			delete(exported.byID, id)
		}
	}
	if !completed {
		return
	}
	for _, tenant := range state.Tenants() {
		for _, env := range state.Environments(tenant) {
			for _, x := range env.Experiments() {
				if x.State == model.ExperimentCompleted {
					c.exportIfChanged(newExperimentSubject(model.Scope{Tenant: tenant, Environment: env.Key()}, x))
				}
			}
		}
	}
}

// isHistory reports whether exportPeriods can no longer find the subject: it is an archived experiment, or a rollout that has ended.
func (s *subject) isHistory() bool {
	_, ended := s.lifecycle()
	return ended && (s.rollout != nil || s.experiment.State == model.ExperimentArchived)
}

// exportIfChanged reports whether the export has the subject's current periods. The caller holds exportedPeriods.mu.
func (c *Collector) exportIfChanged(s *subject) bool {
	if last := c.exportedPeriods.byID[s.id]; last != nil && len(last.rounds) == len(s.rounds) {
		before, _ := last.lifecycle()
		if now, _ := s.lifecycle(); now == before {
			return true
		}
	}
	if !c.cfg.ExportPeriods(s.scope, c.cfg.Now(), s.periods()) {
		return false
	}
	c.exportedPeriods.byID[s.id] = &subject{id: s.id, scope: s.scope, rounds: s.rounds, experiment: s.experiment, rollout: s.rollout}
	return true
}
