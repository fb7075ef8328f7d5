package rollout_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The combination test runs random sequences of commands against the state machine and the controller, and checks what users are served.
// This file generates, runs and shrinks sequences. See "The combination test" in DESIGN.md.

// defaultSequences is the number of seeds of an ordinary test run.
const defaultSequences = 400

// TestCombinations_KeepInvariants_Long runs the seeds from HOIST_COMBINATIONS_SEED on: a fixed number, or for HOIST_COMBINATIONS_DURATION.
func TestCombinations_KeepInvariants_Long(t *testing.T) {
	first, count := uint64(1), uint64(defaultSequences)
	if testing.Short() {
		count /= 10
	}
	var duration time.Duration
	var err error
	if text := os.Getenv("HOIST_COMBINATIONS_SEED"); text != "" {
		first, err = strconv.ParseUint(text, 10, 64)
		require.NoError(t, err, "HOIST_COMBINATIONS_SEED")
		count = 1
	}
	if text := os.Getenv("HOIST_COMBINATIONS_DURATION"); text != "" {
		duration, err = time.ParseDuration(text)
		require.NoError(t, err, "HOIST_COMBINATIONS_DURATION")
	}
	violated := map[string][]uint64{}
	seed, began := first, time.Now()
	for ; seed-first < count || time.Since(began) < duration; seed++ {
		s := newSequence(seed, fsm.StateVersion)
		if seed%10 == 0 { // guards, requests and histories of the earlier rules meet the current ones
			s.version, s.steps = fsm.OldestLiveVersion, slices.Insert(s.steps, len(s.steps)/2, step{action: (*operator).upgrade})
		}
		out := s.run(t)
		for name := range out.violations {
			if violated[name] = append(violated[name], seed); len(violated[name]) == 1 {
				t.Errorf("seed %d %s", seed, s.describeViolation(t, name, out))
			}
		}
	}
	t.Logf("%d sequences in %s; seeds with violations: %v", seed-first, time.Since(began).Round(time.Millisecond), violated)
}

// The rules of state version 4 remain for replay, and have known defects. They are the planted defects of this test: if a change to the
// generator or to an invariant hides one of them, the test has become weaker.
func TestCombinations_DetectDefectsOfVersion4_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("runs hundreds of sequences; run it with: make test-long")
	}
	missing := map[string]bool{}
	for _, invariant := range invariants {
		if invariant.brokenInVersion4 {
			missing[invariant.name] = true
		}
	}
	for seed := uint64(1); seed <= 4*defaultSequences && len(missing) > 0; seed++ {
		s := newSequence(seed, 4)
		out := s.run(t)
		for name := range out.violations {
			if missing[name] {
				t.Logf("seed %d violates %q", seed, name)
			}
			delete(missing, name)
		}
	}
	require.Empty(t, slices.Sorted(maps.Keys(missing)), "no sequence violates these invariants")
}

// sequence is a list of steps with the preferences that they share.
type sequence struct {
	version int  // the state version at the start
	teams   bool // the policy requires team approval, and rollouts begin with a ring
	steps   []step
	flags   []string              // the flags that most steps choose from
	guards  []*model.GuardOptions // the guard options that writes choose from
}

// step is one action with its own random source, so that it makes the same choices after other steps are removed.
type step struct {
	action func(*operator)
	seed   uint64
}

// guardOptions lists what a write can request. With nil the policy decides, and the zero value is --guard off.
var guardOptions = []*model.GuardOptions{
	nil, nil, nil, {}, {For: 60_000}, {For: 180_000}, {For: 60_000, Template: "latency"}, {For: 180_000, Template: "latency"},
}

// newSequence generates the sequence of a seed. Each sequence omits a random part of the actions, flags and guard options, so that the
// others collide more often than they would in a uniform mix.
func newSequence(seed uint64, version int) sequence {
	r := rand.New(rand.NewPCG(seed, 0))
	s := sequence{version: version, teams: seed%4 == 3, flags: slices.Clone(flagKeys[:])}
	r.Shuffle(len(s.flags), func(i, j int) { s.flags[i], s.flags[j] = s.flags[j], s.flags[i] })
	s.flags = s.flags[:pick(r, 1, 1, 2, 3, 5)]
	for range pick(r, 1, 2, 3, 5) {
		s.guards = append(s.guards, pick(r, guardOptions...))
	}
	var enabled []func(*operator)
	keep := pick(r, 15, 35, 60, 100)
	for _, a := range actions {
		if a.always || r.IntN(100) < keep {
			enabled = append(enabled, slices.Repeat([]func(*operator){a.run}, a.weight*pick(r, 1, 1, 4))...)
		}
	}
	if r.IntN(2) == 0 {
		s.steps = append(s.steps, step{(*operator).guardByDefault, r.Uint64()})
	}
	for length := 8 + r.IntN(25); len(s.steps) < length; {
		action, times := pick(r, enabled...), 1
		if r.IntN(20) == 0 { // a script repeats a command, which overflows the bounded histories
			action, times = pick(r, action, (*operator).editFlag), 5+r.IntN(20)
		}
		for range times {
			s.steps = append(s.steps, step{action, r.Uint64()})
		}
	}
	// Without a last incident, most guards would just pass.
	s.steps = append(s.steps, step{(*operator).changeMetric, r.Uint64()}, step{(*operator).changeMetric, r.Uint64()})
	return s
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// sequenceResult is the result of a sequence.
type sequenceResult struct {
	transcript []string          // the steps as commands, and what the controller did
	violations map[string]string // the first violation of each invariant, by its name
}

// run executes the sequence in a new world, lets all pending work finish, and checks the invariants.
func (s sequence) run(t *testing.T) (out sequenceResult) {
	synctest.Test(t, func(t *testing.T) {
		o := newOperator(t, s)
		defer o.close()
		for _, step := range s.steps {
			o.random = rand.New(rand.NewPCG(step.seed, 0))
			step.action(o)
		}
		o.finishPendingWork()
		out = sequenceResult{transcript: o.transcript(), violations: o.findViolations()}
	})
	return out
}

// shrink removes steps for as long as the sequence still violates the invariant, and returns the last outcome that did.
func (s sequence) shrink(t *testing.T, invariant string, out sequenceResult) sequenceResult {
	for before := 0; before != len(s.steps); {
		before = len(s.steps)
		for size := max(before/2, 1); size > 0; size /= 2 {
			for at := len(s.steps) - size; at >= 0; at -= size {
				shorter := s
				shorter.steps = slices.Delete(slices.Clone(s.steps), at, at+size)
				if next := shorter.run(t); next.violations[invariant] != "" {
					s, out = shorter, next
				}
			}
		}
	}
	return out
}

// describeViolation shrinks the sequence, and returns the violation of its outcome with the commands that lead to it.
func (s sequence) describeViolation(t *testing.T, invariant string, out sequenceResult) string {
	out = s.shrink(t, invariant, out)
	return fmt.Sprintf("violates %q from state version %d: %s\n%s", invariant, s.version,
		out.violations[invariant], strings.Join(out.transcript, "\n"))
}
