package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// maxSkew is how much too early a wait may end, which is the possible error of a new leader's clock. Errors above two seconds are
// corrected, and measuring them over the network adds up to half of the longest round trip.
const maxSkew = 2500 * time.Millisecond

// rolloutCheck verifies rollouts, entry by entry, from the replayed states.
type rolloutCheck struct {
	watched map[rolloutKey]*rolloutWatch
}

type rolloutKey struct{ environment, id string }

// rolloutWatch is the checker's state for one rollout.
type rolloutWatch struct {
	events     uint64          // sequence number of its latest event
	live       int64           // when the latest transition was applied, on the history's clock
	holdStarts map[int]int64   // by step: when the weight that the step holds took effect
	rollbacks  map[int]int     // rollbacks by attempt
	weight     model.Percent   // the weight at which audience was sampled
	attempt    int             // a retry starts a new attempt, with new holds and a new audience
	audience   map[string]bool // the sampled units that were served the candidate
}

func newRolloutCheck() *rolloutCheck { return &rolloutCheck{watched: map[rolloutKey]*rolloutWatch{}} }

// step compares the state before an entry with the one after it.
func (c *rolloutCheck) step(e Entry, before, now *fsm.State, o fsm.Outcome) (out []Violation) {
	for _, env := range now.Environments(fsm.DefaultTenant) {
		old, _ := before.Environment(fsm.DefaultTenant, env.Key())
		if old == env { // states share what an entry did not change
			continue
		}
		out = append(out, checkSingleOwner(e, env)...)
		for _, r := range env.Rollouts() {
			if was, ok := old.Rollout(r.ID); !ok || was != r {
				out = append(out, c.checkTransition(e, env, was, r, o)...)
			}
		}
	}
	return out
}

// checkSingleOwner verifies that no rule or default is controlled by two rollouts or schedules.
func checkSingleOwner(e Entry, env *fsm.Environment) (out []Violation) {
	for _, f := range env.Flags() {
		owners := map[string]string{}
		for _, x := range env.Overrides(f.Key) {
			if x.Controls == "" {
				continue
			}
			if other, taken := owners[x.Controls]; taken {
				out = append(out, newViolation(OneController, e.Applied,
					"entry %d: target %s of flag %s has two owners, %s and %s", e.Index, x.Controls, f.Key, other, x.Owner))
			}
			owners[x.Controls] = x.Owner
		}
	}
	return out
}

// checkTransition verifies a rollout that an entry changed. was is nil for a new rollout.
func (c *rolloutCheck) checkTransition(e Entry, env *fsm.Environment, was, r *model.Rollout, o fsm.Outcome) (out []Violation) {
	key := rolloutKey{env.Key(), r.ID}
	w := c.watched[key]
	if w == nil {
		w = &rolloutWatch{holdStarts: map[int]int64{}, rollbacks: map[int]int{}, attempt: r.Attempt}
		c.watched[key] = w
	}
	bad := func(invariant int, format string, args ...any) {
		out = append(out, newViolation(invariant, e.Applied, "entry %d, rollout %s: %s", e.Index, r.ID, fmt.Sprintf(format, args...)))
	}
	if r.Revision != e.Index {
		bad(AbortIsFinal, "it changed but kept revision %d, so a concurrent step would not conflict", r.Revision)
	}
	if p, err := fsm.DecodeProposal(e.Data); err == nil && p.ControllerTerm != 0 {
		if p.ControllerTerm != e.Term {
			bad(OneController, "changed in term %d by a controller of term %d", e.Term, p.ControllerTerm)
		}
		if was != nil && was.WaitsFor(model.ReasonManual) && !r.WaitsFor(model.ReasonManual) && !r.Phase.Retriable() {
			bad(PausesLast, "an operator paused it at %v, and the controller made it %s at %v", was.Weight, r.Phase, r.Weight)
		}
		if f, ok := env.Flag(r.Flag); ok && was != nil && was.Weight > 0 && r.Step > was.Step && !f.Flag().Enabled {
			bad(DisabledWaits, "the controller advanced it from step %d to %d at %v", was.Step, r.Step, was.Weight)
		}
	}
	if was != nil && r.Seq > was.Seq+1 {
		bad(OneController, "transition %d follows transition %d", r.Seq, was.Seq)
	}
	for _, event := range r.History() {
		if event.Seq > w.events {
			w.checkEvent(e, event, r, bad)
		}
	}
	c.checkExposure(w, env, r, bad)
	return out
}

// checkEvent verifies one new event.
func (w *rolloutWatch) checkEvent(e Entry, event model.Event, r *model.Rollout, bad func(int, string, ...any)) {
	if event.Seq != w.events+1 {
		bad(OneController, "event %d follows event %d", event.Seq, w.events)
	}
	w.events = event.Seq
	if event.Attempt != w.attempt {
		w.attempt, w.holdStarts, w.weight, w.audience = event.Attempt, map[int]int64{}, 0, nil
	}
	switch event.Kind {
	case model.EventHolding: // a wait is timed from its stamp, which a leader assigns only after applying the step's weight
		w.holdStarts[event.Step] = w.live
	case model.EventRolledBack:
		w.rollbacks[event.Attempt]++
		if w.rollbacks[event.Attempt] > 1 {
			bad(OneRollback, "attempt %d was rolled back %d times", event.Attempt, w.rollbacks[event.Attempt])
		}
	case model.EventStep, model.EventCompleted:
		w.checkHold(e, event, r, bad)
	}
	w.live = e.Applied
}

// checkHold verifies that the controller did not end the preceding hold early, measured on a clock that faults do not affect.
func (w *rolloutWatch) checkHold(e Entry, event model.Event, r *model.Rollout, bad func(int, string, ...any)) {
	from := event.From
	began, held := w.holdStarts[from]
	if !held || from >= len(r.Steps()) || event.Action != model.RolloutActionAdvance && event.Action != model.RolloutActionComplete {
		return
	}
	hold := r.Steps()[from].Hold
	if hold == nil || hold.Forever() || hold.FromRaise || e.Applied == 0 {
		return
	}
	took := time.Duration(e.Applied - began)
	if want := time.Duration(hold.For) * time.Millisecond; took < want-maxSkew {
		bad(FullHolds, "step %d held for %s of %s", from, took, want)
	}
}

// checkExposure verifies that no unit gets the candidate after the rollout has ended, and that a unit keeps it at higher weights.
func (c *rolloutCheck) checkExposure(w *rolloutWatch, env *fsm.Environment, r *model.Rollout, bad func(int, string, ...any)) {
	exposed := slices.ContainsFunc(env.Overrides(r.Flag), func(x model.Override) bool { return x.Owner == r.Owner() })
	if !r.Phase.Live() {
		if exposed && !r.Previewed {
			bad(AbortIsFinal, "it is %s and still exposes its candidate", r.Phase)
		}
		if in := sampleAudience(env, r); len(in) > 0 && !r.Previewed {
			bad(AbortIsFinal, "it is %s and %d of %d units are served its candidate", r.Phase, len(in), audienceSampleSize)
		}
		if r.Phase.Retriable() && r.Weight != 0 {
			bad(AbortIsFinal, "it is %s at weight %v", r.Phase, r.Weight)
		}
		w.weight, w.audience = 0, nil
		return
	}
	if r.WaitsFor(model.ReasonUnseen) {
		return // the audience returns when the flag is served again
	}
	now := sampleAudience(env, r)
	for unit := range w.audience {
		if r.Weight >= w.weight && !now[unit] {
			bad(StickyVariants, "%s was in at weight %v and is out at %v", unit, w.weight, r.Weight)
			break
		}
	}
	for unit := range now {
		if w.audience != nil && r.Weight <= w.weight && !w.audience[unit] {
			bad(StickyVariants, "%s was out at weight %v and is in at %v", unit, w.weight, r.Weight)
			break
		}
	}
	w.weight, w.audience = r.Weight, now
}

// audienceSampleSize is the number of units that are evaluated.
const audienceSampleSize = 64

// sampleAudience returns the sampled units to which the rollout serves the candidate.
func sampleAudience(env *fsm.Environment, r *model.Rollout) map[string]bool {
	in := map[string]bool{}
	for i := range audienceSampleSize {
		unit := fmt.Sprint("unit-", i)
		result := env.Snapshot().Evaluate(r.Flag, &evaluator.Context{TargetingKey: unit})
		if result.Variant == r.Candidate && result.Label == r.Owner() {
			in[unit] = true
		}
	}
	return in
}
