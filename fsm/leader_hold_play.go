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
	nodes []string // the flag, and the segments and prerequisites whose plans are played too
	stop  possibleStop
	write *WriteEffect

	taken       []string // variants
	takesValues bool     // a step may not change a value either

	fork      *Fork                         // runs the requests; nil if the stop has taken nothing
	scheduled map[scheduleID]model.Override // the schedules whose steps have run
}

// scheduleID identifies a schedule among those of several flags.
type scheduleID struct{ flag, owner string }

// newStopPlay returns the play of a write, unless the history no longer has the flag before and after it.
func (s *State) newStopPlay(flag string, stop possibleStop, w *WriteEffect) (_ *stopPlay, ok bool) {
	if stop.Kind == stopOverflow && w.After.revision != latestRevision { // it stands for writes that are unknown
		return nil, false
	}
	if !w.Before.hasHistoryOf(flag) || !w.After.hasHistoryOf(flag) {
		return nil, false
	}
	if w.Before.Flag(flag).Definition == nil || w.After.Flag(flag).Definition == nil {
		return nil, false
	}
	p := &stopPlay{state: s, flag: flag, nodes: s.decidingNodes(w.After.env, flag), stop: stop, write: w,
		scheduled: map[scheduleID]model.Override{}}
	p.takesValues = p.stopTakesValues()
	p.taken = p.takenVariants()
	if len(p.taken) == 0 && !p.takesValues {
		return p, true
	}
	p.fork, ok = s.fork(w.After, s.now, p.nodes, nil)
	if !ok {
		return nil, false
	}
	env := p.fork.Environment().clone()
	env.freezes = nil // a freeze only delays a step
	p.fork.state.replaceEnvironment(env)
	return p, p.fork.Remove(flag, model.OwnerKill) == nil
}

// isOwnStop reports whether the stop has written the flag itself, and not a segment or a prerequisite.
func (p *stopPlay) isOwnStop() bool { return p.stop.Node == nodeName(model.ObjectFlag, p.flag) }

// stopTakesValues reports whether the stop has withdrawn a value, so that any planned value may repeat the fault.
func (p *stopPlay) stopTakesValues() bool {
	was, is := p.write.Before.Flag(p.flag).Definition, p.write.After.Flag(p.flag).Definition
	switch p.stop.Kind {
	case stopEdit: // a new value is daily work
		return false
	case stopRevert:
		return p.isOwnStop() && changesValues(was, is)
	}
	return is.Kind == evaluator.KindConfig // it has no off variant, so its stops return to another value
}

// takesEveryVariant reports whether the stop also takes the variants that no user had yet.
func (p *stopPlay) takesEveryVariant() bool {
	switch p.stop.Kind {
	case stopOverflow: // what it has taken is unknown
		return true
	case stopKill, stopDisable, stopAllRollouts, stopFailure: // they concern the whole feature, so they also stop its launch
		return p.isOwnStop()
	}
	return false
}

// takenVariants returns the variants that no plan may give to more users.
func (p *stopPlay) takenVariants() []string {
	flag, variants := p.write.After.Flag(p.flag).Definition, slices.Clone(p.stop.Variants)
	if p.takesValues || p.takesEveryVariant() {
		for _, v := range flag.Variants {
			variants = append(variants, v.Key)
		}
	} else {
		variants = slices.Concat(variants, p.lostVariants(p.left()), emptiedVariants(p.write.Before, p.write.After, p.flag))
	}
	return slices.DeleteFunc(variants, func(variant string) bool { return variant == "" || flagrule.HasOffValue(flag, variant) })
}

// emptiedVariants returns the variants of a flag that have users in one view, and none in another. Unlike in other comparisons, individual
// targets and the keys of segments count.
func emptiedVariants(before, after *EnvironmentView, flag string) []string {
	serve := func(_ string, s FlagState) *evaluator.Flag { return s.apartFromKills(true) }
	return exposure.Emptied(servedDefinitions{playState{view: before}, serve}, servedDefinitions{playState{view: after}, serve}, flag)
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

// lostVariants returns the variants that any user had before the write, and lacks in a state. Earlier kills are ignored.
func (p *stopPlay) lostVariants(left playState) []string {
	before := servedDefinitions{
		playState{view: p.write.Before},
		func(key string, s FlagState) *evaluator.Flag { return p.countedPart(key, s).apartFromKills(true) },
	}
	after := servedDefinitions{left, func(key string, s FlagState) *evaluator.Flag {
		if model.Killed(s.Overrides) && !model.Killed(p.write.Before.Flag(key).Overrides) {
			return model.Effective(s.Definition, s.Overrides)
		}
		return p.countedPart(key, s).apartFromKills(!p.hasDisabled(key))
	}}
	return exposure.Taken(before, after, p.flag)
}

// countedPart returns a flag without the parts whose loss is no stop. Editing individual targets is daily work, but reverting them
// withdraws a release, even if only testers had it. Likewise, editing a disabled flag prepares its launch, but cutting its schedule is a
// stop.
func (p *stopPlay) countedPart(key string, s FlagState) FlagState {
	if p.cutsDisabledFlag(key) {
		s = s.enabled()
	}
	if p.stop.Kind == stopRevert {
		return s
	}
	return s.withoutTargets()
}

// cutsDisabledFlag reports whether the write has cut a schedule of a flag that was disabled, and stays so.
func (p *stopPlay) cutsDisabledFlag(key string) bool {
	was, is := p.write.Before.Flag(key), p.write.After.Flag(key)
	if was.Definition == nil || is.Definition == nil || was.switchedOn() || is.switchedOn() {
		return false
	}
	return slices.ContainsFunc(is.Overrides, func(x model.Override) bool {
		return x.Schedule != nil && x.Progress.Cut != nil && !slices.ContainsFunc(was.Overrides, func(old model.Override) bool {
			return old.Owner == x.Owner && sameEncoding(old.Progress.Cut, x.Progress.Cut)
		})
	})
}

// hasDisabled reports whether the write has disabled the definition of a flag.
func (p *stopPlay) hasDisabled(key string) bool {
	was, is := p.write.Before.Flag(key).Definition, p.write.After.Flag(key).Definition
	return was != nil && is != nil && was.Enabled && !is.Enabled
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
			isHeld = p.gives(p.left(), p.played(p.fork).afterRollout(plan.rollout))
		case len(held[plan]) > 0 && plan.isWindowAhead(): // its start is held, so it has nothing to end
			isHeld = true
		default:
			isHeld = p.playSchedule(plan.override, step.index)
		}
		if isHeld {
			held[step.plan] = append(held[step.plan], step.index)
		}
	}
	return held
}

// isWindowAhead reports whether a schedule has an end, and has not started.
func (p *flagPlan) isWindowAhead() bool {
	return p.override.Schedule.End != "" && !p.override.Progress.On
}

// playedAt returns the instant by which a step is ordered. The end of a window that has not started follows its start at once, so that the
// window hides no other step.
func (p *flagPlan) playedAt(step int) string {
	switch x := p.override; {
	case p.request != nil:
		return model.Instant(p.request.StartTime())
	case p.rollout != nil:
		return ""
	case p.isWindowAhead():
		return x.StepTime(p.steps[0])
	}
	return p.override.StepTime(step)
}

// left returns what the stop has left.
func (p *stopPlay) left() playState { return playState{view: p.write.After} }

// played returns the state of a fork, with the steps of schedules that have run.
func (p *stopPlay) played(fork *Fork) playState {
	s := playState{view: &EnvironmentView{env: fork.Environment(), revision: latestRevision}}
	for id, run := range p.scheduled {
		flag := s.flag(id.flag)
		if at := slices.IndexFunc(flag.Overrides, ownedBy(id.owner)); at >= 0 && flag.Overrides[at].Schedule.Equal(run.Schedule) {
			flag.Overrides = slices.Clone(flag.Overrides)
			flag.Overrides[at] = run
			s = s.with(id.flag, flag)
		}
	}
	return s
}

// playSchedule reports whether the step of a schedule is held, and otherwise runs it.
func (p *stopPlay) playSchedule(x model.Override, step int) (isHeld bool) {
	next := p.played(p.fork).afterScheduleStep(x, step)
	isEnd := x.Schedule.End != "" && step == model.StepEnd
	if !(isEnd && p.endsFeature(x, next)) && p.gives(p.left(), next) {
		return true
	}
	if x.Schedule.Cron == "" { // the runs of recurring schedules alternate, so none of them lasts
		for _, run := range next.flag(x.Flag).Overrides {
			if run.Schedule != nil && run.Controls == x.Controls {
				p.scheduled[scheduleID{x.Flag, run.Owner}] = run
			}
		}
	}
	return false
}

// endsFeature reports whether the end of a schedule runs although its users then get something that the stop has taken. That holds for a
// value, and for a taken variant whose users only return to another feature. Holding the end would serve them the schedule's variant for
// ever. next is the state after the end.
func (p *stopPlay) endsFeature(x model.Override, next playState) bool {
	if x.Schedule.Value != nil {
		return true
	}
	now, after := p.played(p.fork), next.flag(x.Flag)
	if x.Flag != p.flag || after.Definition == nil || !slices.Contains(p.taken, x.Schedule.Variant) {
		return false
	}
	isRaise := func(m exposure.Move) bool {
		return m.To == x.Schedule.Variant || flagrule.HasOffValue(after.Definition, m.From)
	}
	enabled := func(s playState) playState { // a prerequisite may be what is stopped
		flag := s.flag(x.Flag).enabled()
		flag.Definition.Prerequisites = nil
		return s.with(x.Flag, flag)
	}
	return !slices.ContainsFunc(servedMoves(enabled(now), enabled(next), x.Flag), isRaise)
}

// playRequest reports whether a request or promotion is held, and otherwise runs it. Its values win every conflict.
func (p *stopPlay) playRequest(c *Change) (isHeld bool) {
	if p.stop.Kind == stopKill && c.hasCommand(verbUnkill, p.flag) { // the comparisons ignore kills
		return true
	}
	if c.Kind == ChangePromotion && p.state.Stale(p.write.After.env, c) { // a merge would leave the stopped flag out
		c = new(*c)
		c.Promotion = new(*c.Promotion)
		c.Promotion.Force, c.Promotion.Validation = true, nil
	}
	fork := *p.fork
	if err := fork.applyRequest(c); err != nil { // its effect is unknown, so only an end is safe
		return !c.IsEnd(p.fork.Environment())
	}
	was, is := p.played(p.fork), p.played(&fork)
	if is.flag(p.flag).Definition == nil {
		return false
	}
	left := p.left()
	grown, shrunk := p.segmentsWithOtherKeys(p.fork.Environment(), fork.Environment())
	is.ownKeys, was.ownKeys = ownKeys{"added to", grown}, ownKeys{"removed from", shrunk}
	left.ownKeys = was.ownKeys
	switch {
	case p.gives(left, is):
		return true
	case p.gives(p.withoutOverrides(was), p.withoutOverrides(is)): // a schedule hides the raise only until it ends
		return true
	case p.startsGivingPlan(was, is):
		return true
	}
	if c.StartTime() != 0 && !c.IsHeld() { // any other request is applied at an unknown time
		p.fork = &fork
	}
	return false
}

// startsGivingPlan reports whether a request has started or resumed a rollout or a schedule that would be held.
func (p *stopPlay) startsGivingPlan(was, is playState) bool {
	for _, key := range p.flagKeys() {
		earlier := was.flag(key).Overrides
		for _, x := range selectOverrides(is.flag(key).Overrides, is.view.env.isPlan) {
			id, _ := rolloutOf(x)
			if r, isRollout := is.view.env.Rollout(id); isRollout {
				old, existed := was.view.env.Rollout(id)
				if isUntouched := existed && old.Seq == r.Seq; !isUntouched && p.gives(p.left(), is.afterRollout(r)) {
					return true
				}
				continue
			}
			isUntouched := slices.ContainsFunc(earlier, func(old model.Override) bool {
				return old.Owner == x.Owner && old.Schedule.Equal(x.Schedule) && old.Progress.State == x.Progress.State
			})
			if isUntouched || x.Progress.State != "" { // it is played as a plan of its own, or does not run
				continue
			}
			if slices.ContainsFunc(x.PendingSteps(), func(step int) bool { return p.gives(p.left(), is.afterScheduleStep(x, step)) }) {
				return true
			}
		}
	}
	return false
}

// flagKeys returns the flag and its prerequisites.
func (p *stopPlay) flagKeys() (keys []string) {
	for _, node := range p.nodes {
		if key, isFlag := flagKey(node); isFlag {
			keys = append(keys, key)
		}
	}
	return keys
}

// withoutOverrides returns a state in which the flag and its prerequisites serve their definitions.
func (p *stopPlay) withoutOverrides(s playState) playState {
	for _, key := range p.flagKeys() {
		s = s.with(key, FlagState{Definition: s.flag(key).Definition})
	}
	return s
}

// segmentsWithOtherKeys returns the segments of the flag whose lists have more members after a request, and those that have fewer.
func (p *stopPlay) segmentsWithOtherKeys(before, after *Environment) (grown, shrunk []string) {
	for _, node := range p.nodes {
		kind, key := splitNode(node)
		old, existed := before.item(kind, key)
		now, exists := after.item(kind, key)
		if kind != model.ObjectSegment || !existed || !exists || old == now {
			continue
		}
		was, is := old.segmentRecord().Segment(), now.segmentRecord().Segment()
		if listsOtherMembers(is, was) {
			grown = append(grown, key)
		}
		if listsOtherMembers(was, is) {
			shrunk = append(shrunk, key)
		}
	}
	return grown, shrunk
}

// listsOtherMembers reports whether the lists of a segment admit a user whom those of another version do not.
func listsOtherMembers(segment, other *evaluator.Segment) bool {
	hasOtherKeys := func(keys, others []string) bool {
		common := commonKeys(keys, others)
		return slices.ContainsFunc(keys, func(key string) bool { return !common[key] })
	}
	return segment.By != other.By || hasOtherKeys(segment.Include, other.Include) || hasOtherKeys(other.Exclude, segment.Exclude)
}

// gives reports whether one state gives a user something that the stop has taken, and that the user lacks in another state. It compares
// them without kills, and once more as if the flag were enabled, and the stop had disabled nothing.
func (p *stopPlay) gives(from, to playState) bool {
	if p.takesValues && changesValues(p.asLeft(p.flag, from.flag(p.flag)), p.asLeft(p.flag, to.flag(p.flag))) {
		return true
	}
	for _, serve := range []func(string, FlagState) *evaluator.Flag{p.asLeft, p.switchedBack} {
		was, is := servedDefinitions{from, serve}, servedDefinitions{to, serve}
		if p.onlyReduces(was, is) { // the quick comparison also spares the reductions of a flag that is too complex for exact moves
			continue
		}
		if slices.ContainsFunc(exposure.Moves(was, is, p.flag), func(m exposure.Move) bool { return slices.Contains(p.taken, m.To) }) {
			return true
		}
	}
	return false
}

// asLeft returns what a flag serves without its kill. A recurring disable is ignored only if the stop has left the flag enabled, because
// its run would otherwise seem to enable the flag.
func (p *stopPlay) asLeft(key string, s FlagState) *evaluator.Flag {
	left := p.write.After.Flag(key)
	return s.apartFromKills(left.Definition != nil && !p.hasDisabled(key) && left.apartFromKills(true).Enabled)
}

// onlyReduces reports whether the flag's own definition only moves users to the off variant, and everything that it uses stays the same.
func (p *stopPlay) onlyReduces(was, is servedDefinitions) bool {
	for _, node := range p.nodes[1:] {
		kind, key := splitNode(node)
		if kind == model.ObjectSegment && !sameEncoding(was.SegmentRules(key), is.SegmentRules(key)) {
			return false
		}
		if kind == model.ObjectFlag && !sameEncoding(was.Flag(key), is.Flag(key)) {
			return false
		}
	}
	before, after := was.serve(p.flag, was.state.flag(p.flag)), is.serve(p.flag, is.state.flag(p.flag))
	return flagrule.OnlyMovesUsersOff(StateVersion, before, after, nil)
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
	return s.apartFromKills(before.apartFromKills(true).Enabled)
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
