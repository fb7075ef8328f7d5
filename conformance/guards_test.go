package conformance

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// canaryScenario is a column of the guard table: the state of a canary and its monitoring. It also names the cell's flag and route.
type canaryScenario string

// Every provider has a cell for each of these.
const (
	healthy           canaryScenario = "healthy"
	returnsErrors     canaryScenario = "errors" // to every second request
	hangs             canaryScenario = "hangs"  // on every request; clients give up
	refusesConnection canaryScenario = "refused"
	noHealthyHost     canaryScenario = "no-healthy-host"
	noTraffic         canaryScenario = "no-traffic"
	notInstrumented   canaryScenario = "not-instrumented"
	notANumber        canaryScenario = "nan"
	providerDown      canaryScenario = "provider-down"
	noDataPass        canaryScenario = "no-data-pass" // no traffic, and the plan opts out
)

var requiredScenarios = []canaryScenario{
	healthy, returnsErrors, hangs, refusesConnection, noHealthyHost, noTraffic, notInstrumented, notANumber,
	providerDown, noDataPass,
}

// A provider has a cell for these if it can observe them.
const (
	halfHangs      canaryScenario = "half-hangs"      // on every second request; clients give up
	halfStaysOpen  canaryScenario = "half-stays-open" // likewise, but clients keep waiting
	healthyStreams canaryScenario = "healthy-streams" // responses never end; clients close them
)

// guardResult is what a cell's rollout must come to.
type guardResult struct {
	phase  string // paused: it waits for data beyond the end of its first hold
	detail string // a pattern for the newest measurement, which shows that the result has the intended cause
	// timesOut: the proxy's timeout turns waiting requests into errors, so on a slow machine a rollback may come first.
	timesOut bool
}

var completes = guardResult{phase: "completed"}

func rollsBack(detail string) guardResult { return guardResult{phase: "rolled_back", detail: detail} }
func pauses(detail string) guardResult    { return guardResult{phase: "paused", detail: detail} }

// guardProvider is a row of the guard table.
type guardProvider struct {
	name     string
	programs []string // programs
	// start runs the provider and the canaries until the test ends, and fills in the cells. Their flags exist, with the variants stable
	// and canary.
	start func(t *testing.T, s server, cells []*guardCase)
	want  map[canaryScenario]guardResult
}

// guardCase is one rollout.
type guardCase struct {
	scenario    canaryScenario
	metric      string                              // fields of the plan's metric, in YAML flow style
	sendRequest func(ctx context.Context, user int) // sends one request of a user
	prepare     func()                              // optional; runs when the first hold has begun, before the first request
}

func guardProviders() []guardProvider {
	const (
		noValue   = "has no value"
		failed    = `\b[1-9]\d* of \d+ requests`
		uncounted = `\b0 of 0 requests`
		silent    = `no requests reach \S+-v2`
		backlog   = `backlog of \S+-v2`
	)
	return []guardProvider{
		{"prometheus", []string{"prometheus"}, startPrometheusGuard(ratioMetric), map[canaryScenario]guardResult{
			healthy: completes, noDataPass: completes, returnsErrors: rollsBack("^$"), halfHangs: rollsBack("^$"), hangs: pauses(noValue),
			refusesConnection: pauses(noValue), noHealthyHost: pauses(noValue),
			noTraffic: pauses(noValue), notInstrumented: pauses(noValue),
			notANumber: pauses(noValue), providerDown: rollsBack("connection refused")}},
		{"burn-rate", []string{"prometheus"}, startPrometheusGuard(burnRateMetric), map[canaryScenario]guardResult{
			healthy: completes, noDataPass: completes, returnsErrors: rollsBack("burn rate exceeds"),
			halfHangs: rollsBack("burn rate exceeds"), hangs: pauses("no requests"),
			refusesConnection: pauses("no requests"), noHealthyHost: pauses("no requests"), noTraffic: pauses("no requests"),
			notInstrumented: pauses("no requests"), notANumber: pauses("no requests"), providerDown: rollsBack("connection refused")}},
		{"web", nil, startWebGuard, map[canaryScenario]guardResult{
			healthy: completes, noDataPass: completes, returnsErrors: rollsBack("^$"),
			halfHangs: rollsBack("^$"), hangs: rollsBack("deadline exceeded"),
			refusesConnection: rollsBack("connection refused"), noHealthyHost: rollsBack("503"), noTraffic: pauses(noValue),
			notInstrumented: pauses(noValue), notANumber: pauses("is NaN"), providerDown: rollsBack("connection refused")}},
		{"haproxy", []string{"haproxy"}, startProxyGuard(configureHAProxy), map[canaryScenario]guardResult{
			healthy: completes, healthyStreams: completes, noDataPass: completes,
			returnsErrors: rollsBack(failed), hangs: rollsBack(failed),
			halfHangs: rollsBack(failed), halfStaysOpen: pauses(backlog), refusesConnection: rollsBack(failed),
			noHealthyHost: rollsBack(failed),
			noTraffic:     pauses(uncounted), notInstrumented: pauses(uncounted),
			notANumber: pauses("is NaN"), providerDown: pauses(uncounted)}},
		{"envoy", []string{"envoy"}, startProxyGuard(configureEnvoy), map[canaryScenario]guardResult{
			healthy: completes, healthyStreams: completes, noDataPass: completes,
			returnsErrors: rollsBack(failed), hangs: rollsBack(failed),
			halfHangs: rollsBack(failed), refusesConnection: rollsBack(failed), noHealthyHost: pauses(silent),
			halfStaysOpen: {phase: "paused", detail: backlog, timesOut: true},
			noTraffic:     pauses(uncounted), notInstrumented: pauses("load_stats_config"),
			notANumber: pauses("is NaN"), providerDown: pauses(uncounted)}},
		{"grpc", nil, startProxyGuard(configureGRPC), map[canaryScenario]guardResult{
			healthy: completes, noDataPass: completes, returnsErrors: rollsBack(failed),
			hangs: rollsBack(failed), halfHangs: rollsBack(failed),
			halfStaysOpen: pauses(backlog), refusesConnection: pauses(silent), noHealthyHost: pauses(silent), noTraffic: pauses(uncounted),
			notInstrumented: pauses(uncounted), notANumber: pauses("is NaN"), providerDown: pauses(uncounted)}},
	}
}

// TestGuards_PassOnlyOnEvidence crosses every metric provider with every way a canary goes wrong. All cells run at once, whatever
// -parallel is, because they mostly wait.
func TestGuards_PassOnlyOnEvidence(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("needs Prometheus and proxies; run it with: make conformance")
	}
	var rows sync.WaitGroup
	for _, p := range guardProviders() {
		rows.Go(func() { t.Run(p.name, p.testEveryScenario) })
	}
	rows.Wait()
}

func (p guardProvider) testEveryScenario(t *testing.T) {
	skipUnlessInstalled(t, p.programs...)
	for _, s := range requiredScenarios {
		require.Contains(t, p.want, s)
	}
	var cells []*guardCase
	flags := "flags:\n"
	for _, s := range slices.Sorted(maps.Keys(p.want)) {
		require.Equal(t, s == healthy || s == healthyStreams || s == noDataPass, p.want[s] == completes, "whether %s may complete", s)
		cells = append(cells, &guardCase{scenario: s})
		flags += fmt.Sprintf("  - {key: %s, type: string, enabled: true, variants: [{key: stable, value: s}, {key: canary, value: c}], "+
			"\"off\": stable, default: {variant: stable}}\n", s)
	}
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(flags), 0o600))
	s := startDevServer(t, manifest)
	p.start(t, s, cells)
	var row sync.WaitGroup
	for _, c := range cells {
		row.Go(func() { t.Run(string(c.scenario), func(t *testing.T) { c.run(t, s, p.want[c.scenario]) }) })
	}
	row.Wait()
}

// The progress deadline of guardPlan shortens the wait for the first data of a metric.
const guardPlan = `{kind: RolloutPlan, name: %[1]s, flag: %[1]s, target: {variant: canary},
 steps: [{setWeight: 50}, {hold: 2s}, {setWeight: 100}, {hold: 2s}], progressDeadline: 10s,
 analysis: {background: {startingStep: 1, metrics: [{name: errors, interval: 1s, consecutiveErrorLimit: 0, %[2]s}]}}}`

// guardTimeout only bounds a failing cell. No result depends on how fast the machine is.
const guardTimeout = 3 * time.Minute

// run starts the cell's rollout and its traffic, and follows the rollout to its result.
func (c *guardCase) run(t *testing.T, s server, want guardResult) {
	ctx, cancel := context.WithTimeout(t.Context(), guardTimeout)
	var traffic sync.WaitGroup
	defer traffic.Wait()
	defer cancel()
	if c.scenario == noDataPass {
		c.metric += ", noData: pass"
	}
	rollouts := hoistv1connect.NewRolloutServiceClient(s.adminClient(), s.url)
	started, err := rollouts.Start(ctx, &hoistv1.StartRolloutRequest{
		Environment: "dev", Plan: fmt.Sprintf(guardPlan, c.scenario, c.metric),
	})
	require.NoError(t, err)
	startTraffic := sync.OnceFunc(func() {
		if c.prepare != nil {
			c.prepare()
		}
		if c.scenario == noTraffic || c.scenario == noDataPass {
			return
		}
		traffic.Go(func() {
			for user, pace := 0, time.Tick(50*time.Millisecond); ctx.Err() == nil; user++ {
				traffic.Go(func() { c.sendRequest(ctx, user) })
				<-pace
			}
		})
	})
	updates, err := rollouts.Watch(ctx, &hoistv1.WatchRolloutRequest{Environment: "dev", Id: started.GetRollout().GetId()})
	require.NoError(t, err)
	defer updates.Close()
	var r *hoistv1.Rollout
	for updates.Receive() {
		if r = updates.Msg().GetRollout(); want.reachedBy(r) {
			return
		}
		if r.GetStep() > 0 {
			startTraffic()
		}
		require.True(t, want == completes || r.GetWeight() < 100, "the canary was promoted: %v", r.GetRuns())
	}
	t.Fatalf("want %+v, got %s %s %s (%v): %v", want, r.GetPhase(), r.GetReason(), r.GetCause(), updates.Err(), r.GetRuns())
}

func (g guardResult) reachedBy(r *hoistv1.Rollout) bool {
	if g.timesOut && r.GetPhase() == "rolled_back" {
		return true
	}
	if r.GetPhase() != g.phase || len(r.GetRuns()) == 0 {
		return false
	}
	metric := r.GetRuns()[0].GetMetrics()[0]
	newest := metric.GetMeasurements()[len(metric.GetMeasurements())-1]
	if g.phase == "paused" && (metric.GetSuccessful() > 0 || !newest.GetAt().AsTime().After(r.GetHoldEnd().AsTime())) {
		return false
	}
	return regexp.MustCompile(g.detail).MatchString(newest.GetDetail())
}

// adminClient sends the server's admin token with every request.
func (s server) adminClient() connect.HTTPClient { return bearerClient(s.adminToken) }

type bearerClient string

func (c bearerClient) Do(r *http.Request) (*http.Response, error) {
	r.Header.Set("Authorization", "Bearer "+string(c))
	return http.DefaultClient.Do(r)
}
