package operations

import (
	"cmp"
	"fmt"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// missingFields describes, for each required field, the first event of a batch that lacks it. The descriptions follow from the request
// alone, so every caller may see them.
type missingFields struct{ flag, variant, label, event, units string }

func findMissingFields(r *hoistv1.RecordEventsRequest) (m missingFields) {
	note := func(into *string, isMissing bool, list string, index int, problem string) {
		if isMissing && *into == "" {
			*into = fmt.Sprintf("%s[%d] lacks the field %s", list, index, problem)
		}
	}
	const units = `units; send the user's ID, as in {"targetingKey": "user-1"}`
	for i, e := range r.GetExposures() {
		note(&m.flag, e.GetFlag() == "", "exposures", i, "flag; send the key of the evaluated flag")
		note(&m.variant, e.GetVariant() == "", "exposures", i, "variant; send the variant of the evaluation result")
		note(&m.label, e.GetLabel() == "", "exposures", i, "label; send the hoist.label in the metadata of the evaluation result")
		note(&m.units, len(e.GetUnits()) == 0, "exposures", i, units)
	}
	for i, o := range r.GetOutcomes() {
		note(&m.event, o.GetEvent() == "", "outcomes", i, "event; send the name that a metric counts")
		note(&m.units, len(o.GetUnits()) == 0, "outcomes", i, units)
	}
	return m
}

// addTo names each missing field in the result that it causes.
func (m missingFields) addTo(out *hoistv1.RecordEventsResponse) *hoistv1.RecordEventsResponse {
	for _, r := range out.GetResults() {
		switch r.GetResult() {
		case "not_compared": // redactForClient merges the next two results into this one
			r.Detail = cmp.Or(m.label, m.flag, m.variant)
		case "unknown_flag":
			r.Detail = cmp.Or(m.flag, r.GetDetail())
		case "unknown_variant":
			r.Detail = cmp.Or(m.variant, r.GetDetail())
		case "unknown_event":
			r.Detail = cmp.Or(m.event, r.GetDetail())
		case "no_unit":
			r.Detail = cmp.Or(r.GetDetail(), m.units)
		}
	}
	return out
}
