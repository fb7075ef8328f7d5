package model_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

func fieldsWithProblems(problems evaluator.Problems) (fields []string) {
	for _, p := range problems {
		fields = append(fields, p.Field)
	}
	return fields
}

// analysisOf returns the JSON of an analysis.
func analysisOf(metrics ...string) string { return `{"metrics":[` + strings.Join(metrics, ",") + `]}` }

func TestPlanCheck_ValidatesEveryAnalysis(t *testing.T) {
	const first = "/analysis/background/metrics/0"
	errors, finite := metricJSON("errors", ""), metricJSON("errors", `,"count":2`)
	provider := func(fields string) string { return background(`{"name":"errors","scope":"global",` + fields + `}`) }
	burnRate := func(objective string) string {
		return provider(`"burnRate":{"address":"http://p","bad":"b[{{window}}]","total":"t[{{window}}]","objective":` + objective + `}`)
	}
	prometheus := func(address, query string) string {
		return provider(fmt.Sprintf(`"failureCondition":"result[0] > 1","prometheus":{"address":%q,"query":%q}`, address, query))
	}
	blueGreen := func(stage, metric string) string {
		return `"steps":[],"strategy":"blueGreen","blueGreen":{"wayBack":"1h","` + stage + `":` + analysisOf(metric) + `},` + background(
			errors)
	}
	setting := func(field string) string {
		return `"analysis":{"background":{` + field + `,"metrics":[` + finite + `]}}`
	}
	traffic := background(`{"name":"errors","failureCondition":"result > 0.1","traffic":{"route":"shop"}}`)
	many := func(n int) string {
		return `"analysis":{"background":{"metrics":` + jsonList(n, metricJSON("m%d", "")) + `}}`
	}
	for fields, want := range map[string]string{
		background():                   "/analysis/background/metrics /analysis",
		background(errors, errors):     "/analysis/background/metrics/1/name",
		many(50):                       valid,
		many(51):                       "/analysis",
		setting(`"startingStep":0`):    valid,
		setting(`"startingStep":-1`):   "/analysis/background/startingStep",
		burnRate("0.001"):              valid,
		burnRate("0"):                  first + "/burnRate/objective",
		prometheus("http://p", "up"):   valid,
		prometheus("http://p", " "):    first + "/prometheus/query",
		prometheus("http:///p", "up"):  first + "/prometheus/address",
		`"seat":"default",` + traffic:  valid,
		`"seat":"rule:vip",` + traffic: first + "/traffic",

		`"earlyPromote":true,` + setting(`"repeat":"perWeight"`): valid,
		`"earlyPromote":true,` + setting(`"repeat":"once"`):      "/analysis/background/repeat",
		blueGreen("preAnalysis", finite):                         valid,
		blueGreen("preAnalysis", metricJSON("", `,"count":2`)):   "/blueGreen/preAnalysis/metrics/0/name",
		blueGreen("postAnalysis", metricJSON("", `,"count":2`)):  "/blueGreen/postAnalysis/metrics/0/name",
	} {
		p := decode[model.Plan](t, `{"name":"release","flag":"checkout","target":{"variant":"new"},`+twoHolds+`}`, "{"+fields+"}")
		assert.Equal(t, want, strings.Join(fieldsWithProblems(p.Check()), " "), "%.200s", fields)
	}
}

func TestPlan_IteratorsStopWhenCallerDoes(t *testing.T) {
	analysis, gates := analysisOf(metricJSON("a", ""), metricJSON("b", "")), `[{"name":"a"},{"name":"b"}]`
	p := planWith(t, `"steps":[{"analysis":`+analysis+`},{"gates":`+gates+`},{"gates":`+gates+`}],"generate":{"gates":`+gates+`},
		"blueGreen":{"preAnalysis":`+analysis+`,"postAnalysis":`+analysis+`},"analysis":{"background":`+analysis+`}`)
	assertPlanPaths(t, p.MetricsAt(),
		"/steps/0/analysis/metrics", "/blueGreen/preAnalysis/metrics", "/blueGreen/postAnalysis/metrics", "/analysis/background/metrics")
	assertPlanPaths(t, p.StepGates(), "/generate/gates", "/steps/1/gates", "/steps/2/gates")
}

// assertPlanPaths asserts that an iterator yields two elements of each list, and that it can be stopped after each element.
func assertPlanPaths[T any](t *testing.T, all func(yield func(string, T) bool), lists ...string) {
	t.Helper()
	var want []string
	for _, list := range lists {
		want = append(want, list+"/0", list+"/1")
	}
	for n := 1; n <= len(want); n++ {
		var got []string
		all(func(at string, _ T) bool {
			got = append(got, at)
			return len(got) < n
		})
		assert.Equal(t, want[:n], got)
	}
}

func TestWebMetric_PostsJSONByDefault(t *testing.T) {
	for _, c := range []struct {
		web  model.Web
		want string
	}{
		{model.Web{}, ""},
		{model.Web{Body: "{}"}, "application/json"},
		{model.Web{Body: "a=1", ContentType: "text/plain"}, "text/plain"},
	} {
		assert.Equal(t, c.want, (&model.Metric{Web: &c.web}).Provider().ContentType)
	}
}
