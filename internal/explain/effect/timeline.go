package effect

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/due"
)

// forever is the end of a timeline that runs until nothing new can happen.
const forever = math.MaxInt64

// timeline is what some flags will serve from now on, with and without a write. It is the only computation of the future: the effect, the
// status of a flag and the forecast all read it.
type timeline struct {
	moments []*moment // the first is the present; empty if the state could not be forked
	isCut   bool      // the limit or a rejected step ended it early

	future   *future
	branches [2]*branch // the first is nil if there is no write to compare
	now      int64

	// A recurring schedule repeats its effect. Once it has run since the last new event it is settled, and its runs are skipped.
	settled   map[string]bool  // by the ID of the step
	recurring map[string]cause // the first run of each schedule since the last step that does not recur
	isSampled bool             // runs in another order can lead to results that the moments lack
}

// play computes the timeline of some pending changes until a time, assuming that the contingencies happen at once.
func (f *future) play(p *pending, scenario []contingency, until int64) *timeline {
	t := &timeline{future: f, now: f.start, settled: map[string]bool{}, recurring: map[string]cause{}}
	err := t.fork(p, scenario)
	if err == nil {
		t.record(nil, sideState{})
	}
	for more := true; more && err == nil; {
		more, err = t.advance(until)
	}
	t.isCut = err != nil
	return t
}

func (t *timeline) fork(p *pending, scenario []contingency) error {
	f := t.future
	for side, view := range []*fsm.EnvironmentView{f.present.write.Before, f.present.write.After} {
		if side == beforeSide && f.isOneSided {
			continue
		}
		if !f.spend(stepCost + len(p.nodes)/10) {
			return errTooLarge
		}
		b := &branch{future: f, flags: p.flags, dated: p.dated, origins: map[string]string{}}
		for _, r := range p.requests {
			if c := []*fsm.Change{r.Before, r.After}[side]; c != nil {
				b.requests = append(b.requests, c)
			}
		}
		var ok bool
		b.Fork, ok = f.state.Fork(view, f.start, p.nodes, b.requests)
		if !ok {
			return errors.New("the history is incomplete")
		}
		b.Wait(f.start)
		for _, c := range scenario {
			if err := c.apply(b); err != nil {
				return err
			}
		}
		b.dropUnscheduled()
		t.branches[side] = b
	}
	return nil
}

// eachBranch yields the sides that the timeline has.
func (t *timeline) eachBranch(yield func(int, *branch) bool) {
	for side, b := range t.branches {
		if b != nil && !yield(side, b) {
			return
		}
	}
}

func (t *timeline) record(causes []cause, prior sideState) {
	m := &moment{at: t.now, causes: causes, prior: prior}
	for side, b := range t.eachBranch {
		m.sides[side] = b.state()
	}
	t.moments = append(t.moments, m)
}

// mayHaveRollout reports whether a rollout overrides one of the flags at any moment, or the timeline is too short to tell.
func (t *timeline) mayHaveRollout(flags []string) bool {
	isOfRollout := func(x model.Override) bool { return strings.HasPrefix(x.Owner, model.OwnerRollout) }
	for _, m := range t.moments {
		for side := range t.eachBranch {
			env := m.sides[side].env
			if slices.ContainsFunc(flags, func(flag string) bool { return slices.ContainsFunc(env.Overrides(flag), isOfRollout) }) {
				return true
			}
		}
	}
	return t.isCut
}

// advance goes to the next moment, and reports whether there was one.
func (t *timeline) advance(until int64) (more bool, err error) {
	next := int64(forever)
	for _, b := range t.eachBranch {
		if err := b.startSchedules(t.now); err != nil {
			return false, err
		}
		for _, s := range b.steps() {
			if !t.settled[s.id()] || s.due < t.now {
				next = min(next, max(s.due, t.now))
			}
		}
	}
	switch {
	case next > until:
		return false, t.skipRuns(until, true)
	case next == forever:
		return false, nil
	}
	if err := t.skipRuns(next-1, until != forever); err != nil {
		return false, err
	}
	t.now = next
	prior, wereTimed := t.branches[afterSide].state(), t.rolloutTimes()
	causes, err := t.runDueSteps()
	if err != nil {
		return false, err
	}
	t.settle(causes, !slices.Equal(wereTimed, t.rolloutTimes()))
	if len(causes) > 0 {
		t.record(causes, prior)
	}
	return true, nil
}

// rolloutTimes returns when the rollouts advance next. A recurring schedule changes that if it hides or reveals a candidate.
func (t *timeline) rolloutTimes() (times []int64) {
	for _, b := range t.eachBranch {
		for _, s := range b.steps() {
			if s.kind == rolloutStep {
				times = append(times, s.due)
			}
		}
	}
	return times
}

// runDueSteps runs the due schedules and requests, and one step of each rollout.
func (t *timeline) runDueSteps() (causes []cause, err error) {
	for side, b := range t.eachBranch {
		b.Wait(t.now)
		done := map[string]bool{}
		for {
			steps := slices.DeleteFunc(b.steps(), func(s step) bool { return s.due > t.now || done[s.id()] }) // a step can end another
			if len(steps) == 0 {
				break
			}
			s := b.firstStep(steps, t.now)
			ran, err := b.run(s, t.now)
			if err != nil {
				return nil, err
			}
			if done[s.id()] = true; !ran {
				continue
			}
			known := slices.IndexFunc(causes, func(c cause) bool { return c.id() == s.id() })
			if known < 0 {
				known, causes = len(causes), append(causes, cause{})
			}
			causes[known].step, causes[known].ran[side] = s, true
		}
	}
	return causes, nil
}

// settle notes which recurring schedules can lead to nothing new.
func (t *timeline) settle(causes []cause, rolloutsChanged bool) {
	hasNewEvent := slices.ContainsFunc(causes, func(c cause) bool { return !c.recurs() })
	if hasNewEvent || rolloutsChanged {
		clear(t.recurring)
		clear(t.settled)
	}
	if hasNewEvent { // it may have replaced a run of the same instant, so the next run can be new
		return
	}
	for i, c := range causes {
		if _, hasRun := t.recurring[c.id()]; !hasRun {
			t.recurring[c.id()] = c
			clear(t.settled)
		}
		t.isSampled = t.isSampled || slices.ContainsFunc(causes[:i], func(other cause) bool { return other.target() == c.target() })
	}
	for _, c := range causes {
		t.settled[c.id()] = true
	}
	t.isSampled = t.isSampled || t.dependsOnOrder()
}

// target names the part of a flag that the cause's schedule controls.
func (c cause) target() string { return c.flag + " " + c.schedule.RolloutTarget() }

// dependsOnOrder reports whether the calendar can combine the recurring schedules in more ways than one round of runs shows: schedules
// take turns on several targets, or a schedule of one side can follow any of several others.
func (t *timeline) dependsOnOrder() bool {
	counts, isOneSided, alternating := map[string]int{}, map[string]bool{}, 0
	for _, c := range t.recurring {
		if counts[c.target()]++; counts[c.target()] == 2 {
			alternating++
		}
		isOneSided[c.target()] = isOneSided[c.target()] || !t.future.isOneSided && c.ran[beforeSide] != c.ran[afterSide]
	}
	for target, count := range counts {
		if count > 2 && isOneSided[target] {
			return true
		}
	}
	return alternating > 1
}

// skipRuns brings the settled schedules up to a time. The last run of each has the effect of all its runs. If isRecorded is set, those runs
// become moments, of which only the last is exact.
func (t *timeline) skipRuns(until int64, isRecorded bool) error {
	type run struct {
		step
		order due.Step // has the time of the run
	}
	for _, b := range t.eachBranch {
		var runs []run
		for _, s := range b.steps() {
			if s.recurs() && s.due <= until && s.due >= t.now {
				order := b.orderOf(s, s.due)
				order.At = t.future.latestRun(s, until)
				runs = append(runs, run{s, order})
			}
		}
		slices.SortFunc(runs, func(a, b run) int { return due.Compare(a.order, b.order) })
		for _, r := range runs {
			prior := b.state()
			b.Wait(r.order.At)
			if _, err := b.run(r.step, r.order.At); err != nil {
				return err
			}
			if isRecorded {
				t.now = r.order.At
				t.record([]cause{{step: r.step}}, prior)
			}
		}
	}
	return nil
}
