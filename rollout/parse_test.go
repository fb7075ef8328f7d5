package rollout

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// A server parses a plan before it checks that the caller may start it.
func TestParsePlan_LimitsAliasExpansion(t *testing.T) {
	text := strings.Repeat("x", 100_000)
	for _, document := range []string{
		"kind: RolloutPlan\nname: &a " + text + "\nargs: [" + strings.Repeat("*a ,", 100) + "*a ]\n",
		"kind: RolloutPlan\nname: &a " + text + "\nargs: {1: [" + strings.Repeat("*a ,", 100) + "*a ]}\n",
		"kind: RolloutPlan\nname: &a " + text + "\nargs: {" + strings.Repeat("*a : {", 20) + strings.Repeat("}", 21) + "\n",
	} {
		_, err := ParsePlan([]byte(document))
		require.ErrorContains(t, err, "exceeds 1 MiB")
	}
	require.NoError(t, decodeDocument([]byte("a: &a {b: c}\nd: [*a , *a ]"), &map[string]any{}))
}

func TestParsePlan_RejectsExpensivePatterns(t *testing.T) {
	plan := func(dryRun string) string {
		return "kind: RolloutPlan\nname: a\nflag: f\ntarget: {variant: on}\nsteps: [{setWeight: 100}, {hold: 1m}]\nanalysis:\n  background:\n    metrics:\n" +
			"    - {name: errors, interval: 1m, successCondition: result > 1, scope: global, prometheus: {address: 'http://a', query: q}}\n  dryRun: " +
			dryRun
	}
	_, err := ParsePlan([]byte(plan("[err.*, 'errors|latency']")))
	require.NoError(t, err)
	lists := []string{
		"['(([a-z]{100}){10})*', errors]", "['" + strings.Repeat("x|", 100) + "errors']", "[" + strings.Repeat("errors, ", 51) + "]",
	}
	for _, list := range lists {
		_, err := ParsePlan([]byte(plan(list)))
		require.ErrorContains(t, err, "at most", list)
	}
}

func TestParsePlan_RejectsTooManyMetrics(t *testing.T) {
	plan := "kind: RolloutPlan\nanalysis: {background: {metrics: [" + strings.Repeat("{name: m}, ", 5000) + "]}}"
	_, err := ParsePlan([]byte(plan))
	require.EqualError(t, err, "/analysis: at most 50 metrics")
}

// An 8 KB query that only repeats a 1 MB argument would expand to 600 MB for each measurement.
func TestParsePlan_LimitsArgumentSize(t *testing.T) {
	plan := &model.Plan{Analysis: model.Analysis{Args: map[string]string{"service": strings.Repeat("x", 1<<10)}}}
	require.NotContains(t, Check(plan).Error(), "/analysis/args/service")
	plan.Analysis.Args["service"] += "x"
	require.Contains(t, Check(plan).Error(), "/analysis/args/service: at most 1024 bytes")
}

func TestParsePlan_RejectsNullListItems(t *testing.T) {
	const head = "name: a\nflag: f\ntarget: {variant: on}\n"
	for text, path := range map[string]string{
		"steps: [{setWeight: 5}, null]\nanalysis: none":                        "/steps/1",
		"steps: [{setWeight: 5}, {analysis: {metrics: [null]}}]":               "/steps/1/analysis/metrics/0",
		"steps: [{setWeight: 5}, {hold: 1m}]\nanalysis:\n  dryRun:\n    -\n":   "/analysis/dryRun/0",
		"generate: {list: [10, null, 50], hold: 1m}\nanalysis: none\nnotify: ": "/generate/list/1",
	} {
		_, err := ParsePlan([]byte(head + text))
		require.ErrorContains(t, err, path+": list item is null", text)
	}
}
