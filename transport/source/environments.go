package source

import (
	"cmp"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/metrics"
	"github.com/hoistflags/hoist/transport/trace"
	"github.com/hoistflags/hoist/transport/wire"
)

// ServedEnvironment holds the per-environment state for serving evaluations: the live snapshot, resolved counters and handler caches.
type ServedEnvironment struct {
	Use            *client.Use     // records which flags are evaluated
	RecentContexts *RecentContexts // recent contexts for previews; nil if previews are off
	Clients        *clients.Environment
	Usage          *usage.Meter // counts evaluations by application; may be nil
	Scope          model.Scope
	Live           *evaluator.Live
	Counts         [metrics.APIs]metrics.Counters
	Cohort         *metrics.Cohorts // counts what rollouts serve
	Cache          sync.Map         // per-handler data derived from the flags; freed with the environment

	withEarlyKills *evaluator.Live // set on an edge, unless isFiltered
	bulkSizes      bulkSizes

	isFiltered bool   // Live holds only the flags of a scope; see ServedEnvironments.For
	scopeTag   string // identifies that scope in the usage counts
	filtered   filteredEnvironments
}

// SnapshotWithEarlyKills returns the snapshot on which to evaluate a single flag. On an edge it may have kills that its revision does not
// reflect, so a response with an ETag or a position needs the snapshot of Live.
func (e *ServedEnvironment) SnapshotWithEarlyKills() *evaluator.Snapshot {
	return cmp.Or(e.withEarlyKills, e.Live).Snapshot()
}

// earlyKillSource is a Source on which a kill can overtake a large change.
type earlyKillSource interface {
	LiveWithEarlyKills(scope model.Scope) *evaluator.Live
}

// Count records one evaluation of a flag in the metrics.
func (e *ServedEnvironment) Count(d metrics.API, flag string, r *evaluator.Result) {
	e.Counts[d].Count(r.Reason, r.ErrorCode)
	e.Cohort.Count(e.Scope, flag, r)
}

// RecordUse records that an application evaluated a flag by its key.
func (e *ServedEnvironment) RecordUse(a usage.Application, flag *evaluator.Compiled, r *evaluator.Result, c *evaluator.Context) {
	e.Use.Named(flag)
	e.Usage.Evaluated(a, flag, r.Variant, c)
	e.RecentContexts.Record(originOf(a), c)
}

// RecordBulkUse records that an application evaluated all flags in one request.
func (e *ServedEnvironment) RecordBulkUse(a usage.Application, c *evaluator.Context) {
	e.RecordBulkRead(a, usage.Request, c)
}

// RecordSubscription records that an application receives flags and may use any of them without reporting it. c may be nil.
func (e *ServedEnvironment) RecordSubscription(a usage.Application, c *evaluator.Context) {
	e.RecordBulkRead(a, usage.Subscription, c)
}

// RecordBulkRead records that an application received all flags that its token can read. c may be nil.
func (e *ServedEnvironment) RecordBulkRead(a usage.Application, read usage.BulkRead, c *evaluator.Context) {
	// The log's record concerns every flag. Only the counts can limit a read to some flags, or match it with reports.
	if e.Usage == nil || !a.ClientToken && !e.isFiltered && (read == usage.Request || read == usage.Subscription) {
		e.Use.Whole()
	}
	e.Usage.Bulk(a, read, e.scopeTag, c)
	if c != nil {
		e.RecentContexts.Record(originOf(a), c)
	}
}

func originOf(a usage.Application) Origin { return Origin{a.Name, a.ClientToken} }

// ServedEnvironments is the registry of served environments. A lookup is one atomic load and one map access; additions copy the map. It
// holds only environments that exist, so requests cannot make it grow.
type ServedEnvironments struct {
	Source          Source
	Clients         clients.Registry
	Usage           usage.Sink // nil: evaluations are not counted; set before the first request
	meters          *metrics.Set
	cohort          *metrics.Cohorts
	exposures       Exposures                                          // nil if exposures are not recorded
	recordsContexts bool                                               // environments record recent contexts
	reportedOnly    bool                                               // only the contexts that SDKs report, not those of evaluations
	Traces          *trace.Evaluations                                 // nil: none; set before the first request
	Federated       map[model.Scope]*FederatedSources                  // an edge's federated sources; set before the first request
	Known           atomic.Pointer[map[model.Scope]*ServedEnvironment] // copy-on-write
	add             sync.Mutex                                         // serializes updates of Known
}

// Exposures receives the evaluations that an experiment assigned. It must not block or retain either pointer, and must clone any context
// string that it keeps, because they may point into a pooled request buffer.
type Exposures interface {
	Exposed(scope model.Scope, flag string, r *evaluator.Result, c *evaluator.Context)
}

// NewServedEnvironments returns the registry for the environments of a source. shown may be nil if exposures are not recorded.
func NewServedEnvironments(from Source, m *metrics.Set, c *metrics.Cohorts, shown Exposures) *ServedEnvironments {
	s := &ServedEnvironments{Source: from, meters: m, cohort: c, exposures: shown}
	s.Known.Store(&map[model.Scope]*ServedEnvironment{})
	return s
}

// Remember enables the recording of recent contexts for previews. It must be called before the first request.
func (s *ServedEnvironments) Remember() { s.recordsContexts = true }

// RememberReported is like Remember, but records only the contexts that SDKs and edges report.
func (s *ServedEnvironments) RememberReported() { s.recordsContexts, s.reportedOnly = true, true }

// Find returns the served environment, or nil if the environment does not exist.
func (s *ServedEnvironments) Find(scope model.Scope) *ServedEnvironment {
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
	p := &ServedEnvironment{Use: s.Source.Use(scope), Clients: s.Clients.Environment(scope), Scope: scope, Live: live, Cohort: s.cohort}
	if source, ok := s.Source.(earlyKillSource); ok {
		p.withEarlyKills = source.LiveWithEarlyKills(scope)
	}
	if s.Usage != nil {
		p.Usage = s.Usage.Meter(scope)
	}
	if s.recordsContexts {
		p.RecentContexts = newRecentContexts(contextMemoryBudget)
		p.RecentContexts.reportedOnly = s.reportedOnly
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
func (s *ServedEnvironments) ForgetDeleted() {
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
func (s *ServedEnvironments) Forget(scope model.Scope) {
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
func (s *ServedEnvironments) replace(next map[model.Scope]*ServedEnvironment) {
	for _, p := range next {
		p.RecentContexts.setBudget(contextMemoryBudget / len(next))
	}
	s.Known.Store(&next)
}

// Exposed records the exposures of a single-flag evaluation: that of the flag, and those of the prerequisites that it evaluated. r is the
// result before any of its fields are hidden from the caller.
func (s *ServedEnvironments) Exposed(p *ServedEnvironment, flag string, r *evaluator.Result, c *evaluator.Context) {
	if s.exposures == nil {
		return
	}
	if r.Label != "" { // only labelled results can come from an experiment
		s.exposures.Exposed(p.Scope, flag, r, c)
	}
	snapshot := p.SnapshotWithEarlyKills()
	if compiled, _, ok := snapshot.Flag(flag); ok && r.ErrorCode == "" {
		snapshot.VisitPrerequisites(compiled, c, func(prerequisite *evaluator.Compiled, r *evaluator.Result) {
			if r.Label != "" {
				s.exposures.Exposed(p.Scope, prerequisite.Key(), r, c)
			}
		})
	}
}

// Get returns the ServedEnvironment with all flags of an environment, or an error if the environment is missing or not ready. Handlers that
// serve server or client tokens must use For.
func (s *ServedEnvironments) Get(scope model.Scope) (*ServedEnvironment, error) {
	p := s.Find(scope)
	if p == nil || p.Live.Snapshot().Epoch() == "" {
		return nil, s.Source.Missing(scope)
	}
	return p, nil
}

// Snapshot returns the current snapshot and the position to report with it. The position is read first: a server publishes snapshots before
// advancing it, so the snapshot is at least as new.
func (s *ServedEnvironments) Snapshot(p *ServedEnvironment) (*evaluator.Snapshot, wire.Position) {
	epoch, revision := s.Source.At(p.Scope)
	snapshot := p.Live.Snapshot()
	if epoch != snapshot.Epoch() { // the state was replaced in between
		revision = 0
	}
	return snapshot, wire.Position{
		Epoch:    snapshot.Epoch(),
		Revision: max(revision, snapshot.Revision()),
		AgeMs:    s.Source.Age(p.Scope).Milliseconds(),
	}
}

// RecordRejection lists the caller of a rejected request among the clients of an environment. c.Token is its revoked or expired token; if
// it is nil, nothing is recorded. An empty environment stands for the token's only one.
func (s *ServedEnvironments) RecordRejection(c clients.Caller, environment string, sent *hoistv1.ClientStatus) {
	if c.Token == nil {
		return
	}
	if environment == "" && len(c.Token.Environments) == 1 {
		environment = c.Token.Environments[0]
	}
	if !c.Token.Covers(environment) {
		return
	}
	if p := s.Find(model.Scope{Tenant: c.Token.Tenant, Environment: environment}); p != nil {
		p.Clients.RecordRejection(c, sent)
	}
}

// RecordRejectedRequest is RecordRejection for a protocol whose clients send no status.
func (s *ServedEnvironments) RecordRejectedRequest(c clients.Caller, h http.Header) {
	s.RecordRejection(c, "", &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Application: usage.ChosenName(c.Token, h)}})
}
