package flagcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/explain/recorddiff"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// historyFormats are the output formats of the history of a flag or segment.
var historyFormats = []string{"table", "wide", "json", "yaml"}

func flagHistoryCommand(a *command.App) *cobra.Command {
	var diff bool
	request := &hoistv1.HistoryRequest{}
	c := &cobra.Command{
		Use:   "history KEY [FROM TO]",
		Short: "List the versions of a flag, or compare two of them",
		Long: `List the versions of a flag or config, newest first, with its kills, rollouts, experiments and the edits of its segments between them.
This also works for a deleted flag. A terminal shows one line for each; -o wide shows all changes and their effect. JSON and YAML list only
the versions.

--diff compares the versions at the revisions FROM and TO, or the last two.`,
		Example: "  hoist flag history new-checkout\n  hoist flag history new-checkout -o json --limit 100\n  hoist flag history new-checkout --diff 12 15",
		Args:    command.Between(1, "KEY", "FROM", "TO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				return failure.Usage(cmd, "specify both FROM and TO")
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			request.Environment, request.Key = n.Environment, args[0]
			if diff || len(args) == 3 {
				return showVersionDiff(ctx, a, cmd, n, request, args[1:])
			}
			return showHistory(ctx, a, n, n.Flags.History, request, "flag")
		},
	}
	c.Flags().BoolVar(&diff, "diff", false, "compare two versions")
	addHistoryFlags(c, request)
	return a.Printing(a.Scoped(c), historyFormats...)
}

func addHistoryFlags(c *cobra.Command, request *hoistv1.HistoryRequest) {
	c.Flags().Int32Var(&request.Limit, "limit", 20, "maximum number of versions, 1 to 1000")
	c.Flags().Uint64Var(&request.Before, "before", 0, "only versions before this revision")
}

// historyLine is a version, or an event that created none.
type historyLine struct {
	revision             uint64
	at                   *timestamppb.Timestamp
	actor, verb, changes string
	effect               string
	comment              string // of the change request
}

// showHistory prints what each version changed, newest first. JSON and YAML output contain the full definitions.
func showHistory(
	ctx context.Context, a *command.App, n *remote.Node, history historyCall, request *hoistv1.HistoryRequest, object string,
) error {
	limit, isTable := int(request.GetLimit()), a.ShowsTable()
	if isTable && limit >= 0 && limit < 1000 {
		request.Limit++ // the oldest version shown is compared with the one before it
	}
	response, err := history(ctx, request)
	if err != nil {
		return err
	}
	if !isTable {
		return showHistoryRecords(a, response)
	}
	lines, err := versionLines(object, response.GetVersions(), limit)
	if err != nil {
		return err
	}
	if object == "flag" && len(lines) > 0 {
		lines = withEventLines(ctx, a, n, request, lines)
		slices.SortStableFunc(lines, func(a, b historyLine) int { return cmp.Compare(b.revision, a.revision) })
	}
	v := output.View{Header: []string{"REVISION", "AT", "ACTOR", "VERB", "CHANGES", "EFFECT"}, Wide: 1}
	for _, l := range lines {
		v.Rows = append(v.Rows, []string{output.Revision(l.revision), output.Time(l.at), l.actor, l.verb, l.changes, l.effect})
	}
	if !a.ShowsPages() || len(lines) == 0 {
		return a.ShowList(v, "No versions found.")
	}
	showHistoryPage(a, lines, "hoist "+object+" history "+request.GetKey()+" -o wide")
	return nil
}

// showHistoryPage fits each line into the terminal, and names the command that shows what it had to cut.
func showHistoryPage(a *command.App, lines []historyLine, wideCommand string) {
	rows := [][]string{{"REVISION", "AT", "ACTOR", "CHANGES"}}
	for _, l := range lines {
		changes := cmp.Or(l.changes, l.verb)
		if l.comment != "" {
			changes += " (" + l.comment + ")"
		}
		rows = append(rows, []string{output.Revision(l.revision), output.Time(l.at), l.actor, changes})
	}
	a.ShowPage(func(p *output.Page) {
		if isCut := p.OneLineTable(rows[0], rows[1:]); isCut {
			p.Gap()
			p.Commands("In full", wideCommand+a.ScopedOptions())
		}
	})
}

// versionLines compares each of the first versions with the next one in the list, and the first version of the object with an empty one.
func versionLines(object string, versions []*hoistv1.Version, limit int) (lines []historyLine, err error) {
	versions = append(versions, &hoistv1.Version{})
	for i, v := range versions[:min(limit, len(versions)-1)] {
		changes, err := flagfiles.DiffVersions(object, versions[i+1], v)
		if err != nil {
			return nil, err
		}
		lines = append(lines, historyLine{v.GetRevision(), v.GetAt(), output.Attribution(v), v.GetVerb(),
			strings.Join(recorddiff.WithoutItem(changes), "; "), output.EffectLine(v.GetEffect()), v.GetOrigin().GetReason()})
	}
	return lines, nil
}

// withEventLines completes the versions of a flag from the audit log. It adds the events that create no version, since the oldest version
// that is shown, and names the users behind each automatic write. It prints a note if events may be missing.
func withEventLines(
	ctx context.Context, a *command.App, n *remote.Node, request *hoistv1.HistoryRequest, versions []historyLine,
) []historyLine {
	const maxEvents = 1000
	target, oldest := itemnode.Flag(request.GetKey()), versions[len(versions)-1]
	response, err := n.Audit.List(ctx, &hoistv1.ListAuditRequest{Newest: true, Limit: maxEvents, Evidence: true,
		Filter: &hoistv1.AuditFilter{
			Environment: n.Environment, Target: target, Since: oldest.at, IncludeReleases: true, IncludeSegments: true,
		}})
	if err != nil {
		a.Notef(
			"note: kills, rollouts and segment edits are not listed, because the audit log cannot be read: %s",
			failure.From(err).Message,
		)
		return versions
	}
	events := response.GetRows()
	if len(events) == maxEvents {
		a.Notef("note: kills, rollouts and segment edits before revision %d are not listed; hoist audit list shows them",
			events[0].GetRevision())
	}
	var others []historyLine
	for _, e := range slices.Backward(events) {
		if e.GetRevision() < oldest.revision || request.GetBefore() > 0 && e.GetRevision() >= request.GetBefore() {
			continue
		}
		if text := describeEvent(e, target); text != "" {
			others = append(others,
				historyLine{revision: e.GetRevision(), at: e.GetAt(), actor: output.EventAttribution(e), verb: e.GetVerb(), changes: text})
		}
		at := slices.IndexFunc(versions, func(l historyLine) bool { return l.revision == e.GetRevision() })
		if at >= 0 && e.GetTarget() == target && e.GetEvidence().GetCause() != "" {
			versions[at].actor = output.EventAttribution(e)
		}
	}
	return append(versions, others...)
}

// describeEvent returns the text of a kill, an unkill, or an event of a segment, a rollout or an experiment, and otherwise "". It omits a
// completion, which has a version, and the cluster's own events that change no user's result.
func describeEvent(e *hoistv1.AuditRow, flag string) string {
	if e.GetTarget() == flag {
		text := map[string]string{fsm.Kill{}.Verb(): "killed", fsm.Unkill{}.Verb(): "no longer killed"}[e.GetVerb()]
		if text == "" || e.GetReason() == "" {
			return text
		}
		return text + ": " + e.GetReason()
	}
	isAutomatic, changes := e.GetEvidence().GetCause() != "", e.GetEvidence().GetChanges()
	if isAutomatic && (len(changes) == 0 || e.GetVerb() == "rollout."+string(model.RolloutActionComplete)) {
		return ""
	}
	return output.EventSummary(e, len(changes)) + output.Parenthesized(e.GetReason())
}

// showHistoryRecords prints versions with their records as embedded JSON. protojson would print the records in base64.
func showHistoryRecords(a *command.App, h *hoistv1.HistoryResponse) error {
	type row struct {
		Revision uint64          `json:"revision"`
		At       string          `json:"at"`
		Actor    string          `json:"actor"`
		Verb     string          `json:"verb"`
		Effect   string          `json:"effect,omitempty"`
		Record   json.RawMessage `json:"record,omitempty"`
		Origin   json.RawMessage `json:"origin,omitempty"`
	}
	rows := []row{}
	for _, v := range h.GetVersions() {
		var origin []byte
		if v.GetOrigin() != nil {
			var err error
			if origin, err = protojson.Marshal(v.GetOrigin()); err != nil {
				return err
			}
		}
		rows = append(rows, row{v.GetRevision(), v.GetAt().AsTime().Format("2006-01-02T15:04:05.000Z07:00"),
			output.ActorDescription(v.GetActor()), v.GetVerb(), v.GetEffect().GetSummary(), v.GetRecord(), origin})
	}
	return a.ShowJSON(map[string]any{"versions": rows})
}
