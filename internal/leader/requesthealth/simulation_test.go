package requesthealth

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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
			o := simulation{scenario: s, load: c.load}.runRollouts(cmp.Or(*runs, defaultRuns))
			row += " " + o.String()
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
	images := readLog(t, "images", 10) // of the Alibaba Cluster Trace Program, with durations divided by 100
	simulateTable(t, 100, scenarios,
		column{"the real log, 100 times as fast", images.replay(100), func(s scenario, o outcome) {
			if !s.isBad {
				assert.LessOrEqual(t, o.rolledBack, 5.0)
			}
		}},
		column{"the real log, 1,000 times as fast", images.replay(1000), func(s scenario, o outcome) {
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
