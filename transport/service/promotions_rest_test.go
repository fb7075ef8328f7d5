package service_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// promotionClient calls the promotion and approval routes of a test server.
type promotionClient struct {
	t    *testing.T
	node *apitest.Node
	url  string
}

func newPromotionClient(t *testing.T) *promotionClient {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	return &promotionClient{t: t, node: n, url: web.URL + "/api/v1/config"}
}

// sendAs sends a request as the given operator of the default tenant.
func (c *promotionClient) sendAs(who, method, path, body string, headers ...string) apitest.Response {
	c.t.Helper()
	return apitest.Do(c.t, method, c.url+path, body,
		append([]string{"X-Tenant-ID", "default", "X-User-ID", who, "X-User-Email", who + "@example.com"}, headers...)...)
}

// sendAndRequireStatus sends a request, checks the status and returns the decoded body.
func (c *promotionClient) sendAndRequireStatus(status int, who, method, path, body string, headers ...string) map[string]any {
	c.t.Helper()
	got := c.sendAs(who, method, path, body, headers...)
	require.Equal(c.t, status, got.Status, "%s %s: %s", method, path, got.Body)
	var out map[string]any
	require.NoError(c.t, json.Unmarshal([]byte(got.Body), &out), got.Body)
	if status >= 400 {
		require.Equal(c.t, "application/problem+json", got.Header.Get("Content-Type"))
		require.NotEmpty(c.t, out["detail"])
	}
	return out
}

func (c *promotionClient) putFlag(scope model.Scope, definition string) {
	c.t.Helper()
	f, err := evaluator.DecodeFlag([]byte(definition))
	require.NoError(c.t, err)
	c.node.Write(c.t, fsm.PutFlag{Scope: scope, Flag: f})
}

// createPromotion creates a promotion as ann and returns its path.
func (c *promotionClient) createPromotion(body string) string {
	c.t.Helper()
	return "/promotions/" + c.sendAndRequireStatus(201, "ann", "POST", "/promotions", body)["promotionId"].(string)
}

// An empty list would suggest that nothing matches.
func TestREST_RejectsUnknownStatusFilter(t *testing.T) {
	d := newPromotionClient(t)
	for path, known := range map[string]string{"/promotions": "COMPLETED", "/schedules": "waiting"} {
		require.Contains(t, d.sendAs("ann", "GET", path+"?status=finished", "").Body, `invalid value \"finished\": expected one of `, path)
		require.Equal(t, 200, d.sendAs("ann", "GET", path+"?status="+strings.ToLower(known), "").Status, path)
	}
}

func TestPromotionsREST_ValidatesRequest(t *testing.T) {
	d := newPromotionClient(t)
	d.node.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	d.putFlag(apitest.DevScope, `{"key":"query.timeout","kind":"config","type":"string","value":"180s"}`)
	d.putFlag(apitest.DevScope, apitest.CheckoutFlagJSON)
	got := d.sendAs("ann", "POST", "/promotions/", apitest.PromotionBody("dev", "staging", "SELECTIVE",
		`,"configIds":["query.timeout"],"flagIds":["checkout"],"keyPatterns":["query.*"],"notes":"verified"`))
	require.Equal(t, 201, got.Status, got.Body)
	id := apitest.JSONField(t, got.Body, "promotionId").(string)
	require.Equal(t, "/api/v1/config/promotions/"+id, got.Header.Get("Location"))
	require.Equal(t, "DRAFT", apitest.JSONField(t, got.Body, "status"))
	require.Empty(t, apitest.JSONField(t, got.Body, "warnings"))
	require.Equal(t, map[string]any{"userId": "ann", "email": "ann@example.com"}, apitest.JSONField(t, got.Body, "createdBy"))
	require.Nil(t, apitest.JSONField(t, got.Body, "scheduledAt"))
	require.Len(t, apitest.JSONField(t, got.Body, "items"), 2)

	for name, c := range map[string]struct {
		body, field, code string
		status            int
	}{
		"unknown type":      {apitest.PromotionBody("dev", "staging", "SOME", ""), "/promotionType", "INVALID", 422},
		"no type":           {`{"sourceEnvironment":"dev","targetEnvironment":"staging"}`, "/promotionType", "INVALID", 422},
		"unknown source":    {apitest.PromotionBody("moon", "staging", "FULL", ""), "/sourceEnvironment", "INVALID", 422},
		"unknown target":    {apitest.PromotionBody("dev", "moon", "FULL", ""), "/targetEnvironment", "INVALID", 422},
		"no target":         {apitest.PromotionBody("dev", "", "FULL", ""), "/targetEnvironment", "INVALID", 422},
		"same":              {apitest.PromotionBody("dev", "dev", "FULL", ""), "/targetEnvironment", "INVALID", 422},
		"past the pipeline": {apitest.PromotionBody("dev", "production", "FULL", ""), "/sourceEnvironment", "PROM_PIPELINE", 422},
		"nothing selected":  {apitest.PromotionBody("dev", "staging", "SELECTIVE", ""), "/flagIds", "INVALID", 422},
		"no pattern":        {apitest.PromotionBody("dev", "staging", "PATTERN", ""), "/keyPatterns", "INVALID", 422},
		"hopeless pattern": {apitest.PromotionBody("dev", "staging", "PATTERN", `,"keyPatterns":["[a-z]+"]`),
			"/keyPatterns/0", "INVALID", 422},
		"config as a flag": {apitest.PromotionBody("dev", "staging", "SELECTIVE", `,"flagIds":["query.timeout"]`),
			"/flagIds/0", "INVALID", 422},
		"flag as a config": {apitest.PromotionBody("dev", "staging", "SELECTIVE", `,"configIds":["checkout"]`),
			"/configIds/0", "INVALID", 422},
		"unknown member":      {apitest.PromotionBody("dev", "staging", "FULL", `,"forcefully":true`), "", "MALFORMED", 400},
		"no JSON":             {`{"sourceEnvironment"`, "", "MALFORMED", 400},
		"a number for a list": {apitest.PromotionBody("dev", "staging", "PATTERN", `,"keyPatterns":7`), "", "MALFORMED", 400},
	} {
		t.Run(name, func(t *testing.T) {
			before := d.node.Store.State().DomainHash()
			problem := d.sendAndRequireStatus(c.status, "ann", "POST", "/promotions", c.body)
			require.Equal(t, c.code, problem["code"], problem)
			if c.field != "" {
				require.Equal(t, c.field, problem["errors"].([]any)[0].(map[string]any)["field"], problem)
			}
			require.Equal(t, before, d.node.Store.State().DomainHash())
			require.Len(t, d.sendAndRequireStatus(200, "ann", "GET", "/promotions", "")["items"], 1, "nothing was stored")
		})
	}
	require.Equal(t, 200, apitest.Do(t, "GET", d.url+"/promotions", "").Status)
	other := apitest.Do(t, "GET", d.url+"/promotions/"+id, "", "X-Tenant-ID", "acme")
	require.Equal(t, http.StatusNotFound, other.Status)
	d.sendAndRequireStatus(404, "ann", "GET", "/promotions/018f0000-0000-7000-8000-000000000000", "")
	d.sendAndRequireStatus(400, "ann", "GET", "/promotions?limit=0", "")
	d.sendAndRequireStatus(400, "ann", "GET", "/promotions/diff?source=dev", "")
	d.sendAndRequireStatus(404, "ann", "GET", "/promotions/diff?source=dev&target=moon", "")
}

// Takes a promotion through its lifecycle and tries the invalid actions in each state.
func TestPromotionsREST_DraftToRollback(t *testing.T) {
	d := newPromotionClient(t)
	d.putFlag(apitest.DevScope, apitest.CheckoutFlagJSON)
	at := d.createPromotion(apitest.PromotionBody("dev", "staging", "FULL", ""))
	problem := d.sendAndRequireStatus(409, "bob", "POST", at+"/approve", `{}`)
	require.Equal(t, "RES_STATE", problem["code"])
	require.Contains(t, problem["hint"], "hoist promotion get ")
	require.Equal(t, "DRAFT", problem["currentState"])
	require.Equal(t, []any{"validate", "cancel"}, problem["allowed"])
	require.Equal(t, "RES_STATE", d.sendAndRequireStatus(409, "ann", "POST", at+"/execute", "")["code"], "before it is approved")

	valid := d.sendAndRequireStatus(200, "ann", "POST", at+"/validate", "")
	require.Equal(t, "VALIDATED", valid["status"])
	require.Equal(t, true, valid["validation"].(map[string]any)["valid"])
	require.Equal(t, valid["validation"], d.sendAndRequireStatus(200, "ann", "POST", at+"/validate", `{}`)["validation"],
		"twice the same answer")
	require.Equal(t, []any{map[string]any{"kind": "flag", "key": "checkout", "change": "added"}}, valid["items"])

	require.Equal(t, "PERM_SELF_APPROVAL", d.sendAndRequireStatus(403, "ann", "POST", at+"/approve", `{"comment":"mine"}`)["code"])
	require.Equal(t, "RES_STATE", d.sendAndRequireStatus(409, "ann", "POST", at+"/execute", "")["code"])
	d.sendAndRequireStatus(422, "bob", "POST", at+"/reject", `{}`)
	d.sendAndRequireStatus(400, "bob", "POST", at+"/approve", `{"force":true}`)
	approved := d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", `{"comment":"good"}`)
	require.Equal(t, "APPROVED", approved["status"])
	require.Len(t, d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", "")["approvals"], 1, "the same person counts once")

	d.putFlag(apitest.DevScope, `{"key":"late","kind":"config","type":"number","value":1}`)
	require.Equal(t, true, d.sendAndRequireStatus(200, "ann", "GET", at, "")["stale"])
	stale := d.sendAndRequireStatus(409, "ann", "POST", at+"/execute", "")
	require.Equal(t, "PROM_STALE", stale["code"])
	require.Equal(t, "/problems/promotion-stale", stale["type"])
	require.Contains(t, stale["detail"], "validate again")
	require.Empty(t, d.sendAndRequireStatus(200, "ann", "POST", at+"/validate", "")["approvals"], "approvals were for another diff")
	d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", "")

	done := d.sendAs("ann", "POST", at+"/execute", "", "Idempotency-Key", "once")
	require.Equal(t, 200, done.Status, done.Body)
	require.Equal(t, "COMPLETED", apitest.JSONField(t, done.Body, "status"))
	require.NotNil(t, apitest.JSONField(t, done.Body, "executedAt"))
	again := d.sendAs("ann", "POST", at+"/execute", "", "Idempotency-Key", "once")
	require.Equal(t, 200, again.Status)
	require.Equal(t, "true", again.Header.Get("Idempotent-Replay"))
	require.Equal(t, apitest.JSONField(t, done.Body, "revision"), apitest.JSONField(t, again.Body, "revision"))
	d.sendAndRequireStatus(409, "ann", "POST", at+"/execute", "", "Idempotency-Key", "twice")
	d.sendAndRequireStatus(409, "ann", "DELETE", at, "")
	d.sendAndRequireStatus(409, "bob", "POST", at+"/approve", "")
	diff := d.sendAndRequireStatus(200, "ann", "GET", "/promotions/diff?source=dev&target=staging", "")
	require.Equal(t, []any{}, diff["added"])
	require.EqualValues(t, 2, diff["unchanged"])

	require.Empty(t, d.sendAndRequireStatus(200, "ann", "GET", at+"/drift", "")["items"])
	d.node.Write(t, fsm.SetEnabled{Scope: model.Scope{Tenant: "default", Environment: "staging"}, Key: "checkout"})
	require.Len(t, d.sendAndRequireStatus(200, "ann", "GET", at+"/drift", "")["items"], 1)
	drift := d.sendAndRequireStatus(409, "ann", "POST", at+"/rollback", "")
	require.Equal(t, "PROM_DRIFT", drift["code"])
	require.Equal(t, "/flag/checkout", drift["errors"].([]any)[0].(map[string]any)["field"])
	back := d.sendAndRequireStatus(200, "ann", "POST", at+"/rollback", `{"force":true,"comment":"a mistake"}`)
	require.Equal(t, "ROLLED_BACK", back["status"])
	require.Equal(t, "ROLLED_BACK", d.sendAndRequireStatus(200, "ann", "POST", at+"/rollback", "")["status"])
	require.Empty(t, d.sendAndRequireStatus(200, "ann", "GET", "/feature-flags?environment=staging", "")["items"])

	var events []string
	for _, e := range d.sendAndRequireStatus(200, "ann", "GET", at+"/history", "")["items"].([]any) {
		events = append(events, e.(map[string]any)["event"].(string))
	}
	require.Equal(t, []string{
		"promotion.requested", "promotion.validated", "promotion.approved", "promotion.validated", "promotion.approved",
		"promotion.completed", "promotion.rolled_back",
	}, events)
}

func TestPromotionsREST_ScheduleAndCancel(t *testing.T) {
	d := newPromotionClient(t)
	d.putFlag(apitest.DevScope, apitest.CheckoutFlagJSON)
	at := d.createPromotion(apitest.PromotionBody("dev", "staging", "PATTERN", `,"keyPatterns":["check*"]`))
	d.sendAndRequireStatus(409, "ann", "POST", at+"/schedule", `{"scheduledAt":"2100-01-01T00:00:00Z"}`)
	d.sendAndRequireStatus(200, "ann", "POST", at+"/validate", "")
	d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", "")
	require.Equal(t, "/scheduledAt",
		d.sendAndRequireStatus(422, "ann", "POST", at+"/schedule",
			`{"scheduledAt":"2001-01-01T00:00:00Z"}`)["errors"].([]any)[0].(map[string]any)["field"])
	d.sendAndRequireStatus(422, "ann", "POST", at+"/schedule", `{"scheduledAt":"tomorrow"}`)
	d.sendAndRequireStatus(422, "ann", "POST", at+"/schedule", `{}`)
	d.sendAndRequireStatus(422, "ann", "POST", at+"/schedule", `{"scheduledAt":"2100-01-01T00:00:00","timezone":"Mars/Base"}`)
	got := d.sendAndRequireStatus(200, "ann", "POST", at+"/schedule", `{"scheduledAt":"2100-01-01T01:00:00","timezone":"Europe/Berlin"}`)
	require.Equal(t, "SCHEDULED", got["status"])
	require.Equal(t, "2100-01-01T00:00:00Z", got["scheduledAt"])
	got = d.sendAndRequireStatus(200, "ann", "POST", at+"/schedule", `{"scheduledAt":"2100-01-02T00:00:00Z"}`)
	require.Equal(t, "2100-01-02T00:00:00Z", got["scheduledAt"])
	d.sendAndRequireStatus(409, "ann", "POST", at+"/validate", "")
	require.Equal(t, "CANCELLED", d.sendAndRequireStatus(200, "ann", "DELETE", at, "")["status"])
	require.Equal(t, "CANCELLED", d.sendAndRequireStatus(200, "ann", "DELETE", at, "")["status"])
	d.sendAndRequireStatus(409, "ann", "POST", at+"/execute", "")

	d.node.Write(t, fsm.Freeze{Scope: model.Scope{Tenant: "default", Environment: "staging"}, Reason: "holidays"})
	at = d.createPromotion(apitest.PromotionBody("dev", "staging", "FULL", ""))
	d.sendAndRequireStatus(200, "ann", "POST", at+"/validate", "")
	d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", "")
	require.Contains(t, d.sendAndRequireStatus(423, "ann", "POST", at+"/execute", "")["detail"], "holidays")
	require.Len(
		t,
		d.sendAndRequireStatus(200, "ann", "GET", "/promotions?status=APPROVED&target=staging&createdBy=ann&flag=checkout&limit=5",
			"")["items"],
		1,
	)
	page := d.sendAndRequireStatus(200, "ann", "GET", "/promotions?limit=1", "")
	require.Len(t, page["items"], 1)
	require.Len(t, d.sendAndRequireStatus(200, "ann", "GET", "/promotions?limit=1&cursor="+page["nextCursor"].(string), "")["items"], 1)
}

// The response must match the released format field by field.
func TestPromotionsREST_DiffFormat(t *testing.T) {
	d := newPromotionClient(t)
	production := model.Scope{Tenant: "default", Environment: "production"}
	off := false
	d.node.Write(t, fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: &off}})
	d.putFlag(model.Scope{Tenant: "default", Environment: "staging"},
		`{"key":"query.timeout","kind":"config","type":"string","value":"180s"}`)
	d.putFlag(model.Scope{Tenant: "default", Environment: "staging"},
		`{"key":"ai.new-model","kind":"config","type":"string","value":"gpt-4-turbo"}`)
	d.putFlag(model.Scope{Tenant: "default", Environment: "staging"}, apitest.CheckoutFlagJSON)
	d.putFlag(production, `{"key":"query.timeout","kind":"config","type":"string","value":"120s"}`)
	d.putFlag(production, `{"key":"old","kind":"config","type":"number","value":7}`)
	d.putFlag(production, strings.Replace(apitest.CheckoutFlagJSON, `"enabled":true,`, "", 1))
	got := d.sendAs("ann", "GET", "/promotions/diff?source=staging&target=production", "")
	require.JSONEq(t, `{"sourceEnvironment":"staging","targetEnvironment":"production",
		"added":[{"key":"ai.new-model","value":"gpt-4-turbo","kind":"config"}],
		"modified":[
			{"key":"checkout","kind":"flag","changes":["/enabled"],
				"sourceValue":{"type":"boolean","owner":"payments","tags":["shop"],"enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}},
				"targetValue":{"type":"boolean","owner":"payments","tags":["shop"],"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}},
			{"key":"query.timeout","sourceValue":"180s","targetValue":"120s","kind":"config","changes":["/value"]}],
		"removed":[{"key":"old","value":7,"kind":"config"}],"unchanged":0,"sourceRevision":5,"targetRevision":8}`, got.Body)
	filtered := d.sendAndRequireStatus(200, "ann", "GET",
		"/promotions/diff?source=staging&target=production&kind=config&keyPattern=query.*", "")
	require.Empty(t, filtered["added"])
	require.Len(t, filtered["modified"], 1)
	require.Empty(t, d.sendAndRequireStatus(200, "ann", "GET", "/promotions/diff?source=staging&target=staging", "")["modified"])
}

func TestApprovalsREST_Lifecycle(t *testing.T) {
	d := newPromotionClient(t)
	production := model.Scope{Tenant: "default", Environment: "production"}
	off, on := false, true
	d.node.Write(t, fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: &off}})
	d.putFlag(production, `{"key":"query.timeout","kind":"config","type":"string","value":"120s"}`)
	d.putFlag(production, apitest.CheckoutFlagJSON)
	d.node.Write(t, fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: &on}})

	protected := d.sendAndRequireStatus(409, "ann", "POST", "/feature-flags/checkout/toggle?environment=production", "")
	require.Equal(t, "ENV_PROTECTED", protected["code"])
	require.Contains(t, protected["detail"], "Hoist-Change")
	opened := d.sendAndRequireStatus(201, "ann", "POST", "/approvals/config/query.timeout?environment=production",
		`{"proposedValue":"60s","justification":"slow"}`)
	require.Equal(t, "CONFIG_UPDATE", opened["changeType"])
	require.Equal(t, "120s", opened["currentValue"])
	require.Equal(t, "60s", opened["proposedValue"])
	require.Equal(t, "PENDING", opened["status"])
	at := "/approvals/" + opened["id"].(string)
	d.sendAndRequireStatus(403, "ann", "POST", at+"/approve", "")
	d.sendAndRequireStatus(409, "ann", "POST", at+"/apply", "")
	d.sendAndRequireStatus(409, "bob", "POST", at+"/approve", `{"diffHash":"00"}`)
	d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", "")
	require.Equal(t, "APPLIED", d.sendAndRequireStatus(200, "ann", "POST", at+"/apply", "")["status"])
	require.Equal(t, "60s", d.sendAndRequireStatus(200, "ann", "GET", "/configs/query.timeout?environment=production", "")["value"])

	toggled := d.sendAndRequireStatus(201, "ann", "POST", "/approvals/flags/checkout/toggle?environment=production",
		`{"justification":"later"}`)
	require.Equal(t, "FLAG_TOGGLE", toggled["changeType"])
	require.Equal(t, true, toggled["currentValue"])
	require.Equal(t, false, toggled["proposedValue"])
	held := d.sendAs("ann", "POST", "/feature-flags/checkout/toggle?environment=production", "", "Hoist-Change", "switch it off")
	require.Equal(t, http.StatusAccepted, held.Status, held.Body)
	require.Equal(t, "/api/v1/config/approvals/"+apitest.JSONField(t, held.Body, "changeId").(string), held.Header.Get("Location"))
	d.sendAndRequireStatus(200, "bob", "POST", "/approvals/"+toggled["id"].(string)+"/approve", "")
	d.sendAndRequireStatus(200, "ann", "POST", "/approvals/"+toggled["id"].(string)+"/apply", "")
	second := "/approvals/" + apitest.JSONField(t, held.Body, "changeId").(string)
	d.sendAndRequireStatus(200, "bob", "POST", second+"/approve", "")
	moved := d.sendAndRequireStatus(409, "ann", "POST", second+"/apply", "")
	require.Contains(t, fmt.Sprint(moved["errors"]), "was", "both values are shown")
	require.Equal(t, "CANCELLED", d.sendAndRequireStatus(200, "ann", "POST", second+"/cancel", "")["status"])
	require.Len(t, d.sendAndRequireStatus(200, "ann", "GET", "/approvals?status=APPLIED", "")["items"], 2)
	require.Equal(t, http.StatusOK,
		d.sendAs("ann", "POST", "/feature-flags/checkout/kill?environment=production", `{"reason":"errors"}`).Status)
}

// Approvers must see the schedule that they approve, and the requester must get the change request's location.
func TestApprovalsREST_ShowsProposedSchedule(t *testing.T) {
	d := newPromotionClient(t)
	production := model.Scope{Tenant: "default", Environment: "production"}
	off, on := false, true
	d.node.Write(t, fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: &off}})
	d.putFlag(production, apitest.CheckoutFlagJSON)
	d.node.Write(t, fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: &on}})
	held := d.sendAs("ann", "POST", "/schedules/one-time",
		`{"flagId":"checkout","environment":"production","action":"DISABLE","startTime":"2190-12-24T18:00:00Z"}`,
		"Hoist-Change", "off at Christmas")
	require.Equal(t, http.StatusAccepted, held.Status, held.Body)
	id := apitest.JSONField(t, held.Body, "changeId").(string)
	require.Equal(t, "/api/v1/config/approvals/"+id, held.Header.Get("Location"))
	shown := d.sendAndRequireStatus(200, "bob", "GET", "/approvals/"+id, "")
	require.Equal(t, "SCHEDULE_PUT", shown["changeType"])
	require.Nil(t, shown["currentValue"])
	require.Equal(t, "DISABLE", shown["proposedValue"].(map[string]any)["action"])
}

// Pagination continues after the cursor's item even if that item has been dropped from the state.
func TestApprovalsREST_PaginationSurvivesDroppedCursor(t *testing.T) {
	d := newPromotionClient(t)
	d.putFlag(apitest.DevScope, apitest.CheckoutFlagJSON)
	ended := func() {
		receipt := d.node.Write(t, fsm.OpenChange{
			Scope: apitest.DevScope, Title: "t", Commands: []fsm.Command{fsm.SetEnabled{Scope: apitest.DevScope, Key: "checkout"}},
		})
		env, _ := d.node.Store.State().Environment(apitest.DevScope.Tenant, apitest.DevScope.Environment)
		opened, _ := env.Opened(receipt.Revision)
		d.node.Write(t, fsm.TransitionChange{Scope: apitest.DevScope, ID: opened.ID, Action: fsm.ChangeActionCancel})
	}
	ended()
	ended()
	page := d.sendAndRequireStatus(200, "ann", "GET", "/approvals?limit=1", "")
	require.NotEmpty(t, page["nextCursor"])
	last := d.sendAndRequireStatus(200, "ann", "GET", "/approvals?limit=1&cursor="+page["nextCursor"].(string), "")
	require.Len(t, last["items"], 1)
	require.NotEqual(t, page["items"], last["items"])
	for range 1001 {
		ended()
	}
	require.Empty(t, d.sendAndRequireStatus(200, "ann", "GET", "/approvals?cursor="+page["nextCursor"].(string), "")["items"])
}

func TestPromotionsREST_DecodeErrorsNameField(t *testing.T) {
	d := newPromotionClient(t)
	for _, c := range []struct{ path, body, field string }{
		{"/promotions", `{"sourceEnvironment":"dev","nope":1}`, "/nope"},
		{"/promotions", `{"flagIds":["a",5]}`, "/flagIds/1"},
		{"/promotions", `{"notes":"a","notes":"b"}`, "/notes"},
		{"/promotions/x/validate", `{"force":true}`, "/force"},
		{"/feature-flags", `[]`, ""},
	} {
		got := d.sendAndRequireStatus(400, "ann", "POST", c.path, c.body)
		require.Len(t, got["errors"], 1, c.body)
		require.Equal(t, c.field, got["errors"].([]any)[0].(map[string]any)["field"], c.body)
		require.NotContains(t, got["detail"], "Go ", "errors do not name Go types")
	}
}

func TestPromotionsREST_AuditsCommentOfAction(t *testing.T) {
	d := newPromotionClient(t)
	d.putFlag(apitest.DevScope, apitest.CheckoutFlagJSON)
	at := d.createPromotion(apitest.PromotionBody("dev", "staging", "FULL", ""))
	d.sendAndRequireStatus(200, "ann", "POST", at+"/validate", "")
	d.sendAndRequireStatus(200, "bob", "POST", at+"/approve", "")
	for _, action := range []string{"execute", "rollback"} {
		d.sendAndRequireStatus(200, "ann", "POST", at+"/"+action, `{"comment":"reason to `+action+`"}`)
		require.Contains(t, d.sendAs("ann", "GET", "/audit/flags/checkout?environment=staging", "").Body, "reason to "+action)
	}
}

func TestChanges_RejectActionThatDoesNotApply(t *testing.T) {
	d := newPromotionClient(t)
	d.putFlag(apitest.DevScope, apitest.CheckoutFlagJSON)
	id := d.sendAndRequireStatus(201, "ann", "POST", "/approvals/flags/checkout/toggle?environment=dev",
		`{"justification":"later"}`)["id"].(string)
	for _, action := range []string{"merge", "due", "rollback"} {
		require.Contains(t, d.sendAndRequireStatus(404, "ann", "POST", "/approvals/"+id+"/"+action, "")["detail"], "unknown action")
	}
	changes := hoistv1connect.NewChangeServiceClient(http.DefaultClient, strings.TrimSuffix(d.url, "/api/v1/config"))
	_, err := changes.Move(t.Context(), &hoistv1.MoveChangeRequest{Id: id, Move: "cancel", Reviewers: []string{"bob"}})
	require.ErrorContains(t, err, "only the action request-review takes reviewers")
}
