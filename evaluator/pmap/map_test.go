package pmap_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func TestMap_BehavesLikeBuiltInMap(t *testing.T) {
	type cell struct {
		value    int
		revision uint64
	}
	proptest.Check(t, func(t *rapid.T) {
		model := map[string]cell{}
		x := &pmap.Map[int]{}
		edit := pmap.Begin(x)
		filled := rapid.SampledFrom([]int{0, 10, 300, 3000, 12_000}).Draw(t, "filled")
		reserveAt, reserved := rapid.IntRange(0, 400).Draw(t, "reserveAt"), rapid.SampledFrom([]int{0, 1100, 20_000}).Draw(t, "reserved")
		for i := range filled { // the newest first, so that pages split after they got their highest revision
			if i == reserveAt {
				pmap.Reserve(edit, reserved)
			}
			key := fmt.Sprintf("key-%d", i)
			model[key] = cell{i, uint64(filled - i)}
			pmap.Put(edit, key, i, uint64(filled-i))
		}
		x = pmap.Done(edit)
		frozen, frozenModel := x, maps.Clone(model)
		revision := uint64(len(model) + 1)
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			key := fmt.Sprintf("key-%d", rapid.IntRange(0, filled+400).Draw(t, "key"))
			revision++
			if rapid.Bool().Draw(t, "put") {
				x = pmap.With(x, key, int(revision), revision)
				model[key] = cell{int(revision), revision}
			} else {
				x = pmap.Without(x, key)
				delete(model, key)
			}
		}
		same := func(x *pmap.Map[int], model map[string]cell, since uint64) {
			seen := map[string]cell{}
			walk := func(key string, value int, revision uint64) bool {
				if _, twice := seen[key]; twice {
					t.Fatalf("%q came twice", key)
				}
				seen[key] = cell{value, revision}
				return true
			}
			want := maps.Clone(model)
			if since == 0 {
				pmap.All(x, walk)
				require.Equal(t, len(model), pmap.Len(x))
			} else {
				pmap.Since(x, since, walk)
				maps.DeleteFunc(want, func(_ string, c cell) bool { return c.revision <= since })
			}
			if !maps.Equal(want, seen) { // much faster than require.Equal, which prints the difference
				require.Equal(t, want, seen)
			}
		}
		same(x, model, 0)
		same(x, model, rapid.Uint64Range(1, revision).Draw(t, "since"))
		same(frozen, frozenModel, 0)
		same(frozen, frozenModel, uint64(filled/2))
		for key, c := range model {
			v, ok := pmap.Get(x, key)
			if !ok || v != c.value {
				t.Fatalf("%q: %d instead of %d", key, v, c.value)
			}
		}
		_, ok := pmap.Get(x, "absent")
		require.False(t, ok)
	})
}

func TestAll_StopsEarly(t *testing.T) {
	x := pmap.With(pmap.With(&pmap.Map[int]{}, "a", 1, 1), "b", 2, 2)
	n := 0
	pmap.All(x, func(string, int, uint64) bool { n++; return false })
	require.Equal(t, 1, n)
}

func BenchmarkMap(b *testing.B) {
	for _, n := range []int{10, 1_000, 10_000, 100_000} {
		keys := make([]string, n)
		edit := pmap.Begin(new(pmap.Map[*int]))
		for i := range keys {
			keys[i] = fmt.Sprintf("service.feature-%d", i)
			pmap.Put(edit, keys[i], new(int), uint64(i))
		}
		x := pmap.Done(edit)
		b.Run(fmt.Sprintf("get-%d", n), func(b *testing.B) {
			i := 0
			require.Zero(b, testing.AllocsPerRun(10, func() { pmap.Get(x, keys[0]) }))
			for b.Loop() {
				if _, ok := pmap.Get(x, keys[i]); !ok {
					b.Fatal("lost")
				}
				if i += 7919; i >= n {
					i %= n
				}
			}
		})
		b.Run(fmt.Sprintf("with-%d", n), func(b *testing.B) {
			i := 0
			v := new(int)
			for b.Loop() {
				pmap.With(x, keys[i], v, 1)
				if i += 7919; i >= n {
					i %= n
				}
			}
		})
	}
}
