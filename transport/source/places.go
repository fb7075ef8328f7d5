package source

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/trace"
	"github.com/hoistflags/hoist/transport/wire"
)

// Place holds the per-environment state for serving evaluations: the live snapshot, resolved counters and handler caches.
type Place struct {
	Use     *client.Use // records which flags are evaluated
	People  *People     // recent contexts for previews; nil if previews are off
	Clients *clients.Environment
	Usage   *usage.Meter // counts evaluations by application; may be nil
	Scope   model.Scope
	Live    *evaluator.Live
	Counts  [metrics.APIs]metrics.Counters
	Cohort  *metrics.Cohorts // counts what rollouts serve
	Cache   sync.Map         // per-handler data derived from the flags; freed with the environment

	isFiltered bool // Live holds only the flags of a scope; see Places.For
	filtered   filteredPlaces
}

// Count records one evaluation of a flag in the metrics.
func (p *Place) Count(d metrics.API, flag string, r *evaluator.Result) {
	p.Counts[d].Count(r.Reason, r.ErrorCode)
	p.Cohort.Count(p.Scope, flag, r)
}

// RecordUse records that an application evaluated a flag by its key.
func (p *Place) RecordUse(a usage.Application, flag *evaluator.Compiled, r *evaluator.Result, c *evaluator.Context) {
	p.Use.Named(flag)
	p.Usage.Evaluated(a, flag, r.Variant, c)
	p.People.Record(originOf(a), c)
}

// RecordBulkUse records that an application evaluated all flags in one request.
func (p *Place) RecordBulkUse(a usage.Application, c *evaluator.Context) {
	p.Use.Whole()
	p.Usage.Bulk(a, c)
	p.People.Record(originOf(a), c)
}

// RecordSubscription records that an application receives flags and may use any of them without reporting it. c may be nil.
func (p *Place) RecordSubscription(a usage.Application, c *evaluator.Context) {
	p.Use.Whole()
	p.Usage.Subscribed(a, c)
	if c != nil {
		p.People.Record(originOf(a), c)
	}
}

func originOf(a usage.Application) Origin { return Origin{a.Name, a.ClientToken} }

// Places is the registry of served environments. A lookup is one atomic load and one map access; additions copy the map. It holds only
// environments that exist, so requests cannot make it grow.
type Places struct {
	Source       Source
	Clients      clients.Registry
	Usage        usage.Sink // nil: evaluations are not counted; set before the first request
	meters       *metrics.Set
	cohort       *metrics.Cohorts
	shown        Exposures                              // nil if exposures are not recorded
	people       bool                                   // environments record recent contexts
	reportedOnly bool                                   // only the contexts that SDKs report, not those of evaluations
	Traces       *trace.Evaluations                     // nil: none; set before the first request
	Others       map[model.Scope]*Others                // an edge's federated sources; set before the first request
	Known        atomic.Pointer[map[model.Scope]*Place] // copy-on-write
	add          sync.Mutex                             // serializes updates of Known
}

// Exposures receives the evaluations that an experiment assigned. It must not block or retain either pointer, and must clone any context
// string that it keeps, because they may point into a pooled request buffer.
type Exposures interface {
	Exposed(scope model.Scope, flag string, r *evaluator.Result, c *evaluator.Context)
}

// NewPlaces returns the registry for the environments of a source. shown may be nil if exposures are not recorded.
func NewPlaces(from Source, m *metrics.Set, c *metrics.Cohorts, shown Exposures) *Places {
	s := &Places{Source: from, meters: m, cohort: c, shown: shown}
	s.Known.Store(&map[model.Scope]*Place{})
	return s
}

// Remember enables the recording of recent contexts for previews. It must be called before the first request.
func (s *Places) Remember() { s.people = true }

// RememberReported is like Remember, but records only the contexts that SDKs and edges report.
func (s *Places) RememberReported() { s.people, s.reportedOnly = true, true }

// Find returns an environment's Place, or nil if the environment does not exist.
func (s *Places) Find(scope model.Scope) *Place {
	if p := (*s.Known.Load())[scope]; p != nil {
		return p
	}
	live, ok := s.Source.Live(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	s.add.Lock()
	defer s.add.Unlock()
	old := *s.Known.Load()
	// Another request may have added it while this one waited for the lock.
	if p := old[scope]; p != nil {
		return p
	}
	p := &Place{Use: s.Source.Use(scope), Clients: s.Clients.Environment(scope), Scope: scope, Live: live, Cohort: s.cohort}
	if s.Usage != nil {
		p.Usage = s.Usage.Meter(scope)
	}
	if s.people {
		p.People = newPeople(contextMemoryBudget)
		p.People.reportedOnly = s.reportedOnly
	}
	for api := range metrics.APIs {
		p.Counts[api] = s.meters.Reasons(scope, api)
	}
	next := maps.Clone(old)
	next[scope] = p
	s.replace(next)
	return p
}

// ForgetDeleted removes the state and metrics of deleted environments.
func (s *Places) ForgetDeleted() {
	for scope := range *s.Known.Load() {
		if _, ok := s.Source.Live(scope.Tenant, scope.Environment); !ok {
			// Remove the metrics first, so that a recreated environment does not get counters that are about to be deleted.
			s.meters.Forget(scope)
			s.cohort.Forget(scope)
			s.Forget(scope)
		}
	}
}

// Forget removes the state of a deleted environment, including its recent contexts.
func (s *Places) Forget(scope model.Scope) {
	s.add.Lock()
	defer s.add.Unlock()
	next := maps.Clone(*s.Known.Load())
	delete(next, scope)
	s.Clients.Forget(scope)
	if s.Usage != nil {
		s.Usage.Forget(scope)
	}
	s.replace(next)
}

// replace publishes next and divides the recent-context budget equally among its environments. The caller holds s.add.
func (s *Places) replace(next map[model.Scope]*Place) {
	for _, p := range next {
		p.People.setBudget(contextMemoryBudget / len(next))
	}
	s.Known.Store(&next)
}

// Exposed records the exposures of a single-flag evaluation: that of the flag, and those of the prerequisites that it evaluated. r is the
// result before any of its fields are hidden from the caller.
func (s *Places) Exposed(p *Place, flag string, r *evaluator.Result, c *evaluator.Context) {
	if s.shown == nil {
		return
	}
	if r.Label != "" { // only labelled results can come from an experiment
		s.shown.Exposed(p.Scope, flag, r, c)
	}
	snapshot := p.Live.Snapshot()
	if compiled, _, ok := snapshot.Flag(flag); ok && r.ErrorCode == "" {
		snapshot.VisitPrerequisites(compiled, c, func(prerequisite *evaluator.Compiled, r *evaluator.Result) {
			if r.Label != "" {
				s.shown.Exposed(p.Scope, prerequisite.Key(), r, c)
			}
		})
	}
}

// Get returns the Place with all flags of an environment, or an error if the environment is missing or not ready. Handlers that serve
// server or client tokens must use For.
func (s *Places) Get(scope model.Scope) (*Place, error) {
	p := s.Find(scope)
	if p == nil || p.Live.Snapshot().Epoch() == "" {
		return nil, s.Source.Missing(scope)
	}
	return p, nil
}

// Snapshot returns the current snapshot and the position to report with it. The position is read first: a server publishes snapshots before
// advancing it, so the snapshot is at least as new.
func (s *Places) Snapshot(p *Place) (*evaluator.Snapshot, wire.Place) {
	epoch, revision := s.Source.At(p.Scope)
	snapshot := p.Live.Snapshot()
	if epoch != snapshot.Epoch() { // the state was replaced in between
		revision = 0
	}
	return snapshot, wire.Place{Epoch: snapshot.Epoch(), Revision: max(revision, snapshot.Revision()), AgeMs: s.Source.Age(p.Scope).Milliseconds()}
}
