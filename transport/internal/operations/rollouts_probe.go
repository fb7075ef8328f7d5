package operations

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/provider/access"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/measurement"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// probeTimeout limits the queries of a dry run, so that the response arrives within a client's usual timeout.
const probeTimeout = 5 * time.Second

// seriesTimeout limits how long a slow source delays a start. A dry run waits for probeTimeout in addition.
const seriesTimeout = 2 * time.Second

// addProbes runs the queries of a dry run whose command c the state machine has accepted, and adds their results and warnings to out.
//
// The queries use the server's credentials, so they run only for a caller who could start this very plan now, and who would then see the
// same results in the rollout. Being allowed to open a change request is enough only in the cases of mayProbeProposal.
func (rollouts Rollouts) addProbes(
	ctx context.Context,
	req Request,
	c rolloutStart,
	planned *model.Rollout,
	out *hoistv1.StartRolloutResponse,
) {
	names, metrics, uncounted := queriedMetrics(c.Plan)
	for _, name := range uncounted {
		out.Warnings = append(out.Warnings, "metric "+name+" was not measured: hoist counts it only while the rollout runs")
	}
	prober, ok := rollouts.plans.(planProber)
	if !ok || len(metrics) == 0 {
		return
	}
	r, err := rollouts.trialRollout(ctx, req, c, planned, metrics)
	if err != nil {
		out.Warnings = append(out.Warnings, "no query was run, because you could not start this plan directly: "+apierror.From(err).Detail)
		return
	}
	ctx, cancel := context.WithTimeout(access.ForTenant(ctx, c.Tenant), probeTimeout)
	defer cancel()
	for i, result := range prober.Probe(ctx, c.Environment, r, metrics) {
		m := result.Measurement
		probe := &hoistv1.RolloutProbe{
			Name:    names[i],
			Query:   result.Query,
			Verdict: string(m.Verdict),
			Value:   m.Value,
			Stable:  m.Stable,
			Detail:  m.Detail,

			Result:       measurement.EncodeResult(metrics[i], m.Value),
			StableResult: measurement.EncodeResult(metrics[i], m.Stable),
		}
		out.Probes = append(out.Probes, probe)
		if warning := warnings.OfProbe(metrics[i], m, probeTimeout); warning != "" {
			out.Warnings = append(out.Warnings, names[i]+" "+warning)
		}
	}
}

// checkSeries rejects a start whose plan has a query that could never count an error. Like addProbes, it sends queries only for a caller
// who may see their results. The controller finds such a query in any other plan, and lets its rollout wait.
func (rollouts Rollouts) checkSeries(ctx context.Context, req Request, state *fsm.State, c rolloutStart) error {
	checker, ok := rollouts.plans.(seriesChecker)
	env, found := state.Environment(c.Tenant, c.Environment)
	_, metrics, _ := queriedMetrics(c.Plan)
	if !ok || !found || len(metrics) == 0 {
		return nil
	}
	var problems model.Problems
	// The write itself reports why it cannot start.
	if r, err := rollouts.trialRollout(ctx, req, c, c.preview(state, env, req.Caller.Actor), metrics); err == nil {
		ctx, cancel := context.WithTimeout(access.ForTenant(ctx, c.Tenant), seriesTimeout)
		defer cancel()
		problems = checker.CheckSeries(ctx, c.Environment, r)
	}
	if len(problems) > 0 {
		return problems
	}
	return nil
}

// queriedMetrics returns the metrics and gates of a plan that send a request, each with a name such as "metric errors", and the names of
// the metrics that send none.
func queriedMetrics(p *model.Plan) (names []string, metrics []*model.Metric, uncounted []string) {
	for _, m := range p.Metrics() {
		if m.Requests != nil || pageerrors.Is(m) { // addOverview warns if it would have no data
			continue
		}
		if m.Provider().Address == "" {
			uncounted = append(uncounted, m.Name)
		} else {
			names, metrics = append(names, "metric "+m.Name), append(metrics, m)
		}
	}
	var seen []string // generate repeats its gates before every weight
	for _, g := range p.StepGates() {
		if record := string(planJSON(g)); g.QueriesServer() && !slices.Contains(seen, record) {
			names, metrics, seen = append(names, "gate "+g.Name), append(metrics, g.Metric()), append(seen, record)
		}
	}
	return names, metrics, uncounted
}

// trialRollout returns the planned rollout of c, which may be nil, at its first weight. It fails if the caller could not run c as a direct
// write.
func (rollouts Rollouts) trialRollout(
	ctx context.Context, req Request, c rolloutStart, planned *model.Rollout, metrics []*model.Metric,
) (*model.Rollout, error) {
	_, err := rollouts.simulate(ctx, fsm.Proposal{RequestID: "probe", Actor: req.Caller.Actor}, c.command(), &checkedWrite{})
	if known, ok := errors.AsType[*model.Error](err); ok && known.Kind == model.KindProtected && rollouts.mayProbeProposal(c, metrics) {
		err = nil // the dry run of the request has validated c
	}
	if err != nil {
		return nil, err
	}
	if planned == nil {
		return nil, &model.Error{Kind: model.KindState, Detail: "the target is already served"}
	}
	r := model.NewRollout(c.Plan, planned.Controls, planned.Stable)
	r.ID, r.Attempt = planned.ID, planned.Attempt
	r.Weight, _ = weightRange(planned)
	return r, nil
}

// mayProbeProposal reports whether the queries of a start that needs approval may run before it. Each must be one that a template or an
// earlier rollout of the environment has. If the start needs approval only because it enables a protected flag, it may also query named
// sources, as the caller could through a rollout of any enabled flag.
func (rollouts Rollouts) mayProbeProposal(c rolloutStart, metrics []*model.Metric) bool {
	state := rollouts.store.State()
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok {
		return false
	}
	policy, _ := state.Governance(c.Tenant, c.Environment)
	mayQuerySources, known := c.enabled != nil && policy.Rollouts == model.RolloutsDirect, knownQueries(env, policy)
	return !slices.ContainsFunc(metrics, func(m *model.Metric) bool {
		return !known[queryIdentity(c.Plan, m)] && (!mayQuerySources || hasOwnAddress(m))
	})
}

// knownQueries returns the queryIdentity of each query in the templates and rollouts of an environment.
func knownQueries(env *fsm.Environment, policy model.Governance) map[string]bool {
	known := map[string]bool{}
	add := func(p *model.Plan) {
		_, metrics, _ := queriedMetrics(p)
		for _, m := range metrics {
			known[queryIdentity(p, m)] = true
		}
	}
	if policy.Protected || policy.Rollouts == model.RolloutsTemplates { // otherwise a template is written without approval
		for _, t := range env.Templates() {
			add(t.PlanFor("", "", model.PlanTarget{}))
		}
	}
	for _, r := range env.Rollouts() {
		add(r.Plan())
	}
	return known
}

// queryIdentity returns the provider settings of a metric, with the plan's own arguments filled in.
func queryIdentity(p *model.Plan, m *model.Metric) string {
	settings := string(planJSON([]any{m.Prometheus, m.Web, m.BurnRate}))
	return argumentPattern.ReplaceAllStringFunc(settings, func(placeholder string) string {
		value, ok := p.Analysis.Args[argumentPattern.FindStringSubmatch(placeholder)[1]]
		if !ok {
			return placeholder
		}
		quoted := planJSON(value)
		return string(quoted[1 : len(quoted)-1])
	})
}

// argumentPattern matches a placeholder in a JSON string, where white space may be escaped.
var argumentPattern = regexp.MustCompile(`\{\{(?: |\\[tnrf])*args\.([\w-]+)(?: |\\[tnrf])*\}\}`)

// hasOwnAddress reports whether the metric queries an address from the plan, instead of a named source.
func hasOwnAddress(m *model.Metric) bool {
	return !strings.HasPrefix(m.Provider().Address, model.SourceScheme+"://")
}
