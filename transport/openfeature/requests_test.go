package openfeature

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/client/hoisttest"
)

func TestMiddleware_CountsEvaluationsOfProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &fakeServer{t: t, records: []*hoistv1.Record{{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "canary", Revision: 1,
			Body: []byte(`{"key":"canary","type":"boolean","enabled":true,
			"variants":[{"key":"on","value":true},{"key":"off","value":false}],
			"default":{"label":"rollout/r+requests",
			"split":{"weights":[{"variant":"on","weight":100000},{"variant":"off","weight":0}]}}}`)}}}
		p := NewProvider(client.Config{Addr: "http://node", HTTPClient: &http.Client{Transport: u}})
		handler := p.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			p.BooleanEvaluation(r.Context(), "canary", false, openfeature.FlattenedContext{"targetingKey": "ann"})
			w.WriteHeader(http.StatusInternalServerError)
		}))
		require.HTTPError(t, handler.ServeHTTP, http.MethodGet, "/", nil, "requests are served before the start")
		require.NoError(t, p.Init(openfeature.EvaluationContext{}))
		synctest.Wait()
		require.True(t, u.countsRequests.Load())

		handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
		p.Shutdown()
		require.EqualValues(t, 1, u.requests.Load().GetGroups()[0].GetFailed())
	})
}

func TestNewProviderWithClient_FlushesAndKeepsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &fakeServer{t: t}
		c, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: &http.Client{Transport: u}})
		require.NoError(t, err)
		defer c.Close()
		p := NewProviderWithClient(c)
		require.NoError(t, p.Init(openfeature.EvaluationContext{}))
		p.Track(t.Context(), "purchase", openfeature.NewEvaluationContext("ann", nil), openfeature.NewTrackingEventDetails(20))
		require.NoError(t, p.ShutdownWithContext(t.Context()))
		require.Len(t, u.events.Load().GetOutcomes(), 1)
		require.True(t, c.Status().Connected)
	})
}

func TestNewProviderWithClient_AcceptsTestClient(t *testing.T) {
	p := NewProviderWithClient(hoisttest.New(t).Set("checkout", true).Client)
	require.NoError(t, p.Init(openfeature.EvaluationContext{}))
	defer p.Shutdown()
	require.True(t, p.BooleanEvaluation(t.Context(), "checkout", false, nil).Value)
}
