package service_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestSchedulesREST_Lifecycle(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	require.Equal(t, http.StatusCreated, apitest.Post(t, web.URL+"/api/v1/config/feature-flags", apitest.CheckoutFlagJSON).Status)
	schedules := web.URL + "/api/v1/config/schedules"
	made := apitest.Post(t, schedules+"/one-time",
		`{"flagId":"checkout","environment":"dev","name":"launch","action":"SET_VALUE","targetValue":false,
		"startTime":"2190-12-24T18:00","timezone":"Europe/Berlin","metadata":{"ticket":"7"}}`, "Idempotency-Key", "k", "X-User-ID", "ada")
	require.Equal(t, http.StatusCreated, made.Status, made.Body)
	id := apitest.JSONField(t, made.Body, "id").(string)
	require.Equal(t, "/api/v1/config/schedules/"+id, made.Header.Get("Location"))
	require.Equal(t, "2190-12-24T17:00:00Z", apitest.JSONField(t, made.Body, "startTime"))
	require.Equal(t, "2190-12-24T17:00:00Z", apitest.JSONField(t, made.Body, "nextRun"))
	require.Equal(t, "off", apitest.JSONField(t, made.Body, "targetValue"), "a variant may be named by its value")
	require.Equal(t, "waiting", apitest.JSONField(t, made.Body, "status"))
	require.Equal(t, "ada", apitest.JSONField(t, made.Body, "createdBy", "id"))

	again := apitest.Post(t, schedules+"/one-time",
		`{"flagId":"checkout","environment":"dev","name":"launch","action":"SET_VALUE","targetValue":false,
		"startTime":"2190-12-24T18:00","timezone":"Europe/Berlin","metadata":{"ticket":"7"}}`, "Idempotency-Key", "k", "X-User-ID", "ada")
	require.Equal(t, id, apitest.JSONField(t, again.Body, "id"), again.Body)
	require.Equal(t, "true", again.Header.Get("Idempotent-Replay"))

	require.Equal(t, "paused", apitest.JSONField(t, apitest.Post(t, schedules+"/"+id+"/pause", "").Body, "status"))
	require.Equal(t, "waiting", apitest.JSONField(t, apitest.Post(t, schedules+"/"+id+"/resume", "").Body, "status"))
	require.Len(t, apitest.JSONField(t, apitest.Do(t, "GET", schedules+"?flag=checkout&status=waiting", "").Body, "items"), 1)
	require.Empty(t, apitest.JSONField(t, apitest.Do(t, "GET", schedules+"?flag=other", "").Body, "items"))

	require.Equal(t, http.StatusOK, apitest.Do(t, "DELETE", schedules+"/"+id, "", "Idempotency-Key", "d").Status)
	require.Equal(t, http.StatusOK, apitest.Do(t, "DELETE", schedules+"/"+id, "", "Idempotency-Key", "d").Status, "a retry")
	require.Equal(t, http.StatusNotFound, apitest.Do(t, "DELETE", schedules+"/"+id, "").Status)
	require.Equal(t, http.StatusNotFound, apitest.Do(t, "GET", schedules+"/"+id, "").Status)
}

func TestSchedulesREST_NamesInvalidField(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	require.Equal(t, http.StatusCreated, apitest.Post(t, web.URL+"/api/v1/config/feature-flags", apitest.CheckoutFlagJSON).Status)
	revision := n.Store.State().DomainHash()
	for body, want := range map[string]string{
		`one-time {"flagId":"checkout","action":"ENABLE","startTime":"2001-01-01T00:00:00Z"}`:                                    "422 /startTime",
		`one-time {"flagId":"checkout","action":"ENABLE","startTime":"soon"}`:                                                    "422 /startTime",
		`one-time {"flagId":"checkout","action":"ENABLE"}`:                                                                       "422 /startTime",
		`one-time {"flagId":"checkout","action":"EXPLODE","startTime":"2190-01-01T00:00:00Z"}`:                                   "422 /action",
		`one-time {"flagId":"checkout","action":"SET_VALUE","targetValue":"none","startTime":"2190-01-01T00:00:00Z"}`:            "422 /targetValue",
		`one-time {"flagId":"checkout","action":"SET_PERCENTAGE","targetPercentage":12.3456,"startTime":"2190-01-01T00:00:00Z"}`: "422 /targetPercentage",
		`one-time {"flagId":"checkout","action":"ENABLE","targetPercentage":1,"startTime":"2190-01-01T00:00:00Z"}`:               "422 /targetPercentage",
		`one-time {"flagId":"none","action":"ENABLE","startTime":"2190-01-01T00:00:00Z"}`:                                        "404",
		`one-time {"flagId":"checkout","action":"ENABLE","startTime":"2190-01-01T00:00:00Z","environment":"moon"}`:               "404",
		`one-time {"flagId":"checkout","action":"ENABLE","startTime":"2190-01-01T00:00:00Z","cron":"0 1 * * *"}`:                 "422 /cron",
		`one-time {"nope":1}`: "400",
		`recurring {"flagId":"checkout","action":"ENABLE","cron":"nonsense"}`:                                                            "422 /cron",
		`recurring {"flagId":"checkout","action":"ENABLE","cron":"0 1 * * *","timezone":"Europe/Nowhere"}`:                               "422 /timezone",
		`window {"flagId":"checkout","action":"ENABLE","startTime":"2190-01-02T00:00:00Z","endTime":"2190-01-01T00:00:00Z"}`:             "422 /endTime",
		`window {"flagId":"checkout","action":"ENABLE","startTime":"2190-01-02T00:00:00Z","endTime":"2190-01-03T00:00:00Z","land":true}`: "422 /land",
	} {
		kind, text, _ := strings.Cut(body, " ")
		got := apitest.Post(t, web.URL+"/api/v1/config/schedules/"+kind, text)
		status, at, _ := strings.Cut(want, " ")
		require.Equal(t, status, got.StatusText(), "%s: %s", body, got.Body)
		if at != "" {
			require.Equal(t, at, apitest.JSONField(t, got.Body, "errors").([]any)[0].(map[string]any)["field"], "%s: %s", body, got.Body)
		}
		require.Equal(t, revision, n.Store.State().DomainHash(), "bad input stores nothing")
	}
}

func TestScheduleService_Lifecycle(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	client := hoistv1connect.NewScheduleServiceClient(http.DefaultClient, web.URL)
	made, err := client.Create(t.Context(), &hoistv1.CreateScheduleRequest{
		Schedule: &hoistv1.Schedule{Flag: "checkout", Action: "SET_PERCENTAGE",
			TargetPercentage: 2.5, Cron: "0 9 * * 1-5", Timezone: "Europe/Berlin"},
	})
	require.NoError(t, err)
	require.Equal(t, "waiting", made.GetSchedule().GetStatus())
	require.InDelta(t, 2.5, made.GetSchedule().GetTargetPercentage(), 1e-9)
	id := made.GetSchedule().GetId()
	got, err := client.Get(t.Context(), &hoistv1.GetScheduleRequest{Id: id})
	require.NoError(t, err)
	require.Equal(t, "0 9 * * 1-5", got.GetCron())
	paused, err := client.Pause(t.Context(), &hoistv1.ScheduleRequest{Id: id})
	require.NoError(t, err)
	require.Equal(t, "paused", paused.GetSchedule().GetStatus())
	_, err = client.Delete(t.Context(), &hoistv1.ScheduleRequest{Id: id})
	require.NoError(t, err)
	list, err := client.List(t.Context(), &hoistv1.ListSchedulesRequest{})
	require.NoError(t, err)
	require.Empty(t, list.GetSchedules())
}

func TestScheduleService_WritesSeveralSchedulesAtomically(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	client := hoistv1connect.NewScheduleServiceClient(http.DefaultClient, web.URL)
	listIDs := func(status string) (ids []string) {
		list, err := client.List(t.Context(), &hoistv1.ListSchedulesRequest{Status: status})
		require.NoError(t, err)
		for _, s := range list.GetSchedules() {
			ids = append(ids, s.GetId())
		}
		return ids
	}
	start := &hoistv1.Schedule{Flag: "checkout", Action: "ENABLE", Cron: "0 9 * * *"}
	end := &hoistv1.Schedule{Flag: "checkout", Action: "DISABLE", Cron: "0 17 * * *"}
	create := func(second *hoistv1.Schedule, replaces ...string) error {
		r := &hoistv1.CreateScheduleRequest{Schedules: []*hoistv1.Schedule{start, second}, Replaces: replaces}
		_, err := client.Create(t.Context(), r)
		return err
	}
	require.NoError(t, create(end))
	first := listIDs("")
	require.Len(t, first, 2)

	for message, invalid := range map[string]*hoistv1.Schedule{
		"does not fit":     {Flag: "checkout", Action: "SET_PERCENTAGE", Rule: "missing", Cron: "0 17 * * *"},
		"same flag":        {Flag: "other"},
		"same environment": {Flag: "checkout", Environment: "other"},
	} {
		require.ErrorContains(t, create(invalid, first...), message)
	}
	require.ErrorContains(t, create(end, "missing"), "no such schedule")
	_, err := client.Create(t.Context(), &hoistv1.CreateScheduleRequest{Schedule: start, Schedules: []*hoistv1.Schedule{end}})
	require.ErrorContains(t, err, "either")
	for _, invalid := range []*hoistv1.ScheduleRequest{{Ids: []string{first[0], "unknown"}}, {Id: first[0], Ids: first}} {
		_, err = client.Delete(t.Context(), invalid)
		require.Error(t, err)
	}
	require.Equal(t, first, listIDs(""))

	require.NoError(t, create(end, first...))
	second := listIDs("")
	require.Len(t, second, 2)
	require.NotContains(t, second, first[0])
	_, err = client.Pause(t.Context(), &hoistv1.ScheduleRequest{Ids: second})
	require.NoError(t, err)
	require.Equal(t, second, listIDs("paused"))
}

func TestSchedulesREST_ReportsFailedProposal(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	n.ProposeErr = context.DeadlineExceeded
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars)
	got := apitest.Post(t, web.URL+"/api/v1/config/schedules/one-time",
		`{"flagId":"checkout","action":"DISABLE","startTime":"2190-01-01T00:00:00Z"}`)
	apitest.RequireHTTPError(t, got, http.StatusServiceUnavailable, "UNKNOWN_OUTCOME")
}
