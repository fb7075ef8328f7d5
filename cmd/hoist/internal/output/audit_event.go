package output

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EventSummary returns the verb and the target of an audit event, and up to maxChanges of its changes.
func EventSummary(event *hoistv1.AuditRow, maxChanges int) string {
	noun, _, _ := strings.Cut(event.GetVerb(), ".")
	text := event.GetVerb() + " " + strings.TrimPrefix(event.GetTarget(), noun+"/")
	changes := event.GetEvidence().GetChanges()
	if len(changes) > 0 {
		text += ": " + strings.Join(changes[:min(len(changes), maxChanges)], "; ")
	}
	if len(changes) > maxChanges {
		text += fmt.Sprintf("; and %d more", len(changes)-maxChanges)
	}
	return text
}

// Parenthesized returns " (reason)", or "" for an empty reason.
func Parenthesized(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + reason + ")"
}

// EventOrigin names the users behind an audit event that a request or an automatic cause wrote, as in "AUTHOR, approved by
// APPROVER, through rollout/ID: TITLE". It returns "" for a direct write, and for the events of a request itself.
func EventOrigin(event *hoistv1.AuditRow) string {
	e := event.GetEvidence()
	switch {
	case e == nil && event.GetOrigin() != nil:
		return OriginText(event.GetOrigin())
	case e.GetCause() == "" && (e.GetChangeId() == "" || strings.HasPrefix(event.GetTarget(), string(model.ObjectChange)+"/")):
		return ""
	}
	text := strings.Join(e.GetAuthors(), " and ")
	if len(e.GetApprovers()) > 0 {
		text += ", approved by " + strings.Join(e.GetApprovers(), " and ")
	}
	if e.GetCause() != "" {
		text += ", through " + e.GetCause()
	}
	return strings.TrimSuffix(text+": "+e.GetTitle(), ": ")
}

// EventAttribution is Attribution for an audit event, which can also have an automatic cause.
func EventAttribution(event *hoistv1.AuditRow) string {
	origin := EventOrigin(event)
	if id := cmp.Or(event.GetEvidence().GetChangeId(), event.GetOrigin().GetChangeId()); origin != "" && id != "" {
		return origin + " (request " + id + ")"
	}
	return cmp.Or(origin, ActorDescription(event.GetActor()))
}
