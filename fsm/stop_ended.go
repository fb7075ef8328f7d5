package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file keeps the late retry of a kill, a disable, a pause or an abort from undoing a write that has ended the same stop. See
// "Mitigations" in transport/DESIGN.md.

// StopEnds finds the unkills, enables, resumes and retries among some audit events of an environment.
type StopEnds struct {
	env     *Environment
	events  map[string][]*model.Audit // by target
	trigger *Token                    // the actor's token, if any
}

// StopEndsAfter returns the ends of stops among the audit events that follow a sequence number, and are not older than a time in unix ms.
// actor is the author of the commands that will be checked.
func (s *State) StopEndsAfter(scope model.Scope, actor model.Actor, auditSeq uint64, notBefore int64) StopEnds {
	ends := StopEnds{events: map[string][]*model.Audit{}}
	ends.env, _ = s.Environment(scope.Tenant, scope.Environment)
	ends.trigger, _ = s.Token(actor.Token)
	events := s.Audit(auditSeq, maxAuditEvents)
	for i, event := range events {
		if event.At >= notBefore && event.Tenant == scope.Tenant && event.Environment == scope.Environment {
			ends.events[event.Target] = append(ends.events[event.Target], &events[i])
		}
	}
	return ends
}

// UndoneBy returns the sorted keys of the flags for which a command would repeat a stop that has been ended.
func (e StopEnds) UndoneBy(command Command) []string {
	if e.env == nil {
		return nil
	}
	var flags, except []string
	switch c := command.(type) {
	case Kill:
		return ifElse(e.hasFlagEvent(c.Key, "unkilled"), []string{c.Key}, nil)
	case SetEnabled:
		return ifElse(e.hasFlagEvent(c.Key, "enabled"), []string{c.Key}, nil)
	case SwitchSchedule:
		return e.continuedFlags(nodeName(model.ObjectFlag, c.Flag))
	case TransitionExperiment:
		return e.continuedFlags(nodeName(model.ObjectExperiment, c.Key))
	case TransitionRollout:
		return e.continuedFlags(nodeName(model.ObjectRollout, c.ID))
	case KillRollouts:
		flags, except = e.continuedFlags(e.nodes()...), c.Except
	case FireTrigger:
		flags, except = e.undoneByTrigger(), c.Except
	}
	return slices.DeleteFunc(sortedSet(flags), func(flag string) bool { return slices.Contains(except, flag) })
}

// undoneByTrigger returns the flags of the actor's trigger whose stop has been ended.
func (e StopEnds) undoneByTrigger() []string {
	if e.trigger == nil {
		return nil
	}
	if e.trigger.Action == model.TriggerKill {
		return slices.DeleteFunc(slices.Clone(e.trigger.Flags), func(flag string) bool { return !e.hasFlagEvent(flag, "unkilled") })
	}
	rollouts := slices.DeleteFunc(e.nodes(), func(node string) bool { return !strings.HasPrefix(node, model.OwnerRollout) })
	return slices.DeleteFunc(e.continuedFlags(rollouts...), func(flag string) bool { return !slices.Contains(e.trigger.Flags, flag) })
}

// nodes returns the targets of the events.
func (e StopEnds) nodes() []string { return slices.Sorted(maps.Keys(e.events)) }

// hasFlagEvent reports whether any kind of write has done something to a flag; see [WriteEffect.Events].
func (e StopEnds) hasFlagEvent(flag, name string) bool {
	return slices.ContainsFunc(e.events[nodeName(model.ObjectFlag, flag)], func(event *model.Audit) bool {
		return slices.Contains(e.env.EffectAt(event.Index).Events(flag), name)
	})
}

// continuedFlags returns the flag of each node that was resumed or retried. The node of a schedule is its flag.
func (e StopEnds) continuedFlags(nodes ...string) (flags []string) {
	for _, node := range nodes {
		if !slices.ContainsFunc(e.events[node], continuesPlan) {
			continue
		}
		switch kind, key := splitNode(node); kind {
		case model.ObjectFlag:
			flags = append(flags, key)
		case model.ObjectRollout:
			if r, exists := e.env.Rollout(key); exists {
				flags = append(flags, r.Flag)
			}
		case model.ObjectExperiment:
			if x, exists := e.env.Experiment(key); exists {
				flags = append(flags, x.Flag)
			}
		}
	}
	return flags
}

// continuesPlan reports whether an event is the resume of a schedule, an experiment or a rollout, or the retry of a rollout.
func continuesPlan(event *model.Audit) bool {
	switch strings.TrimSuffix(event.Verb, ".override") {
	case verbResumeSchedule, experimentVerb(model.ExperimentResume),
		rolloutActionVerb(model.RolloutActionResume), rolloutActionVerb(model.RolloutActionRetry):
		return true
	}
	return false
}

// checkStopsNotEnded rejects a proposal if one of its stops has been ended since [Proposal.CheckedThrough].
func (s *State) checkStopsNotEnded(p *Proposal, c Command) error {
	if p.CheckedThrough == 0 {
		return nil
	}
	ends := s.StopEndsAfter(scopeOf(c), p.Actor, p.CheckedThrough, 0)
	for _, part := range append([]Command{c}, nestedCommands(s, c)...) {
		if flags := ends.UndoneBy(part); len(flags) > 0 {
			return withDetail(
				forCommand(c, &model.Error{Kind: model.KindFenced}),
				textf(
					"another write has just ended the stop of flag %q; check its state, and repeat the write if it is still needed",
					flags[0],
				),
			)
		}
	}
	return nil
}
