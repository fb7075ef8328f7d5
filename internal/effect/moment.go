package effect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// moment names what has happened to the overrides since the write. The zero value is the present.
type moment struct {
	until             string // schedules have run up to this instant
	recurring         string // the recurring schedule with this owner has run
	without           string // the override with this owner has ended
	ringsAdded        bool
	rolloutsCompleted bool
	killsEnded        bool // except a kill that the write itself begins or ends
}

// effective returns what a flag serves at the side's moment, or nil if it does not exist.
func (s *side) effective(key string) *evaluator.Flag {
	m, state := s.moment, s.view.Flag(key)
	if state.Definition == nil {
		return nil
	}
	overrides := state.Overrides
	if m != (moment{}) {
		m.killsEnded = m.killsEnded && model.Killed(s.otherView.Flag(key).Overrides)
		overrides = m.advance(s.view, slices.Clone(overrides))
	}
	return model.Effective(state.Definition, overrides).WithRanges(nil)
}

// advance modifies the overrides.
func (m moment) advance(view *fsm.EnvironmentView, overrides []model.Override) []model.Override {
	overrides = slices.DeleteFunc(overrides, func(x model.Override) bool {
		return x.Owner == m.without || m.killsEnded && x.Owner == model.OwnerKill
	})
	var runs []scheduleRun
	for i, x := range overrides {
		if r, live := view.Rollout(x); live && m.rolloutsCompleted {
			overrides[i].Effect = &model.Effect{Serve: evaluator.Serve{Variant: r.Candidate}, Candidate: x.Effect.Candidate}
		} else if live && m.ringsAdded {
			overrides[i].Effect = &model.Effect{Serve: x.Effect.Serve, Rings: allRings(view, x), Candidate: x.Effect.Candidate}
		}
		for n, at := range pendingInstants(x) {
			if at <= m.until {
				runs = append(runs, scheduleRun{x, at, x.Progress.Reached + n + 1})
			}
		}
		if x.Owner == m.recurring && recurs(x) {
			runs = append(runs, scheduleRun{x, "", 1})
		}
	}
	slices.SortStableFunc(runs, func(a, b scheduleRun) int { // the order of fsm.Environment.NextSchedule
		return cmp.Or(strings.Compare(a.at, b.at), strings.Compare(a.schedule.Owner, b.schedule.Owner))
	})
	var permanent []model.Override // they stand for edits of the definition, which every override hides
	for _, run := range runs {
		s := run.schedule.Schedule
		windowEnds := s.Cron == "" && s.End != "" && run.reached == 2
		run.schedule.Effect = s.EffectAt(&model.Progress{On: !windowEnds, Reached: run.reached})
		overrides = slices.DeleteFunc(overrides, func(x model.Override) bool {
			return x.Owner == run.schedule.Owner || !windowEnds && (blocks(x, run.schedule) || !s.Land && x.Seat == run.schedule.Seat)
		})
		if s.Land {
			permanent = append(permanent, run.schedule)
		} else {
			overrides = append(overrides, run.schedule)
		}
	}
	return append(permanent, overrides...)
}

// scheduleRun is one future action of a schedule.
type scheduleRun struct {
	schedule model.Override
	at       string
	reached  int // the number of the schedule's instants that have passed afterwards
}

// pendingInstants returns the times at which a running schedule that does not recur will act.
func pendingInstants(x model.Override) []string {
	if x.Schedule == nil || x.Schedule.Cron != "" || x.Done() {
		return nil
	}
	return x.Schedule.Instants()[x.Progress.Reached:]
}

func recurs(x model.Override) bool { return x.Schedule != nil && x.Schedule.Cron != "" && !x.Done() }

// blocks reports whether an override makes a schedule skip its runs.
func blocks(x, schedule model.Override) bool {
	return x.Owner != schedule.Owner && x.Seat == schedule.Seat && x.Effect != nil && (x.Schedule == nil || x.Schedule.Declared())
}

// allRings returns the rings of an override, including those that later steps of its rollout add.
func allRings(view *fsm.EnvironmentView, x model.Override) []model.Ring {
	if x.Effect == nil {
		return nil
	}
	live, ok := view.Rollout(x)
	if !ok {
		return x.Effect.Rings
	}
	r := *live
	r.Rings = nil
	for _, step := range r.Steps() {
		if step.SetRing != "" {
			r.Rings = appendOnce(r.Rings, step.SetRing)
		}
	}
	return r.Effect(x.Effect).Rings
}
