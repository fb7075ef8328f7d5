// This file reads the rollout log from a server's archive. The log has every measurement, whereas the state keeps only the most recent
// ones.

package rolloutcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/providers"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// fetchRolloutLog returns all log entries that the server retains for a rollout, oldest first.
func fetchRolloutLog(ctx context.Context, n *remote.Node, id string) (*hoistv1.RolloutHistoryResponse, error) {
	all := &hoistv1.RolloutHistoryResponse{}
	for before := uint64(0); ; {
		response, err := n.Rollouts.History(ctx,
			&hoistv1.RolloutHistoryRequest{Environment: n.Environment, Id: id, Before: before, Limit: 1000})
		if err != nil {
			return nil, err
		}
		all.Rows, all.Position = append(all.Rows, response.GetRows()...), response.GetPosition()
		if !response.GetMore() || len(response.GetRows()) == 0 {
			slices.Reverse(all.Rows)
			return all, nil
		}
		before = response.GetRows()[len(response.GetRows())-1].GetRow().GetSeq()
	}
}

// decodeRolloutRecord decodes an entry's record and checks it against the entry's hash. It returns nil if the server lacks the record.
func decodeRolloutRecord(row *hoistv1.RolloutHistoryRow) (*model.RolloutRecord, error) {
	if len(row.GetRecord()) == 0 {
		return nil, nil
	}
	if model.RecordHash(row.GetRecord()) != row.GetRow().GetAfter() {
		return nil, fmt.Errorf("entry %d was altered: its record does not match its hash", row.GetRow().GetSeq())
	}
	return model.DecodeRolloutRecord(row.GetRecord())
}

// showRolloutLog lists every event and every measurement.
func showRolloutLog(ctx context.Context, a *command.App, n *remote.Node, id string) error {
	log, err := fetchRolloutLog(ctx, n, id)
	if err != nil {
		return err
	}
	v := output.View{Message: log, Header: []string{"SEQ", "AT", "EVENT", "STEP", "WEIGHT", "BY", "DETAIL"}}
	for _, row := range log.GetRows() {
		x, err := decodeRolloutRecord(row)
		if err != nil {
			return err
		}
		at := output.Time(row.GetRow().GetAt())
		line := func(kind, step, weight, detail string) {
			v.Names = append(v.Names, fmt.Sprint(row.GetRow().GetSeq()))
			v.Rows = append(v.Rows, []string{
				fmt.Sprint(row.GetRow().GetSeq()), at, kind, step, weight, output.ActorName(row.GetRow().GetActor()), detail,
			})
		}
		switch {
		case x == nil:
			line(row.GetRow().GetVerb(), "", "", "the record is not retained on this server")
		case x.Event != nil:
			line(x.Event.Kind, fmt.Sprint(x.Event.Step), x.Event.Weight.String(), fsm.Reword(x.Event.Why))
		default:
			for _, m := range x.Measured {
				line("measured", fmt.Sprint(m.Step), m.Weight.String(),
					fmt.Sprintf("run %d, %s: %s %s", m.Run, m.Metric, measurementValueText(&m.Measurement), m.Measurement.Verdict))
			}
		}
	}
	return a.Show(v)
}

func measurementValueText(m *model.Measurement) string {
	switch {
	case m.Value == "":
		return m.Detail
	case m.Stable != "":
		return m.Value + " (stable " + m.Stable + ")"
	}
	return m.Value
}

// logVerifier prints the log of one rollout and recomputes each verdict and transition from the records.
type logVerifier struct {
	out      io.Writer
	verifier *rollout.Verifier // nil until the record with the plan has been read
	queries  map[string]string // last printed query by metric

	// Totals: recomputed verdicts, the subset recomputed from raw provider responses, recomputed automatic transitions, mismatches, and
	// records that this server does not retain.
	verdicts, raw, transitions, mismatches, missing int
}

// explainRolloutLog explains every decision of a rollout from the server's log: queries, responses, verdicts and rules.
func explainRolloutLog(ctx context.Context, a *command.App, n *remote.Node, id string) error {
	log, err := fetchRolloutLog(ctx, n, id)
	if err != nil {
		return err
	}
	x := &logVerifier{out: a.Stdout, queries: map[string]string{}}
	for _, row := range log.GetRows() {
		record, err := decodeRolloutRecord(row)
		switch {
		case err != nil:
			x.reportMismatch("%v", err)
		case record == nil:
			x.missing++
			fmt.Fprintf(x.out, "\n%s  %s: the record is not retained on this server\n",
				output.LocalTime(row.GetRow().GetAt().AsTime()), row.GetRow().GetVerb())
		case record.Event != nil:
			x.verifyEvent(record)
		default:
			for i := range record.Measured {
				x.verifyMeasurement(&record.Measured[i])
			}
		}
	}
	return x.finish(id)
}

// reportMismatch prints a record that does not match its replay. The command continues, and fails in finish.
func (v *logVerifier) reportMismatch(format string, args ...any) {
	v.mismatches++
	fmt.Fprintf(v.out, "    mismatch: "+format+"\n", args...)
}

// verifyEvent prints a transition, and recomputes it if it was automatic. The start record contains the plan against which all later
// records are checked.
func (v *logVerifier) verifyEvent(record *model.RolloutRecord) {
	e := record.Event
	if record.Plan != nil {
		v.verifier = &rollout.Verifier{Plan: record.Plan, Read: providers.Parse}
	}
	fmt.Fprintf(v.out, "\n%s  %s  step %d → %d, %s, attempt %d, %s", output.LocalTime(time.UnixMilli(e.At)),
		e.Kind, e.From, e.Step, e.Weight, e.Attempt,
		output.ByActor(&hoistv1.Actor{Kind: string(e.Actor.Kind), Id: e.Actor.ID}))
	if e.Rule != "" {
		fmt.Fprintf(v.out, ", rule %s", e.Rule)
	}
	if e.Why != "" {
		fmt.Fprintf(v.out, ": %s", fsm.Reword(e.Why))
	}
	fmt.Fprintln(v.out)
	if v.verifier == nil {
		return
	}
	for _, mismatch := range v.verifier.Event(e) {
		v.reportMismatch("%s", mismatch)
	}
	for _, recomputed := range rollout.Replay(v.verifier.Plan, nil, []*model.Event{e}) {
		if recomputed.Again != nil && len(recomputed.Discrepancies) == 0 {
			v.transitions++
			fmt.Fprintf(v.out, "    recomputed: %s by rule %s\n", recomputed.Again.Action.Text(), recomputed.Again.Rule)
		}
		for _, mismatch := range recomputed.Discrepancies {
			v.reportMismatch("%s", mismatch)
		}
	}
}

// verifyMeasurement prints one measurement and recomputes its verdict, from the raw response if it was retained and otherwise from the
// value.
func (v *logVerifier) verifyMeasurement(m *model.MeasuredRecord) {
	if v.queries[m.Metric] != m.Query {
		v.queries[m.Metric] = m.Query
		fmt.Fprintf(v.out, "  %s query: %s\n", m.Metric, strings.Join(strings.Fields(m.Query), " "))
	}
	fmt.Fprintf(v.out, "  %s  run %d, %s at %s: %s %s\n", output.LocalTime(time.UnixMilli(m.Measurement.At)), m.Run,
		m.Metric, m.Weight, measurementValueText(&m.Measurement), m.Measurement.Verdict)
	if m.Raw != nil {
		fmt.Fprintf(v.out, "    response: %s\n", rawResponseText(m.Raw))
	}
	if m.StableRaw != nil {
		fmt.Fprintf(v.out, "    stable: %s\n", rawResponseText(m.StableRaw))
	}
	if v.verifier == nil {
		return
	}
	recomputed := v.verifier.Measured(m)
	switch {
	case recomputed.Doubt != "":
		v.reportMismatch("%s", recomputed.Doubt)
	case recomputed.Verdict != "":
		v.verdicts++
		if recomputed.FromRaw {
			v.raw++
		}
	}
}

// rawResponseText formats a provider's response on one line.
func rawResponseText(raw *model.RawResponse) string {
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(raw.Bytes), "?")), " ")
	if !raw.Whole() {
		text += fmt.Sprintf("… (%d bytes in total)", raw.Size)
	}
	return text
}

// finish prints the totals. It returns an error if there were mismatches, or if the log lacks the start record with the plan.
func (v *logVerifier) finish(id string) error {
	fmt.Fprintf(v.out, "\n%s recomputed, %d of them from raw provider responses; %s recomputed\n",
		english.Plural(v.verdicts, "verdict", ""), v.raw, english.Plural(v.transitions, "automatic transition", ""))
	if v.missing > 0 {
		fmt.Fprintf(v.out, "this server does not retain %s; try another server with --addr\n", english.Plural(v.missing, "record", ""))
	}
	if v.verifier == nil {
		return failure.New("another server with --addr",
			"the log of this server does not reach back to the start of %s, so its plan is unavailable", id)
	}
	if v.mismatches > 0 {
		return failure.New("hoist audit verify", "the decisions that were made do not match %s", english.Plural(v.mismatches, "record", ""))
	}
	return nil
}
