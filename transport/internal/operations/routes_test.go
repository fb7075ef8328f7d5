package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func payRoute(onTarget string) *model.RoutePlan {
	return &model.RoutePlan{
		Key:     "web",
		Flag:    "pay",
		User:    "X-User",
		Targets: []model.RouteTarget{{Variant: "off", Target: "old"}, {Variant: "on", Target: onTarget}},
	}
}

func TestRoutes_ReturnRouteAndEffectOfWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	first := f.accepted(f.Routes.Put(t.Context(), f.request(f.admin), dev, payRoute("blue")))
	_, route := f.Routes.After(dev, "web", first)
	require.NotNil(t, route)
	f.accepted(f.Routes.Put(t.Context(), f.request(f.admin), dev, payRoute("green")))
	_, route = f.Routes.After(dev, "web", first)
	require.Nil(t, route)
	deleted := f.accepted(f.Routes.Delete(t.Context(), f.request(f.admin), dev, "web", ""))
	require.Contains(t, deleted.GetEffect().GetSummary(), "web")
}

func TestRoutesReport_WritesOnlyChangedStatus(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.apply(fsm.PutRoute{Scope: dev, Plan: payRoute("blue")})
	edge := f.callerWithGrant(model.Grant{Kind: model.TokenEdge, Owner: "edge", Environments: []string{"dev"}})
	for range 2 {
		reports := []fsm.RouteReport{{Route: "web", RouteOutput: model.RouteOutput{Name: "front", Kind: "haproxy", Problem: "it is down"}}}
		require.NoError(t, f.Routes.Report(t.Context(), edge, dev, reports))
		require.Len(t, f.node.proposals, 1)
	}
}

func TestFindRoute_NamesRemedyForUnknownKey(t *testing.T) {
	t.Parallel()
	_, err := operations.FindRoute(newFixture(t).env(dev), "web")
	requireRejected(t, err, model.KindNotFound, "environment dev has no such route; `hoist route list` lists them")
}
