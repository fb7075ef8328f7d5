package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFreshness_AgeCountsFromLastProof(t *testing.T) {
	const silence = 300 * time.Millisecond
	type step struct {
		after   time.Duration
		do      func(f *freshness)
		age     time.Duration // expected age after the step
		doubted bool
	}
	message := func(term, commit, applied uint64) func(*freshness) {
		return func(f *freshness) { f.observeCommit(term, commit, applied, time.Now()) }
	}
	response := func(term, commit, applied uint64) func(*freshness) {
		return func(f *freshness) { f.confirm(term, commit, applied, time.Now()) }
	}
	reach := func(applied uint64) func(*freshness) { return func(f *freshness) { f.observeApplied(applied) } }
	contacted := []step{{0, message(1, 10, 10), time.Hour, true}, {0, response(1, 10, 10), 0, false}}
	for name, steps := range map[string][]step{
		"a message counts when its commit index is applied": {
			{100 * time.Millisecond, message(1, 20, 15), 100 * time.Millisecond, false},
			{100 * time.Millisecond, message(1, 30, 16), 200 * time.Millisecond, false},
			{100 * time.Millisecond, reach(20), 200 * time.Millisecond, false},
		},
		"the first message after a silence may be as old as the silence": {
			{time.Minute, message(1, 10, 10), time.Minute, true},
			{time.Second, response(1, 50, 10), time.Minute + time.Second, false},
			{time.Second, reach(50), time.Second, false},
		},
		"a new leader does not know yet what the last one committed": {
			{100 * time.Millisecond, message(2, 10, 10), 100 * time.Millisecond, true},
			{100 * time.Millisecond, message(2, 10, 10), 200 * time.Millisecond, true},
			{0, response(2, 11, 11), 0, false},
		},
		"the answer of a leader that was replaced meanwhile proves its own time only": {
			{100 * time.Millisecond, message(2, 10, 10), 100 * time.Millisecond, true},
			{0, response(1, 10, 10), 0, true},
		},
		"a message that was overtaken": {
			{100 * time.Millisecond, message(1, 20, 20), 0, false},
			{100 * time.Millisecond, message(1, 15, 20), 100 * time.Millisecond, false},
		},
		"the machine was suspended, and a message had waited": {
			{100 * time.Millisecond, func(f *freshness) { f.suspendedTime -= time.Minute; f.observeCommit(1, 10, 10, time.Now()) },
				time.Minute + 100*time.Millisecond, true},
			{0, response(1, 10, 10), 0, false},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var f freshness
				f.start(time.Now(), silence)
				_, known := f.age()
				require.False(t, known)
				f.prove(time.Now().Add(-time.Hour))
				for _, s := range append(contacted, steps...) {
					time.Sleep(s.after)
					s.do(&f)
					age, known := f.age()
					require.True(t, known)
					require.InDelta(t, s.age, age, float64(time.Millisecond)) // suspend detection reads the real system clocks
					require.Equal(t, s.doubted, f.needsConfirmation())
				}
			})
		})
	}
}
