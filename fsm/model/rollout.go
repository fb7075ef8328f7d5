package model

import (
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
)

// Rollout is the state of a running or ended plan. It is immutable, and keeps the plan as it was at the start.
type Rollout struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Flag      string `json:"flag"`
	Controls  string `json:"seat"`      // the controlled part of the flag: TargetDefault, or TargetRule and a rule ID
	Candidate string `json:"candidate"` // the variant that is rolled out
	Stable    string `json:"stable"`    // the variant that the controlled part declares, alone or in Split beside the candidate
	Phase     Phase  `json:"phase"`
	Reason    Reason `json:"reason,omitempty"` // the most serious reason for which it is paused
	Waits     []Wait `json:"waits,omitempty"`  // all pause reasons except those of the current step; see Waiting
	Cause     string `json:"cause,omitempty"`  // why it ended
	Attempt   int    `json:"attempt"`          // from 1; each retry increments it
	Step      int    `json:"step"`             // index in Steps; len(Steps) when the last is done
	// number of transitions so far; the controller names the next one, so none is applied twice
	Seq       uint64   `json:"seq"`
	Since     int64    `json:"since"`              // when the step began; leader time, unix ms, like all times here
	HoldEnd   int64    `json:"holdEnd,omitzero"`   // when the current timed wait ends
	ClockFrom int64    `json:"clockFrom,omitzero"` // when the step's timer last started or resumed
	PausedAt  int64    `json:"pausedAt,omitzero"`  // when the step's timer stopped; 0 while it runs
	RaisedAt  int64    `json:"raisedAt,omitzero"`  // when the audience last grew
	Weight    Percent  `json:"weight"`             // percentage of users who get the candidate
	Rings     []string `json:"rings,omitempty"`    // audiences that get the candidate, in the order in which they were added
	Approvals []Actor  `json:"approvals,omitempty"`
	Runs      []Run    `json:"runs,omitempty"`     // oldest first, the last 20
	RunCount  int      `json:"runCount,omitzero"`  // total number of runs, including dropped ones; used to assign run IDs
	Stalled   bool     `json:"stalled,omitzero"`   // the progress deadline passed
	Previewed bool     `json:"previewed,omitzero"` // ended, but its preview audience keeps the candidate
	By        Actor    `json:"by"`                 // who started it
	RetriedBy Actor    `json:"retriedBy,omitzero"` // who started this attempt with a retry
	Revision  uint64   `json:"revision"`           // log index of the last change
	Created   uint64   `json:"created"`            // log index of the entry that started it
	CreatedAt int64    `json:"createdAt"`
	UpdatedAt int64    `json:"updatedAt"`
	EndedAt   int64    `json:"endedAt,omitzero"`
	Events    uint64   `json:"events"` // total number of events

	// number of approvals that a change request for it needed and had; 0: it was started directly
	ApprovedBy int    `json:"approvedBy,omitzero"`
	Template   string `json:"template,omitempty"` // the template whose unchanged plan it was started with

	Gates GateVerdicts `json:"gates,omitempty"` // verdicts of the current step, if it is a gate step

	Series []MetricSeries `json:"series,omitempty"` // of the current attempt; since state version 8

	References []MetricReference `json:"references,omitempty"` // of the current attempt; since state version 9

	// The split of the flag's definition that the current attempt continues, or nil. It is shared. Since state version 10.
	Split *evaluator.Split `json:"split,omitzero"`
	Salt  string           `json:"salt,omitempty"` // that of an earlier rollout of the same target; since state version 10

	// A former split of the same target, whose users and attribute the rollout continues, or nil. Without a salt, it has only the
	// attribute.
	// It is shared. Since state version 13.
	Inherited *evaluator.Split `json:"inherited,omitzero"`

	// The weight that the first attempt took over from the rollout that it superseded, or 0. Since state version 11.
	Floor Percent `json:"floor,omitzero"`

	// Since state version 12. Kept is the weight of the split that the last partial abort has stored, or nil. KeptSalt is the salt of that
	// split, unless the rollout had continued an earlier split. Both outlast a retry.
	Kept     *Percent `json:"kept,omitzero"`
	KeptSalt string   `json:"keptSalt,omitempty"`

	Comparison // has only StartVersion unless the plan has an outcomes metric

	plan           *planRecord
	events         []Event // the last 200, oldest first
	eventChainHead Digest  // eventChainHead of the hash chain over all events
	state          Digest  // digest of the rollout's record
}

// planRecord is a plan with its derived data. All versions of a rollout share it.
type planRecord struct {
	plan   *Plan
	steps  []Step
	record []byte
	digest Digest

	countsRequests bool // the plan has a requests metric
}

// Phase is the lifecycle state of a rollout. A live rollout alternates between the first three phases as its steps require. After an abort
// or a rollback, a retry starts again at step 0.
type Phase string

// The phases. The last four are terminal.
const (
	PhaseProgressing Phase = "progressing" // executes a step, such as an analysis
	PhaseHolding     Phase = "holding"     // a timed wait runs
	PhasePaused      Phase = "paused"      // waits for an operator, data, a gate, or a reachable candidate; see Reason
	PhaseCompleted   Phase = "completed"   // the flag's definition now serves the candidate
	PhaseAborted     Phase = "aborted"     // stopped by an operator
	PhaseRolledBack  Phase = "rolled_back" // stopped by the controller
	PhaseSuperseded  Phase = "superseded"  // replaced by another rollout
)

// Live reports whether the rollout still controls its part of the flag.
func (p Phase) Live() bool { return p == PhaseProgressing || p == PhaseHolding || p == PhasePaused }

// Retriable reports whether the rollout was aborted or rolled back.
func (p Phase) Retriable() bool { return p == PhaseAborted || p == PhaseRolledBack }

// Reason is why a rollout is paused.
type Reason string

// The pause reasons, least serious first. Before state version 2, a more serious reason replaces a less serious one.
const (
	ReasonUnseen          Reason = "unseen"           // no user can be served the candidate
	ReasonGate            Reason = "gate"             // a gate that needs no approval is closed
	ReasonHold            Reason = "hold"             // the step lasts until an operator promotes
	ReasonApproval        Reason = "approval"         // the step needs more approvals
	ReasonManual          Reason = "manual"           // an operator paused it
	ReasonNoData          Reason = "no-data"          // a metric has no data; the rollout resumes automatically when data arrives
	ReasonDeadline        Reason = "deadline"         // the progress deadline passed, in a plan with onDeadline: pause
	ReasonNoDataTimeout   Reason = "no-data-timeout"  // a metric had no data for longer than its noDataTimeout
	ReasonInconclusive    Reason = "inconclusive"     // the measurements show neither success nor failure
	ReasonStableUnhealthy Reason = "stable-unhealthy" // the stable cohort fails as well, so the candidate may not be the cause
	ReasonFailed          Reason = "failed"           // a metric failed, in a plan with onFailure: pause
)

// Rank orders the reasons by how serious they are.
func (r Reason) Rank() int {
	return slices.Index([]Reason{"", ReasonUnseen, ReasonGate, ReasonHold, ReasonApproval, ReasonManual, ReasonNoData, ReasonDeadline,
		ReasonNoDataTimeout, ReasonInconclusive, ReasonStableUnhealthy, ReasonFailed}, r)
}

// Evidence reports whether measurements caused the pause, so that resuming starts new runs.
func (r Reason) Evidence() bool { return r.Rank() > ReasonManual.Rank() }

// Event records one transition of a rollout with the data that it was based on.
type Event struct {
	Seq      uint64         `json:"seq"` // from 1, without gaps
	Revision uint64         `json:"revision"`
	At       int64          `json:"at"`
	Kind     string         `json:"kind"`
	Action   RolloutAction  `json:"move"`
	Actor    Actor          `json:"actor"`
	Attempt  int            `json:"attempt"`
	Step     int            `json:"step"`              // step after the transition
	From     int            `json:"from"`              // step before the transition
	Weight   Percent        `json:"weight"`            // weight after the transition
	Phase    Phase          `json:"phase"`             // phase after the transition
	Pause    Reason         `json:"pause,omitempty"`   // pause reason after the transition
	Added    Reason         `json:"added,omitempty"`   // the pause reason that the transition added, if it differs from Pause
	Rule     string         `json:"rule,omitempty"`    // the controller's decision rule
	Why      string         `json:"why,omitempty"`     // human-readable reason
	Override bool           `json:"override,omitzero"` // an operator overrode the plan or the analysis
	Previous *PreviousState `json:"was,omitzero"`      // the state before the transition; nil for the first event
	Evidence []Evidence     `json:"evidence,omitempty"`

	Stop uint64 `json:"stop,omitzero"` // of a pause that is a hold, the revision of its stop; since state version 13
}

// Kinds of events.
const (
	EventStep       = "step"
	EventHolding    = "holding"
	EventPaused     = "paused"
	EventResumed    = "resumed"
	EventApproved   = "approved"
	EventAborted    = "aborted"
	EventRolledBack = "rolled_back"
	EventCompleted  = "completed"
	EventSuperseded = "superseded"
	EventStalled    = "stalled"
	EventCatchUp    = "caught_up" // a freeze ended and the timers were adjusted
	EventDismissed  = "dismissed"
	EventWarning    = "warning"
	EventAlarm      = "alarm"
)

const (
	maxEvents = 200
	maxRuns   = 20
)

// OwnerRollout is the prefix of the owner of a rollout's override. The rollout's ID follows.
const OwnerRollout = "rollout/"

// RolloutID returns the ID of the rollout that was started from the named plan at a revision.
func RolloutID(plan string, revision uint64) string { return fmt.Sprintf("%s-%d", plan, revision) }

// Plan is what the rollout was started with. It is shared: do not change it.
func (r *Rollout) Plan() *Plan {
	if r.plan == nil { // a Rollout literal
		return nil
	}
	return r.plan.plan
}

// PlanHash is the SHA-256 of the plan's canonical form, hex.
func (r *Rollout) PlanHash() string { return r.plan.digest.Hex() }

// Steps returns the plan's expanded steps. The caller must not modify the slice.
func (r *Rollout) Steps() []Step { return r.plan.steps }

// History returns the last events, oldest first. The slice is shared: do not change it.
func (r *Rollout) History() []Event { return r.events }

// Owner returns the owner of the rollout's override.
func (r *Rollout) Owner() string { return OwnerRollout + r.ID }

// NeedsHuman reports whether the rollout is paused until an operator acts.
func (r *Rollout) NeedsHuman() bool { return r.Phase == PhasePaused && r.Reason.NeedsOperator() }

// NeedsOperator reports whether an operator must end a pause for this reason. Other pauses end automatically.
func (r Reason) NeedsOperator() bool {
	return r != ReasonNoData && r != ReasonUnseen && r != ReasonGate
}

// Current is the step being carried out; nil when the last is done or the rollout has ended.
func (r *Rollout) Current() *Step {
	if !r.Phase.Live() || r.Step >= len(r.plan.steps) {
		return nil
	}
	return &r.plan.steps[r.Step]
}

// StepDone reports whether the current step's wait, analysis, approvals or gates are complete. An indefinite wait is never done; only
// promote ends it.
func (r *Rollout) StepDone(now int64) bool {
	s := r.Current()
	switch {
	case s == nil:
		return true
	case s.Hold != nil:
		return !s.Hold.Forever() && now >= r.HoldEnd
	case s.Approval != nil:
		return len(r.Approvals) >= s.Approval.Needed()
	case s.Gates != nil:
		return r.Gates.Open()
	case s.Analysis != nil:
		run := r.openRun(RunInline)
		if run == nil {
			run = r.lastRun(RunInline, r.Step)
		}
		return run != nil && run.Phase == RunSuccessful
	}
	return true
}

// CanPromoteEarly reports whether earlyPromote may end the current timed wait. That requires every metric except dry runs to have had,
// since the last raise, as many successful measurements as its limits require.
func (r *Rollout) CanPromoteEarly() bool {
	s, run := r.Current(), r.lastRun(RunBackground, -1)
	if !r.plan.plan.EarlyPromote || s == nil || s.Hold == nil || s.Hold.Forever() ||
		r.Phase != PhaseHolding || run == nil || run.Phase != RunSuccessful {
		return false
	}
	for i := range run.Metrics {
		m := &run.Metrics[i]
		if by := r.Metric(run, m); !m.DryRun && m.SinceRaise < max(by.Needed(), by.ConsecutiveSuccessLimit, by.Total()-by.FailureLimit) {
			return false
		}
	}
	return true
}

// EvidenceMissing returns the metrics with too few successful measurements since the last raise. A wait does not end while there are any.
func (r *Rollout) EvidenceMissing() []string {
	var out []string
	for i := range r.Runs {
		run := &r.Runs[i]
		if !run.Phase.isOpen() {
			continue
		}
		for j := range run.Metrics {
			if m := &run.Metrics[j]; !m.DryRun && m.SinceRaise < r.Metric(run, m).Needed() {
				out = append(out, m.Name)
			}
		}
	}
	return out
}

// NewRollout returns a rollout of a plan. The caller must set its ID and the actor who starts it.
func NewRollout(p *Plan, place, stable string) *Rollout {
	return &Rollout{Name: p.Name, Flag: p.Flag, Controls: place, Candidate: p.Target.Candidate(), Stable: stable, plan: newPlanRecord(p)}
}

func newPlanRecord(p *Plan) *planRecord {
	record := MustEncode(p)
	return &planRecord{plan: p, steps: p.ExpandedSteps(), record: record, digest: DigestOf(record), countsRequests: p.countsRequests()}
}

// Note appends an event to the history and extends the hash chain.
func (r *Rollout) Note(e Event) {
	r.Events++
	e.Seq = r.Events
	r.events = append(slices.Clone(r.events[max(0, len(r.events)-maxEvents+1):]), e)
	r.eventChainHead = DigestOf(append(slices.Clone(r.eventChainHead[:]), MustEncode(e)...))
}

// Seal computes the digest of the rollout's record. The rollout must not be modified afterwards.
func (r *Rollout) Seal() { r.state = DigestOf(MustEncode(r)) }

// Digest returns the digest of the rollout's record, which excludes its plan and events.
func (r *Rollout) Digest() Digest { return r.state }

// PlanDigest returns PlanHash in binary form.
func (r *Rollout) PlanDigest() Digest { return r.plan.digest }

// HeadDigest returns Head in binary form.
func (r *Rollout) HeadDigest() Digest { return r.eventChainHead }

// Encode returns the records of the plan, the rollout and its events, for DecodeRollout.
func (r *Rollout) Encode() (plan, state, events []byte) {
	return r.plan.record, MustEncode(r), MustEncode(r.events)
}

// DecodeRollout decodes the output of Encode. head is the head of the event hash chain.
func DecodeRollout(plan, state, events []byte, head Digest) (*Rollout, error) {
	r, p := &Rollout{}, &Plan{}
	if err := json.Unmarshal(plan, p, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("decode rollout plan: %w", err)
	}
	if err := json.Unmarshal(state, r, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("decode rollout: %w", err)
	}
	if err := json.Unmarshal(events, &r.events, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("decode events of rollout %s: %w", r.ID, err)
	}
	r.plan, r.eventChainHead, r.state = newPlanRecord(p), head, DigestOf(state)
	return r, nil
}
