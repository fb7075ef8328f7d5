package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const adviseReportErrors = "to check pages, set `reportErrors: true` in the browser SDK, and wait a minute after " +
	"the first visit (see docs/guides/sdk-browser.md)"

// pageTraffic is what the last day has shown about the pages that read a flag.
type pageTraffic struct {
	reporting, silent []string // by whether they report errors
	perSecond         float64  // the reads of the reporting pages
	areAlone          bool     // pages read the flag, and no other application does
	isVisible         bool     // pages can read the flag
}

func (rollouts Rollouts) readPageTraffic(env *fsm.Environment, flag *hoistv1.FlagUsage, period time.Duration) pageTraffic {
	t := pageTraffic{isVisible: isClientVisible(env, flag.GetKey())}
	for _, a := range flag.GetApplications() {
		switch {
		case !t.isVisible:
		case a.GetReportsErrors():
			t.reporting = append(t.reporting, a.GetApplication())
			t.perSecond += float64(a.GetEvaluations()) / period.Seconds()
		case a.GetClientToken():
			t.silent = append(t.silent, a.GetApplication())
		}
	}
	pages := len(t.reporting) + len(t.silent)
	t.areAlone = pages > 0 && pages == len(flag.GetApplications())
	return t
}

// advise returns how a rollout that does not check the pages can do so.
func (t pageTraffic) advise() string {
	if len(t.reporting) == 0 {
		return adviseReportErrors
	}
	return "to check the errors that pages report, use the built-in plan with a step below 100 % and without --allow page-errors, " +
		"or add `{name: page-errors, interval: 10s, outcomes: {metric: \"hoist:page-errors\"}}` to your plan's background metrics"
}

// chooseChecks selects the metrics of the built-in plan by the applications that have evaluated the flag within a day.
func (rollouts Rollouts) chooseChecks(ctx context.Context, env *fsm.Environment, s TemplateStart, opts StartOptions) builtinplan.Checks {
	hasControlGroup := len(s.Steps) == 0 || s.Steps[0] < model.All
	if s.NoAnalysis || !hasControlGroup || slices.Contains(s.Allow, builtinplan.PageErrors) {
		return builtinplan.OnlyRequests
	}
	for _, r := range env.LiveRollouts() { // a repeated start follows its rollout, whatever has been deployed since
		if r.Flag == s.Flag && r.Phase.Live() && r.Controls == cmp.Or(s.Controls, model.TargetDefault) && !opts.Supersede {
			options, _ := builtinplan.OptionsOf(r)
			return options.Checks
		}
	}
	if !isClientVisible(env, s.Flag) {
		return builtinplan.OnlyRequests
	}
	switch t := rollouts.readTraffic(ctx, env, s.Flag); {
	case len(t.pages.reporting) == 0:
		return builtinplan.OnlyRequests
	case len(t.counting) > 0 || t.countsRequests && len(t.gaps) > 0:
		return builtinplan.RequestsAndPages
	}
	return builtinplan.OnlyPages
}

// checksPages reports whether page errors can roll a plan back.
func checksPages(p *model.Plan) bool {
	return slices.ContainsFunc(p.Metrics(), func(m *model.Metric) bool { return pageerrors.Is(m) && !p.DryRun(m.Name) })
}

// addToOverview adds what a rollout checks in pages, and how long that takes.
func (t pageTraffic) addToOverview(r *model.Rollout, out *hoistv1.StartRolloutResponse) {
	out.Overview.ReportingPages = t.reporting
	_, isBuiltIn := builtinplan.OptionsOf(r)
	if !checksPages(r.Plan()) {
		if len(t.reporting) > 0 && !r.Plan().Analysis.None && !isBuiltIn && len(r.Compared) == 0 {
			out.Warnings = append(out.Warnings, "this plan does not check pages; "+t.advise())
		}
		return
	}
	out.Overview.Metrics += "; the page check sees errors within 2 min after a page reads the flag"
	if isBuiltIn && requestCheckOf(r.Plan()) != nil {
		out.Overview.Metrics += ", and --allow page-errors omits it"
	}
	if t.perSecond == 0 {
		out.Warnings = append(out.Warnings, fmt.Sprintf(
			"no page that reports errors has read %s in the last day, so the rollout will wait; %s", r.Flag, adviseReportErrors))
		return
	}
	total, isSmall := t.estimateDuration(r)
	out.Overview.Steps += "; the page check needs about " + formatEstimate(total) + " at today's traffic"
	if first, _ := weightRange(r); isSmall && first < model.All/2 {
		out.Warnings = append(out.Warnings, fmt.Sprintf(
			"the pages may have too few users for a verdict at %s; begin at 50 %%, as with --steps 50,100", first))
	}
}

// estimateDuration returns how long a healthy rollout takes, if each read of the flag is by a new user.
func (t pageTraffic) estimateDuration(r *model.Rollout) (total time.Duration, isSmall bool) {
	needed, held := map[model.Percent]time.Duration{}, map[model.Percent]time.Duration{}
	m := r.Compared[r.ComparedIndex(rolloutrule.PageErrorsKey)].Metric
	weight := r.MinWeight()
	for _, step := range r.Steps() {
		if step.SetWeight != nil {
			weight = max(*step.SetWeight, r.MinWeight())
		} else if step.Hold != nil && !step.Hold.Forever() {
			held[weight] += step.Hold.For.Of()
		}
		if weight > 0 && weight < model.All {
			d, hasFewUsers := pageerrors.EstimateDuration(weight, t.perSecond)
			needed[weight], isSmall = d+(m.Window+m.Grace).Of(), isSmall || hasFewUsers
		}
	}
	for weight, d := range held {
		total += max(d, needed[weight])
	}
	return total, isSmall
}

func isClientVisible(env *fsm.Environment, key string) bool {
	flag, _, ok := env.Snapshot().Flag(key)
	return ok && flag.ClientVisible()
}
