package requesthealth

import (
	"cmp"
	"flag"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

var runs = flag.Int("runs", 0, "rollouts for each cell of the simulation; 0 runs a few, in the columns that have most goals")

type scenario struct {
	name   string
	isBad  bool
	change func(*simulatedRequest)
}

func onlyIf(applies func(*simulatedRequest) bool, change func(*simulatedRequest)) func(*simulatedRequest) {
	return func(r *simulatedRequest) {
		if applies(r) {
			change(r)
		}
	}
}

func failing(probability float64) func(*simulatedRequest) {
	return func(r *simulatedRequest) { r.failures = max(r.failures, probability) }
}

func isCandidate(r *simulatedRequest) bool { return r.isCandidate }
func isBroken(r *simulatedRequest) bool    { return r.luck < 0.01 }

var (
	healthy      = scenario{"healthy", false, failing(0)}
	manyErrors   = scenario{"20 % errors", true, onlyIf(isCandidate, failing(0.2))}
	manyRefusals = scenario{"20 % get 4xx", true, onlyIf(isCandidate, func(r *simulatedRequest) { r.refusals = 0.2 })}
	slower       = scenario{"3 times as slow", true, onlyIf(isCandidate, func(r *simulatedRequest) { r.ms *= 3 })}
	moreErrors   = scenario{"3 % more errors", true, onlyIf(isCandidate, func(r *simulatedRequest) { r.failures += 0.03 })}
	failingUsers = scenario{"a tenth of users fail", true, onlyIf(func(r *simulatedRequest) bool {
		return r.isCandidate && r.luck < 0.1
	}, failing(1))}

	// alwaysFailing shows a limit of the rule. A very active user who always fails gives the same counts as a candidate that breaks that
	// user, and such a candidate must not pass.
	alwaysFailing = scenario{"healthy, 1 % of users always fail", false, onlyIf(isBroken, failing(1))}
)

// simulateRollout runs the built-in plan, and returns its last verdict and the time at its last weight.
func simulateRollout(random *rand.Rand, s scenario, load traffic) (model.Verdict, time.Duration) {
	var r Rollout
	var counts Counts
	var request simulatedRequest
	serve := func(next simulatedRequest) {
		request = next
		request.weight, request.atWeight = float64(r.Weight)/float64(model.All), r.TimeAtWeight
		request.isCandidate = request.position < request.weight
		s.change(&request)
		t := &counts.StableGroups[request.group]
		if request.isCandidate {
			t = &counts.Candidate[request.group]
		}
		t.Classified++
		t.Durations[min(bits.Len(uint(max(request.ms-1e-6, 0)/25)), Buckets-1)]++
		if luck := random.Float64(); luck < request.failures {
			t.Failed++
		} else if luck < request.failures+request.refusals {
			t.ClientErrors++
		}
	}
	serveSlot := load(random)
	for _, r.Weight = range []model.Percent{model.All / 10, model.All / 4, model.All / 2, model.All} {
		recorder, result := NewRecorder(0), Result{}
		for r.TimeAtWeight = 0; r.TimeAtWeight < 5*time.Minute || result.Verdict != model.VerdictSuccessful; {
			r.TimeAtWeight, counts = r.TimeAtWeight+slotLength, Counts{}
			r.IsStepDue = r.TimeAtWeight >= 5*time.Minute
			serveSlot(serve)
			counts.Stable = *counts.StableGroups.sum()
			recorder.Add(r.TimeAtWeight, &counts, Others{})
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

// outcome has the percentages of rollouts by their end, and the median time at the last weight until a rollback.
type outcome struct {
	completed, undecided, rolledBack float64
	median                           time.Duration
}

func simulateRollouts(s scenario, load traffic, count int) outcome {
	ended := map[model.Verdict][]time.Duration{}
	for run := range count {
		verdict, after := simulateRollout(rand.New(rand.NewPCG(1, uint64(run))), s, load)
		ended[verdict] = append(ended[verdict], after)
	}
	percent := func(v model.Verdict) float64 { return 100 * float64(len(ended[v])) / float64(count) }
	o := outcome{percent(model.VerdictSuccessful), percent(model.VerdictUndecided), percent(model.VerdictFailed), time.Hour}
	if times := slices.Sorted(slices.Values(ended[model.VerdictFailed])); len(times) > 0 {
		o.median = times[len(times)/2]
	}
	return o
}

// column is a kind of traffic. assertGoals is nil if it has no goals, and it then runs only with -runs.
type column struct {
	name        string
	load        traffic
	assertGoals func(scenario, outcome)
}

// simulateTable logs a table in Markdown, and asserts the goals of its cells.
func simulateTable(t *testing.T, defaultRuns int, scenarios []scenario, columns ...column) {
	columns = slices.DeleteFunc(columns, func(c column) bool { return *runs == 0 && c.assertGoals == nil })
	header := "| candidate |"
	for _, c := range columns {
		header += " " + c.name + " |"
	}
	t.Log(header)
	for _, s := range scenarios {
		row := "| " + s.name + " |"
		for _, c := range columns {
			o := simulateRollouts(s, c.load, cmp.Or(*runs, defaultRuns))
			row += fmt.Sprintf(" %.4g/%.4g/%.4g", o.completed, o.undecided, o.rolledBack)
			if s.isBad && o.rolledBack > 0 {
				row += fmt.Sprintf(", %.0f s", o.median.Seconds())
			}
			row += " |"
			if c.assertGoals != nil {
				c.assertGoals(s, o)
			}
		}
		t.Log(row)
	}
}

func TestSimulation_MeetsGoalsOnARealLog_Long(t *testing.T) {
	scenarios := []scenario{healthy, manyErrors, manyRefusals, slower}
	if *runs > 0 {
		scenarios = append(scenarios, moreErrors, failingUsers)
	}
	simulateTable(t, 100, scenarios,
		column{"the real log, 100 times as fast", loggedTraffic(t, 100), func(s scenario, o outcome) {
			if !s.isBad {
				assert.LessOrEqual(t, o.rolledBack, 5.0)
			}
		}},
		column{"the real log, 1,000 times as fast", loggedTraffic(t, 1000), func(s scenario, o outcome) {
			switch s.name {
			case healthy.name:
				assert.LessOrEqual(t, o.rolledBack, 5.0)
				assert.GreaterOrEqual(t, o.completed, 93.0)
			case manyErrors.name:
				assert.LessOrEqual(t, o.median, time.Minute)
				fallthrough
			case manyRefusals.name, slower.name:
				assert.Zero(t, o.completed, s.name)
			}
		}})
}

func TestSimulation_MeetsGoalsWithSimulatedUsers(t *testing.T) {
	brokenUsers := scenario{"healthy, 1 % of users broken", false, onlyIf(isBroken, failing(0.5))}
	assertGoals := func(s scenario, o outcome) {
		switch {
		case s.name == alwaysFailing.name:
		case s.name == brokenUsers.name:
			assert.GreaterOrEqual(t, o.completed, 96.0)
			assert.LessOrEqual(t, o.rolledBack, 1.0)
		case s.isBad:
			assert.Zero(t, o.completed, s.name)
			assert.GreaterOrEqual(t, o.rolledBack, 99.0, s.name)
		default:
			assert.GreaterOrEqual(t, o.completed, 99.0, s.name)
		}
		if s.name == manyErrors.name {
			assert.LessOrEqual(t, o.median, 40*time.Second)
		}
	}
	columns := []column{
		{"1 a second, 300 users", simulatedTraffic(1, 300), nil},
		{"25 a second, 30 users", simulatedTraffic(25, 30), nil},
		{"25 a second, 300 users", simulatedTraffic(25, 300), nil},
		{"25 a second, 5000 users", simulatedTraffic(25, 5000), assertGoals},
	}
	if *runs > 0 {
		columns = append(columns, column{"500 a second, 5000 users", simulatedTraffic(500, 5000), assertGoals})
	}
	simulateTable(t, 25, []scenario{
		healthy,
		{"healthy, no errors", false, func(r *simulatedRequest) { r.failures = 0 }},
		{"healthy, 3 % errors", false, failing(0.03)},
		brokenUsers,
		{"healthy, shared outage at 25 %", false, onlyIf(func(r *simulatedRequest) bool {
			return r.weight == 0.25 && r.atWeight > time.Minute && r.atWeight <= 3*time.Minute
		}, failing(0.3))},
		manyErrors, manyRefusals, moreErrors, failingUsers, slower,
		{"20 % errors at 100 % only", true, onlyIf(func(r *simulatedRequest) bool { return r.weight == 1 }, failing(0.2))},
		alwaysFailing,
	}, columns...)
}
