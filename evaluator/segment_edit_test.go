package evaluator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// randomKeys returns keys with repeats and escapes, on both sides of the length at which a stringSet starts hashing.
func randomKeys(random *rand.Rand) (keys []string) {
	for range random.IntN(3 * smallSet) {
		keys = append(keys, fmt.Sprint([]string{"k", `"`, `\`, ",", "ö\n"}[random.IntN(5)], random.IntN(4)))
	}
	return keys
}

func TestEditRecord_MatchesEditingTheList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		segment := &Segment{Key: "s", Include: append(randomKeys(random), "stays"), Exclude: []string{"out"}}
		random.Shuffle(len(segment.Include), func(i, j int) {
			segment.Include[i], segment.Include[j] = segment.Include[j], segment.Include[i]
		})
		record := segment.Canonical()
		edits := make([]MemberEdit, random.IntN(4))
		for i := range edits {
			edits[i] = MemberEdit{Remove: randomKeys(random), Append: randomKeys(random)}
			for n, key := range slices.Concat(edits[i].Remove, edits[i].Append) {
				segment.Include = slices.DeleteFunc(segment.Include, func(listed string) bool { return listed == key })
				if n >= len(edits[i].Remove) {
					segment.Include = append(segment.Include, key)
				}
			}
		}
		require.Equal(t, string(segment.Canonical()), string(EditRecord(record, edits...)))
	}
}

func TestSegmentPlan_ListsEachKeyOnceInRequestOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 0))
	for range 500 {
		listed, keys := append(randomKeys(random), "stays"), randomKeys(random)
		segment, err := CompileSegment(&Segment{Key: "s", Include: listed})
		require.NoError(t, err)
		var present, missing []string
		for i, key := range keys {
			switch {
			case slices.Index(keys, key) < i:
			case slices.Contains(listed, key):
				present = append(present, key)
			default:
				missing = append(missing, key)
			}
		}
		require.Equal(t, MemberEdit{Segment: "s", Append: missing}, segment.Plan(keys, nil))
		require.Equal(t, MemberEdit{Segment: "s", Remove: present}, segment.Plan(nil, keys))
	}
}

func TestEditSinceWithin_CountsOnlyKeysAfterTheRevision(t *testing.T) {
	definition := &Segment{Key: "s"}
	for i := range minEditableList {
		definition.Include = append(definition.Include, fmt.Sprint("user-", i))
	}
	segment, err := CompileSegment(definition)
	require.NoError(t, err)
	last := MemberEdit{Segment: "s", Remove: []string{"user-7"}, Append: []string{"z", "a"}}
	segment = segment.withEdit(MemberEdit{Append: []string{"earlier"}}, 1, 2).withEdit(last, 2, 3)
	const lastBytes = len("user-7" + "z" + "a")

	got, ok := segment.EditSinceWithin(2, lastBytes)
	require.True(t, ok)
	require.Equal(t, last, got)
	_, ok = segment.EditSinceWithin(2, lastBytes-1)
	require.False(t, ok)
	_, ok = segment.EditSinceWithin(1, lastBytes)
	require.False(t, ok)
	got, ok = segment.EditSince(1)
	require.True(t, ok)
	require.Equal(t, []string{"earlier", "z", "a"}, got.Append)
}
