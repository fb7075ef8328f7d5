package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file plays the steps of a flag's plans after a stop, and finds those that give back what the stop has taken.

// stopPlay holds what a stop has left of a flag, and what the steps so far have made of that.
type stopPlay struct {
	state *State
	flag  string
	stop  possibleStop
	write *WriteEffect

	taken       []string // variants
	takesValues bool     // a step may not change a value either

	fork      *Fork                     // runs the requests
	scheduled map[string]model.Override // by owner, the schedules whose steps have run
}

// newStopPlay returns the play of a write, unless the history no longer has the flag before and after it.
func (s *State) newStopPlay(flag string, stop possibleStop, w *WriteEffect) (_ *stopPlay, ok bool) {
	isOverflow := stop.Kind == stopOverflow
	if isOverflow && w.After.revision != latestRevision || !w.Before.hasHistoryOf(flag) || !w.After.hasHistoryOf(flag) {
		return nil, false
	}
	p := &stopPlay{state: s, flag: flag, stop: stop, write: w, taken: stop.Variants, scheduled: map[string]model.Override{}}
	was, is := w.Before.Flag(flag).Definition, w.After.Flag(flag).Definition
	if was == nil || is == nil {
		return nil, false
	}
	isOwn := stop.Node == nodeName(model.ObjectFlag, flag)
	isConfig := is.Kind == evaluator.KindConfig
	p.takesValues = isOwn && stop.Kind == stopRevert && changesValues(was, is) ||
		isConfig && (isOverflow || stop.Kind != stopEdit && stop.Kind != stopRevert)
	if p.takesValues || isOverflow || isOwn && slices.Contains([]stopKind{stopKill, stopDisable, stopAllRollouts, stopFailure}, stop.Kind) {
		for _, v := range is.Variants {
			p.taken = append(slices.Clip(p.taken), v.Key)
		}
	} else {
		p.taken = slices.Concat(p.taken, p.lostVariants())
	}
	p.taken = slices.DeleteFunc(
		slices.Clone(p.taken),
		func(variant string) bool { return variant == "" || flagrule.HasOffValue(is, variant) },
	)
	if len(p.taken) == 0 && !p.takesValues {
		return p, true
	}
	p.fork, ok = s.fork(w.After, s.now, []string{nodeName(model.ObjectFlag, flag)}, nil)
	if !ok {
		return nil, false
	}
	env := p.fork.Environment().clone()
	env.freezes = nil // a freeze only delays a step
	p.fork.state.replaceEnvironment(env)
	return p, p.fork.Remove(flag, model.OwnerKill) == nil
}

// hasHistoryOf reports whether a view knows a flag and everything that it depends on.
func (v *EnvironmentView) hasHistoryOf(flag string) bool {
	nodes := []string{nodeName(model.ObjectFlag, flag)}
	for i := 0; i < len(nodes); i++ {
		kind, key := splitNode(nodes[i])
		version, known := v.version(kind, key)
		if !known || kind == model.ObjectFlag && v.Flag(key).Unknown {
			return false
		}
		if version == nil {
			continue
		}
		for node := range version.references(kind) {
			if !slices.Contains(nodes, node) {
				nodes = append(nodes, node)
			}
		}
	}
	return true
}

// lostVariants returns the variants that the write has taken from any user who is not listed by key. Earlier kills are ignored.
func (p *stopPlay) lostVariants() []string {
	before := servedDefinitions{
		p.write.Before,
		func(_ string, s FlagState) *evaluator.Flag { return s.withoutTargets().apartFromKills(true) },
	}
	after := servedDefinitions{p.write.After, func(key string, s FlagState) *evaluator.Flag {
		if model.Killed(s.Overrides) && !model.Killed(p.write.Before.Flag(key).Overrides) {
			return model.Effective(s.Definition, s.Overrides)
		}
		return s.withoutTargets().apartFromKills(!p.hasDisabled(key))
	}}
	return exposure.Taken(before, after, p.flag)
}

// hasDisabled reports whether the write has disabled the definition of a flag.
func (p *stopPlay) hasDisabled(key string) bool {
	was, is := p.write.Before.Flag(key).Definition, p.write.After.Flag(key).Definition
	return was != nil && is != nil && was.Enabled && !is.Enabled
}

// servedDefinitions implements exposure.Definitions for a view. serve converts the state of an existing flag.
type servedDefinitions struct {
	view  *EnvironmentView
	serve func(key string, s FlagState) *evaluator.Flag
}

func (d servedDefinitions) Flag(key string) *evaluator.Flag {
	s := d.view.Flag(key)
	if s.Definition == nil {
		return nil
	}
	f := d.serve(key, s)
	return ifElse(f.Archived, nil, f)
}

func (d servedDefinitions) SegmentRules(key string) []evaluator.SegmentRule {
	rules := d.view.segmentRules(key)
	if rules == nil {
		return nil
	}
	return mustDecode(evaluator.SegmentOf(slices.Concat([]byte(`{"key":`), mustEncode(key), rules))).Rules
}

// heldSteps plays the steps in the order of their times, without the held ones, and returns those.
func (p *stopPlay) heldSteps(plans []*flagPlan) map[*flagPlan][]int {
	if p.fork == nil {
		return nil
	}
	type timedStep struct {
		plan  *flagPlan
		index int
		at    string
	}
	var steps []timedStep
	for _, plan := range plans {
		for _, step := range plan.steps {
			steps = append(steps, timedStep{plan, step, plan.playedAt(step)})
		}
	}
	slices.SortStableFunc(steps, func(a, b timedStep) int { return cmp.Compare(a.at, b.at) })
	held := map[*flagPlan][]int{}
	for _, step := range steps {
		var isHeld bool
		switch plan := step.plan; {
		case plan.request != nil:
			isHeld = p.playRequest(plan.request)
		case plan.rollout != nil:
			isHeld = p.gives(p.write.After.Flag(p.flag), afterRollout(p.played(p.fork), plan.rollout))
		default: // a window that has not started has nothing to end
			isHeld = len(held[plan]) > 0 && plan.override.Schedule.End != "" && !plan.override.Progress.On ||
				p.playSchedule(plan.override, step.index)
		}
		if isHeld {
			held[step.plan] = append(held[step.plan], step.index)
		}
	}
	return held
}

// playedAt returns the instant by which a step is ordered. The end of a window that has not started follows its start at once, so that the
// window hides no other step.
func (p *flagPlan) playedAt(step int) string {
	switch x := p.override; {
	case p.request != nil:
		return model.Instant(p.request.StartTime())
	case p.rollout != nil:
		return ""
	case x.Schedule.End != "" && !x.Progress.On:
		return x.StepTime(p.steps[0])
	}
	return p.override.StepTime(step)
}

// played returns the state of the flag in a fork, with the steps of schedules that have run.
func (p *stopPlay) played(fork *Fork) FlagState {
	env := fork.Environment()
	s := FlagState{Definition: env.storedFlag(p.flag), Overrides: slices.Clone(env.Overrides(p.flag))}
	for i, x := range s.Overrides {
		if run, ok := p.scheduled[x.Owner]; ok && x.Schedule.Equal(run.Schedule) {
			s.Overrides[i] = run
		}
	}
	return s
}

// playSchedule reports whether the step of a schedule is held, and otherwise runs it.
func (p *stopPlay) playSchedule(x model.Override, step int) (isHeld bool) {
	next := afterScheduleStep(p.played(p.fork), x, step)
	endsValue := x.Schedule.Value != nil && x.Schedule.End != "" && step == model.StepEnd
	if !endsValue && p.gives(p.write.After.Flag(p.flag), next) {
		return true
	}
	if x.Schedule.Cron == "" { // the runs of recurring schedules alternate, so none of them lasts
		for _, run := range selectOverrides(next.Overrides, func(x model.Override) bool { return x.Schedule != nil }) {
			if run.Controls == x.Controls {
				p.scheduled[run.Owner] = run
			}
		}
	}
	return false
}

// playRequest reports whether a request or promotion is held, and otherwise runs it. Its values win every conflict.
func (p *stopPlay) playRequest(c *Change) (isHeld bool) {
	endsKill := func(command Command) bool { return command.Verb() == verbUnkill && command.target().Key == p.flag }
	if p.stop.Kind == stopKill && slices.ContainsFunc(c.Commands(), endsKill) {
		return true
	}
	if c.Kind == ChangePromotion && p.state.Stale(p.write.After.env, c) { // a merge would leave the stopped flag out
		c = new(*c)
		c.Promotion = new(*c.Promotion)
		c.Promotion.Force, c.Promotion.Validation = true, nil
	}
	fork := *p.fork
	if err := fork.applyRequest(c); err != nil {
		return !c.IsEnd(p.fork.Environment())
	}
	left, was, is := p.write.After.Flag(p.flag), p.played(p.fork), p.played(&fork)
	if is.Definition == nil {
		return false
	}
	if p.gives(left, is) || p.gives(FlagState{Definition: was.Definition}, FlagState{Definition: is.Definition}) { // a schedule can hide it
		return true
	}
	for _, x := range selectOverrides(is.Overrides, fork.Environment().isPlan) {
		id, _ := rolloutOf(x)
		at := slices.IndexFunc(was.Overrides, ownedBy(x.Owner))
		if r, isRollout := fork.Environment().Rollout(id); isRollout {
			earlier, existed := p.fork.Environment().Rollout(id)
			isHeld = isHeld || (!existed || earlier.Seq != r.Seq) && p.gives(left, afterRollout(is, r))
		} else if at < 0 || !was.Overrides[at].Schedule.Equal(x.Schedule) || was.Overrides[at].Progress.State != x.Progress.State {
			isHeld = isHeld || x.Progress.State == "" &&
				slices.ContainsFunc(x.PendingSteps(), func(step int) bool { return p.gives(left, afterScheduleStep(is, x, step)) })
		}
	}
	if !isHeld && c.StartTime() != 0 { // any other request is applied at an unknown time
		p.fork = &fork
	}
	return isHeld
}

// afterRollout returns the state of a flag once a rollout has completed.
func afterRollout(s FlagState, r *model.Rollout) FlagState {
	return FlagState{Definition: r.Completed(s.Definition), Overrides: slices.DeleteFunc(slices.Clone(s.Overrides), ownedBy(r.Owner()))}
}

// afterScheduleStep returns the state of a flag once a step of one of its schedules has run. A permanent run counts as an override.
func afterScheduleStep(s FlagState, x model.Override, step int) FlagState {
	p := model.Progress{On: x.Schedule.End == "" || step != model.StepEnd, Reached: step + 1, Split: x.Progress.Split}
	if !x.Schedule.Declared() && setsVariants(x.Schedule) {
		p.Split = predecessorSplit(s.Definition, s.Overrides, x.Controls)
	}
	s.Overrides = slices.Clone(s.Overrides)
	for i, other := range s.Overrides {
		switch {
		case other.Owner == x.Owner:
			s.Overrides[i].Progress, s.Overrides[i].Effect = &p, x.Schedule.EffectAt(&p)
		case p.On && other.Schedule != nil && !other.Schedule.Declared() && other.Controls == x.Controls:
			ended := *other.Progress
			ended.On = false
			s.Overrides[i].Progress, s.Overrides[i].Effect = &ended, nil
		}
	}
	return s
}

// gives reports whether one state of the flag gives a user something that the stop has taken, and that the user lacks in another state. It
// compares them without kills, and once more as if the flag were enabled, and the stop had disabled nothing.
func (p *stopPlay) gives(from, to FlagState) bool {
	asLeft := func(key string, s FlagState) *evaluator.Flag { return s.apartFromKills(!p.hasDisabled(key)) }
	if p.takesValues && changesValues(asLeft(p.flag, from), asLeft(p.flag, to)) {
		return true
	}
	for _, serve := range []func(string, FlagState) *evaluator.Flag{asLeft, p.switchedBack} {
		with := func(own FlagState) servedDefinitions {
			return servedDefinitions{p.write.After, func(key string, s FlagState) *evaluator.Flag {
				return serve(key, ifElse(key == p.flag, own, s))
			}}
		}
		// The quick comparison also spares the reductions of a flag that is too complex for exact moves.
		if !flagrule.OnlyMovesUsersOff(StateVersion, serve(p.flag, from), serve(p.flag, to), nil) &&
			slices.ContainsFunc(
				exposure.Moves(with(from), with(to), p.flag),
				func(m exposure.Move) bool { return slices.Contains(p.taken, m.To) },
			) {
			return true
		}
	}
	return false
}

// switchedBack returns what a flag would serve if the stop had disabled neither it nor its rules, and had added no rule. The flag of the
// plans is always enabled.
func (p *stopPlay) switchedBack(key string, s FlagState) *evaluator.Flag {
	before := p.write.Before.Flag(key)
	if before.Definition == nil || s.Definition.Kind == evaluator.KindConfig {
		return s.apartFromKills(true)
	}
	f := *s.Definition
	if key == p.flag || before.switchedOn() {
		f.Enabled = true
		s.Overrides = selectOverrides(s.Overrides, func(x model.Override) bool { return x.Controls != model.TargetEnabled })
	}
	disabledByStop := func(id string) bool {
		is := func(disabled bool) func(evaluator.Rule) bool {
			return func(r evaluator.Rule) bool { return r.ID == id && r.Disabled == disabled }
		}
		return slices.ContainsFunc(before.Definition.Rules, is(false)) &&
			slices.ContainsFunc(p.write.After.Flag(key).Definition.Rules, is(true))
	}
	f.Rules = slices.DeleteFunc(slices.Clone(f.Rules), func(r evaluator.Rule) bool {
		hasID := func(other evaluator.Rule) bool { return other.ID == r.ID }
		return !slices.ContainsFunc(before.Definition.Rules, hasID) && slices.ContainsFunc(p.write.After.Flag(key).Definition.Rules, hasID)
	})
	for i, r := range f.Rules {
		f.Rules[i].Disabled = r.Disabled && !disabledByStop(r.ID)
	}
	s.Definition = &f
	return s.apartFromKills(true)
}

// changesValues reports whether a config, or a variant that two flags share, has another value.
func changesValues(a, b *evaluator.Flag) bool {
	if a.Kind == evaluator.KindConfig || b.Kind == evaluator.KindConfig { // under a rollout, a config is served as a flag
		return !sameEncoding(a.Value, b.Value)
	}
	return slices.ContainsFunc(a.Variants, func(was evaluator.Variant) bool {
		return slices.ContainsFunc(
			b.Variants,
			func(is evaluator.Variant) bool { return is.Key == was.Key && !sameEncoding(is.Value, was.Value) },
		)
	})
}
