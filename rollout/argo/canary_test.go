package argo_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/rollout/argo"
)

// stepsOutline abbreviates steps: weights in thousandths of a percent, holds in milliseconds.
func stepsOutline(plan *model.Plan) string {
	var parts []string
	for _, step := range plan.Steps {
		switch {
		case step.SetWeight != nil:
			parts = append(parts, fmt.Sprint(int(*step.SetWeight)))
		case step.Hold != nil:
			parts = append(parts, fmt.Sprint("hold:", int(step.Hold.For)))
		default:
			parts = append(parts, "analysis")
		}
	}
	return strings.Join(parts, " ")
}

func TestConvert_CanarySteps(t *testing.T) {
	for _, c := range []struct{ total, steps, want, note string }{
		{"1000", "{setWeight: 10}, {pause: {}}, {setWeight: 100}, {pause: {}}", "1000 hold:0 10000 hold:0", "percentages of 1000"},
		{"3", "{setWeight: 2}, {pause: {}}", "66666 hold:0", "rounded down"},
		{"10", "{setWeight: 5}, {pause: {}}, {setWeight: 10}", "50000 hold:0", "final setWeight was left out"},
		{"100000000", "{setWeight: 1000}, {pause: {}}", "1 hold:0", "percentages of 100000000"},
		{"", "{setWeight: 20}, {pause: {}}, {setWeight: 60}, {setCanaryScale: {replicas: 1}}", "20000 hold:0", "final setWeight"},
		{"", "{setWeight: 20}, {setWeight: 40}, {pause: {}}", "20000 hold:1000 40000 hold:0", "a wait of 1s was added"},
		{"", "{setWeight: 40}, {setWeight: 20}, {setWeight: 30}, {pause: {}}",
			"40000 20000 hold:1000 30000 hold:0", "a wait of 1s was added"},
		{"", "{setWeight: 20, pause: {duration: 5}}", "20000 hold:5000", ""},
		{"", "{setWeight: 100}", "100000 hold:1000", "all users at once"},
		{"", "", "100000 hold:1000", "all users at once"},
	} {
		plan, notes, err := convertCanaryWithSampleTemplates(t,
			"      trafficRouting: {maxTrafficWeight: "+c.total+"}\n      steps: ["+c.steps+"]", nil)
		require.NoError(t, err, c.steps)
		require.Equal(t, c.want, stepsOutline(plan), c.steps)
		require.Contains(t, notes, c.note, c.steps)
	}
}

func TestConvert_RejectsUnsupportedSteps(t *testing.T) {
	for canary, want := range map[string]string{
		"      trafficRouting: {maxTrafficWeight: 0}\n      steps: [{setWeight: 1}, {pause: {}}]":         "invalid total weight",
		"      trafficRouting: {maxTrafficWeight: 10}\n      steps: [{setWeight: 11}, {pause: {}}]":       "invalid weight 11: use 0 to 10",
		"      trafficRouting: {maxTrafficWeight: 100000000}\n      steps: [{setWeight: 1}, {pause: {}}]": "below 0.001 %",
		"      steps: [{setWeight: 1}, null, {pause: {}}]":                                                "steps[1]: the step is empty",
		"      steps: [{setWeight: 1}, {pause: {}}]\n  paused: true":                                      "spec.paused: the Rollout is paused",
		"      steps: [{setWieght: 1}, {pause: {}}]":                                                      "setWieght: unknown field",
		"      steps: [{setHeaderRoute: {}}, {pause: {}}]":                                                "header routes are unsupported",
	} {
		_, _, err := convertCanaryWithSampleTemplates(t, canary, nil)
		require.ErrorContains(t, err, want)
	}
}

func TestConvert_BackgroundAnalysisFollowsItsStartingStep(t *testing.T) {
	for steps, want := range map[string]int{
		"{setWeight: 5}, {setWeight: 10}, {pause: {}}":  3, // after the added hold
		"{setWeight: 5}, {pause: {}}, {setWeight: 100}": 1, // its step is left out
	} {
		plan, _, err := convertCanaryWithSampleTemplates(t, backgroundAnalysisYAML+"      steps: ["+steps+"]", nil)
		require.NoError(t, err, steps)
		require.Equal(t, want, plan.Analysis.Background.StartingStep, steps)
	}
}

const inlineRollout = `{kind: Rollout, metadata: {name: web, labels: {app: shop}}, spec: {strategy: {canary: {steps: [{setWeight: 5},
  {analysis: {analysisRunMetadata: {}, templates: [{templateName: outer}],
    args: [{name: app, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}]}}]}}}}`

func analysisTemplateYAML(name, spec string) string {
	return "{kind: AnalysisTemplate, metadata: {name: " + name + "}, spec: {" + spec + "}}"
}

func convertFiles(lenient bool, files ...string) (*model.Plan, []string, error) {
	in := argo.Input{File: "0.yaml", Data: []byte(files[0]), Flag: "f", Variant: "on", Lenient: lenient}
	for i, file := range files[1:] {
		in.More = append(in.More, manifest.Source{Name: fmt.Sprint(i+1, ".yaml"), Data: []byte(file)})
	}
	return argo.Convert(in)
}

func TestConvert_ReadsSeveralFilesListsAndNestedTemplates(t *testing.T) {
	outer := analysisTemplateYAML("outer", "templates: [{templateName: inner}, {templateName: outer}]")
	inner := analysisTemplateYAML("inner", `args: [{name: app}, {name: unused}], metrics: [{name: up, successCondition: result == 1,
    provider: {web: {url: "http://m/{{args.app}}", method: GET, jsonPath: "{.ok}", authentication: {oauth2: {}}}}}]`)
	for _, files := range [][]string{
		{inlineRollout, outer, inner},
		{inner, "{kind: List, items: [" + outer + ", " + inlineRollout + "]}", inner, "replicas: 3"},
	} {
		plan, _, err := convertFiles(false, files...)
		require.NoError(t, err)
		require.Equal(t, &model.Web{URL: "http://m/shop", JSONPath: "$.ok"}, plan.Steps[1].Analysis.Metrics[0].Web)
	}
	_, _, err := convertFiles(false, inlineRollout, outer, inner, analysisTemplateYAML("inner", "metrics: []"))
	require.ErrorContains(t, err, "3.yaml:1: metadata.name: AnalysisTemplate inner is defined differently at 2.yaml:1")
	_, _, err = convertFiles(false, inlineRollout, outer)
	require.ErrorContains(t, err, `1.yaml:1: spec.templates[0]: AnalysisTemplate "inner" not found`)
}

func TestConvert_ReportsConnectionSettings(t *testing.T) {
	for setting, want := range map[string]string{
		"headers: [{key: X-Scope-OrgID, value: shop}]": "metrics_file",
		"authentication: {sigv4: {region: eu-west-1}}": "set credentials for this address",
		"insecure: true": "always verifies certificates",
	} {
		outer := analysisTemplateYAML("outer",
			`metrics: [{name: up, successCondition: "result[0] == 1", provider: {prometheus: {address: "http://p", query: up, `+
				setting+"}}}]")
		_, _, err := convertFiles(false, inlineRollout, outer)
		require.ErrorContains(t, err, want)
		_, notes, err := convertFiles(true, inlineRollout, outer)
		require.NoError(t, err)
		require.Contains(t, strings.Join(notes, "\n"), want)
	}
}

func TestConvert_KeepsConsecutiveErrorLimit(t *testing.T) {
	for field, want := range map[string]*int{"": nil, "consecutiveErrorLimit: 0,": new(0), "consecutiveErrorLimit: 7,": new(7)} {
		plan, _, err := convertFiles(false, inlineRollout,
			analysisTemplateYAML("outer", `args: [{name: app}], metrics: [{name: up, `+field+`
    successCondition: result == 1, provider: {web: {url: "http://m/{{args.app}}", jsonPath: "{.ok}"}}}]`))
		require.NoError(t, err)
		require.Equal(t, want, plan.Steps[1].Analysis.Metrics[0].ConsecutiveErrorLimit, field)
	}
}
