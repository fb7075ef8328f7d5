package rollout_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

func TestCheck_ValidatesArgumentsAndWebRequests(t *testing.T) {
	for name, c := range map[string]struct {
		args, web string
		want      string // the code and a phrase of the only problem; empty: the plan is valid
	}{
		"an own argument":       {args: "limit: '5'", web: `url: "http://w/{{args.limit}}"`},
		"a reserved argument":   {args: "cohort: x", web: `url: "http://w"`, want: "plan.argument: .*reserved"},
		"an invalid JSON path":  {web: `url: "http://w", jsonPath: data.ok`, want: `plan.path: .*must begin with \$`},
		"a time":                {web: `url: "http://w/?t={{time.unix}}"`},
		"a time with an offset": {web: `url: "http://w/?t={{time.rfc3339 - 5m}}"`},
		"an unknown time format": {
			web: `url: "http://w/?t={{time.iso}}"`, want: "plan.argument: invalid placeholder {{time.iso}}",
		},
		"an invalid offset": {web: `url: "http://w/?t={{time.unix - soon}}"`, want: "plan.argument: invalid placeholder"},
		"the first invalid time in a body": {
			web: `url: "http://w", body: '"{{time.a}}{{time.b}}"'`, want: "plan.argument: .*{{time.a}}",
		},
		"a JSON body with placeholders":       {web: `url: "http://w", body: '{"w": {{args.weight}}, "t": {{time.unixMs}}}'`},
		"an invalid JSON body":                {web: `url: "http://w", body: '{"a"'`, want: "plan.body: .*not valid JSON"},
		"a body of another type":              {web: `url: "http://w", body: '{"a"', contentType: text/plain`},
		"an argument that breaks the body":    {args: "q: a b", web: `url: "http://w", body: '[{{args.q}}]'`, want: "plan.body: "},
		"an argument that completes the body": {args: `q: '"a": 1'`, web: `url: "http://w", body: '{ {{args.q}} }'`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := rollout.ParsePlan([]byte(planHeaderForFlagF + "steps: [{setWeight: 10}, {hold: 1m}]\nanalysis: {args: {" + c.args +
				`}, background: {metrics: [{name: m, interval: 5s, scope: global, failureCondition: "result > 1", ` +
				"web: {" + c.web + "}}]}}"))
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			var problems evaluator.Problems
			require.ErrorAs(t, err, &problems)
			require.Len(t, problems, 1)
			assert.Regexp(t, c.want, problems[0].Code+": "+problems[0].Message)
		})
	}
}

func TestWarnings_HoldShorterThanFirstResult(t *testing.T) {
	for holds, want := range map[string][]string{
		"{hold: 1m}": nil,
		"{hold: {}}": nil,
		"{hold: 1h}, {hold: 59s}": {
			"metric m has its first result after 1m0s, but a step waits 59s: it waits longer, until there is evidence",
		},
	} {
		p := mustParsePlan(t, planForFWithStepsAndMetric("{setWeight: 10}, "+holds,
			`interval: 40s, initialDelay: 20s, failureCondition: "result > 1", `+webSource))
		assert.Equal(t, want, rollout.Warnings(p), holds)
	}
}

func TestWarnings_ConfigReadWithoutContext(t *testing.T) {
	for weight, want := range map[string]string{"50": "only at the completion", "100": "all at once at 100%"} {
		p := mustParsePlan(t, "name: p\nflag: f\ntarget: {value: 5}\nanalysis: none\nsteps: [{setWeight: "+weight+"}, {hold: 1m}]")
		require.Len(t, rollout.Warnings(p), 1)
		assert.Contains(t, rollout.Warnings(p)[0], "without targetingKey in their context get the new value "+want)
	}
}

func TestParseBudget_ReportsInvalidDocuments(t *testing.T) {
	const queries = `address: "http://p", bad: "e[{{window}}]", total: "t[{{window}}]"`
	budget, err := rollout.ParseBudget([]byte("{objective: 0.99, " + queries + "}"))
	require.NoError(t, err)
	assert.Equal(t, 0.99, budget.Objective)
	for want, document := range map[string]string{
		"objective":   "{objective: 2, " + queries + "}",
		"colour":      "{objective: 0.99, colour: red, " + queries + "}",
		"decode.yaml": "{objective: [",
		"plan.size":   strings.Repeat(",", 50_001),
	} {
		_, err := rollout.ParseBudget([]byte(document))
		var problems evaluator.Problems
		require.ErrorAs(t, err, &problems, want)
		assert.Contains(t, problems[0].Code+problems[0].Field+problems[0].Message, want)
	}
}

func TestCheck_NamesEveryProvider(t *testing.T) {
	_, err := rollout.ParsePlan(
		[]byte(planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}", `interval: 5s, failureCondition: "result > 1"`)))
	assert.ErrorContains(t, err, "a metric needs exactly one provider: "+strings.Join(model.MetricProviderNames(), ", "))
}

func TestCheck_TimePlaceholdersApplyOnlyToWebRequests(t *testing.T) {
	_, err := rollout.ParsePlan([]byte(planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}",
		`interval: 5s, failureCondition: "result[0] > 1", prometheus: {address: "http://p/{{time.zone}}", query: "{{args.cohort}}"}`)))
	assert.NoError(t, err)
}

func TestCheck_RejectsQueryWithValueWithoutData(t *testing.T) {
	const limit, prometheus = `failureCondition: "result[0] > 1", `, `address: "http://p", `
	for metric, isRejected := range map[string]bool{
		limit + `prometheus: {` + prometheus + `query: "(e / r) or vector(0)"}`:                                    true,
		limit + `prometheus: {` + prometheus + `query: "sum(e) or vector(0)"}`:                                     true,
		limit + `noData: pass, prometheus: {` + prometheus + `query: "sum(e) or vector(0)"}`:                       false,
		limit + `prometheus: {` + prometheus + `query: "(e or vector(0)) / r"}`:                                    false,
		`burnRate: {` + prometheus + `objective: 0.99, bad: "e[{{window}}]", total: "r[{{window}}] or vector(1)"}`: true,
		`burnRate: {` + prometheus + `objective: 0.99, bad: "e[{{window}}] or vector(0)", total: "r[{{window}}]"}`: false,
	} {
		_, err := rollout.ParsePlan([]byte(`{name: p, flag: f, target: {variant: "on"}, steps: [{setWeight: 50}, {hold: 1m}],
			analysis: {background: {metrics: [{name: m, interval: 1s, scope: global, ` + metric + `}]}}}`))
		if isRejected {
			require.ErrorContains(t, err, "could pass unmeasured", metric)
		} else {
			require.NoError(t, err, metric)
		}
	}
}
