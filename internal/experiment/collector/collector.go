// Package collector receives and counts the events of experiments and rollouts: exposures and outcomes.
//
// Every server accepts events and receives those of the other servers through the Journal. It keeps one outcomes.Account per experiment or
// rollout. The leader commits the resulting totals per arm to the replicated log. Accepted events therefore survive the loss of a server,
// and a new leader resumes counting where the previous one stopped.
package collector

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// Cluster is the collector's interface to the replicated log.
type Cluster interface {
	// Leading reports whether this node is the leader and has applied all entries of earlier terms.
	Leading() (term uint64, ok bool)
	// Propose blocks until the proposal is applied on this node. Errors are of type *model.Error.
	Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error)
}

// Journal stores event records on the disks of all servers.
type Journal interface {
	Append(records []byte) error
	Read(records func([]byte)) error // yields all records, in any order
	Forget(older time.Time)
	Copied() <-chan struct{} // closed once this server has requested the records of all other servers
}

// Meters counts events for the server's metrics.
type Meters interface {
	Counted(result Result, events int)
}

// Config holds the dependencies of a Collector.
type Config struct {
	Store    *fsm.Store
	Cluster  Cluster
	Counters Counters         // if nil, Prometheus metrics report that they cannot be read
	Meters   Meters           // may be nil
	Logger   *slog.Logger     // may be nil
	Capacity int              // capacity of each account; see outcomes.Config; set by tests
	Now      func() time.Time // the clock; nil: time.Now

	// Export receives valid events with their original IDs and corrected times, and reports whether it stored them. It may be nil.
	// Evaluations never call it.
	Export func(scope model.Scope, received time.Time, events *Events) bool
	// ExportPeriods receives the periods of an experiment or rollout when they change, and reports whether it stored them. It may be nil.
	ExportPeriods func(scope model.Scope, now time.Time, periods []Period) bool

	// MemoryBudget returns how many bytes all experiments and rollouts may hold, given how many they hold now. 0 or nil: no limit.
	MemoryBudget func(held int64) int64
}

// Collector is safe for concurrent use.
type Collector struct {
	cfg  Config
	busy chan struct{} // semaphore that limits concurrent batches
	seen chan exposure // exposures from this server's own evaluations

	recentExports   recentExports
	exportedPeriods exportedPeriods

	skipAssignmentCheck bool // set by counting tests, which choose their users' variants

	running atomic.Pointer[subjects] // replaced when experiments change
	refresh sync.Mutex               // serializes replacements of running

	mu       sync.Mutex               // guards the following fields and all accounts
	budget   int64                    // the last result of Config.MemoryBudget
	journal  Journal                  // nil before Open, and on a server without a disk
	unknown  map[uint64]bool          // subject IDs of records that arrived before this server knew the subject; see replayUnknown
	accepted map[model.Scope][]string // event names that are not in the state yet; replaced, never modified
}

// Admission limits. Excess batches are rejected, and excess exposures are dropped and metered, so that events never block an evaluation.
const (
	maxBatches = 4
	maxSeen    = 8192
)

// New returns a collector that accepts events. Call Open to persist them and Run to commit their totals.
func New(cfg Config) *Collector {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.MemoryBudget == nil {
		cfg.MemoryBudget = func(int64) int64 { return 0 }
	}
	cfg.Capacity = cmp.Or(cfg.Capacity, outcomes.DefaultCapacity)
	c := &Collector{
		cfg:      cfg,
		budget:   cfg.MemoryBudget(0),
		busy:     make(chan struct{}, maxBatches),
		seen:     make(chan exposure, maxSeen),
		unknown:  map[uint64]bool{},
		accepted: map[model.Scope][]string{},
	}
	c.running.Store(&subjects{})
	c.refreshSubjects() // events may arrive before Run
	return c
}

// exposure is a validated exposure of a user to an arm of a subject.
type exposure struct {
	subject *subject
	outcomes.Exposure
	attributes *outcomes.Attributes // nil: none
	unit       string               // the original ID; set only for the export of this server's own evaluations

	assigned     bool // see assignedAtWeight
	deduplicated bool // the sender may be an SDK, which does not report every evaluation
}

// Exposed queues an exposure for an evaluation by this server. It never blocks.
func (c *Collector) Exposed(scope model.Scope, flag string, r *evaluator.Result, context *evaluator.Context) {
	s, age := c.running.Load().findByLabel(scope, r.Label)
	if s == nil || s.flag != flag || !s.isExposing || s.countsOnlyPages() {
		return
	}
	arm := s.arm(r.Variant)
	key, ok := context.Key(s.by)
	if !ok {
		s.intake.withoutUnit.Add(1)
	}
	if arm < 0 || !ok {
		return
	}
	e := exposure{
		subject:    s,
		Exposure:   outcomes.Exposure{User: s.hashUser(key), Arm: arm, At: c.cfg.Now()},
		attributes: s.contextAttributes(context),
	}
	e.assigned = age != labelOfEarlierWeight && s.assignedAtWeight(key, arm)
	if c.cfg.Export != nil {
		e.unit = strings.Clone(key)
	}
	select {
	case c.seen <- e:
	default:
		c.count(Overloaded, 1)
	}
}

func (c *Collector) count(r Result, events int) {
	if c.cfg.Meters != nil && events > 0 {
		c.cfg.Meters.Counted(r, events)
	}
}

// Intervals of the collector.
const (
	recordInterval  = 10 * time.Second       // between two commits per experiment
	refreshInterval = 100 * time.Millisecond // minimum time between two refreshes of the subjects
	drainInterval   = 100 * time.Millisecond // between two batches of this server's own exposures
)

// Open replays the journal and stores all further events in it. Without Open, as on a server without a disk, events are kept in memory
// only.
func (c *Collector) Open(journal Journal) {
	c.mu.Lock()
	c.journal = journal
	c.mu.Unlock()
	c.refreshSubjects()
	if err := journal.Read(c.Received); err != nil {
		c.cfg.Logger.Error("some experiment events cannot be read; this server does not count their users", "error", err)
	}
}

// Run counts events and commits totals until ctx is done.
func (c *Collector) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { c.watch(ctx) })
	work.Go(func() { c.drainExposures(ctx) })
	c.mu.Lock()
	journal := c.journal
	c.mu.Unlock()
	if journal != nil {
		select {
		case <-journal.Copied(): // do not commit totals before the other servers' events have arrived
		case <-ctx.Done():
			return
		}
	}
	tick := time.NewTicker(recordInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.Record(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// watch refreshes the subjects whenever the state changes.
func (c *Collector) watch(ctx context.Context) {
	for {
		changed := c.cfg.Store.Changed()
		c.refreshSubjects()
		c.exportPeriods(false)
		pause := time.After(refreshInterval) // started before the wait, so that a change after an idle period is handled immediately
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		select {
		case <-pause:
		case <-ctx.Done():
			return
		}
	}
}

// drainExposures calls IngestQueued periodically, and once more when ctx is done.
func (c *Collector) drainExposures(ctx context.Context) {
	tick := time.NewTicker(drainInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.IngestQueued()
		case <-ctx.Done():
			c.IngestQueued()
			return
		}
	}
}

// IngestQueued counts the exposures that Exposed has queued. Run calls it periodically.
func (c *Collector) IngestQueued() {
	var b batch
	for range len(c.seen) {
		b.exposures = append(b.exposures, <-c.seen)
	}
	c.exportEvaluated(b.exposures)
	c.countBatch(&b)
}
