package operations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

const maxNamedApplications = 5

const requestCheckScope = "; the request check sees errors and slowness, " +
	"but wrong content needs an outcome metric or code that marks the request as failed"

// flagTraffic is what the last day has shown about the applications of a flag.
type flagTraffic struct {
	counting, other []string // the applications that evaluate the flag, by whether they count requests
	checked         []string // counting, with the tokens that count if some do not
	possible        []string // those that get all flags, and do not report which of them they evaluate
	starting        []string // those that count requests, and may not have reported their first evaluations yet
	gaps            []string // why applications or tokens may be missing from these lists
	countsRequests  bool     // any application of the environment does
	perSecond       float64  // the evaluations of the counting applications
	pages           pageTraffic
}

// countingApplications is clients.Directory.CountingApplications with the names that usage counts have.
func (rollouts Rollouts) countingApplications(ctx context.Context, scope model.Scope, flag string) (map[string]clients.Coverage, []string) {
	if rollouts.directory == nil {
		return nil, nil
	}
	reported, gaps := rollouts.directory.CountingApplications(ctx, scope, flag)
	applications := map[string]clients.Coverage{}
	for name, coverage := range reported {
		applications[usage.StoredName(name)] = coverage
	}
	return applications, gaps
}

// withTokens names the part of an application that uses some tokens, as in "server with token billing".
func withTokens(application string, tokens []string) string {
	tokens = slices.DeleteFunc(slices.Clone(tokens), func(name string) bool { return name == "" }) // see clients.Coverage
	if len(tokens) == 0 {
		return application
	}
	return application + " with token " + strings.Join(tokens, " or ")
}

func (rollouts Rollouts) readTraffic(ctx context.Context, env *fsm.Environment, key string) flagTraffic {
	counting, gaps := rollouts.countingApplications(ctx, model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, key)
	t := flagTraffic{countsRequests: len(counting) > 0, gaps: gaps}
	flag, ok := env.Flag(key)
	if !ok || rollouts.usage == nil { // a change request can create the flag
		return t
	}
	counts, period := rollouts.usage.Get(ctx, env, flag, day, time.Minute), day
	if intervals := counts.GetIntervals(); len(intervals) > 0 {
		period = max(time.Since(intervals[0].GetStart().AsTime()), time.Minute)
	}
	for _, gap := range counts.GetCoverage().GetGaps() {
		t.gaps = append(t.gaps, gap.GetMessage())
	}
	t.pages = rollouts.readPageTraffic(env, counts.GetFlag(), period)
	for _, a := range counts.GetFlag().GetApplications() {
		name, coverage := a.GetApplication(), counting[a.GetApplication()]
		if a.GetClientToken() {
			coverage = clients.Coverage{}
		}
		if len(coverage.Uncounted) > 0 || !hasCountingProcess(coverage) {
			t.other = append(t.other, withTokens(name, coverage.Uncounted))
		}
		if !hasCountingProcess(coverage) {
			continue
		}
		t.counting = append(t.counting, name)
		addCounted(&t.checked, name, coverage)
		t.perSecond += float64(max(a.GetEvaluations(), a.GetIndirectEvaluations())) / period.Seconds()
	}
	for _, route := range env.Routes() {
		if route.Flag == key {
			t.other = append(t.other, "route "+route.Key)
		}
	}
	for _, reader := range counts.GetBulkReaders() {
		if !reader.GetReportsUsage() && !slices.Contains(slices.Concat(t.counting, t.other), reader.GetApplication()) {
			t.possible = append(t.possible, reader.GetApplication())
		}
	}
	if len(t.counting) == 0 && t.countsRequests {
		for _, name := range rollouts.directory.StartingApplications(ctx, model.Scope{Tenant: env.Tenant(), Environment: env.Key()}) {
			coverage := counting[usage.StoredName(name)]
			if len(coverage.Uncounted) > 0 {
				t.possible = append(t.possible, withTokens(name, coverage.Uncounted))
			}
			addCounted(&t.starting, name, coverage)
		}
	}
	return t
}

func hasCountingProcess(c clients.Coverage) bool { return len(c.Counted) > 0 }

// addCounted adds the part of an application that counts requests to a list. It names the tokens of that part unless it is
// the whole application.
func addCounted(list *[]string, name string, coverage clients.Coverage) {
	if len(coverage.Uncounted) > 0 {
		name = withTokens(name, coverage.Counted)
	}
	if len(coverage.Counted) > 0 {
		*list = append(*list, name)
	}
}

// addOverview adds what a new rollout will do, and the warnings about what it will not check.
func (rollouts Rollouts) addOverview(
	ctx context.Context, env *fsm.Environment, c rolloutStart, r *model.Rollout, out *hoistv1.StartRolloutResponse,
) {
	t, check := rollouts.readTraffic(ctx, env, r.Flag), requestCheckOf(c.Plan)
	out.Overview = &hoistv1.RolloutOverview{
		Steps: sentence.Steps(r) + t.estimateFirstWeight(r, check), Metrics: sentence.Metrics(c.Plan), Applications: t.describe(c.Plan),
		CountingApplications: t.counting, OtherApplications: t.other, CountsRequests: t.countsRequests,
	}
	if check != nil {
		out.Overview.Metrics += requestCheckScope
	}
	t.pages.addToOverview(r, out)
	if old := supersededBy(env, r); old != nil && len(old.Plan().Metrics()) > 0 && len(c.Plan.Metrics()) > 0 {
		out.Overview.Metrics += "; measuring starts again, so what " + old.ID + " has measured does not count"
	}
	warnIf := func(applies bool, format string, args ...any) {
		if applies {
			out.Warnings = append(out.Warnings, fmt.Sprintf(format, args...))
		}
	}
	_, last := weightRange(r)
	warnIf(last < model.All, "the last weight is %s, and the completion then jumps to 100 %% without a wait or a check; "+
		"to check that too, end the steps with 100", sentence.Percent(sentence.PercentOfWeight(int(last))))
	warnIf(len(t.counting)+len(t.other)+len(t.possible)+len(t.starting) == 0,
		"no application has evaluated %s in %s in the last day; check the key and the environment, "+
			"unless it was deployed in the last minute", r.Flag, env.Key())
	warnIf(check == nil && c.Template != "" && t.countsRequests && (!t.pages.areAlone || !checksPages(c.Plan)),
		"template %s drops the request check of the built-in plan; "+
			"to keep it, add `{name: requests, requests: {}}` to the template's background metrics", c.Template)
	remedy := "add the SDK's middleware"
	if t.pages.areAlone {
		remedy = t.pages.advise()
	}
	willWait := check != nil && t.countsRequests && len(t.counting)+len(t.starting) == 0 && len(t.other) > 0
	warnIf(willWait, "no application of %s counts requests, so the rollout will wait; %s, or use other metrics or --no-analysis%s",
		r.Flag, remedy, warnings.ChangeOptionIn(env))
	warnIf(check != nil && t.countsRequests && !(willWait && t.pages.areAlone) && len(t.pages.silent) > 0,
		"the errors in the pages of %s are not checked; %s", warnings.JoinFirst(t.pages.silent, maxNamedApplications), adviseReportErrors)
	if check != nil && len(t.gaps) > 0 {
		out.Warnings = append(out.Warnings, t.describeGaps())
	}
	if earlier := lastCompletion(env, r); earlier != nil && earlier.Plan().Target.Equal(c.Plan.Target) {
		out.Warnings = append(out.Warnings, fmt.Sprintf("rollout %s has released this before, and a later edit reverted it; "+
			"to see why: hoist flag history %s -e %s", earlier.ID, r.Flag, env.Key()))
	}
	if check != nil && !t.countsRequests {
		out.Warnings = append(out.Warnings, rollouts.describeUncounted(ctx, c.Scope, t))
	}
}

// uncheckedWarnings lists the applications of a rollout if its request check may miss any. A retry needs that, because it usually follows
// a deployment, and has no overview.
func (rollouts Rollouts) uncheckedWarnings(ctx context.Context, scope model.Scope, id string) problem.List {
	env, ok := rollouts.store.State().Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	r, ok := env.Rollout(id)
	if !ok || requestCheckOf(r.Plan()) == nil {
		return nil
	}
	t := rollouts.readTraffic(ctx, env, r.Flag)
	var list problem.List
	if len(t.unchecked(r.Plan()))+len(t.possible) > 0 {
		warning := problem.New(problem.PartialData, "not all applications are checked: %s", t.describe(r.Plan()))
		list = append(list, warning.About(model.ObjectRollout, r.ID))
	}
	if len(t.gaps) > 0 {
		list = append(list, problem.New(problem.PartialData, "%s", t.describeGaps()).About(model.ObjectRollout, r.ID))
	}
	return list
}

// lastCompletion returns the other rollout that last completed on the default or rule of r, or nil.
func lastCompletion(env *fsm.Environment, r *model.Rollout) (last *model.Rollout) {
	for _, other := range env.Rollouts() {
		isEarlier := other.ID != r.ID && other.Flag == r.Flag && other.Controls == r.Controls && other.Phase == model.PhaseCompleted
		if isEarlier && (last == nil || other.Revision > last.Revision) {
			last = other
		}
	}
	return last
}

// supersededBy returns the rollout of the same candidate that r has superseded, or would supersede, or nil.
func supersededBy(env *fsm.Environment, r *model.Rollout) *model.Rollout {
	for _, other := range env.Rollouts() {
		isReplaced := other.Phase.Live() || other.Phase == model.PhaseSuperseded && other.Revision == r.Revision
		if isReplaced && other.ID != r.ID && other.Flag == r.Flag && other.Controls == r.Controls &&
			other.Plan().Target.Equal(r.Plan().Target) {
			return other
		}
	}
	return nil
}

// requestCheckOf returns the settings of a plan's deciding requests metric, or nil.
func requestCheckOf(p *model.Plan) *model.Requests {
	for _, m := range p.Metrics() {
		if m.Requests != nil && !p.DryRun(m.Name) {
			return m.Requests
		}
	}
	return nil
}

// weightRange returns the first weight above 0 and the last weight that the steps of a rollout serve.
func weightRange(r *model.Rollout) (first, last model.Percent) {
	last = r.MinWeight()
	for _, step := range r.Steps() {
		if step.SetWeight != nil {
			last = max(*step.SetWeight, r.MinWeight())
			first = cmp.Or(first, last)
		}
	}
	return first, last
}

// estimateFirstWeight returns a clause on how long the first weight waits for its requests, or "". It takes each evaluation for a request.
func (t flagTraffic) estimateFirstWeight(r *model.Rollout, check *model.Requests) string {
	weight, _ := weightRange(r)
	if check == nil || t.perSecond == 0 || weight == 0 {
		return ""
	}
	needed := requesthealth.MinRequests(check)
	seconds := float64(needed) / t.perSecond * float64(model.All) / float64(weight)
	estimate := time.Duration(min(seconds, (999*day).Seconds())) * time.Second
	return fmt.Sprintf("; the first weight needs about %s for %d requests", formatEstimate(estimate), needed)
}

func formatEstimate(d time.Duration) string {
	unit := time.Minute
	if d > 2*time.Hour {
		unit = time.Hour
	}
	return sentence.FormatDuration(max(d.Round(unit), unit))
}

// unchecked returns the applications that evaluate the flag and count no requests, unless the plan checks their pages.
func (t flagTraffic) unchecked(p *model.Plan) []string {
	return slices.DeleteFunc(slices.Clone(t.other), func(name string) bool {
		return checksPages(p) && slices.Contains(t.pages.reporting, name)
	})
}

// describe names the applications of a flag in one line.
func (t flagTraffic) describe(p *model.Plan) string {
	var parts []string
	add := func(names []string, state string) {
		if len(names) > 0 {
			parts = append(parts, warnings.JoinFirst(names, maxNamedApplications)+" ("+state+")")
		}
	}
	if checksPages(p) {
		add(t.pages.reporting, "page errors checked")
	}
	if requestCheckOf(p) == nil {
		add(slices.Concat(t.checked, t.unchecked(p)), "requests unchecked")
	} else {
		add(t.checked, "checked")
		add(t.unchecked(p), "unchecked: no requests are counted")
	}
	add(t.starting, "just connected, counts requests")
	add(t.possible, "unchecked: may evaluate the flag")
	return cmp.Or(strings.Join(parts, "; "), "none in the last day")
}

func (t flagTraffic) describeGaps() string {
	text := "the list of applications may be incomplete: " + t.gaps[0]
	if more := len(t.gaps) - 1; more > 0 {
		text += " (and " + english.Plural(more, "other reason", "") + ")"
	}
	return text
}
