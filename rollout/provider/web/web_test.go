package web_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/web"
)

func TestQuery_SelectsJSONPath(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":{"ok":true,"list":[{"rate":0.25}],"a b":"text","none":null}}`)
	}))
	defer s.Close()
	for path, want := range map[string]any{
		"$.data.ok": true, "{$.data.list[0].rate}": 0.25, "$['data']['a b']": "text",
		"$.data.none": nil, "$.data.gone.deep": nil, "$.data.list[7]": nil,
	} {
		got, err := web.New(http.DefaultTransport).Query(t.Context(), rollout.Query{Address: s.URL, JSONPath: path})
		require.NoError(t, err, path)
		require.Equal(t, want, got.Value, path)
	}
}

func TestQuery_InvalidResponseIsError(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"a redirect": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/other", http.StatusFound) },
		"a 500":      func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) },
		"too large":  func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "%q", strings.Repeat("x", 2<<20)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(handler)
			defer s.Close()
			_, err := web.New(http.DefaultTransport).Query(t.Context(), rollout.Query{Address: s.URL})
			require.Error(t, err)
		})
	}
}

func TestQuery_PlainText(t *testing.T) {
	for _, c := range []struct {
		body, path         string
		failureOnly        bool
		want               any
		note, partial, err string
	}{
		{body: "OK", want: "OK"},
		{body: "OK\n", path: "{$}", failureOnly: true, want: "OK\n"},
		{body: "0.5\n", want: 0.5},
		{body: "1 2", want: "1 2"},
		{body: "", want: ""},
		{body: "status: up", path: "$.status", want: "status: up", note: "the response is not JSON, so jsonPath was ignored"},
		{body: "<html>", path: "$.down", failureOnly: true, err: "not JSON"},
		{body: `{"down": tr`, path: "$.down", failureOnly: true, err: "not JSON"},
		{body: "<!DOCTYPE html><p>Sign in", path: "$.status", err: "HTML"},
		{body: "<html>", failureOnly: true, want: "<html>", partial: reasons.HTMLEvaluated},
		{body: "<html>", want: "<html>"},
		{body: " ", path: "$.status", err: "empty"},
		{body: "\n", failureOnly: true, err: "empty"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, c.body) }))
		got, err := web.New(http.DefaultTransport).Query(t.Context(),
			rollout.Query{Address: s.URL, JSONPath: c.path, FailureOnly: c.failureOnly})
		s.Close()
		if c.err != "" {
			require.ErrorContains(t, err, c.err, c.body)
			continue
		}
		require.NoError(t, err, c.body)
		require.Equal(t, []any{c.want, c.note, c.partial}, []any{got.Value, got.Note, got.Partial}, c.body)
	}
}

// Replay accepts today's verdict on plain text, and the error that was recorded before plain text was supported, but nothing else.
func TestVerifier_PlainText(t *testing.T) {
	metric := model.Metric{Name: "health", SuccessCondition: `result == "OK"`, Web: &model.Web{}}
	plan := &model.Plan{Steps: []model.Step{{Analysis: &model.StepAnalysis{Metrics: []model.Metric{metric}}}}}
	v := &rollout.Verifier{Plan: plan, Read: func(_ *model.Metric, raw []byte) (any, error) { return web.Read(raw, "") }}
	verdicts := map[model.Verdict]bool{
		model.VerdictSuccessful: true, model.VerdictError: true, model.VerdictFailed: false,
	}
	for verdict, accepted := range verdicts {
		got := v.Measured(&model.MeasuredRecord{
			Kind: model.RunInline, Metric: "health", Measurement: model.Measurement{Verdict: verdict},
			Raw: model.NewRawResponse([]byte("OK")),
		})
		require.Equal(t, accepted, got.Doubt == "", "%s: %s", verdict, got.Doubt)
	}
}

func TestQuery_RateLimitOfURLDelaysOnlySameQuery(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("variant") == "on" {
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer s.Close()
	source := web.New(http.DefaultTransport)
	_, err := source.Query(t.Context(), rollout.Query{Address: s.URL + "?variant=on"})
	require.ErrorContains(t, err, "429")
	_, err = source.Query(t.Context(), rollout.Query{Address: s.URL + "?variant=off"})
	require.NoError(t, err)
}
