package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

const (
	soakFlagCount = 50 // of each workload; few enough that each fills its history of 20 versions
	maxHeapGrowth = 0.05
)

// workload is one kind of load. Each half of the run has count steps, which exceeds the cap of what the step leaves behind.
type workload struct {
	name           string
	count, workers int
	step           func(i int) error
}

// soakCluster sends load to a cluster.
type soakCluster struct {
	nodes           []server
	edgeURL         string // URL
	approverToken   string // token
	metricSourceURL string // URL of a source that is always healthy
	http            *http.Client
}

// The first half of the run fills every cap. The second half repeats the load, and must not enlarge the live heap.
func TestSoak_HeapReachesPlateau(t *testing.T) {
	if os.Getenv("HOIST_SOAK_DURATION") == "" {
		t.Skip("takes half an hour; run it with: make soak")
	}
	duration, err := time.ParseDuration(os.Getenv("HOIST_SOAK_DURATION"))
	require.NoError(t, err)
	s := startSoakCluster(t)
	workloads := []workload{
		{"writes", 250_000, 16, s.editFlag}, // with those of the other workloads, more than the 262,144 request outcomes
		{"guards", 1100, 2, s.writeGuardedFlag},
		{"rollouts", 1100, 2, s.startRollout},
		{"change requests", 1100, 2, s.runChangeRequest},
		{"remote evaluations", 15_000, 2, s.evaluateNewUser},
		{"short-lived clients", 2000, 4, s.connectSDKClient},
		{"deleted flags", 11_000, 4, s.createAndDeleteFlag},
	}
	for _, w := range workloads {
		require.NoError(t, w.step(2*w.count), "one of the %s, before the load", w.name)
	}
	var halves [2][]float64
	for half := range halves {
		start := time.Now()
		var running sync.WaitGroup
		for _, w := range workloads {
			first := half * w.count
			if w.name == "deleted flags" && half == 1 && duration < 2*time.Hour {
				w.count /= 10 // every deletion leaves a tombstone for an hour, so a shorter half cannot reach their plateau
			}
			running.Go(func() { w.run(t, first, duration/2) })
		}
		running.Wait()
		require.False(t, t.Failed(), "the load did not fill the caps")
		halves[half] = s.liveHeaps(t, half)
		t.Logf("half %d took %s", half+1, time.Since(start).Round(time.Second))
	}
	for i, name := range []string{"server 1", "server 2", "server 3", "edge"} {
		growth := halves[1][i]/halves[0][i] - 1
		t.Logf("%s: live heap %.1f MB, then %.1f MB (%+.1f %%)", name, halves[0][i]/1e6, halves[1][i]/1e6, 100*growth)
		if growth >= maxHeapGrowth {
			t.Errorf("the live heap of %s is still growing", name)
		}
	}
}

// run spreads the steps from first on over the duration, or takes longer if the cluster is slower. An election can fail some steps.
func (w workload) run(t *testing.T, first int, duration time.Duration) {
	var next, failed atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for range w.workers {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < w.count && !t.Failed(); i = int(next.Add(1)) - 1 {
				time.Sleep(time.Until(start.Add(duration / time.Duration(w.count) * time.Duration(i))))
				if err := w.step(first + i); err != nil && failed.Add(1) == int64(w.count/50) {
					t.Errorf("2 %% of the %s failed: %v", w.name, err)
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%d %s, of which %d failed", w.count, w.name, failed.Load())
}

func startSoakCluster(t *testing.T) *soakCluster {
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"errors":0}`)
	}))
	t.Cleanup(source.Close)
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(checkoutManifest), 0o600))
	// The servers compete with the load for CPU time.
	nodes, _ := startClusterWithEnv(t, manifest, []string{"HOIST_SERVER__PROFILE=wan", "HOIST_SERVER__NOTIFICATION_ALLOWLIST=127.0.0.1"})
	address := freeAddresses(t, 1)[0]
	startHoist(t, "edge", "--upstream", nodes[0].url+","+nodes[1].url, "--http", address, "--data-dir", filepath.Join(t.TempDir(), "edge"),
		"--token", nodes[0].runCLI(t, "token", "create", "--kind", "edg", "-e", "dev", "--name", "outpost", "--wait"))
	s := &soakCluster{nodes: nodes, edgeURL: "http://" + address, metricSourceURL: source.URL,
		approverToken: nodes[0].runCLI(t, "token", "create", "--kind", "admin", "--role", "approver", "--owner", "approver", "--wait"),
		http:          &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}}
	template := filepath.Join(t.TempDir(), "template.json")
	require.NoError(t, os.WriteFile(template, []byte("{"+s.stepsAndAnalysis()+"}"), 0o600))
	nodes[0].runCLI(t, "template", "put", "standard", "--no-request-health", "-f", template, "--default", "--wait")
	return s
}

func (s *soakCluster) stepsAndAnalysis() string {
	return `"steps":[{"setWeight":50},{"hold":"2s"}],"analysis":{"background":{"metrics":[{"name":"errors","scope":"global","interval":"1s",
		"failureCondition":"result > 0.05","web":{"url":"` + s.metricSourceURL + `","jsonPath":"$.errors"}}]}}`
}

// sendRequest returns the body of a successful response. header holds pairs of a name and a value.
func (s *soakCluster) sendRequest(method, url, token, body string, header ...string) ([]byte, error) {
	request, err := http.NewRequestWithContext(context.Background(), method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := s.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, data)
	}
	return data, err
}

// sendAdminRequest sends a request of step i to the servers in turn, with the admin token.
func (s *soakCluster) sendAdminRequest(i int, method, path, body string, header ...string) ([]byte, error) {
	node := s.nodes[i%len(s.nodes)]
	return s.sendRequest(method, node.url+"/api/v1/"+path, node.adminToken, body, header...)
}

// putFlag writes a definition that differs from that of every other step.
func (s *soakCluster) putFlag(i int, key string, header ...string) ([]byte, error) {
	return s.sendAdminRequest(i, http.MethodPut, "config/feature-flags/"+key, fmt.Sprintf(`{"key":%q,"type":"boolean","enabled":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"},
		"rules":[{"id":"listed","if":[{"attribute":"targetingKey","operator":"in","values":["user-%07d"]}],"then":{"variant":"on"}}]}`,
		key, i),
		append(header, "Idempotency-Key", fmt.Sprint(key, "-", i))...)
}

func (s *soakCluster) editFlag(i int) error {
	_, err := s.putFlag(i, fmt.Sprint("edited-", i%soakFlagCount))
	return err
}

func (s *soakCluster) createAndDeleteFlag(i int) error {
	key := fmt.Sprintf("deleted-%06d", i)
	_, err := s.putFlag(i, key)
	if err == nil {
		_, err = s.sendAdminRequest(i, http.MethodDelete, "config/feature-flags/"+key, "", "Hoist-Confirm", "true")
	}
	return err
}

func (s *soakCluster) writeGuardedFlag(i int) error {
	_, err := s.putFlag(i, fmt.Sprint("guarded-", i%soakFlagCount), "Hoist-Guard", "2s")
	return err
}

func (s *soakCluster) startRollout(i int) error {
	key := fmt.Sprint("rollout-", i%soakFlagCount)
	_, err := s.putFlag(i, key)
	if err == nil {
		_, err = s.sendAdminRequest(i, http.MethodPost,
			"rollouts", fmt.Sprintf(`{"name":%q,"flag":%[1]q,"target":{"variant":"on"},%s}`, key, s.stepsAndAnalysis()))
	}
	return err
}

func (s *soakCluster) runChangeRequest(i int) error {
	data, err := s.putFlag(i, fmt.Sprint("reviewed-", i%soakFlagCount), "Hoist-Change", "List another user")
	if err != nil {
		return err
	}
	var opened struct{ ChangeID string }
	if err := json.Unmarshal(data, &opened); err != nil {
		return err
	}
	path := "config/approvals/" + opened.ChangeID
	if _, err := s.sendRequest(http.MethodPost, s.nodes[i%len(s.nodes)].url+"/api/v1/"+path+"/approve", s.approverToken, "{}"); err != nil {
		return err
	}
	_, err = s.sendAdminRequest(i, http.MethodPost, path+"/apply", "{}")
	return err
}

// urls returns the addresses of the servers, and last that of the edge.
func (s *soakCluster) urls() []string {
	return []string{s.nodes[0].url, s.nodes[1].url, s.nodes[2].url, s.edgeURL}
}

// evaluateNewUser sends a new user to every server and to the edge, because each keeps its own recent contexts.
func (s *soakCluster) evaluateNewUser(i int) error {
	for _, url := range s.urls() {
		body := fmt.Sprintf(`{"context":{"targetingKey":"user-%07d","plan":"pro"}}`, i)
		if _, err := s.sendRequest(http.MethodPost, url+"/ofrep/v1/evaluate/flags/checkout", s.nodes[0].serverToken, body); err != nil {
			return err
		}
	}
	return nil
}

// connectSDKClient runs an SDK client under a new instance name, as a short job would.
func (s *soakCluster) connectSDKClient(i int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	urls := s.urls()
	flags, err := client.Open(ctx, client.Config{Addr: urls[i%len(urls)], Token: s.nodes[0].serverToken, Application: "job",
		Instance: fmt.Sprintf("job-%06d", i), SampleContexts: true})
	if err != nil {
		return err
	}
	flags.Bool(fmt.Sprint("edited-", i%soakFlagCount), false, evaluator.NewContext(fmt.Sprintf("job-user-%06d", i)))
	return flags.Close()
}

// liveHeaps returns the live heap of each server and of the edge, in bytes. It takes the least of several samples, because snapshots and
// running rollouts hold memory for a while. If HOIST_SOAK_PROFILES names a folder, it saves the heap profiles of the servers there.
func (s *soakCluster) liveHeaps(t *testing.T, half int) []float64 {
	least := slices.Repeat([]float64{math.Inf(1)}, len(s.urls()))
	for range 10 {
		time.Sleep(time.Second)
		for i, node := range s.nodes {
			least[i] = min(least[i], s.readNumber(t, node.url+"/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc ="))
		}
		least[len(s.nodes)] = min(least[len(s.nodes)], s.edgeHeap(t))
	}
	if folder := os.Getenv("HOIST_SOAK_PROFILES"); folder != "" {
		for i, node := range s.nodes {
			profile, err := s.sendRequest(http.MethodGet, node.url+"/debug/pprof/heap?gc=1", node.adminToken, "")
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(folder, fmt.Sprintf("server%d-half%d.pprof", i+1, half+1)), profile, 0o600))
		}
	}
	return least
}

// edgeHeap returns the live heap of the edge, which serves no profiles. Requests for its metrics produce garbage until it has collected
// twice. With its GOGC of 50, it starts the next collection at 1.5 times the live heap.
func (s *soakCluster) edgeHeap(t *testing.T) float64 {
	collections := func() float64 { return s.readNumber(t, s.edgeURL+"/metrics", "go_gc_duration_seconds_count") }
	for want := collections() + 2; collections() < want; {
		time.Sleep(time.Millisecond)
	}
	return s.readNumber(t, s.edgeURL+"/metrics", "go_memstats_next_gc_bytes") / 1.5
}

// readNumber returns the number on the line of a response that starts with the label.
func (s *soakCluster) readNumber(t *testing.T, url, label string) float64 {
	// a pooled compressor holds about 1 MB
	body, err := s.sendRequest(http.MethodGet, url, s.nodes[0].adminToken, "", "Accept-Encoding", "identity")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(body), "\n"+label)
	require.True(t, found, "%s has no line %q", url, label)
	var figure float64
	_, err = fmt.Sscan(rest, &figure)
	require.NoError(t, err)
	return figure
}
