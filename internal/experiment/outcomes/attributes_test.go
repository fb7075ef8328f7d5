package outcomes

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var attributeStart = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)

func TestSetAttributes_MemoryIsBoundedAndReleased(t *testing.T) {
	a := New(Config{Start: attributeStart, Arms: 2, Metrics: []Metric{{Window: time.Minute}}, Capacity: 1000})
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 900 {
		e := Exposure{User: random.Uint64(), Arm: i % 2, At: attributeStart}
		a.Expose(e)
		a.SetAttributes(e, Attributes{HasCovariate: true, Covariate: fixedPointScale})
	}
	require.Less(t, a.SampleRate(), 1.0, "attributes count towards the limit")
	require.Equal(t, a.Users(), a.attributes.users)
	a.Forget(attributeStart.Add(time.Hour), attributeStart.Add(time.Hour))
	require.Zero(t, a.attributes.users)
	require.Empty(t, a.attributes.bySlot)
}

func TestSetAttributes_SimultaneousExposuresInAnyOrder(t *testing.T) {
	sent := []Attributes{
		{HasCovariate: true, Covariate: 5, Breakdown: [3]string{"b"}},
		{HasCovariate: true, Covariate: 3},
		{Breakdown: [3]string{"a", "c"}},
	}
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 2, 0}} {
		a, e := New(Config{Start: attributeStart, Arms: 2}), Exposure{User: 1, At: attributeStart}
		a.Expose(e)
		for _, i := range order {
			a.SetAttributes(e, sent[i])
		}
		require.False(t, a.SetAttributes(e, sent[0]), "a repetition is not stored again")
		require.Equal(t, Attributes{HasCovariate: true, Covariate: 3, Breakdown: [3]string{"a", "c"}}, a.attributes.of(1, 0))
	}
}

// The experiment starts in the middle of a slot, and the treatment has no users for more than ten minutes.
func TestBlocks_WaitingBlockEndsWithASlot(t *testing.T) {
	from := attributeStart.Add(3 * time.Second)
	a := New(Config{Start: from, Arms: 2, Metrics: []Metric{{Window: time.Minute}}})
	a.Expose(Exposure{User: 1, At: from})
	a.Expose(Exposure{User: 2, At: from.Add(MaxBlockDuration + 2*time.Second)})
	var users int64
	for _, until := range []time.Time{attributeStart.Add(MaxBlockDuration + slot), attributeStart.Add(time.Hour)} {
		for _, b := range a.Blocks(0, TimeRange{From: from, Until: until}) {
			users, from = users+b.Arms[0].Users, b.Until
		}
	}
	require.EqualValues(t, 2, users)
}
