package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// shopRoutePlan returns a route that maps the flag button to three versions of the shop.
func shopRoutePlan() *model.RoutePlan {
	return &model.RoutePlan{Key: "shop", Flag: "button", User: "cookie:uid",
		Targets: []model.RouteTarget{{Variant: "red", Target: "v1"}, {Variant: "blue", Target: "v2"}}}
}

func nodeWithShopRouteOnButtonFlag(t testing.TB) *node {
	n := newNode(t)
	n.putFlags(flagServingRed("button"))
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()})
	return n
}

func (n *node) shopRoute() *model.Route {
	n.t.Helper()
	r, ok := n.devEnv().Route("shop")
	require.True(n.t, ok)
	return r
}

func reportRouteCommand(o model.RouteOutput) fsm.ReportRoutes {
	return fsm.ReportRoutes{Scope: dev, Reports: []fsm.RouteReport{{Route: "shop", RouteOutput: o}}}
}

// A proxy's routing decision matches the flag's evaluation after any change to the flag.
func TestRoute_MatchesFlagEvaluation(t *testing.T) {
	blue := func(share int) string {
		return fmt.Sprintf(
			`{"key":"button","type":"string","enabled":true,"off":"red","variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}],
			"default":{"split":{"weights":[{"variant":"blue","weight":%d},{"variant":"green","weight":10000},{"variant":"red","weight":%d}]}}}`,
			share,
			90_000-share,
		)
	}
	for _, c := range []struct {
		name   string
		do     func(n *node)
		shares string
	}{
		{"one variant", func(*node) {}, "[{v1 100%}]"},
		{"a split; green has no target of its own", func(n *node) { n.putFlags(blue(20_000)) }, "[{v1 80%} {v2 20%}]"},
		{"a split that grew and shrank", func(n *node) {
			n.putFlags(blue(20_000))
			n.putFlags(blue(70_000))
			n.putFlags(blue(35_000))
		}, "[{v1 65%} {v2 35%}]"},
		{"an experiment", func(n *node) {
			n.mustApply(putRateMetricCommand("sales"))
			n.mustApply(putRateMetricCommand("errors"))
			n.mustApply(fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()})
			n.mustApply(colorExperimentTransition(model.ExperimentStart))
		}, "[{v1 70%} {v2 30%}]"},
		{"a kill", func(n *node) { n.putFlags(blue(50_000)); n.mustApply(fsm.Kill{Scope: dev, Key: "button"}) }, "[{v1 100%}]"},
		{"a prerequisite that no user meets", func(n *node) {
			n.putFlags(flagServingRed("base"))
			n.putFlags(`{"key":"button","type":"string","enabled":true,"off":"blue","prerequisites":[{"flag":"base","variants":["green"]}],
				"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"}],"default":{"variant":"red"}}`)
		}, "[{v2 100%}]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := nodeWithUncheckedShopRoute(t)
			c.do(n)
			split, _, err := n.shopRoute().DesiredSplit(n.devEnv().Snapshot())
			require.NoError(t, err)
			require.Equal(t, c.shares, fmt.Sprint(split.Shares()))
			for i := range 2000 {
				user := fmt.Sprint("user-", i)
				at := len(split.Pieces) - 1
				for split.Pieces[at].From > evaluator.Bucket(split.Salt, user) {
					at--
				}
				want := n.shopRoute().Target(n.devEnv().Snapshot().Evaluate("button", evaluator.NewContext(user)).Variant)
				require.Equal(t, want, split.Pieces[at].Target, user)
			}
		})
	}
}

// Deleting the flag must not redirect traffic. The route reports that it has no split.
func TestRoute_ReportsMissingFlag(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "button", Archived: true})
	_, _, err := n.shopRoute().DesiredSplit(n.devEnv().Snapshot())
	require.EqualError(t, err, `flag "button" is archived, so the last split stays`)
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "button"})
	_, _, err = n.shopRoute().DesiredSplit(n.devEnv().Snapshot())
	require.EqualError(t, err, `flag "button" is missing, so the last split stays`)
}

func TestPutRoute_Validation(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	for field, change := range map[string]func(p *model.RoutePlan){
		"/flag":              func(p *model.RoutePlan) { p.Flag = "none" },
		"/user":              func(p *model.RoutePlan) { p.User = "" },
		"/targets":           func(p *model.RoutePlan) { p.Targets = nil },
		"/targets/1/variant": func(p *model.RoutePlan) { p.Targets[1].Variant = "pink" },
		"/targets/0/target":  func(p *model.RoutePlan) { p.Targets[0].Target = "v1;v2" },
	} {
		plan := shopRoutePlan()
		change(plan)
		e := n.requireRejected(model.KindInvalid, fsm.PutRoute{Scope: dev, Plan: plan})
		require.Equal(t, field, e.Problems[0].Field)
	}
	n.requireRejected(model.KindNotFound, fsm.DeleteRoute{Scope: dev, Key: "none"})
	n.requireRejected(model.KindNotFound, fsm.DeleteRoute{Scope: dev, Key: "shop", Output: "none"})
}

// Reports are stored with the route without changing its revision, and an output can be removed.
func TestReportRoutes_StoresOutputStatus(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	revision := n.shopRoute().Revision
	n.mustApply(reportRouteCommand(model.RouteOutput{
		Name: "web-1", Kind: "haproxy", Revision: revision, Shares: []model.RouteShare{{Target: "v1", Share: model.All}},
	}))
	n.mustApply(reportRouteCommand(model.RouteOutput{Name: "web-0", Kind: "haproxy", Problem: "the socket is not there"}))
	before := n.shopRoute()
	n.now += 1000
	n.mustApply(reportRouteCommand(model.RouteOutput{Name: "web-0", Kind: "haproxy", Problem: "the socket is not there"}))
	require.Same(t, before, n.shopRoute(), "the same again changes nothing")
	require.Equal(t, revision, n.shopRoute().Revision)
	require.Equal(t, []string{"web-0", "web-1"}, []string{n.shopRoute().Outputs[0].Name, n.shopRoute().Outputs[1].Name})
	n.mustApply(fsm.DeleteRoute{Scope: dev, Key: "shop", Output: "web-0"})
	require.Len(t, n.shopRoute().Outputs, 1)

	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
	n.mustApply(fsm.DeleteRoute{Scope: dev, Key: "shop"})
	n.mustApply(reportRouteCommand(model.RouteOutput{Name: "web-1", Kind: "haproxy"}))
	require.Empty(t, n.devEnv().Routes())
}

// addSampleRoutes has every command of routes.
func addSampleRoutes(n *node) {
	n.mustApply(putShopRoute("red", "blue", "green"))
	again := putShopRoute("red", "blue", "green").Plan
	again.Key = "again"
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: again})
	n.mustApply(fsm.DeleteRoute{Scope: dev, Key: "again"})
	n.mustApply(reportRouteCommand(model.RouteOutput{
		Name: "web-1", Kind: "haproxy", Revision: 1, Shares: []model.RouteShare{{Target: "v1", Share: model.All}},
	}))
}

// Protection covers routes as it does flags.
func TestRoute_NeedsChangeRequestWhenProtected(t *testing.T) {
	n := newNode(t)
	put := func(target string) fsm.Command {
		plan := shopRoutePlan()
		plan.Targets[0].Target = target
		return fsm.PutRoute{Scope: production, Plan: plan}
	}
	n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: ptr(false)}})
	n.mustApply(fsm.PutFlag{Scope: production, Flag: decodeFlag(t, flagServingRed("button"))})
	n.mustApply(put("v1"))
	n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: ptr(true), RequiredApprovals: ptr(0)}})
	operator := n.createToken("op", model.Grant{Role: model.RoleOperator, Owner: "olga"})
	for _, c := range []fsm.Command{put("v3"), fsm.DeleteRoute{Scope: production, Key: "shop"}} {
		p := n.proposalFrom(operator, c)
		p.Comment = "emergency"
		n.requireProposalRejected(model.KindProtected, p)
	}

	first := n.openChangeAsUser("ann", production, fsm.OpenChange{Scope: production, Title: "a", Commands: []fsm.Command{put("v3")}})
	second := n.openChangeAsUser("bob", production, fsm.OpenChange{Scope: production, Title: "b", Commands: []fsm.Command{put("v4")}})
	n.mustApplyAsUser("ann", changeTransition(production, first, fsm.ChangeActionApply))
	e := n.requireProposalRejected(model.KindConflict,
		n.proposalFrom(userActor("bob"), changeTransition(production, second, fsm.ChangeActionApply)))
	require.Contains(t, e.Problems.Error(), `route "shop" was changed by ann`)
}

func TestRoute_MatchesApplyOnlyWhileFlagIsOn(t *testing.T) {
	for _, off := range []fsm.Command{fsm.Kill{Scope: dev, Key: "button"}, fsm.SetEnabled{Scope: dev, Key: "button"}} {
		n, plan := nodeWithShopRouteOnButtonFlag(t), shopRoutePlan()
		plan.Matches = []model.RouteMatch{{On: "X-Canary", Value: "always", Variant: "blue"}}
		n.mustApply(fsm.PutRoute{Scope: dev, Plan: plan})
		matches := func() []model.TargetMatch {
			split, err := n.shopRoute().Split(n.devEnv().Snapshot())
			require.NoError(t, err)
			return split.Matches
		}
		require.Equal(t, []model.TargetMatch{{On: "X-Canary", Value: "always", Target: "v2"}}, matches())
		n.mustApply(off)
		require.Empty(t, matches(), off.Verb())
	}
}

// The status lists the users that a proxy routes differently than the flag evaluates.
func TestRoute_ReportsUnsupportedTargeting(t *testing.T) {
	const button = `{"key":"button","type":"string","enabled":true,"off":"red",
		"variants":[{"key":"red","value":"r"},{"key":"blue","value":"b"},{"key":"green","value":"g"}],`
	for rest, want := range map[string]string{
		`"default":{"variant":"blue"}}`:  "",
		`"default":{"variant":"green"}}`: "variant green has no target, so it goes to v1",
		`"default":{"split":{"weights":[{"variant":"red","weight":90000},{"variant":"green","weight":10000}]}}}`: "variant green has no target, so it goes to v1",
		`"default":{"variant":"blue"},"prerequisites":[{"flag":"base","variants":["green"]}]}`:                   "all requests go to v1, because a prerequisite of the flag fails for a request without attributes",
	} {
		n := nodeWithUncheckedShopRoute(t)
		n.putFlags(flagServingRed("base"))
		n.putFlags(button + rest)
		split, err := n.shopRoute().Split(n.devEnv().Snapshot())
		require.NoError(t, err)
		require.Equal(t, want, split.Note)
	}
}

func TestRoute_CountsRequestsAtIntervalOfTrafficMetric(t *testing.T) {
	for interval, want := range map[string]model.Duration{"2s": 2000, "1h": model.SlowestCount} {
		n := nodeWithShopRouteOnButtonFlag(t)
		require.Zero(t, shopRoutePlan().CountEvery(n.devEnv().LiveRollouts()))
		n.startRollout(decodePlan(t,
			`{"name":"p","flag":"button","target":{"variant":"blue"},"steps":[{"setWeight":10},{"hold":{}}],"analysis":{"background":
			{"metrics":[{"name":"errors","interval":"`+interval+`","failureCondition":"result > 0.1","traffic":{"route":"shop"}}]}}}`))
		require.Equal(t, want, shopRoutePlan().CountEvery(n.devEnv().LiveRollouts()), interval)
	}
}

func TestPutRoute_RepeatsWithoutChangeAndStopsAt1000Routes(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	require.False(t, n.mustApply(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()}).Changed)
	put := func(key string) fsm.PutRoute {
		plan := shopRoutePlan()
		plan.Key = key
		return fsm.PutRoute{Scope: dev, Plan: plan}
	}
	var commands []fsm.Command
	for i := range 999 {
		commands = append(commands, put(fmt.Sprint("route-", i)))
	}
	n.mustApply(devBatch(commands...))
	n.requireInvalidField(put("another"), "", "1000 routes")
	replacement := put("shop")
	replacement.Plan.User = "X-User"
	require.True(t, n.mustApply(replacement).Changed)
}

func TestReportRoutes_StopsAt200Outputs(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	report := func(i int, revision uint64) error {
		return n.applyAsSystem(reportRouteCommand(model.RouteOutput{Name: fmt.Sprint("proxy-", i), Kind: "haproxy", Revision: revision}))
	}
	for i := range 200 {
		require.NoError(t, report(i, 1))
	}
	require.ErrorContains(t, report(200, 1), "200 outputs")
	require.NoError(t, report(0, 2))
	require.EqualValues(t, 2, n.shopRoute().Outputs[0].Revision)
}

func TestRoute_AuditsDigestsOfItsPlan(t *testing.T) {
	n := nodeWithShopRouteOnButtonFlag(t)
	n.mustApply(fsm.DeleteRoute{Scope: dev, Key: "shop"})
	seq, _ := n.store.State().AuditHead()
	events, digest := n.store.State().Audit(seq-2, 2), model.DigestOf(model.MustEncode(shopRoutePlan())).Hex()
	require.Equal(t, []string{"", digest, digest, ""}, []string{events[0].Before, events[0].After, events[1].Before, events[1].After})
}

func TestRoute_HoldsBackOnlyItsFlag(t *testing.T) {
	env := nodeWithShopRouteOnButtonFlag(t).devEnv()
	require.Contains(t, env.RoutesLack("button"), "has no proxy yet")
	require.Empty(t, env.RoutesLack("search"))
}
