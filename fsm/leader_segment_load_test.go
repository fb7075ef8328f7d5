package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestSegmentLoad_IsNoneForCommandsThatCannotWriteASegment(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	orphan := n.openFullPromotionIntoStaging()
	n.mustApply(changeTransition(staging, orphan, fsm.ChangeActionCancel))
	n.mustApply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
	remove := n.encode(fsm.DeleteSegment{Scope: staging, Key: "s"})
	require.Equal(t, fsm.SegmentLoadLight, n.store.State().SegmentLoad(remove))
	for name, encoded := range map[string][]byte{
		"one byte":                   remove[:1],
		"truncated":                  remove[:5],
		"unknown environment":        n.encode(fsm.DeleteSegment{Scope: dev, Key: "s"}),
		"restore of a flag":          n.encode(fsm.Restore{Scope: staging, Object: model.ObjectFlag, Key: "s", Revision: 1}),
		"unknown request":            n.encode(changeTransition(staging, "unknown", fsm.ChangeActionApply)),
		"promotion without a source": n.encode(changeTransition(staging, orphan, fsm.ChangeActionValidate)),
	} {
		assert.Equal(t, fsm.SegmentLoadNone, n.store.State().SegmentLoad(encoded), name)
	}
}

func TestSegmentLoad_CountsStoredAndRestoredSegments(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	load := func(c fsm.Command) fsm.SegmentLoad { return n.store.State().SegmentLoad(n.encode(c)) }
	large := fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "staff", Include: longKeysInRange(0, 1100)}}
	small := putSegmentCommand(t, segmentJSON("staff"))
	require.Equal(t, fsm.SegmentLoadLight, load(addAndRemoveStaffCommand([]string{"ann"}, nil)), "the segment does not exist")
	require.Equal(t, fsm.SegmentLoadHeavy, load(large))
	for _, p := range n.proposalsOf(large) {
		require.NoError(t, n.apply(p).Err)
	}
	restore := fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "staff", Revision: n.index()}
	require.Equal(t, fsm.SegmentLoadHeavy, load(fsm.DeleteSegment{Scope: dev, Key: "staff"}))

	request := n.openChangeAsUser("ann", dev, changeRequestCommand(small))
	require.Equal(t, fsm.SegmentLoadHeavy, load(changeTransition(dev, request, fsm.ChangeActionApply)))
	require.Equal(t, fsm.SegmentLoadNone, load(changeTransition(dev, request, fsm.ChangeActionCancel)))

	guard := n.applyWithOneMinuteGuard(small)
	require.Equal(t, fsm.SegmentLoadLight, load(small))
	require.Equal(t, fsm.SegmentLoadHeavy, load(restore))
	require.Equal(t, fsm.SegmentLoadHeavy, load(fsm.EndGuard{Scope: dev, ID: guard}), "it may restore the long list")
	require.Equal(t, fsm.SegmentLoadNone, load(fsm.EndGuard{Scope: dev, ID: guard, Cancel: true}))
	require.Equal(t, fsm.SegmentLoadNone,
		load(fsm.EndGuard{Scope: dev, ID: n.applyWithOneMinuteGuard(fsm.SetEnabled{Scope: dev, Key: "a"})}))
}

func TestSegmentLoad_EditIsHeavyShortlyBeforeTheListIsStoredInFull(t *testing.T) {
	n, _ := nodeWithStaffSegmentOfSize(t, 30_000)
	load := func(keys ...string) fsm.SegmentLoad {
		return n.store.State().SegmentLoad(n.encode(addAndRemoveStaffCommand(keys, nil)))
	}
	require.Equal(t, fsm.SegmentLoadLight, load(longKeysInRange(0, 32)...))
	require.Equal(t, fsm.SegmentLoadHeavy, load(longKeysInRange(0, 33)...))
	key := []string{"ann"}
	for range (1024 - fsm.MaxLightSegmentWrites) / 2 {
		n.mustApply(addAndRemoveStaffCommand(key, nil))
		n.mustApply(addAndRemoveStaffCommand(nil, key))
	}
	require.Equal(t, fsm.SegmentLoadLight, load("bob"))
	n.mustApply(addAndRemoveStaffCommand(key, nil))
	require.Equal(t, fsm.SegmentLoadHeavy, load("bob"))
}

func TestSegmentLoad_LastStageCountsTheWholeWrite(t *testing.T) {
	n := newNode(t)
	var loads []fsm.SegmentLoad
	for _, p := range n.proposalsOf(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Include: longKeysInRange(0, 2000)}}) {
		loads = append(loads, n.store.State().SegmentLoad(p.Command))
		require.NoError(t, n.apply(p).Err)
	}
	require.Equal(t, fsm.SegmentLoadNone, loads[0])
	require.Equal(t, []fsm.SegmentLoad{fsm.SegmentLoadHeavy, fsm.SegmentLoadHeavy}, loads[len(loads)-2:], "the last stage and the commit")
}

func TestSegmentLoad_PromotionCountsSegmentThatTargetLacks(t *testing.T) {
	n, segment := newNode(t), &evaluator.Segment{Key: "s"}
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: segment})
	validate := n.encode(changeTransition(staging, n.openFullPromotionIntoStaging(), fsm.ChangeActionValidate))
	require.Equal(t, fsm.SegmentLoadLight, n.store.State().SegmentLoad(validate), "the target lacks the segment")
	n.mustApply(fsm.PutSegment{Scope: staging, Segment: segment})
	require.Equal(t, fsm.SegmentLoadNone, n.store.State().SegmentLoad(validate))
}
