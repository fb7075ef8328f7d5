package argo_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/argo"
)

// argoExamplesDir finds the folder of Argo examples beside the module; tests that need it are skipped without it.
func argoExamplesDir(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for range 6 {
		if at := filepath.Join(dir, "..", "shared", "data", "argo"); pathExists(filepath.Join(dir, "go.mod")) && pathExists(at) {
			return at
		}
		dir = filepath.Dir(dir)
	}
	t.Skip("the Argo examples are not beside this module")
	return ""
}

func pathExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

var webProviderYAML = []byte(`{web: {url: "http://m/{{args.cohort}}"}, successCondition: "result == 1"}`)

func providerOverrides() map[string][]byte {
	return map[string][]byte{"random-fail": webProviderYAML, "sleep-job": webProviderYAML, "sleep-job-rep": webProviderYAML}
}

func exampleInput(t *testing.T, file string) argo.Input {
	data, err := os.ReadFile(filepath.Join(argoExamplesDir(t), file))
	require.NoError(t, err)
	return argo.Input{File: file, Data: data, Flag: "f", Variant: "on", Lenient: true, Providers: providerOverrides(),
		Args: map[string]string{"rev": "1", "secret-url": "http://config.example.com/{{args.cohort}}"}}
}

// The steps of every example convert one to one.
func TestConvert_ExampleSteps(t *testing.T) {
	var index struct {
		Files []struct {
			File      string
			Documents []struct {
				Kind, Name, Strategy string
				Steps                []struct {
					Weight   *float64
					Hold     string
					Analysis any
				}
			}
		}
	}
	data, err := os.ReadFile(filepath.Join(argoExamplesDir(t), "index.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &index))
	converted := 0
	for _, f := range index.Files {
		for _, d := range f.Documents {
			if d.Kind != "Rollout" {
				continue
			}
			t.Run(f.File+"/"+d.Name, func(t *testing.T) {
				in := exampleInput(t, f.File)
				in.Rollout = d.Name
				plan, notes, err := argo.Convert(in)
				if f.File == "11-bluegreen-failing-gates.yaml" || f.File == "10-bluegreen-pre-and-post-analysis.yaml" ||
					f.File == "12-rollback-window.yaml" {
					require.ErrorContains(t, err, "not found; add its file or folder", "the template is in another file")
					return
				}
				require.NoError(t, err)
				require.NotEmpty(t, notes)
				converted++
				require.Len(t, plan.Steps, len(d.Steps))
				for i, s := range d.Steps {
					switch {
					case s.Weight != nil:
						require.InDelta(t, *s.Weight, float64(*plan.Steps[i].SetWeight)/1000, 1e-9)
					case s.Hold == "indefinite":
						require.True(t, plan.Steps[i].Hold.Forever())
					case s.Hold != "":
						var want model.Duration
						require.NoError(t, want.UnmarshalText([]byte(s.Hold)))
						require.Equal(t, want, plan.Steps[i].Hold.For)
					default:
						require.NotEmpty(t, plan.Steps[i].Analysis.Metrics)
					}
				}
			})
		}
	}
	require.GreaterOrEqual(t, converted, 6)
}

func TestConvert_ArgumentsAsNumbersAndDurations(t *testing.T) {
	plan, notes, err := argo.Convert(exampleInput(t, "06-background-args-starting-step.yaml"))
	require.NoError(t, err)
	m := plan.Analysis.Background.Metrics[0]
	require.Equal(t, 1, plan.Analysis.Background.StartingStep)
	require.Equal(t, model.Duration(10_000), m.Interval)
	require.Equal(t, model.Duration(10_000), m.InitialDelay)
	require.Equal(t, 2, m.FailureLimit)
	require.Equal(t, `result == "It worked!"`, m.SuccessCondition)
	require.Equal(t, "$.message", m.Web.JSONPath)
	require.Contains(t, notes, "Secret example-secret has no meaning for flags and was skipped")
	require.Contains(t, notes, "no metric uses the argument inconclusive-limit")
}

// An unsupported field is rejected with its name and line, and never dropped.
func TestConvert_RejectsUnsupportedFields(t *testing.T) {
	for field, text := range map[string]string{
		"spec.strategy.canary.trafficRouting":          "  strategy:\n    canary:\n      trafficRouting: {nginx: {}}\n      steps: [{setWeight: 5}, {pause: {}}]\n",
		"spec.strategy.canary.steps[1].setCanaryScale": "  strategy:\n    canary:\n      steps: [{setWeight: 5}, {setCanaryScale: {replicas: 1}}, {pause: {}}]\n",
		"spec.strategy.canary.steps[1].experiment":     "  strategy:\n    canary:\n      steps: [{setWeight: 5}, {experiment: {}}]\n",
		"spec.workloadRef":                             "  workloadRef: {name: x}\n  strategy:\n    canary:\n      steps: [{setWeight: 5}, {pause: {}}]\n",
		"spec.strategy.canary.steps[0].setMirrorRoute": "  strategy:\n    canary:\n      steps: [{setMirrorRoute: {}}, {setWeight: 5}, {pause: {}}]\n",
	} {
		data := "apiVersion: argoproj.io/v1alpha1\nkind: Rollout\nmetadata: {name: r}\nspec:\n" + text
		_, _, err := argo.Convert(argo.Input{File: "r.yaml", Data: []byte(data), Flag: "f", Variant: "on"})
		var rejected argo.FieldErrors
		require.ErrorAs(t, err, &rejected, field)
		require.Equal(t, field, rejected[0].Field)
		require.Positive(t, rejected[0].Line)
	}
}

func TestConvert_RejectsPodSettingsUnlessLenient(t *testing.T) {
	in := exampleInput(t, "01-canary-steps.yaml")
	in.Lenient = false
	_, _, err := argo.Convert(in)
	require.ErrorContains(t, err, "spec.replicas")
	require.ErrorContains(t, err, "--lenient")
	in = exampleInput(t, "04-inline-analysis.yaml")
	in.Providers = nil
	_, _, err = argo.Convert(in)
	require.ErrorContains(t, err, "no provider job")
}

func TestConvert_ReportsFileOfInvalidYAML(t *testing.T) {
	_, _, err := argo.Convert(argo.Input{File: "r.yaml", Data: []byte("a: [1"), Flag: "f", Variant: "on"})
	require.ErrorContains(t, err, "r.yaml:2: this is not YAML")
}

// rolloutYAML returns a Rollout with a canary and two templates: errors (error-rate) and latency (p99, p50).
func rolloutYAML(canary string) []byte {
	return []byte("kind: Rollout\nmetadata: {name: web}\nspec:\n  workloadRef: {name: web}\n  strategy:\n    canary:\n" + canary + `
---
kind: AnalysisTemplate
metadata: {name: errors}
spec:
  args: [{name: window, value: 1m}, {name: hash}]
  metrics: [{name: error-rate, interval: 30s, successCondition: "len(result) == 0 || result[0] < 0.05",
    provider: {prometheus: {address: "http://p/{{args.hash}}", query: 'errors{v="{{args.cohort}}"}[{{args.window}}]'}}}]
---
kind: AnalysisTemplate
metadata: {name: latency}
spec:
  metrics:
    - {name: p99, failureCondition: "result[0] > 1", provider: {prometheus: {address: "http://p", query: p99}}}
    - {name: p50, failureCondition: "result[0] > 1", provider: {prometheus: {address: "http://p", query: p50}}}
`)
}

const (
	backgroundAnalysisYAML = "      analysis: {startingStep: 2, templates: [{templateName: errors}], args: [{name: hash, valueFrom: {podTemplateHashValue: Latest}}]}\n"
	latencyStepFormat      = "{analysis: {templates: [{templateName: latency}], dryRun: [{metricName: %s}]}}"
)

func convertCanaryWithSampleTemplates(t *testing.T, canary string, change func(*argo.Input)) (*model.Plan, string, error) {
	t.Helper()
	in := argo.Input{File: "r.yaml", Data: rolloutYAML(canary), Flag: "f", Variant: "on", Lenient: true}
	if change != nil {
		change(&in)
	}
	plan, notes, err := argo.Convert(in)
	return plan, strings.Join(notes, "\n"), err
}

// In Argo a dry run applies to one analysis, and its pattern matches a substring of a name.
func TestConvert_DryRunAppliesToOneAnalysis(t *testing.T) {
	steps := backgroundAnalysisYAML + "      steps: [{setWeight: 5}, " + latencyStepFormat + ", {setWeight: 50}, {pause: {}}]"
	for pattern, want := range map[string][]string{`".*"`: {"p50", "p99"}, "p9": {"p99"}, `"^p.0$"`: {"p50"}} {
		plan, _, err := convertCanaryWithSampleTemplates(t, fmt.Sprintf(steps, pattern), nil)
		require.NoError(t, err, pattern)
		require.Equal(t, want, plan.Analysis.DryRun, pattern)
		require.False(t, plan.DryRun("error-rate"))
	}
	_, _, err := convertCanaryWithSampleTemplates(t, fmt.Sprintf(steps, "error-rate"), nil)
	require.ErrorContains(t, err, `steps[1].analysis.dryRun[0].metricName: "error-rate" matches no metric of its analysis`)
	_, _, err = convertCanaryWithSampleTemplates(t, fmt.Sprintf("      steps: [{setWeight: 5}, "+latencyStepFormat+
		", {setWeight: 50}, {analysis: {templates: [{templateName: latency}]}}]", "p99"), nil)
	require.ErrorContains(t, err, "metric p99 is dry-run here but not in another analysis")
}

func TestConvert_ZeroPauseIsNotManual(t *testing.T) {
	durations := map[string]model.Duration{
		"duration: 0": 1000, `duration: "0"`: 1000, "duration: 0s": 1000, "duration: 5": 5000, "": 0, "duration: null": 0,
	}
	for duration, want := range durations {
		plan, notes, err := convertCanaryWithSampleTemplates(t,
			"      steps: [{setWeight: 5}, {pause: {"+duration+"}}, {setWeight: 50}, {pause: {duration: 1m}}]", nil)
		require.NoError(t, err, duration)
		require.Equal(t, want, plan.Steps[1].Hold.For, duration)
		require.Equal(t, want == 1000, strings.Contains(notes, "steps[1].pause.duration is 0"), duration)
	}
}

// Dropping pod settings must not shift or change the following steps.
func TestConvert_LenientDropsPodSettings(t *testing.T) {
	plan, notes, err := convertCanaryWithSampleTemplates(t, backgroundAnalysisYAML+"      trafficRouting: {nginx: {stableIngress: web}}\n"+
		"      steps: [{setCanaryScale: {replicas: 1}}, {setWeight: 5}, {pause: {}}, {setCanaryScale: {matchTrafficWeight: true}}]", nil)
	require.NoError(t, err)
	require.Len(t, plan.Steps, 2)
	require.Equal(t, 1, plan.Analysis.Background.StartingStep)
	for _, left := range []string{"spec.workloadRef", "canary.trafficRouting", "steps[0].setCanaryScale", "steps[3].setCanaryScale"} {
		require.Contains(t, notes, left+" is about pods and was left out")
	}
}

// Outside a query, the variant replaces the hash. An empty result must not pass.
func TestConvert_ReplacesPodTemplateHash(t *testing.T) {
	steps := backgroundAnalysisYAML + "      steps: [{setWeight: 5}, {pause: {}}, {setWeight: 50}, {pause: {}}]"
	plan, notes, err := convertCanaryWithSampleTemplates(t, steps, nil)
	require.NoError(t, err)
	m := plan.Analysis.Background.Metrics[0]
	require.Equal(t, "http://p/{{args.candidate}}", m.Prometheus.Address)
	require.Equal(t, model.NoDataWait, m.NoData)
	require.Contains(t, notes, "hash was a pod template hash and is now the name of the new variant")
	require.Contains(t, notes, "metric error-rate evaluated empty results in Argo; it now waits for data")

	plan, notes, err = convertCanaryWithSampleTemplates(t, steps,
		func(in *argo.Input) { in.Args = map[string]string{"hash": "{{args.cohort}}"} })
	require.NoError(t, err)
	require.Equal(t, model.NoDataWait, plan.Analysis.Background.Metrics[0].NoData, "a query can select pods without a hash")
	require.NotContains(t, notes, "hash")
}

// A provider override gets the arguments too and may set any metric field. Unknown fields are rejected.
func TestConvert_ProviderOverride(t *testing.T) {
	steps := backgroundAnalysisYAML + "      steps: [{setWeight: 5}, {pause: {}}, {setWeight: 50}, {pause: {}}]"
	given := func(text string) func(*argo.Input) {
		return func(in *argo.Input) { in.Providers = map[string][]byte{"error-rate": []byte(text)} }
	}
	plan, notes, err := convertCanaryWithSampleTemplates(t, steps,
		given(
			`{web: {url: "http://{{args.hash}}/{{ args.window }}/{{args.cohort}}", jsonPath: "$.{{args.window}}"}, interval: 5s, failureCondition: result > 1}`,
		))
	require.NoError(t, err)
	m := plan.Analysis.Background.Metrics[0]
	require.Equal(t, &model.Web{URL: "http://{{args.candidate}}/1m/{{args.cohort}}", JSONPath: "$.1m"}, m.Web)
	require.Equal(t, model.Duration(5000), m.Interval)
	require.Equal(t, []string{"", "result > 1"}, []string{m.SuccessCondition, m.FailureCondition})
	require.NotContains(t, notes, "no metric uses the argument window")

	plan, _, err = convertCanaryWithSampleTemplates(t, steps,
		given(
			`burnRate: {address: "http://p", objective: 0.99, bad: 'b{c="{{args.cohort}}"}[{{window}}]', total: 't{c="{{args.cohort}}"}[{{window}}]'}`,
		))
	require.NoError(t, err)
	require.NotNil(t, plan.Analysis.Background.Metrics[0].BurnRate)
	plan, _, err = convertCanaryWithSampleTemplates(t, steps, given(`{interval: 30s, outcomes: {metric: errors}}`))
	require.NoError(t, err)
	require.Equal(t, &model.Outcomes{Metric: "errors"}, plan.Analysis.Background.Metrics[0].Outcomes)
	_, _, err = convertCanaryWithSampleTemplates(t, steps, given(`{web: {url: "http://m"}, succesCondition: result == 1}`))
	require.ErrorContains(t, err, "--provider error-rate: /succesCondition: no such field")
}
