package statistics_test

import (
	"flag"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/statistics"
)

var simulationRuns = flag.Int("runs", 400, "runs of each simulated experiment; the table in the docs has 20000")

// The reference values come from an independent simulation with 20,000 runs of 100 looks each.
func TestSimulate_MatchesReferenceErrorRates(t *testing.T) {
	size := func(control, treatment int64) statistics.Block {
		return blockOfUsersAndEventsPerArm(control, 0, treatment, 0)
	}
	for _, c := range []struct {
		name               string
		claim              statistics.Claim
		control, treatment float64
		block              statistics.Block
		proven             float64
		looks              int
		z, interval        float64 // how often these rules report harm
	}{
		{"harm: equal at 1 %", statistics.Harm(0), .01, .01, size(200, 200), .017, 0, .316, .023},
		{"harm: equal at 0.1 %", statistics.Harm(0), .001, .001, size(200, 200), .019, 0, .247, .011},
		{"harm: equal at 0.1 %, 1 % of users", statistics.Harm(0), .001, .001, size(1980, 20), .010, 0, .023, 0},
		{"harm: 0.1 % and 1 %, 1 % of users", statistics.Harm(0), .001, .01, size(1980, 20), .998, 17, 1, .934},
		{"harm: 1 % and 1.5 %", statistics.Harm(0), .01, .015, size(200, 200), .900, 38, 1, .966},
		{"harm: 1 % and 2 %", statistics.Harm(0), .01, .02, size(200, 200), 1, 13, 1, 1},
		{"harm: 1 % and 2 %, 1 % of users", statistics.Harm(0), .01, .02, size(1980, 20), .808, 43, .98, .563},
		{"safe: 1 % worse, as much as the margin", statistics.Safe(.01), .01, .02, size(200, 200), .017, 0, 0, 0},
		{"safe: the same, 1 % of users", statistics.Safe(.01), .01, .02, size(1980, 20), .024, 0, 0, 0},
		{"safe: 0.5 % worse, as much as the margin", statistics.Safe(.005), .01, .015, size(1800, 200), .018, 0, 0, 0},
		{"safe: equal", statistics.Safe(.01), .01, .01, size(200, 200), 1, 10, 0, 0},
		{"safe: equal, 1 % of users", statistics.Safe(.01), .01, .01, size(1980, 20), .748, 47, 0, 0},
		{"safe: equal, 10 % of users", statistics.Safe(.005), .01, .01, size(1800, 200), .989, 24, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			near := func(want, got float64) string {
				chance := math.Max(math.Min(want, .999), .001)
				require.InDelta(t, want, got, 3*math.Sqrt(chance*(1-chance)*(1/float64(*simulationRuns)+1./20000))+.0005)
				return fmt.Sprintf("%.1f %%", 100*got)
			}
			design := statistics.Design{Claim: c.claim, Control: c.control, Treatment: c.treatment, Block: c.block, Looks: 100, Alpha: .05}
			got := design.Simulate(*simulationRuns, 1)
			var looks, z, interval string
			if c.looks > 0 {
				require.InDelta(t, c.looks, got.Looks, math.Max(1, 60/math.Sqrt(float64(*simulationRuns))))
				looks = fmt.Sprint(got.Looks)
			}
			if c.z > 0 {
				z = near(c.z, design.Peeking(*simulationRuns, func(e statistics.Effect) bool { return e.Estimate > 1.645*e.Error }))
				interval = near(c.interval, design.Peeking(*simulationRuns, func(e statistics.Effect) bool { return e.Low > 0 }))
			}
			t.Logf("| %s | %d:%d | %s | %s | %s | %s |", c.name, c.block.Control.People,
				c.block.Treatment.People, near(c.proven, got.Proven), looks, z, interval)
		})
	}
}

func TestDecide_GuardrailVerdicts(t *testing.T) {
	users := blockOfUsersAndEventsPerArm(1000, 10, 1000, 10)
	ln := func(e float64) float64 { return math.Log(e) }
	safe := func(harm, safe float64) statistics.Guardrail {
		return statistics.Guardrail{People: users, Harm: ln(harm), Safe: ln(safe)}
	}
	for name, c := range map[string]struct {
		guardrails []statistics.Guardrail
		want       statistics.Verdict
		worst      int
	}{
		"no guardrail":                   {nil, statistics.Undecided, -1},
		"proven harm":                    {[]statistics.Guardrail{safe(21, 0)}, statistics.Harmful, 0},
		"not yet":                        {[]statistics.Guardrail{safe(19, 19)}, statistics.Undecided, 0},
		"proven safe":                    {[]statistics.Guardrail{safe(1, 21)}, statistics.Harmless, 0},
		"harm wins over safe":            {[]statistics.Guardrail{safe(21, 21)}, statistics.Harmful, 0},
		"one of two needs twice as much": {[]statistics.Guardrail{safe(1, 0), safe(30, 0)}, statistics.Undecided, 1},
		"one of two with twice as much":  {[]statistics.Guardrail{safe(1, 0), safe(40, 0)}, statistics.Harmful, 1},
		"each must be safe":              {[]statistics.Guardrail{safe(1, 21), safe(1, 19)}, statistics.Undecided, 0},
		"too few users for harm": {
			[]statistics.Guardrail{{People: blockOfUsersAndEventsPerArm(1000, 1, 19, 19), Harm: 99}},
			statistics.Undecided,
			-1,
		},
		"too few users for safety": {
			[]statistics.Guardrail{safe(1, 21), {People: blockOfUsersAndEventsPerArm(19, 0, 1000, 0), Safe: 99}},
			statistics.Undecided,
			0,
		},
		"the first has too few users, no 2": {[]statistics.Guardrail{{Harm: 99}, safe(50, 0)}, statistics.Harmful, 1},
	} {
		t.Run(name, func(t *testing.T) {
			verdict, worst := statistics.Decide(c.guardrails, .05)
			require.Equal(t, c.want, verdict)
			require.Equal(t, c.worst, worst)
		})
	}
}
