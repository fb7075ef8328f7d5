package rollout

import (
	"fmt"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// Gates holds the external conditions that can block a rollout.
type Gates struct {
	Frozen  *model.Frozen // the freeze that covers the rollout's flag, or nil
	Burn    model.Burn    // state of the environment's error budget
	Proxies string        // describes the proxies that are out of sync with the flag; empty if there are none
	Version int           // state version; in version 1 a rollout has a single pause reason, which a more serious one replaces

	Unconfirmed bool // this leader has not yet verified the stored verdicts of the step's gates
}

// Decision is the result of Decide. Action, the transition to propose, is empty if nothing is to be done before Wake.
type Decision struct {
	Action     model.RolloutAction
	Pause      model.Reason // set with RolloutActionHold
	Rule       string       // the decision rule that applied, D1 to D11; see Decide
	Why        string       // human-readable reason
	Wake       time.Time    // when to decide again unless the state changes earlier; zero: only after a change
	Conditions []Condition  // what currently blocks progress, for display
}

// Condition is a status condition that blocks a rollout's progress and clears without intervention.
type Condition struct {
	Name string // ProviderDown, Frozen, BudgetBurning, ProxiesBehind, EvidenceMissing, Stalled
	Why  string
}

// The names of conditions.
const (
	ProviderDown    = "ProviderDown"
	Frozen          = "Frozen"
	BudgetBurning   = "BudgetBurning"
	ProxiesBehind   = "ProxiesBehind"
	EvidenceMissing = "EvidenceMissing"
	Stalled         = "Stalled"
)

// Decide returns the next transition of a rollout. It is a pure function of its arguments. The first of these rules that applies wins:
//
//	D1   the rollout has ended: do nothing
//	D2   a metric failed, or the error budget began to burn after the last weight increase: roll back, or pause if the plan specifies it
//	D3   the progress deadline has passed: roll back, or mark the rollout as stalled
//	D4   no data, an inconclusive metric, or a deadline that pauses: pause; resume when data returns; only wait while a
//	     metric cannot have data yet
//	D5   the rollout is paused: wait
//	D6   a freeze, a burning error budget, or a proxy that is out of sync with the flag: wait
//	D9   the evidence is complete before the wait has elapsed: advance, if the plan allows it. It precedes D7,
//	     which would wait for the full duration
//	D7   the step is not done: wait
//	D8   the duration is over without a success: wait; with more errors than successes: pause; also wait while a measurement
//	     that was due during the step is outstanding, or the latest measurement is an error or undecided
//	D10  the last step is done: complete
//	D11  another step remains: advance
func Decide(now time.Time, r *model.Rollout, g Gates) Decision {
	return decideAfterWait(now, r, g, imposedWaitsEnd(r, nil))
}

// decideAfterWait is Decide with the end of the imposed waits, in Unix milliseconds.
func decideAfterWait(now time.Time, r *model.Rollout, g Gates, waitsEnd int64) Decision {
	if !r.Phase.Live() {
		return Decision{Rule: rolloutrule.Ended, Why: "the rollout has ended: " + string(r.Phase)}
	}
	c := &decider{now: now.UnixMilli(), r: r, gates: g, deadline: progressDeadline(r.Plan()), waitsEnd: waitsEnd}
	c.collectConditions()
	// Rules are in priority order: roll back, wait, advance. checkEarlyAdvance precedes checkStepPending because it shortens a wait.
	rules := []func() (Decision, bool){
		c.checkFailure, c.checkDeadline, c.checkInconclusive, c.checkPaused, c.checkBlocked,
		c.checkEarlyAdvance, c.checkStepPending, c.checkEvidence,
	}
	for _, rule := range rules {
		if d, ok := rule(); ok {
			d.Conditions = c.conditions
			return d
		}
	}
	return c.advance()
}

// decider holds the inputs and intermediate results of one call of Decide.
type decider struct {
	now        int64 // Unix milliseconds, like all times in this struct
	r          *model.Rollout
	gates      Gates
	deadline   int64 // progress deadline of the plan, in ms
	waitsEnd   int64 // see imposedWaitsEnd
	stuckSince int64 // when the progress deadline started to run; 0 if it is not running
	conditions []Condition
}

func (dec *decider) frozen() *model.Frozen {
	if f := dec.gates.Frozen; f != nil && (f.Until == 0 || dec.now < f.Until) {
		return f
	}
	return nil
}

// burning reports whether the error budget's tier prevents rollouts from advancing.
func (dec *decider) burning() bool {
	return dec.gates.Burn.Tier == model.BurnPage || dec.gates.Burn.Tier == model.BurnExhausted
}

// checkPaused implements D5. A paused rollout is still measured, because new data may end the pause.
func (dec *decider) checkPaused() (Decision, bool) {
	if dec.r.Phase != model.PhasePaused {
		return Decision{}, false
	}
	var all []string
	for _, w := range dec.r.Waiting() {
		all = append(all, string(w.Reason))
	}
	return Decision{Rule: rolloutrule.Paused, Why: "the rollout is paused: " + strings.Join(all, ", "), Wake: dec.nextMeasurement()}, true
}

// checkBlocked implements D6. A freeze always blocks. A burning error budget and out-of-sync proxies block only an advance.
func (dec *decider) checkBlocked() (Decision, bool) {
	f, mayAdvance := dec.frozen(), dec.r.StepDone(dec.now) || dec.r.CanPromoteEarly()
	if f == nil && dec.burning() && mayAdvance {
		return Decision{
			Rule: rolloutrule.Blocked,
			Why:  "the environment's error budget is burning: " + dec.gates.Burn.Numbers,
			Wake: dec.nextMeasurement(),
		}, true
	}
	if f == nil && dec.gates.Proxies != "" && mayAdvance {
		return Decision{
			Rule: rolloutrule.Blocked,
			Why:  "proxies do not follow its flag yet: " + dec.gates.Proxies,
			Wake: dec.nextMeasurement(),
		}, true
	}
	if f == nil {
		return Decision{}, false
	}
	d := Decision{Rule: rolloutrule.Blocked, Why: "its environment is frozen: " + f.Reason, Wake: dec.nextMeasurement()}
	if f.Until > 0 {
		d.Wake = earliest(d.Wake, time.UnixMilli(f.Until))
	}
	return d, true
}

// checkStepPending implements D7: the step's wait, analysis or gates have not finished.
func (dec *decider) checkStepPending() (Decision, bool) {
	if dec.r.StepDone(dec.now) && !dec.gates.Unconfirmed {
		return Decision{}, false
	}
	d := Decision{Rule: rolloutrule.StepPending, Why: "the step is not done", Wake: dec.nextMeasurement()}
	switch s := dec.r.Current(); {
	case s.Hold != nil:
		d.Why = fmt.Sprintf("the wait has %s left", model.Duration(dec.r.HoldEnd-dec.now))
		d.Wake = earliest(d.Wake, time.UnixMilli(dec.r.HoldEnd))
	case s.Analysis != nil:
		d.Why = "the analysis of this step has not finished"
		d.Wake = earliest(d.Wake, dec.deadlineExpiry())
	}
	return d, true
}

// advance implements D10 and D11: it completes the rollout after its last step, and otherwise starts the next step.
func (dec *decider) advance() Decision {
	why := "its weight is live"
	switch s := dec.r.Current(); {
	case s.Hold != nil:
		why = "the hold has elapsed"
		if len(dec.r.OpenRuns()) > 0 {
			why += " and the evidence is there"
		}
	case s.Analysis != nil:
		why = "its analysis was successful"
	case s.Approval != nil:
		why = "it is approved"
	case s.Gates != nil:
		why = dec.r.Gates.String()
	}
	if dec.r.Step >= len(dec.r.Steps())-1 {
		return Decision{
			Action:     model.RolloutActionComplete,
			Rule:       rolloutrule.Complete,
			Why:        "the last step is done: " + why,
			Conditions: dec.conditions,
		}
	}
	return Decision{
		Action:     model.RolloutActionAdvance,
		Rule:       rolloutrule.Advance,
		Why:        fmt.Sprintf("step %d is done: %s", dec.r.Step, why),
		Conditions: dec.conditions,
	}
}

func actorName(a model.Actor) string {
	if a.ID != "" {
		return a.ID
	}
	return a.Kind
}
