package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func staffMembers(n *node) []string {
	n.t.Helper()
	r, ok := n.devEnv().Segment("staff")
	require.True(n.t, ok)
	return r.Segment().Include
}

func TestEditMembers_AddsAndRemovesKeys(t *testing.T) {
	n := newNode(t)
	edit := func(add, remove []string) fsm.EditMembers {
		return fsm.EditMembers{Scope: dev, Key: "staff", Add: add, Remove: remove}
	}
	n.requireRejected(model.KindNotFound, edit([]string{"ann"}, nil))
	n.mustApply(fsm.PutSegment{
		Scope: dev, Segment: &evaluator.Segment{Key: "staff", Name: "Staff", Include: []string{"ann", "bob"}, Exclude: []string{"eve"}},
	})
	n.mustApply(edit([]string{"cid", "ann", "cid", "dan"}, []string{"bob"}))
	require.Equal(t, []string{"ann", "cid", "dan"}, staffMembers(n))
	before := n.devEnv().Revision()
	n.mustApply(edit([]string{"ann"}, []string{"nobody"}))
	require.Equal(t, before, n.devEnv().Revision(), "nothing changed")
	require.Contains(t, n.requireRejected(model.KindInvalid, edit([]string{"eve"}, nil)).Error(), "both lists")
	for _, wrong := range []fsm.EditMembers{edit(nil, nil), edit([]string{"x"}, []string{"x"}), edit([]string{"y", "x"}, []string{"x"}),
		edit([]string{"x"}, []string{"y", "x"}), edit([]string{""}, nil)} {
		n.requireRejected(model.KindInvalid, wrong)
	}
	require.Equal(t, []string{"ann", "cid", "dan"}, staffMembers(n))
}

// The size of the log entry does not depend on the size of the segment.
func TestEditMembers_CarriesOnlyEditedKeys(t *testing.T) {
	n := newNode(t)
	s := &evaluator.Segment{Key: "staff"}
	for i := range 20_000 {
		s.Include = append(s.Include, fmt.Sprintf("user-%08d", i))
	}
	parts, err := fsm.Split(fsm.PutSegment{Scope: dev, Segment: s}, "large")
	require.NoError(t, err)
	for _, part := range parts {
		n.mustApply(part)
	}
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "staff", Add: []string{"one-more"}})
	require.Less(t, len(n.log[len(n.log)-1].Data), 300)
	require.Len(t, staffMembers(n), 20_001)
}

// A long list is edited without decoding it. The stored data, evaluations and errors match those of a full write.
func TestEditMembers_LongListMatchesShortList(t *testing.T) {
	odd := []string{",", `"`, `\`, `a","b`, "]", `"]`, `,"include":[`, "größe\n", "user-0"}
	for seed, want := range []*evaluator.Segment{{Key: "staff"}, {Key: "staff", Description: `,"include":[`, Exclude: []string{"eve"},
		Annotations: map[string]string{"include": "["}, Rules: []evaluator.SegmentRule{{If: []evaluator.Clause{
			{Attribute: "plan", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String("pro")}}}}}}} {
		n, random := newNode(t), rand.New(rand.NewPCG(uint64(seed), 0))
		for i := range 1300 {
			want.Include = append(want.Include, fmt.Sprint("user-", i))
		}
		want.Include = append(want.Include, odd...)
		n.mustApply(fsm.PutSegment{Scope: dev, Segment: want})
		n.putFlags(`{"key":"in","type":"boolean","enabled":true,"variants":[{"key":"true","value":true},{"key":"false","value":false}],
			"rules":[{"id":"a","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"true"}}],"default":{"variant":"false"}}`)
		for range 200 {
			keys := []string{
				odd[random.IntN(len(odd))], want.Include[0], want.Include[len(want.Include)-1], fmt.Sprint("user-", random.IntN(5000)),
			}
			edit := fsm.EditMembers{Scope: dev, Key: "staff"}
			for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
				if random.IntN(2) == 0 {
					edit.Add = append(edit.Add, key, key)
				} else {
					edit.Remove = append(edit.Remove, key)
				}
			}
			before := n.devEnv().Revision()
			changed := n.mustApply(edit).Changed
			want = edit.On(want)
			stored, _ := n.devEnv().Segment("staff")
			require.Equal(t, string(want.Canonical()), string(stored.Record))
			compiled, err := evaluator.CompileSegment(want)
			require.NoError(t, err)
			served, _, _ := n.devEnv().Snapshot().Segment("staff")
			require.Equal(t, string(compiled.Record()), string(served.Record()))
			require.Equal(t, compiled.Included(), served.Included())
			_, edited := served.EditSince(before)
			require.True(t, edited || !changed)
			for _, key := range keys {
				context := evaluator.NewContext(key)
				require.Equal(t, fmt.Sprint(slices.Contains(want.Include, key)), n.devEnv().Snapshot().Evaluate("in", context).Variant, key)
			}
		}
		for _, wrong := range append([]string{"", fmt.Sprintf("%513d", 1)}, want.Exclude...) {
			n.requireRejected(model.KindInvalid, fsm.EditMembers{Scope: dev, Key: "staff", Add: []string{wrong}})
		}
		n.mustApply(fsm.Batch{
			Scope: dev, Commands: []fsm.Command{
				fsm.EditMembers{Key: "staff", Add: []string{"x"}},
				fsm.EditMembers{Key: "staff", Add: []string{"y"}},
			},
		})
		served, _, _ := n.devEnv().Snapshot().Segment("staff")
		require.Contains(t, string(served.Record()), `"x","y"]`)
		require.NoError(t, fsm.NewStore().Load(bytes.NewReader(n.saveSnapshot())), "the hashes follow from the records")
	}
}

// nodeWithStaffSegmentOfSize returns a node with a segment of the given size.
func nodeWithStaffSegmentOfSize(t *testing.T, keys int) (*node, *evaluator.Segment) {
	t.Helper()
	n, s := newNode(t), &evaluator.Segment{Key: "staff"}
	for i := range keys {
		s.Include = append(s.Include, fmt.Sprint("user-", i))
	}
	parts, err := fsm.Split(fsm.PutSegment{Scope: dev, Segment: s}, "long")
	require.NoError(t, err)
	for _, part := range parts {
		n.mustApply(part)
	}
	return n, s
}

func swapMemberCommand(i int) fsm.EditMembers {
	return fsm.EditMembers{Scope: dev, Key: "staff", Add: []string{fmt.Sprint("new-", i)}, Remove: []string{fmt.Sprint("user-", i)}}
}

func TestWholeRecord_RebuildsEveryVersionFromDeltas(t *testing.T) {
	n, want := nodeWithStaffSegmentOfSize(t, 15_000)
	rows, whole := slices.Clone(n.store.State().NewEvents()), 0 // newest first
	restarted := fsm.NewStore()
	for i := range 1100 {
		if i%500 == 0 {
			require.NoError(t, restarted.Load(bytes.NewReader(n.saveSnapshot())))
		}
		n.mustApply(swapMemberCommand(i))
		restarted.Apply(n.log[len(n.log)-1:])
		require.Equal(t, n.store.State().FullHash(), restarted.State().FullHash())
		want.Include = append(want.Include[1:], swapMemberCommand(i).Add...)
		row := n.store.State().NewEvents()[0]
		require.Equal(t, rows[0].After, row.Before)
		require.Equal(t, model.RecordHash(row.Record), row.After)
		if len(row.Record) > 200 {
			whole++
		}
		if i%128 < 2 {
			got, err := fsm.WholeRecord(row, func(count int) ([]model.Written, error) { return slices.Clone(rows[:count]), nil })
			require.NoError(t, err)
			require.True(t, bytes.Equal(want.Canonical(), got), "edit %d", i)
		}
		rows = slices.Insert(rows, 0, row)
	}
	require.Equal(t, 1, whole, "now and then the list is written whole")
	got, err := fsm.WholeRecord(rows[0], func(int) ([]model.Written, error) { return slices.Clone(rows[2:]), nil })
	require.NoError(t, err)
	require.Nil(t, got, "a missing row gives no list, and not a wrong one")
}

func TestEditMembers_ComparesByContent(t *testing.T) {
	n, want := nodeWithStaffSegmentOfSize(t, 1100)
	stored := func(scope model.Scope) []byte {
		t.Helper()
		require.NoError(t, fsm.NewStore().Load(bytes.NewReader(n.saveSnapshot())))
		return n.envAt(scope).Segments()[0].Record
	}
	versions := map[uint64][]byte{}
	for i := range 30 {
		want = swapMemberCommand(i).On(want)
		versions[n.mustApply(swapMemberCommand(i)).Revision] = want.Canonical()
	}
	history := n.devEnv().History(model.ObjectSegment, "staff")
	require.Len(t, history, 20)
	for _, v := range history {
		then, _, _ := n.devEnv().At(model.ObjectSegment, "staff", v.Revision)
		require.Equal(t, versions[v.Revision], v.Record)
		require.Equal(t, versions[v.Revision], then.Record)
	}
	require.Empty(t, fsm.Diff(dev, n.devEnv(), fsm.Content{Segments: []*evaluator.Segment{want}}, true))
	require.False(t, n.mustApply(fsm.PutSegment{Scope: dev, Segment: want}).Changed)

	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	require.Equal(t, want.Canonical(), stored(staging))
	require.Equal(t, n.devEnv().DeclaredHash(), n.envAt(staging).DeclaredHash())
	require.Empty(t, fsm.Compare(n.devEnv(), n.envAt(staging)).Entries)

	tester := fsm.EditMembers{Scope: staging, Key: "staff", Add: []string{"tester"}}
	n.mustApply(tester)
	differs := fsm.Compare(n.devEnv(), n.envAt(staging)).Entries[0]
	require.Equal(t, [][]byte{want.Canonical(), tester.On(want).Canonical()}, [][]byte{differs.Source, differs.Target})
	n.mustApply(
		changeTransition(staging, n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull)),
			fsm.ChangeActionRollback),
	)
	require.Equal(t, tester.On(want).Canonical(), stored(staging))

	n.mustApply(fsm.DeleteSegment{Scope: dev, Key: "staff"})
	require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "staff", Revision: history[9].Revision})
	require.Equal(t, history[9].Record, stored(dev))
}

func TestEditMembers_LimitsReportedProblems(t *testing.T) {
	edit := fsm.EditMembers{
		Scope: dev, Key: "staff", Add: []string{"ann"}, Remove: slices.Repeat([]string{"ann"}, 10*evaluator.MaxProblems),
	}
	var refused *model.Error
	require.ErrorAs(t, fsm.Check(edit), &refused)
	require.Equal(t, evaluator.MaxProblems, len(refused.Problems))
}

func TestWholeRecord_NeedsAnIntactBase(t *testing.T) {
	rebuild := func(base string, older []model.Written, failure error) ([]byte, error) {
		delta := fmt.Appendf(nil, `{"edit":1,"of":%q,"append":["bob"]}`, model.RecordHash([]byte(base)))
		return fsm.WholeRecord(model.Written{Record: delta}, func(int) ([]model.Written, error) { return older, failure })
	}
	const intact = `{"key":"s","include":["ann"]}`
	for base, want := range map[string]string{
		intact:                           `{"key":"s","include":["ann","bob"]}`,
		`{"key":"s"}`:                    "",
		`{"key":"s", "include":["ann"]}`: "",
		`{"key":`:                        "",
	} {
		got, err := rebuild(base, []model.Written{{Record: []byte(base)}}, nil)
		require.NoError(t, err, base)
		require.Equal(t, want, string(got), base)
	}
	got, err := rebuild(intact, nil, nil)
	require.NoError(t, err)
	require.Nil(t, got, "the archive no longer has the base")
	unreadable := errors.New("the archive is unreadable")
	_, err = rebuild(intact, nil, unreadable)
	require.ErrorIs(t, err, unreadable)
}

func TestWholeRecord_ReturnsAFullRecordWithoutReadingOlderEvents(t *testing.T) {
	for _, record := range []string{`{"key":"s","include":["ann"]}`, `{}`} {
		got, err := fsm.WholeRecord(model.Written{Record: []byte(record)}, func(int) ([]model.Written, error) {
			return nil, errors.New("the archive is unreadable")
		})
		require.NoError(t, err)
		require.Equal(t, record, string(got))
	}
}

func TestEditMembers_StoresTheListInFullOnceTheDeltasAreLarger(t *testing.T) {
	n, segment := nodeWithStaffSegmentOfSize(t, 1100)
	require.False(t, n.mustApply(addAndRemoveStaffCommand(segment.Include[:1], []string{"absent"})).Changed)
	key, size := longKeysInRange(0, 1), len(segment.Canonical())
	edits := []fsm.EditMembers{addAndRemoveStaffCommand(key, nil), addAndRemoveStaffCommand(nil, key)}
	deltaBytes := 0
	for i := 0; ; i++ {
		n.mustApply(edits[i%2])
		record := n.store.State().NewEvents()[0].Record
		if _, isDelta := fsm.MembershipEdit(record); !isDelta {
			break
		}
		deltaBytes += len(record)
		require.LessOrEqual(t, deltaBytes, size)
	}
	require.Greater(t, deltaBytes, size-2*len(key[0]), "one more delta would have fitted")
}

func TestRecordOf_IsNilForSegmentWithoutHistory(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
	event := n.store.State().NewEvents()[0].Audit
	require.JSONEq(t, `{"key":"s"}`, string(n.store.State().RecordOf(&event)))
	require.Nil(t, newNode(t).store.State().RecordOf(&event))
}

// A server that is short of memory still writes and hashes its snapshots, without a reservation.
func TestSnapshot_MakesFewCopiesOfLongList_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector adds allocations")
	}
	n, segment := nodeWithStaffSegmentOfSize(t, 200_000)
	n.mustApply(swapMemberCommand(0))
	state, size := n.store.State(), float64(len(segment.Canonical()))
	copiesMadeBy := func(f func()) float64 { return float64(bytesAllocatedBy(f)) / size }

	require.Less(t, copiesMadeBy(func() { segment.Canonical() }), 1.1)
	require.Less(t, copiesMadeBy(func() { require.NoError(t, state.Save(io.Discard)) }), 1.5)
	saved := bytes.NewReader(n.saveSnapshot())
	require.Less(t, copiesMadeBy(func() { require.NoError(t, verifySnapshot(saved, state.Index(), unlimitedMemory)) }), 13.0)
}
