package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// rolloutStatusLines formats a rollout: its steps, the current step, the remaining hold time, and each metric's latest values.
// It omits the metrics of earlier attempts, unless wide is set.
//
//	checkout-42  flag new-checkout, default: off → on  attempt 1  holding at 10%
//	  ✓  0  setWeight 10%               10%
//	  ▶  1  hold 10m                    10%  4m12s left
//	     2  setWeight 50%               50%
func rolloutStatusLines(r *hoistv1.Rollout, now time.Time, wide bool) []string {
	lines := []string{fmt.Sprintf("%s  flag %s, %s: %s → %s  attempt %d  %s at %s", r.GetId(), r.GetFlag(), r.GetSeat(), r.GetStable(),
		candidateText(r), r.GetAttempt(), phaseText(r), sentence.PercentCell(servedWeight(r)))}
	if r.GetTemplate() != "" {
		lines[0] += "  template " + r.GetTemplate()
	}
	lines = append(lines, strings.TrimRight("  "+strings.Join(command.OrderOutcome(r, r.GetSummary(), r.GetOutcome()), " "), " "))
	if command.RemovalCommand(r) != "" {
		lines = append(lines, "  to take it from those users too: "+command.RemovalCommand(r))
	}
	if !strings.Contains(r.GetSummary(), r.GetCause()) {
		lines = append(lines, "  cause: "+r.GetCause())
	}
	for _, w := range r.GetWaits() {
		if r.GetHold() != nil && w.GetReason() == string(model.ReasonManual) && w.GetBy().GetKind() == model.ActorSystem {
			continue // the summary has the hold
		}
		lines = append(lines, "  "+waitLine(w))
	}
	if r.GetHold() != nil {
		lines = append(lines, "  to resume it: hoist rollout resume "+r.GetId()+" -e "+r.GetEnvironment())
	}
	if f := r.GetFreeze(); f != nil {
		lines = append(lines, fmt.Sprintf("  frozen %s: %s", output.ByActor(f.GetBy()), f.GetReason()))
	}
	if r.GetProxies() != "" {
		lines = append(lines, "  waits for proxies: "+r.GetProxies())
	}
	for _, x := range r.GetReceivers() {
		lines = append(lines, "  notifies "+receiverLine(x))
	}
	width := 24
	for _, s := range r.GetSteps() {
		width = max(width, len(s.GetText()))
	}
	for i, s := range r.GetSteps() {
		marker := " "
		switch {
		case s.GetOmitted():
			continue
		case int32(i) < r.GetStep():
			marker = "✓"
		case int32(i) == r.GetStep() && r.GetEndedAt() == nil:
			marker = "▶"
		}
		line := fmt.Sprintf("  %s %2d  %-*s %6s", marker, i, width, s.GetText(), sentence.PercentCell(s.GetWeight()))
		if marker == "▶" && r.GetHoldEnd() != nil && r.GetPhase() == "holding" {
			if remaining := r.GetHoldEnd().AsTime().Sub(now).Round(time.Second); remaining > 0 {
				line += fmt.Sprintf("  %s left", remaining)
			} else if len(r.GetEvidenceMissing()) > 0 {
				line += fmt.Sprintf("  waits for evidence: %v", r.GetEvidenceMissing())
			}
		}
		lines = append(lines, line)
		if marker == "▶" {
			lines = append(lines, gateLines("          ", r.GetGates())...)
		}
	}
	for _, run := range r.GetRuns() {
		title := fmt.Sprintf("  %s run %d: %s", run.GetKind(), run.GetId(), run.GetPhase())
		if isFromEarlierAttempt(r, run) {
			if !wide {
				continue
			}
			title += " (earlier attempt)"
		}
		lines = append(lines, title)
		for _, m := range run.GetMetrics() {
			lines = append(lines, metricLines("    ", m)...)
		}
	}
	return withoutRepeatedDetails(r, lines)
}

// isFromEarlierAttempt reports whether a run began before the last retry. It returns false if the rollout no longer has that event.
func isFromEarlierAttempt(r *hoistv1.Rollout, run *hoistv1.RolloutRun) bool {
	return slices.ContainsFunc(r.GetEvents(), func(e *hoistv1.RolloutEvent) bool {
		return e.GetMove() == string(model.RolloutActionRetry) && run.GetStarted().AsTime().Before(e.GetAt().AsTime())
	})
}

// withoutRepeatedDetails removes the explanation of a metric without data from the summary and the waits, because the metric shows it.
func withoutRepeatedDetails(r *hoistv1.Rollout, lines []string) []string {
	for _, run := range r.GetRuns() {
		for _, m := range run.GetMetrics() {
			list := m.GetMeasurements()
			if len(list) == 0 || list[len(list)-1].GetVerdict() != string(model.VerdictNoData) || list[len(list)-1].GetDetail() == "" {
				continue
			}
			detail := list[len(list)-1].GetDetail()
			quotes := strings.NewReplacer(" “"+detail+"”", "", "; "+detail, "")
			for i, line := range lines {
				if !strings.HasPrefix(line, "    ") { // the lines of metrics are indented further
					lines[i] = quotes.Replace(line)
				}
			}
		}
	}
	return lines
}

// gateLines formats gates in columns: state, name and reason.
func gateLines(indent string, gates []*hoistv1.RolloutGate) (lines []string) {
	width := 0
	for _, g := range gates {
		width = max(width, len(g.GetName()))
	}
	for _, g := range gates {
		lines = append(lines, fmt.Sprintf("%s%-7s  %-*s  %s", indent, g.GetState(), width, g.GetName(), g.GetWhy()))
	}
	return lines
}

// waitLine describes one condition that a rollout waits for.
func waitLine(w *hoistv1.RolloutWait) string {
	line := w.GetReason()
	switch model.Reason(line) {
	case model.ReasonManual:
		line = "paused " + output.ByActor(w.GetBy())
	case model.ReasonUnseen:
		line = "no users can see the candidate"
	case model.ReasonHold, model.ReasonApproval, model.ReasonGate, model.ReasonNoData:
		line = "waits"
	}
	line += " since " + output.Time(w.GetSince())
	if w.GetWhy() != "" {
		line += ": " + w.GetWhy()
	}
	return line
}

// receiverLine formats a webhook's delivered, queued and dropped notifications, and its last error.
func receiverLine(x *hoistv1.NoticeReceiver) string {
	line := fmt.Sprintf("%s: %d delivered, %d waiting", x.GetName(), x.GetDelivered(), x.GetWaiting())
	if x.GetFailing() != "" {
		line += fmt.Sprintf(", failing since %s: %s", output.Time(x.GetFailingSince()), x.GetFailing())
	}
	if x.GetDropped() > 0 {
		line += fmt.Sprintf(", %d dropped, the last at %s: %s", x.GetDropped(), output.Time(x.GetDroppedAt()), x.GetDroppedWhy())
	}
	return line
}

// metricLines shows the counters of a metric and up to three of its latest values. The detail of the newest measurement has its own lines.
func metricLines(indent string, m *hoistv1.RolloutMetric) []string {
	name := m.GetName()
	if m.GetDryRun() {
		name += " (dry run)"
	}
	lines := []string{
		fmt.Sprintf("%s%s: %s, %d successful, %d failed, %d inconclusive, %d errors, %d without data", indent, name, m.GetPhase(),
			m.GetSuccessful(), m.GetFailed(), m.GetInconclusive(), m.GetErrors(), m.GetNoData()),
	}
	list := m.GetMeasurements()
	for i := max(0, len(list)-3); i < len(list); i++ {
		x, newest := list[i], i == len(list)-1
		showsValue := x.GetValue() != "" && m.GetTable() == nil
		if row, isBurnRate := decidingBurnRow(x); isBurnRate {
			if newest {
				lines[0] += "  " + row + " " + x.GetVerdict()
			}
		} else if !showsValue && newest {
			lines[0] += "  " + x.GetVerdict()
		} else if showsValue && (newest || x.GetVerdict() != string(model.VerdictUndecided)) {
			lines[0] += "  " + measurementText(x)
		}
		isCause := m.GetTable() != nil && m.GetPhase() == string(model.RunFailed) && !m.GetDryRun() // which the summary has
		if newest && x.GetDetail() != "" && !isCause {
			lines = append(lines, wrapAtSemicolons(indent+"  ", x.GetDetail())...)
		}
	}
	return append(lines, tableLines(indent+"  ", m.GetTable())...)
}

// printMetric prints each line on its own, because Print escapes the line breaks in its arguments.
func printMetric(a *command.App, indent string, m *hoistv1.RolloutMetric) {
	for _, line := range metricLines(indent, m) {
		a.Print("%s\n", line)
	}
}

// wrapAtSemicolons breaks text into indented lines at its semicolons, so that lines stay short where possible.
func wrapAtSemicolons(indent, text string) (lines []string) {
	const width = 140
	for _, clause := range strings.SplitAfter(text, "; ") {
		if n := len(lines); n == 0 || len(lines[n-1])+len(clause) > width {
			lines = append(lines, indent)
		}
		lines[len(lines)-1] += clause
	}
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return lines
}

func measurementText(m *hoistv1.RolloutMeasurement) string {
	return cmp.Or(resultsText(m), m.GetDetail()) + " " + m.GetVerdict()
}

// queryResults is a measurement or a probe.
type queryResults interface {
	GetValue() string
	GetStable() string
	GetResult() *hoistv1.MetricResult
	GetStableResult() *hoistv1.MetricResult
}

// resultsText returns the rounded results of both cohorts. A result without a single number is shown as the provider returned it.
func resultsText(m queryResults) string {
	rounded := func(result *hoistv1.MetricResult, raw string) string {
		if result == nil || result.Number == nil {
			return raw
		}
		return strconv.FormatFloat(result.GetNumber(), 'g', 8, 64)
	}
	text := rounded(m.GetResult(), m.GetValue())
	if m.GetStable() != "" {
		text += " (stable " + rounded(m.GetStableResult(), m.GetStable()) + ")"
	}
	return text
}

func rolloutHistoryCommand(a *command.App) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:   "history ID",
		Short: "List the events of a rollout, oldest first",
		Long: `List the events of a rollout. --all adds every measurement from the server's archive, and also works for old rollouts. With -o json each entry
includes its record and the provider's response, in base64.`,
		Example: "  hoist rollout history checkout-42\n  hoist rollout history checkout-42 --all",
		Args:    command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			if all {
				return showRolloutLog(ctx, a, n, args[0])
			}
			r, err := getRollout(ctx, n, args[0])
			if err != nil {
				return err
			}
			if a.ShowsPages() {
				return a.Show(eventSentencesView(r))
			}
			v := output.View{Message: r, Header: []string{"SEQ", "AT", "EVENT", "STEP", "WEIGHT", "BY", "RULE", "WHY"}}
			for _, e := range r.GetEvents() {
				v.Names = append(v.Names, fmt.Sprint(e.GetSeq()))
				v.Rows = append(v.Rows, []string{fmt.Sprint(e.GetSeq()), output.Time(e.GetAt()), e.GetKind(),
					fmt.Sprint(e.GetStep()), sentence.PercentCell(e.GetWeight()), output.ActorName(e.GetActor()), e.GetRule(), e.GetWhy()})
			}
			return a.Show(v)
		}),
	}
	c.Flags().BoolVar(&all, "all", false, "include every measurement, from the server's archive")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// eventSentencesView lists the events of a rollout without their internal details.
func eventSentencesView(r *hoistv1.Rollout) output.View {
	v := output.View{Header: []string{"AT", "WEIGHT", "EVENT"}}
	for _, e := range r.GetEvents() {
		v.Rows = append(v.Rows, []string{
			output.Time(e.GetAt()), sentence.Percent(e.GetWeight()), cmp.Or(e.GetSummary(), output.StatusWords(e.GetKind())),
		})
	}
	return v
}
