package operations

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

var errStopEnded = errors.New("it was dropped, because it would undo a later unkill, enable, resume or retry")

// sending is the earliest moment at which a mitigation is taken to have been sent.
type sending struct {
	at       time.Time
	auditSeq uint64 // of an audit event that precedes it, or 0
}

func sentNow(state *fsm.State) sending {
	seq, _ := state.AuditHead()
	return sending{at: time.Now(), auditSeq: seq}
}

// hasCallerLeft reports whether the connection of a request was closed before the server has read it. The server notices that only
// after the request, so this takes a moment.
func hasCallerLeft(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return true
	case <-time.After(100 * time.Millisecond):
		return false
	}
}

// laterEvents returns the audit events of an environment that happened after the sending. Their position is not enough to decide that,
// because a server that is cut off also lacks earlier events.
func (s sending) laterEvents(state *fsm.State, scope model.Scope) []model.Audit {
	return slices.DeleteFunc(state.Audit(s.auditSeq, math.MaxInt), func(event model.Audit) bool {
		return event.At < s.at.UnixMilli() || event.Tenant != scope.Tenant || event.Environment != scope.Environment
	})
}

// withoutEndedStops returns a builder for the retries of a mitigation. It leaves out the stops that a write has ended since the sending,
// and fails with errStopEnded if none is left.
func withoutEndedStops(builder commandBuilder, req Request, sent sending) commandBuilder {
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		cmd, err := builder.build(state)
		if err != nil {
			return nil, err
		}
		target := fsm.TargetOf(cmd)
		env, exists := state.Environment(target.Tenant, target.Environment)
		if !exists {
			return cmd, nil // fsm rejects it
		}
		scope := model.Scope{Tenant: target.Tenant, Environment: target.Environment}
		ends := stopEnds{env: env, events: sent.laterEvents(state, scope)}
		ends.trigger, _ = state.Token(req.Caller.Actor.Token)
		parts := unbatched(cmd)
		remaining := slices.DeleteFunc(slices.Clone(parts), ends.includes)
		switch len(remaining) {
		case len(parts):
			return cmd, nil
		case 0:
			return nil, errStopEnded
		}
		return fsm.Batch{Scope: scope, Commands: remaining}, nil
	})
}

// stopEnds finds the ends of stops among the audit events of an environment.
type stopEnds struct {
	env     *fsm.Environment
	events  []model.Audit
	trigger *fsm.Token // the caller's token, if any
}

// includes reports whether an event has ended the stop that a command makes.
func (e stopEnds) includes(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.Kill:
		return e.hasFlagEvent(c.Key, "unkilled")
	case fsm.SetEnabled:
		return e.hasFlagEvent(c.Key, "enabled")
	case fsm.SwitchSchedule:
		c.Running = true
		return e.has(c.Verb(), itemnode.FlagPrefix+c.Flag)
	case fsm.TransitionExperiment:
		c.Action = model.ExperimentResume
		return e.has(c.Verb(), string(model.ObjectExperiment)+"/"+c.Key)
	case fsm.TransitionRollout:
		return e.continuesRollout(func(r *model.Rollout) bool { return r.ID == c.ID })
	case fsm.KillRollouts:
		return e.continuesRollout(func(*model.Rollout) bool { return true })
	case fsm.FireTrigger:
		return e.trigger != nil && slices.ContainsFunc(e.trigger.Flags, e.endsTriggeredStop)
	}
	return false
}

func (e stopEnds) endsTriggeredStop(flag string) bool {
	if e.trigger.Action == model.TriggerKill {
		return e.hasFlagEvent(flag, "unkilled")
	}
	return e.continuesRollout(func(r *model.Rollout) bool { return r.Flag == flag })
}

func (e stopEnds) has(verb, target string) bool {
	return slices.ContainsFunc(e.events, func(event model.Audit) bool { return event.Verb == verb && event.Target == target })
}

// hasFlagEvent reports whether any kind of write has done something to a flag; see fsm.WriteEffect.Events.
func (e stopEnds) hasFlagEvent(flag, name string) bool {
	target := itemnode.FlagPrefix + flag
	return slices.ContainsFunc(e.events, func(event model.Audit) bool {
		return event.Target == target && slices.Contains(e.env.EffectAt(event.Index).Events(flag), name)
	})
}

// continuesRollout reports whether a selected rollout was resumed or retried.
func (e stopEnds) continuesRollout(selects func(*model.Rollout) bool) bool {
	resume, retry := fsm.TransitionRollout{Action: model.RolloutActionResume}, fsm.TransitionRollout{Action: model.RolloutActionRetry}
	return slices.ContainsFunc(e.events, func(event model.Audit) bool {
		if event.Verb != resume.Verb() && event.Verb != retry.Verb() {
			return false
		}
		rollout, exists := e.env.Rollout(strings.TrimPrefix(event.Target, model.OwnerRollout))
		return exists && selects(rollout)
	})
}
