package alerts

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func alertmanagerPayload(alerts ...string) []byte {
	return []byte(`{"version":"4","status":"firing","alerts":[` + strings.Join(alerts, ",") + `]}`)
}

func reserveOneMiB(bytes int64) error {
	if bytes > 1<<20 {
		return errors.New("out of memory")
	}
	return nil
}

func mustReadWithinOneMiB(t *testing.T, payload []byte) Notification {
	t.Helper()
	n, err := Read(bytes.NewReader(payload), reserveOneMiB)
	require.NoError(t, err)
	return n
}

func readFiringAlerts(t *testing.T, payload []byte) []model.Alert {
	return mustReadWithinOneMiB(t, payload).Firing
}

func errorsAlertJSON(status, fingerprint, startsAt string) string {
	return fmt.Sprintf(`{"status":%q,"fingerprint":%q,"startsAt":%q,"labels":{"alertname":"Errors","code":500}}`,
		status, fingerprint, startsAt)
}

func TestRead_IdentifiesAlertmanagerAlerts(t *testing.T) {
	const noon = "2026-03-01T12:00:00.5Z"
	one := readFiringAlerts(t, alertmanagerPayload(errorsAlertJSON("firing", "a", noon), errorsAlertJSON("resolved", "b", noon)))
	require.Len(t, one, 1)
	require.Equal(t, "Errors", one[0].Name)
	require.Equal(
		t,
		one,
		readFiringAlerts(t,
			alertmanagerPayload(errorsAlertJSON("firing", "a", "2026-03-01T13:00:00.500+01:00"), errorsAlertJSON("firing", "a", noon))),
	)
	require.NotEqual(t, one, readFiringAlerts(t, alertmanagerPayload(errorsAlertJSON("firing", "b", noon))))
	require.NotEqual(t, one, readFiringAlerts(t, alertmanagerPayload(errorsAlertJSON("firing", "a", "2026-03-01T12:00:01Z"))))
	require.Empty(t, readFiringAlerts(t, alertmanagerPayload(errorsAlertJSON("resolved", "a", noon))))
	require.Empty(t, readFiringAlerts(t, []byte(`{"status":"resolved","alerts":[{}]}`)))
	require.NotZero(t, readFiringAlerts(t, alertmanagerPayload(errorsAlertJSON("firing", "", noon)))[0].AlertID,
		"the labels replace a missing fingerprint")
	for _, start := range []string{"", "yesterday", "0001-01-01T00:00:00Z"} {
		require.Equal(t, []model.Alert{{Name: "Errors"}}, readFiringAlerts(t, alertmanagerPayload(errorsAlertJSON("firing", "a", start))),
			start)
	}
}

func TestRead_KeepsNewestOfLargeGroup(t *testing.T) {
	var list []string
	for i := range 2 * model.MaxAlerts {
		list = append(list, errorsAlertJSON("firing", fmt.Sprint(i), fmt.Sprintf("2026-03-01T12:00:00.%03dZ", i)))
	}
	got := readFiringAlerts(t, alertmanagerPayload(list...))
	require.Len(t, got, model.MaxAlerts+1)
	require.EqualValues(t, model.MaxAlerts-1, got[model.MaxAlerts].StartsAt%1000)
}

func TestRead_OtherBodiesAlwaysFire(t *testing.T) {
	for body, name := range map[string]string{
		``: "", `null`: "", `[1]`: "", `a=b`: "", "\xff": "", `{"alerts":[]}`: "",
		`{"alerts":7,"status":"resolved"}`: "", `{"title":7}`: "",
		`{"title":"[Triggered] Errors"}`:                                          "[Triggered] Errors",
		`{"action":"triggered","data":{"triggered_rule":"New issue"}}`:            "New issue",
		`{"event":{"event_type":"incident.triggered","data":{"title":"Outage"}}}`: "Outage",
	} {
		require.Equal(t, []model.Alert{{Name: name}}, readFiringAlerts(t, []byte(body)), body)
	}
}

// The payloads have the fields of the examples in Sentry's and PagerDuty's documentation.
func TestRead_RecoveriesOfSentryAndPagerDutyDoNotFire(t *testing.T) {
	sentry := func(action string) string {
		return `{"action":"` + action + `","actor":{"id":"sentry","name":"Sentry","type":"application"},
			"data":{"description_title":"Errors","metric_alert":{"id":"4","status":2}},"installation":{"uuid":"a8e5d37a"}}`
	}
	pagerDuty := func(event, status string) string {
		return `{"event":{"id":"5ac64822","event_type":"` + event + `","resource_type":"incident","agent":null,
			"data":{"id":"PGR0VU2","type":"incident","status":"` + status + `","title":"Errors"}}}`
	}
	for body, fires := range map[string]bool{
		sentry("critical"):                                 true,
		sentry("warning"):                                  true,
		sentry("resolved"):                                 false,
		pagerDuty("incident.triggered", "triggered"):       true,
		pagerDuty("incident.reopened", "triggered"):        true,
		pagerDuty("incident.resolved", "resolved"):         false,
		pagerDuty("incident.priority_updated", "resolved"): false,
		pagerDuty("pagey.ping", ""):                        false,
		`{"action":"resolved"}`:                            true, // an unknown sender
		`{"event":{"data":{"status":"resolved"}}}`:         true,
	} {
		require.Equal(t, fires, len(readFiringAlerts(t, []byte(body))) > 0, body)
	}
}

func TestDisplayName_IsSafeToStore(t *testing.T) {
	require.Equal(t, "a b ?[31m? ?token=[redacted]&x", displayName("a\r\n\tb \x1b[31m\u202e ?token=hst_trg_abc_DEF123&x"))
	for _, unit := range []string{"a", `"`, `\`, "é", "😀", "\x00", "\xff", "\u0085x"} {
		name := displayName(strings.Repeat(unit, 1000))
		require.Empty(t, model.Alert{Name: name}.Check(""), unit)
		encoded, err := json.Marshal(name)
		require.NoError(t, err)
		require.LessOrEqual(t, len(encoded), model.MaxAlertName+2, unit)
	}
}

// The JSON examples of the manual are Datadog's payload and headers, and PagerDuty's subscription.
func TestRecipes_Parse(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/triggers.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```json\n(.*?)```").FindAllSubmatch(page, -1)
	require.Len(t, blocks, 3)
	require.Equal(t, []model.Alert{{Name: "$ALERT_TITLE"}}, readFiringAlerts(t, blocks[0][1]))
	var headers map[string]string
	require.NoError(t, json.Unmarshal(blocks[1][1], &headers))
	require.Contains(t, headers["Authorization"], "Bearer hst_trg_")
	var subscription map[string]struct{ Events []string }
	require.NoError(t, json.Unmarshal(blocks[2][1], &subscription))
	require.Equal(t, []string{"incident.triggered"}, subscription["webhook_subscription"].Events)
}

func TestRead_FieldOrderDoesNotMatter(t *testing.T) {
	require.Empty(t, readFiringAlerts(t, []byte(`{"alerts":[{}],"status":"resolved"}`)))
	require.Len(t, readFiringAlerts(t, []byte(`{"alerts":[{},{"status":"resolved"}],"status":"firing"}`)), 1)
	sum := sha256.Sum256([]byte(`{"a":"\u003c","b":1}`)) // the ID that triggers have stored
	require.Equal(t, hex.EncodeToString(sum[:8]),
		readFiringAlerts(t, alertmanagerPayload(`{"labels":{"b":1, "a":"<"},"startsAt":"2026-03-01T12:00:00Z"}`))[0].Fingerprint)
}

func TestRead_IgnoresGrafanaDatasourceAlerts(t *testing.T) {
	for _, name := range []string{"DatasourceNoData", "DatasourceError"} {
		generated := `{"status":"firing","labels":{"alertname":"` + name + `","rulename":"Errors","datasource_uid":"p"}}`
		require.Equal(t, Notification{Ignored: true}, mustReadWithinOneMiB(t, alertmanagerPayload(generated)))
		require.Equal(t, []model.Alert{{Name: "Errors"}},
			readFiringAlerts(t, alertmanagerPayload(generated, errorsAlertJSON("firing", "", ""))))
		require.Len(t, readFiringAlerts(t, alertmanagerPayload(`{"labels":{"alertname":"`+name+`"}}`)),
			1, "a user's rule with that name fires")
	}
}

func TestRead_FailsIfTheBodyBreaks(t *testing.T) {
	_, err := Read(io.MultiReader(strings.NewReader(`{"status":"resolved","ale`), iotest.ErrReader(io.ErrUnexpectedEOF)), reserveOneMiB)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}

func TestRead_KeepsAlertsBeforeAValueThatExceedsMemory(t *testing.T) {
	n := mustReadWithinOneMiB(t, alertmanagerPayload(errorsAlertJSON("firing", "", ""), `{"annotations":"`+strings.Repeat("a", 1<<20)+`"}`))
	require.Equal(t, Notification{Firing: []model.Alert{{Name: "Errors"}}, TooLarge: true}, n)
}

func TestRead_MemoryDoesNotGrowWithItems(t *testing.T) {
	const items = 200_000
	for name, payload := range map[string][]byte{
		"alerts": alertmanagerPayload(strings.Repeat("{},", items) + "{}"),
		"fields": []byte(`{"x":{` + strings.Repeat(`"a":[],`, items) + `"a":0}}`),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		require.Equal(t, Notification{Firing: []model.Alert{{}}}, mustReadWithinOneMiB(t, payload), name)
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(items), name)
	}
}
