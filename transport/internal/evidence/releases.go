package evidence

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// The events of rollouts and experiments are filed under their own targets. This file relates them to their flags.

// IsRelease reports whether the target of an event is a rollout or an experiment.
func IsRelease(event *model.Audit) bool {
	kind, _ := targetOf(event)
	return kind == model.ObjectRollout || kind == model.ObjectExperiment
}

// flagOf returns the key of the flag that an event concerns, or "" if it concerns none.
func (r *Reader) flagOf(event *model.Audit) string {
	if key, ok := itemnode.CutFlag(event.Target); ok {
		return key
	}
	if !IsRelease(event) {
		return ""
	}
	target := scopedTargetOf(event)
	if r.flags[target] == "" {
		r.flags[target] = r.findFlag(event)
	}
	return r.flags[target]
}

func (r *Reader) findFlag(event *model.Audit) string {
	kind, key := targetOf(event)
	if env, ok := r.state.Environment(event.Tenant, event.Environment); ok {
		if rollout, ok := env.Rollout(key); ok && kind == model.ObjectRollout {
			return rollout.Flag
		}
		if x, ok := env.Experiment(key); ok && kind == model.ObjectExperiment && x.Created <= event.Index {
			return x.Flag
		}
	}
	for w := range r.find(eventsOf(event, event.Target), 0) {
		if flag := r.overrideChangeOf(w).Flag; flag != "" {
			return flag
		}
	}
	return NotRecorded
}
