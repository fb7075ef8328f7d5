package model_test

import (
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

const errorMetricJSON = `{"name":"errors","interval":"10s","failureCondition":"result > 0.1","prometheus":{"address":"http://p:9090","query":"q{{args.cohort}}"}}`

func decodePlan(t testing.TB, body string) *model.Plan {
	t.Helper()
	p := &model.Plan{}
	require.NoError(t, json.Unmarshal([]byte(body), p, json.RejectUnknownMembers(true)))
	return p
}

func TestGenerator_ExpandsSteps(t *testing.T) {
	for rule, want := range map[string][]string{
		`"linear":{"step":20,"max":50}`:        {"20%", "40%", "50%"},
		`"linear":{"step":50,"max":100}`:       {"50%", "100%"},
		`"list":[1,2,10,80]`:                   {"1%", "2%", "10%", "80%"},
		`"fibonacci":true`:                     {"5%", "8%", "13%", "21%", "34%", "55%", "89%", "100%"},
		`"exponential":{"start":5,"factor":3}`: {"5%", "15%", "45%", "100%"},
		`"exponential":{"start":0.5}`:          {"0.5%", "1%", "2%", "4%", "8%", "16%", "32%", "64%", "100%"},
	} {
		p := decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none","generate":{`+rule+`,"hold":"10m"}}`)
		require.Empty(t, p.Check(), rule)
		var got []string
		for i, s := range p.ExpandedSteps() {
			if i%2 == 0 {
				got = append(got, s.SetWeight.String())
			} else {
				require.Equal(t, "10m0s", s.Hold.For.String())
			}
		}
		require.Equal(t, want, got)
	}
	require.ErrorContains(t, json.Unmarshal([]byte(`{"generate":{"list":[200]}}`), &model.Plan{}), "from 0 to 100")
}

func TestPlanCheck_ReportsFieldPath(t *testing.T) {
	head := `{"name":"p","flag":"f","target":{"variant":"on"},`
	withMetric := func(m string) string {
		return head + `"steps":[{"setWeight":10},{"hold":"1m"}],"analysis":{"background":{"metrics":[` + m + `]}}}`
	}
	prom := `"prometheus":{"address":"http://p","query":"x{{args.cohort}}"}`
	for _, c := range []struct{ name, plan, field string }{
		{"no gates", head + `"steps":[{"setWeight":10},{"hold":"1m"}]}`, "/analysis"},
		{
			"none beside gates", head + `"analysis":"none","steps":[{"setWeight":10},{"analysis":{"metrics":[` + errorMetricJSON + `]}}]}`,
			"/analysis",
		},
		{"no steps", head + `"analysis":"none"}`, "/steps"},
		{"a metric of a step", head + `"steps":[{"setWeight":10},{"analysis":{"metrics":[{"name":"m",` + prom + `}]}}]}`,
			"/steps/1/analysis/metrics/0"},
		{"two raises", head + `"analysis":"none","steps":[{"setWeight":10},{"setWeight":20},{"hold":"1m"}]}`, "/steps/1"},
		{"a last raise without a hold", head + `"analysis":"none","steps":[{"setWeight":10},{"hold":"1m"},{"setWeight":20}]}`, "/steps/2"},
		{"a step of two kinds", head + `"analysis":"none","steps":[{"setWeight":10,"hold":"1m"}]}`, "/steps/0"},
		{"an unknown ring", head + `"analysis":"none","steps":[{"setRing":"x"},{"hold":"1m"}]}`, "/steps/0/setRing"},
		{"a seat", head + `"seat":"nowhere","analysis":"none","steps":[{"setWeight":10},{"hold":"1m"}]}`, "/seat"},
		{"no condition", withMetric(`{"name":"m",` + prom + `}`), "/analysis/background/metrics/0"},
		{"count without interval", withMetric(`{"name":"m","count":3,"failureCondition":"x",` + prom + `}`),
			"/analysis/background/metrics/0/interval"},
		{"can never fail", withMetric(`{"name":"m","count":3,"interval":"5s","failureLimit":3,"failureCondition":"x",` + prom + `}`),
			"/analysis/background/metrics/0/failureLimit"},
		{"no limits", withMetric(`{"name":"m","interval":"5s","failureLimit":-1,"failureCondition":"x",` + prom + `}`),
			"/analysis/background/metrics/0/failureLimit"},
		{
			"not scoped",
			withMetric(`{"name":"m","interval":"5s","failureCondition":"x","prometheus":{"address":"http://p","query":"up"}}`),
			"/analysis/background/metrics/0",
		},
		{
			"two providers",
			withMetric(`{"name":"m","interval":"5s","failureCondition":"x",` + prom + `,"web":{"url":"http://x/{{args.cohort}}"}}`),
			"/analysis/background/metrics/0",
		},
		{"an address", withMetric(`{"name":"m","interval":"5s","failureCondition":"x","web":{"url":"file:///etc/{{args.cohort}}"}}`),
			"/analysis/background/metrics/0/web/url"},
		{
			"a dry run of nothing", head + `"steps":[{"setWeight":10},{"hold":"1m"}],"analysis":{"dryRun":["x"],"background":{"metrics":[` +
				errorMetricJSON + `]}}}`, "/analysis/dryRun/0",
		},
		{
			"a starting step", head + `"steps":[{"setWeight":10},{"hold":"1m"}],"analysis":{"background":{"startingStep":2,"metrics":[` +
				errorMetricJSON + `]}}}`, "/analysis/background/startingStep",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			problems := decodePlan(t, c.plan).Check()
			var fields []string
			for _, p := range problems {
				fields = append(fields, p.Field)
			}
			require.Contains(t, fields, c.field, "%v", problems)
		})
	}
}

func TestPlanCheck_ReportsMissingVariant(t *testing.T) {
	problems := decodePlan(t, `{"name":"p","flag":"f","steps":[{"setWeight":10},{"hold":"1m"}],"analysis":"none"}`).Check()
	require.Len(t, problems, 1)
	require.Equal(t, "/target/variant", problems[0].Field)
	require.Contains(t, problems[0].Message, "a key is required")
}

func TestPlan_SurvivesJSONRoundTrip(t *testing.T) {
	p := decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"analysis":{"background":{"metrics":[`+errorMetricJSON+`]}},
		"steps":[{"setWeight":12.5},{"hold":{}},{"setWeight":50},{"approval":{"count":2}},{"hold":"1h30m"}]}`)
	require.Empty(t, p.Check())
	b, err := json.Marshal(p, json.Deterministic(true))
	require.NoError(t, err)
	again := decodePlan(t, string(b))
	require.Equal(t, p, again)
}

func planWithMetric(t testing.TB, fields string) *model.Plan {
	return decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":"1h"}],
		"analysis":{"background":{"metrics":[{"name":"errors",`+fields+`}]}}}`)
}

func TestPlan_NamesInvalidFieldOfMetric(t *testing.T) {
	const usual = `"interval":"10s","failureCondition":"result > 0.1",`
	for field, fields := range map[string]string{
		"/prometheus/query": usual + `"prometheus":{"address":"http://p:9090","query":"` +
			strings.Repeat("q", 8<<10) + `{{args.cohort}}"}`,
		"/traffic/minRequests": usual + `"traffic":{"route":"shop","minRequests":-1}`,
	} {
		problems := planWithMetric(t, fields).Check()
		require.Len(t, problems, 1, field)
		require.Equal(t, "/analysis/background/metrics/0"+field, problems[0].Field)
	}
}

func TestOutcomeMetric_RejectsEventWithCounters(t *testing.T) {
	m := &model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Good: model.GoodDown,
		Prometheus: model.Counters{
			Address: "http://p:9090", Events: "sum by (variant) (errors_total)", Total: "sum by (variant) (requests_total)",
		}}
	require.Empty(t, m.Check())
	m.Event = "error"
	require.ErrorContains(t, m.Check(), "either an event or prometheus")
}

func TestWeightOutcomes_IgnoresMissingIntake(t *testing.T) {
	totals := &model.WeightOutcomes{}
	require.Same(t, totals, totals.WithIntake(nil))
}

func TestPlanCheck_RejectsStepsWithGenerate(t *testing.T) {
	p := decodePlan(t,
		`{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none","steps":[{"setWeight":10},{"hold":"1m"}],"generate":{}}`)
	require.ErrorContains(t, p.Check(), "give steps or generate, not both")
}

func TestPlanCheck_LimitsAdviceOfNoAnalysisToUnprotectedEnvironments(t *testing.T) {
	p := decodePlan(t, `{"name":"p","flag":"f","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":"1h"}]}`)
	require.ErrorContains(t, p.Check(), "or write `analysis: none`")
}

func TestPlanRing_ShareDefaultsToAllMembers(t *testing.T) {
	require.Equal(t, model.All, decode[model.PlanRing](t, `{"name":"staff"}`).Share())
	require.Equal(t, model.All/4, decode[model.PlanRing](t, `{"name":"staff","weight":25}`).Share())
}

func TestPlanCheck_RejectsInvalidDryRunPattern(t *testing.T) {
	p := planWith(t, twoHolds+","+background(metricJSON("errors", "")))
	p.Analysis.DryRun = []string{"errors", "("}
	problems := p.Check()
	require.Len(t, problems, 1)
	require.Equal(t, []string{"/analysis/dryRun/1", "plan.pattern"}, []string{problems[0].Field, problems[0].Code})
	require.Contains(t, problems[0].Message, `invalid pattern "("`)
}
