package providers

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// manualYAMLBlocks returns the YAML examples under a heading of the manual page.
func manualYAMLBlocks(t *testing.T, heading string) (blocks []string) {
	page, err := os.ReadFile("../../../../docs/guides/metric-sources.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, match := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// planWithMetrics returns a plan with a YAML list of metrics.
func planWithMetrics(metrics string) (*model.Plan, error) {
	return rollout.ParsePlan(
		[]byte("name: p\nflag: f\ntarget: {variant: new}\nsteps: [{setWeight: 10}, {hold: 1h}]\nanalysis:\n  background:\n    metrics:\n" +
			regexp.MustCompile("(?m)^").ReplaceAllString(metrics, "      ")))
}

// canaryTraffic is what the application has reported for the canary. A negative count is a series that does not exist.
type canaryTraffic struct{ errors, total int }

// sourceScenario is a situation of a metric source, and the phase that a rollout must reach in it.
type sourceScenario struct {
	name string
	canaryTraffic
	want model.Phase
}

const (
	errorResponseScenario = "error reply"
	fewRequestsScenario   = "few requests"
	throttlingScenario    = "throttling"
)

var sourceScenarios = []sourceScenario{
	{"many errors", canaryTraffic{25, 100}, model.PhaseRolledBack},
	{"few errors", canaryTraffic{1, 100}, model.PhaseCompleted},
	{"zero errors", canaryTraffic{0, 100}, model.PhaseCompleted},
	{"no error series", canaryTraffic{-1, 100}, model.PhaseCompleted},
	{"zero requests", canaryTraffic{0, 0}, model.PhasePaused},
	{"zero requests and no error series", canaryTraffic{-1, 0}, model.PhasePaused},
	{fewRequestsScenario, canaryTraffic{0, 3}, model.PhasePaused},
	{"no series", canaryTraffic{-1, -1}, model.PhasePaused},
	{"errors without a completed request", canaryTraffic{30, 0}, model.PhaseRolledBack},
	{errorResponseScenario, canaryTraffic{0, 100}, ""},
	{throttlingScenario, canaryTraffic{0, 100}, model.PhasePaused},
}

// metricBackend returns the handler of a metric source in the scenario with the given index.
type metricBackend func(t *testing.T, scenario int) http.Handler

// recipe is an entry of metrics_file and a list of metrics from the manual, with the system that serves them.
type recipe struct {
	blocks    []string
	request   []string // patterns for the request line, the headers and the body
	backend   metricBackend
	rejection string // part of the source's error reply
}

// recipeBlocksFromFile returns the blocks of a recipe for the first metric of a plan file, or of the first YAML example of a page.
func recipeBlocksFromFile(t *testing.T, path string) []string {
	text, err := os.ReadFile("../../../../" + path)
	require.NoError(t, err)
	if _, block, ok := strings.Cut(string(text), "```yaml\n"); ok {
		block, _, _ = strings.Cut(block, "```")
		text = []byte("name: p\nflag: f\ntarget: {variant: new}\n" + block)
	}
	plan, err := rollout.ParsePlan(text)
	require.NoError(t, err)
	metric := *plan.Metrics()[0]
	metric.Prometheus.Address, metric.Prometheus.Source = "", "p"
	return []string{"p: {url: 'http://prometheus'}", "- " + string(model.MustEncode(metric))}
}

// Each recipe of the manual drives a rollout in every scenario.
func TestRecipes_DecideRollouts_Long(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	variables := map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_ACCESS_KEY_ID": "AKID", "AWS_SECRET_ACCESS_KEY": "aws-secret",
		"AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	const basic = "Basic aG9pc3Q6dGhlLXNlY3JldA=="
	prometheus, influxDB := startPrometheus(t), startInfluxDB(t)
	recipes := map[string]recipe{
		"Metric sources": {
			nil,
			[]string{"^POST /api/v1/query([?]nocache=1)? ", "variant%3D%22new%22|query=count%28"},
			prometheus,
			"parse error",
		},
		"Datadog": {
			nil,
			[]string{
				"^POST /api/v2/query/scalar ",
				`Dd-Api-Key:\[the-secret\]`,
				`Dd-Application-Key:\[the-secret\]`,
				`shop.errors\{flag:f,variant:new\}`,
			},
			mockDatadog,
			"unable to parse",
		},
		"New Relic": {
			nil, []string{"^POST /graphql ", `Api-Key:\[the-secret\]`, `Content-Type:\[application/json\]`, "variant = 'new'"},
			mockNewRelic, "NRQL Syntax Error",
		},
		"Mimir": {
			nil, []string{"^POST /prometheus/api/v1/query([?]nocache=1)? ", `X-Scope-Orgid:\[shop\]`, basic}, prometheus, "parse error",
		},
		"Amazon Managed Service for Prometheus": {nil, []string{
			"^POST /workspaces/ws-[^/]+/api/v1/query([?]nocache=1)? ", `AWS4-HMAC-SHA256 Credential=AKID/\d+/eu-west-1/aps/aws4_request`,
		},
			prometheus, "parse error"},
		"InfluxDB": {nil, []string{`^GET /query\?db=shop&q=SELECT%20\S*'new'\S*%3E`, basic}, influxDB, "database not found"},
	}
	page, err := os.ReadFile("../../../../docs/guides/metric-sources.md")
	require.NoError(t, err)
	for _, heading := range regexp.MustCompile("(?m)^### (.*)").FindAllStringSubmatch(string(page), -1) {
		require.Contains(t, recipes, heading[1], "a recipe has no test")
	}
	for _, path := range []string{"docs/guides/guards.md", "examples/pipeline/checkout.yaml"} {
		recipes[path] = recipe{recipeBlocksFromFile(t, path), nil, prometheus, "parse error"}
	}
	for name, r := range recipes {
		if r.blocks == nil {
			r.blocks = manualYAMLBlocks(t, name)
		}
		for i, s := range sourceScenarios {
			if name == "docs/guides/guards.md" && s.name == fewRequestsScenario {
				continue // a guard shortens its window, and reports missing data as critical
			}
			t.Run(name+"/"+s.name, func(t *testing.T) { r.testRolloutAgainstSource(t, s, r.backend(t, i)) })
		}
	}
}

func TestRecipes_HealthEndpointDecidesRollout_Long(t *testing.T) {
	for status, want := range map[int]model.Phase{http.StatusOK: model.PhaseCompleted, http.StatusServiceUnavailable: model.PhaseRolledBack} {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"status":%q}`, map[bool]string{true: "UP", false: "DOWN"}[status == http.StatusOK])
		}))
		defer service.Close()
		plan, err := planWithMetrics(strings.ReplaceAll(manualYAMLBlocks(t, "Health endpoints")[0], "http://shop:8080", service.URL))
		require.NoError(t, err)
		require.Equal(t, want, runRollout(t, Open(http.DefaultTransport), plan).Phase)
	}
}

func TestRecipes_PartialResponseDoesNotPass_Long(t *testing.T) {
	for name, reply := range map[string]string{
		"Datadog":   `{"data":{"attributes":{"columns":[{"name":"bad","values":[]},{"name":"total","values":[100]}]}},"errors":"query timed out"}`,
		"New Relic": `{"data":{"actor":{"account":{"nrql":{"results":[{"bad":0,"total":100}]}}}},"errors":[{"message":"query timed out"}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			source := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, reply) })
			recipe{blocks: manualYAMLBlocks(t, name), rejection: "query timed out"}.testRolloutAgainstSource(t,
				sourceScenario{name: errorResponseScenario, want: model.PhasePaused}, source)
		})
	}
}

// testRolloutAgainstSource runs a rollout with the recipe's first metric against a source.
func (r recipe) testRolloutAgainstSource(t *testing.T, s sourceScenario, source http.Handler) {
	var requests atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		requests.Add(1)
		body, _ := io.ReadAll(request.Body)
		for _, pattern := range r.request {
			assert.Regexp(t, pattern, fmt.Sprintln(request.Method, request.RequestURI, request.Header, string(body)))
		}
		if request.Body = io.NopCloser(bytes.NewReader(body)); s.name != throttlingScenario {
			source.ServeHTTP(w, request)
			return
		}
		if request.Header.Get("DD-API-KEY") != "" {
			w.Header().Set("X-RateLimit-Reset", "600")
		} else {
			w.Header().Set("Retry-After", "600")
		}
		http.Error(w, `{"errors": ["Too many requests for the-secret"]}`, http.StatusTooManyRequests)
	}))
	defer front.Close()
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("the-secret\n"), 0o600))
	require.Len(t, r.blocks, 2)
	file := regexp.MustCompile(`https?://[\w.:-]+`).ReplaceAllString(r.blocks[0], front.URL)
	registry, err := access.Parse([]byte(regexp.MustCompile(`/etc/hoist/[\w.-]+`).ReplaceAllString(file, secret)))
	require.NoError(t, err)
	plan, err := planWithMetrics(r.blocks[1])
	require.NoError(t, err)
	require.Empty(t, rollout.Warnings(plan))
	for _, m := range plan.Metrics() {
		require.NoError(t, registry.Allows(m.Provider()))
		require.True(t, querywindow.Of(nil, m).CanShorten(), "hoist cannot read the window")
	}
	plan.Analysis.Background.Metrics = plan.Analysis.Background.Metrics[:1]

	got := runRollout(t, Open(registry), plan)
	metric := got.Runs[0].Metrics[0]
	last := metric.Newest()
	if s.want != "" {
		require.Equal(t, s.want, got.Phase, "%+v", last)
	}
	switch s.name {
	case errorResponseScenario:
		require.Zero(t, metric.Count, "%+v", last)
		require.Contains(t, last.Detail, r.rejection)
	case throttlingScenario:
		require.Equal(t, 1, metric.Errors)
		require.EqualValues(t, 1, requests.Load())
		require.Contains(t, last.Detail, "Too many requests")
		require.Equal(t, strings.Contains(file, "_file") && !strings.HasPrefix(file, "prometheus"),
			strings.Contains(last.Detail, "[redacted]"), last.Detail)
	default:
		require.Zero(t, metric.Errors, "%+v", last)
	}
}

// runRollout shortens the hold of a plan with one weight, and runs it for at least eight intervals.
func runRollout(t *testing.T, sources rollout.Sources, plan *model.Plan) *model.Rollout {
	m := plan.Metrics()[0]
	plan.Steps[1].Hold.For = 3*m.Interval + m.InitialDelay
	const firstData = 3 * time.Minute // longer than a new rollout waits for its series
	return runPlan(t, func(model.Percent) rollout.Sources { return sources }, plan, max(8*m.Interval.Of(), firstData))
}

// runPlan acts as the controller of a rollout until it ends or a limit of virtual time has passed, verifies that each measurement replays,
// and returns the rollout.
func runPlan(t *testing.T, sourcesAt func(weight model.Percent) rollout.Sources, plan *model.Plan, limit time.Duration) *model.Rollout {
	store, scope, now := fsm.NewStore(), model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}, time.Now()
	apply := func(p fsm.Proposal, c fsm.Command) fsm.Receipt {
		command, err := fsm.EncodeCommand(c)
		require.NoError(t, err)
		index := store.State().Index() + 1
		p.RequestID, p.Actor.Kind, p.At, p.Command = fmt.Sprint(index), model.ActorSystem, now.UnixMilli(), command
		outcome := store.Apply([]fsm.Entry{{Index: index, Term: 1, Data: p.Encode()}})[0]
		require.NoError(t, outcome.Err)
		return outcome.Receipt
	}
	for _, c := range fsm.BootstrapCommands("server", "cluster", "epoch") {
		apply(fsm.Proposal{}, c)
	}
	flag, err := evaluator.DecodeFlag(
		[]byte(`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"new","value":true},{"key":"old","value":false}],
		"off":"old","default":{"variant":"old"}}`))
	require.NoError(t, err)
	apply(fsm.Proposal{}, fsm.PutFlag{Scope: scope, Flag: flag})
	interval := plan.Metrics()[0].Interval
	id := model.RolloutID(plan.Name, apply(fsm.Proposal{}, fsm.StartRollout{Scope: scope, Plan: plan}).Revision)
	verifier := rollout.Verifier{Plan: plan, Read: Parse}
	for end := now.Add(limit); ; {
		env, _ := store.State().Environment(scope.Tenant, scope.Environment)
		r, _ := env.Rollout(id)
		if !r.Phase.Live() || now.After(end) {
			return r
		}
		if d := rollout.Decide(now, r, rollout.Gates{Version: fsm.StateVersion}); d.Action != "" {
			apply(fsm.Proposal{ControllerTerm: 1, ExpectedRevision: &r.Revision}, fsm.TransitionRollout{
				Scope: scope, ID: id, Action: d.Action, Seq: r.Seq + 1, Pause: d.Pause, Rule: d.Rule,
			})
			continue
		}
		now = now.Add(interval.Of())
		for _, run := range r.OpenRuns() {
			var measured []model.MetricMeasured
			for i := range run.Metrics {
				m := sourcesAt(r.Weight).Measure(t.Context(), scope.Environment, r, run, &run.Metrics[i])
				require.Empty(t, verifier.Measured(&model.MeasuredRecord{
					Run: run.ID, Kind: run.Kind, Metric: run.Metrics[i].Name, Measurement: m.Measurement,
					Raw: m.Raw, StableRaw: m.StableRaw,
				}).Doubt)
				measured = append(measured, m)
			}
			apply(fsm.Proposal{ControllerTerm: 1}, fsm.Measured{
				Rollouts: []fsm.RolloutMeasured{{Scope: scope, ID: id, Metrics: measured}},
			})
		}
	}
}

func TestNamedSource_ServesBurnRatesAndBudgets_Long(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1,"0.5"]}]}}`)
	}))
	defer mock.Close()
	registry, err := access.Parse([]byte("p: {url: '" + mock.URL + "'}"))
	require.NoError(t, err)
	const settings = `{source: p, objective: 0.999, bad: "b[{{window}}]", total: "t[{{window}}]"}`
	budget, err := rollout.ParseBudget([]byte(settings))
	require.NoError(t, err)
	require.Equal(t, model.BurnExhausted, Open(registry).MeasureBudget(t.Context(), "dev", budget).Tier)
	plan, err := planWithMetrics("- {name: m, interval: 1m, scope: global, burnRate: " + settings + "}")
	require.NoError(t, err)
	require.Equal(t, model.VerdictFailed,
		Open(registry).Probe(t.Context(), "dev", model.NewRollout(plan, model.TargetDefault, "old"), plan.Metrics())[0].Measurement.Verdict)
}

func TestParsePlan_ValidatesRequests_Long(t *testing.T) {
	for provider, want := range map[string]string{
		`prometheus: {source: s, address: "http://h", query: q}`: "either source or address",
		`prometheus: {address: "source://s", query: q}`:          "expected an http or https URL",
		`web: {source: "s/x"}`:                                   "invalid key",
		`web: {source: s, path: "@other/x"}`:                     "invalid path",
		`web: {url: "http://h", path: /x}`:                       "set source",
		`web: {source: s, method: DELETE}`:                       "GET, POST",
		`web: {source: s, method: GET, body: "{}"}`:              "has no body",
		`web: {source: s, contentType: text/plain}`:              "set body",
		`web: {source: s, body: '{"a": {{args.typo}}}'}`:         `"typo" is not defined`,
		`web: {source: s, body: '{"a": }'}`:                      "not valid JSON",
		`web: {source: s, path: "?t={{time.unix - soon}}"}`:      "invalid placeholder",
		`web: {source: s, path: "?t={{time.now}}"}`:              "invalid placeholder",
	} {
		_, err := planWithMetrics("- {name: m, interval: 1m, scope: global, successCondition: result == 1, " + provider + "}")
		require.ErrorContains(t, err, want, provider)
	}
}
