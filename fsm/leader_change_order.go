package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// leaderRules returns the rules with which the controller runs scheduled requests.
func leaderRules() forecastRules {
	return forecastRules{merged: (*State).withMerge, isEnd: (*Change).IsEnd}
}

// IsEnd reports whether a request or promotion only ends something, such as a release, a schedule or the membership of keys in a segment.
// Of the steps that are due at one time, ends run first.
func (c *Change) IsEnd(e *Environment) bool {
	commands := c.Commands()
	startsSomething := func(command Command) bool { return !e.isEnd(command) }
	return c.OnlyReducesExposure(e) || len(commands) > 0 && !slices.ContainsFunc(commands, startsSomething)
}

// isEnd reports whether a command only reduces exposure, only removes keys from a segment, or releases a part of a flag.
func (e *Environment) isEnd(command Command) bool {
	switch c := command.(type) {
	case DropSchedule:
		return true
	case EditMembers:
		return len(c.Add) == 0
	case TransitionRollout:
		return c.Action == model.RolloutActionAbort || c.Action == model.RolloutActionDismiss
	case TransitionExperiment:
		return c.Action == model.ExperimentShip || c.Action == model.ExperimentKeep
	}
	return e.OnlyReducesExposure([]Command{command})
}
