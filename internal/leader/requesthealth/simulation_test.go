package requesthealth

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

var runs = flag.Int("runs", 0, "rollouts for each cell of the simulation; 0 runs a few, in the column that has goals")

type simulatedUser struct {
	position, luck float64 // uniform; position decides the variant
	latency        float64 // logarithm of the median, in ms
	group          int
}

// simulatedRequest is what the health of a request can depend on.
type simulatedRequest struct {
	simulatedUser
	isCandidate bool
	weight      float64
	atWeight    time.Duration
}

type scenario struct {
	name     string
	isBad    bool
	slowdown float64
	failures func(simulatedRequest) float64 // the probability
}

const backgroundFailures = 0.005

func failingIf(probability float64, applies func(simulatedRequest) bool) func(simulatedRequest) float64 {
	return func(r simulatedRequest) float64 {
		if applies(r) {
			return probability
		}
		return backgroundFailures
	}
}

func always(simulatedRequest) bool        { return true }
func isCandidate(r simulatedRequest) bool { return r.isCandidate }
func isBroken(r simulatedRequest) bool    { return r.luck < 0.01 }

// withoutGoal is a scenario that shows a limit of the rule. A very active user who always fails gives the same counts as a candidate that
// breaks that user, and such a candidate must not pass.
const withoutGoal = "healthy, 1 % of users always fail"

var scenarios = []scenario{
	{"healthy", false, 1, failingIf(backgroundFailures, always)},
	{"healthy, no errors", false, 1, failingIf(0, always)},
	{"healthy, 3 % errors", false, 1, failingIf(0.03, always)},
	{"healthy, 1 % of users broken", false, 1, failingIf(0.5, isBroken)},
	{"healthy, shared outage at 25 %", false, 1, failingIf(0.3, func(r simulatedRequest) bool {
		return r.weight == 0.25 && r.atWeight > time.Minute && r.atWeight <= 3*time.Minute
	})},
	{"20 % errors", true, 1, failingIf(0.2, isCandidate)},
	{"3 % more errors", true, 1, failingIf(0.035, isCandidate)},
	{"a tenth of users fail", true, 1, failingIf(1, func(r simulatedRequest) bool { return r.isCandidate && r.luck < 0.1 })},
	{"3 times as slow", true, 3, failingIf(backgroundFailures, always)},
	{"20 % errors at 100 % only", true, 1, failingIf(0.2, func(r simulatedRequest) bool { return r.weight == 1 })},
	{withoutGoal, false, 1, failingIf(1, isBroken)},
}

type traffic struct{ perSecond, users int }

// simulateRollout runs the built-in plan, and returns its last verdict and the time at its last weight.
func simulateRollout(random *rand.Rand, s scenario, load traffic) (model.Verdict, time.Duration) {
	users := make([]simulatedUser, load.users)
	var tickets []uint16 // the index of each user, repeated in proportion to the user's activity
	for i := range users {
		users[i] = simulatedUser{random.Float64(), random.Float64(), math.Log(50) + 0.5*random.NormFloat64(), random.IntN(Groups)}
		for range int(10*math.Exp(1.5*random.NormFloat64()) + random.Float64()) {
			tickets = append(tickets, uint16(i))
		}
	}
	slowdown, firstBucket := math.Log(s.slowdown), math.Log(25)
	serve := func(weight float64, atWeight time.Duration) (c Counts) {
		for range 10 * load.perSecond {
			user := users[tickets[random.IntN(len(tickets))]]
			r := simulatedRequest{user, user.position < weight, weight, atWeight}
			tally, latency := &c.Stable, user.latency+0.6*random.NormFloat64()
			if r.isCandidate {
				tally, latency = &c.Candidate[user.group], latency+slowdown
			}
			tally.Durations[min(max(int(math.Ceil((latency-firstBucket)/math.Ln2)), 0), Buckets-1)]++
			if random.Float64() < s.failures(r) {
				tally.Failed++
			}
		}
		return c
	}
	var r Rollout
	for _, weight := range []float64{0.1, 0.25, 0.5, 1} {
		var recorder Recorder
		var result Result
		r.AtFullWeight, r.TimeAtWeight = weight == 1, 0
		for r.TimeAtWeight < 5*time.Minute || result.Verdict != model.VerdictSuccessful {
			r.TimeAtWeight += 10 * time.Second
			recorder.Add(r.TimeAtWeight, new(serve(weight, r.TimeAtWeight)))
			result = Judge(&model.Requests{}, r, Evidence{Applications: map[string]*Periods{"shop": recorder.Read(r.TimeAtWeight)}})
			if result.Reference != nil {
				r.Reference = result.Reference
			}
			if result.Verdict == model.VerdictFailed || result.Verdict == model.VerdictUndecided && r.TimeAtWeight >= time.Hour {
				return result.Verdict, r.TimeAtWeight
			}
		}
	}
	return model.VerdictSuccessful, r.TimeAtWeight
}

// Each cell has the percentages of rollouts that completed, had no verdict and rolled back.
func TestSimulation_RollsBackOnlyBadCandidates(t *testing.T) {
	loads, count := []traffic{{1, 300}, {25, 30}, {25, 300}, {25, 5000}, {500, 5000}}, *runs
	if count == 0 {
		loads, count = []traffic{{25, 5000}}, 25
	}
	header := "| candidate |"
	for _, load := range loads {
		header += fmt.Sprintf(" %d a second, %d users |", load.perSecond, load.users)
	}
	t.Log(header)
	for i, s := range scenarios {
		row := "| " + s.name + " |"
		for _, load := range loads {
			ended := map[model.Verdict][]time.Duration{}
			for run := range count {
				verdict, after := simulateRollout(rand.New(rand.NewPCG(uint64(i), uint64(run))), s, load)
				ended[verdict] = append(ended[verdict], after)
			}
			percent := func(v model.Verdict) float64 { return 100 * float64(len(ended[v])) / float64(count) }
			row += fmt.Sprintf(" %.0f/%.0f/%.0f", percent(model.VerdictSuccessful), percent(model.VerdictUndecided),
				percent(model.VerdictFailed))
			if times := slices.Sorted(slices.Values(ended[model.VerdictFailed])); s.isBad && len(times) > 0 {
				row += fmt.Sprintf(", %.0f s", times[len(times)/2].Seconds())
			}
			row += " |"
			switch {
			case load.users < 5000, s.name == withoutGoal:
			case s.isBad:
				assert.Zero(t, percent(model.VerdictSuccessful), "%s, %v", s.name, load)
			default: // rounded as in the table, because 500 runs have a standard error of almost one point
				assert.GreaterOrEqual(t, math.Round(percent(model.VerdictSuccessful)), 96.0, "%s, %v", s.name, load)
				assert.LessOrEqual(t, percent(model.VerdictFailed), 1.0, "%s, %v", s.name, load)
			}
		}
		t.Log(row)
	}
}
