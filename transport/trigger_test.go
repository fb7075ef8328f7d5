package transport_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// nodeWithCheckoutKillTrigger returns a node with the flag checkout in dev, and the secret of a trigger that kills it.
func nodeWithCheckoutKillTrigger(t *testing.T) (*apitest.Node, string) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	return n, n.CreateToken(t, "alarm", model.Grant{
		Kind: model.TokenTrigger, Environments: []string{"dev"}, Action: model.TriggerKill, Flags: []string{"checkout"},
	})
}

func alertmanagerBodyWithNAlerts(status string, count int) string {
	var list []string
	for i := range count {
		list = append(list, fmt.Sprintf(
			`{"status":%q,"fingerprint":"%d","startsAt":"2020-03-01T12:00:00Z","labels":{"alertname":"Errors"},"annotations":{"a":%q}}`,
			status, i, strings.Repeat("a", 500)))
	}
	return `{"status":"` + status + `","alerts":[` + strings.Join(list, ",") + `]}`
}

func TestTrigger_FiresOnceOverRESTAndConnect(t *testing.T) {
	configurations := map[string]func(*transport.Config){
		"with authentication": apitest.WithAuth, "without": func(*transport.Config) {},
	}
	for name, configure := range configurations {
		t.Run(name, func(t *testing.T) {
			n, secret := nodeWithCheckoutKillTrigger(t)
			web, _ := apitest.StartServer(t, n, configure)
			url := web.URL + "/api/v1/trigger"
			expect := func(a apitest.Response, result string, killed bool) {
				t.Helper()
				require.Equal(t, result, apitest.JSONField(t, a.Body, "result"), a.Body)
				require.Equal(t, killed, n.Write(t, fsm.Unkill{Scope: apitest.DevScope, Key: "checkout"}).Changed)
			}
			one, storm := alertmanagerBodyWithNAlerts("firing", 1), alertmanagerBodyWithNAlerts("firing", 2000)
			apitest.RequireHTTPError(t, apitest.Post(t, url, one), http.StatusUnauthorized, "AUTH_REQUIRED")
			require.Equal(t, http.StatusMethodNotAllowed, apitest.Do(t, http.MethodGet, url+"?token="+secret, "").Status)
			require.Equal(t, http.StatusBadRequest, apitest.Post(t, url+"?token="+secret, one, "Hoist-Change", "later").Status)
			require.Equal(t, http.StatusBadRequest, apitest.Post(t, url+"?dryrun=true&token="+secret, one).Status)
			require.Equal(t, http.StatusForbidden,
				apitest.Post(t, url, one, apitest.BearerHeader(n.CreateToken(t, "admin", model.Grant{Role: model.RoleAdmin}))...).Status)
			expect(apitest.Post(t, url+"?dryRun=true&token="+secret, one), "fired", false)
			expect(apitest.Post(t, url+"?token="+secret, alertmanagerBodyWithNAlerts("resolved", 1)), "resolved", false)
			expect(apitest.Post(t, url, one, apitest.BearerHeader(secret)...), "fired", true)
			expect(apitest.Post(t, web.URL+"/hoist.v1.TokenService/Fire", fmt.Sprintf(`{"payload":%q}`, one),
				apitest.BearerHeader(secret)...), "duplicate", false)
			expect(apitest.Post(t, web.URL+"/hoist.v1.TokenService/Fire", `{}`, apitest.BearerHeader(secret)...), "fired", true)
			expect(apitest.Post(t, url+"?token="+secret, storm), "fired", true)
			expect(apitest.Post(t, url+"?token="+secret, storm), "duplicate", false)
			expect(apitest.Post(t, url+"?token="+secret, "text", "Idempotency-Key", "k"), "fired", true)
			expect(apitest.Post(t, url+"?token="+secret, "text", "Idempotency-Key", "k"), "fired", false)
			n.RevokeToken(t, "alarm")
			require.Equal(t, http.StatusUnauthorized, apitest.Post(t, url+"?token="+secret, "").Status)
		})
	}
}

func TestTrigger_IncompleteNotificationFiresOrFails(t *testing.T) {
	for name, c := range map[string]struct {
		suffix, remedy string
		status         int
	}{
		"truncated": {`],"truncatedAlerts":1}`, "max_alerts", http.StatusBadRequest},
		"too large": {strings.Repeat(`,{"status":"resolved","annotations":"`+strings.Repeat("a", 1<<16)+`"}`, 256) + `]}`,
			"16 MiB", http.StatusRequestEntityTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			n, secret := nodeWithCheckoutKillTrigger(t)
			log := &syncBuffer{}
			web, _ := apitest.StartServer(t, n, func(c *transport.Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
			notify := func(status string) apitest.Response {
				return apitest.Post(t, web.URL+"/api/v1/trigger?token="+secret,
					strings.TrimSuffix(alertmanagerBodyWithNAlerts(status, 1), "]}")+c.suffix)
			}
			fired := notify("firing")
			require.Contains(t, fired.Header.Get("Hoist-Warning"), c.remedy, fired.Body)
			requireCheckoutServesOff(t, web.URL)
			n.Write(t, fsm.Unkill{Scope: apitest.DevScope, Key: "checkout"})
			for _, status := range []string{"firing", "resolved"} {
				a := notify(status)
				require.Equal(t, c.status, a.Status, a.Body)
				require.Contains(t, a.Body, c.remedy)
			}
			require.False(t, n.Write(t, fsm.Unkill{Scope: apitest.DevScope, Key: "checkout"}).Changed,
				"a repeat or a recovery does not undo the unkill")
			log.mu.Lock()
			defer log.mu.Unlock()
			require.Equal(t, 3, strings.Count(log.text.String(), "incomplete notification"))
		})
	}
}

func TestTrigger_IgnoresGrafanaNoDataAndNormalizesNames(t *testing.T) {
	n, secret := nodeWithCheckoutKillTrigger(t)
	web, _ := apitest.StartServer(t, n)
	url := web.URL + "/api/v1/trigger?token=" + secret
	a := apitest.Post(t, url,
		`{"status":"firing","alerts":[{"status":"firing","labels":{"alertname":"DatasourceNoData","rulename":"Errors"}}]}`)
	require.Equal(t, "ignored", apitest.JSONField(t, a.Body, "result"))
	require.False(t, n.Write(t, fsm.Unkill{Scope: apitest.DevScope, Key: "checkout"}).Changed)
	require.Contains(t, apitest.Post(t, url, `{"title":"two\nlines \ud83d"}`).Header.Get("Hoist-Warning"), "text changed")
	requireCheckoutServesOff(t, web.URL)
	require.Contains(t, fmt.Sprint(n.Store.State().Audit(0, 100)), `alert "two lines ?"`)
}

// syncBuffer collects log output from several goroutines.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func TestTrigger_SecretIsNeverRecorded(t *testing.T) {
	n, secret := nodeWithCheckoutKillTrigger(t)
	log := &syncBuffer{}
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(c *transport.Config) {
		c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	url, seen := web.URL+"/api/v1/trigger?token="+secret, ""
	responses := []apitest.Response{
		apitest.Post(t, url, `{"title":"`+url+`"}`), apitest.Post(t, url+"x", ""), apitest.Post(t, url+"&typo=1", ""),
		apitest.Do(t, http.MethodGet, url, ""), apitest.Do(t, http.MethodGet, web.URL+"/metrics", ""),
	}
	for _, a := range responses {
		seen += fmt.Sprint(a)
	}
	n.RevokeToken(t, "alarm")
	seen += fmt.Sprint(apitest.Post(t, url, ""), n.Store.State().Audit(0, 100))
	log.mu.Lock()
	defer log.mu.Unlock()
	require.Contains(t, log.text.String(), "POST /api/v1/trigger")
	require.Contains(t, seen, "flag.kill")
	require.NotContains(t, seen+log.text.String(), strings.Split(secret, "_")[3][:20])
}

func TestUnkill_WarnsUntilAlertHasResolved(t *testing.T) {
	for status, warns := range map[string]bool{"firing": true, "resolved": false} {
		n, secret := nodeWithCheckoutKillTrigger(t)
		web, _ := apitest.StartServer(t, n, func(*transport.Config) {})
		for _, status := range []string{"firing", status} {
			sent := apitest.Post(t, web.URL+"/api/v1/trigger?token="+secret, alertmanagerBodyWithNAlerts(status, 2))
			require.Equal(t, http.StatusOK, sent.Status, sent.Body)
		}
		unkill := apitest.Post(t, web.URL+"/hoist.v1.FlagService/Unkill", `{"environment":"dev","key":"checkout"}`)
		require.Equal(t, http.StatusOK, unkill.Status, unkill.Body)
		require.Equal(t, warns, strings.Contains(unkill.Body, "will not kill flag checkout again"), unkill.Body)
	}
}

func TestTrigger_LogsItsRetryWithTheIDOfItsError(t *testing.T) {
	n, secret := nodeWithCheckoutKillTrigger(t)
	n.ProposeErr = &model.Error{Kind: model.KindNoQuorum, Detail: "no leader"}
	var log bytes.Buffer
	var failed apitest.Response
	t.Run("until the server stops", func(t *testing.T) { // stopping waits for the retry and its log line
		web, _ := apitest.StartServer(t, n, func(cfg *transport.Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		failed = apitest.Post(t, web.URL+"/api/v1/trigger", "{}", apitest.BearerHeader(secret)...)
	})
	apitest.RequireHTTPError(t, failed, http.StatusServiceUnavailable, "NO_QUORUM")
	require.Regexp(t, fmt.Sprintf(`gave up on a kill.* idempotency_key=%s `, apitest.JSONField(t, failed.Body, "requestId")), log.String())
}
