package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// PlansHeldOnlyAfterUpgrade returns the plans that some commands would hold if the cluster had the newest state version, and that run
// in its present one. isRaise is set if the commands edit a disabled flag, and not if they are a stop.
func (s *State) PlansHeldOnlyAfterUpgrade(e *Environment, by model.Actor, commands []Command) (plans []HeldPlan, isRaise bool) {
	if s.version >= stateversion.StopsByResult {
		return nil, false
	}
	isRaise = slices.ContainsFunc(commands, func(c Command) bool {
		t := c.target()
		return t.Object == model.ObjectFlag && e.mayHavePlans(t.Key) && e.isSwitchedOff(t.Key)
	})
	if !isRaise && !slices.ContainsFunc(commands, e.mayNarrowPlannedFlag) {
		return nil, false
	}
	if Check(Batch{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Commands: commands}) != nil {
		return nil, false
	}
	upgraded := *s
	upgraded.version = stateversion.StopsByResult
	now, err := s.AfterCommands(e, by, commands)
	if err != nil { // the write reports it
		return nil, false
	}
	later, err := upgraded.AfterCommands(e, by, commands)
	if err != nil {
		return nil, false
	}
	return withoutPlans(s.HeldPlans(later), s.HeldPlans(now)), isRaise
}
