package prometheus_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
)

func startFakePrometheus(t *testing.T, status int, body string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("query") != "q" {
			t.Errorf("asked %q", r.FormValue("query"))
		}
		if r.Form.Has("time") {
			t.Errorf("asked for the time %s of another clock", r.FormValue("time"))
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

const vectorResponseFormat = `{"status":"success","data":{"resultType":"vector","result":[%s]}}`

func TestQuery_ConvertsResults(t *testing.T) {
	for name, c := range map[string]struct {
		body string
		want any
	}{
		"a vector": {
			fmt.Sprintf(vectorResponseFormat, `{"metric":{},"value":[1,"0.25"]},{"metric":{"a":"b"},"value":[1,"3"]}`), []float64{0.25, 3},
		},
		"an empty vector": {fmt.Sprintf(vectorResponseFormat, ""), []float64{}},
		"a scalar":        {`{"status":"success","data":{"resultType":"scalar","result":[1,"7"]}}`, 7.0},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := prometheus.New(http.DefaultTransport).Query(t.Context(),
				rollout.Query{Address: startFakePrometheus(t, 200, c.body), Text: "q"})
			require.NoError(t, err)
			require.Equal(t, c.want, got.Value)
			require.NotEmpty(t, got.Raw)
		})
	}
}

const histogramSample = `{"metric":{"a":"b"},"histogram":[0,{"count":"100","sum":"99","buckets":[[0,"0.5","2","100"]]}]}`

// Warnings and infos are returned with the value, and warnings are stored with the raw response.
func TestQuery_KeepsWarningsAndInfos(t *testing.T) {
	const response = `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1,"0.25"]}]}%s}`
	for name, c := range map[string]struct{ more, partial, note string }{
		"nothing":         {"", "", ""},
		"Thanos":          {`,"warnings":["No StoreAPIs matched: eu-west"]`, "eu-west", ""},
		"VictoriaMetrics": {`,"isPartial":true`, "some storage nodes", ""},
		"a whole one":     {`,"isPartial":false`, "", ""},
		"info as warning": {`,"warnings":["PromQL info: metric might not be a counter","3 more info annotations omitted"]`,
			"", "might not be a counter"},
		"harmless warning": {`,"warnings":["PromQL warning: this native histogram metric is not a counter: \"x\""]`, "", "not a counter"},
		"dropped series": {
			`,"warnings":["PromQL warning: encountered a mix of histograms and floats for metric name \"x\""]`, "a mix of", "",
		},
		"unknown omitted": {`,"warnings":["2 more annotations omitted"]`, "2 more", ""},
		"info and outage": {`,"warnings":["PromQL info: metric might not be a counter","No StoreAPIs matched"]`,
			"No StoreAPIs", "might not be a counter"},
		"a hint": {`,"infos":["PromQL info: metric might not be a counter"]`, "", "might not be a counter"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := prometheus.New(http.DefaultTransport).Query(t.Context(), rollout.Query{
				Address: startFakePrometheus(t, 200, fmt.Sprintf(response, c.more)), Text: "q",
			})
			require.NoError(t, err)
			require.Equal(t, []float64{0.25}, got.Value)
			require.Contains(t, got.Partial, c.partial)
			require.Equal(t, c.partial == "", got.Partial == "")
			require.Contains(t, got.Note, c.note)
			again, err := prometheus.Read(got.Raw)
			require.NoError(t, err)
			if c.partial == "" {
				require.Equal(t, got.Value, again)
				return
			}
			require.Equal(t, rollout.Response{Value: got.Value, Partial: got.Partial}, again)
		})
	}
}

// A failed query is never treated as an empty result.
func TestQuery_InvalidResponseIsError(t *testing.T) {
	broken := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer broken.Close()
	for name, address := range map[string]string{
		"garbage":     startFakePrometheus(t, 200, "<html>"),
		"a bad query": startFakePrometheus(t, 400, `{"status":"error","errorType":"bad_data","error":"parse error"}`),
		"other JSON":  startFakePrometheus(t, 200, `{"errorRate": 0}`),
		"null data":   startFakePrometheus(t, 200, `{"status":"success","data":null}`),
		"null sample": startFakePrometheus(t, 200, fmt.Sprintf(vectorResponseFormat, "null")),
		"a 500":       startFakePrometheus(t, 500, `oops`),
		"a redirect":  startFakePrometheus(t, 302, ``),
		"a matrix":    startFakePrometheus(t, 200, `{"status":"success","data":{"resultType":"matrix","result":[]}}`),
		"a string":    startFakePrometheus(t, 200, `{"status":"success","data":{"resultType":"string","result":[1,"0"]}}`),
		"a histogram": startFakePrometheus(t, 200, fmt.Sprintf(vectorResponseFormat, histogramSample)),
		"one of two":  startFakePrometheus(t, 200, fmt.Sprintf(vectorResponseFormat, `{"metric":{},"value":[1,"0"]},`+histogramSample)),
		"nobody":      broken.URL,
	} {
		t.Run(name, func(t *testing.T) {
			got, err := prometheus.New(http.DefaultTransport).Query(t.Context(), rollout.Query{Address: address, Text: "q"})
			require.Error(t, err)
			require.Nil(t, got.Value)
		})
	}
	ended := make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ended }))
	defer slow.Close()
	defer close(ended)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := prometheus.New(http.DefaultTransport).Query(ctx, rollout.Query{Address: slow.URL, Text: "q"})
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestIncrease_AcceptsOnlyHarmlessWarnings(t *testing.T) {
	for warning, complete := range map[string]bool{"PromQL info: metric might not be a counter": true, "No StoreAPIs matched": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w,
				`{"status":"success","warnings":[%q],"data":{"resultType":"vector","result":[{"metric":{"v":"on"},"value":[1,"7"]}]}}`,
				warning)
		}))
		defer server.Close()
		counters := model.Counters{Address: server.URL, Events: "sum by (v) (bad)", Total: "sum by (v) (all)"}
		_, total, err := prometheus.New(http.DefaultTransport).Increase(t.Context(), counters, time.Unix(0, 0), time.Unix(60, 0))
		if complete {
			require.NoError(t, err)
			require.Equal(t, map[string]int64{"on": 7}, total)
		} else {
			require.ErrorContains(t, err, "partial")
		}
	}
}

// Earlier releases recorded an info annotation as a partial response. Their verdict only follows again if it is still read as one.
func TestRead_KeepsRecordedWarnings(t *testing.T) {
	got, err := prometheus.Read([]byte(`{"result":[{"metric":{},"value":[1,"0.25"]}],"warnings":["PromQL info: x"]}`))
	require.NoError(t, err)
	require.Equal(t, rollout.Response{Value: []float64{0.25}, Partial: "PromQL info: x"}, got)
}
