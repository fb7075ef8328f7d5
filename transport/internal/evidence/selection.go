package evidence

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// Selection is a filter, extended to the events that are filed under another target or another actor.
type Selection struct {
	// Filters has one filter for each target. The first is the caller's.
	Filters []model.AuditFilter
	// applied has the events that applied a request of the filter's user, by revision.
	applied map[uint64]*model.Audit
}

// Matches reports whether the selection includes an event.
func (s *Selection) Matches(event *model.Audit) bool {
	for i, filter := range s.Filters {
		if s.applied[event.Index] != nil {
			filter.User = ""
		}
		if filter.Matches(event) {
			// Measurements change nothing, and would bury the other events.
			return i == 0 || filter.Verb != "" || event.Verb != fsm.RecordOutcomes{}.Verb()
		}
	}
	return false
}

// AddReleases extends a selection whose target is a flag to the rollouts and experiments of that flag.
func (r *Reader) AddReleases(selection *Selection) error {
	filter := selection.Filters[0]
	flag, ok := itemnode.CutFlag(filter.Target)
	if !ok {
		return nil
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
	starts := model.AuditFilter{Tenant: filter.Tenant, Environment: filter.Environment, Until: filter.Until, ReleasesOf: flag}
	for _, starts.Verb = range []string{"rollout.start", "rollout.start.override", "experiment.start"} {
		for w := range r.find(starts, 0) {
			namesOtherFlag := len(w.Overrides) > len("{}") && !bytes.Contains(w.Overrides, model.MustEncode(flag))
			if IsRelease(&w.Audit) && !namesOtherFlag && r.flagOf(&w.Audit) == flag {
				add(scopedTargetOf(&w.Audit))
			}
		}
	}
	return r.err
}

// AddSegments extends a selection of one flag in one environment to the segments of that flag. The events of a segment are included from
// the first to the last version of the flag that used it.
func (r *Reader) AddSegments(selection *Selection) error {
	filter := selection.Filters[0]
	env, exists := r.state.Environment(filter.Tenant, filter.Environment)
	if _, isFlag := itemnode.CutFlag(filter.Target); !isFlag || !exists {
		return nil
	}
	periods := map[string]model.AuditFilter{}
	var replacedAt uint64 // the revision of the next version; 0 for the current one
	for version := range r.find(model.AuditFilter{Tenant: filter.Tenant, Environment: filter.Environment, Target: filter.Target}, 0) {
		if version.Before == version.After {
			continue
		}
		for _, key := range r.segmentsOf(version.Record, env.Snapshot()) {
			period, isKnown := periods[key]
			if !isKnown {
				period = filter
				period.Target, period.Below = itemnode.Segment(key), replacedAt
			}
			period.From = max(filter.From, version.At)
			periods[key] = period
		}
		if version.At < filter.From {
			break
		}
		replacedAt = version.Index
	}
	selection.Filters = slices.AppendSeq(selection.Filters, maps.Values(periods))
	return r.err
}

// segmentsOf returns the segments that a flag's record refers to, and those that they contain in a snapshot.
func (r *Reader) segmentsOf(record []byte, snapshot *evaluator.Snapshot) (keys []string) {
	if record == nil {
		return nil
	}
	flag, err := evaluator.FlagOf(record)
	if err != nil {
		r.err = cmp.Or(r.err, err)
		return nil
	}
	for pending := flag.References().Segments; len(pending) > 0; pending = pending[1:] {
		key := pending[0].Segment
		if slices.Contains(keys, key) {
			continue
		}
		keys = append(keys, key)
		if segment, _, ok := snapshot.Segment(key); ok {
			pending = append(pending, segment.References().Segments...)
		}
	}
	return keys
}

// AddRequests extends a selection by user to the writes that applied that user's requests, whose actor can be an approver or the cluster.
func (r *Reader) AddRequests(selection *Selection) error {
	filter := selection.Filters[0]
	authored := map[string]bool{}
	own := model.AuditFilter{Tenant: filter.Tenant, Environment: filter.Environment, User: filter.User, Until: filter.Until, Bare: true}
	for _, own.Verb = range authoringVerbs {
		for w := range r.find(own, 0) {
			authored[w.Target] = true
		}
	}
	if len(authored) == 0 {
		return r.err
	}
	selection.applied = map[uint64]*model.Audit{}
	all := model.AuditFilter{Tenant: filter.Tenant, Environment: filter.Environment, From: filter.From, Until: filter.Until, Bare: true}
	for _, all.Verb = range applyingVerbs {
		for w := range r.find(all, 0) {
			if authored[w.Target] && isApplication(&w.Audit) {
				selection.applied[w.Index] = new(w.Audit)
			}
		}
	}
	return r.err
}

// NewestApplied returns the newest events that [Reader.AddRequests] has added to a selection, in no order. It returns at least limit events
// if there are that many. Only events that precede the event before count; a before of 0 starts at the newest event.
func (r *Reader) NewestApplied(
	selection *Selection, before uint64, limit int, omits func(model.Audit) bool,
) (events []model.Written, err error) {
	next := r.eventAt(before)
	for _, revision := range slices.Backward(slices.Sorted(maps.Keys(selection.applied))) {
		if len(events) >= limit {
			break
		}
		if next != nil && revision > next.Index {
			continue
		}
		for event := range r.eventsOfWrite(selection.applied[revision]) {
			if (before == 0 || event.Seq < before) && !omits(*event) {
				events = append(events, model.Written{Audit: *event})
			}
		}
	}
	return events, r.err
}
