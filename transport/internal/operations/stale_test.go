package operations_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

func staleFlagsByKey(f *fixture, r *hoistv1.StaleRequest) (map[string]*hoistv1.StaleFlag, *hoistv1.StaleResponse) {
	out, err := f.Items.Stale(f.t.Context(), f.state(), f.env(dev), r)
	require.NoError(f.t, err)
	flags := map[string]*hoistv1.StaleFlag{}
	for _, flag := range out.GetFlags() {
		flags[flag.GetKey()] = flag
	}
	return flags, out
}

func TestStale_PeriodAndDoubts(t *testing.T) {
	t.Parallel()
	cluster := &clusterWithOtherServers{}
	f := newFixture(t, func(cfg *operations.Config) { cfg.Peers = cluster })
	f.putFlags(dev, booleanFlag(t, "checkout"), booleanFlag(t, "switch", "permanent"))
	for _, days := range []int32{-1, 3651} {
		_, err := f.Items.Stale(t.Context(), f.state(), f.env(dev), &hoistv1.StaleRequest{Days: days})
		requireRejected(t, err, model.KindMalformed, "between 1 and 3650")
	}
	for days, counted := range map[int32]int32{0: 30, 1: 1, 3650: 30} {
		flags, out := staleFlagsByKey(f, &hoistv1.StaleRequest{Days: days})
		require.Empty(t, flags, "the flags are new")
		require.Equal(t, counted, out.GetCountedDays())
	}
	flags, _ := staleFlagsByKey(f, &hoistv1.StaleRequest{All: true})
	require.Len(t, flags, 2)
	require.Nil(t, flags["switch"].GetConstant())

	cluster.missing = map[string]string{"s2": "does not respond"}
	flags, out := staleFlagsByKey(f, &hoistv1.StaleRequest{IncludeRecent: true})
	require.Equal(t, "on", flags["checkout"].GetConstant().GetVariant())
	require.True(t, flags["checkout"].GetConstant().GetValue().GetBoolValue())
	require.Regexp(t, "usage is incomplete: .*s2", strings.Join(out.GetWarnings(), "\n"))

	f.cfg.Usage.Meter(dev).Bulk(usage.Application{Name: "shop"}, usage.Request, "", nil)
	_, out = staleFlagsByKey(f, &hoistv1.StaleRequest{IncludeRecent: true})
	require.Equal(t, []string{`1 flag without evaluations may be used by applications that read them in bulk and report no usage: "shop"`},
		out.GetWarnings())
}

func TestStale_NamesOpenChangesThatConcernFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, key := range []string{"edited", "required", "targeted", "canceled", "killed"} {
		f.putFlags(dev, booleanFlag(t, key))
	}
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	open := func(c fsm.Command) string {
		return changeOpenedAt(f, dev, f.apply(fsm.OpenChange{Scope: dev, Title: "Edit", Commands: []fsm.Command{c}}).Revision)
	}
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	dependent := checkoutFlagWith(t, checkoutServingOff+`,"prerequisites":[{"flag":"required","variants":["on"]}]`)
	dependent.Key = "dependent"
	segment, err := evaluator.DecodeSegment(
		[]byte(`{"key":"beta","rules":[{"if":[{"operator":"prerequisite","attribute":"targeted","values":["on"]}]}]}`))
	require.NoError(t, err)
	want := map[string]string{
		"edited":   open(fsm.SetEnabled{Scope: dev, Key: "edited"}),
		"required": open(fsm.PutFlag{Scope: dev, Flag: dependent}),
		"targeted": open(fsm.PutSegment{Scope: dev, Segment: segment}),
		"checkout": open(fsm.PutSchedule{Scope: dev, Schedule: checkoutFileSchedule("")}),
	}
	f.apply(fsm.TransitionChange{Scope: dev, ID: open(fsm.SetEnabled{Scope: dev, Key: "canceled"}), Action: fsm.ChangeActionCancel})
	onCall := f.callerWithGrant(model.Grant{Kind: model.TokenBreakGlass, Owner: "on-call"})
	_, err = f.Items.SetEnabled(t.Context(), f.request(onCall, &hoistv1.WriteOptions{Comment: "incident"}),
		operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "killed"}, new(false))
	require.NoError(t, err)

	flags, _ := staleFlagsByKey(f, &hoistv1.StaleRequest{IncludeRecent: true, All: true})
	require.Len(t, flags, 6)
	for key, flag := range flags {
		if reasons := strings.Join(flag.GetReasons(), "\n"); want[key] == "" {
			require.NotContains(t, reasons, "change request", key)
		} else {
			require.Contains(t, reasons, "change request "+want[key], key)
		}
	}

	f.putFlags(staging, booleanFlag(t, "edited", "old"))
	id := openPromotionToStaging(f, fsm.OpenPromotion{Type: fsm.PromotionSelective, FlagIDs: []string{"edited"}})
	out, err := f.Items.Stale(t.Context(), f.state(), f.env(staging), &hoistv1.StaleRequest{IncludeRecent: true})
	require.NoError(t, err)
	require.Contains(t, strings.Join(out.GetFlags()[0].GetReasons(), "\n"), "promotion "+id)
}
