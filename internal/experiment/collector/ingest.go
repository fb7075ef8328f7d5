package collector

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// Events is a batch of events from one client.
type Events struct {
	SentAt    time.Time // the client's clock at sending, used to correct the event times; zero: no correction
	Exposures []Exposure
	Outcomes  []Outcome

	FromClient bool // the batch was sent with a client token, which is public
	FromAnyone bool // the batch came through an edge without authentication, which cannot tell pages from servers
}

// Exposure records that a user was served a variant.
type Exposure struct {
	Flag, Variant string
	Label         string            // label of the evaluation result, which identifies the experiment or rollout
	Units         map[string]string // the user's IDs by attribute
	At            time.Time         // zero: now
	Attributes    map[string]string // context attributes; only those that the experiment declares are kept
}

// Outcome records an action of a user, such as a purchase.
type Outcome struct {
	Event string
	Units map[string]string // the user's IDs by attribute; each experiment uses the one that it splits by
	Value float64
	ID    string    // deduplication key; if empty, the time and the value are used
	At    time.Time // zero: now
}

// MaxEvents is the maximum number of events in a batch.
const MaxEvents = 1000

// Result classifies how an event was handled.
type Result string

// The results. Only Counted events affect an experiment's totals.
const (
	Counted           Result = "counted"
	Repeated          Result = "repeated"        // a duplicate, or otherwise redundant for this user
	Outside           Result = "outside"         // the outcome is after the user's window
	BeforeExposure    Result = "before_exposure" // the outcome is dated before the user's first known exposure
	OtherArm          Result = "other_arm"       // the user was exposed to another variant first, and stays in that one
	LeftOut           Result = "left_out"        // the user is not in the sample
	NotCompared       Result = "not_compared"    // no running experiment or rollout uses the event; not an error
	UnknownFlag       Result = "unknown_flag"
	UnknownVariant    Result = "unknown_variant"
	WrongVariant      Result = "wrong_variant" // no split of the experiment or rollout assigns the variant to this user
	UnknownExperiment Result = "unknown_experiment"
	UnknownEvent      Result = "unknown_event"
	NoUnit            Result = "no_unit" // the ID that the experiment splits by is missing
	TooOld            Result = "too_old"
	InFuture          Result = "in_future"
	BadTime           Result = "bad_time"      // unreadable, or before 1970
	BadValue          Result = "bad_value"     // out of range, or negative for a metric that does not allow it
	BadAttribute      Result = "bad_attribute" // in addition to the exposure's result: it counts without a declared attribute
	// the server was too busy for the batch, which should be resent, or for one of its own exposures
	Overloaded Result = "overloaded"
)

// Results lists all results.
func Results() []Result {
	return []Result{
		Counted, Repeated, Outside, BeforeExposure, OtherArm, LeftOut, NotCompared, UnknownFlag,
		UnknownVariant, UnknownExperiment, UnknownEvent, NoUnit,
		WrongVariant, TooOld, InFuture, BadTime, BadValue, BadAttribute, Overloaded,
	}
}

// Finding is the number of events of a batch that had one result.
type Finding struct {
	Result Result
	Events int
	Detail string // describes the first such event; empty unless the result is an error
}

// ErrBusy means that too many batches are being processed. The client should retry.
var ErrBusy = errors.New("too many events at once")

// maxValue is the largest magnitude of a value. It keeps sums exact.
const maxValue = 1e9

// Ingest validates and counts a batch. Invalid events are reported in the findings and do not affect the others.
//
// It first matches each event against the subjects without a lock, which filters out most events. The remaining ones are counted together
// under Collector.mu.
func (c *Collector) Ingest(scope model.Scope, events Events) ([]Finding, error) {
	select {
	case c.busy <- struct{}{}:
		defer func() { <-c.busy }()
	default:
		c.count(Overloaded, len(events.Exposures)+len(events.Outcomes))
		return nil, ErrBusy
	}
	t := ingestion{c: c, scope: scope, now: c.cfg.Now(), running: c.currentSubjects()}
	t.fromClient, t.fromAnyone = events.FromClient, events.FromAnyone
	if !events.SentAt.IsZero() {
		t.correction, t.deduplicated = t.now.Sub(events.SentAt), true
	}
	for i := range events.Exposures {
		t.addExposure(&events.Exposures[i])
	}
	for i := range events.Outcomes {
		t.addOutcome(&events.Outcomes[i])
	}
	c.markAccepted(scope, t.accepted)
	t.storeIntake()
	t.export()
	// The events with findings so far are finished. countBatch meters the others once their results are known.
	for _, f := range t.findings {
		c.count(f.Result, f.Events)
	}
	for r, n := range c.countBatch(&t.batch) {
		t.addFinding(r, n, details[r])
	}
	slices.SortFunc(t.findings, func(a, b Finding) int { return strings.Compare(string(a.Result), string(b.Result)) })
	return t.findings, nil
}

// details explains the rejections that only an account can decide.
var details = map[Result]string{TooOld: tooOldClosed}

// ingestion holds the state of one call of Ingest.
type ingestion struct {
	c          *Collector
	scope      model.Scope
	now        time.Time
	correction time.Duration // added to the times of the sender
	running    *subjects
	batch      batch
	findings   []Finding
	accepted   []string // event names
	intake     batchIntake
	exported   Events

	deduplicated bool // the batch has a send time, as every batch of an SDK has
	fromClient   bool
	fromAnyone   bool
}

// addFinding adds events to a result. Only the first detail of each result is kept.
func (in *ingestion) addFinding(r Result, events int, detail string, args ...any) {
	for i := range in.findings {
		if in.findings[i].Result == r {
			in.findings[i].Events += events
			return
		}
	}
	if len(args) > 0 {
		detail = fmt.Sprintf(detail, args...)
	}
	in.findings = append(in.findings, Finding{r, events, detail})
}

// addExposure validates an exposure, finds its subject and adds it to the batch.
func (in *ingestion) addExposure(e *Exposure) {
	s, age := in.running.findByLabel(in.scope, e.Label)
	if s != nil && s.countsOnlyPages() && e.Attributes[rolloutrule.PageErrorsAttribute] != "true" {
		s = nil
	}
	at, rejected := in.correctTime(e.At)
	if rejected != "" {
		if s != nil {
			in.reject(s, rejected)
		}
		return
	}
	if s == nil || s.flag != e.Flag {
		in.classifyUnusedExposure(e)
		return
	}
	if age == labelOfCurrentWeight && at.Before(s.roundStartedAt()) && s.roundStartedAt().Sub(at) <= maxClockSkew {
		at = s.roundStartedAt() // the label proves that this clock is behind the leader's, and an SDK will not repeat the exposure
	}
	arm := s.arm(e.Variant)
	id := s.unit(e.Units)
	switch {
	case arm < 0:
		in.reject(s, UnknownVariant)
		in.addFinding(UnknownVariant, 1, "%s compares %s, and not %q", s.name, strings.Join(s.arms, ", "), e.Variant)
	case id == "":
		in.reject(s, NoUnit)
		in.addFinding(NoUnit, 1, "%s identifies users by %s; send it in units", s.name, s.attribute())
	case !s.ranAt(at):
		in.addFinding(NotCompared, 1, "")
	case in.tooOld(at, s.openFor):
		in.reject(s, TooOld)
	case !in.c.skipAssignmentCheck && !s.assignment(id, arm):
		in.reject(s, WrongVariant)
		in.addFinding(WrongVariant, 1, "%s does not assign variant %q to this user; report the variant and the %s of the same evaluation",
			s.name, e.Variant, s.attribute())
		in.batch.wrongArms = append(in.batch.wrongArms, exposure{
			subject:  s,
			Exposure: outcomes.Exposure{User: s.hashUser(id), Arm: wrongArm, At: at},
		})
	default:
		in.batch.exposures = append(in.batch.exposures, exposure{
			subject:      s,
			Exposure:     outcomes.Exposure{User: s.hashUser(id), Arm: arm, At: at},
			attributes:   in.attributes(s, e),
			deduplicated: in.deduplicated,
			assigned:     age != labelOfEarlierWeight && (s.assignedAtWeight(id, arm) || in.c.skipAssignmentCheck && s.weight != nil),
		})
		in.countMuted(s, e, arm)
		in.exportExposure(s, e, at)
	}
}

// classifyUnusedExposure adds the finding for an exposure without a subject. That is usually not an error, because SDKs report exposures of
// every flag.
func (in *ingestion) classifyUnusedExposure(e *Exposure) {
	env, ok := in.c.cfg.Store.State().Environment(in.scope.Tenant, in.scope.Environment)
	if !ok {
		in.addFinding(NotCompared, 1, "")
		return
	}
	if _, ok := env.Flag(e.Flag); !ok {
		in.addFinding(UnknownFlag, 1, "flag %q not found", e.Flag)
		return
	}
	if key, ok := strings.CutPrefix(model.BaseLabel(e.Label), model.OwnerExperiment); ok && !subjectExists(env, key, e.Flag) {
		in.addFinding(UnknownExperiment, 1, "experiment %q not found on flag %q", key, e.Flag)
		return
	}
	in.addFinding(NotCompared, 1, "")
}

// subjectExists reports whether key names an experiment on the flag or, with the rollout prefix, a rollout of the flag.
func subjectExists(env *fsm.Environment, key, flag string) bool {
	if id, ok := strings.CutPrefix(key, model.OwnerRollout); ok {
		r, found := env.Rollout(id)
		return found && r.Flag == flag
	}
	x, found := env.Experiment(key)
	return found && x.Flag == flag
}

// addOutcome validates an outcome and adds it for every metric of every subject that counts its event.
func (in *ingestion) addOutcome(o *Outcome) {
	at, rejected := in.correctTime(o.At)
	if rejected != "" {
		in.rejectOutcome(o, rejected)
		return
	}
	if math.IsNaN(o.Value) || math.Abs(o.Value) > maxValue {
		in.rejectOutcome(o, BadValue)
		in.addFinding(BadValue, 1, "%v is out of range; send a number between -1e9 and 1e9", o.Value)
		return
	}
	found := false
	for _, s := range in.running.byScope[in.scope] {
		for i := range s.metrics {
			switch m := &s.metrics[i]; {
			case in.counts(m, o):
				found = true
				in.addOutcomeForMetric(s, i, &m.Metric, o, at)
			case in.mayDependOn(m, o):
				increment(&in.intake.fromPages, subjectMetric{s, i})
			}
		}
	}
	if !found {
		in.classifyUnusedOutcome(o, at)
		return
	}
	in.exportOutcome(o, at)
}

// addOutcomeForMetric validates an outcome for one metric of a subject, and adds it to the batch.
func (in *ingestion) addOutcomeForMetric(s *subject, index int, m *model.OutcomeMetric, o *Outcome, at time.Time) {
	id, value := s.unit(o.Units), o.Value
	switch {
	case id == "":
		in.rejectFor(s, index, NoUnit)
		in.addFinding(NoUnit, 1, "%s identifies users by %s; send it in units", s.name, s.attribute())
		return
	case s.labelsWeights() && s.rollout.Attempt > 1 && at.Before(s.startedAt()): // it belongs to the previous attempt
		in.addFinding(NotCompared, 1, "")
		return
	case in.tooOld(at, timing(m).OpenFor()+tolerance):
		in.rejectFor(s, index, TooOld)
		return
	case at.Add(tolerance).Before(s.startedAt()):
		in.rejectFor(s, index, BeforeExposure)
		in.addFinding(BeforeExposure, 1, "")
		return
	case o.Event != m.Event: // the denominator of a ratio; it may have the same ID as a numerator event
		in.appendOutcome(s, o, outcomes.Outcome{
			User:   s.hashUser(id),
			Metric: index,
			At:     at,
			Value:  outcomes.DenominatorValue,
			Event:  ^o.dedupKey(),
		})
		return
	case o.Value < 0 && m.Kind != model.OutcomeMean:
		in.rejectFor(s, index, BadValue)
		in.addFinding(BadValue, 1, "%v is negative, but metric %q accepts only counts or durations", o.Value, m.Key)
		return
	}
	in.accept(m, o)
	switch {
	case m.Kind == model.OutcomeQuantile && o.Value <= m.Threshold:
		increment(&in.intake.belowThreshold, subjectMetric{s, index})
		in.addFinding(Counted, 1, "") // within the threshold, so it is not an event of this metric
		return
	case m.Kind == model.OutcomeTally:
		value = 1
	}
	in.appendOutcome(s, o, outcomes.Outcome{
		User:   s.hashUser(id),
		Metric: index,
		At:     at,
		Value:  int64(math.Round(value * 1e6)),
		Event:  o.dedupKey(),
	})
}

// appendOutcome adds an outcome for one metric to the batch. sent is the outcome as it arrived.
func (in *ingestion) appendOutcome(s *subject, sent *Outcome, o outcomes.Outcome) {
	added := outcome{subject: s, Outcome: o}
	if in.correction > time.Second {
		added.uncorrectedAt = sent.At
	}
	in.batch.outcomes = append(in.batch.outcomes, added)
}

// classifyUnusedOutcome adds the finding for an outcome that no subject counts.
func (in *ingestion) classifyUnusedOutcome(o *Outcome, at time.Time) {
	if env, ok := in.c.cfg.Store.State().Environment(in.scope.Tenant, in.scope.Environment); ok {
		known := o.Event == rolloutrule.PageErrorsEvent
		for _, m := range env.Metrics() {
			if in.counts(&model.MetricOutcomes{Metric: *m}, o) {
				if known = true; in.now.Sub(at) <= timing(m).OpenFor() {
					in.accept(m, o)
				}
			}
		}
		if !known {
			increment(&in.intake.unknown, o.Event)
			in.addFinding(UnknownEvent, 1, "no metric counts the event %q", o.Event)
			return
		}
	}
	in.addFinding(NotCompared, 1, "")
}

// dedupKey distinguishes an outcome from the user's other outcomes. Without an ID, outcomes with the same time and value are duplicates.
func (o *Outcome) dedupKey() uint32 {
	h := fnv.New32a()
	if o.ID != "" {
		h.Write([]byte(o.ID))
	} else if !o.At.IsZero() {
		h.Write(strconv.AppendFloat(strconv.AppendInt(nil, o.At.UnixNano(), 10), o.Value, 'g', -1, 64))
	} else {
		// Without an ID or a time, duplicates cannot be detected, so every outcome counts.
		h.Write(strconv.AppendInt(nil, time.Now().UnixNano(), 10))
	}
	return h.Sum32()
}

// unit returns the ID that the subject splits by, or "".
func (s *subject) unit(units map[string]string) string { return units[s.attribute()] }

func (s *subject) attribute() string {
	if s.by == "" {
		return "targetingKey"
	}
	return s.by
}
