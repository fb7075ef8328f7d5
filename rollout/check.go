package rollout

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/zone"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// maxArgument is the maximum size of an argument's value, in bytes.
const maxArgument = 1 << 10

// Check validates a plan without its flag. In addition to the state machine's checks, it reports conditions that do not compile and
// undefined arguments.
func Check(p *model.Plan) evaluator.Problems {
	if problems := checkPatterns(p.Analysis.DryRun); len(problems) > 0 {
		return problems // return early: Plan.Check compiles the patterns repeatedly
	}
	if len(p.Metrics()) > model.MaxMetrics { // return early: Plan.Check is expensive for many metrics
		return evaluator.Problems{{Field: "/analysis", Code: "plan.size", Message: fmt.Sprintf("at most %d metrics", model.MaxMetrics)}}
	}
	problems := p.Check()
	for i := range problems {
		if problems[i].Code == "plan.provider" { // the state machine's message is frozen
			problems[i].Message = "a metric needs exactly one provider: " + strings.Join(model.MetricProviderNames(), ", ")
		}
	}
	for at, m := range p.MetricsAt() {
		problems = append(problems, checkQuery(at, p, m)...)
		problems = append(problems, checkDefault(at, p, m)...)
		if m.Outcomes != nil && condition.ComparesStable(m) {
			problems = append(problems, evaluator.Problem{
				Field:   at,
				Code:    "plan.condition",
				Message: "an outcomes metric already compares with the stable variant; use a condition only for a fixed limit, such as result > 0.05",
			})
		}
	}
	for at, g := range p.StepGates() {
		problems = append(problems, checkGate(at, p, g)...)
	}
	for name, value := range p.Analysis.Args {
		if len(value) > maxArgument {
			problems = append(problems, evaluator.Problem{Field: "/analysis/args/" + name, Code: "plan.argument",
				Message: fmt.Sprintf("at most %d bytes, because a query may repeat the argument hundreds of times", maxArgument)})
		}
		if slices.Contains(builtinArguments(), name) {
			problems = append(problems, evaluator.Problem{
				Field:   "/analysis/args/" + name,
				Code:    "plan.argument",
				Message: "the name is reserved for a built-in argument; choose another",
			})
		}
	}
	return problems
}

// checkDefault rejects a deciding metric whose query has a default that keeps it from waiting for data.
func checkDefault(at string, p *model.Plan, m *model.Metric) evaluator.Problems {
	var query string
	switch {
	case m.NoData == model.NoDataPass || m.NoData == model.NoDataEvaluate || p.DryRun(m.Name):
		return nil
	case m.Prometheus != nil:
		query, at = m.Prometheus.Query, at+"/prometheus/query"
	case m.BurnRate != nil:
		query, at = m.BurnRate.Total, at+"/burnRate/total"
	}
	if !condition.HasDefault(query) {
		return nil
	}
	return model.ProblemAt(at, "plan.query", "the query has a value even without any data, so it could pass unmeasured; "+
		"write `or vector(0)` only after the errors of a ratio, or accept that with noData: pass")
}

// checkQuery validates the query and the conditions of a metric or a gate.
func checkQuery(at string, p *model.Plan, m *model.Metric) (problems evaluator.Problems) {
	problems = append(problems, checkCondition(at+"/successCondition", m.SuccessCondition)...)
	problems = append(problems, checkCondition(at+"/failureCondition", m.FailureCondition)...)
	provider := m.Provider()
	problems = append(problems, checkArguments(at, p, provider.Templates)...)
	problems = append(problems, checkWebRequest(at, p, m)...)
	if _, err := condition.ParsePath(provider.JSONPath); err != nil {
		problems = append(problems, evaluator.Problem{
			Field:   at + "/" + provider.Name + "/jsonPath",
			Code:    "plan.path",
			Message: err.Error(),
		})
	}
	return problems
}

// checkGate validates the expressions and time zones of a gate, which the state machine cannot do.
func checkGate(at string, p *model.Plan, g *model.Gate) evaluator.Problems {
	switch {
	case g.Window != nil:
		if _, err := zone.Load(g.Window.Zone); err != nil {
			return model.ProblemAt(at+"/window/zone", "plan.gate", err.Error())
		}
	case g.Prometheus != nil && !condition.ReturnsScalar(g.Prometheus.Query) && requiresScalar(g.SuccessCondition):
		return model.ProblemAt(at+"/successCondition", "plan.condition",
			"Prometheus returns a list, so the gate would never open; write result[0]")
	case g.QueriesServer():
		return checkQuery(at, p, g.Metric())
	}
	return nil
}

// Warnings returns descriptions of settings that are valid but probably unintended.
func Warnings(p *model.Plan) (out []string) {
	shortest := model.Duration(0)
	for _, s := range p.ExpandedSteps() {
		if s.Hold != nil && !s.Hold.Forever() && (shortest == 0 || s.Hold.For < shortest) {
			shortest = s.Hold.For
		}
	}
	if p.Target.Value != nil {
		out = append(out, configWarning(p))
	}
	if b := p.Analysis.Background; b != nil {
		for i := range b.Metrics {
			if m := &b.Metrics[i]; shortest > 0 && shortest < m.InitialDelay+m.Interval {
				out = append(out,
					fmt.Sprintf("metric %s has its first result after %s, but a step waits %s: it waits longer, until there is evidence",
						m.Name, m.InitialDelay+m.Interval, shortest))
			}
			if m := &b.Metrics[i]; m.Requests != nil && m.Count > 0 {
				out = append(out, fmt.Sprintf("metric %s has a count, so its check can end before a wait does; remove count", m.Name))
			}
		}
	}
	out = append(out, endlessAnalysisWarnings(p)...)
	out = append(out, missingStableWarnings(p)...)
	for _, m := range p.Metrics() {
		out = append(out, requestsWarnings(m)...)
		for _, text := range []string{m.SuccessCondition, m.FailureCondition} {
			if m.Prometheus != nil && !condition.ReturnsScalar(m.Prometheus.Query) && requiresScalar(text) {
				out = append(out, fmt.Sprintf("metric %s: Prometheus returns a list, so %s does not evaluate to a boolean; write result[0]",
					m.Name, text))
			}
		}
	}
	return out
}

// requestsWarnings describes the settings of a requests metric that have no effect, or that nearly turn its check off.
func requestsWarnings(m *model.Metric) (out []string) {
	if m.Requests == nil {
		return nil
	}
	if m.NoData != "" && m.NoData != model.NoDataWait || m.NoDataTimeout != 0 {
		out = append(out, fmt.Sprintf(
			"metric %s waits for requests regardless of noData and noDataTimeout; limit the wait with progressDeadline", m.Name))
	}
	warnIfLarge := func(field string, rate *float64) {
		if rate != nil && *rate >= 0.5 {
			out = append(out, fmt.Sprintf("metric %s: %s is %.4g %%, which lets a failing release pass; for %g %%, write %[4]g%%",
				m.Name, field, 100**rate, *rate))
		}
	}
	warnIfLarge("failureMargin", m.Requests.FailureMargin)
	warnIfLarge("maxFailureRate", m.Requests.MaxFailureRate)
	return out
}

// endlessAnalysisWarnings names the metrics that keep an analysis step from succeeding, because nothing ends their measurements. A step
// waits for dry-run metrics only if it has no others.
func endlessAnalysisWarnings(p *model.Plan) (out []string) {
	for _, s := range p.ExpandedSteps() {
		if s.Analysis == nil {
			continue
		}
		decides := slices.ContainsFunc(s.Analysis.Metrics, func(m model.Metric) bool { return !p.DryRun(m.Name) })
		for _, m := range s.Analysis.Metrics {
			warning := fmt.Sprintf(
				"metric %s has an interval but no count, so its analysis step can never succeed; set count or consecutiveSuccessLimit",
				m.Name)
			if m.Total() == 0 && m.ConsecutiveSuccessLimit == 0 && !(decides && p.DryRun(m.Name)) && !slices.Contains(out, warning) {
				out = append(out, warning)
			}
		}
	}
	return out
}

// configWarning describes when the callers that cannot be bucketed get a config's new value. Configs are often read without a context.
func configWarning(p *model.Plan) string {
	when := "only at the completion, after the analysis; end the plan with setWeight: 100 and a wait"
	if slices.ContainsFunc(p.ExpandedSteps(), func(s model.Step) bool { return s.SetWeight != nil && *s.SetWeight == model.All }) {
		when = "all at once at 100%"
	}
	return fmt.Sprintf("callers that read the config without %s in their context get the new value %s",
		cmp.Or(p.Target.By, "targetingKey"), when)
}

// requiresScalar reports whether a condition can be evaluated for a number but not for a list.
func requiresScalar(text string) bool {
	if text == "" {
		return false
	}
	_, list := condition.Evaluate(text, []float64{1}, []float64{1})
	_, number := condition.Evaluate(text, 1.0, 1.0)
	return list != nil && number == nil
}

func checkCondition(at, text string) evaluator.Problems {
	if text == "" {
		return nil
	}
	if _, err := condition.Compile(text); err != nil {
		if use := regexp.MustCompile(argumentPattern).FindString(text); use != "" {
			return evaluator.Problems{{Field: at, Code: "plan.condition", Message: fmt.Sprintf(
				"a condition cannot contain %s; write the value here, or subtract the argument in the query and compare the result with 0",
				use)}}
		}
		return evaluator.Problems{{Field: at, Code: "plan.condition", Message: fmt.Sprintf("%q does not compile: %v", text, err)}}
	}
	return nil
}

// checkPatterns limits the cost of compiling the dryRun patterns. It rejects repetition counts such as {1000}, which expand a short pattern
// to a large program.
func checkPatterns(list []string) evaluator.Problems {
	const most, longest = 50, 100
	if len(list) > most {
		return evaluator.Problems{{Field: "/analysis/dryRun", Code: "plan.size", Message: fmt.Sprintf("at most %d patterns", most)}}
	}
	for i, pattern := range list {
		if len(pattern) > longest || strings.Contains(pattern, "{") {
			return evaluator.Problems{{Field: fmt.Sprintf("/analysis/dryRun/%d", i), Code: "plan.pattern",
				Message: fmt.Sprintf("a pattern has at most %d bytes and no counts in braces", longest)}}
		}
	}
	return nil
}

// builtinArguments returns the names of the arguments that every query can use.
func builtinArguments() []string {
	return []string{"flag", "environment", "rollout", "attempt", "candidate", "stable", "cohort", "weight"}
}

const argumentPattern = `\{\{\s*args\.([A-Za-z0-9_-]+)\s*\}\}`

// checkArguments reports every {{args.NAME}} that is neither defined in the plan nor built in.
func checkArguments(at string, p *model.Plan, texts []string) (problems evaluator.Problems) {
	find := regexp.MustCompile(argumentPattern)
	for _, text := range texts {
		for _, match := range find.FindAllStringSubmatch(text, -1) {
			if _, given := p.Analysis.Args[match[1]]; !given && !slices.Contains(builtinArguments(), match[1]) {
				problems = append(problems, evaluator.Problem{Field: at, Code: "plan.argument", Message: fmt.Sprintf(
					"the argument %q is not defined; put it under analysis.args, or use one of %s",
					match[1], strings.Join(builtinArguments(), ", "))})
			}
		}
	}
	return problems
}
