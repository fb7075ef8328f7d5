package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

type partitionedPeers struct{ peers.Local }

func (*partitionedPeers) FailingServers() map[string]string {
	return map[string]string{"node-3": "has not responded for 12s"}
}

func (f *fixture) killPay(options ...*writeOptions) *hoistv1.Receipt {
	out, err := f.Items.Kill(f.t.Context(), f.request(f.admin, options...), dev, operations.Selection{Key: "pay"}, "")
	return f.accepted(out.GetReceipt(), err)
}

// reportProxy stores the status of the proxy front, which has the current split of the route web.
func (f *fixture) reportProxy(o model.RouteOutput) {
	o.Name, o.Kind, o.Revision = "front", "haproxy", f.state().Index()
	edge := f.callerWithGrant(model.Grant{Kind: model.TokenEdge, Owner: "edge", Environments: []string{"dev"}})
	require.NoError(f.t, f.Routes.Report(f.t.Context(), edge, dev, []fsm.RouteReport{{Route: "web", RouteOutput: o}}))
}

func TestDeliveryWarnings_NameFailingServerOnlyForStops(t *testing.T) {
	t.Parallel()
	const warning = "server node-3 has not responded for 12s, and may serve outdated flags; " +
		"an admin can check it with hoist cluster status"
	f := newFixture(t, func(c *operations.Config) { c.Peers = &partitionedPeers{} })
	requireWarning(t, "", f.mustPut(dev, booleanFlag(t, "pay")), problem.NotDelivered)
	requireWarning(t, "", f.mustSetEnabled(dev, "pay", false, &writeOptions{ChangeTitle: "later"}), problem.NotDelivered)
	requireWarning(t, warning, f.mustPut(dev, flagServing(t, "pay", "off")), problem.NotDelivered)
	requireWarning(t, warning, f.mustSetEnabled(dev, "pay", false), problem.NotDelivered)
	for _, id := range []string{"first", "first", "repeated"} {
		requireWarning(t, warning, f.killPay(&writeOptions{RequestId: id}), problem.NotDelivered)
	}
}

func TestDeliveryWarnings_NameProxies(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status model.RouteOutput
		want   string
	}{
		{model.RouteOutput{HasTarget: map[string]bool{"old": true}}, ""},
		{model.RouteOutput{Shares: []model.RouteShare{{Target: "old", Share: 1}}}, ""},
		{model.RouteOutput{}, "cannot tell whether the proxy has that target"},
		{model.RouteOutput{HasTarget: map[string]bool{"old": false, "blue": true}}, "has neither old nor a fallback target"},
		{model.RouteOutput{Problem: "it is down"}, "may keep its earlier split: it is down"},
	} {
		f := newFixture(t)
		f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "other"))
		f.apply(fsm.PutRoute{Scope: dev, Plan: payRoute("blue")})
		f.reportProxy(c.status)
		requireWarning(t, "", f.mustSetEnabled(dev, "other", false), problem.NotDelivered)
		requireLines(t, min(len(c.want), 1), warningsWithCode(f.killPay(), problem.NotDelivered), c.want)
	}
}

func TestRolloutStart_NamesProxyWithoutOffTarget(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	f.apply(fsm.PutRoute{Scope: dev, Plan: payRoute("blue")})
	f.reportProxy(model.RouteOutput{HasTarget: map[string]bool{"old": false}})
	out, err := f.Rollouts.Start(t.Context(), f.request(f.admin),
		&hoistv1.StartRolloutRequest{Environment: "dev", Plan: canaryDocument("pay")})
	requireLines(t, 1, f.accepted(out.GetReceipt(), err).GetWarnings(), "proxy front of route web lacks old")
}

func TestDeliveryWait_IncludesProxiesOfFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "other"))
	f.apply(fsm.PutRoute{Scope: dev, Plan: payRoute("blue")})
	wait := func(r *hoistv1.Receipt) *hoistv1.WaitForDeliveryResponse {
		out, err := f.Delivery.Wait(t.Context(), dev, &hoistv1.WaitForDeliveryRequest{Epoch: r.GetEpoch(), Revision: r.GetRevision()})
		require.NoError(t, err)
		return out
	}
	require.True(t, wait(f.mustSetEnabled(dev, "pay", false)).GetConfirmed(), "the route has no proxy")
	f.mustSetEnabled(dev, "pay", true)
	f.reportProxy(model.RouteOutput{})
	kill := f.killPay()
	require.Equal(t, "proxy front of route web", wait(kill).GetClients()[0].GetName())
	require.False(t, wait(f.killPay()).GetConfirmed(), "a repeated kill")
	require.True(t, wait(f.mustSetEnabled(dev, "other", false)).GetConfirmed())
	f.reportProxy(model.RouteOutput{})
	require.True(t, wait(kill).GetConfirmed())
}
