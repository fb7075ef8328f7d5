package service_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// eventRecorder records the events that it receives.
type eventRecorder struct {
	mu        sync.Mutex
	exposures []string // exposures from this server's own evaluations
	batches   []*hoistv1.RecordEventsRequest
	results   []*hoistv1.EventResult
	err       error
}

func (e *eventRecorder) Exposed(_ model.Scope, flag string, r *evaluator.Result, about *evaluator.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	key, _ := about.Key("")
	e.exposures = append(e.exposures, strings.Join([]string{key, flag, r.Variant, r.Label}, " "))
}

func (e *eventRecorder) Record(_ context.Context, _ model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.batches = append(e.batches, r)
	return &hoistv1.RecordEventsResponse{Results: e.results}, e.err
}

func (e *eventRecorder) takeExposures() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	shown := e.exposures
	e.exposures = nil
	return shown
}

func TestExposures_RecordedForSingleEvaluationsOnly(t *testing.T) {
	n, c := apitest.NewNode(t), &eventRecorder{}
	n.StartButtonExperimentOnCheckout(t)
	n.PutFlagJSON(t,
		strings.ReplaceAll(
			`{"key":"plain","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`,
			"\n",
			"",
		))
	page := n.CreateToken(t, "page", apitest.ClientGrant())
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Events = c })
	slow, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Events, cfg.NoFastPath = c, true })
	context := `{"context":{"targetingKey":"ann"}}`
	single := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/checkout", context, apitest.BearerHeader(page)...)
	require.Contains(t, single.Body, `"hoist.label":"experiment/button"`, "the page reports with it what it showed")
	want := []string{"ann checkout on experiment/button"}
	require.Equal(t, want, c.takeExposures())
	for _, url := range []string{web.URL, slow.URL} {
		apitest.Post(t, url+"/hoist.v1.EvaluationService/Evaluate",
			`{"key":"checkout","context":{"targetingKey":"ann"}}`, apitest.BearerHeader(page)...)
		require.Equal(t, want, c.takeExposures())
	}
	require.Equal(t, http.StatusOK, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", context, apitest.BearerHeader(page)...).Status)
	server := n.CreateToken(t, "srv", apitest.ServerGrant())
	require.Equal(t, http.StatusOK,
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/plain", context, apitest.BearerHeader(server)...).Status)
	require.Empty(t, c.takeExposures())
}

// An operator's test evaluation is not an exposure. The read option makes the call bypass the fast path.
func TestExposures_NotRecordedForOperators(t *testing.T) {
	n, c := apitest.NewNode(t), &eventRecorder{}
	n.StartButtonExperimentOnCheckout(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Events = c })
	ann := apitest.BearerHeader(n.CreateToken(t, "ann", model.Grant{Role: model.RoleViewer}))
	for _, read := range []string{"", `,"read":{"consistency":"CONSISTENCY_LINEARIZABLE"}`} {
		a := apitest.Post(t, web.URL+"/hoist.v1.EvaluationService/Evaluate",
			`{"key":"checkout","context":{"targetingKey":"ann"}`+read+`}`, ann...)
		require.Equal(t, http.StatusOK, a.Status, a.Body)
	}
	require.Empty(t, c.takeExposures())
}

func TestEventService_RecordsBatches(t *testing.T) {
	n, c := apitest.NewNode(t), &eventRecorder{
		results: []*hoistv1.EventResult{
			{Result: "counted", Events: 2},
			{Result: "unknown_flag", Events: 1, Detail: `there is no flag "secret"`},
		},
	}
	page, server, person := n.CreateToken(t, "page", apitest.ClientGrant()), n.CreateToken(t, "srv", apitest.ServerGrant()),
		n.CreateToken(t, "ann", model.Grant{Role: model.RoleAdmin})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Events = c })
	events := web.URL + "/api/v1/events"
	batch := `{"sentAt":"2026-01-05T12:00:00Z","exposures":[{"flag":"checkout","variant":"on","label":"experiment/button","units":{"targetingKey":"ann","account":42}}],
		"outcomes":[{"event":"purchase","units":{"targetingKey":"ann"},"value":12.5,"at":"2026-01-05T11:59:59.5+00:00","id":"1"}]}`

	got := apitest.Post(t, events, batch, apitest.BearerHeader(server)...)
	require.Equal(t, http.StatusOK, got.Status, got.Body)
	require.Contains(t, got.Body, "secret")
	require.Len(t, c.batches, 1)
	require.Equal(t, map[string]string{"targetingKey": "ann", "account": "42"}, c.batches[0].GetExposures()[0].GetUnits())
	require.Equal(t, 12.5, c.batches[0].GetOutcomes()[0].GetValue())
	require.Equal(t, int64(500_000_000), int64(c.batches[0].GetOutcomes()[0].GetAt().GetNanos()))

	origin := append([]string{"Origin", "https://app.example.com"}, apitest.BearerHeader(page)...)
	got = apitest.Post(t, events, batch, origin...)
	require.NotContains(t, got.Body, "secret", "a page learns nothing of flags that it may not see")
	require.Empty(t, c.batches[1].GetExposures(), "exposures of a flag that client tokens cannot see are not counted")
	require.Len(t, c.batches[1].GetOutcomes(), 1)
	require.Contains(t, got.Body, `"not_compared"`)
	require.Equal(t, "https://app.example.com", got.Header.Get("Access-Control-Allow-Origin"))
	require.Equal(t, "https://app.example.com",
		apitest.Do(t, http.MethodOptions, events, "", "Origin", "https://app.example.com").Header.Get("Access-Control-Allow-Origin"))
	require.Empty(t, apitest.Post(t, events, batch,
		append([]string{"Origin", "https://evil.example.com"}, apitest.BearerHeader(page)...)...).Header.Get("Access-Control-Allow-Origin"))

	require.Equal(t, http.StatusUnauthorized, apitest.Post(t, events, batch).Status)
	require.Equal(t, http.StatusForbidden, apitest.Post(t, events, batch, apitest.BearerHeader(person)...).Status)
	got = apitest.Post(t, events, `{"outcomes":[{"evnt":"purchase"}]}`, apitest.BearerHeader(server)...)
	require.Equal(t, http.StatusBadRequest, got.Status)
	require.Contains(t, got.Body, "evnt")
	many := `{"outcomes":[` + strings.TrimSuffix(strings.Repeat(`{"event":"purchase"},`, 1001), ",") + `]}`
	require.Equal(t, http.StatusRequestEntityTooLarge, apitest.Post(t, events, many, apitest.BearerHeader(server)...).Status)
	require.Equal(t, http.StatusBadRequest,
		apitest.Post(t, events, `{"outcomes":[{"event":"purchase","value":NaN}]}`, apitest.BearerHeader(server)...).Status)
	got = apitest.Post(t, events, `{"outcomes":[{"event":"purchase","units":{"targetingKey":"Ann \ud83d"}}]}`,
		apitest.BearerHeader(server)...)
	require.Equal(t, http.StatusOK, got.Status, got.Body)
	require.Equal(t, "Ann \ufffd", c.batches[len(c.batches)-1].GetOutcomes()[0].GetUnits()["targetingKey"])
	c.err = &model.Error{Kind: model.KindOverloaded, Detail: "later"}
	got = apitest.Post(t, events, batch, apitest.BearerHeader(server)...)
	require.Equal(t, http.StatusTooManyRequests, got.Status)
	require.Equal(t, "1", got.Header.Get("Retry-After"))
}

func TestSDK_ReportsExposuresAndOutcomes(t *testing.T) {
	n, c := apitest.NewNode(t), &eventRecorder{}
	n.StartButtonExperimentOnCheckout(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Events = c })
	sdk, err := client.Open(t.Context(), client.Config{
		Addr: web.URL, Token: n.CreateToken(t, "srv", apitest.ServerGrant()), Environment: "dev",
	})
	require.NoError(t, err)
	ann := evaluator.NewContext("ann", evaluator.Attribute{Name: "email", Value: evaluator.String("ann@example.com")})
	for range 3 {
		require.True(t, sdk.Bool("checkout", false, ann))
	}
	require.Equal(t, "default", sdk.String("checkout", "default", evaluator.NewContext("bob")), "bob is shown no variant")
	sdk.Track("purchase", ann, 9.5)
	sdk.Track("purchase", evaluator.NewContext("M\xfcller"), 1) // Latin-1, which is invalid in a protobuf string
	sdk.Track("purchase", evaluator.NewContext(strings.Repeat("x", 1<<20)), 1)
	require.NoError(t, sdk.Close()) // flushes the queue
	require.Len(t, c.batches, 1)
	require.Len(t, c.batches[0].GetOutcomes(), 2)
	require.Equal(t, "M\uFFFDller", c.batches[0].GetOutcomes()[1].GetUnits()["targetingKey"])
	require.Len(t, c.batches[0].GetExposures(), 1, "once, however often it was asked")
	shown, bought := c.batches[0].GetExposures()[0], c.batches[0].GetOutcomes()[0]
	require.Equal(t, "checkout on experiment/button", strings.Join([]string{shown.GetFlag(), shown.GetVariant(), shown.GetLabel()}, " "))
	require.Equal(t, map[string]string{"targetingKey": "ann"}, bought.GetUnits(), "nothing else of a person is sent")
	require.Equal(t, 9.5, bought.GetValue())
	require.NotEmpty(t, bought.GetId())
}

// requeueingRecorder is an event sink that makes the application queue another event during every request.
type requeueingRecorder struct {
	eventRecorder
	sdk atomic.Pointer[client.Client]
}

func (rr *requeueingRecorder) Record(
	ctx context.Context, scope model.Scope, r *hoistv1.RecordEventsRequest,
) (*hoistv1.RecordEventsResponse, error) {
	if rr.batchCount() < 50 {
		rr.sdk.Load().Track("purchase", evaluator.NewContext("ann"), 1)
	}
	return rr.eventRecorder.Record(ctx, scope, r)
}

func (rr *requeueingRecorder) batchCount() int {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	return len(rr.batches)
}

func TestSDK_BatchesSteadyEventsOncePerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := apitest.NewNode(t), &requeueingRecorder{}
		web, _, stop := apitest.StartInMemoryServer(t, n, func(cfg *transport.Config) { cfg.Events = c })
		defer stop()
		sdk, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: web})
		require.NoError(t, err)
		defer sdk.Close()
		c.sdk.Store(sdk)
		sdk.Track("purchase", evaluator.NewContext("ann"), 1)
		time.Sleep(3500 * time.Millisecond)
		require.Equal(t, 3, c.batchCount())
	})
}

func TestEventService_RejectsBodyThatIsNotAnObject(t *testing.T) {
	c := &eventRecorder{}
	web, _ := apitest.StartServer(t, apitest.NewNode(t), func(cfg *transport.Config) { cfg.Events = c })
	for _, body := range []string{"null", "[]", "7"} {
		require.Equal(t, http.StatusBadRequest, apitest.Post(t, web.URL+"/api/v1/events", body).Status, body)
	}
	require.Empty(t, c.batches)
}
