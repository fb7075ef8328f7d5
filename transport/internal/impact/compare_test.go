package impact

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/source"
)

// slowContext makes each comparison take time, because Run checks its context once per user.
type slowContext struct{ context.Context }

func (slowContext) Err() error { time.Sleep(compareTime / 10); return nil }

func TestComparison_ReportsThatItRanOutOfTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sample Sample
		for i := range 100 {
			sample.Contexts = append(sample.Contexts, source.RecentContext{JSON: fmt.Appendf(nil, `{"targetingKey":"%d"}`, i)})
		}
		empty := evaluator.EmptySnapshot("e")
		got, err := Comparison{Before: empty, After: empty}.Run(slowContext{t.Context()}, sample)
		require.NoError(t, err)
		require.Equal(t, []string{"only 9 of 100 contexts were compared within the time limit"}, got.GetGaps())
	})
}

func TestComparison_UsesBrowserContextsOnlyForClientVisibleFlags(t *testing.T) {
	snapshotServing := func(variant string) *evaluator.Snapshot {
		changes := evaluator.Changes{Revision: 1}
		for key, isVisible := range map[string]bool{"banner": true, "billing": false} {
			f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":%q,"type":"boolean","enabled":true,"clientVisible":%t,
				"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":%q}}`, key, isVisible, variant))
			require.NoError(t, err)
			compiled, err := evaluator.Compile(f)
			require.NoError(t, err)
			changes.Flags = append(changes.Flags, compiled)
		}
		return evaluator.EmptySnapshot("e").With(changes)
	}
	sample := Sample{Contexts: []source.RecentContext{
		{JSON: []byte(`{"targetingKey":"ann"}`)}, {JSON: []byte(`{"targetingKey":"bob"}`), Origin: source.Origin{ClientToken: true}},
	}}
	compare := func(flags ...string) (counts []uint32) {
		got, err := Comparison{Before: snapshotServing("off"), After: snapshotServing("on"), Flags: flags}.Run(t.Context(), sample)
		require.NoError(t, err)
		for _, f := range got.GetFlags() {
			counts = append(counts, f.GetPeople())
		}
		return append(counts, got.GetPeople())
	}
	require.Equal(t, []uint32{1, 1}, compare("billing"))
	require.Equal(t, []uint32{2, 1, 2}, compare("banner", "billing"))
}

func TestLargest_OmitsNewFlagsFirst(t *testing.T) {
	counts := map[int]uint32{}
	for key := range maxListed + 5 {
		counts[key] = uint32(key)
	}
	keys := largest(counts, func(int) []string { return nil }, func(key int) bool { return key > 0 })
	require.Len(t, keys, maxListed)
	require.Equal(t, []int{6, 0}, keys[maxListed-2:])
}

func TestComparison_UsesFewerContextsForManyFlags(t *testing.T) {
	var sample Sample
	for i := range 100 {
		sample.Contexts = append(sample.Contexts, source.RecentContext{JSON: fmt.Appendf(nil, `{"targetingKey":"%d"}`, i)})
	}
	empty := evaluator.EmptySnapshot("e")
	for flags, gaps := range map[int][]string{
		10_000: nil,
		20_000: {"only 50 of 100 contexts were compared, because 20000 flags are affected"},
	} {
		synctest.Test(t, func(t *testing.T) { // its clock stands still, so the time limit does not apply
			got, err := Comparison{Before: empty, After: empty, Flags: make([]string, flags)}.Run(t.Context(), sample)
			require.NoError(t, err)
			require.Equal(t, gaps, got.GetGaps())
		})
	}
}
