package transport_test

import (
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func (f *fleet) diffImpact(server string, r *hoistv1.DiffRequest) *hoistv1.PreviewResponse {
	f.t.Helper()
	r.Impact = true
	got, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://"+server).Diff(f.t.Context(), r)
	require.NoError(f.t, err)
	return got.GetImpact()
}

func usersByApplication(p *hoistv1.PreviewResponse) map[string]uint32 {
	users := map[string]uint32{}
	for _, a := range p.GetApplications() {
		users[a.GetName()] = a.GetPeople()
	}
	return users
}

func TestImpact_FollowsDependenciesOnEveryServer(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		f.startServerWithConfig("b", nil)
		f.node.Write(t, fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "beta"}})
		flags := []string{flagServingOff("search", ruleServingOnIf(`{"operator":"segment","values":["beta"]}`)),
			flagServingOff("ranking", ruleServingOnIf(`{"attribute":"search","operator":"prerequisite","values":["on"]}`))}
		request := &hoistv1.DiffRequest{Force: true, Prune: true, Manifest: &hoistv1.Manifest{
			Segments: [][]byte{[]byte(`{"key":"beta","rules":[{"if":[{"attribute":"plan","operator":"in","values":["pro"]}]}]}`)}}}
		for _, flag := range flags {
			f.node.PutFlagJSON(t, flag)
			request.Manifest.Flags = append(request.Manifest.Flags, []byte(flag))
		}
		require.Zero(t, f.diffImpact("a", request).GetPeople())

		f.evaluateAsApplication("shop", "a", "search", `{"targetingKey":"ann","plan":"free"}`)
		f.evaluateAsApplication("shop", "a", "search", `{"targetingKey":"bob","plan":"free"}`)
		time.Sleep(time.Second)
		f.evaluateAsApplication("billing", "b", "search", `{"targetingKey":"ann","plan":"pro"}`) // ann upgraded
		f.evaluateAsApplication("billing", "b", "search", `{"targetingKey":"cid"}`)

		got := f.diffImpact("a", request)
		require.True(t, proto.Equal(got, f.diffImpact("b", request)))
		require.Equal(t, map[string]uint32{"shop": 1, "billing": 2}, usersByApplication(got))
		var rows []string
		for i, g := range got.GetGroups() {
			rows = append(rows, fmt.Sprintln(g.GetFlag(), got.GetFlags()[i].GetChange(),
				g.GetRuleId()+g.GetReason(), g.GetBefore()+">"+g.GetAfter(), g.GetPeople()))
		}
		require.Equal(t, []string{
			"checkout removed FLAG_NOT_FOUND on> 3\n", "ranking indirect r off>on 1\n", "search indirect r off>on 1\n",
		}, rows)
		require.Empty(t, got.GetGaps())

		f.setDown("b", true)
		require.Equal(t, []string{"server b does not respond"}, f.diffImpact("a", request).GetGaps())

		request.Manifest.Segments = nil
		rejected := f.diffImpact("a", request)
		require.Zero(t, rejected.GetPeople())
		require.Contains(t, rejected.GetGaps()[0], "would fail")
	})
}

func TestImpact_IncludesOnlyContextsThatOptedIn(t *testing.T) {
	for _, noPreview := range []bool{false, true} {
		withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
			f.startServerWithConfig("a", func(c *transport.Config) { c.NoPreview = noPreview })
			f.startEdge("private", "a", f.newLink())
			replica, err := client.OpenReplica(client.ReplicaConfig{
				Addresses: []string{"http://private"}, HTTPClient: f.network.httpClient, Environment: "dev", ReportUse: true, Edge: true,
			})
			require.NoError(t, err)
			edge, err := transport.NewEdge(transport.EdgeConfig{
				Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true, SampleContexts: true,
			})
			require.NoError(t, err)
			stop := f.network.serveAs(t, "sampling", edge)
			f.stopAtCleanup(func() { stop(); require.NoError(t, replica.Close()) })
			require.NoError(t, replica.Ready(t.Context()))

			f.evaluateAsApplication("at-private-edge", "private", "checkout", `{"targetingKey":"ann"}`)
			f.evaluateAsApplication("at-sampling-edge", "sampling", "checkout", `{"targetingKey":"bob"}`)
			for name, sample := range map[string]bool{"sdk": true, "private-sdk": false} {
				c, err := client.Open(t.Context(), client.Config{
					Addr: "http://private", HTTPClient: f.network.httpClient, Application: name, SampleContexts: sample,
				})
				require.NoError(t, err)
				f.stopAtCleanup(func() { require.NoError(t, c.Close()) })
				require.True(t, c.Bool("checkout", false, evaluator.NewContext(name)))
			}
			time.Sleep(time.Minute)

			got, want := f.diffImpact(
				"a",
				&hoistv1.DiffRequest{Force: true, Prune: true},
			), map[string]uint32{
				"sdk":              1,
				"at-sampling-edge": 1,
			}
			if noPreview {
				clear(want)
			}
			require.Equal(t, want, usersByApplication(got))
			require.Equal(t, noPreview, got.GetOff())
			require.NotEmpty(t, got.GetEffect().GetSummary(), "the effect needs no contexts")
		})
	}
}

func TestImpact_FollowsPreviewPermissions(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, flagServingOff("checkout", ""))
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	require.Equal(t, 200, apitest.EvaluateOverOFREP(t, web.URL, "checkout", n.CreateToken(t, "backend", apitest.ServerGrant())).Status)
	for role, examples := range map[model.Role]int{model.RoleViewer: -1, model.RoleEditor: 0, model.RoleAdmin: 1} {
		api, err := client.OpenServices(client.ServicesConfig{
			Address: web.URL, Token: n.CreateToken(t, string(role), model.Grant{Role: role}),
		})
		require.NoError(t, err)
		got, err := api.Manifests.Diff(t.Context(), &hoistv1.DiffRequest{Force: true, Impact: true,
			Manifest: &hoistv1.Manifest{Flags: [][]byte{[]byte(apitest.BoolFlagServing("checkout", "on"))}}})
		if examples < 0 {
			require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err))
			continue
		}
		require.NoError(t, err)
		require.Equal(t, map[string]uint32{apitest.TokenID("backend"): 1}, usersByApplication(got.GetImpact()))
		require.Len(t, got.GetImpact().GetExamples(), examples, role)
	}
}
