package export

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

// timeLayout has a fixed width, so that warehouses infer one type for the column.
const timeLayout = "2006-01-02T15:04:05.000Z"

type commonColumns struct {
	Time        string `json:"time"`
	ReceivedAt  string `json:"received_at"`
	Tenant      string `json:"tenant"`
	Environment string `json:"environment"`
}

type exposureRow struct {
	commonColumns
	Experiment string            `json:"experiment"`
	Flag       string            `json:"flag"`
	Variant    string            `json:"variant"`
	Units      map[string]string `json:"units"`
	Attributes map[string]string `json:"attributes,omitempty"`
}

type outcomeRow struct {
	commonColumns
	Event string            `json:"event"`
	ID    string            `json:"id"`
	Value float64           `json:"value"`
	Units map[string]string `json:"units"`
}

type periodRow struct {
	commonColumns
	Experiment   string                   `json:"experiment"`
	State        string                   `json:"state"`
	Metric       string                   `json:"metric"`
	StartedAt    string                   `json:"started_at"`
	Period       int                      `json:"period"`
	Weights      map[string]model.Percent `json:"weights"`
	ExposedFrom  string                   `json:"exposed_from"`
	ExposedUntil string                   `json:"exposed_until,omitempty"`
}

func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(timeLayout)
}

func newCommonColumns(scope model.Scope, received, at time.Time) commonColumns {
	return commonColumns{formatTime(at), formatTime(received), scope.Tenant, scope.Environment}
}

func newExposureRow(scope model.Scope, received time.Time, e *collector.Exposure) exposureRow {
	return exposureRow{
		newCommonColumns(scope, received, e.At), strings.TrimPrefix(e.Label, model.OwnerExperiment),
		e.Flag, e.Variant, e.Units, e.Attributes,
	}
}

func newOutcomeRow(scope model.Scope, received time.Time, o *collector.Outcome) outcomeRow {
	return outcomeRow{newCommonColumns(scope, received, o.At), o.Event, o.ID, o.Value, o.Units}
}

func newPeriodRow(scope model.Scope, now time.Time, p *collector.Period) periodRow {
	return periodRow{
		newCommonColumns(scope, now, now), strings.TrimPrefix(p.Label, model.OwnerExperiment), p.State, p.Metric, formatTime(p.StartedAt),
		p.Number, p.Weights, formatTime(p.From), formatTime(p.Until),
	}
}

// encodeRows returns one line of JSON per row.
func encodeRows(count int, row func(int) any) ([]byte, error) {
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	encoder.SetEscapeHTML(false)
	for i := range count {
		if err := encoder.Encode(row(i)); err != nil {
			return nil, err
		}
	}
	return lines.Bytes(), nil
}
