package transport_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// pastedText has line breaks, terminal commands and a bidirectional control, and exceeds every limit.
var pastedText = "5xx above 5 %\r\n\tservice: \x1b[31mcheckout\u202e " + strings.Repeat("é", 3000)

const pastedTextStored = "5xx above 5 % service: ?[31mcheckout? éé"

func requireCheckoutServesOff(t *testing.T, url string) {
	t.Helper()
	a := apitest.Post(t, url+"/ofrep/v1/evaluate/flags/checkout", `{"context":{"targetingKey":"ann"}}`)
	require.Regexp(t, `"reason":"DISABLED"|"value":false.*"hoist.label":"kill"`, a.Body)
}

func TestFreeText_NeverFailsAKill(t *testing.T) {
	quoted, err := json.Marshal(pastedText)
	require.NoError(t, err)
	damaged := strings.Replace(string(quoted), `\u001b`, `\ud83d`, 1) // half of an emoji
	protobuf := func(r *hoistv1.KillRequest) func(*testing.T, string) string {
		return func(t *testing.T, url string) string {
			done, err := apitest.NewConnectClient(t, url).Flags.Kill(t.Context(), r)
			require.NoError(t, err)
			return fmt.Sprint(done.GetReceipt().GetWarnings())
		}
	}
	post := func(path, body string) func(*testing.T, string) string {
		return func(t *testing.T, url string) string {
			a := apitest.Post(t, url+path, body)
			require.Equal(t, http.StatusOK, a.Status, a.Body)
			if strings.HasPrefix(path, "/api/") {
				return fmt.Sprint(a.Header["Hoist-Warning"])
			}
			return fmt.Sprint(apitest.JSONField(t, a.Body, "receipt", "warnings"))
		}
	}
	for name, kill := range map[string]func(*testing.T, string) string{
		"reason": protobuf(&hoistv1.KillRequest{Environment: "dev", Key: "checkout", Reason: pastedText}),
		"comment": protobuf(&hoistv1.KillRequest{
			Environment: "dev", Key: "checkout", Write: &hoistv1.WriteOptions{Comment: pastedText},
		}),
		"keys": protobuf(&hoistv1.KillRequest{Environment: "dev", Keys: []string{"checkout"}, Reason: pastedText}),
		"all":  protobuf(&hoistv1.KillRequest{Environment: "dev", All: true, Reason: pastedText}),
		"JSON": post("/hoist.v1.FlagService/Kill", `{"environment":"dev","key":"checkout","reason":`+damaged+`}`),
		"disable": post("/hoist.v1.FlagService/SetEnabled",
			`{"environment":"dev","key":"checkout","write":{"comment":`+damaged+`}}`),
		"REST": post("/api/v1/config/feature-flags/checkout/kill", `{"reason":`+damaged+`}`),
		"REST, invalid UTF-8": post("/api/v1/config/feature-flags/checkout/kill",
			`{"reason":`+strings.Replace(damaged, `\ud83d`, "\xff", 1)+`}`),
	} {
		for _, noFastPath := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", noFastPath), func(t *testing.T) {
				n := apitest.NewNodeAtNewestVersion(t)
				n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
				web, _ := apitest.StartServer(t, n, func(c *transport.Config) { c.NoFastPath = noFastPath })
				require.Contains(t, kill(t, web.URL), "text changed: ")
				requireCheckoutServesOff(t, web.URL)
				require.Contains(t, fmt.Sprint(n.Store.State().Audit(0, 100)), pastedTextStored)
			})
		}
	}
}

func TestFreeText_IsNormalizedInOtherWrites(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	n.CreateToken(t, "old", apitest.ServerGrant())
	web, _ := apitest.StartServer(t, n)
	text, err := json.Marshal(pastedText)
	require.NoError(t, err)
	call := func(procedure, body, warning string) string {
		t.Helper()
		a := apitest.Post(t, web.URL+"/hoist.v1."+procedure, strings.ReplaceAll(body, "TEXT", string(text)), "X-User-ID", "ann")
		require.Equal(t, http.StatusOK, a.Status, a.Body)
		require.Contains(t, a.Body, "text changed: the "+warning)
		return a.Body
	}
	opened := call("FlagService/SetEnabled", `{"environment":"dev","key":"checkout","write":{"changeTitle":TEXT}}`,
		"title was truncated to 256 bytes")
	id := apitest.JSONField(t, opened, "receipt", "changeId")
	canceled := call("ChangeService/Move", fmt.Sprintf(`{"id":%q,"move":"cancel","comment":TEXT}`, id),
		"review comment was truncated to 4096 bytes")
	require.Contains(t, canceled, `5 %\n\tservice`, "a review comment keeps its lines")
	n.Write(t, fsm.CreateEnvironment{Tenant: "default", Environment: "staging"})
	promotion := apitest.Post(t, web.URL+"/api/v1/config/promotions",
		apitest.PromotionBody("dev", "staging", "FULL", `,"notes":`+string(text)),
		"X-User-ID", "ann", "X-Tenant-ID", "default")
	require.Equal(t, http.StatusCreated, promotion.Status, promotion.Body)
	require.Contains(t, fmt.Sprint(promotion.Header["Hoist-Warning"]), "text changed: the notes")
	call("RolloutService/KillAll", `{"environment":"dev","reason":TEXT}`, "reason was truncated to 1024 bytes")
	call("RolloutService/Freeze", `{"environment":"dev","reason":TEXT}`, "reason")
	call("TokenService/Revoke", `{"id":"`+apitest.TokenID("old")+`","reason":TEXT}`, "reason")
	plain := apitest.Post(t, web.URL+"/api/v1/config/feature-flags/checkout/kill", `{"reason":"payment errors"}`)
	require.NotContains(t, fmt.Sprint(plain.Header["Hoist-Warning"]), "text changed")
}

func TestFreeText_BulkKillShortensItsReason(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	flags := []json.RawMessage{json.RawMessage(apitest.BoolFlagServing("checkout", "on"))}
	for i := range 2047 {
		flags = append(flags, json.RawMessage(apitest.BoolFlagServing(fmt.Sprint("flag-", i), "on")))
	}
	n.WriteDefinitions(t, flags, nil)
	web, _ := apitest.StartServer(t, n)
	done, err := apitest.NewConnectClient(t, web.URL).Flags.Kill(t.Context(),
		&hoistv1.KillRequest{Environment: "dev", All: true, Reason: pastedText})
	require.NoError(t, err)
	require.Contains(t, done.GetReceipt().GetWarnings(), "text changed: the reason was truncated to 512 bytes")
	requireCheckoutServesOff(t, web.URL)
}
