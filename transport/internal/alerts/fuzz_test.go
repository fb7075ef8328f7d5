package alerts

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// FuzzRead checks that every payload yields alerts that are safe to store, that the size of the reads does not matter, and that the
// streaming parser finds the same alerts as encoding/json.
func FuzzRead(f *testing.F) {
	const noon = "2026-03-01T12:00:00.5Z"
	for _, payload := range []string{
		string(alertmanagerPayload(errorsAlertJSON("firing", "a", noon), errorsAlertJSON("resolved", "b", noon),
			errorsAlertJSON("firing", "", "2026-03-01T13:00:00+02:00"))),
		`{"alerts":[{"labels":{"alertname":"DatasourceError","rulename":"r"}},{"status":"firing"},7],"truncatedAlerts":2,"status":"resolved"}`,
		`{"status":"firing","status":"resolved","alerts":[{"labels":{"alertname":"` + "\xff" + `"}}]} x`,
		`{"title":"a\n\"b\" \\ \u202e\ud83d\ude00 <hst_trg_abc_DEF123>"}`,
		`{"data":{"triggered_rule":"Rule","description_title":"Issue"},"event":{"data":{"title":"Outage"}}}`,
		`title=Errors`,
	} {
		f.Add([]byte(payload))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		unlimited := func(int64) error { return nil }
		got, err := Read(bytes.NewReader(payload), unlimited)
		require.NoError(t, err)
		bytewise, err := Read(iotest.OneByteReader(bytes.NewReader(payload)), unlimited)
		require.NoError(t, err)
		require.Equal(t, got, bytewise)

		require.LessOrEqual(t, len(got.Firing), model.MaxAlerts+1)
		require.True(t, slices.IsSortedFunc(got.Firing, func(a, b model.Alert) int { return b.Compare(a.AlertID) }), "the newest is first")
		for _, alert := range got.Firing {
			require.Empty(t, alert.Check(""))
			require.False(t, credential.MatchString(alert.Name), alert.Name)
			encoded, err := jsontext.AppendQuote(nil, alert.Name)
			require.NoError(t, err)
			require.LessOrEqual(t, len(encoded), model.MaxAlertName+len(`""`))
		}

		switch {
		case !json.Valid(payload):
			require.Equal(t, Notification{Firing: []model.Alert{{}}}, got, "an unknown format fires")
		case jsontext.Value(payload).IsValid() && len(got.Firing) < model.MaxAlerts/2: // no duplicate names, and no alert was evicted
			found := map[model.Alert]bool{}
			for _, alert := range got.Firing {
				found[alert] = true
			}
			require.Equal(t, referenceFiringAlerts(payload), found)
		}
	})
}

// referenceFiringAlerts returns the set of firing alerts in valid JSON, which it decodes with encoding/json.
func referenceFiringAlerts(payload []byte) map[model.Alert]bool {
	var entries []json.RawMessage
	hasList := json.Unmarshal(valueAt(payload, "alerts"), &entries) == nil && entries != nil
	groupStatus := stringAt(payload, "status")
	hasStatus, set := isStatus(groupStatus), map[model.Alert]bool{}
	for _, e := range entries {
		status, labels, name := stringAt(e, "status"), valueAt(e, "labels"), stringAt(e, "labels", "alertname")
		hasStatus = hasStatus || isStatus(status)
		fromGrafana := valueAt(labels, "rulename") != nil || valueAt(labels, "datasource_uid") != nil
		if cmp.Or(status, groupStatus) != statusResolved && !(fromGrafana && (name == "DatasourceNoData" || name == "DatasourceError")) {
			set[model.Alert{AlertID: identify(stringAt(e, "startsAt"), stringAt(e, "fingerprint"), labels), Name: displayName(name)}] = true
		}
	}
	if hasList && hasStatus {
		return set
	}
	title := cmp.Or(stringAt(payload, "title"), stringAt(payload, "data", "triggered_rule"), stringAt(payload, "data", "description_title"),
		stringAt(payload, "event", "data", "title"))
	return map[model.Alert]bool{{Name: displayName(title)}: true}
}

// valueAt returns the value at a path of field names, or nil.
func valueAt(value json.RawMessage, path ...string) json.RawMessage {
	for _, name := range path {
		var fields map[string]json.RawMessage
		if json.Unmarshal(value, &fields) != nil {
			return nil
		}
		value = fields[name]
	}
	return value
}

// stringAt returns the first maxString bytes of the string at a path of field names, or "".
func stringAt(value json.RawMessage, path ...string) (s string) {
	if json.Unmarshal(valueAt(value, path...), &s) != nil {
		return ""
	}
	return s[:min(len(s), maxString)]
}
