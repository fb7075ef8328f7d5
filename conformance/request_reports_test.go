package conformance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// 1,000 processes of 50 applications report requests in every group of both variants of ten rollouts, which the server also evaluates.
func TestRequestReports_CostLittleOfAServer(t *testing.T) {
	if os.Getenv("HOIST_BENCH_REPORTS") == "" {
		t.Skip("it measures for over a minute; run it with: make bench-reports")
	}
	const processes, rounds, interval = 1000, 14, 5 * time.Second
	s := startDevServer(t, "../examples/shop")
	reports := make([]hoistv1.ReportUseRequest, 50)
	for i := range 10 {
		flag := fmt.Sprint("flag-", i)
		label := s.startCountedRollout(t, flag)
		for application := range reports {
			reports[application].Requests = append(
				reports[application].Requests,
				fullCounts(fmt.Sprint("app-", application), flag, label)...)
		}
	}
	client := hoistv1connect.NewSyncServiceClient(&http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: processes}}, s.url)
	cpuBefore, memoryBefore := s.readUsage(t)
	began := time.Now()
	var sending sync.WaitGroup
	for n := range processes * rounds {
		time.Sleep(time.Until(began.Add(time.Duration(n) * interval / processes)))
		sending.Go(func() {
			ctx, call := connect.NewClientContext(t.Context())
			call.RequestHeader().Set("Authorization", "Bearer "+s.serverToken)
			_, err := client.ReportUse(ctx, &reports[n%len(reports)])
			assert.NoError(t, err)
		})
	}
	sending.Wait()
	cpuAfter, memoryAfter := s.readUsage(t)
	cpu, memory := 100*(cpuAfter-cpuBefore)/(rounds*interval).Seconds(), (memoryAfter-memoryBefore)/1e6
	t.Logf("%.1f %% of a core, and %.1f MB more resident memory", cpu, memory)
	assert.Contains(t, s.runCLI(t, "rollout", "status", "flag-0"), "and 48 more")
	assert.Less(t, cpu, 45.0, "percent of a core")
	assert.Less(t, memory, 70.0, "MB; resident memory varies with the time of the last collection")
}

// startCountedRollout creates a flag, starts a rollout that counts its requests, and returns the label of its first weight.
func (s server) startCountedRollout(t *testing.T, flag string) string {
	plan := filepath.Join(t.TempDir(), "plan.yaml")
	require.NoError(t, os.WriteFile(plan, fmt.Appendf(nil, `{name: %s, flag: %[1]s, target: {variant: "on"},
  steps: [setWeight: 50, hold: 1h], analysis: {background: {metrics: [{name: requests, requests: {}}]}}}`, flag), 0o600))
	s.runCLI(t, "flag", "create", flag, "--default", "off", "--enabled")
	var started struct{ Rollout struct{ ID string } }
	require.NoError(t, json.Unmarshal([]byte(s.runCLI(t, "rollout", "start", plan, "-o", "json")), &started))
	return "rollout/" + started.Rollout.ID + "/1.0+requests"
}

func fullCounts(application, flag, label string) (entries []*hoistv1.RequestCounts) {
	for _, variant := range []string{"on", "off"} {
		entry := &hoistv1.RequestCounts{Application: application, Flag: flag, Label: label, Variant: variant, Classified: true}
		for group := range uint32(16) {
			entry.Groups = append(
				entry.Groups,
				&hoistv1.RequestGroup{Group: group, Durations: []uint32{15, 29, 4, 1}, Failed: 1, Redirects: 2},
			)
		}
		entries = append(entries, entry)
	}
	return entries
}

// readUsage returns the CPU time and the resident memory of the server's process on Linux.
func (s server) readUsage(t *testing.T) (seconds, bytes float64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", s.pid))
	require.NoError(t, err)
	field := func(number int) float64 {
		value, err := strconv.ParseFloat(strings.Fields(string(stat))[number-1], 64)
		require.NoError(t, err)
		return value
	}
	const userTicks, systemTicks, residentPages, ticksPerSecond = 14, 15, 24, 100
	return (field(userTicks) + field(systemTicks)) / ticksPerSecond, field(residentPages) * float64(os.Getpagesize())
}
