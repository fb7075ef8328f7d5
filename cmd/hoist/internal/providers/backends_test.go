package providers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

// skippingBackendIfMissing returns a backend that skips its tests if one of the programs is not installed, and otherwise nil.
func skippingBackendIfMissing(programs ...string) metricBackend {
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			return func(t *testing.T, _ int) http.Handler {
				t.Skipf("%s is not installed; .ci/run installs Debian's", program)
				return nil
			}
		}
	}
	return nil
}

// startServerProcess runs a program until the test ends, and waits until a URL responds with success.
func startServerProcess(t *testing.T, ready string, program string, args ...string) {
	command := exec.Command(program, args...)
	require.NoError(t, command.Start())
	t.Cleanup(func() {
		require.NoError(t, command.Process.Kill())
		_ = command.Wait() // it was killed
	})
	require.Eventually(t, func() bool {
		response, err := http.Get(ready)
		return err == nil && response.Body.Close() == nil && response.StatusCode/100 == 2
	}, time.Minute, 20*time.Millisecond)
}

// newForwardingProxy sends the parameters of each request, as edit changes them, to one path of a real server.
func newForwardingProxy(address, path string, edit func(url.Values)) http.Handler {
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.In.ParseForm()
		edit(r.In.Form)
		r.Out.Method, r.Out.Body, r.Out.ContentLength = http.MethodGet, nil, 0
		r.Out.URL = &url.URL{Scheme: "http", Host: address, Path: path, RawQuery: r.In.Form.Encode()}
	}}
}

// startPrometheus runs a Prometheus in which each scenario has its own quarter of an hour in the past. The stable variant is healthy.
func startPrometheus(t *testing.T) metricBackend {
	if skip := skippingBackendIfMissing("prometheus", "promtool"); skip != nil {
		return skip
	}
	first := time.Now().Add(-24 * time.Hour).Truncate(time.Hour)
	timeOf := func(scenario int) int64 { return first.Unix() + int64(scenario)*900 }
	failed := func(c canaryTraffic) int { return c.errors }
	succeeded := func(c canaryTraffic) int { return min(c.total, max(c.total-c.errors, 0)) }
	var samples strings.Builder
	for series, count := range map[string]func(canaryTraffic) int{
		`flag_request_seconds_count{flag="f",variant="new",code="500"}`: failed,
		`flag_request_seconds_count{flag="f",variant="new",code="200"}`: succeeded,
		`http_requests_total{code="500"}`:                               failed,
		`http_requests_total{code="200"}`:                               succeeded,
	} {
		for i, s := range sourceScenarios {
			for n := 0; n <= 24 && count(s.canaryTraffic) >= 0; n++ {
				fmt.Fprintf(&samples, "%s %d %d\n", series, n*count(s.canaryTraffic), timeOf(i)-int64(24-n)*15)
			}
		}
	}
	address := startPrometheusWithSamples(t, samples.String())
	return func(_ *testing.T, i int) http.Handler {
		return newForwardingProxy(address, "/api/v1/query", func(form url.Values) {
			if form.Set("time", fmt.Sprint(timeOf(i))); sourceScenarios[i].name == errorResponseScenario {
				form.Set("query", form.Get("query")+")")
			}
		})
	}
}

// startPrometheusWithSamples runs a Prometheus that has samples in the OpenMetrics format, and returns its address.
func startPrometheusWithSamples(t *testing.T, samples string) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "samples"), []byte(samples+"# EOF\n"), 0o600))
	output, err := exec.Command("promtool", "tsdb", "create-blocks-from", "openmetrics", filepath.Join(dir, "samples"),
		filepath.Join(dir, "data")).CombinedOutput()
	require.NoError(t, err, "%s", output)
	addresses, err := freeport.Addresses(1)
	require.NoError(t, err)
	startServerProcess(t, "http://"+addresses[0]+"/-/ready", "prometheus", "--config.file="+os.DevNull,
		"--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+addresses[0])
	return addresses[0]
}

// startInfluxDB runs an InfluxDB, and gives each scenario its own database.
func startInfluxDB(t *testing.T) metricBackend {
	if skip := skippingBackendIfMissing("influxd"); skip != nil {
		return skip
	}
	addresses, err := freeport.Addresses(2)
	require.NoError(t, err)
	dir, base := t.TempDir(), "http://"+addresses[0]
	config := filepath.Join(dir, "influxdb.conf")
	// Debian's build and the vendor's have different settings that turn usage reports off.
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `reporting-enabled = false
reporting-disabled = true
bind-address = %q
[http]
bind-address = %q
[monitor]
store-enabled = false
[meta]
dir = "%[3]s/meta"
[data]
dir = "%[3]s/data"
wal-dir = "%[3]s/wal"
`, addresses[1], addresses[0], dir), 0o600))
	startServerProcess(t, base+"/ping", "influxd", "run", "-config", config)
	return func(t *testing.T, i int) http.Handler {
		s, database := sourceScenarios[i], fmt.Sprint("shop", i)
		if s.name != errorResponseScenario {
			points := "requests,flag=f,variant=old total=100i\n"
			if s.total >= 0 {
				points += fmt.Sprintf("requests,flag=f,variant=new total=%di\n", s.total)
			}
			if s.errors >= 0 {
				points += fmt.Sprintf("requests,flag=f,variant=new errors=%di\n", s.errors)
			}
			require.EventuallyWithT(t, func(t *assert.CollectT) { // a server that has just started may still reject them
				mustPost(t, base+"/query?q=CREATE+DATABASE+"+database, "")
				mustPost(t, base+"/write?db="+database, points)
			}, 30*time.Second, 20*time.Millisecond)
		}
		return newForwardingProxy(addresses[0], "/query", func(form url.Values) { form.Set("db", database) })
	}
}

func mustPost(t require.TestingT, address, body string) {
	response, err := http.Post(address, "text/plain", strings.NewReader(body))
	require.NoError(t, err)
	defer response.Body.Close()
	reply, _ := io.ReadAll(response.Body)
	require.Equal(t, 2, response.StatusCode/100, "%s: %s", address, reply)
}

// mockDatadog responds like POST /api/v2/query/scalar: one column per formula, with null for a query without data, and no rows if no query
// has any. It evaluates no arithmetic, whose results for zeros and missing series are not documented.
func mockDatadog(t *testing.T, i int) http.Handler {
	s := sourceScenarios[i]
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.name == errorResponseScenario {
			http.Error(w, `{"errors":["Error parsing query: unable to parse sum:shop.errors"]}`, http.StatusBadRequest)
			return
		}
		var request struct {
			Data struct {
				Attributes struct {
					From, To int64
					Formulas []struct{ Formula string }
				}
			}
		}
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&request))
		query := request.Data.Attributes
		assert.WithinDuration(t, time.Now(), time.UnixMilli(query.To), time.Minute)
		assert.EqualValues(t, 300_000, query.To-query.From)
		var columns []string
		for _, f := range query.Formulas {
			count, known := map[string]int{"bad": s.errors, "total": s.total}[f.Formula]
			assert.True(t, known, f.Formula)
			values := fmt.Sprintf("%d.0", count)
			if s.total < 0 && s.errors < 0 {
				values = ""
			} else if count < 0 {
				values = "null"
			}
			columns = append(columns, fmt.Sprintf(`{"name":%q,"values":[%s],"type":"number","meta":{"unit":null}}`, f.Formula, values))
		}
		fmt.Fprintf(w, `{"data":{"type":"scalar_response","attributes":{"columns":[%s]}}}`, strings.Join(columns, ","))
	})
}

// mockNewRelic responds like NerdGraph, which counts no events as 0 and reports an invalid query with status 200.
func mockNewRelic(t *testing.T, i int) http.Handler {
	s := sourceScenarios[i]
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.name == errorResponseScenario {
			io.WriteString(w, `{"data":{"actor":{"account":{"nrql":null}}},"errors":[{"extensions":{"errorClass":"INVALID_INPUT"},
				"locations":[{"column":47,"line":1}],"message":"NRQL Syntax Error: unexpected 'FROM'","path":["actor","account","nrql"]}]}`)
			return
		}
		body, _ := io.ReadAll(r.Body)
		names := regexp.MustCompile(`SELECT filter\(count\(\*\), WHERE error IS true\) AS (\w+), count\(\*\) AS (\w+) FROM`).
			FindSubmatch(body)
		if assert.NotNil(t, names, "the mock cannot evaluate the query") {
			fmt.Fprintf(w, `{"data":{"actor":{"account":{"nrql":{"results":[{%q:%d,%q:%d}]}}}}}`,
				names[1], max(s.errors, 0), names[2], max(s.total, 0))
		}
	})
}
