package experimentcmd

import (
	"encoding/csv"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// showBreakdown prints a table for the first metric that has a breakdown, or with all for every such metric.
func showBreakdown(a *command.App, x *hoistv1.Experiment, all bool) {
	shown := false
	for _, m := range x.GetResults().GetMetrics() {
		if len(m.GetBreakdown()) == 0 {
			continue
		}
		if shown && !all {
			a.Print("\n--breakdown also shows the guardrails\n")
			return
		}
		shown = true
		var rows [][]string
		for _, g := range m.GetBreakdown() {
			attribute, group := g.GetAttribute(), g.GetValue()
			if group == "" {
				group = "(" + groupKind(g) + ")"
			}
			for _, arm := range g.GetArms() {
				rows = append(rows, []string{attribute, group, arm.GetVariant(), strconv.FormatUint(uint64(arm.GetPeople()), 10),
					valueText(m.GetMetric(), arm.GetValue()), arm.GetDifference().GetText()})
				attribute, group = "", ""
			}
		}
		a.Print("\n%s: exploratory breakdown; the intervals are not corrected for the number of groups\n", m.GetMetric().GetKey())
		output.Table(a.Stdout, []string{"ATTRIBUTE", "GROUP", "VARIANT", "USERS", "VALUE", "DIFFERENCE"}, rows)
	}
}

func groupKind(g *hoistv1.ExperimentBreakdown) string {
	switch {
	case g.GetOther():
		return "other"
	case g.GetValue() == "":
		return "missing"
	}
	return "value"
}

// writeBreakdown writes a CSV line for each metric, group and variant.
func writeBreakdown(to io.Writer, x *hoistv1.Experiment) error {
	lines := [][]string{
		{
			"experiment", "metric", "attribute", "group", "attribute_value", "variant", "people",
			"value", "difference", "low", "high", "relative",
			"e_value", "p_value", "verdict", "confidence",
		},
	}
	for _, m := range x.GetResults().GetMetrics() {
		for _, g := range m.GetBreakdown() {
			for _, arm := range g.GetArms() {
				cells := armCells(arm)
				cells[len(cells)-1] = "exploratory" // also in the control's line
				labels := []string{
					x.GetKey(), m.GetMetric().GetKey(), spreadsheetText(g.GetAttribute()), groupKind(g), spreadsheetText(g.GetValue()),
				}
				lines = append(lines, slices.Concat(labels, cells, confidenceCells(arm.GetDifference())[:1]))
			}
		}
	}
	return csv.NewWriter(to).WriteAll(lines)
}

// spreadsheetText keeps a spreadsheet from evaluating a cell as a formula. Attribute values come from applications and their users.
func spreadsheetText(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err != nil && strings.IndexAny(strings.TrimSpace(text), "=+-@") == 0 {
		return "'" + text
	}
	return text
}
