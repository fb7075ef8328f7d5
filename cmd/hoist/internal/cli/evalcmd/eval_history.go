package evalcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// evaluateAt implements "hoist eval --at". key is empty for all flags.
func evaluateAt(
	ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct, key string, at command.HistoryPoint, explain bool,
) error {
	// Explain covers the recent revisions of one flag, and a server token may call it too.
	var recent error
	if key != "" && at.Revision > 0 {
		recent = explainEvaluation(ctx, a, n, evalContext, key, at.Revision, explain)
		if client.Info(recent).GetCode() == "BEHIND" {
			return command.HistoryError(recent, at)
		}
		if connect.CodeOf(recent) != connect.CodeNotFound {
			return recent
		}
	}
	response, err := n.History.EvaluateAt(ctx, &hoistv1.EvaluateAtRequest{
		Environment: n.Environment,
		At:          at.RequestValue(),
		Context:     evalContext,
		Key:         key,
	})
	switch code := connect.CodeOf(err); {
	case err == nil:
	case recent != nil && code == connect.CodePermissionDenied:
		rejection := failure.From(recent)
		rejection.Try = "a token with the role viewer, which reaches further back"
		return rejection
	case recent != nil && command.LacksHistoryService(err):
		return recent
	default:
		return command.HistoryError(err, at)
	}
	if response.GetForecast() != nil {
		showForecast(a, response.GetForecast(), at)
	} else if at.Revision == 0 && a.Output == "table" {
		a.Notef("as of %s", at.Describe(response.GetSelectedRevision()))
	}
	if key != "" {
		return showExplanation(a, &hoistv1.ExplainResponse{
			Evaluation: response.GetEvaluations()[0],
			Steps:      response.GetSteps(),
			Forecast:   response.GetForecast(),
			Position:   response.GetPosition(),
		}, nil, evalContext, explain)
	}
	v := evaluationsView(response.GetEvaluations())
	v.Message = response
	if err := a.Show(v); err != nil {
		return err
	}
	err = reportUnknown(a, response.GetUnknown())
	if err != nil && response.GetForecast() != nil {
		return failure.New(
			"an earlier time, or one KEY",
			"the output is incomplete: there is no forecast for %s",
			english.Plural(len(response.GetUnknown()), "flag", ""),
		)
	}
	return err
}

// reportUnknown lists the flags that are missing from the output, and fails if there are any.
func reportUnknown(a *command.App, unknown []*hoistv1.UnknownFlag) error {
	for _, f := range unknown {
		a.Notef("unknown: %s: %s", f.GetKey(), f.GetReason())
	}
	if len(unknown) == 0 {
		return nil
	}
	return failure.New("a later time", "the output is incomplete: the history of %s cannot be reconstructed",
		english.Plural(len(unknown), "flag", ""))
}

// listResultChanges implements "hoist eval --since". It prints one row per change, oldest first.
func listResultChanges(
	ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct, key string, since command.HistoryPoint, limit int32,
) error {
	response, err := n.History.Changes(ctx, &hoistv1.ResultChangesRequest{
		Environment: n.Environment,
		Since:       since.RequestValue(),
		Context:     evalContext,
		Key:         key,
		Limit:       limit,
	})
	if err != nil {
		return command.HistoryError(err, since)
	}
	type row struct {
		revision uint64
		cells    []string
	}
	var rows []row
	v := output.View{
		Message: response,
		Header:  []string{"AT", "KEY", "BEFORE", "AFTER", "CAUSE", "ACTOR", "SEQ", "REVISION", "RULE", "COMMENT"},
		Wide:    2,
	}
	for _, f := range response.GetFlags() {
		v.Names = append(v.Names, f.GetKey())
		for _, c := range f.GetChanges() {
			rows = append(rows, row{c.GetRevision(), resultChangeCells(f.GetKey(), c)})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.revision, b.revision) })
	for _, r := range rows {
		v.Rows = append(v.Rows, r.cells)
	}
	table := a.ShowsTable()
	if len(rows) > 0 || !table {
		if err := a.Show(v); err != nil {
			return err
		}
	}
	if table {
		summarizeResultChanges(a, response, since)
	}
	for _, note := range response.GetNotes() {
		a.Notef("note: %s", note)
	}
	return reportUnknown(a, response.GetUnknown())
}

func resultChangeCells(key string, c *hoistv1.ResultChange) []string {
	var causes, seqs []string
	var first *hoistv1.AuditRow
	for _, event := range c.GetCauses() {
		causes, seqs = append(causes, event.GetVerb()+" "+event.GetTarget()), append(seqs, fmt.Sprint(event.GetSeq()))
		first = cmp.Or(first, event)
	}
	return []string{
		output.Time(c.GetAt()), key, resultText(c.GetBefore()), resultText(c.GetAfter()),
		strings.Join(causes, ", "), output.Attribution(first),
		strings.Join(seqs, ","), output.Revision(c.GetRevision()), c.GetAfter().GetRuleId(), first.GetReason(),
	}
}

// resultText returns the value with its variant, such as "true (on)".
func resultText(e *hoistv1.Evaluation) string {
	switch {
	case e == nil:
		return "(not served)"
	case e.GetErrorCode() != "":
		return e.GetErrorCode()
	case e.GetVariant() == "":
		return output.Value(e.GetValue())
	}
	return output.Value(e.GetValue()) + " (" + e.GetVariant() + ")"
}

func summarizeResultChanges(a *command.App, response *hoistv1.ResultChangesResponse, since command.HistoryPoint) {
	var reverted []string
	for _, f := range response.GetFlags() {
		if f.GetChangedBack() {
			reverted = append(reverted, f.GetKey())
		}
		if shown := len(f.GetChanges()); shown < int(f.GetTotal()) {
			a.Notef("%s changed %d times; only the newest %d are shown (--limit)", f.GetKey(), f.GetTotal(), shown)
		}
	}
	summary := fmt.Sprintf("%s changed for this context since %s", english.Plural(len(response.GetFlags()), "flag", ""),
		since.Describe(response.GetSelectedRevision()))
	if len(reverted) > 0 {
		summary += "; changed back: " + strings.Join(reverted, ", ")
	}
	a.Notef("%s", summary)
}
