package experimentcmd

import (
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// addExperiment adds the conclusion of an experiment, the results of each metric, and its settings. -o wide has the test statistics.
func addExperiment(p *output.Page, x *hoistv1.Experiment, now time.Time) {
	p.Title(x.GetKey(), output.Plain.Of("experiment on flag "+x.GetFlag()),
		output.StatusStyle(x.GetState()).Of(output.StatusWords(x.GetState())))
	p.Text(output.Plain.Of(x.GetResults().GetWords()))
	for _, m := range x.GetResults().GetMetrics() {
		p.Gap()
		role := ""
		if m.GetGuardrail() {
			role = "guardrail"
		}
		p.Title(m.GetMetric().GetKey(), output.Plain.Of(role))
		var rows [][]output.Cell
		for _, arm := range m.GetArms() {
			unit, value, d := "user", valueText(m.GetMetric(), arm.GetValue()), arm.GetDifference()
			if m.GetMetric().GetPrometheus() != nil {
				unit = "request"
			}
			if event := m.GetMetric().GetDenominator(); event != "" {
				value += " per " + event
			}
			if arm.GetPeople() == 0 {
				value = ""
			}
			rows = append(rows, []output.Cell{
				output.Plain.Of(arm.GetVariant()), output.Faint.Of(output.Count(int(arm.GetPeople()), unit)), output.Bold.Of(value),
				output.Plain.Of(d.GetText()), output.Plain.Of(verdictText(m.GetMetric(), d)),
			})
			if latest := d.GetLatest().GetText(); latest != "" && latest != d.GetText() {
				rows = append(rows, []output.Cell{{}, {}, {}, output.Faint.Of(latest), output.Faint.Of("latest")})
			}
		}
		p.Rows(rows)
	}
	p.Gap()
	if len(x.GetResults().GetMetrics()) > 0 {
		p.Field("Shipping", shipReadinessLines(x)...)
		p.Field("Split", splitCheckText(x))
		p.Field("Events", slices.Collect(strings.SplitSeq(receivedEventsText(x), "\n"))...)
		p.Field("Notes", x.GetResults().GetNotes()...)
	}
	p.Field("Variants", armsText(x))
	p.Field("Settings", experimentSettings(x)...)
	if x.GetSince() != nil {
		p.Field("Changed", output.Ago(x.GetSince(), now))
	}
}
