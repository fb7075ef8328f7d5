package source

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func userContextWithPlan(key, plan string) *evaluator.Context {
	return evaluator.NewContext(key, evaluator.Attribute{Name: "plan", Value: evaluator.String(plan)})
}

func TestRecentContexts_KeepsMostRecent(t *testing.T) {
	p := newRecentContexts(contextMemoryBudget)
	for i := range MaxContexts + 5 {
		p.trusted.remember(Origin{}, userContextWithPlan(fmt.Sprint(i), "free"))
	}
	p.trusted.remember(Origin{}, userContextWithPlan("9999", "pro"))
	all := p.Contexts()
	require.Len(t, all, MaxContexts)
	require.NotContains(t, p.trusted.at, "4")
	require.Contains(t, string(all[0]), "pro", "somebody who comes again counts as they are now")
	require.Contains(t, string(all[1]), "10004")
}

func TestRecentContexts_StaysWithinMemoryBudget(t *testing.T) {
	const budget = 100_000
	p := newRecentContexts(2 * budget) // half is for client tokens
	p.trusted.remember(Origin{}, userContextWithPlan("larger than anybody", strings.Repeat("x", maxContextBytes)))
	require.Empty(t, p.Contexts())
	for _, size := range []int{1, 1500} { // large contexts replace the small ones of the same users
		for i := range 1000 {
			p.trusted.remember(Origin{}, userContextWithPlan(fmt.Sprint(i), strings.Repeat("x", size)))
			held := 0
			for _, text := range p.Contexts() {
				held += len(text)
			}
			require.LessOrEqual(t, held, budget)
		}
	}
	require.Greater(t, len(p.Contexts()), 40)
	p.setBudget(budget) // a second environment halves the budget
	require.Less(t, len(p.Contexts()), 40)
	require.NotEmpty(t, p.Contexts())
}

func TestRecentContexts_ExpiresAfterOneHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newRecentContexts(contextMemoryBudget)
		p.Saw(userContextWithPlan("ann", "free"))
		p.Saw(userContextWithPlan("bob", "free"))
		time.Sleep(contextTTL / 2)
		p.Saw(userContextWithPlan("ann", "free"))
		time.Sleep(contextTTL/2 + time.Minute)
		synctest.Wait()
		require.Len(t, p.Contexts(), 1, "ann came again")
		time.Sleep(contextTTL / 2)
		synctest.Wait()
		require.Empty(t, p.Contexts())
	})
}

func TestRecentContexts_SamplesUnderLoad(t *testing.T) {
	p := newRecentContexts(contextMemoryBudget)
	ann := userContextWithPlan("ann", "free")
	p.Saw(ann)
	require.Zero(t, testing.AllocsPerRun(samplesPerWindow/2, func() { p.Saw(ann) }), "somebody known")
	p.trusted.left.Store(0)
	p.Saw(userContextWithPlan("bob", "free"))
	require.Len(t, p.Contexts(), 1, "the round is over")
	var none *RecentContexts
	none.Saw(ann)
	require.Empty(t, none.Contexts())
}

// Deleting an environment discards its contexts and returns its budget to the others.
func TestServedEnvironments_DivideContextBudget(t *testing.T) {
	environments := &ServedEnvironments{}
	one, other := &ServedEnvironment{RecentContexts: newRecentContexts(0)}, &ServedEnvironment{RecentContexts: newRecentContexts(0)}
	environments.replace(map[model.Scope]*ServedEnvironment{{Environment: "one"}: one, {Environment: "other"}: other})
	require.Equal(t, contextMemoryBudget/4, one.RecentContexts.trusted.budget)
	environments.Forget(model.Scope{Environment: "other"})
	require.Equal(t, contextMemoryBudget/2, one.RecentContexts.trusted.budget)
	require.Nil(t, (*environments.Known.Load())[model.Scope{Environment: "other"}])
}

func TestRecentContexts_ClientTokensDisplaceNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newRecentContexts(100_000)
		backend, browser := Origin{Application: "backend"}, Origin{"web", true}
		p.Record(backend, userContextWithPlan("ann", "pro"))
		for i := range 10 * samplesPerWindow {
			p.Record(browser, userContextWithPlan(fmt.Sprint(i), strings.Repeat("x", 1500)))
		}
		p.Record(backend, userContextWithPlan("bob", "pro")) // in the same sampling window
		p.AddReported(batchWithContexts(browser, `{"targetingKey":"ann","plan":"forged"}`), false)
		p.AddReported(batchWithContexts(backend, `{"targetingKey":"bob","plan":"forged"}`), true)

		all, _ := p.Recent()
		for i, user := range []string{"bob", "ann"} {
			require.Equal(t, backend, all[i].Origin)
			require.JSONEq(t, `{"targetingKey":"`+user+`","plan":"pro"}`, string(all[i].JSON))
		}
		require.True(t, all[2].ClientToken)
		require.Less(t, len(all), 40)
	})
}

func batchWithContexts(from Origin, contexts ...string) *hoistv1.UsageBatch {
	u := &hoistv1.ApplicationUsage{Application: from.Application, ClientToken: from.ClientToken}
	for _, c := range contexts {
		u.SampledContexts = append(u.SampledContexts, []byte(c))
	}
	return &hoistv1.UsageBatch{Applications: []*hoistv1.ApplicationUsage{u}}
}

func TestRecentContexts_ReportsUnusableSamples(t *testing.T) {
	for _, text := range []string{`[`, `"ann"`, `{"targetingKey":7.5}`, `{"a":"` + strings.Repeat("x", maxContextBytes) + `"}`} {
		p := newRecentContexts(contextMemoryBudget)
		p.AddReported(batchWithContexts(Origin{Application: strings.Repeat("a", 1000)}, text, `{"targetingKey":"ann"}`), false)
		all, skipped := p.Recent()
		require.True(t, skipped, text)
		require.Len(t, all, 1)
		require.Len(t, all[0].Application, maxApplicationBytes)
	}
}

func TestRecentContexts_TakeForUpstreamIsBounded(t *testing.T) {
	p := newRecentContexts(contextMemoryBudget)
	for i := range 1000 {
		p.trusted.remember(Origin{}, userContextWithPlan(fmt.Sprint(i), strings.Repeat("x", 1000)))
	}
	contexts := p.TakeForUpstream()[0].GetSampledContexts()
	require.InDelta(t, 105, len(contexts), 10)
	require.Contains(t, string(contexts[0]), `"999"`)
	require.Empty(t, p.Contexts())
}

func TestRecentContexts_IgnoresOldBatch(t *testing.T) {
	p := newRecentContexts(contextMemoryBudget)
	batch := batchWithContexts(Origin{Application: "shop"}, `{"targetingKey":"ann"}`)
	for want, age := range []int64{maxReportAge.Milliseconds() + 1, maxReportAge.Milliseconds()} {
		batch.AgeMs = age
		p.AddReported(batch, false)
		all, _ := p.Recent()
		require.Len(t, all, want)
	}
}
