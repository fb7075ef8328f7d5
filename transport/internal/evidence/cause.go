package evidence

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file traces an automatic write back to the events with which users started it.

const (
	verbCompleteRollout = "rollout." + string(model.RolloutActionComplete)
	verbApproveStep     = "rollout." + string(model.RolloutActionApprove)
	verbStartGuard      = "guard.start"
)

// plannedActions are the verbs with which a user lets a rollout continue as its plan says. Leaving the plan has the suffix .override.
var plannedActions = []string{verbApproveStep, "rollout." + string(model.RolloutActionPromote)}

// startVerbs are the verbs with which a user starts an object that then makes automatic writes.
var startVerbs = map[model.ObjectKind][]string{
	model.ObjectRollout:    {"rollout.start", "rollout.start.override", "rollout.retry", "rollout.retry.override"},
	model.ObjectExperiment: {"experiment.start", "experiment.resume"},
	model.ObjectGuard:      {verbStartGuard},
}

// causeOf returns what made an automatic write, and the events that started it. cause is empty for the write of a user or a request.
func (r *Reader) causeOf(event *model.Written) (cause string, starts []*model.Audit) {
	e := &event.Audit
	kind, _ := targetOf(e)
	noun, _, _ := strings.Cut(e.Verb, ".")
	isDirect := r.findRequestEvent(e, isApplication) == nil
	isAutomatic := isDirect && e.Actor.Kind == model.ActorSystem
	switch {
	case e.Actor.Kind == model.ActorTrigger:
		inTenant := &model.Audit{Tenant: e.Tenant, Seq: e.Seq} // a token's events have no environment
		return "trigger/" + e.Actor.Token, []*model.Audit{r.findLatest(inTenant, "token/"+e.Actor.Token, fsm.CreateToken{}.Verb())}
	case isItem(e) && (isAutomatic && startVerbs[model.ObjectKind(noun)] != nil || e.Verb == verbCompleteRollout):
		return r.writerOf(e, model.ObjectKind(noun))
	case startVerbs[kind] != nil && (isAutomatic || isDirect && slices.Contains(plannedActions, e.Verb)):
		return e.Target, r.startsOf(e, e)
	case !isAutomatic || kind == model.ObjectChange:
		return "", nil
	case noun == model.OwnerSchedule:
		return r.scheduleOf(event)
	case actionOf(e) == "expire":
		return "end date", r.findEndDateWrites(e)
	case e.Verb == "environment.budget-measured" || e.Verb == "environment.freeze":
		return "error budget", []*model.Audit{r.findLatest(e, e.Target, fsm.PutBudget{}.Verb())}
	}
	return "", nil
}

// writerOf returns the rollout, experiment or guard that made the write of an item's event, and the event that started it.
func (r *Reader) writerOf(event *model.Audit, kind model.ObjectKind) (cause string, starts []*model.Audit) {
	writer := r.writeOf(event, maxWriteEvents).find(func(other *model.Audit) bool {
		if otherKind, _ := targetOf(other); otherKind != kind {
			return false
		}
		return other.Verb == event.Verb && kind == model.ObjectGuard || r.flagOf(other) == r.flagOf(event) && IsRelease(other)
	})
	if writer == nil {
		return string(kind), nil
	}
	return writer.Target, r.startsOf(writer, event)
}

// startsOf returns the latest start of the rollout, experiment or guard of an event. For a rollout, it adds the later events up to last
// that needed an approval, gave one, or overrode the plan, because the result is also their work.
func (r *Reader) startsOf(event, last *model.Audit) (starts []*model.Audit) {
	kind, _ := targetOf(event)
	start := r.findLatest(last, event.Target, startVerbs[kind]...)
	if kind != model.ObjectRollout || start == nil {
		return []*model.Audit{start}
	}
	for w := range r.find(eventsOf(event, event.Target), last.Seq+1) {
		if w.Seq <= start.Seq {
			break
		}
		if w.Approvals != "" || w.Verb == verbApproveStep || strings.HasSuffix(w.Verb, ".override") {
			starts = append(starts, new(w.Audit))
		}
	}
	starts = append(starts, start)
	slices.Reverse(starts)
	return starts
}

// automaticOrigin combines the origins of the events that started an automatic write. An event is nil if the log does not have it.
func (r *Reader) automaticOrigin(starts []*model.Audit) (o Origin) {
	if len(starts) == 0 {
		starts = []*model.Audit{nil}
	}
	for _, start := range starts {
		one := Origin{Authors: []string{NotRecorded}, Approvers: []string{NotRecorded}}
		if start != nil && start.Verb == verbApproveStep {
			one = Origin{Approvers: []string{ActorName(start.Actor)}}
		} else if start != nil {
			one = r.originOf(start)
			if start.Verb != verbStartGuard && start.Actor.Kind != model.ActorSystem { // their reasons are generated
				one.Reason = joinDistinct(commentOf(start), one.Reason)
			}
		}
		o = Origin{
			Authors:   appendDistinct(o.Authors, one.Authors...),
			Approvers: appendDistinct(o.Approvers, one.Approvers...),
			ChangeID:  cmp.Or(o.ChangeID, one.ChangeID),
			Title:     joinDistinct(o.Title, one.Title),
			Reason:    joinDistinct(o.Reason, one.Reason),
		}
	}
	return o
}

// scheduleOf returns the schedule that an event has advanced, and the event that created it.
func (r *Reader) scheduleOf(event *model.Written) (cause string, starts []*model.Audit) {
	owner := r.scheduleOwner(event)
	if owner == "" {
		return model.OwnerSchedule, nil
	}
	// The ID of a schedule holds the revision that created it. A schedule from a file has none, but its overrides are recorded.
	number, _, _ := strings.Cut(strings.TrimPrefix(owner, model.OwnerSchedule+"/s"), "-")
	revision, _ := strconv.ParseUint(number, 10, 64)
	filter := eventsOf(&event.Audit, event.Target)
	filter.Verb = fsm.PutSchedule{}.Verb()
	for w := range r.find(filter, event.Seq) {
		if w.Index == revision || revision == 0 && slices.Contains(changedOwners(r.overrideChangeOf(w)), owner) {
			return owner, []*model.Audit{&w.Audit}
		}
	}
	return owner, nil
}

// scheduleOwner returns the owner of the override that an event of a schedule concerns, or "" if that is not recorded.
func (r *Reader) scheduleOwner(event *model.Written) string {
	if rest, ok := strings.CutPrefix(event.RequestID, model.OwnerSchedule+"/"); ok {
		id, _, _ := strings.Cut(rest, "/")
		return model.OwnerSchedule + "/" + id
	}
	if owners := changedOwners(r.overrideChangeOf(event)); len(owners) == 1 {
		return owners[0]
	}
	return ""
}

// overrideChangeOf decodes the overrides of an event. The result is empty if they were not recorded.
func (r *Reader) overrideChangeOf(event *model.Written) (change model.OverrideChange) {
	if event.Overrides != nil && r.err == nil {
		r.err = json.Unmarshal(event.Overrides, &change)
	}
	return change
}

// changedOwners returns the owners of the overrides that were added, changed or removed.
func changedOwners(change model.OverrideChange) (owners []string) {
	count := map[string]int{}
	all := slices.Concat(change.Before, change.After)
	for _, x := range all {
		count[string(model.MustEncode(x))]++
	}
	for _, x := range all {
		if count[string(model.MustEncode(x))] == 1 {
			owners = appendDistinct(owners, x.Owner)
		}
	}
	return owners
}

// findEndDateWrites returns the events that set the end dates which an expiry has removed. A nil event stands for those that it cannot
// find.
func (r *Reader) findEndDateWrites(expiry *model.Audit) (writes []*model.Audit) {
	remaining, isAfterKnown := r.endDatesOf(expiry, expiry.After, expiry.Seq+1)
	pending, _ := r.endDatesOf(expiry, expiry.Before, expiry.Seq)
	if pending = pending.Filter(func(key string) bool { return remaining[key] == "" }); len(pending) == 0 || !isAfterKnown {
		return nil
	}
	for w := range r.find(eventsOf(expiry, expiry.Target), expiry.Seq) {
		earlier, isKnown := r.endDatesOf(&w.Audit, w.Before, w.Seq)
		if !isKnown {
			break
		}
		older := pending.Filter(func(key string) bool { return earlier[key] == pending[key] })
		if len(older) < len(pending) {
			writes = append(writes, new(w.Audit))
		}
		if pending = older; len(pending) == 0 {
			return writes
		}
	}
	return append(writes, nil)
}

// endDatesOf returns the end dates of the definition that recordOf returns.
func (r *Reader) endDatesOf(event *model.Audit, digest string, before uint64) (dates enddate.Dates, isKnown bool) {
	record := r.recordOf(event, digest, before)
	if record == nil || len(record) > maxComparedBytes {
		return nil, digest == ""
	}
	return enddate.InRecord(record), true
}
