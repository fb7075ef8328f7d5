package argo

import (
	"maps"
	"regexp"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// checkQuery rejects a Prometheus query that could not see a broken candidate. f is the query as Argo has it, and hashes holds the
// arguments that were pod template hashes.
func (c *converter) checkQuery(f field, m *model.Metric, hashes map[string]string) {
	const remedy = `select the label that holds the flag's variant, as in variant="{{args.cohort}}"`
	for _, service := range c.candidateServices() {
		if regexp.MustCompile(`(^|[^\w-])` + regexp.QuoteMeta(service) + `([^\w-]|$)`).MatchString(m.Prometheus.Query) {
			f.reject("the query selects the Service %s, which gets no traffic from a flag; %s, here or with --provider %s=FILE",
				service, remedy, m.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(hashes)) {
		if usesArgument(f.text(), name) {
			f.reject("the query selects pods by the hash in %s, but the same pods serve both variants of a flag; %s, here or with "+
				"--provider %s=FILE", name, remedy, m.Name)
		}
	}
	if condition.HasDefault(m.Prometheus.Query) {
		f.reject("the query has a value even without any data, so it could pass unmeasured; write `or vector(0)` only after the errors "+
			"of a ratio, here or with --provider %s=FILE", m.Name)
	}
}

// candidateServices returns the names of the Services that lead only to the new pods.
func (c *converter) candidateServices() (names []string) {
	strategy := c.rollout.get("spec").get("strategy")
	canary, blueGreen := strategy.get("canary"), strategy.get("blueGreen")
	for _, f := range []field{canary.get("canaryService"), blueGreen.get("previewService")} {
		if name := f.text(); name != "" && name != canary.get("stableService").text() && name != blueGreen.get("activeService").text() {
			names = append(names, name)
		}
	}
	return names
}
