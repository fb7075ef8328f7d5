package transport_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// counterFlag is a constantly changing flag whose value at every revision is known.
type counterFlag struct {
	node           *apitest.Node
	mu             sync.Mutex // a stream can still read after its client has disconnected
	values         map[uint64]float64
	newestRevision uint64
}

func (c *counterFlag) increment(t *testing.T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value := float64(len(c.values))
	c.newestRevision = c.node.PutFlagJSON(t,
		fmt.Sprintf(`{"key":"counter","type":"number","enabled":true,"variants":[{"key":"now","value":%v}],"default":{"variant":"now"}}`,
			value)).Revision
	c.values[c.newestRevision] = value
}

// A client that waits for a write's revision and then reads the old value would consider the write lost.
func TestEvaluation_ResultIsAtLeastAsNewAsReportedRevision(t *testing.T) {
	var web *httptest.Server
	evaluation := "/hoist.v1.EvaluationService/"
	for name, request := range map[string]func() (revision, value any){
		"one flag over OFREP": func() (any, any) {
			a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/counter", `{}`)
			return a.Header.Get("Hoist-Revision"), apitest.JSONField(t, a.Body, "value")
		},
		"all flags over OFREP": func() (any, any) {
			a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{}`)
			return a.Header.Get("Hoist-Revision"), apitest.JSONField(t, a.Body, "flags").([]any)[0].(map[string]any)["value"]
		},
		"a plain call": func() (any, any) {
			a := apitest.Post(t, web.URL+evaluation+"Evaluate", `{"key":"counter"}`)
			return apitest.JSONField(t, a.Body, "position", "revision"), apitest.JSONField(t, a.Body, "evaluation", "value")
		},
		"a call through Connect": func() (any, any) {
			a := apitest.Post(t, web.URL+evaluation+"Evaluate", `{"key":"counter","read":{}}`)
			return apitest.JSONField(t, a.Body, "position", "revision"), apitest.JSONField(t, a.Body, "evaluation", "value")
		},
		"all flags over Connect": func() (any, any) {
			a := apitest.Post(t, web.URL+evaluation+"EvaluateAll", `{}`)
			return apitest.JSONField(t, a.Body, "position", "revision"),
				apitest.JSONField(t, a.Body, "evaluations").([]any)[0].(map[string]any)["value"]
		},
		"an explanation": func() (any, any) {
			a := apitest.Post(t, web.URL+evaluation+"Explain", `{"key":"counter"}`)
			return apitest.JSONField(t, a.Body, "position", "revision"), apitest.JSONField(t, a.Body, "evaluation", "value")
		},
		"a watch": func() (any, any) {
			stream, err := hoistv1connect.NewEvaluationServiceClient(web.Client(), web.URL).Watch(t.Context(), &hoistv1.WatchRequest{})
			require.NoError(t, err)
			defer stream.Close()
			require.True(t, stream.Receive(), stream.Err())
			m := stream.Msg()
			return strconv.FormatUint(m.GetPosition().GetRevision(), 10), m.GetEvaluations()[0].GetValue().GetNumberValue()
		},
	} {
		t.Run(name, func(t *testing.T) {
			// Each case has its own server, because a watch keeps causing writes until the server notices its end.
			c := &counterFlag{node: apitest.NewNode(t), values: map[uint64]float64{}}
			c.increment(t)
			started, server := apitest.StartServer(t, c.node)
			server.BeforePositionRead(func() { c.increment(t) })
			web = started
			text, value := request()
			revision, err := strconv.ParseUint(text.(string), 10, 64)
			require.NoError(t, err)
			c.mu.Lock()
			defer c.mu.Unlock()
			require.Equal(t, c.values[revision], value)
		})
	}
}

// headerHookWriter is a ResponseWriter that runs a hook whenever its header is accessed.
type headerHookWriter struct {
	*httptest.ResponseRecorder
	onHeader func()
}

func (w headerHookWriter) Header() http.Header { w.onHeader(); return w.ResponseRecorder.Header() }

func TestOFREP_HeaderAndBodyHaveSameRevision(t *testing.T) {
	n := apitest.NewNode(t)
	c := &counterFlag{node: n, values: map[uint64]float64{}}
	c.increment(t)
	_, server := apitest.StartServer(t, n)
	w := httptest.NewRecorder()
	server.ServeHTTP(headerHookWriter{w, func() { c.increment(t) }},
		httptest.NewRequest(http.MethodGet, "http://localhost/api/v1/config/feature-flags", http.NoBody))
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.Equal(t, fmt.Sprint(apitest.JSONField(t, w.Body.String(), "revision")), strings.TrimSpace(w.Header().Get("Hoist-Revision")))
}

// Clients send Hoist-Epoch and Hoist-Revision back in one header, which every API must interpret identically.
func TestMinRevision_BehavesAlikeInEveryAPI(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n)
	flag := web.URL + "/api/v1/config/feature-flags/banner"
	first := apitest.Do(t, "GET", flag, "")
	demand := first.Header.Get("Hoist-Epoch") + "." + first.Header.Get("Hoist-Revision")
	require.Equal(t, http.StatusOK, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`, "Hoist-Min-Revision", demand).Status)
	again := apitest.Do(t, "GET", flag, "", "Hoist-Min-Revision", demand)
	require.Equal(t, http.StatusOK, again.Status, again.Body)
	require.Equal(t, http.StatusOK, apitest.Do(t, "GET", flag, "", "Hoist-Min-Revision", first.Header.Get("Hoist-Revision")).Status)
	apitest.RequireHTTPError(t, apitest.Do(t, "GET", flag, "", "Hoist-Min-Revision", "elsewhere.1"),
		http.StatusServiceUnavailable, "RESTORED")
	apitest.RequireHTTPError(t, apitest.Do(t, "GET", flag, "", "Hoist-Min-Revision", demand+"000"), http.StatusServiceUnavailable, "BEHIND")
}
