package model

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// Requests compares the requests that the SDKs have counted for the candidate with those for the stable variant.
type Requests struct {
	// Number of requests that the new variant needs at each percentage before the metric can pass. Default: 100.
	MinRequests *int `json:"minRequests,omitzero"`
	// The new variant may have 1.5 times the old rate of failed, hanging or abandoned requests, plus this fraction. Default: 0.01.
	FailureMargin *float64 `json:"failureMargin,omitzero"`
	// The new variant may have 1.5 times the old variant's rate of slow requests, plus this fraction. Default: 0.05.
	SlowMargin *float64 `json:"slowMargin,omitzero"`
	// The metric cannot pass while more than this fraction of the new variant's requests fail, even if those of the old variant fail too.
	// Default: 0.05.
	MaxFailureRate *float64 `json:"maxFailureRate,omitzero"`
	// Differences that the release intends, and that therefore do not stop it: `4xx`, `redirects`, `abandoned`, `slow`, and `other` for
	// failures of requests outside the comparison.
	Allow *[]string `json:"allow,omitzero"`
}

// Allowed returns the items of Allow, which is a pointer so that Requests stays comparable. The caller must not modify the result.
func (r *Requests) Allowed() []string {
	if r.Allow == nil {
		return nil
	}
	return *r.Allow
}

func (r *Requests) hasZeroMargin() bool { return r.FailureMargin != nil && *r.FailureMargin == 0 }

// defaultRequestsInterval applies in the background analysis, where a single measurement would leave most of a wait unchecked.
const defaultRequestsInterval Duration = 10_000

// metricsWithDefaults returns the metrics, with the default interval in each requests metric that has none. The caller must not modify
// the result.
func (b *Background) metricsWithDefaults() []Metric {
	metrics := b.Metrics
	for i := range b.Metrics {
		if metrics[i].Requests != nil && metrics[i].Interval == 0 {
			metrics = slices.Clone(metrics)
			metrics[i].Interval = defaultRequestsInterval
		}
	}
	return metrics
}

func (p *Plan) countsRequests() bool {
	return slices.ContainsFunc(p.Metrics(), func(m *Metric) bool { return m.Requests != nil })
}

// checkRequests checks the settings of a requests metric, and rejects those of other metrics that cannot apply to it.
func (c *planChecker) checkRequests(at string, m *Metric) {
	if n := m.Requests.MinRequests; n != nil && *n < 1 {
		c.add(at+"/requests/minRequests", "plan.requests", "expected at least 1; omit it for the default of 100")
	}
	checkFraction := func(field string, value *float64) {
		if value != nil && !(*value > 0 && *value <= 1) {
			c.add(at+"/requests/"+field, "plan.requests", "expected a fraction above 0 and at most 1, such as 0.05 for 5 percent")
		}
	}
	if !m.Requests.hasZeroMargin() {
		checkFraction("failureMargin", m.Requests.FailureMargin)
	}
	checkFraction("slowMargin", m.Requests.SlowMargin)
	checkFraction("maxFailureRate", m.Requests.MaxFailureRate)
	for _, name := range m.Requests.Allowed() {
		if !rolloutrule.CanAllow(name) {
			c.add(at+"/requests/allow", "plan.requests", "invalid difference %.64q: expected %s", name, rolloutrule.AllowChoices)
		}
	}

	rejectIf := func(isSet bool, field string) {
		if isSet {
			c.add(at+"/"+field, "plan.requests", "requests compares the rates of both variants by a built-in rule; remove %s", field)
		}
	}
	rejectIf(m.SuccessCondition != "", "successCondition")
	rejectIf(m.FailureCondition != "", "failureCondition")
	rejectIf(m.GuardStable, "guardStable")
	rejectIf(m.Scope != "", "scope")
	rejectIf(m.Unit != "" && m.Unit != "ratio", "unit")
}
