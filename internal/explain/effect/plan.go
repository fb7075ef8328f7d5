package effect

import (
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file provides the effect of a request as data, for internal/leader/coverage.

// FlagPlan is what a flag will serve with and without a request, as if kills had ended and rollouts ran as planned.
type FlagPlan struct {
	Key         string
	Timelines   [][]PlannedStage // the planned one, and those of addTimelines
	HasRows     bool             // the request changes some user's result
	Recurrences string           // identifies the recurring schedules of the timelines

	// FollowsExpiry reports whether an expiry was the last write to the flag, or to an item that it depends on.
	FollowsExpiry func() bool
}

// PlannedStage is a moment of a timeline. The steps of rollouts and the runs of recurring schedules end no stage, so stages can overlap.
type PlannedStage struct {
	Stage
	Start, End int64      // unix ms; 0 for the present, and for no end
	Audiences  []Audience // of those rows whose users can be stated with clauses

	// Final is set if the stage omits requests that run at the same time. It has them, and only the results that it also has count.
	Final *evaluator.Snapshot
	// Prior is set if only other requests run at this moment. It is the side with the request, just before they run.
	Prior *evaluator.Snapshot
}

// Audience is the users of a row. They match all its clauses after the write, and none of its exceptions.
type Audience struct {
	Clauses    []evaluator.Clause
	Exceptions [][]evaluator.Clause
}

// Plan returns the flags that a request may affect. after is the request's preview. complete is false if its effect is partial.
func Plan(state *fsm.State, before, after *fsm.Environment, request *fsm.Change, now time.Time) (flags []FlagPlan, complete bool) {
	write := fsm.EffectBetween(before, after)
	affected, complete := write.Affected(maxExamined)
	f := newFuture(state, write, Options{Request: request, Now: now})
	affected, hasAllDeferred := f.addDeferred(write, affected, maxExamined)
	if !complete || !hasAllDeferred {
		return nil, false
	}
	withRows := 0
	for _, a := range affected {
		dependencies, known := f.present.dependencies(a.Key)
		p := planner{FlagPlan: FlagPlan{Key: a.Key}, future: f, isPartial: !known}
		p.FollowsExpiry = func() bool { return f.followsExpiry(a.Key) }
		if pending := f.pendingOf(dependencies); pending != nil {
			p.addTimelines(pending, before, after, request)
		} else if f.proposed == nil {
			p.Timelines = [][]PlannedStage{{p.stageOf(f.present, before, after)}}
		}
		if p.HasRows {
			withRows++
		}
		if p.isPartial || withRows > maxListed {
			return nil, false
		}
		flags = append(flags, p.FlagPlan)
	}
	return flags, true
}

// planner completes one FlagPlan.
type planner struct {
	FlagPlan
	future    *future
	isPartial bool
}

// addTimelines adds the planned timeline, and one in which operators promote the rollouts that wait for them.
func (p *planner) addTimelines(pending *pending, before, after *fsm.Environment, request *fsm.Change) {
	scenario := slices.DeleteFunc(slices.Clone(pending.contingencies), func(c contingency) bool {
		return c.owner != model.OwnerKill || !model.Killed(before.Overrides(c.flag)) || !model.Killed(after.Overrides(c.flag))
	})
	if len(before.Freezes()) > 0 { // any freeze can end at once, so an approval must cover the planned times
		scenario = append(scenario, contingency{owner: ownerFreeze})
	}
	t := p.future.timelineOf(pending, scenario)
	if p.addTimeline(t); p.isPartial {
		return
	}
	p.addUnmaskedStage(pending, scenario, request)
	for _, last := range t.moments[len(t.moments)-1].sides {
		if slices.ContainsFunc(last.env.LiveRollouts(), func(r *model.Rollout) bool { return slices.Contains(pending.flags, r.Flag) }) {
			p.addTimeline(p.future.timelineOf(pending, append(scenario, contingency{owner: ownerOperator})))
			return
		}
	}
}

// addUnmaskedStage adds the start of a request without the newer requests of the same time. Two requests that serve the same result would
// otherwise hide each other's effect.
func (p *planner) addUnmaskedStage(pending *pending, scenario []contingency, request *fsm.Change) {
	without, start := slices.Clip(scenario), request.StartTime()
	for _, r := range pending.requests {
		if r.After != nil && r.After.NotBefore == start && r.After.Created > request.Created {
			without = append(without, contingency{owner: requestOwner(r.After)})
		}
	}
	if len(without) == len(scenario) {
		return
	}
	t := p.future.timelineOf(pending, without)
	p.isPartial = p.isPartial || t.isCut
	if p.isPartial {
		return
	}
	var s PlannedStage
	for _, m := range t.moments {
		if m.at <= max(start, p.future.start) {
			s.Stage = Stage{m.sides[beforeSide].env.Snapshot(), m.sides[afterSide].env.Snapshot()}
		}
	}
	for _, planned := range p.Timelines[0] {
		if planned.Start <= start && (planned.End == 0 || planned.End > start) {
			s.Start, s.End, s.Final = planned.Start, planned.End, planned.After
			p.Timelines = append(p.Timelines, []PlannedStage{s})
		}
	}
}

func (p *planner) addTimeline(t *timeline) {
	p.isPartial = p.isPartial || t.isCut || t.isSampled || !p.future.spend(len(t.moments))
	if p.isPartial {
		return
	}
	var stages []PlannedStage
	var recurrences []string
	var periodStart int64
	for _, m := range t.moments {
		s := p.stageOf(p.future.compareAt(m), m.sides[beforeSide].env, m.sides[afterSide].env)
		switch isTimed := slices.ContainsFunc(m.causes, func(c cause) bool { return c.kind != rolloutStep && !c.recurs() }); {
		case isTimed && m.at <= p.future.start: // the step is overdue, so the earlier stages do not last
			stages = nil
		case isTimed:
			for i := range stages {
				if stages[i].End == 0 {
					stages[i].End = m.at
				}
			}
			periodStart = m.at
		}
		isOwn := func(c cause) bool { return c.kind != requestRun || c.request == p.future.proposed }
		if len(m.causes) > 0 && !slices.ContainsFunc(m.causes, isOwn) {
			s.Prior = m.prior.env.Snapshot()
		}
		s.Start = periodStart // the time of a rollout's step is only an estimate
		for _, c := range m.causes {
			if c.recurs() {
				recurrences = append(recurrences, c.target()+" "+cronText(c.schedule))
				if m.at > p.future.start {
					s.Start = m.at
				}
			}
		}
		stages = append(stages, s)
	}
	slices.Sort(recurrences)
	p.Timelines, p.Recurrences = append(p.Timelines, stages), strings.Join(slices.Compact(recurrences), "\n")
}

func (p *planner) stageOf(d *describer, before, after *fsm.Environment) PlannedStage {
	s := PlannedStage{Stage: Stage{before.Snapshot(), after.Snapshot()}}
	diff := d.comparison().compareFlag(p.Key, false)
	claims := diff.claims()
	p.HasRows, p.isPartial = p.HasRows || len(claims) > 0, p.isPartial || len(claims) > maxRows
	for _, c := range claims {
		if a, ok := diff.audienceOf(c); ok {
			s.Audiences = append(s.Audiences, a)
		}
	}
	return s
}

// audienceOf returns the users that usersOf words. ok is false if clauses cannot state them.
func (d *difference) audienceOf(c *claim) (_ Audience, ok bool) {
	users := &c.users
	a := Audience{Clauses: slices.Clone(users.clauses)}
	switch {
	case users.buckets != nil || c.lacking != "":
		return a, false
	case users.decision.kind == defaultDecision:
		for i := range d.after {
			if d.after[i].kind == ruleDecision && d.restConditions() != nil {
				a.Exceptions = append(a.Exceptions, d.after[i].clauses)
			}
		}
	case users.isUnnamed() && users.coversRule() && d.comparison.canName(users.decision.clauses, direction(!users.isPast())):
		a.Clauses = slices.Clone(users.decision.clauses)
	case !users.exact || users.isUnnamed():
		return a, false
	}
	if users.values != nil {
		listed := evaluator.Clause{Attribute: users.attribute, Operator: evaluator.OpIn, Values: stringValues(users.values)}
		a.Clauses = append(a.Clauses, listed)
	}
	if users.except != nil {
		a.Exceptions = append(a.Exceptions, []evaluator.Clause{*users.except})
	}
	if c.also != nil {
		a.Clauses = append(a.Clauses, c.also.clauses...)
	}
	for _, e := range c.unless {
		if e.kind == prerequisiteDecision {
			a.Clauses = append(a.Clauses, e.clauses...)
		} else {
			a.Exceptions = append(a.Exceptions, e.clauses)
		}
	}
	return a, true
}
