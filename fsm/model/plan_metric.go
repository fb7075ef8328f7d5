package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// checkMetrics checks the metrics of one analysis.
func (c *planChecker) checkMetrics(at string, metrics []Metric) {
	if len(metrics) == 0 {
		c.add(at, "plan.required", "an analysis needs a metric")
	}
	for i := range metrics {
		one := fmt.Sprintf("%s/%d", at, i)
		m := &metrics[i]
		c.checkKey(one+"/name", m.Name)
		if c.metrics[at+m.Name] {
			c.add(one+"/name", "plan.duplicate", "two metrics of one analysis are called %q", m.Name)
		}
		c.metrics[at+m.Name] = true
		c.problems = append(c.problems, CheckText(one+"/unit", m.Unit, maxUnit)...)
		c.checkCounts(one, m)
		c.checkConditions(one, m)
		c.checkProvider(one, m)
	}
}

// checkCounts checks that the limits are reachable and that repeated measurements have an interval.
func (c *planChecker) checkCounts(at string, m *Metric) {
	c.checkLimit(at+"/failureLimit", m.FailureLimit)
	c.checkLimit(at+"/inconclusiveLimit", m.InconclusiveLimit)
	c.checkLimit(at+"/consecutiveErrorLimit", m.ErrorLimit())
	switch {
	case m.Count < 0:
		c.add(at+"/count", "plan.count", "expected 1 or more measurements; omit count for no limit")
	case m.Count > 1 && m.Interval == 0:
		c.add(at+"/interval", "plan.required", "%d measurements need an interval between them", m.Count)
	case m.ConsecutiveSuccessLimit < 0:
		c.add(at+"/consecutiveSuccessLimit", "plan.limit", "a number from 1, or 0 for none")
	case m.FailureLimit == -1 && m.ConsecutiveSuccessLimit == 0:
		c.add(at+"/failureLimit", "plan.limit",
			"without a limit on failures and without consecutiveSuccessLimit the metric decides nothing; put it under dryRun instead")
	case m.Total() > 0 && m.FailureLimit >= m.Total():
		c.add(at+"/failureLimit", "plan.limit",
			"%d failures are tolerated but only %d measurements taken: it can never fail", m.FailureLimit, m.Total())
	case m.Total() > 0 && m.Total() < max(m.FailureLimit, 0)+m.ConsecutiveSuccessLimit:
		c.add(at+"/count", "plan.count", "at least failureLimit + consecutiveSuccessLimit = %d measurements",
			max(m.FailureLimit, 0)+m.ConsecutiveSuccessLimit)
	case m.Interval > 0 && m.Interval < 1000:
		c.add(at+"/interval", "plan.interval", "at least 1s")
	}
	if n := m.MinMeasurements; n != nil && (*n < 1 || m.Total() > 0 && *n > m.Total()) {
		c.add(at+"/minMeasurements", "plan.count", "expected at least 1, and at most the number of measurements")
	}
}

// checkConditions validates the settings that turn a metric's results into verdicts.
func (c *planChecker) checkConditions(at string, m *Metric) {
	ownVerdict := slices.ContainsFunc(m.providers(), func(p MetricProvider) bool { return p.OwnVerdict })
	if !ownVerdict && m.SuccessCondition == "" && m.FailureCondition == "" {
		c.add(at, "plan.condition", "a metric needs a successCondition or a failureCondition")
	}
	if m.BurnRate != nil && m.SuccessCondition+m.FailureCondition != "" {
		c.add(at+"/successCondition", "plan.condition", "burnRate has built-in conditions; remove successCondition and failureCondition")
	}
	c.oneOf(at+"/noData", m.NoData, NoDataWait, NoDataInconclusive, NoDataFail, NoDataPass, NoDataEvaluate)
	c.oneOf(at+"/scope", m.Scope, ScopeGlobal)
	if m.GuardStable && m.Scope == ScopeGlobal {
		c.add(at+"/guardStable", "plan.scope", "guardStable has no effect with `scope: global`, which gives both cohorts the same result")
	}
	c.checkSize(at+"/successCondition", m.SuccessCondition)
	c.checkSize(at+"/failureCondition", m.FailureCondition)
}

// checkProvider checks that a metric has exactly one provider, and that its request selects the cohort unless the scope is global.
func (c *planChecker) checkProvider(at string, m *Metric) {
	for _, d := range metricProviders {
		if d.isSet(m) {
			d.validate(c, at, m)
		}
	}
	if len(m.providers()) != 1 {
		// This message is hashed and cannot name later providers. rollout.Check replaces it.
		c.add(at, "plan.provider", "a metric needs exactly one of prometheus, web, burnRate, traffic and outcomes")
		return
	}
	if m.Provider().Unscoped && m.Scope != ScopeGlobal {
		c.add(
			at,
			"plan.scope",
			"the query covers all users, so a bad canary would be diluted: select the cohort with {{args.cohort}}, or write `scope: global`",
		)
	}
}

func (c *planChecker) checkBurnRate(at string, m *Metric) {
	c.checkEndpoint(at+"/burnRate", "address", m.BurnRate.Address, m.BurnRate.Source)
	if o := m.BurnRate.Objective; o <= 0 || o >= 1 {
		c.add(at+"/burnRate/objective", "plan.objective", "expected a fraction between 0 and 1, such as 0.999")
	}
	c.checkWindowedQuery(at+"/burnRate/bad", m.BurnRate.Bad)
	c.checkWindowedQuery(at+"/burnRate/total", m.BurnRate.Total)
}

// checkOutcomes checks that both variants have randomly assigned users, and rejects settings that do not apply to an outcomes metric.
func (c *planChecker) checkOutcomes(at string, m *Metric) {
	if m.Outcomes.Metric != rolloutrule.PageErrorsKey {
		c.checkKey(at+"/outcomes/metric", m.Outcomes.Metric)
		if c.plan.UsesMetric(rolloutrule.PageErrorsKey) {
			c.add(
				at+"/outcomes/metric",
				"plan.outcomes",
				"a plan with hoist:page-errors counts only the users of pages that report errors, so it cannot compare other events; remove one",
			)
		}
	}
	compares := slices.ContainsFunc(c.plan.ExpandedSteps(), func(s Step) bool {
		return s.SetWeight != nil && *s.SetWeight > 0 && *s.SetWeight < All
	})
	switch {
	case c.plan.Strategy != "" && c.plan.Strategy != StrategyCanary:
		c.add(at+"/outcomes", "plan.outcomes", "outcomes compares randomly assigned users, so it needs `strategy: canary`")
	case !compares:
		c.add(at+"/outcomes", "plan.outcomes", "there is no control group to compare with: give the plan a setWeight between 0 and 100")
	case strings.HasPrefix(at, "/analysis/") && m.Interval == 0:
		c.add(at+"/interval", "plan.required", "outcomes are counted continuously: set an interval for checking them, such as 30s")
	}
	if i := c.plan.stepWaitingAtZero(at); i >= 0 {
		c.add(
			at+"/outcomes",
			"plan.outcomes",
			"no users have the new variant in step %d, so the analysis cannot finish: start it after the first setWeight, with analysis.background.startingStep",
			i,
		)
	}
	for _, x := range []struct {
		field string
		set   bool
	}{{"noData", m.NoData == NoDataEvaluate}, {"guardStable", m.GuardStable}, {"scope", m.Scope != ""}} {
		if x.set {
			c.add(at+"/"+x.field, "plan.outcomes",
				"outcomes already waits for users and compares with the stable variant; remove %s", x.field)
		}
	}
}

// stepWaitingAtZero returns the index of a step that waits for the metric at the given path while the weight is 0, or -1.
func (p *Plan) stepWaitingAtZero(at string) int {
	weight, background := Percent(0), p.Analysis.Background
	for i, s := range p.ExpandedSteps() {
		if s.SetWeight != nil {
			weight = *s.SetWeight
		}
		own := strings.HasPrefix(at, fmt.Sprintf("/steps/%d/", i))
		behind := strings.HasPrefix(at, "/analysis/") && i >= background.StartingStep && s.Hold != nil && !s.Hold.Forever()
		if weight == 0 && (own || behind) {
			return i
		}
	}
	return -1
}

func (c *planChecker) checkQuery(at, query string) {
	if strings.TrimSpace(query) == "" {
		c.add(at, "plan.required", "a query is required")
	}
	c.checkSize(at, query)
}

func (c *planChecker) checkSize(at, text string) {
	if len(text) > maxQuery {
		c.add(at, "text.size", "at most %d bytes", maxQuery)
	}
}

func (c *planChecker) checkLimit(at string, n int) {
	if n < -1 {
		c.add(at, "plan.limit", "a number from 0, or -1 for no limit")
	}
}

func (c *planChecker) checkWindowedQuery(at, query string) {
	c.checkQuery(at, query)
	if !strings.Contains(query, "{{window}}") {
		c.add(at, "plan.window", "the query must use {{window}} as its range: rate(errors_total[{{window}}])")
	}
}

// checkAddress requires an HTTP or HTTPS URL without credentials, because every viewer can read a plan.
func (c *planChecker) checkAddress(at, text string) {
	rest, plain := strings.CutPrefix(text, "http://")
	rest, secure := strings.CutPrefix(rest, "https://")
	host, _, _ := strings.Cut(rest, "/")
	if !plain && !secure || host == "" || strings.ContainsAny(host, "@ ") {
		c.add(at, "plan.address", "invalid address %q: expected an http or https URL without credentials", text)
	}
}

// ErrorLimit is how many errors in a row are tolerated.
func (m *Metric) ErrorLimit() int {
	if m.ConsecutiveErrorLimit == nil {
		return 4
	}
	return *m.ConsecutiveErrorLimit
}

// Total returns the number of measurements that complete the metric, or 0 if it is unlimited.
func (m *Metric) Total() int {
	if m.Count == 0 && m.Interval == 0 {
		return 1
	}
	return m.Count
}

// Needed is how many successful measurements a step needs since the last raise.
func (m *Metric) Needed() int {
	if m.MinMeasurements == nil {
		return 1
	}
	return *m.MinMeasurements
}

// NoDataLimit is how long a metric may go without data, in milliseconds.
func (m *Metric) NoDataLimit() int64 {
	if m.NoDataTimeout == 0 {
		return 3_600_000
	}
	return int64(m.NoDataTimeout)
}
