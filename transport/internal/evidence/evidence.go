// Package evidence derives what an auditor needs from the archived audit events: who wrote and approved a change, why, and what it
// changed.
//
// An event holds only its own actor, who may merely have applied another user's request, or may be the cluster. The rest is in other
// events: those of the same write, of its request, and of the rollout or schedule that caused it. The state forgets requests, rollouts and
// versions long before the archive does, so it only fills in what older events lack. What neither has is [NotRecorded], never guessed.
package evidence

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/fieldchange"
)

// NotRecorded stands for a value that the audit log does not have.
const NotRecorded = "not recorded"

// Evidence describes one audit event.
type Evidence struct {
	Origin
	Changes []string
	Cause   string // what made an automatic write, such as rollout/ID
	Flag    string // key of the flag that the event concerns
	Review  string // state of the review, for an emergency change
}

// Of returns the evidence of an event.
func (r *Reader) Of(event *model.Audit) (Evidence, error) {
	r.readsInOrder, r.lastDescribed = event.Seq == r.lastDescribed+1, event.Seq
	count := 1
	if r.readsInOrder {
		count = readAhead
	}
	full := &model.Written{Audit: *event}
	if archived := r.read(event.Seq, count); archived != nil {
		full.Record, full.Overrides = archived.Record, archived.Overrides
	}
	full.Reason, event = r.state.ReasonWithChanges(event), &full.Audit
	e := Evidence{Origin: r.originOf(event), Flag: r.flagOf(event), Changes: r.changesOf(full), Review: r.reviewOf(event)}
	if cause, starts := r.causeOf(full); cause != "" {
		e.Cause = cause
		e.Origin = r.automaticOrigin(starts)
	}
	e.Reason = joinDistinct(commentOf(event), e.Reason)
	return e, r.err
}

// ActorName returns the name under which an actor appears in the approvals of an event. The cluster itself is "automatic".
func ActorName(a model.Actor) string {
	if a.Kind == model.ActorSystem {
		return "automatic"
	}
	return cmp.Or(a.ID, a.Email, a.Kind)
}

func targetOf(event *model.Audit) (kind model.ObjectKind, key string) {
	name, key, _ := strings.Cut(event.Target, "/")
	return model.ObjectKind(name), key
}

func isItem(event *model.Audit) bool {
	kind, _ := targetOf(event)
	return kind == model.ObjectFlag || kind == model.ObjectSegment
}

// actionOf returns the part of the verb that names the action, such as "start" for rollout.start.override.
func actionOf(event *model.Audit) string {
	_, action, _ := strings.Cut(event.Verb, ".")
	return strings.TrimSuffix(action, ".override")
}

// splitReason separates the changed settings from the comment. Only the events of settings have the former.
func splitReason(event *model.Audit) (changes, comment string) {
	if kind, _ := targetOf(event); !isItem(event) && !slices.Contains(kindsWithoutSettings, kind) {
		return fieldchange.Split(event.Reason)
	}
	return "", event.Reason
}

var kindsWithoutSettings = []model.ObjectKind{model.ObjectChange, model.ObjectRollout, model.ObjectExperiment, model.ObjectGuard}

func commentOf(event *model.Audit) string {
	_, comment := splitReason(event)
	return comment
}

// appendDistinct appends the values that are neither empty nor in the list already.
func appendDistinct(list []string, values ...string) []string {
	for _, value := range values {
		if value != "" && !slices.Contains(list, value) {
			list = append(slices.Clip(list), value)
		}
	}
	return list
}

func joinDistinct(values ...string) string { return strings.Join(appendDistinct(nil, values...), "; ") }
