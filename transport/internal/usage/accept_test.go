package usage_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/nodetest"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

func retryWithAge(batch *hoistv1.UsageBatch, age time.Duration) *hoistv1.UsageBatch {
	retry := proto.CloneOf(batch)
	retry.Retry, retry.AgeMs = true, age.Milliseconds()
	return retry
}

func TestAccept_CountsRetryOnce(t *testing.T) {
	batch := batchWithSessionAndSequence("session", 1, applicationEvaluationCount("shop", "checkout", "on", 7))
	for name, deliver := range map[string]func(t *testing.T, a, b *usageServer){
		"at the same server": func(t *testing.T, a, _ *usageServer) {
			require.NoError(t, errors.Join(a.acceptBatch(batch), a.acceptBatch(batch), a.acceptBatch(retryWithAge(batch, time.Second))))
		},
		"at another server": func(t *testing.T, a, b *usageServer) {
			require.NoError(t, errors.Join(a.acceptBatch(batch), b.acceptBatch(retryWithAge(batch, time.Second))))
		},
		"after a restart": func(t *testing.T, a, b *usageServer) {
			require.NoError(t, a.acceptBatch(batch))
			a.Close()
			a.setPartitioned(true)
			require.ErrorContains(t, b.acceptBatch(retryWithAge(batch, time.Second)), "send the batch again")
			a.openStore()
			a.setPartitioned(false)
			require.NoError(t, b.acceptBatch(retryWithAge(batch, time.Minute)))
		},
		"before the delayed attempts": func(t *testing.T, a, b *usageServer) {
			require.NoError(t, b.acceptBatch(retryWithAge(batch, 2*time.Second)))
			require.Error(t, a.acceptBatch(batch))
			require.NoError(t, a.acceptBatch(retryWithAge(batch, time.Second)))
		},
		"back at a server that was only queried": func(t *testing.T, a, b *usageServer) {
			missing := a.cluster.servers[2]
			missing.setPartitioned(true)
			require.Error(t, b.acceptBatch(retryWithAge(batch, time.Second)))
			missing.setPartitioned(false)
			require.NoError(t, a.acceptBatch(retryWithAge(batch, 2*time.Second)))
		},
		"when a server stays away": func(t *testing.T, a, b *usageServer) {
			b.setPartitioned(true)
			require.Error(t, a.acceptBatch(retryWithAge(batch, 4*time.Minute)))
			require.NoError(t, a.acceptBatch(retryWithAge(batch, 5*time.Minute)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterWithCheckoutAndSearch(t, "a", "b", "c")
			deliver(t, c.servers[0], c.servers[1])
			require.EqualValues(t, 7, c.servers[0].evaluationsInLastDay("checkout"))
			require.NoError(
				t,
				c.servers[0].acceptBatch(
					batchWithSessionAndSequence("session", 2, applicationEvaluationCount("shop", "checkout", "on", 100))),
			)
			require.EqualValues(t, 107, c.servers[0].evaluationsInLastDay("checkout"))
		})
	}
}

func TestAccept_SessionsBelongToOneEnvironment(t *testing.T) {
	s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
	require.NoError(t, s.Accept(t.Context(), model.Scope{Tenant: "other", Environment: "dev"}, batchWithSessionAndSequence("session", 99)))
	require.NoError(t, s.acceptBatch(batchWithSessionAndSequence("session", 1, applicationEvaluationCount("shop", "checkout", "on", 7))))
	require.EqualValues(t, 7, s.evaluationsInLastDay("checkout"))
}

func TestAccept_CountsAtTheTimeOfTheBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
		time.Sleep(70 * time.Minute)
		for i, age := range []time.Duration{-time.Hour, 3 * time.Minute, 30 * time.Minute} {
			require.NoError(
				t,
				s.acceptBatch(
					retryWithAge(
						batchWithSessionAndSequence("session", uint64(i+1), applicationEvaluationCount("shop", "checkout", "on", 1)),
						age),
				),
			)
		}
		var minutes []string
		for _, interval := range s.usageByWindowAndStep("checkout", time.Hour, time.Minute).GetIntervals() {
			minutes = append(minutes, interval.GetStart().AsTime().Format("15:04"))
		}
		require.Equal(t, []string{"01:00", "01:07", "01:10"}, minutes)
	})
}

// newEdgeRelay returns the sink of an edge, and a function that sends its pending usage to upstream and returns the number of batches.
func newEdgeRelay(t *testing.T, upstream *usageServer) (edge usage.Relays, flush func() int) {
	live, _ := upstream.cluster.Store.Live(nodetest.DevScope.Tenant, nodetest.DevScope.Environment)
	relay := usage.NewRelay(live, func(_ context.Context, batch *hoistv1.UsageBatch) error { return upstream.acceptBatch(batch) })
	var sequence uint64
	return usage.Relays{nodetest.DevScope: relay}, func() (batches int) {
		for more := true; more; {
			var batch *hoistv1.UsageBatch
			if batch, more = relay.Take(); batch != nil {
				sequence, batches = sequence+1, batches+1
				batch.Id = &hoistv1.UsageBatchId{Session: "edge", Sequence: sequence}
				require.LessOrEqual(t, proto.Size(batch), 512<<10)
				require.NoError(t, upstream.acceptBatch(batch))
			}
		}
		return batches
	}
}

func TestRelay_AggregatesByApplicationAndCountsRetriesOnce(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a", "b")
	edge, flush := newEdgeRelay(t, c.servers[0])
	viaEdge, viaServer := batchWithSessionAndSequence("one", 1, applicationEvaluationCount("shop", "checkout", "on", 1)),
		batchWithSessionAndSequence("two", 1, applicationEvaluationCount("shop", "checkout", "on", 20))
	require.NoError(t, c.servers[1].acceptBatch(viaServer))
	for _, batch := range []*hoistv1.UsageBatch{viaEdge, retryWithAge(viaEdge, time.Second), retryWithAge(viaServer, time.Second),
		retryWithAge(batchWithSessionAndSequence("three", 1, applicationEvaluationCount("billing", "checkout", "off", 300)),
			time.Second), batchWithSessionAndSequence("four", 1, applicationEvaluationCount("shop", "checkout", "on", 4000)),
		{Applications: []*hoistv1.ApplicationUsage{usage.Uncounted("shop", []string{"checkout"}, false)}}} {
		require.NoError(t, edge.Accept(t.Context(), nodetest.DevScope, batch))
	}
	require.Equal(t, 1, flush())
	require.Zero(t, flush())
	require.NoError(t, c.servers[1].acceptBatch(retryWithAge(viaEdge, time.Minute)))
	users := c.servers[1].usageByWindowAndStep("checkout", day, time.Hour).GetFlag().GetApplications()
	require.Equal(t, map[string]uint64{"shop": 4021, "billing": 300}, evaluationsByApplication(users))
	require.Equal(t, []bool{false, true}, []bool{users[0].GetUncounted(), users[1].GetUncounted()})

	c.servers[1].setPartitioned(true)
	require.Error(t, edge.Accept(t.Context(), nodetest.DevScope, retryWithAge(batchWithSessionAndSequence("five", 1), time.Second)),
		"the client must keep an undecided batch")
}

func TestRelay_SplitsLargeUsage(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a")
	edge, flush := newEdgeRelay(t, c.servers[0])
	var keys []string
	for i := range 30 {
		keys = append(keys, fmt.Sprint(strings.Repeat("long", 30), i))
		c.PutFlagJSON(t, nodetest.BoolFlagServing(keys[i], "on"))
	}
	for session := range 2500 {
		batch := batchWithSessionAndSequence(fmt.Sprint(session), 1)
		for _, key := range keys[session%10*3:][:3] {
			batch.Applications = append(batch.Applications, applicationEvaluationCount(fmt.Sprint("app-", session/10%199), key, "on", 1))
		}
		require.NoError(t, edge.Accept(t.Context(), nodetest.DevScope, batch))
	}
	require.Greater(t, flush(), 1)
	for _, flag := range c.servers[0].listUsage(usage.Query{Window: day, Flags: true, Keys: keys}).GetFlags() {
		require.EqualValues(t, 250, flag.GetEvaluations())
		require.Len(t, flag.GetApplications(), 199)
	}
}
