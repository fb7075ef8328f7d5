package outcomes_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// A search of all earlier events for each new one would take minutes.
func TestAccount_DeduplicatesManyEventsOfOneUser(t *testing.T) {
	const events, million = 50_000, 1_000_000
	a, random := twoArmAccountWithCapacity(0), rand.New(rand.NewPCG(1, 2))
	send := func(seconds float64, want outcomes.Effect) {
		for _, event := range random.Perm(events) {
			o := outcomes.Outcome{User: 1, Metric: 1, At: atSecond(seconds), Value: million, Event: uint32(event)}
			if effect := a.RecordOutcome(o); effect != want || !a.Holds(o) {
				t.Fatalf("event %d at %g s: effect %d, want %d; held: %t", event, seconds, effect, want, a.Holds(o))
			}
		}
	}
	send(100, outcomes.Kept)
	a.Expose(outcomes.Exposure{User: 1, Arm: 1, At: atSecond(50)})
	send(100, outcomes.Repeated)
	send(90, outcomes.Kept) // corrected times
	require.False(t, a.Holds(outcomes.Outcome{User: 1, Metric: 1, Event: events}))
	require.Equal(t, outcomes.Kept, a.RecordOutcome(outcomes.Outcome{User: 1, At: atSecond(70), Event: 1}))
	require.Equal(t, outcomes.Repeated, a.RecordOutcome(outcomes.Outcome{User: 1, At: atSecond(80), Event: 2}))
	require.Equal(t, outcomes.Kept, a.RecordOutcome(outcomes.Outcome{User: 1, At: atSecond(60), Event: 3}))
	require.False(t, a.Holds(outcomes.Outcome{User: 1, Event: 1}), "the earlier outcome has replaced it")
	require.Equal(t, outcomes.Count{Users: 1, Events: 1, Sum: events, Squares: events * events}, armTotalsOfMetricIndex(a, 1)[1])

	held := a.Bytes()
	a.Forget(atSecond(3600), startTime.Add(time.Hour))
	require.False(t, a.Holds(outcomes.Outcome{User: 1, Metric: 1, Event: 7}))
	require.Less(t, a.Bytes(), held)
}

func BenchmarkAccount_EventsOfOneUser(b *testing.B) {
	a, event := twoArmAccountWithCapacity(0), uint32(0)
	a.Expose(outcomes.Exposure{User: 1, At: startTime})
	for b.Loop() {
		event++
		a.RecordOutcome(outcomes.Outcome{User: 1, Metric: 1, At: atSecond(1), Value: 1, Event: event % 1_000_000})
	}
}
