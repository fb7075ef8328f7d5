package restapi

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// An unreadable time or value must not cost a batch its other events. It is replaced by a placeholder that the collector rejects, also
// behind an edge, so the event appears in the response, in the metrics and in the results of its experiment.
const (
	unreadableTime  = `"0001-01-01T00:00:01Z"`
	unreadableValue = `1e300`
)

// fieldErrors holds the first message about an unreadable field, by the result that its event gets.
type fieldErrors map[string]string

// decodeBatch decodes a batch of events. Besides the documented forms it accepts times in Unix milliseconds, numeric IDs, and decimal
// strings as values.
func decodeBatch(body []byte) (b eventBatch, unreadable fieldErrors, err error) {
	err = rest.DecodeObject(body, &b)
	var problems evaluator.Problems
	var fields map[string]jsontext.Value
	if !errors.As(err, &problems) || problems[0].Code != "decode.type" || json.Unmarshal(body, &fields) != nil || fields == nil {
		return b, nil, err
	}
	if sentAt, ok := repairTime(fields["sentAt"]); ok && sentAt != nil {
		fields["sentAt"] = sentAt
	}
	unreadable = fieldErrors{}
	for _, list := range []string{"exposures", "outcomes"} {
		var events []map[string]jsontext.Value
		if json.Unmarshal(fields[list], &events) != nil {
			continue // absent, or reported by the strict decoding below
		}
		for i, event := range events[:min(len(events), operations.MaxEvents)] {
			unreadable.repair(fmt.Sprintf("%s[%d]", list, i), event)
		}
		if fields[list], err = json.Marshal(events); err != nil {
			return b, nil, err
		}
	}
	if body, err = json.Marshal(fields); err != nil {
		return b, nil, err
	}
	b = eventBatch{}
	err = rest.DecodeObject(body, &b)
	return b, unreadable, err
}

// repair rewrites the fields of one event into the documented forms, or into placeholders.
func (e fieldErrors) repair(path string, event map[string]jsontext.Value) {
	if raw := event["id"]; raw.Kind() == '0' {
		event["id"] = jsontext.Value(`"` + string(raw) + `"`)
	}
	if raw, present := event["at"]; present {
		repaired, ok := repairTime(raw)
		if !ok {
			repaired = jsontext.Value(unreadableTime)
			e.add("bad_time", "invalid %s.at %.60s: expected RFC 3339 with an offset, such as 2026-05-04T12:00:00Z, or Unix milliseconds",
				path, raw)
		}
		event["at"] = repaired
	}
	if raw, present := event["value"]; present {
		repaired, ok := repairValue(raw)
		if !ok {
			repaired = jsontext.Value(unreadableValue)
			e.add("bad_value", "invalid %s.value %.60s: expected a number between -1e9 and 1e9", path, raw)
		}
		event["value"] = repaired
	}
}

func (e fieldErrors) add(result, format, path string, raw jsontext.Value) {
	if e[result] == "" {
		e[result] = fmt.Sprintf(format, path, string(raw))
	}
}

// explain replaces the details of rejected events with the original parse errors, because the collector saw only placeholder values.
func (e fieldErrors) explain(response *hoistv1.RecordEventsResponse) {
	for _, r := range response.GetResults() {
		if detail := e[r.GetResult()]; detail != "" {
			r.Detail = detail
		}
	}
}

// Unix milliseconds from 1973 to 2286. Seconds and microseconds lie outside, so neither is misread.
const minMillis, maxMillis = 1e11, 1e13

func repairTime(raw jsontext.Value) (_ jsontext.Value, ok bool) {
	if raw.Kind() != '0' {
		return raw, json.Unmarshal(raw, new(time.Time)) == nil
	}
	ms, err := strconv.ParseFloat(string(raw), 64)
	if err != nil || ms < minMillis || ms > maxMillis {
		return nil, false
	}
	return jsontext.Value(time.UnixMilli(int64(ms)).UTC().Format(`"` + time.RFC3339Nano + `"`)), true
}

func repairValue(raw jsontext.Value) (_ jsontext.Value, ok bool) {
	var value float64
	if json.Unmarshal(raw, &value) == nil {
		return raw, true
	}
	if json.Unmarshal(raw, &value, json.StringifyNumbers(true)) != nil || math.IsInf(value, 0) || math.IsNaN(value) {
		return nil, false
	}
	return strconv.AppendFloat(nil, value, 'g', -1, 64), true
}
