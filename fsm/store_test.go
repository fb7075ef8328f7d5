package fsm_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestWait_ReturnsWhenRevisionIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		require.NoError(t, n.store.Wait(t.Context(), 2))
		woken := make(chan error, 1)
		go func() { woken <- n.store.Wait(t.Context(), 4) }()
		synctest.Wait()
		n.putFlags(flagServingOn("checkout", ""))
		synctest.Wait()
		require.Empty(t, woken)
		n.putFlags(flagServingOn("cart", ""))
		require.NoError(t, <-woken)
	})
}

func TestWait_CancellationReportsCurrentRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		err := n.store.Wait(ctx, 9)
		var e *model.Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, model.KindBehind, e.Kind)
		require.Equal(t, n.store.State().Index(), e.Revision)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestLoad_WakesWaitersAndKeepsLivePointers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := newNode(t)
		source.putFlags(flagServingOn("checkout", ""))
		saved := source.saveSnapshot()

		store := fsm.NewStore()
		live, _ := store.Live("default", "dev")
		changed, empty := store.Changed(), live.Snapshot()
		waited := make(chan error, 1)
		go func() { waited <- store.Wait(t.Context(), 2) }()
		seen := make(chan *evaluator.Snapshot, 1)
		go func() {
			s, _ := live.Wait(t.Context(), empty)
			seen <- s
		}()
		synctest.Wait()
		require.NoError(t, store.Load(bytes.NewReader(saved)))
		require.NoError(t, <-waited)
		require.Equal(t, 1, (<-seen).Len())
		<-changed
		again, _ := store.Live("default", "dev")
		require.Same(t, live, again)
		require.Equal(t, epoch, live.Snapshot().Epoch())
	})
}

func TestWait_EpochChangeReturnsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		other := &node{t: t, store: fsm.NewStore(), now: startMillis, term: 1}
		require.NoError(t,
			other.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: other.encode(fsm.LeaderEstablished{
				Term: 1, ServerID: "a", ClusterID: clusterID, Epoch: "another", OldestVersion: 1, NewestVersion: 1})}).Err)
		n.mustApply(fsm.CreateTenant{Tenant: "acme"})
		live, _ := n.store.Live("acme", "dev")
		waited := make(chan error, 1)
		go func() { waited <- n.store.Wait(t.Context(), 9) }()
		synctest.Wait()
		require.NoError(t, n.store.Load(bytes.NewReader(other.saveSnapshot())))
		var e *model.Error
		require.ErrorAs(t, <-waited, &e)
		require.Equal(t, model.KindRestored, e.Kind)
		require.Equal(t, "another", live.Snapshot().Epoch(), "an environment that is gone serves nothing")
	})
}

// Live pointers are updated first, then the state, and then waiters are woken, so a waiter sees both.
func TestApply_PublishesInOrderOncePerBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		live, _ := n.store.Live("default", "dev")
		entries := make([]fsm.Entry, 0, 10)
		for i := range 10 {
			key := string(rune('a' + i))
			p := n.proposalFromAnn(putFlagCommand(t, flagServingOn(key, "")))
			entries = append(entries, fsm.Entry{Index: uint64(3 + i), Term: 1, Data: p.Encode()})
		}
		wakes := make(chan int, 10)
		changed := n.store.Changed()
		go func() {
			<-changed
			wakes <- live.Snapshot().Len()
		}()
		synctest.Wait()
		n.store.Apply(entries)
		require.Equal(t, 10, <-wakes)
	})
}
