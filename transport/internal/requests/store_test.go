package requests_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/internal/requests"
)

func newNode(t testing.TB) *apitest.Node {
	n := apitest.NewNode(t)
	n.ProposeAsSystem(t, fsm.RaiseVersion{Version: fsm.StateVersion})
	return n
}

// startRollout creates a flag, and starts a rollout that counts its requests.
func startRollout(t testing.TB, n *apitest.Node, flag string) *model.Rollout {
	n.PutFlagJSON(t, apitest.BoolFlagServing(flag, "off"))
	plan, _, err := apitest.JSONPlans{}.Parse(fmt.Appendf(nil, `{"name":%q,"flag":%[1]q,"target":{"variant":"on"},
		"steps":[{"setWeight":10},{"hold":"1h"}],"analysis":{"background":{"metrics":[{"name":"requests","requests":{}}]}}}`, flag))
	require.NoError(t, err)
	revision := n.Write(t, fsm.StartRollout{Scope: apitest.DevScope, Plan: plan}).Revision
	env, _ := n.Store.State().Environment(fsm.DefaultTenant, "dev")
	r, _ := env.Rollout(model.RolloutID(flag, revision))
	return r
}

// fullReport returns the counts of a busy process: requests in every group of both variants.
func fullReport(r *model.Rollout, application string) (report []*hoistv1.RequestCounts) {
	for _, variant := range []string{"on", "off"} {
		entry := &hoistv1.RequestCounts{Application: application, Flag: r.Flag, Label: r.Label(), Variant: variant}
		for group := range uint32(requesthealth.Groups) {
			entry.Groups = append(entry.Groups, &hoistv1.RequestGroup{Group: group, Durations: []uint32{5, 9, 4, 1}, Failed: 1})
		}
		report = append(report, entry)
	}
	return report
}

// servers is a cluster in which each handler is a server. A nil handler does not respond.
type servers []func(context.Context, []byte) ([]byte, error)

func (s *servers) HandleQuery(_ string, h func(context.Context, []byte) ([]byte, error)) {
	*s = append(*s, h)
}

func (s *servers) QueryServers(ctx context.Context, _ string, request []byte) (map[string][]byte, map[string]string) {
	responses, missing := map[string][]byte{}, map[string]string{}
	for i, handle := range *s {
		if name := fmt.Sprint("n", i+1); handle == nil {
			missing[name] = "does not respond"
		} else {
			responses[name], _ = handle(ctx, request)
		}
	}
	return responses, missing
}

func TestStore_SumsTheServersThatRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, cluster := newNode(t), &servers{}
		r := startRollout(t, n, "checkout")
		first, second := requests.NewStore(n.Store.State, cluster), requests.NewStore(n.Store.State, cluster)
		require.NoError(t, first.Add(apitest.DevScope, fullReport(r, "shop")))
		require.NoError(t, second.Add(apitest.DevScope, fullReport(r, "shop")))
		read := func() requesthealth.Evidence { return first.Read(t.Context(), apitest.DevScope, r.Label()) }
		require.EqualValues(t, 32, read().Applications["shop"].LastMinute.Stable.Failed)

		(*cluster)[1] = nil
		require.Equal(t, "n2", read().LostServer)
		time.Sleep(time.Minute)
		require.Empty(t, read().LostServer)
		require.EqualValues(t, 16, read().Applications["shop"].AtWeight.Stable.Failed)
		require.Zero(t, read().Applications["shop"].LastMinute)
	})
}

func TestStore_BoundsApplicationsAndForgetsEndedRollouts(t *testing.T) {
	n := newNode(t)
	r, store := startRollout(t, n, "checkout"), requests.NewStore(n.Store.State, &servers{})
	for i := range 60 {
		require.NoError(t, store.Add(apitest.DevScope, fullReport(r, fmt.Sprint("app-", i))))
	}
	applications := store.Read(t.Context(), apitest.DevScope, r.Label()).Applications
	require.Len(t, applications, 51)
	require.EqualValues(t, 160, applications["(other)"].AtWeight.Stable.Failed)

	n.Write(t, fsm.TransitionRollout{Scope: apitest.DevScope, ID: r.ID, Action: model.RolloutActionAbort})
	require.NoError(t, store.Add(apitest.DevScope, append(fullReport(startRollout(t, n, "search"), "shop"), fullReport(r, "shop")...)))
	require.Empty(t, store.Read(t.Context(), apitest.DevScope, r.Label()).Applications)
}

func TestReportUse_CountsOnlyValidRequestsOfServerTokens(t *testing.T) {
	n := newNode(t)
	r := startRollout(t, n, "checkout")
	startRollout(t, n, "search")
	scopedGrant := apitest.ServerGrant()
	scopedGrant.Scope = []string{"key:search*"}
	backend, scoped := n.CreateToken(t, "backend", apitest.ServerGrant()), n.CreateToken(t, "scoped", scopedGrant)
	web, server := apitest.StartServer(t, n, apitest.WithAuth)
	valid := `{"application":"shop","flag":"checkout","label":"` + r.Label() + `","variant":"on","groups":[{"group":3,"durations":[7]}]}`
	send := func(token, entries string) apitest.Response {
		return apitest.Post(t, web.URL+hoistv1connect.SyncServiceReportUseProcedure, `{"environment":"dev","requests":[`+entries+`]}`,
			apitest.BearerHeader(token)...)
	}
	edited := func(old, replacement string) string { return strings.Replace(valid, old, replacement, 1) }

	for want, response := range map[string]apitest.Response{
		"a server token":               send(n.CreateToken(t, "browser", apitest.ClientGrant()), valid),
		"cannot read this flag":        send(scoped, valid),
		"of one evaluation result":     send(scoped, edited(`"checkout"`, `"search"`)),
		"requests[0].variant":          send(backend, edited(`"on"`, `""`)),
		"requests[0].groups[0].group":  send(backend, edited(`:3`, `:16`)),
		"at most 12 buckets":           send(backend, edited(`[7]`, `[1,1,1,1,1,1,1,1,1,1,1,1,1]`)),
		"counts of at most":            send(backend, edited(`[7]`, `[4000000000]`)),
		"requests[0].keyless[0].group": send(backend, edited(`"groups"`, `"keyless":[{"group":16}],"groups"`)),
		"at most 200 entries":          send(backend, strings.Repeat(valid+",", 200)+valid),
	} {
		require.NotEqual(t, http.StatusOK, response.Status, want)
		require.Contains(t, response.Body, want)
	}
	require.Equal(t, http.StatusOK, send(backend, valid).Status)
	var want requesthealth.Counts
	want.Candidate[3].Durations[0] = 7
	require.Equal(t, want, server.ReadRequestHealth(t.Context(), apitest.DevScope, r, time.Minute).Applications["shop"].AtWeight)
}
