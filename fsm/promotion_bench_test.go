package fsm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// nodeWithTwoEnvironments returns a node with 10,000 flags in both dev and staging, of which one in every differs. One flag in ten has a
// split with different ranges in each environment.
func nodeWithTwoEnvironments(b testing.TB, every int) *node {
	const size = 10_000
	n := nodeWithFlags(b, 0)
	fillPart := func(scope model.Scope, owner func(i int) string) {
		for at := 0; at < size; at += 500 {
			c := fsm.Batch{Scope: scope}
			for i := at; i < at+500; i++ {
				definition := flagServingOn(fmt.Sprintf("service.feature-%06d", i), fmt.Sprintf(`,"owner":%q`, owner(i)))
				if i%10 == 0 {
					definition = fmt.Sprintf(
						`{"key":"service.feature-%06d","type":"boolean","owner":%q,"enabled":true,"off":"off","variants":[{"key":"on","value":true},{"key":"off","value":false}],
						"default":{"split":{"weights":[{"variant":"on","weight":30000},{"variant":"off","weight":70000}]}}}`,
						i,
						owner(i),
					)
				}
				c.Commands = append(c.Commands, fsm.PutFlag{Scope: scope, Flag: decodeFlag(b, definition)})
			}
			n.mustApply(c)
		}
	}
	fillPart(staging, func(int) string { return "payments" })
	fillPart(dev, func(i int) string {
		if i%every == 0 {
			return "checkout"
		}
		return "payments"
	})
	n.log = nil
	return n
}

// BenchmarkCompare compares two environments with 10,000 flags each. The target is 100 ms.
func BenchmarkCompare(b *testing.B) {
	for _, every := range []int{10, 1} {
		n := nodeWithTwoEnvironments(b, every)
		b.Run(fmt.Sprintf("one-in-%d-differs", every), func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				require.Len(b, fsm.Compare(n.envAt(dev), n.envAt(staging)).Entries, 10_000/every)
			}
		})
	}
}

// BenchmarkPromotion promotes 10,000 changed flags in one entry and rolls them back in another. It reports the cost per object, and the p99
// evaluation latency in another environment, both idle and during the promotion.
func BenchmarkPromotion(b *testing.B) {
	for range b.N {
		n := nodeWithTwoEnvironments(b, 1)
		id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
		took := func(name string, move fsm.ChangeAction, actor string) {
			p := n.proposalFrom(userActor(actor), changeTransition(staging, id, move))
			begin := time.Now()
			require.NoError(b, n.apply(p).Err)
			b.ReportMetric(float64(time.Since(begin).Milliseconds()), "ms/"+name)
		}
		took("validate", fsm.ChangeActionValidate, "ann")
		n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
		idle := evaluationP99(n, func() { time.Sleep(100 * time.Millisecond) })
		busy := evaluationP99(n, func() { took("execute", fsm.ChangeActionApply, "ann") })
		b.ReportMetric(float64(idle.Nanoseconds()), "ns/p99-idle")
		b.ReportMetric(float64(busy.Nanoseconds()), "ns/p99-meanwhile")
		require.Empty(b, fsm.Compare(n.envAt(dev), n.envAt(staging)).Entries)
		took("rollback", fsm.ChangeActionRollback, "ann")
	}
}

// evaluationP99 measures the evaluation latency in dev while meanwhile runs.
func evaluationP99(n *node, meanwhile func()) time.Duration {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	stop, out := make(chan struct{}), make(chan []time.Duration)
	go func() {
		var times []time.Duration
		for {
			select {
			case <-stop:
				out <- times
				return
			default:
			}
			begin := time.Now()
			live.Snapshot().Evaluate("service.feature-000007", &evaluator.Context{TargetingKey: "user-1"})
			times = append(times, time.Since(begin))
		}
	}()
	meanwhile()
	close(stop)
	times := <-out
	slices.Sort(times)
	return times[len(times)*99/100]
}
