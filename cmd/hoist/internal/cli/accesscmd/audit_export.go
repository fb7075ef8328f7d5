package accesscmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// auditExportCommand runs until it reaches the end of the log, so it also exports events written while it runs.
func auditExportCommand(a *command.App) *cobra.Command {
	o := &auditOptions{}
	var after uint64
	c := &cobra.Command{
		Use:         "export",
		Annotations: command.Subject("ENV", "env"),
		Short:       "Export audit events as JSON Lines or CSV, oldest first",
		Args:        command.Takes(),
		Long: `Export the audit events of one tenant, oldest first, each with its author, approvers, reason and changes.
"hoist audit verify --file" needs the JSON Lines of all tenants: export them with --tenant '*' and a token created with --everywhere.`,
		Example: "  hoist audit export --since 2026-10-01 --until 2027-01-01 -o csv > audit.csv\n  hoist audit export --tenant '*' > audit.jsonl",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.Output == "csv" && cmd.Flags().Changed(command.AllowStaleOption) {
				return failure.Usage(cmd, "a CSV export always needs a quorum; use --allow-stale with -o json")
			}
			filter, err := o.build(a, cmd)
			if err != nil {
				return err
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			noteLimitedAudit(cmd.Context(), a, n, filter)
			if !output.IsTerminal(a.Stdout) { // there the events themselves show progress
				defer a.Progress("exporting the audit log")()
			}
			export := exportJSON
			if a.Output == "csv" {
				export = exportCSV
			}
			events, err := export(cmd.Context(), a, n, filter, after)
			if err == nil && events == 0 {
				err = checkAuditFilter(cmd.Context(), a, n, filter)
			}
			if err == nil {
				notePeriod(a, filter)
			}
			return err
		},
	}
	o.addFlags(c)
	c.Flags().Uint64Var(&after, "after", 0, "only events after this sequence number, to continue an earlier export")
	return a.Printing(a.Remote(c), "json", "csv")
}

// notePeriod prints the limits of an export that has an end, because a date in --until excludes that day.
func notePeriod(a *command.App, filter *hoistv1.AuditFilter) {
	if filter.GetUntil() == nil {
		return
	}
	since := ""
	if filter.GetSince() != nil {
		since = "since " + filter.GetSince().AsTime().Format(time.RFC3339) + " and "
	}
	a.Notef("exported the events %sbefore %s", since, filter.GetUntil().AsTime().Format(time.RFC3339))
}

func exportJSON(ctx context.Context, a *command.App, n *remote.Node, filter *hoistv1.AuditFilter, after uint64) (events int, err error) {
	out := bufio.NewWriter(a.Stdout)
	_, err = forEachAuditEvent(ctx, n, filter, after, func(r *hoistv1.AuditRow) error {
		events++
		return writeAuditEvent(out, r)
	})
	return events, errors.Join(err, out.Flush())
}

// exportCSV copies the parts of the file that the server writes.
func exportCSV(ctx context.Context, a *command.App, n *remote.Node, filter *hoistv1.AuditFilter, after uint64) (events int, err error) {
	request := &hoistv1.ExportAuditRequest{Filter: filter, After: after}
	for {
		part, err := n.Audit.Export(ctx, request)
		if err != nil {
			return events, err
		}
		if part.GetWarning() != "" {
			a.Notef("warning: %s", part.GetWarning())
		}
		if _, err := io.WriteString(a.Stdout, part.GetCsv()); err != nil {
			return events, err
		}
		events += int(part.GetEvents())
		request.PageToken = part.GetNextPageToken()
		if request.PageToken == "" {
			return events, nil
		}
	}
}

// writeAuditEvent writes an event as one line of JSON, in the format that verify --file reads.
func writeAuditEvent(w io.Writer, r *hoistv1.AuditRow) (err error) {
	line := struct {
		model.Audit
		Evidence json.RawMessage `json:"evidence,omitempty"`
	}{Audit: model.Audit{
		Seq:         r.GetSeq(),
		Index:       r.GetRevision(),
		At:          r.GetAt().AsTime().UnixMilli(),
		RequestID:   r.GetRequestId(),
		Actor:       remote.DecodeActor(r.GetActor()),
		Correlation: r.GetCorrelationId(),
		Tenant:      r.GetTenant(),
		Environment: r.GetEnvironment(),
		Verb:        r.GetVerb(),
		Target:      r.GetTarget(),
		Before:      r.GetBefore(),
		After:       r.GetAfter(),
		Reason:      r.GetReason(),
		Approvals:   r.GetApprovals(),
		Hash:        r.GetHash(),
	}}
	if r.GetEvidence() != nil {
		line.Evidence, err = protojson.Marshal(r.GetEvidence())
		if err != nil {
			return fmt.Errorf("encoding an audit event: %w", err)
		}
	}
	return json.NewEncoder(w).Encode(line)
}
