package evaluator_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

const (
	hashSpace = uint64(1) << 32
	gridUnits = 100_000
)

// firstHashOfUnit is the first hash of unit k, written from the definition.
func firstHashOfUnit(k int) uint64 { return (uint64(k)*hashSpace + gridUnits - 1) / gridUnits }

func percentWeights(pairs ...any) []evaluator.Weight {
	var list []evaluator.Weight
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, evaluator.Weight{Variant: pairs[i].(string), Weight: 1000 * pairs[i+1].(int)})
	}
	return list
}

// formatRangesInThousands formats ranges in thousands of grid units.
func formatRangesInThousands(ranges []evaluator.Range) string {
	text := ""
	for _, r := range ranges {
		text += fmt.Sprintf("%s [%d,%d)", r.Variant, evaluator.Unit(uint32(r.From))/1000, int(r.To*gridUnits>>32)/1000)
		if r.Down {
			text += " down"
		}
		text += "; "
	}
	return text
}

func TestReallocate_MovesFewestUnits(t *testing.T) {
	abc := evaluator.Reallocate(nil, percentWeights("a", 20, "b", 30, "c", 50))
	require.Equal(t, "a [0,20); b [20,50); c [50,100) down; ", formatRangesInThousands(abc))
	require.Equal(t, "off [0,100) down; ", formatRangesInThousands(evaluator.Reallocate(nil, percentWeights("on", 0, "off", 100))))

	onOff := evaluator.Reallocate(nil, percentWeights("on", 10, "off", 90))
	require.Equal(t, "on [0,10); off [10,100) down; ", formatRangesInThousands(onOff))
	require.EqualValues(t, 429496730, onOff[0].To, "10 percent ends where the design says")
	at50 := evaluator.Reallocate(onOff, percentWeights("on", 50, "off", 50))
	require.Equal(t, "on [0,50); off [50,100) down; ", formatRangesInThousands(at50))
	require.Equal(t, "on [0,30); off [30,100) down; ",
		formatRangesInThousands(evaluator.Reallocate(at50, percentWeights("on", 30, "off", 70))))

	a40 := evaluator.Reallocate(abc, percentWeights("a", 40, "b", 30, "c", 30))
	require.Equal(t, "a [0,20); b [20,50); c [70,100) down; a [50,70); ", formatRangesInThousands(a40))
	require.Equal(t, "a [0,20); b [20,30); c [70,100) down; a [50,70); c [30,50) down; ",
		formatRangesInThousands(evaluator.Reallocate(a40, percentWeights("a", 40, "b", 10, "c", 50))))
	require.Equal(t, "a [0,20); b [20,40); c [60,100) down; d [40,60); ",
		formatRangesInThousands(evaluator.Reallocate(abc, percentWeights("a", 20, "b", 20, "d", 20, "c", 40))))
	require.Equal(t, "a [0,10); b [20,40); c [40,100) down; c [10,20) down; ",
		formatRangesInThousands(evaluator.Reallocate(abc, percentWeights("a", 10, "b", 20, "c", 70))),
		"the last-listed takes the highest units first")
	require.Equal(t, abc, evaluator.Reallocate(abc, percentWeights("c", 50, "a", 20, "b", 30)), "another order moves nothing")
}

func generateWeights(t *rapid.T, label string, variants []string) []evaluator.Weight {
	cuts := []int{0, gridUnits}
	for range len(variants) - 1 {
		cuts = append(cuts, rapid.OneOf(rapid.IntRange(0, gridUnits), rapid.SampledFrom([]int{0, gridUnits, gridUnits / 2})).Draw(t, label))
	}
	slices.Sort(cuts)
	list := make([]evaluator.Weight, len(variants))
	for i, v := range variants {
		list[i] = evaluator.Weight{Variant: v, Weight: cuts[i+1] - cuts[i]}
	}
	return list
}

// variantInitialPerGridUnit returns the first letter of each grid unit's variant. It first checks that the ranges cover the space exactly
// and are aligned to the grid.
func variantInitialPerGridUnit(t require.TestingT, ranges []evaluator.Range) string {
	sorted := slices.SortedFunc(slices.Values(ranges), func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) })
	owner := make([]byte, 0, gridUnits)
	end := uint64(0)
	for _, r := range sorted {
		require.Equal(t, end, r.From, "no gap, no overlap")
		require.Less(t, r.From, r.To)
		end = r.To
		from, to := int(r.From*gridUnits>>32), int(r.To*gridUnits>>32)
		require.Equal(t, firstHashOfUnit(from), r.From, "on the grid")
		require.Equal(t, firstHashOfUnit(to), r.To, "on the grid")
		owner = append(owner, bytes.Repeat([]byte(r.Variant[:1]), to-from)...)
	}
	require.Equal(t, hashSpace, end)
	return string(owner)
}

func weightOf(list []evaluator.Weight, variant string) int {
	for _, w := range list {
		if w.Variant == variant {
			return w.Weight
		}
	}
	return 0
}

// The properties of Reallocate hold over sequences of changes that add, remove and reorder variants.
func TestReallocate_KeepsInvariantsOverAnyHistory(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		var ranges []evaluator.Range
		var before string
		var old []evaluator.Weight
		for step := range rapid.IntRange(1, 6).Draw(t, "steps") {
			variants := rapid.Permutation([]string{"a", "b", "c", "d", "e"}).Draw(t, "order")[:rapid.IntRange(1, 5).Draw(t, "variants")]
			next := generateWeights(t, "cut", variants)
			given := slices.Clone(ranges)
			got := evaluator.Reallocate(ranges, next)
			require.Equal(t, given, ranges, "the old ranges are not changed")
			after := variantInitialPerGridUnit(t, got)
			for _, w := range next {
				require.Equal(t, w.Weight, strings.Count(after, w.Variant), "sizes are the weights")
			}
			if step > 0 {
				moves := make(map[[2]byte]int)
				for k := range after {
					if before[k] != after[k] {
						moves[[2]byte{before[k], after[k]}]++
					}
				}
				moved, falls := 0, 0
				for m, n := range moves {
					moved += n
					loser, gainer := string(m[:1]), string(m[1:])
					require.Less(t, weightOf(next, loser), weightOf(old, loser), "a variant whose weight does not fall loses no users")
					require.Greater(t, weightOf(next, gainer), weightOf(old, gainer), "a variant whose weight falls gains no users")
				}
				for _, w := range old {
					falls += max(0, w.Weight-weightOf(next, w.Variant))
				}
				require.Equal(t, falls, moved, "the arithmetic minimum")
			}
			shuffled := rapid.Permutation(next).Draw(t, "shuffled")
			require.True(t, after == variantInitialPerGridUnit(t, evaluator.Reallocate(got, shuffled)),
				"reordering the list moves no users")
			ranges, before, old = got, after, next
		}
	})
}

func TestReallocate_TwoVariantsDependOnlyOnWeights(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		variants := []string{"new", "old"}
		var ranges []evaluator.Range
		for range rapid.IntRange(1, 5).Draw(t, "steps") {
			ranges = evaluator.Reallocate(ranges, generateWeights(t, "cut", variants))
		}
		last := generateWeights(t, "last", variants)
		require.True(
			t,
			variantInitialPerGridUnit(t, evaluator.Reallocate(nil, last)) == variantInitialPerGridUnit(t,
				evaluator.Reallocate(ranges, last)),
		)
	})
}

// Units are released last in, first out.
func TestReallocate_RaisingAndLoweringRestoresAssignment(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		variants := []string{"a", "b", "c"}
		var ranges []evaluator.Range
		var list []evaluator.Weight
		for range rapid.IntRange(1, 3).Draw(t, "steps") {
			list = generateWeights(t, "cut", variants)
			ranges = evaluator.Reallocate(ranges, list)
		}
		riser := rapid.IntRange(0, 2).Draw(t, "riser")
		payer := (riser + rapid.IntRange(1, 2).Draw(t, "payer")) % 3
		n := rapid.IntRange(0, list[payer].Weight).Draw(t, "n")
		raised := slices.Clone(list)
		raised[riser].Weight += n
		raised[payer].Weight -= n
		before := variantInitialPerGridUnit(t, ranges)
		after := variantInitialPerGridUnit(t, evaluator.Reallocate(evaluator.Reallocate(ranges, raised), list))
		for k := range before {
			if (before[k] == variants[riser][0]) != (after[k] == variants[riser][0]) {
				t.Fatalf("unit %d changed hands", k)
			}
		}
	})
}

func TestSplit_RenamingReassignsNoUsers(t *testing.T) {
	ranges := evaluator.Reallocate(nil, percentWeights("a", 20, "b", 30, "c", 50))
	ranges = evaluator.Reallocate(ranges, percentWeights("a", 40, "b", 10, "c", 50))
	renamed := slices.Clone(ranges)
	for i := range renamed {
		renamed[i].Variant = "x" + renamed[i].Variant
	}
	require.Equal(t, renamed, evaluator.Reallocate(renamed, percentWeights("xa", 40, "xb", 10, "xc", 50)))
}

func TestReallocate_AcceptsUnalignedImportedRanges(t *testing.T) {
	imported := []evaluator.Range{{Variant: "a", From: 0, To: 1234567890}, {Variant: "b", From: 1234567890, To: hashSpace}}
	share := int(1234567890 * gridUnits >> 32)
	same := []evaluator.Weight{{Variant: "a", Weight: share}, {Variant: "b", Weight: gridUnits - share}}
	require.Equal(t, imported, evaluator.Reallocate(imported, same), "less than a unit off is not a change")
	more := evaluator.Reallocate(imported, []evaluator.Weight{
		{Variant: "a", Weight: share + 10},
		{Variant: "b", Weight: gridUnits - share - 10},
	})
	end := uint64(0)
	for _, r := range slices.SortedFunc(slices.Values(more), func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) }) {
		require.Equal(t, end, r.From)
		end = r.To
	}
	require.Equal(t, hashSpace, end)
	require.Equal(t, imported[0], more[0], "a keeps all it had")
	require.Equal(t, "a", more[len(more)-1].Variant, "b gives back from its upper end")
}

func TestReallocate_JoinsPiecesWithoutReassigningUsers(t *testing.T) {
	var pieces []evaluator.Range
	for k := range 2000 { // a and b in turn, two neighbouring pieces each
		from, to := firstHashOfUnit(k*50), firstHashOfUnit((k+1)*50)
		pieces = append(pieces, evaluator.Range{Variant: []string{"a", "a", "b", "b"}[k%4], From: from, To: to})
	}
	list := percentWeights("a", 50, "b", 50)
	joined := evaluator.Reallocate(pieces, list)
	require.Len(t, joined, 1000)
	require.True(t, variantInitialPerGridUnit(t, pieces) == variantInitialPerGridUnit(t, joined))
}

// The tolerance is five standard deviations of the binomial distribution.
func TestSplit_DistributionMatchesWeights(t *testing.T) {
	n := 1_000_000
	if testing.Short() {
		n = 100_000
	}
	hashes := make([]uint64, n)
	for i := range hashes {
		hashes[i] = uint64(evaluator.Bucket("checkout/default", fmt.Sprintf("user-%d", i)))
	}
	for _, on := range []int{0, 1, 500, 10_000, 33_333, 50_000, 99_999, 100_000} {
		list := []evaluator.Weight{{Variant: "on", Weight: on}, {Variant: "off", Weight: gridUnits - on}}
		ranges := evaluator.Reallocate(nil, list)
		hit := 0
		for _, hash := range hashes {
			for _, r := range ranges {
				if r.Variant == "on" && r.From <= hash && hash < r.To {
					hit++
				}
			}
		}
		p := float64(on) / gridUnits
		require.InDelta(t, p*float64(n), float64(hit), 5*math.Sqrt(float64(n)*p*(1-p)), "%d of %d", on, gridUnits)
		if on == 0 || on == gridUnits {
			require.Equal(t, on/gridUnits*n, hit)
		}
	}
}

// The distribution for a fixed salt never changes, and two salts are independent.
func TestSplit_KnownDistribution(t *testing.T) {
	bucketOf := func(salt string, i int) int { return evaluator.Unit(evaluator.Bucket(salt, fmt.Sprintf("user-%d", i))) }
	tenth, both := 0, 0
	for i := range 100_000 {
		if bucketOf("checkout/default", i) < 10_000 {
			tenth++
		}
		if bucketOf("checkout/default", i) < 50_000 && bucketOf("checkout/beta", i) < 50_000 {
			both++
		}
	}
	require.Equal(t, 9_962, tenth)
	require.Equal(t, 25_034, both)
}
