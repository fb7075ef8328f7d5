package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxAuditChanges limits the differences that the default table shows for one event.
const maxAuditChanges = 3

// withAuditChanges adds what each event changed to its row of a view. The default table has fewer columns, so that the changes fit.
func withAuditChanges(ctx context.Context, a *command.App, n *remote.Node, wide output.View, events []*hoistv1.AuditRow) output.View {
	narrow := output.View{Header: []string{"AT", "ACTOR", "ENV", "CHANGE"}}
	wide.Header = append(wide.Header, "CHANGES")
	var failed error
	for i, event := range events {
		changes, err := fetchAuditChanges(ctx, n, event)
		failed = cmp.Or(failed, err)
		wide.Rows[i] = append(wide.Rows[i], strings.Join(changes, "; "))
		narrow.Rows = append(narrow.Rows, []string{
			output.Time(event.GetAt()), output.ActorName(event.GetActor()), event.GetEnvironment(), summarizeAuditEvent(event, changes),
		})
	}
	if failed != nil {
		a.Notef("note: some changes are not shown, because their versions cannot be read: %s", failure.From(failed).Message)
	}
	if a.Output == "wide" {
		return wide
	}
	return narrow
}

// fetchAuditChanges returns the differences that an event made to a flag or segment. It returns none for an event without a version, such
// as a kill, and if the versions are no longer retained.
func fetchAuditChanges(ctx context.Context, n *remote.Node, event *hoistv1.AuditRow) ([]string, error) {
	object, key, _ := strings.Cut(event.GetTarget(), "/")
	history := n.Flags.History
	if object == "segment" {
		history = n.Segments.History
	} else if object != "flag" {
		return nil, nil
	}
	response, err := history(ctx,
		&hoistv1.HistoryRequest{Environment: event.GetEnvironment(), Key: key, Before: event.GetRevision() + 1, Limit: 2})
	if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
		return nil, err
	}
	versions := response.GetVersions()
	if event.GetBefore() == "" { // the object is new
		versions = append(versions, &hoistv1.Version{})
	}
	if len(versions) < 2 || versions[0].GetRevision() != event.GetRevision() {
		return nil, nil
	}
	changes, err := flagfiles.DiffVersions(object, versions[1], versions[0])
	for i, change := range changes {
		_, changes[i], _ = strings.Cut(change, ": ")
	}
	return changes, err
}

// summarizeAuditEvent returns the verb and the target of an event, its first changes, its reason, and the request that made it.
func summarizeAuditEvent(event *hoistv1.AuditRow, changes []string) string {
	noun, _, _ := strings.Cut(event.GetVerb(), ".")
	text := event.GetVerb() + " " + strings.TrimPrefix(event.GetTarget(), noun+"/")
	if len(changes) > 0 {
		text += ": " + strings.Join(changes[:min(len(changes), maxAuditChanges)], "; ")
	}
	if len(changes) > maxAuditChanges {
		text += fmt.Sprintf("; and %d more", len(changes)-maxAuditChanges)
	}
	origin := event.GetOrigin()
	if reason := event.GetReason(); reason != "" && reason != origin.GetReason() {
		text += " (" + reason + ")"
	}
	if origin != nil {
		text += "; by " + output.OriginText(origin)
	}
	if origin.GetReason() != "" {
		text += " (" + origin.GetReason() + ")"
	}
	return text
}
