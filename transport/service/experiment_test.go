package service_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const buttonFlag = `{"key":"button","type":"string","enabled":true,"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"}],"default":{"variant":"red"}}`

// withStubAnalysis gives every experiment a fixed verdict. Package internal/experiment tests the statistics.
func withStubAnalysis(c *transport.Config) { c.Judge = stubAnalyzer{} }

type stubAnalyzer struct{}

func (stubAnalyzer) Reaches(_, _ string) error { return nil }

func (stubAnalyzer) Results(x *model.Experiment, _ int64, _ bool) *hoistv1.ExperimentResults {
	return &hoistv1.ExperimentResults{Verdict: "undecided", Words: x.Key + " is not decided yet"}
}

func TestExperimentsREST_Lifecycle(t *testing.T) {
	n := apitest.NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	n.PutFlagJSON(t, buttonFlag)
	web, _ := apitest.StartServer(t, n, withStubAnalysis)
	_, document := apitest.OpenAPIDocument(t)
	sales, colours := web.URL+"/api/v1/metrics/sales", web.URL+"/api/v1/experiments"
	const plan = `{"key":"colours","flag":"button","metric":"sales","arms":[{"variant":"red","weight":80},{"variant":"blue","weight":20}]}`
	steps := []struct {
		name, method, url, body string
		status                  int
		member                  string
		value                   any
	}{
		{"a metric that does not exist", http.MethodPost, colours, plan, http.StatusUnprocessableEntity, "code", "INVALID"},
		{"an unknown kind", http.MethodPut, sales, `{"kind":"rates","event":"purchase","good":"up","window":"24h"}`,
			http.StatusUnprocessableEntity, "code", "INVALID"},
		{"a metric", http.MethodPut, sales, `{"kind":"rate","event":"purchase","good":"up","window":"24h"}`, http.StatusOK, "key", "sales"},
		{"it is there", http.MethodGet, sales, "", http.StatusOK, "window", "24h0m0s"},
		{"a wrong member", http.MethodPost, colours, `{"keys":"colours"}`, http.StatusBadRequest, "code", "MALFORMED"},
		{"an experiment", http.MethodPost, colours, plan, http.StatusCreated, "state", "DRAFT"},
		{"the same again", http.MethodPost, colours, plan, http.StatusConflict, "code", "EXISTS"},
		{"too early", http.MethodPost, colours + "/colours/ship", `{"variant":"blue"}`, http.StatusConflict, "currentState", "DRAFT"},
		{"start", http.MethodPost, colours + "/colours/start", "", http.StatusOK, "state", "RUNNING"},
		{"a running one stays", http.MethodPut, colours + "/colours", plan, http.StatusConflict, "currentState", "RUNNING"},
		{"who controls it", http.MethodGet, web.URL + "/api/v1/splits/button", "", http.StatusOK, "controlledBy", "experiment/colours"},
		{"the split is taken", http.MethodPut, web.URL + "/api/v1/splits/button",
			`{"weights":{"red":50,"blue":50}}`, http.StatusConflict, "code", "CONFLICT"},
		{"unknown move", http.MethodPost, colours + "/colours/stop", "", http.StatusNotFound, "code", "NOT_FOUND"},
		{"ship by its other name", http.MethodPost, colours + "/colours/promote",
			`{"variant":"blue","reason":"sells more"}`, http.StatusOK, "winner", "blue"},
		{"only once", http.MethodPost, colours + "/colours/promote", `{"variant":"blue"}`,
			http.StatusConflict, "currentState", "COMPLETED"},
		{"archive", http.MethodPost, colours + "/colours/archive", "", http.StatusOK, "state", "ARCHIVED"},
		{"no such experiment", http.MethodGet, colours + "/none", "", http.StatusNotFound, "code", "NOT_FOUND"},
	}
	for _, s := range steps {
		a := apitest.Do(t, s.method, s.url, s.body)
		require.Equal(t, s.status, a.Status, "%s: %s", s.name, a.Body)
		require.Equal(t, s.value, apitest.JSONField(t, a.Body, s.member), "%s: %s", s.name, a.Body)
		if path, _, _ := strings.Cut(strings.TrimPrefix(s.url, web.URL), "?"); a.Status < 300 {
			for _, known := range [][2]string{
				{"/colours/", "/{key}/{move}"},
				{"/colours", "/{key}"},
				{"/sales", "/{key}"},
				{"/button", "/{flag}"},
			} {
				if before, _, ok := strings.Cut(path, known[0]); ok {
					path = before + known[1]
				}
			}
			apitest.RequireMatchesOpenAPI(t, document, s.method+" "+path, a)
		}
	}
	require.Contains(t, apitest.Do(t, http.MethodGet, colours+"?state=archived", "").Body, "colours is not decided yet")
	require.Equal(t, map[string]any{"blue": 100.0},
		apitest.JSONField(t, apitest.Do(t, http.MethodGet, web.URL+"/api/v1/splits/button", "").Body, "weights"))
}

func TestExperimentsREST_FailedGuardrailPausesAndNeedsConfirmation(t *testing.T) {
	for setting, state := range map[string]string{"": "PAUSED", `,"pauseOnGuardrail":false`: "RUNNING"} {
		n := apitest.NewNodeAtNewestVersion(t)
		n.PutFlagJSON(t, `{"key":"button","type":"string","enabled":true,"default":{"variant":"red"},
			"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}]}`)
		web, _ := apitest.StartServer(t, n, withStubAnalysis)
		colours := web.URL + "/api/v1/experiments/colours"
		for _, metric := range []string{"sales", "errors"} {
			apitest.Do(t, http.MethodPut, web.URL+"/api/v1/metrics/"+metric, `{"kind":"rate","event":"e","good":"up","window":"24h"}`)
		}
		draft := apitest.Do(t, http.MethodPut, colours, `{"flag":"button","metric":"sales","guardrails":["errors"],
			"arms":[{"variant":"red","weight":50},{"variant":"blue","weight":25},{"variant":"green","weight":25}]`+setting+`}`)
		require.Equal(t, setting == "", apitest.JSONField(t, draft.Body, "pauseOnGuardrail"), "a client can send the response back")
		apitest.Post(t, colours+"/start", "")
		n.ProposeAsSystem(t, fsm.RecordOutcomes{Scope: apitest.DevScope, Experiment: "colours", Round: 1, Blocks: []model.OutcomeBlock{
			{Metric: "errors", Seq: 1, Arms: make([]model.OutcomeCount, 3), Verdicts: []model.OutcomeVerdict{{Arm: 1, Worse: true}}},
		}})
		require.Equal(t, state, apitest.JSONField(t, apitest.Do(t, http.MethodGet, colours, "").Body, "state"))

		rejected := apitest.Post(t, colours+"/ship", `{"variant":"blue"}`)
		require.Equal(t, http.StatusConflict, rejected.Status)
		require.Contains(t, rejected.Body, "guardrail errors is significantly worse")
		shipped := `{"variant":"green"}`
		var headers []string
		if setting == "" {
			shipped, headers = `{"variant":"blue"}`, []string{"Hoist-Confirm", "true"}
		}
		require.Equal(t, "COMPLETED", apitest.JSONField(t, apitest.Post(t, colours+"/ship", shipped, headers...).Body, "state"))
	}
}

// A split is read back as it was written, and percentages that do not add up to 100 are rejected.
func TestSplitsREST_RoundTrip(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, buttonFlag)
	web, _ := apitest.StartServer(t, n)
	at := web.URL + "/api/v1/splits/button"
	require.Equal(t, map[string]any{"red": 100.0}, apitest.JSONField(t, apitest.Do(t, http.MethodGet, at, "").Body, "weights"))
	for _, weights := range []string{`{"red":12.5,"blue":87.5}`, `{"blue":100}`} {
		put := apitest.Do(t, http.MethodPut, at, `{"weights":`+weights+`}`)
		require.Equal(t, http.StatusOK, put.Status, put.Body)
		require.Equal(t, apitest.JSONField(t, weights), apitest.JSONField(t, apitest.Do(t, http.MethodGet, at, "").Body, "weights"))
	}
	// The split attribute survives even a split of 100 % for one variant. Otherwise users would change buckets.
	n.PutFlagJSON(t, strings.Replace(
		buttonFlag,
		`"default":{"variant":"red"}`,
		`"default":{"split":{"by":"account","hash":"rox-md5","weights":[{"variant":"red","weight":50000},{"variant":"blue","weight":50000}]}}`,
		1,
	))
	for _, weights := range []string{`{"blue":100}`, `{"red":40,"blue":60}`} {
		require.Equal(t, http.StatusOK, apitest.Do(t, http.MethodPut, at, `{"weights":`+weights+`}`).Status)
	}
	split := n.Flag(t, "button").Default.Split
	require.Equal(t, [2]string{"account", "rox-md5"}, [2]string{split.By, split.Hash})

	statusByBody := map[string]int{
		`{"weights":{"red":50,"blue":40}}`: 422, `{"weights":{"red":50,"pink":50}}`: 422, `{"weights":{}}`: 422,
		`{"weights":{"red":-1,"blue":101}}`: 400, `null`: 400,
	}
	for body, code := range statusByBody {
		a := apitest.Do(t, http.MethodPut, at, body)
		require.Equal(t, code, a.Status, "%s: %s", body, a.Body)
	}
	require.Equal(t, http.StatusNotFound, apitest.Do(t, http.MethodPut, web.URL+"/api/v1/splits/none", `{"weights":{"red":100}}`).Status)
}

func TestSplitsREST_RejectsUnknownVariant(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, buttonFlag)
	web, _ := apitest.StartServer(t, n)
	got := apitest.Do(t, http.MethodPut, web.URL+"/api/v1/splits/button", `{"weights":{"red":100,"bleu":10}}`)
	require.Equal(t, http.StatusUnprocessableEntity, got.Status, got.Body)
	require.Contains(t, got.Body, `has no variant \"bleu\"`)
}
