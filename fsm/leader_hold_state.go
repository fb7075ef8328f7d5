package fsm

import (
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// playState is an environment at one point of a stopPlay. It is immutable.
type playState struct {
	view  *EnvironmentView
	flags map[string]FlagState // they replace those of the view

	ownKeys ownKeys
}

// ownKeys names the segments that list members in one of two compared states, and not in the other.
type ownKeys struct {
	side     string // it differs between the two states
	segments []string
}

func (ps playState) flag(key string) FlagState {
	if s, isReplaced := ps.flags[key]; isReplaced {
		return s
	}
	return ps.view.Flag(key)
}

// with returns the state with another state of one flag.
func (ps playState) with(key string, s FlagState) playState {
	flags := map[string]FlagState{}
	maps.Copy(flags, ps.flags)
	flags[key], ps.flags = s, flags
	return ps
}

// afterRollout returns the state once a rollout has completed.
func (ps playState) afterRollout(r *model.Rollout) playState {
	s := ps.flag(r.Flag)
	if s.Definition == nil {
		return ps
	}
	overrides := slices.DeleteFunc(slices.Clone(s.Overrides), ownedBy(r.Owner()))
	return ps.with(r.Flag, FlagState{Definition: r.Completed(s.Definition), Overrides: overrides})
}

// afterScheduleStep returns the state once the step of a schedule has run. A permanent run counts as an override.
func (ps playState) afterScheduleStep(x model.Override, step int) playState {
	s := ps.flag(x.Flag)
	if s.Definition == nil {
		return ps
	}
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
	return ps.with(x.Flag, s)
}

// servedDefinitions implements exposure.Definitions for a playState. serve converts the state of an existing flag.
type servedDefinitions struct {
	state playState
	serve func(key string, s FlagState) *evaluator.Flag
}

func (d servedDefinitions) Flag(key string) *evaluator.Flag {
	s := d.state.flag(key)
	if s.Definition == nil {
		return nil
	}
	f := d.serve(key, s)
	return ifElse(f.Archived, nil, f)
}

func (d servedDefinitions) ListsKeys(segment string) bool { return d.state.view.listsKeys(segment) }

// SegmentRules represents the keys that only this state lists by a rule, because a comparison assumes that the listed keys are the same.
func (d servedDefinitions) SegmentRules(key string) (rules []evaluator.SegmentRule) {
	if encoded := d.state.view.segmentRules(key); encoded != nil {
		rules = mustDecode(evaluator.SegmentOf(slices.Concat([]byte(`{"key":`), mustEncode(key), encoded))).Rules
	}
	if slices.Contains(d.state.ownKeys.segments, key) {
		isListed := evaluator.Clause{
			Attribute: d.state.ownKeys.side + " " + key, Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.Bool(true)}}
		rules = append(rules, evaluator.SegmentRule{If: []evaluator.Clause{isListed}})
	}
	return rules
}
