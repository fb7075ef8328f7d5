package collector

import (
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// subject is an active experiment, or a rollout with outcome metrics, at one revision. It is immutable except for its accounts and intake.
type subject struct {
	id         uint64 // the same on all servers
	scope      model.Scope
	name       string   // for messages, such as: experiment "colour"
	label      string   // label of the evaluation results that the subject decides, without a suffix
	flag       string   // the flag whose variants are compared
	by         string   // attribute that identifies users; empty: targetingKey
	arms       []string // variants, the control first
	metrics    []model.MetricOutcomes
	rounds     []model.ExperimentRound // at least one
	since      time.Time               // exposures count from this time
	isExposing bool                    // the subject currently assigns variants to counted users
	settleTime time.Duration           // time after the start of a round during which SDKs may still use the previous weights

	pausedAt   time.Time     // set only for a paused experiment that counts users
	openFor    time.Duration // how late an exposure may arrive
	assignment assignment
	split      *evaluator.Split // of a rollout's current weight

	experiment *model.Experiment // exactly one of experiment and rollout is set
	rollout    *model.Rollout

	storedIntake *model.Intake // nil before the first report

	account *outcomes.Account // guarded by Collector.mu
	intake  *intake           // guarded by Collector.mu
	weight  *weightAccount    // nil unless the subject is a rollout that tests each weight alone
}

// propagationDelay is how long a rollout's new weight may take to reach every SDK. The test of all weights ignores exposures of that time.
const propagationDelay = 10 * time.Second

// tolerance is how long before the first exposure an outcome may be dated: a timestamp in whole seconds from a clock that is two seconds
// behind. Such outcomes cannot depend on the variant, so counting them adds no bias.
const tolerance = 3 * time.Second

// labelKey identifies a subject by its environment and the label of its evaluation results.
type labelKey struct {
	scope model.Scope
	label string
}

// subjects indexes all subjects at one revision. Evaluations read it without a lock, so it is immutable.
type subjects struct {
	revision uint64
	labelled map[labelKey]*subject      // by the label of evaluation results
	byID     map[uint64]*subject        // by the ID in journal records
	byScope  map[model.Scope][]*subject // for outcomes, which do not name an experiment
}

func (s *subject) arm(variant string) int { return slices.Index(s.arms, variant) }

// ranAt reports whether the subject was assigning variants at a time, in its current round or attempt.
func (s *subject) ranAt(at time.Time) bool {
	return !at.Before(s.since) && (s.isExposing || at.Before(s.pausedAt))
}

// startedAt returns the start of the subject's first round.
func (s *subject) startedAt() time.Time { return time.UnixMilli(s.rounds[0].At) }

// roundStartedAt returns the start of the subject's current round.
func (s *subject) roundStartedAt() time.Time { return time.UnixMilli(s.rounds[len(s.rounds)-1].At) }

// accounts returns the account of all users, and that of the current weight if there is one.
func (s *subject) accounts() []*outcomes.Account {
	if s.weight == nil {
		return []*outcomes.Account{s.account}
	}
	return []*outcomes.Account{s.account, s.weight.Account}
}

// hashUser returns the hash that is stored instead of a user's ID. It is salted per subject, so records of different subjects cannot be
// joined.
func (s *subject) hashUser(id string) uint64 {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 128), s.id)
	sum := sha256.Sum256(append(b, id...))
	return binary.BigEndian.Uint64(sum[:])
}

// subjectID derives the ID of a subject. number distinguishes successive experiments or attempts with the same key.
func subjectID(scope model.Scope, owner string, number uint64) uint64 {
	sum := sha256.Sum256([]byte(strings.Join([]string{scope.Tenant, scope.Environment, owner, strconv.FormatUint(number, 10)}, "\x00")))
	return binary.BigEndian.Uint64(sum[:])
}

// refreshSubjects updates the subjects from the current state, and counts records that arrived before their subject was known.
func (c *Collector) refreshSubjects() { c.replayUnknown(c.currentSubjects()) }

// currentSubjects returns the subjects of the current state. Existing subjects keep their accounts.
func (c *Collector) currentSubjects() *subjects {
	c.refresh.Lock()
	defer c.refresh.Unlock()
	state, old := c.cfg.Store.State(), c.running.Load()
	if old.byID != nil && old.revision == state.Index() {
		return old
	}
	now := &subjects{
		revision: state.Index(),
		labelled: map[labelKey]*subject{},
		byID:     map[uint64]*subject{},
		byScope:  map[model.Scope][]*subject{},
	}
	var reweighted []*subject
	for s := range subjectsOf(state) {
		known := old.byID[s.id]
		if s.attachWeight(known, c.cfg.Capacity) && known != nil {
			reweighted = append(reweighted, s)
		}
		if known != nil {
			s.account, s.intake = known.account, known.intake
		} else {
			s.account, s.intake = newAccount(s, c.cfg.Capacity), newIntake(len(s.metrics))
			s.account.Sample(s.storedHalvings())
		}
		s.openFor = exposuresOpenFor(s.metrics)
		now.byID[s.id] = s
		now.labelled[labelKey{s.scope, s.label}] = s
		now.byScope[s.scope] = append(now.byScope[s.scope], s)
	}
	c.running.Store(now)
	for _, s := range reweighted {
		c.mu.Lock()
		if s.intake.newestRound >= s.weight.round { // records of this weight arrived before this server knew it
			c.unknown[s.id] = true
		}
		c.mu.Unlock()
	}
	return now
}

// subjectsOf yields the subjects of a state, without accounts; currentSubjects adds those.
func subjectsOf(state *fsm.State) iter.Seq[*subject] {
	return func(yield func(*subject) bool) {
		for e, x := range state.Experiments() {
			if !yield(newExperimentSubject(model.Scope{Tenant: e.Tenant(), Environment: e.Key()}, x)) {
				return
			}
		}
		for _, e := range state.Moving() {
			for _, r := range e.LiveRollouts() {
				if r.Phase.Live() && len(r.Rounds) > 0 &&
					!yield(newRolloutSubject(model.Scope{Tenant: e.Tenant(), Environment: e.Key()}, r)) {
					return
				}
			}
		}
	}
}

func newExperimentSubject(scope model.Scope, x *model.Experiment) *subject {
	var pausedAt time.Time
	if x.State == model.ExperimentPaused && countsUsers(x.Metrics) {
		pausedAt = time.UnixMilli(x.Since)
	}
	return &subject{
		id:           subjectID(scope, x.Owner(), x.Created),
		scope:        scope,
		name:         "experiment " + strconv.Quote(x.Key),
		label:        x.Owner(),
		flag:         x.Flag,
		by:           x.SplitBy,
		arms:         x.Variants(),
		metrics:      x.Metrics,
		rounds:       x.Rounds,
		since:        time.UnixMilli(x.Rounds[len(x.Rounds)-1].At),
		isExposing:   x.State == model.ExperimentRunning && countsUsers(x.Metrics),
		experiment:   x,
		storedIntake: x.Intake,
		pausedAt:     pausedAt,
		assignment:   experimentAssignment(x),
	}
}

// countsUsers reports whether any metric is counted per user, and therefore needs exposures.
func countsUsers(metrics []model.MetricOutcomes) bool {
	return slices.ContainsFunc(metrics, func(m model.MetricOutcomes) bool { return m.Metric.PerUser() })
}

// newRolloutSubject returns the subject of a rollout's current attempt. Each attempt is counted separately.
func newRolloutSubject(scope model.Scope, r *model.Rollout) *subject {
	return &subject{
		id:      subjectID(scope, r.Owner(), uint64(r.Attempt)),
		scope:   scope,
		name:    "rollout " + strconv.Quote(r.ID),
		label:   model.BaseLabel(r.Label()),
		flag:    r.Flag,
		by:      r.BucketBy(),
		arms:    []string{r.Stable, r.Candidate},
		metrics: r.Compared,
		rounds:  r.Rounds,

		since:        time.UnixMilli(r.Rounds[0].At),
		isExposing:   true,
		settleTime:   propagationDelay,
		rollout:      r,
		storedIntake: r.Intake,
		assignment:   rolloutAssignment(r),
		split:        splitAt(r, r.Weight),
	}
}

func newAccount(s *subject, capacity int) *outcomes.Account {
	cfg := outcomes.Config{Start: s.startedAt(), Arms: len(s.arms), Capacity: capacity, Tolerance: tolerance, TrackArms: true}
	for _, m := range s.metrics {
		cfg.Metrics = append(cfg.Metrics, outcomes.Metric{
			Window: time.Duration(m.Metric.Window) * time.Millisecond,
			Sums:   !m.Metric.Kind.IsRate(),
			Grace:  m.Metric.Grace.Of(),
			Cap:    int64(math.Round(m.Metric.Cap * 1e6)),
			PerOutcome: m.Metric.IsRatio() &&
				m.Metric.Denominator == m.Metric.Event,
		})
	}
	if s.experiment != nil {
		cfg.Breakdown = s.experiment.Breakdown
	}
	return outcomes.New(cfg)
}

// replayUnknown reads the journal again for subjects whose records arrived before this server knew them.
func (c *Collector) replayUnknown(now *subjects) {
	missed := map[uint64]bool{}
	c.mu.Lock()
	for id := range now.byID {
		if c.unknown[id] {
			delete(c.unknown, id)
			missed[id] = true
		}
	}
	journal := c.journal
	c.mu.Unlock()
	if len(missed) == 0 || journal == nil { // without a journal yet, Open will read all records
		return
	}
	err := journal.Read(func(records []byte) {
		c.apply(records, func(id uint64) bool { return missed[id] })
	})
	if err != nil {
		c.cfg.Logger.Error("some events of a new experiment cannot be read; this server does not count their users", "error", err)
	}
}
