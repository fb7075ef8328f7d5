package experimentcmd

import (
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func experimentGetCommand(a *command.App) *cobra.Command {
	var watch, history, breakdown bool
	c := &cobra.Command{
		Use:     "get KEY",
		Aliases: []string{"show"},
		Short:   "Show the results of an experiment",
		Args:    command.Takes("KEY"),
		Long: `Show the results of an experiment: a summary, then each metric and variant. The test is sequential, so the results stay valid however often
you check and whenever you stop. An interval contains the true difference at every check, at the stated confidence level. A verdict latches
with its p-value and the interval under AT VERDICT; DIFFERENCE is always the current interval. -o wide adds the test statistics, and -o csv
prints a line for each metric and variant.

--history plots the difference and its interval over time, for every metric. With -o csv it prints the lines for each point in time.
--breakdown shows the exploratory breakdown of every metric instead of the first only. With -o csv it prints a line for each group and variant.`,
		Example: "  hoist experiment get button-colour\n  hoist experiment get button-colour --watch\n  hoist experiment get button-colour -o csv > results.csv",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			show := func(x *hoistv1.Experiment) error {
				switch {
				case breakdown && len(x.GetBreakdown()) == 0:
					return fmt.Errorf(
						"experiment %q has no breakdown: its attributes must be declared before the start, with hoist experiment set --breakdown",
						x.GetKey(),
					)
				case a.Output == "csv" && breakdown:
					return writeBreakdown(a.Stdout, x)
				case a.Output == "csv":
					return writeResults(a.Stdout, x, history)
				case a.Output != "table" && a.Output != "wide":
					return a.ShowMessage(x)
				case watch && a.RedrawsInPlace():
					fmt.Fprint(a.Stdout, output.ClearScreen)
				}
				if a.ShowsPages() {
					a.ShowPage(func(p *output.Page) { addExperiment(p, x, time.Now()) })
				} else {
					showExperiment(a, x)
				}
				showBreakdown(a, x, breakdown)
				for _, m := range x.GetResults().GetMetrics() {
					if history || watch && !m.GetGuardrail() {
						plotMetric(a, m)
					}
				}
				return nil
			}
			if !watch {
				response, err := n.Experiments.Get(ctx, &hoistv1.GetExperimentRequest{Environment: n.Environment, Key: args[0]})
				if err != nil {
					return err
				}
				return show(response.GetExperiment())
			}
			summary := ""
			return command.Streamed(
				ctx,
				a,
				n,
				false,
				func(ctx context.Context) (*connect.ServerStreamForClient[hoistv1.GetExperimentResponse], error) {
					return n.Experiments.Watch(ctx, &hoistv1.WatchExperimentRequest{Environment: n.Environment, Key: args[0]})
				},
				func(m *hoistv1.GetExperimentResponse) (more bool, err error) {
					x := m.GetExperiment()
					// skip heartbeats
					now := fmt.Sprint(x.GetState(), x.GetResults().GetSafeToShip()) + userCountsText(x) + receivedEventsText(x) +
						strings.Join(x.GetResults().GetNotes(), "")
					if now != summary {
						summary, err = now, show(x)
					}
					return x.GetState() != string(model.ExperimentCompleted) && x.GetState() != string(model.ExperimentArchived), err
				},
			)
		}),
	}
	c.Flags().BoolVar(&watch, "watch", false, "print the results and a plot whenever users are counted, until the experiment is completed")
	c.Flags().BoolVar(&history, "history", false, "include the results over time: plots, or their data with -o csv")
	c.Flags().BoolVar(&breakdown, "breakdown", false, "include the breakdown of every metric, or its data with -o csv")
	c.MarkFlagsMutuallyExclusive("history", "breakdown")
	return a.Printing(a.Scoped(c), "table", "wide", "json", "yaml", "csv")
}

// userCountsText returns the user counts of all metrics, for change detection. A user and their outcomes are counted together, once the
// metric's window has passed, so the counts change whenever the results do.
func userCountsText(x *hoistv1.Experiment) (text string) {
	for _, m := range x.GetResults().GetMetrics() {
		for _, arm := range m.GetArms() {
			text += " " + strconv.FormatUint(uint64(arm.GetPeople()), 10)
		}
	}
	return text
}

func showExperiment(a *command.App, x *hoistv1.Experiment) {
	a.Print("%s\n\n%s  %s since %s  flag %s: %s\n", x.GetResults().GetWords(), x.GetKey(),
		x.GetState(), output.Time(x.GetSince()), x.GetFlag(), armsText(x))
	for _, line := range experimentSettings(x) {
		a.Print("%s\n", line)
	}
	if len(x.GetResults().GetMetrics()) == 0 {
		return
	}
	a.Print("\n")
	var rows [][]string
	for _, m := range x.GetResults().GetMetrics() {
		for i, arm := range m.GetArms() {
			name := ""
			if i == 0 {
				name = m.GetMetric().GetKey()
			}
			row := []string{
				name, arm.GetVariant(), strconv.FormatUint(uint64(arm.GetPeople()), 10), valueText(m.GetMetric(), arm.GetValue()),
			}
			if m.GetMetric().GetPrometheus() != nil {
				row[2] += " requests"
			}
			if event := m.GetMetric().GetDenominator(); event != "" {
				row[3] += " per " + event
			}
			rows = append(rows, append(row, differenceCells(m.GetMetric(), arm.GetDifference())...))
		}
	}
	output.Table(a.Stdout, []string{
		"METRIC", "VARIANT", "USERS", "VALUE", "DIFFERENCE", "CONFIDENCE", "E-VALUE", "P-VALUE", "VERDICT", "AT VERDICT",
	}, rows)
	a.Print("\n")
	for _, line := range shipReadinessLines(x) {
		a.Print("%s\n", line)
	}
	a.Print("split: %s\n", splitCheckText(x))
	for line := range strings.Lines(receivedEventsText(x)) {
		a.Print("%s\n", strings.TrimSuffix(line, "\n"))
	}
	for _, note := range x.GetResults().GetNotes() {
		a.Print("note: %s\n", note)
	}
}

// experimentSettings words the settings that differ from the defaults.
func experimentSettings(x *hoistv1.Experiment) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if x.GetGroup() != "" {
		add("group %s: includes %s of the group's users", x.GetGroup(), sentence.PercentCell(x.GetGroupShare()))
	}
	switch end := x.GetResults().GetPlannedEndAt(); {
	case end != nil:
		add("planned end at %d users: reached %s", x.GetPlannedUsers(), output.Time(end))
	case x.GetPlannedEnd():
		add("planned end at %d users", x.GetPlannedUsers())
	case x.GetPlannedUsers() > 0:
		add("planned for %d users", x.GetPlannedUsers())
	}
	if x.GetMinDuration() != "" {
		add("minimum duration: %s", output.DurationText(x.GetMinDuration()))
	}
	if x.GetCovariate() != "" {
		add("covariate: %s", x.GetCovariate())
	}
	if len(x.GetBreakdown()) > 0 {
		add("breakdown by: %s", strings.Join(x.GetBreakdown(), ", "))
	}
	if x.GetPauseOnGuardrail() {
		add("pauses when a guardrail is proven worse")
	}
	if x.GetWinner() != "" {
		add("shipped `%s`", x.GetWinner())
	}
	if x.GetHypothesis() != "" {
		add("hypothesis: %s", x.GetHypothesis())
	}
	return lines
}

// splitCheckText words the result of the sample ratio check.
func splitCheckText(x *hoistv1.Experiment) string {
	split := x.GetResults().GetSplit()
	if exposed := x.GetResults().GetExposedSplit(); exposed != nil && !split.GetWrong() {
		split = exposed
	}
	summary := "as configured"
	if split.GetWrong() {
		summary = "sample ratio mismatch: some users are missing or counted twice, so the results are unreliable"
	}
	summary += " (p " + formatNumber(split.GetPValue(), 2) + ")"
	if !slices.ContainsFunc(split.GetPeople(), func(n uint32) bool { return n > 0 }) {
		summary = "not checked, because no users were counted"
	}
	return summary
}

// shipReadinessLines reports for each treatment whether it is safe to ship, and the reasons if it is not.
func shipReadinessLines(x *hoistv1.Experiment) (lines []string) {
	for _, arm := range x.GetArms()[1:] {
		if reasons := blockerTexts(x, arm.GetVariant()); len(reasons) > 0 {
			lines = append(lines, arm.GetVariant()+" is not safe to ship: "+strings.Join(reasons, "; "))
		} else {
			lines = append(lines, arm.GetVariant()+" is safe to ship")
		}
	}
	return lines
}

// blockerTexts returns the reasons against shipping a variant.
func blockerTexts(x *hoistv1.Experiment, variant string) (texts []string) {
	for _, b := range x.GetResults().GetBlockers() {
		if b.GetVariant() == variant {
			texts = append(texts, b.GetText())
		}
	}
	return texts
}

// receivedEventsText returns the lines about the events that have arrived.
func receivedEventsText(x *hoistv1.Experiment) (text string) {
	in := x.GetResults().GetIntake()
	if in == nil {
		return ""
	}
	var exposed []string
	for i, users := range in.GetExposed() {
		exposed = append(exposed, fmt.Sprintf("%s %d", x.GetArms()[i].GetVariant(), users))
	}
	text = fmt.Sprintf("exposed: %s; in two variants: %d\n", strings.Join(exposed, ", "), in.GetTwoVariants())
	for _, m := range in.GetMetrics() {
		text += fmt.Sprintf("outcomes of %s: %d matched, %d unmatched", m.GetMetric(), m.GetMatched(), m.GetUnmatched())
		if m.GetBelowThreshold() > 0 {
			text += fmt.Sprintf(", %d below the threshold", m.GetBelowThreshold())
		}
		text += "\n"
	}
	for _, r := range in.GetRejected() {
		text += fmt.Sprintf("rejected: %d %s", r.GetEvents(), r.GetReason())
		if r.GetEvent() != "" {
			text += fmt.Sprintf(" (of all their names, %q is nearest to %q)", r.GetEvent(), r.GetNearest())
		}
		if r.GetReason() == "bad_attribute" {
			text += " (only the attribute; the exposure counts)"
		}
		text += "\n"
	}
	return text
}

// differenceCells returns the table columns from DIFFERENCE to AT VERDICT. The first is current, like the values beside it.
func differenceCells(m *hoistv1.Metric, d *hoistv1.ExperimentDifference) []string {
	if d == nil {
		return make([]string, 6)
	}
	confidence := ""
	if d.GetConfidence() > 0 { // stored results may lack it
		confidence = formatNumber(100*d.GetConfidence(), 4) + " %"
	}
	eValue := formatNumber(d.GetEValue(), 3)
	if d.GetFinal() {
		eValue = ""
	}
	latest, atVerdict := d.GetText(), ""
	if d.GetLatest() != nil {
		latest, atVerdict = d.GetLatest().GetText(), d.GetText()
	}
	if d.GetLatest().GetFinal() {
		latest += " (final test)"
	}
	return []string{latest, confidence, eValue, formatNumber(d.GetPValue(), 2), verdictText(m, d), atVerdict}
}

// verdictText returns the verdict of a difference with its qualifications.
func verdictText(m *hoistv1.Metric, d *hoistv1.ExperimentDifference) string {
	verdict := d.GetVerdict()
	if d.GetFinal() {
		verdict += " (final test)"
	}
	if d.GetFaded() {
		verdict += " (faded)"
	}
	if d.GetSafe() {
		verdict += ", not worse by " + sentence.PercentCell(m.GetMargin())
	}
	return verdict
}

// plotMetric plots each treatment's difference from the control over time. The control is the first arm; it has no difference, and so no
// plot.
func plotMetric(a *command.App, m *hoistv1.ExperimentMetric) {
	for i, arm := range m.GetArms() {
		relative, scale, unit := cmp.Or(arm.GetDifference().GetLatest(), arm.GetDifference()).GetRelative(), 1.0, ""
		if relative {
			scale, unit = 100, " %"
		}
		var points []output.Interval
		for _, p := range m.GetHistory() {
			// Points with too few events have an absolute difference, which cannot be plotted on a relative scale.
			if d := p.GetArms()[i].GetDifference(); d != nil && d.GetRelative() == relative {
				points = append(points, output.Interval{
					At:       p.GetAt().AsTime().Local(),
					Low:      scale * d.GetLow(),
					Estimate: scale * d.GetEstimate(),
					High:     scale * d.GetHigh(),
				})
			}
		}
		lines := output.Plot(points, unit)
		if len(lines) > 0 {
			a.Print("\n%s: %s against %s (• difference, ░ its interval)\n", m.GetMetric().GetKey(),
				arm.GetVariant(), m.GetArms()[0].GetVariant())
		}
		for _, line := range lines {
			a.Print("%s\n", line)
		}
	}
}

func valueText(m *hoistv1.Metric, value float64) string {
	if m.GetKind() == "rate" || m.GetKind() == "quantile" {
		return formatNumber(100*value, 4) + " %"
	}
	return formatNumber(value, 5)
}

func formatNumber(v float64, digits int) string { return strconv.FormatFloat(v, 'g', digits, 64) }

// writeResults writes a line for each metric and variant, or with history for each point in time too.
func writeResults(to io.Writer, x *hoistv1.Experiment, history bool) error {
	lines := [][]string{
		{
			"experiment", "metric", "variant", "people", "value", "difference", "low", "high",
			"relative", "e_value", "p_value", "verdict", "unit",
		},
	}
	if history {
		lines[0] = append(lines[0], "at", "confidence")
	} else {
		lines[0] = append(lines[0], "confidence", "decided_at", "latest_difference", "latest_low", "latest_high", "latest_relative",
			"final", "variance_reduction", "capped", "with_covariate", "denominator")
	}
	for _, m := range x.GetResults().GetMetrics() {
		unit := "people"
		if m.GetMetric().GetPrometheus() != nil {
			unit = "requests"
		}
		add := func(arms []*hoistv1.ExperimentMeasured, more ...string) {
			for _, arm := range arms {
				lines = append(lines, slices.Concat([]string{x.GetKey(), m.GetMetric().GetKey()}, armCells(arm), more,
					confidenceCells(arm.GetDifference()), analysisCells(arm))[:len(lines[0])])
			}
		}
		if !history {
			add(m.GetArms(), unit)
			continue
		}
		for _, p := range m.GetHistory() {
			add(p.GetArms(), unit, p.GetAt().AsTime().Format(time.RFC3339))
		}
	}
	return csv.NewWriter(to).WriteAll(lines)
}

// confidenceCells returns the columns from confidence to latest_relative. History points use only the first.
func confidenceCells(d *hoistv1.ExperimentDifference) []string {
	cells := make([]string, 6)
	if d.GetConfidence() > 0 {
		cells[0] = formatNumber(d.GetConfidence(), -1)
	}
	if at := d.GetDecidedAt(); at != nil {
		cells[1] = at.AsTime().Format(time.RFC3339)
	}
	if l := d.GetLatest(); l != nil {
		copy(cells[2:], []string{
			formatNumber(l.GetEstimate(), -1), formatNumber(l.GetLow(), -1), formatNumber(l.GetHigh(), -1),
			strconv.FormatBool(l.GetRelative()),
		})
	}
	return cells
}

// analysisCells returns the columns from final to denominator.
func analysisCells(arm *hoistv1.ExperimentMeasured) []string {
	cells := []string{"", "", strconv.FormatUint(uint64(arm.GetCapped()), 10), strconv.FormatUint(uint64(arm.GetWithCovariate()), 10),
		strconv.FormatFloat(arm.GetDenominator(), 'f', -1, 64)}
	if d := arm.GetDifference(); d != nil {
		cells[0], cells[1] = strconv.FormatBool(d.GetFinal()), formatNumber(d.GetVarianceReduction(), -1)
	}
	return cells
}

// armCells returns the columns from variant to verdict, at full precision.
func armCells(arm *hoistv1.ExperimentMeasured) []string {
	formatExact := func(v float64) string { return formatNumber(v, -1) }
	cells, d := []string{
		arm.GetVariant(), strconv.FormatUint(uint64(arm.GetPeople()), 10), formatExact(arm.GetValue()),
	}, arm.GetDifference()
	if d == nil {
		return append(cells, make([]string, 7)...)
	}
	eValue := formatExact(d.GetEValue())
	if d.GetFinal() {
		eValue = ""
	}
	return append(cells, formatExact(d.GetEstimate()), formatExact(d.GetLow()), formatExact(d.GetHigh()),
		strconv.FormatBool(d.GetRelative()), eValue, formatExact(d.GetPValue()), d.GetVerdict())
}
