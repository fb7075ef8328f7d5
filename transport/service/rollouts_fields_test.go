package service_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// The web UI builds its sentences from these fields, also for the rollouts of a list.
func TestListRollouts_HasStructuredStepsMetricsAndEnd(t *testing.T) {
	n := apitest.NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	n.PutFlagJSON(t, `{"key":"limit","kind":"config","type":"number","value":10}`)
	web, _ := apitest.StartServer(t, n, func(c *transport.Config) { c.Plans = apitest.JSONPlans{} })
	call := func(method, path, body string, status int) string {
		t.Helper()
		a := apitest.Do(t, method, web.URL+path, body, "Content-Type", "application/json")
		require.Equal(t, status, a.Status, a.Body)
		return a.Body
	}
	listed := func() *hoistv1.Rollout {
		t.Helper()
		list := &hoistv1.ListRolloutsResponse{}
		require.NoError(t, protojson.Unmarshal([]byte(call(http.MethodPost, "/hoist.v1.RolloutService/List", `{}`, http.StatusOK)), list))
		require.Len(t, list.GetRollouts(), 1)
		return list.GetRollouts()[0]
	}
	const template = `{"default":true,"plan":{
		"steps":[{"setWeight":10},{"hold":"90s"},{"hold":{}},{"approval":{}},{"gates":[{"name":"rules","policy":{}}]}],
		"analysis":{"background":{"metrics":[
			{"name":"slow","interval":"1m","unit":"ms","scope":"global","failureLimit":2,"failureCondition":"result > 9","web":{"url":"http://127.0.0.1"}}]}}}}`
	tooLong := strings.Replace(template, `"ms"`, `"`+strings.Repeat("m", 17)+`"`, 1)
	require.Contains(t, call(http.MethodPut, "/api/v1/templates/standard", tooLong, http.StatusUnprocessableEntity), "/metrics/0/unit")
	call(http.MethodPut, "/api/v1/templates/standard", template, http.StatusOK)
	call(http.MethodPost, "/api/v1/rollouts/from-template", `{"flag":"limit","value":20}`, http.StatusCreated)

	const steps = `[
		{"text":"setWeight 10%","weight":10,"kind":"setWeight"}, {"text":"hold 1m30s","weight":10,"kind":"hold","hold_seconds":90},
		{"text":"hold until promoted","weight":10,"kind":"hold"}, {"text":"approval by 1","weight":10,"kind":"approval","approvals":1},
		{"text":"gates rules","weight":10,"kind":"gates","names":["rules"]}]`
	requireJSON := func(want string, have any) {
		t.Helper()
		data, err := json.Marshal(have)
		require.NoError(t, err)
		require.JSONEq(t, want, string(data))
	}
	stored := &hoistv1.GetTemplateResponse{}
	require.NoError(t, protojson.Unmarshal([]byte(call(http.MethodPost, "/hoist.v1.TemplateService/Get", `{}`, http.StatusOK)), stored))
	requireJSON(steps, stored.GetTemplate().GetExpandedSteps())
	live := listed()
	requireJSON(steps, live.GetSteps())
	requireJSON(
		`[{"name":"slow","phase":"Pending","failure_condition":"result > 9","failure_limit":2,"unit":"ms","provider":"web","global":true}]`,
		live.GetMetrics())
	require.Nil(t, live.GetEndEvent())

	call(http.MethodPost, "/api/v1/rollouts/"+live.GetId()+"/abort", `{"reason":"too slow"}`, http.StatusOK)
	end := listed().GetEndEvent()
	require.Equal(t, string(model.RolloutActionAbort), end.GetMove())
	require.Equal(t, "too slow", end.GetWhy())
	require.Empty(t, end.GetEvidence())
}
