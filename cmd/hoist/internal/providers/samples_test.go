package providers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

var (
	sampleBlock   = regexp.MustCompile("(?s)```(?:yaml|hcl|terraform)\n(.*?)```")
	helpPlan      = regexp.MustCompile("(?s)\n(  kind: RolloutPlan\n.*?)`")
	terraformPlan = regexp.MustCompile(
		`(?s)list = (\[.*?\]), hold = ("\w+").*?metrics = \[\{\n(.*?) +prometheus = .*?<<-EOT\n(.*?)\n +EOT`)
	prometheusMetric = regexp.MustCompile(`(?s)Condition\b.*\bprometheus *[:=]`)
	planIdentity     = regexp.MustCompile(`(?m)^(kind|name|flag|target):.*\n`)
	stableComparison = regexp.MustCompile("`(result\\[0\\] [^`]*stable\\[0\\][^`]*)`")
)

// findPrometheusSamples returns the Prometheus plans of the manual, the help and the examples as YAML, by their place. A comparison in the
// text becomes the condition of the manual's error ratio.
func findPrometheusSamples(t *testing.T) map[string]string {
	const root = "../../../../"
	samples := map[string]string{}
	errorRatio := manualYAMLBlocks(t, "Metric sources")[1]
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md", "examples/*/*.yaml", "cmd/*/*/cli/*/rollout_start.go"} {
		paths, err := filepath.Glob(root + pattern)
		require.NoError(t, err)
		require.NotEmpty(t, paths, pattern)
		for _, path := range paths {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			var blocks []string
			switch text := string(data); {
			case strings.HasSuffix(path, ".yaml"):
				blocks = []string{text}
			case strings.HasSuffix(path, ".go"):
				blocks = []string{regexp.MustCompile("(?m)^  ").ReplaceAllString(helpPlan.FindStringSubmatch(text)[1], "")}
			default:
				for _, match := range sampleBlock.FindAllStringSubmatch(text, -1) {
					blocks = append(blocks, match[1])
				}
				for _, match := range stableComparison.FindAllStringSubmatch(text, -1) {
					blocks = append(blocks, strings.Replace(errorRatio, "result[0] > 0.05", match[1], 1))
				}
			}
			for i, block := range blocks {
				if prometheusMetric.MatchString(block) {
					samples[fmt.Sprint(strings.TrimPrefix(path, root), "#", i)] = completePlan(block)
				}
			}
		}
	}
	return samples
}

// completePlan converts a plan, a template, a Terraform resource or a list of metrics to a plan for the flag of runPlan.
func completePlan(sample string) string {
	const withMetrics = "generate: {list: %s, hold: %s}\nanalysis:\n  background:\n    metrics:\n%s"
	if m := terraformPlan.FindStringSubmatch(sample); m != nil {
		fields := regexp.MustCompile(` += `).ReplaceAllString(m[3], ": ")
		sample = fmt.Sprintf(withMetrics, m[1], m[2], fmt.Sprintf("    - prometheus: {source: p, query: %q}\n%s", m[4], fields))
	} else if strings.HasPrefix(sample, "- ") {
		sample = fmt.Sprintf(withMetrics, "[5, 50, 100]", "10m", "    "+strings.ReplaceAll(sample, "\n", "\n    "))
	}
	return "name: p\nflag: f\ntarget: {variant: new}\n" + planIdentity.ReplaceAllString(sample, "")
}

// serviceLoad is the traffic of a service, and the fractions of the candidate's requests that fail or are slow. The stable variant fails
// 0.5 % of its requests.
type serviceLoad struct{ perSecond, failing, slow float64 }

var (
	healthyLoad  = serviceLoad{50, 0.012, 0} // more than twice the stable ratio, as happens by chance
	flawlessLoad = serviceLoad{50, 0, 0}
	failingLoad  = serviceLoad{50, 0.2, 0}
	slowLoad     = serviceLoad{50, 0.005, 0.2}
	sparseLoad   = serviceLoad{0.1, 0, 0}

	sampleLoads   = []serviceLoad{healthyLoad, flawlessLoad, failingLoad, slowLoad, sparseLoad}
	sampleWeights = []model.Percent{0, 5_000, 10_000, 25_000, 50_000, model.All}
)

// endOfPeriod returns the end of the period in which the service had this load at a weight.
func (l serviceLoad) endOfPeriod(first time.Time, weight model.Percent) time.Time {
	return first.Add(time.Duration(slices.Index(sampleLoads, l)*len(sampleWeights)+slices.Index(sampleWeights, weight)) * 15 * time.Minute)
}

// writeSamples writes ten minutes of the service's metrics. A code that never occurred has no series.
func (l serviceLoad) writeSamples(out *strings.Builder, end time.Time, weight model.Percent) {
	counter := func(series string, perSecond float64) {
		for second := int64(0); second <= 600; second += 15 {
			fmt.Fprintf(out, "%s %d %d\n", series, int(perSecond*float64(second)), end.Unix()-600+second)
		}
	}
	candidate := l.perSecond * float64(weight) / float64(model.All)
	byCode := map[int]float64{}
	for variant, load := range map[string]serviceLoad{"new": {candidate, l.failing, l.slow}, "old": {l.perSecond - candidate, 0.005, 0}} {
		for code, fraction := range map[int]float64{200: 1 - load.failing, 500: load.failing} {
			if fraction == 0 {
				continue
			}
			labels, rate := fmt.Sprintf(`flag="f",variant=%q,code="%d"`, variant, code), load.perSecond*fraction
			byCode[code] += rate
			counter("flag_request_seconds_count{"+labels+"}", rate)
			for bound, below := range map[string]float64{"0.25": 1 - load.slow, "2.5": 1, "+Inf": 1} {
				counter(fmt.Sprintf("flag_request_seconds_bucket{%s,le=%q}", labels, bound), rate*below)
			}
		}
	}
	for code, rate := range byCode {
		counter(fmt.Sprintf(`http_requests_total{code="%d"}`, code), rate)
	}
	counter(`flag_request_seconds_count{flag="other",variant="new",code="500"}`, 50) // fails a query that mixes flags
}

// pastSource evaluates every query at one time in the past. The result cannot change, so it sends each query once.
type pastSource struct {
	rollout.Source
	at        time.Time
	responses map[string]rollout.Response
}

func (s pastSource) Query(ctx context.Context, q rollout.Query) (response rollout.Response, err error) {
	q.At = s.at
	key := fmt.Sprint(q.At, q.Text)
	if known, ok := s.responses[key]; ok {
		return known, nil
	}
	if response, err = s.Source.Query(ctx, q); err == nil {
		s.responses[key] = response
	}
	return response, err
}

// Each sample runs with its printed steps and windows in virtual time. A real Prometheus has a period for each load and weight.
func TestSamplePlans_RunToTheirEndAgainstPrometheus_Long(t *testing.T) {
	if skip := skippingBackendIfMissing("prometheus", "promtool"); skip != nil {
		skip(t, 0)
	}
	first := time.Now().Add(-24 * time.Hour).Truncate(time.Hour)
	var series strings.Builder
	for _, load := range sampleLoads {
		for _, weight := range sampleWeights {
			load.writeSamples(&series, load.endOfPeriod(first, weight), weight)
		}
	}
	registry, err := access.Parse([]byte("p: {url: 'http://" + startPrometheusWithSamples(t, series.String()) + "'}"))
	require.NoError(t, err)
	source, responses, samples := Open(registry).Default, map[string]rollout.Response{}, findPrometheusSamples(t)
	require.GreaterOrEqual(t, len(samples), 12)
	for place, sample := range samples {
		t.Run(place, func(t *testing.T) {
			plan, err := rollout.ParsePlan([]byte(sample))
			require.NoError(t, err, sample)
			require.Empty(t, rollout.Warnings(plan))
			for _, m := range plan.Metrics() {
				m.Prometheus.Address, m.Prometheus.Source = "", "p"
				require.True(t, querywindow.Of(nil, m).CanShorten(), "hoist cannot read the window of %s", m.Name)
			}
			check := func(partial, full serviceLoad, want model.Phase) {
				r := runPlan(t, func(weight model.Percent) rollout.Sources {
					require.Contains(t, sampleWeights, weight)
					load := partial
					if weight == model.All {
						load = full
					}
					return rollout.Sources{Prometheus: pastSource{source, load.endOfPeriod(first, weight), responses}}
				}, plan, 3*time.Hour)
				require.Equal(t, want, r.Phase, "%+v, and %+v at 100 %%: %s at %s", partial, full, r.Reason, r.Weight)
				require.Zero(t, r.Runs[0].Metrics[0].Errors)
			}
			check(healthyLoad, healthyLoad, model.PhaseCompleted)
			check(flawlessLoad, flawlessLoad, model.PhaseCompleted)
			check(failingLoad, failingLoad, model.PhaseRolledBack)
			check(healthyLoad, failingLoad, model.PhaseRolledBack)
			if strings.Contains(sample, "histogram_quantile") {
				check(slowLoad, healthyLoad, model.PhaseRolledBack)
				check(healthyLoad, slowLoad, model.PhaseRolledBack)
			}
			if !strings.HasPrefix(place, "docs/guides/guards.md") { // a guard shortens its window, and reports missing data as critical
				check(sparseLoad, sparseLoad, model.PhasePaused)
			}
		})
	}
}
