package evidence

import (
	"bytes"

	"github.com/hoistflags/hoist/fsm"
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

// Selection is a filter that can include the rollouts and experiments of a flag.
type Selection struct {
	// Filters has one filter for each target. They select no event twice.
	Filters []model.AuditFilter
}

// Matches reports whether the selection includes an event.
func (s Selection) Matches(event *model.Audit) bool {
	for i := range s.Filters {
		if s.Filters[i].Matches(event) {
			// Measurements change nothing, and would bury the other events.
			return i == 0 || s.Filters[i].Verb != "" || event.Verb != fsm.RecordOutcomes{}.Verb()
		}
	}
	return false
}

// WithReleases extends a filter whose target is a flag to the rollouts and experiments of that flag.
func (r *Reader) WithReleases(filter model.AuditFilter) (Selection, error) {
	selection := Selection{Filters: []model.AuditFilter{filter}}
	flag, ok := itemnode.CutFlag(filter.Target)
	if !ok {
		return selection, nil
	}
	known := map[scopedTarget]bool{}
	add := func(target scopedTarget) {
		isInScope := filter.IncludesTenant(target.tenant) && (filter.Environment == "" || filter.Environment == target.environment)
		if isInScope && !known[target] {
			known[target] = true
			related := filter
			related.Tenant, related.Environment, related.Target = target.tenant, target.environment, target.target
			selection.Filters = append(selection.Filters, related)
		}
	}
	for env, x := range r.state.Experiments() { // a draft has no start yet
		if x.Flag == flag {
			add(scopedTarget{env.Tenant(), env.Key(), model.OwnerExperiment + x.Key})
		}
	}
	starts := model.AuditFilter{Tenant: filter.Tenant, Environment: filter.Environment, Until: filter.Until}
	for _, starts.Verb = range []string{"rollout.start", "rollout.start.override", "experiment.start"} {
		for w := range r.find(starts, 0) {
			namesOtherFlag := len(w.Overrides) > len("{}") && !bytes.Contains(w.Overrides, model.MustEncode(flag))
			if IsRelease(&w.Audit) && !namesOtherFlag && r.flagOf(&w.Audit) == flag {
				add(scopedTargetOf(&w.Audit))
			}
		}
	}
	return selection, r.err
}
