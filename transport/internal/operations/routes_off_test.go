package operations_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/routekill"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// The route lists the newest version first, and the flag has no off variant.
func TestWithOffTarget_KillAvoidsCandidate(t *testing.T) {
	t.Parallel()
	const split = `{"split":{"weights":[{"variant":"v3","weight":90000},{"variant":"v2","weight":10000}]}}`
	targets := []model.RouteTarget{{Variant: "v3", Target: "pool-3"}, {Variant: "v1", Target: "pool-1"}, {Variant: "v2", Target: "pool-2"}}
	for steps, want := range map[string]string{
		// The target of the off variant, and then the fallbacks.
		"v2 kill":                           "pool-2",
		"v1 v2 rollout kill":                "pool-2 pool-1",
		"v1 v2 rollout disable":             "pool-2 pool-1",
		"v1 v2 rollout kill v3":             "pool-2 pool-1",
		"v1 v2 split kill":                  "pool-2 pool-1",
		"v3 v2 rollout kill":                "pool-2",
		"v1 v2 v3 kill":                     "pool-1 pool-2",
		"v1 v2 v1 v3 kill":                  "pool-1",
		"v1 v2 v3 v2 kill":                  "pool-2 pool-1",
		"v1 v2 split v2 kill":               "pool-2 pool-1",
		"v1 v2 kill v3 unkill kill":         "pool-1",
		"v1 v2 disable v3 kill":             "pool-1",
		"v1 v2 kill unkill v3 kill":         "pool-1 pool-2",
		"v1 v2 rollout kill v3 unkill kill": "pool-1 pool-2",
		"v2 v3 kill":                        "pool-2",
		"v2 v3 v2 kill":                     "pool-2",
		"v1 v2 kill":                        "pool-1",
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			serve := func(serve string) {
				f.putFlags(dev, decodeFlag(t, `{"key":"shop","type":"number","enabled":true,"default":`+serve+
					`,"variants":[{"key":"v1","value":1},{"key":"v2","value":2},{"key":"v3","value":3}]}`))
			}
			for step := range strings.FieldsSeq(steps) {
				switch step {
				case "kill":
					f.apply(fsm.Kill{Scope: dev, Key: "shop"})
				case "unkill":
					f.apply(fsm.Unkill{Scope: dev, Key: "shop"})
				case "disable":
					f.apply(fsm.SetEnabled{Scope: dev, Key: "shop"})
				case "split":
					serve(split)
				case "rollout":
					plan, _, err := parsedPlans{}.Parse([]byte(
						`{"name":"p","flag":"shop","target":{"variant":"v3"},"analysis":"none","steps":[{"setWeight":60},{"hold":{}}]}`))
					require.NoError(t, err)
					f.apply(fsm.StartRollout{Scope: dev, Plan: plan})
				default:
					serve(`{"variant":"` + step + `"}`)
				}
				f.apply(fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: "web", Flag: "shop", User: "X-User", Targets: targets}})
			}
			env := f.env(dev)
			route, _ := env.Route("web")
			want, fallbacks, _ := strings.Cut(want, " ")
			require.Equal(t, fallbacks, strings.Join(routekill.WithOffTarget(env, route).Fallbacks, " "))
			applied, err := routekill.WithOffTarget(env, route).Split(env.Snapshot())
			require.NoError(t, err)
			require.Equal(t, []model.RouteShare{{Target: want, Share: model.All}}, applied.Shares())
			require.Equal(t, []string{"flag shop of route web has no off variant, so a kill or a disable sends all traffic to " + want +
				"; to choose one: hoist flag set shop --off VARIANT"}, warnings.OfRoute(env, route).Strings())
		})
	}
}

func TestRouteWarnings_FollowWriteOfRouteAndStopOfFlag(t *testing.T) {
	t.Parallel()
	const warning = "route web has no target for off, the off variant of flag pay, so a kill or a disable sends all traffic to blue; " +
		"to add a target: hoist route set web --flag pay --user X-User --to on=blue,off=TARGET"
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "other"))
	plan := payRoute("blue")
	putRoute := func() *hoistv1.Receipt { return f.accepted(f.Routes.Put(t.Context(), f.request(f.admin), dev, plan)) }
	require.Empty(t, putRoute().GetWarnings())
	plan.Targets = plan.Targets[1:]
	requireWarning(t, warning, putRoute(), problem.NoTarget)

	requireWarning(t, "", f.mustPut(dev, withName(booleanFlag(t, "pay"))), problem.NoTarget)
	requireWarning(t, "", f.mustSetEnabled(dev, "other", false), problem.NoTarget)
	requireWarning(t, "", f.mustSetEnabled(dev, "pay", false, &writeOptions{ChangeTitle: "later"}), problem.NoTarget)
	requireWarning(t, warning, f.mustSetEnabled(dev, "pay", false), problem.NoTarget)
	requireWarning(t, "", f.mustSetEnabled(dev, "pay", false), problem.NoTarget)
}

func TestWithOffTarget_KeepsTargetThatHasServedOffVariant(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	serve := func(variant string) {
		f.putFlags(dev, decodeFlag(t, `{"key":"shop","type":"number","enabled":true,"off":"v1","default":{"variant":"`+variant+`"},
			"variants":[{"key":"v1","value":1},{"key":"v2","value":2},{"key":"v3","value":3}]}`))
	}
	serve("v2")
	targets := []model.RouteTarget{{Variant: "v3", Target: "pool-3"}, {Variant: "v2", Target: "pool-2"}}
	// The route is not stored, because the state machine would reject a default without a target.
	route := &model.Route{RoutePlan: model.RoutePlan{Key: "web", Flag: "shop", User: "X-User", Targets: targets}}
	route.Revision = f.state().Index()
	require.Equal(t, "pool-2", routekill.WithOffTarget(f.env(dev), route).Target("v1"))
	serve("v1")
	require.Equal(t, "pool-3", routekill.WithOffTarget(f.env(dev), route).Target("v1"))
}

func TestWithOffTarget_LeavesRouteWithoutFlagUnchanged(t *testing.T) {
	t.Parallel()
	env, route := newFixture(t).env(dev), &model.Route{RoutePlan: *payRoute("blue")}
	require.Same(t, route, routekill.WithOffTarget(env, route))
	require.Empty(t, warnings.OfRoute(env, route))
}

func TestWithOffTarget_EvictedHistoryHidesNoKill(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		killsV2      bool
		kills, edits int // after v3 has replaced v2
		want         []string
	}{
		"the kill is evicted":          {killsV2: true, kills: 11, want: []string{"v1"}},
		"the first version is evicted": {killsV2: true, edits: 18},
		"v2 was healthy":               {edits: 18, want: []string{"v2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			serve := func(variant, description string) {
				f.putFlags(dev, decodeFlag(t, `{"key":"shop","type":"number","enabled":true,"off":"v0","description":"`+description+
					`","default":{"variant":"`+variant+`"},"variants":[{"key":"v0","value":0},{"key":"v1","value":1},`+
					`{"key":"v2","value":2},{"key":"v3","value":3}]}`))
			}
			kill, unkill := fsm.Kill{Scope: dev, Key: "shop"}, fsm.Unkill{Scope: dev, Key: "shop"}
			serve("v1", "")
			serve("v2", "")
			if c.killsV2 {
				f.apply(kill)
			}
			serve("v3", "")
			if c.killsV2 {
				f.apply(unkill)
			}
			for range c.kills {
				f.apply(kill)
				f.apply(unkill)
			}
			for i := range c.edits {
				serve("v3", strings.Repeat("x", i+1))
			}
			route := &model.Route{RoutePlan: model.RoutePlan{Key: "web", Flag: "shop"}}
			for _, v := range []string{"v0", "v1", "v2", "v3"} {
				route.Targets = append(route.Targets, model.RouteTarget{Variant: v, Target: v})
			}
			require.Equal(t, c.want, routekill.WithOffTarget(f.env(dev), route).Fallbacks)
		})
	}
}
