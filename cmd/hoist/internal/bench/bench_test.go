package bench

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestHistogram_CountsEachSampleOnce_Long(t *testing.T) {
	times := []time.Duration{500 * time.Nanosecond, time.Microsecond, 90 * time.Microsecond, 100 * time.Microsecond, 3 * time.Second}
	bars := histogram(times)
	total := 0
	for i, b := range bars {
		total += b.Count
		require.True(t, i == 0 || b.UpTo > bars[i-1].UpTo)
	}
	require.Equal(t, len(times), total)
	require.Equal(t, histogramBucket{UpTo: 0.001, Count: 2}, bars[0])
	require.Equal(t, 1, bars[len(bars)-1].Count)
	require.GreaterOrEqual(t, bars[len(bars)-1].UpTo, 3000.0)
	require.Empty(t, histogram(nil))
}

func TestPace_SpreadsRequestsEvenly_Long(t *testing.T) {
	start := time.Now().Add(-time.Second) // every request is already due
	p := &requestSchedule{start: start, end: start.Add(time.Second), interval: 100 * time.Millisecond}
	count := 0
	for at, ok := p.due(count); ok; at, ok = p.due(count) {
		require.Equal(t, start.Add(time.Duration(count)*100*time.Millisecond), at, "a late request keeps the moment at which it was due")
		count++
	}
	require.Equal(t, 10, count)
}

func TestPace_LateClientSendsOneRequest_Long(t *testing.T) {
	start := time.Now().Add(-time.Minute)
	p := &requestSchedule{start: start, end: start.Add(time.Second)}
	_, first := p.due(0)
	_, second := p.due(1)
	require.True(t, first)
	require.False(t, second)
}

// Third-party servers may use chunked encoding, Content-Length, status 304 and a path prefix.
func TestBench_SupportsThirdPartyServers_Long(t *testing.T) {
	isolateConfig(t)
	seen := make(chan *http.Request, 10_000)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // drain the request body
		select {
		case seen <- r:
		default:
		}
		w.Header().Set("ETag", `"tag"`)
		if r.Header.Get("If-None-Match") == `"tag"` {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		_, _ = io.WriteString(w, strings.Repeat("x", 5000)) // large enough for chunked encoding
	}))
	defer other.Close()
	var answer struct{ Results []measurement }
	out := mustRun(t, "bench", "bulk", "--url", other.URL+"/base", "--token", "secret", "--rounds", "1",
		"--round", "50ms", "--connections", "2", "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(out), &answer))
	require.Len(t, answer.Results, 2)
	require.Equal(t, "bulk, not modified", answer.Results[1].Name)
	require.Positive(t, answer.Results[1].PerSecond)
	require.NotEmpty(t, answer.Results[0].Latency)
	r := <-seen
	require.Equal(t, "/base/ofrep/v1/evaluate/flags", r.URL.Path)
	require.Equal(t, "Bearer secret", r.Header.Get("Authorization"))

	mustFail(t, failure.ExitFailed, "missing: the server responded with HTTP/1.1 401", "bench", "ofrep", "--url", startDevServer(t),
		"--flag", "missing", "--token", "hst_no", "--rounds", "1", "--round", "10ms")
	mustFail(t, failure.ExitUsage, "--url requires --flag", "bench", "ofrep", "--url", other.URL)
	mustFail(t, failure.ExitUsage, "JSON object", "bench", "ofrep", "--context-json", "[]")
	mustFail(t, failure.ExitUsage, "--rate not negative", "bench", "ofrep", "--rate", "-1")
}

// The four workloads return the expected results over every protocol.
func TestBench_MeasuresInProcessServer_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("pumps requests")
	}
	isolateConfig(t)
	for _, args := range [][]string{
		{"ofrep", "--compare-baseline", "--rate", "500"}, {"bulk", "--compare-baseline"}, {"connect", "--compare-baseline"},
		{"ofrep", "--compare-baseline", "--tls"}, {"connect", "--compare-baseline", "--grpc"},
		{"connect", "--compare-baseline", "--grpc", "--tls"},
	} {
		var answer struct{ Results []measurement }
		out := mustRun(t, append([]string{"bench"},
			append(args, "--rounds", "1", "--round", "50ms", "--connections", "4", "--flags", "20", "-o", "json")...)...)
		require.NoError(t, json.Unmarshal([]byte(out), &answer), out)
		require.GreaterOrEqual(t, len(answer.Results), 3, args)
		for _, m := range answer.Results {
			require.Positive(t, m.PerSecond, m.Name)
			require.Equal(t, m.Name != baselineDecode, m.Ratio > 0, m.Name)
		}
	}
}
