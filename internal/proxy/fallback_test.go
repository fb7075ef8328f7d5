package proxy

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// backendOutput is a memoryOutput that rejects a split unless it has the backends, as HAProxy does.
type backendOutput struct {
	memoryOutput
	backends string // one on each line
}

func (o *backendOutput) Write(ctx context.Context, split *Split) error {
	o.failure = missingBackend(o.backends, split)
	return o.memoryOutput.Write(ctx, split)
}

func (o *backendOutput) CheckTargets(_ context.Context, split *Split) (map[string]bool, error) {
	has := map[string]bool{}
	for _, target := range split.Targets {
		has[target] = hasBackend(o.backends, target)
	}
	return has, nil
}

func TestReconciler_KillUsesFirstTargetThatProxyHas(t *testing.T) {
	route := Route{Route: &model.Route{Fallbacks: []string{"v3", "v2"}, RoutePlan: model.RoutePlan{Key: "shop", Flag: "checkout", User: "X",
		Targets: []model.RouteTarget{{Variant: "stable", Target: "v1"}, {Variant: "b", Target: "v2"}, {Variant: "c", Target: "v3"},
			{Variant: "canary", Target: "v4"}}}}}
	route.Matches = []model.RouteMatch{{On: "X-Canary", Value: "yes", Variant: "canary"}}
	flag, err := evaluator.DecodeFlag([]byte(
		`{"key":"checkout","type":"string","off":"stable","variants":[{"key":"stable","value":"s"}],"default":{"variant":"stable"}}`))
	require.NoError(t, err)
	compiled, err := evaluator.Compile(flag)
	require.NoError(t, err)
	released := snapshotWithCheckoutServing(t, "one", 5, "canary")
	disabled := released.With(evaluator.Changes{Revision: 6, Flags: []*evaluator.Compiled{compiled}})
	for _, c := range []struct {
		next                    *evaluator.Snapshot
		backends, want, problem string
	}{
		{disabled, "v1 v2 v3 v4 ", "v1", ""},
		{disabled, "v2 v3 v4 ", "v3", ""},
		{disabled, "v2 v4 ", "v2", ""},
		{disabled, "v4 ", "v4", "HAProxy has no backend v1"},
		{snapshotWithCheckoutServing(t, "one", 6, "stable"), "v2 v3 v4 ", "v4", "HAProxy has no backend v1"},
	} {
		output := &backendOutput{memoryOutput{lines: map[string]string{}}, "v1\nv2\nv3\nv4\n"}
		k := &Reconciler{Live: evaluator.NewLive(released), Logger: slog.New(slog.DiscardHandler), reports: map[reportKey]report{}}
		r := newReconciler(k, Proxy{Name: "web-1", output: output})
		r.runPass(t.Context(), []Route{route}, released)
		require.True(t, k.reports[reportKey{"web-1", "shop"}].HasTarget["v1"])
		output.backends = strings.ReplaceAll(c.backends, " ", "\n") // the last check is now outdated
		r.runPass(t.Context(), []Route{route}, c.next)
		require.Equal(t, []string{c.want}, mustParseShopSplit(t, output.lines["shop"]).Used())
		require.Equal(t, c.next == disabled, len(mustParseShopSplit(t, output.lines["shop"]).Matches) == 0)
		require.Equal(t, c.problem, k.reports[reportKey{"web-1", "shop"}].Problem)
	}
}
