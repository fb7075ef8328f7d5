package usage_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/nodetest"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

func TestList_FollowsPrerequisites(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a")
	s := c.servers[0]
	for _, pair := range [][2]string{{"wallet", "checkout"}, {"rewards", "wallet"}, {"retired", "checkout"}} {
		c.PutFlagJSON(
			t,
			strings.Replace(
				nodetest.BoolFlagServing(pair[0], "on"),
				"{",
				`{"prerequisites":[{"flag":"`+pair[1]+`","variants":["on"]}],`,
				1,
			),
		)
	}
	c.Write(t, fsm.SetArchived{Scope: nodetest.DevScope, Key: "retired", Archived: true})
	s.reportUsage(applicationEvaluationCount("app", "rewards", "on", 5), applicationEvaluationCount("shop", "wallet", "on", 20),
		applicationEvaluationCount("shop", "checkout", "off", 300), applicationEvaluationCount("old", "retired", "", 1))

	flag := s.usageByWindowAndStep("checkout", day, time.Hour).GetFlag()
	require.Equal(t, []uint64{300, 25}, []uint64{flag.GetEvaluations(), flag.GetIndirectEvaluations()})
	var rows []string
	for _, u := range flag.GetApplications() {
		rows = append(rows, fmt.Sprint(u.GetApplication(), " ", u.GetEvaluations(), u.GetIndirectEvaluations(), u.GetThrough()))
	}
	require.Equal(t, []string{"app 0 5 [rewards]", "shop 300 20 [wallet]"}, rows)

	rows = nil
	for _, f := range s.listUsage(usage.Query{Window: 30 * day, Flags: true}).GetFlags() {
		require.Empty(t, f.GetApplications())
		rows = append(rows, fmt.Sprint(f.GetKey(), " ", f.GetEvaluations(), f.GetThrough(), f.GetLastUsed() != nil))
	}
	require.Equal(t, []string{
		"checkout 300 [rewards wallet] true", "retired 1 [] true", "rewards 5 [] true", "search 0 [] false", "wallet 20 [rewards] true",
	}, rows)
}

func TestList_UnknownKeysAndAttributes(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a")
	s, meter := c.servers[0], c.servers[0].Meter(nodetest.DevScope)
	hidden, _, _ := c.devEnvironment().Snapshot().Flag("search")
	shop, browser := usage.Application{Name: "shop"}, usage.Application{Name: "browser", ClientToken: true}
	meter.NotFound(shop, "chekout", nil, evaluator.NewContext("user", evaluator.Attribute{Name: "age", Value: evaluator.Number(7)}))
	meter.NotFound(shop, "created-later", nil, nil)
	meter.NotFound(browser, "search", hidden, evaluator.NewContext("", evaluator.Attribute{Name: "age", Value: evaluator.String("7")}))
	s.reportUsage(applicationEvaluationCount("stale\x1b[2J\n\u202e", "deleted", "on", 3))
	s.runMaintenance()
	c.PutFlagJSON(t, nodetest.BoolFlagServing("created-later", "on"))

	got := s.listUsage(usage.Query{Window: time.Hour, UnknownKeys: true, Attributes: true})
	var rows []string
	for _, k := range got.GetUnknownKeys() {
		rows = append(rows, fmt.Sprint(k.GetKey(), " ", k.GetHidden(), evaluationsByApplication(k.GetApplications())))
	}
	for _, a := range got.GetAttributes() {
		rows = append(rows, fmt.Sprint(a.GetName(), " ", a.GetTypes(), len(a.GetApplications())))
	}
	require.Equal(t, []string{"chekout false map[shop:1]", "deleted false map[stale\ufffd[2J\ufffd\ufffd:3]", "search true map[browser:1]",
		"age [number string] 2", "targetingKey [string] 1"}, rows)
	require.Zero(t, s.evaluationsInLastDay("search"), "a client token cannot make a hidden flag appear to be in use")
}

func TestLimits_ClientTokenCannotDisplaceServerTokens(t *testing.T) {
	for _, throughEdge := range []bool{false, true} {
		c := newClusterWithCheckoutAndSearch(t, "a")
		s := c.servers[0]
		meter, flush := s.Meter(nodetest.DevScope), func() int { s.evaluationsInLastDay("checkout"); return 0 }
		if throughEdge {
			var edge usage.Relays
			edge, flush = newEdgeRelay(t, s)
			meter = edge.Meter(nodetest.DevScope)
		}
		token := &fsm.Token{ID: "id", Grant: model.Grant{Kind: model.TokenClient, Name: "browser"}}
		for i := range 3000 {
			name := fmt.Sprint(i, strings.Repeat("x", 1000))
			meter.NotFound(usage.ApplicationOf(token, http.Header{usage.HeaderApplication: {name}}), name, nil,
				evaluator.NewContext("", evaluator.Attribute{Name: fmt.Sprint("junk", i), Value: evaluator.Bool(true)}))
			if i%250 == 0 {
				flush()
			}
		}
		meter.NotFound(usage.Application{Name: "shop"}, "chekout", nil, evaluator.NewContext("user"))
		flush()

		got := s.listUsage(usage.Query{Window: time.Hour, UnknownKeys: true, Attributes: true})
		require.Len(t, got.GetUnknownKeys(), 101)
		require.Len(t, got.GetUnknownKeys()[0].GetKey(), 256)
		require.Equal(t, "browser", got.GetUnknownKeys()[0].GetApplications()[0].GetApplication())
		require.Equal(t, "chekout", got.GetUnknownKeys()[100].GetKey())
		require.Len(t, got.GetAttributes(), 101)
		require.Equal(t, "targetingKey", got.GetAttributes()[100].GetName())
		require.Equal(t, []string{"limit", "limit"}, coverageGaps(t, got.GetCoverage()))
		require.Empty(t, coverageGaps(t, s.usageByWindowAndStep("checkout", day, time.Hour).GetCoverage()),
			"the counts of flags are complete")
	}
}

func TestLimits_ExcessApplicationsAndVariantsKeepTheirCounts(t *testing.T) {
	s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
	for i := range 300 {
		s.reportUsage(applicationEvaluationCount(fmt.Sprint("pod-", i), "checkout", fmt.Sprint("v", i), 1))
	}
	got := s.usageByWindowAndStep("checkout", day, time.Hour)
	require.EqualValues(t, 300, got.GetFlag().GetEvaluations())
	require.EqualValues(t, 200, got.GetFlag().GetVariants()["(other)"])
	require.EqualValues(t, 100, evaluationsByApplication(got.GetFlag().GetApplications())["(other)"])
	require.Equal(t, []string{"limit"}, coverageGaps(t, got.GetCoverage()))

	s.reportUsage(&hoistv1.ApplicationUsage{DroppedEvaluations: 1})
	require.Equal(t, []string{"limit"}, coverageGaps(t, s.listUsage(usage.Query{Window: day, Flags: true}).GetCoverage()))
}

func TestMeter_CountsExactlyWhileItIsRead(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a")
	s, meter := c.servers[0], c.servers[0].Meter(nodetest.DevScope)
	flag, _, _ := c.devEnvironment().Snapshot().Flag("checkout")
	var wg sync.WaitGroup
	for worker := range 4 {
		wg.Go(func() {
			for i := range 5000 {
				meter.Evaluated(usage.Application{Name: fmt.Sprint("app-", (worker+i)%250)}, flag, "on", nil)
			}
		})
	}
	for range 3 {
		s.evaluationsInLastDay("checkout")
		s.runMaintenance()
	}
	wg.Wait()
	require.EqualValues(t, 20_000, s.evaluationsInLastDay("checkout"))
}

func TestMeter_FreesIdleApplications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutAndSearch(t, "a")
		s, meter := c.servers[0], c.servers[0].Meter(nodetest.DevScope)
		for i := range 200 {
			meter.Add(usage.Application{Name: fmt.Sprint("job-", i)}, "search", "on", 1)
		}
		s.runMaintenance()
		time.Sleep(time.Hour)
		s.runMaintenance()
		meter.Add(usage.Application{Name: "shop"}, "checkout", "on", 1)
		require.Equal(t, map[string]uint64{"shop": 1},
			evaluationsByApplication(s.usageByWindowAndStep("checkout", day, time.Hour).GetFlag().GetApplications()))
	})
}

func TestList_ReportsFlagsOutsideTokenScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutAndSearch(t, "a")
		s, shop := c.servers[0], usage.Application{Name: "shop"}
		gaps := func() []*hoistv1.UsageGap {
			return slices.DeleteFunc(s.listUsage(usage.Query{Window: time.Hour, UnknownKeys: true}).GetCoverage().GetGaps(),
				func(g *hoistv1.UsageGap) bool { return g.GetKind() != "scope" })
		}
		s.Meter(nodetest.DevScope).NotFound(shop, "created-later", nil, nil)
		s.Meter(nodetest.DevScope).NotFound(shop, "search", nil, nil)
		c.CreateToken(t, "all", nodetest.ServerGrant())
		require.Empty(t, gaps(), "no key has a scope")

		time.Sleep(time.Minute) // simulated time
		c.PutFlagJSON(t, nodetest.BoolFlagServing("created-later", "on"))
		c.CreateToken(t, "shop", model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}, Scope: model.Selector{"key:checkout"}})
		require.Len(t, gaps(), 1)
		require.Regexp(t, `FLAG_NOT_FOUND for 1 existing flag, .* omits search \(shop\)$`, gaps()[0].GetMessage())
	})
}
