package rolloutcmd

import (
	"cmp"
	"math"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/reasons"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// metricReading is the state of a metric of a rollout or guard in words.
type metricReading struct {
	symbol                    output.Cell
	name, value, limit, trend string
	detail                    string // of the newest measurement, unless that passed
}

func readMetric(m *hoistv1.RolloutMetric) metricReading {
	spec := &model.Metric{SuccessCondition: m.GetSuccessCondition(), FailureCondition: m.GetFailureCondition(), Unit: m.GetUnit()}
	limitText, limit := sentence.Limit(spec)
	r := metricReading{symbol: output.Pending, name: m.GetName(), value: "not measured yet", limit: limitText}
	if m.GetDryRun() {
		r.name += " (dry run)"
	}
	var numbers []float64
	hasNumber := false
	for _, x := range m.GetMeasurements() {
		number := sentence.ParseResult(x.GetValue(), spec)
		numbers, hasNumber = append(numbers, number), hasNumber || !math.IsNaN(number)
	}
	if hasNumber && len(numbers) > 1 {
		r.trend = output.Sparkline(numbers, limit) // so that noise far below the limit looks flat
	}
	if len(numbers) > 0 {
		newest := m.GetMeasurements()[len(numbers)-1]
		r.value, r.detail = sentence.FormatResult(newest.GetValue(), spec), newest.GetDetail()
		if row, isBurnRate := decidingBurnRow(newest); isBurnRate {
			r.value = row
		}
		if stable := sentence.FormatResult(newest.GetStable(), spec); stable != "" && r.value != "" {
			r.value += " (stable " + stable + ")"
		}
		switch model.Verdict(newest.GetVerdict()) {
		case model.VerdictSuccessful:
			switch why := reasons.Of(&model.Measurement{Detail: r.detail}); {
			case why.NotChecked, why.WithoutData:
				r.value = strings.TrimSpace(r.value + " not checked")
			case why.Doubtful:
				r.symbol = output.Attention
			default:
				r.symbol, r.detail = output.Passed, ""
			}
		case model.VerdictFailed:
			r.symbol = output.Failed
		case model.VerdictError:
			r.symbol, r.value = output.Attention, "query failed"
		case model.VerdictNoData:
			r.symbol, r.value = output.Attention, "no data"
		case model.VerdictInconclusive:
			r.symbol, r.value = output.Attention, strings.TrimSpace(r.value+" inconclusive")
		}
		r.value = cmp.Or(r.value, "no value")
	}
	if phase := model.RunPhase(m.GetPhase()); phase == model.RunFailed || phase == model.RunError {
		r.symbol = output.Failed
	} else if m.GetFailed() > 0 {
		r.trend = strings.TrimSpace(r.trend + " " + output.Count(int(m.GetFailed()), "failure"))
	}
	return r
}

// decidingBurnRow returns one pair of windows from the value of a burn rate: the pair that exceeded its limit, with which the value ends,
// or else the shortest pair.
func decidingBurnRow(m *hoistv1.RolloutMeasurement) (row string, isBurnRate bool) {
	rows := strings.Split(m.GetValue(), "; ")
	row = rows[0]
	if v := model.Verdict(m.GetVerdict()); v == model.VerdictFailed || v == model.VerdictInconclusive {
		row = rows[len(rows)-1]
	}
	return row, strings.HasPrefix(rows[0], "1h/5m: ")
}

// addMetrics adds the table of each metric, or a row with its value, limit and trend. It then adds the details of those that did not
// pass, unless the summary of the page begins with them.
func addMetrics(p *output.Page, metrics []*hoistv1.RolloutMetric, summary string) {
	var rows [][]output.Cell
	var details []string
	for _, m := range metrics {
		r := readMetric(m)
		if m.GetTable() == nil {
			rows = append(rows, []output.Cell{
				r.symbol, output.Plain.Of(r.name), output.Bold.Of(r.value), output.Faint.Of(r.limit), output.Plain.Of(r.trend),
			})
		}
		if r.detail != "" && !strings.HasPrefix(summary, r.detail) {
			details = append(details, r.name+": "+r.detail)
		}
	}
	addTables(p, metrics)
	p.Rows(rows)
	for _, detail := range details {
		p.Item(output.Plain.Of("     "), output.Faint.Of(detail))
	}
	p.Gap()
}
