package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// longKeysInRange returns keys of 300 bytes, so that a few thousand make a large write.
func longKeysInRange(from, to int) (keys []string) {
	for i := from; i < to; i++ {
		keys = append(keys, fmt.Sprintf("%0300d", i))
	}
	return keys
}

func addAndRemoveStaffCommand(add, remove []string) fsm.EditMembers {
	return fsm.EditMembers{Scope: dev, Key: "staff", Add: add, Remove: remove}
}

func putStaffExcludingEveCommand(keys []string) fsm.PutSegment {
	return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "staff", Include: keys, Exclude: []string{"eve"}}}
}

// proposalsOf returns the proposals of a write that may exceed a log entry.
func (n *node) proposalsOf(c fsm.Command) (proposals []*fsm.Proposal) {
	parts, err := fsm.Split(c, fmt.Sprint("write-", n.requestCount))
	require.NoError(n.t, err)
	for _, part := range parts {
		proposals = append(proposals, n.proposalFromAnn(part))
	}
	return proposals
}

// One node precomputes, often on an outdated state or during Apply, and restarts in the middle of writes. The other only applies.
func TestPrecompute_NeverChangesResults_Long(t *testing.T) {
	plain, n, random := newNode(t), newNode(t), rand.New(rand.NewPCG(34, 0))
	want := putStaffExcludingEveCommand(longKeysInRange(0, 1500)).Segment
	var contested []string // a key of the write, which another write toggles after the precomputation
	apply := func(p *fsm.Proposal) error {
		out, expected := n.apply(p), plain.apply(p)
		require.Equal(t, expected, out)
		require.Equal(t, plain.store.State().FullHash(), n.store.State().FullHash())
		return out.Err
	}
	write := func(c fsm.Command) (err error) {
		proposals := n.proposalsOf(c)
		for i, p := range proposals {
			var concurrent sync.WaitGroup
			state, own := n.store.State(), *p
			if random.IntN(4) == 0 {
				concurrent.Go(func() { state.Precompute(&own) })
			} else {
				state.Precompute(&own)
			}
			if last := i >= len(proposals)-2; last && random.IntN(8) == 0 {
				require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
			} else if last && contested != nil && random.IntN(3) > 0 {
				other := addAndRemoveStaffCommand(contested, nil)
				if slices.Contains(want.Include, contested[0]) {
					other = addAndRemoveStaffCommand(nil, contested)
				}
				require.NoError(t, apply(n.proposalFromAnn(other)))
				want = other.On(want)
			}
			err = apply(p)
			if concurrent.Wait(); err != nil {
				return err
			}
		}
		return nil
	}
	require.NoError(t, write(fsm.PutSegment{Scope: dev, Segment: want}))
	for step := range 18 {
		from := random.IntN(3000)
		keys := longKeysInRange(from, from+[]int{3, 400, 3600}[random.IntN(3)])
		contested = keys[:1]
		switch add, remove := addAndRemoveStaffCommand(keys, nil), addAndRemoveStaffCommand([]string{"ann"}, keys); step % 6 {
		case 0, 1:
			require.NoError(t, write(add))
			want = add.On(want)
		case 2:
			require.NoError(t, write(remove))
			want = remove.On(want)
		case 3:
			require.Error(t, write(addAndRemoveStaffCommand(append(keys, "eve"), nil)))
		case 4:
			half := addAndRemoveStaffCommand(nil, keys[:len(keys)/2])
			require.NoError(t, write(fsm.Batch{Scope: dev, Commands: []fsm.Command{add, half}}))
			want = half.On(add.On(want))
		default:
			whole := putStaffExcludingEveCommand(longKeysInRange(from, from+4000))
			require.NoError(t, write(whole))
			want = whole.Segment
		}
		stored, _ := n.devEnv().Segment("staff")
		served, _, _ := n.devEnv().Snapshot().Segment("staff")
		require.True(t, bytes.Equal(want.Canonical(), stored.Record), "stored after step %d", step)
		require.True(t, bytes.Equal(want.Canonical(), served.Record()), "served after step %d", step)
	}
}

// Allocated bytes stand in for the time that Apply takes. Without Precompute, each write allocates several times the size of the segment.
func TestPrecompute_LeavesLittleWorkForApply(t *testing.T) {
	n := newNode(t)
	write := func(what string, c fsm.Command) (receipt fsm.Receipt) {
		t.Helper()
		for _, p := range n.proposalsOf(c) {
			if state := n.store.State(); state.SegmentLoad(p.Command) == fsm.SegmentLoadHeavy {
				state.Precompute(p)
			}
			var out fsm.Outcome
			require.Less(t, bytesAllocatedBy(func() { out = n.apply(p) }), uint64(3<<19), what)
			require.NoError(t, out.Err, what)
			receipt = out.Receipt
		}
		return receipt
	}
	n.mustApply(putStaffExcludingEveCommand(longKeysInRange(0, 10)))
	first := write("many keys added to a short list", addAndRemoveStaffCommand(longKeysInRange(10, 6000), nil))
	write("many keys removed", addAndRemoveStaffCommand(nil, longKeysInRange(0, 4000)))
	write("restore", fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "staff", Revision: first.Revision})
	write("many keys added to a long list", addAndRemoveStaffCommand(longKeysInRange(8000, 12_000), nil))
	for from := 12_000; from < 15_000; from += 300 {
		write("medium edit", addAndRemoveStaffCommand(longKeysInRange(from, from+300), nil))
	}
	write("whole segment", putStaffExcludingEveCommand(longKeysInRange(0, 9000)))
	opened := write("change request", fsm.OpenChange{
		Scope: dev, Title: "staff", Commands: []fsm.Command{putStaffExcludingEveCommand(longKeysInRange(1, 9001))},
	})
	change, _ := n.devEnv().Opened(opened.Revision)
	write("applied change request", fsm.TransitionChange{Scope: dev, ID: change.ID, Action: fsm.ChangeActionApply})
	require.Equal(t, longKeysInRange(1, 9001), staffMembers(n))
}

// An edit that is too large for the overlay is recompiled, but must still be stored as a delta, or released logs would replay differently.
func TestEditMembers_StoresRecompiledEditAsDelta(t *testing.T) {
	n := newNode(t)
	for _, c := range []fsm.Command{putStaffExcludingEveCommand(longKeysInRange(0, 5000)), addAndRemoveStaffCommand(nil, longKeysInRange(0, 3600))} {
		for _, p := range n.proposalsOf(c) {
			require.NoError(t, n.apply(p).Err)
		}
	}
	edit, ok := fsm.MembershipEdit(n.store.State().NewEvents()[0].Record)
	require.True(t, ok)
	require.Len(t, edit.Remove, 3600)
}

func TestSegmentLoad_ClassifiesCommands(t *testing.T) {
	n, s := nodeWithStaffSegmentOfSize(t, 30_000)
	load := func(c fsm.Command) fsm.SegmentLoad { return n.store.State().SegmentLoad(n.encode(c)) }
	kill := fsm.Kill{Scope: dev, Key: "a"}
	require.Equal(t, fsm.SegmentLoadNone, load(kill))
	require.Equal(t, fsm.SegmentLoadNone, load(fsm.Batch{Scope: dev, Commands: []fsm.Command{kill}}))
	require.Equal(t, fsm.SegmentLoadLight, load(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "small"}}))
	require.Equal(t, fsm.SegmentLoadLight, load(addAndRemoveStaffCommand([]string{"ann"}, nil)))
	require.Equal(t, fsm.SegmentLoadHeavy, load(addAndRemoveStaffCommand(nil, s.Include[:2000])))
	n.mustApply(addAndRemoveStaffCommand(nil, s.Include[:2000]))
	require.Equal(t, fsm.SegmentLoadHeavy, load(addAndRemoveStaffCommand([]string{"ann"}, nil)), "concurrent edits could fill the overlay")
}

func TestSegmentLoad_RollbackOfPromotionCountsReplacedSegment(t *testing.T) {
	n, _ := nodeWithStaffSegmentOfSize(t, 30_000)
	n.putFlags(flagServingOn("f", `,"rules":[{"id":"staff","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"off"}}]`))
	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	require.Equal(t, fsm.SegmentLoadHeavy, n.store.State().SegmentLoad(n.encode(changeTransition(staging, id, fsm.ChangeActionRollback))))
}

func TestSegmentLoad_PromotionCountsOnlySegmentsThatDiffer(t *testing.T) {
	n, _ := nodeWithStaffSegmentOfSize(t, 30_000)
	n.mustApply(fsm.PutSegment{Scope: staging, Segment: &evaluator.Segment{Key: "staff"}})
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	require.Equal(t, fsm.SegmentLoadHeavy, n.store.State().SegmentLoad(n.encode(changeTransition(staging, id, fsm.ChangeActionValidate))))
}
