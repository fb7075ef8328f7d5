package accesscmd

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// auditVerification is the result of "hoist audit verify".
type auditVerification struct {
	model.AuditReport
	scope string // describes the data that was checked
}

// auditVerifyCommand is read-only. A running server checks its own files and state and returns only the result. With --dir and --file the
// check runs locally, so it does not depend on trusting the server.
func auditVerifyCommand(a *command.App) *cobra.Command {
	var dir, file string
	var after uint64
	c := &cobra.Command{
		Use:         "verify",
		Annotations: command.Subject("FILE", "file"),
		Short:       "Verify the audit log and report altered or missing events",
		Long: `Verify the hash chain of the audit log, and report the sequence number of every altered or missing event. By default the server checks all
events that it retains. --dir checks the data directory of a stopped server. --file checks a complete export, or with --after the continuation
of an earlier export. The rollout log has its own hash chain and is checked too.`,
		Example: "  hoist audit verify\n  hoist audit verify --dir hoist-data\n  hoist audit verify --file audit.jsonl",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			report, err := verifyAuditLog(cmd, a, dir, file, after)
			if err != nil {
				return err
			}
			for _, f := range report.Findings {
				a.Print("event %d in %s: %s\n", f.Seq, f.Where, f.Why)
			}
			if n := len(report.Findings); n > 0 {
				hint := "compare with another server: hoist audit verify --addr"
				switch {
				case dir != "":
					hint = "in a cluster, stop this server and delete the folder of the files above; it then fetches all events from the other servers"
				case file != "":
					hint = "export the events of every tenant: " + exportAgain +
						"; if events have expired, pass the last expired one to --after"
				}
				return failure.New(hint, "the audit log is damaged or incomplete: %s, the first at event %d",
					english.Plural(n, "finding", ""), report.Findings[0].Seq)
			}
			a.Print("%s, %d to %d, complete and unaltered; the last has hash %s\n",
				english.Plural(int(report.Events), "event", ""), report.First, report.Last, report.Hash)
			if report.Expired > 0 {
				a.Print("events 1 to %d have expired (archive_retention); the last of them was written at %s\n", report.Expired,
					time.UnixMilli(report.ExpiredAt).UTC().Format(time.RFC3339))
			}
			a.Notef("checked: %s", report.scope)
			return nil
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "data directory, or its audit or rollouts folder")
	c.Flags().StringVar(&file, "file", "", "complete export of the audit log")
	c.Flags().Uint64Var(&after, "after", 0, "with --file: the value of --after that the export was made with")
	return a.Remote(c)
}

// verifyAuditLog checks a data directory, an export, or, if neither is given, the log of a running server.
func verifyAuditLog(cmd *cobra.Command, a *command.App, dir, file string, after uint64) (auditVerification, error) {
	defer a.Progress("verifying the audit log")()
	switch {
	case dir != "" && file != "":
		return auditVerification{}, failure.New("only one of them", "--dir and --file are mutually exclusive")
	case dir != "":
		return verifyFiles(dir)
	case file != "":
		return verifyExport(file, after)
	}
	a.Timeout = 0 // verifying a long log can be slow
	n, err := a.Connect()
	if err != nil {
		return auditVerification{}, err
	}
	if err := command.RequireOneServer(cmd, n); err != nil {
		return auditVerification{}, err
	}
	response, err := n.Audit.Verify(cmd.Context(), &hoistv1.VerifyAuditRequest{})
	if err != nil {
		return auditVerification{}, err
	}
	report := auditVerification{
		model.AuditReport{Events: response.GetRows(), First: response.GetFirst(), Last: response.GetLast(), Hash: response.GetHash(),
			Expired: response.GetExpired(), ExpiredAt: response.GetExpiredAt().AsTime().UnixMilli()},
		"the files and the state of the server at " + n.Addr,
	}
	for _, f := range response.GetFindings() {
		report.Findings = append(report.Findings, model.AuditFinding{Seq: f.GetSeq(), Where: f.GetWhere(), Why: f.GetWhy()})
	}
	return report, nil
}

// verifyFiles checks the hash chains of a data directory and compares their heads with the state. If dir is a single archive folder, it
// checks only that chain.
func verifyFiles(dir string) (auditVerification, error) {
	audit, rollouts := filepath.Join(dir, "audit"), filepath.Join(dir, "rollouts")
	if !isDir(audit) {
		report, err := archive.Verify(dir)
		if err == nil && report.Last == 0 && len(report.Findings) == 0 {
			err = failure.New("a data directory, or its audit or rollouts folder", "%s contains no audit events", dir)
		}
		return auditVerification{
			report, "the files in " + dir + " only; pass a data directory to also detect missing events at the end",
		}, err
	}
	report, err := archive.Verify(audit)
	if err != nil {
		return auditVerification{}, err
	}
	var records model.AuditReport
	if isDir(rollouts) {
		if records, err = archive.Verify(rollouts); err != nil {
			return auditVerification{}, err
		}
	}
	scope := fmt.Sprintf("the files in %s, and the rollout log with %s", audit, english.Plural(int(records.Events), "record", ""))
	switch inspection, err := cluster.Inspect(dir); {
	case err != nil:
		scope += fmt.Sprintf("; missing events at the end cannot be detected, because the state cannot be read (%v)", err)
	case inspection.State == nil:
		scope += "; missing events at the end cannot be detected, because the state is damaged: hoist doctor --data-dir " + dir
	default:
		checkChainHead(&report, audit, inspection.State)
		checkChainHead(&records, rollouts, inspection.State.RolloutLog())
		scope += ", and the state, which ends with the same events"
	}
	report.Findings = append(report.Findings, records.Findings...)
	return auditVerification{report, scope}, nil
}

// checkChainHead compares the last event in the files with the head of the log in the state. A hash chain alone cannot reveal truncation.
func checkChainHead(r *model.AuditReport, location string, log interface{ AuditHead() (uint64, string) }) {
	head, hash := log.AuditHead()
	r.Complete(head+1, location)
	if r.Last == head && head > 0 && r.Hash != hash {
		r.Findings = append(r.Findings, model.AuditFinding{
			Seq:   head,
			Where: location,
			Why:   "the state has a different event with this sequence number",
		})
	}
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// exportAgain does not name the verified file, which is evidence and must not be overwritten.
const exportAgain = "hoist audit export --tenant '*' > NEW_FILE.jsonl"

// verifyExport checks the hash chain of an export. after is the last sequence number of the preceding export, or 0 if the file starts at
// the first event.
func verifyExport(path string, after uint64) (auditVerification, error) {
	report := auditVerification{model.AuditReport{Last: after}, path}
	f, err := os.Open(path)
	if err != nil {
		return report, failure.New(exportAgain, "%v", err)
	}
	defer f.Close() //nolint:errcheck // read only
	lines := json.NewDecoder(bufio.NewReader(f))
	for {
		var event model.Audit
		if err := lines.Decode(&event); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return report, failure.New(exportAgain, "%s: after event %d: expected the JSON Lines of an export: %v", path, report.Last, err)
		}
		reason := ""
		switch {
		case event.Seq > report.Last+1:
			reason = fmt.Sprintf("the preceding events %d to %d are missing or were not exported", report.Last+1, event.Seq-1)
		case event.Seq <= report.Last:
			reason = fmt.Sprintf("out of order: it follows event %d", report.Last)
		case report.Events == 0 && event.Seq > 1: // the chain starts at this event's hash
		default:
			if verifyErr := model.VerifyAudit(report.Hash, []model.Audit{event}); verifyErr != nil {
				reason = verifyErr.Error()
			}
		}
		if reason != "" {
			report.Findings = append(report.Findings, model.AuditFinding{Seq: event.Seq, Where: path, Why: reason})
		}
		if report.Events == 0 {
			report.First = event.Seq
		}
		report.Events, report.Last, report.Hash = report.Events+1, event.Seq, event.Hash
	}
	if report.Events == 0 {
		return report, failure.New(exportAgain, "%s contains no audit events", path)
	}
	return report, nil
}
