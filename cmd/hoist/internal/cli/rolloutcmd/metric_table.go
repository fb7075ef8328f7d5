package rolloutcmd

import (
	"fmt"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// addTables adds the tables of the metrics that have one, between gaps.
func addTables(p *output.Page, metrics []*hoistv1.RolloutMetric) {
	p.Gap()
	for _, m := range metrics {
		t, reading := m.GetTable(), readMetric(m)
		if t == nil {
			continue
		}
		p.Rows([][]output.Cell{{reading.symbol, output.Plain.Of(reading.name), output.Faint.Of(t.GetCaption())}})
		blank := output.Plain.Of(" ")
		rows := [][]output.Cell{{blank, blank, output.Faint.Of(t.GetCandidate()), output.Faint.Of(t.GetStable())}}
		for _, row := range t.GetRows() {
			style, mark := output.Plain, ""
			if row.GetDeciding() && reading.symbol == output.Failed {
				style, mark = output.Bad, "← fails"
			} else if row.GetDeciding() {
				style, mark = output.Bold, "← waits"
			}
			rows = append(rows, []output.Cell{
				blank, style.Of(row.GetLabel()), style.Of(row.GetCandidate()), style.Of(row.GetStable()), style.Of(mark),
			})
		}
		p.Rows(rows)
		p.Item(output.Plain.Of("     "), output.Faint.Of(t.GetNote()))
		p.Gap()
	}
}

// tableLines formats the table of a metric, which may be nil, for output that is not a page.
func tableLines(indent string, t *hoistv1.MetricTable) (lines []string) {
	if t == nil {
		return nil
	}
	const format = "%s%-23s %-14s %s"
	lines = append(lines, fmt.Sprintf(format+"  (%s)", indent, "", t.GetCandidate(), t.GetStable(), t.GetCaption()))
	for _, row := range t.GetRows() {
		line := fmt.Sprintf(format, indent, row.GetLabel(), row.GetCandidate(), row.GetStable())
		if row.GetDeciding() {
			line += "  ← decides"
		}
		lines = append(lines, line)
	}
	return lines
}
