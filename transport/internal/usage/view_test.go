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
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

func TestList_FollowsPrerequisites(t *testing.T) {
	c := newCluster(t, "a")
	s := c.servers[0]
	for _, pair := range [][2]string{{"wallet", "checkout"}, {"rewards", "wallet"}, {"retired", "checkout"}} {
		c.Put(t, strings.Replace(apitest.SimpleFlag(pair[0], "on"), "{", `{"prerequisites":[{"flag":"`+pair[1]+`","variants":["on"]}],`, 1))
	}
	c.Write(t, fsm.SetArchived{Scope: apitest.Dev, Key: "retired", Archived: true})
	s.report(counted("app", "rewards", "on", 5), counted("shop", "wallet", "on", 20), counted("shop", "checkout", "off", 300), counted("old", "retired", "", 1))

	flag := s.get("checkout", day, time.Hour).GetFlag()
	require.Equal(t, []uint64{300, 25}, []uint64{flag.GetEvaluations(), flag.GetIndirectEvaluations()})
	var rows []string
	for _, u := range flag.GetApplications() {
		rows = append(rows, fmt.Sprint(u.GetApplication(), " ", u.GetEvaluations(), u.GetIndirectEvaluations(), u.GetThrough()))
	}
	require.Equal(t, []string{"app 0 5 [rewards]", "shop 300 20 [wallet]"}, rows)

	rows = nil
	for _, f := range s.list(usage.Query{Window: 30 * day, Flags: true}).GetFlags() {
		require.Empty(t, f.GetApplications())
		rows = append(rows, fmt.Sprint(f.GetKey(), " ", f.GetEvaluations(), f.GetThrough(), f.GetLastUsed() != nil))
	}
	require.Equal(t, []string{"checkout 300 [rewards wallet] true", "retired 1 [] true", "rewards 5 [] true", "search 0 [] false", "wallet 20 [rewards] true"}, rows)
}

func TestList_UnknownKeysAndAttributes(t *testing.T) {
	c := newCluster(t, "a")
	s, meter := c.servers[0], c.servers[0].Meter(apitest.Dev)
	hidden, _, _ := c.env().Snapshot().Flag("search")
	shop, browser := usage.Application{Name: "shop"}, usage.Application{Name: "browser", ClientToken: true}
	meter.NotFound(shop, "chekout", nil, evaluator.NewContext("user", evaluator.Attribute{Name: "age", Value: evaluator.Number(7)}))
	meter.NotFound(shop, "created-later", nil, nil)
	meter.NotFound(browser, "search", hidden, evaluator.NewContext("", evaluator.Attribute{Name: "age", Value: evaluator.String("7")}))
	s.report(counted("stale\x1b[2J\n\u202e", "deleted", "on", 3))
	s.maintain()
	c.Put(t, apitest.SimpleFlag("created-later", "on"))

	got := s.list(usage.Query{Window: time.Hour, UnknownKeys: true, Attributes: true})
	var rows []string
	for _, k := range got.GetUnknownKeys() {
		rows = append(rows, fmt.Sprint(k.GetKey(), " ", k.GetHidden(), evaluationsByApplication(k.GetApplications())))
	}
	for _, a := range got.GetAttributes() {
		rows = append(rows, fmt.Sprint(a.GetName(), " ", a.GetTypes(), len(a.GetApplications())))
	}
	require.Equal(t, []string{"chekout false map[shop:1]", "deleted false map[stale\ufffd[2J\ufffd\ufffd:3]", "search true map[browser:1]",
		"age [number string] 2", "targetingKey [string] 1"}, rows)
	require.Zero(t, s.evaluations("search"), "a client token cannot make a hidden flag appear to be in use")
}

func TestLimits_ClientTokenCannotDisplaceServerTokens(t *testing.T) {
	for _, throughEdge := range []bool{false, true} {
		c := newCluster(t, "a")
		s := c.servers[0]
		meter, flush := s.Meter(apitest.Dev), func() int { s.evaluations("checkout"); return 0 }
		if throughEdge {
			var edge usage.Relays
			edge, flush = newEdge(t, s)
			meter = edge.Meter(apitest.Dev)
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

		got := s.list(usage.Query{Window: time.Hour, UnknownKeys: true, Attributes: true})
		require.Len(t, got.GetUnknownKeys(), 101)
		require.Len(t, got.GetUnknownKeys()[0].GetKey(), 256)
		require.Equal(t, "browser", got.GetUnknownKeys()[0].GetApplications()[0].GetApplication())
		require.Equal(t, "chekout", got.GetUnknownKeys()[100].GetKey())
		require.Len(t, got.GetAttributes(), 101)
		require.Equal(t, "targetingKey", got.GetAttributes()[100].GetName())
		require.Equal(t, []string{"limit", "limit"}, gapsOf(t, got.GetCoverage()))
		require.Empty(t, gapsOf(t, s.get("checkout", day, time.Hour).GetCoverage()), "the counts of flags are complete")
	}
}

func TestLimits_ExcessApplicationsAndVariantsKeepTheirCounts(t *testing.T) {
	s := newCluster(t, "a").servers[0]
	for i := range 300 {
		s.report(counted(fmt.Sprint("pod-", i), "checkout", fmt.Sprint("v", i), 1))
	}
	got := s.get("checkout", day, time.Hour)
	require.EqualValues(t, 300, got.GetFlag().GetEvaluations())
	require.EqualValues(t, 200, got.GetFlag().GetVariants()["(other)"])
	require.EqualValues(t, 100, evaluationsByApplication(got.GetFlag().GetApplications())["(other)"])
	require.Equal(t, []string{"limit"}, gapsOf(t, got.GetCoverage()))

	s.report(&hoistv1.ApplicationUsage{DroppedEvaluations: 1})
	require.Equal(t, []string{"limit"}, gapsOf(t, s.list(usage.Query{Window: day, Flags: true}).GetCoverage()))
}

func TestMeter_CountsExactlyWhileItIsRead(t *testing.T) {
	c := newCluster(t, "a")
	s, meter := c.servers[0], c.servers[0].Meter(apitest.Dev)
	flag, _, _ := c.env().Snapshot().Flag("checkout")
	var wg sync.WaitGroup
	for worker := range 4 {
		wg.Go(func() {
			for i := range 5000 {
				meter.Evaluated(usage.Application{Name: fmt.Sprint("app-", (worker+i)%250)}, flag, "on", nil)
			}
		})
	}
	for range 3 {
		s.evaluations("checkout")
		s.maintain()
	}
	wg.Wait()
	require.EqualValues(t, 20_000, s.evaluations("checkout"))
}

func TestMeter_FreesIdleApplications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		s, meter := c.servers[0], c.servers[0].Meter(apitest.Dev)
		for i := range 200 {
			meter.Add(usage.Application{Name: fmt.Sprint("job-", i)}, "search", "on", 1)
		}
		s.maintain()
		time.Sleep(time.Hour)
		s.maintain()
		meter.Add(usage.Application{Name: "shop"}, "checkout", "on", 1)
		require.Equal(t, map[string]uint64{"shop": 1}, evaluationsByApplication(s.get("checkout", day, time.Hour).GetFlag().GetApplications()))
	})
}

func TestList_ReportsFlagsThatAScopeHid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "a")
		s, shop := c.servers[0], usage.Application{Name: "shop"}
		gaps := func() []*hoistv1.UsageGap {
			return slices.DeleteFunc(s.list(usage.Query{Window: time.Hour, UnknownKeys: true}).GetCoverage().GetGaps(),
				func(g *hoistv1.UsageGap) bool { return g.GetKind() != "scope" })
		}
		s.Meter(apitest.Dev).NotFound(shop, "created-later", nil, nil)
		s.Meter(apitest.Dev).NotFound(shop, "search", nil, nil)
		c.Token(t, "all", apitest.ServerGrant())
		require.Empty(t, gaps(), "no key has a scope")

		time.Sleep(time.Minute) // simulated time
		c.Put(t, apitest.SimpleFlag("created-later", "on"))
		c.Token(t, "shop", model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}, Scope: model.Selector{"key:checkout"}})
		require.Len(t, gaps(), 1)
		require.Regexp(t, `FLAG_NOT_FOUND for 1 existing flag, .* omits search \(shop\)$`, gaps()[0].GetMessage())
	})
}
