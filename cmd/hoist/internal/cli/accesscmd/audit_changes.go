package accesscmd

import (
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxAuditChanges limits the differences that the default table shows for one event.
const maxAuditChanges = 3

// withAuditChanges adds what each event changed to its row of a view. The default table has fewer columns, so that the changes fit.
func withAuditChanges(a *command.App, wide output.View, events []*hoistv1.AuditRow) output.View {
	narrow := output.View{Header: []string{"AT", "ACTOR", "ENV", "CHANGE"}}
	wide.Header = append(wide.Header, "CHANGES")
	for i, event := range events {
		wide.Rows[i] = append(wide.Rows[i], strings.Join(event.GetEvidence().GetChanges(), "; "))
		narrow.Rows = append(narrow.Rows, []string{
			output.Time(event.GetAt()), output.ActorName(event.GetActor()), event.GetEnvironment(), summarizeAuditEvent(event),
		})
	}
	if a.Output == "wide" {
		return wide
	}
	return narrow
}

// summarizeAuditEvent returns the verb and the target of an event, its first changes, the request or the cause that made it, and its
// reason.
func summarizeAuditEvent(event *hoistv1.AuditRow) string {
	text := output.EventSummary(event, maxAuditChanges)
	if origin := output.EventOrigin(event); origin != "" {
		text += "; by " + origin
	}
	return text + output.Parenthesized(event.GetEvidence().GetReason())
}
