package evidence

import (
	"context"
	"encoding/csv"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/history"
)

// Limits of one part of an export. They bound the memory and the duration of a call, whatever the length of the log.
const (
	maxPartBytes    = 1 << 20
	maxPartDuration = 2 * time.Second
	maxCellBytes    = 30_000 // a cell of Excel holds 32,767 characters
)

// byteOrderMark begins the file, because Excel does not read UTF-8 without it.
const byteOrderMark = "\ufeff"

var header = []string{
	"seq", "time_utc", "environment", "action", "target", "flag", "changes", "author", "approvers", "title", "reason", "cause", "review",
	"change_request", "actor", "actor_kind", "actor_email", "token_id", "revision", "request_id", "correlation_id", "before_digest",
	"after_digest", "hash", "tenant",
}

// cellTime has no "T" and no "Z", with which spreadsheets would read it as text.
const cellTime = "2006-01-02 15:04:05.000"

func cellsOf(event *model.Audit, e *Evidence) []string {
	cells := []string{
		strconv.FormatUint(event.Seq, 10), time.UnixMilli(event.At).UTC().Format(cellTime), event.Environment, event.Verb, event.Target,
		e.Flag, strings.Join(e.Changes, "; "), strings.Join(e.Authors, ", "), strings.Join(e.Approvers, ", "), e.Title, e.Reason, e.Cause,
		e.Review, e.ChangeID, ActorName(event.Actor), event.Actor.Kind, event.Actor.Email, event.Actor.Token,
		strconv.FormatUint(event.Index, 10), event.RequestID, event.Correlation, event.Before, event.After, event.Hash, event.Tenant,
	}
	for i, text := range cells {
		cells[i] = asText(text)
	}
	return cells
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// formulaStart matches where a spreadsheet could start a formula: at the start of a cell, and after a semicolon, a tab or a line break,
// because spreadsheets in some locales split a line there.
var formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([ \p{Z}"]*[=+\-@＝＋－＠])`)

// asText makes a spreadsheet show a cell whole, and as text.
func asText(cell string) string {
	if len(cell) > maxCellBytes {
		cell = strings.ToValidUTF8(cell[:maxCellBytes], "") + "… (shortened; the JSON export has all of it)"
	}
	if !strings.ContainsAny(cell, "=+-@＝＋－＠") {
		return cell
	}
	return formulaStart.ReplaceAllString(cell, "$1'$2")
}

// Export selects the events of a CSV file.
type Export struct {
	Includes    func(*model.Audit) bool
	After       uint64 // the last event that is not exported
	From, Until int64  // the period, as in model.AuditFilter
	IsContinued bool   // an earlier part has the header
}

// Part is a part of a CSV file.
type Part struct {
	CSV     string
	Events  int
	Next    uint64 // Export.After for the next part; 0 after the last part
	Warning string // why the file lacks events of the period
}

// WriteCSV returns the next part of a file. It fails if an event is missing, unless that event has expired before the first part.
func (r *Reader) WriteCSV(ctx context.Context, x Export) (part Part, err error) {
	var text strings.Builder
	out := csv.NewWriter(&text)
	out.UseCRLF = true
	if !x.IsContinued {
		text.WriteString(byteOrderMark)
		if err := out.Write(header); err != nil {
			return part, err
		}
		x.After, part.Warning, err = r.findStart(x)
		if err != nil {
			return part, err
		}
	}
	head, _ := r.state.AuditHead()
	for seq, deadline := x.After+1, time.Now().Add(maxPartDuration); seq <= head; seq++ {
		event := r.eventAt(seq)
		if event == nil {
			return part, r.missingEventError(seq)
		}
		if x.Until > 0 && event.At >= x.Until {
			break
		}
		if x.Includes(&event.Audit) {
			evidence, err := r.Of(&event.Audit)
			if err == nil {
				err = out.Write(cellsOf(&event.Audit, &evidence))
			}
			if err != nil {
				return part, err
			}
			part.Events++
		}
		if seq < head && (text.Len() >= maxPartBytes || time.Now().After(deadline) || ctx.Err() != nil) {
			part.Next = seq
			break
		}
	}
	out.Flush()
	part.CSV = text.String()
	return part, out.Error()
}

// findStart returns the last event before those of the export, and a warning if the beginning of its period has expired.
func (r *Reader) findStart(x Export) (after uint64, warning string, err error) {
	if x.From > 0 {
		last, err := r.log.Locate(history.Point{Time: time.UnixMilli(x.From - 1)})
		if err != nil {
			return 0, "", err
		}
		x.After = max(x.After, last.Seq)
	}
	oldest, err := r.log.Read(0, 1)
	if err != nil || len(oldest) == 0 || oldest[0].Seq <= x.After+1 {
		return x.After, "", err
	}
	return oldest[0].Seq - 1, fmt.Sprintf("the retained audit log begins at %s with event %d, so the file lacks earlier events",
		formatTime(oldest[0].At), oldest[0].Seq), nil
}

func (r *Reader) missingEventError(seq uint64) error {
	if r.err != nil {
		return r.err
	}
	return &model.Error{Kind: model.KindNotFound, Op: "export audit log", Hint: "hoist audit verify",
		Detail: fmt.Sprintf("audit event %d is missing on this server, so the file would be incomplete; export from another server", seq)}
}
