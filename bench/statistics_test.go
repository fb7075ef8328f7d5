package bench

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
)

// growthBookResult is the result of GrowthBook's engine, gbstats, for two arms: the difference of their rates, with its fixed-horizon and
// sequential intervals.
type growthBookResult struct{ estimate, low, high, sequentialLow, sequentialHigh float64 }

// armTotals counts the users of an arm, and those of them who have the event.
type armTotals struct{ People, Events int64 }

type block struct{ Control, Treatment armTotals }

func TestStatistics_AgreeWithGrowthBook(t *testing.T) {
	folder := t.TempDir()
	runCommand(t, nil, "python3", "-m", "venv", folder)
	python := filepath.Join(folder, "bin", "python")
	runCommand(t, nil, python, "-m", "pip", "install", "--quiet", "gbstats==0.8.0")
	t.Run("verdicts agree", func(t *testing.T) { requireIntervalsAgree(t, python) })
	t.Run("looking often misleads its classic test", func(t *testing.T) { compareFalseAlarmRates(t, python) })
}

func runCommand(t *testing.T, in []byte, name string, args ...string) []byte {
	t.Helper()
	c := exec.Command(name, args...)
	c.Stdin, c.Stderr = bytes.NewReader(in), os.Stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v", c, err)
	}
	return out
}

func runGrowthBookStatistics(t *testing.T, python string, blocks []block) (said []growthBookResult) {
	t.Helper()
	var in bytes.Buffer
	for _, b := range blocks {
		blockCounts := []int64{b.Control.People, b.Control.Events, b.Treatment.People, b.Treatment.Events}
		if err := json.NewEncoder(&in).Encode(blockCounts); err != nil {
			t.Fatal(err)
		}
	}
	answers := json.NewDecoder(bytes.NewReader(runCommand(t, in.Bytes(), python, "gbstats_peer.py")))
	for range blocks {
		var row [6]float64
		if err := answers.Decode(&row); err != nil {
			t.Fatal(err)
		}
		said = append(said, growthBookResult{row[0], row[1], row[2], row[4], row[5]})
	}
	return said
}

// withRandomUsers adds users to both arms; the given fraction of them has the event.
func withRandomUsers(r *rand.Rand, b block, people int, control, treatment float64) block {
	for _, arm := range []struct {
		arm  *armTotals
		rate float64
	}{{&b.Control, control}, {&b.Treatment, treatment}} {
		arm.arm.People += int64(people)
		for range people {
			if r.Float64() < arm.rate {
				arm.arm.Events++
			}
		}
	}
	return b
}

// hoistDifference returns the result of an experiment with these totals. gbstats tunes its test for 5,000 users.
func hoistDifference(b block) *experiment.Difference {
	x := &model.Experiment{Metrics: []model.MetricOutcomes{{
		Metric: model.OutcomeMetric{Kind: model.OutcomeRate, Good: model.GoodUp},
		Arms: []model.OutcomeCount{
			{Users: b.Control.People, Events: b.Control.Events},
			{Users: b.Treatment.People, Events: b.Treatment.Events},
		},
		Evidence: make([]model.OutcomeProofs, 1),
	}}}
	x.Arms, x.PlannedUsers = []model.ExperimentArm{{Variant: "a", Weight: model.All / 2}, {Variant: "b", Weight: model.All / 2}}, 5000
	return experiment.Of(x, 0).Metrics[0].Arms[1].Difference
}

// With many events the likelihood ratio is close to the Wald statistic of gbstats, so verdicts differ only at the boundary.
func requireIntervalsAgree(t *testing.T, python string) {
	r := rand.New(rand.NewPCG(1, 1))
	var blocks []block
	for range 500 {
		rate := 0.05 + r.Float64()/2
		blocks = append(blocks, withRandomUsers(r, block{}, 2000+r.IntN(20_000), rate, rate*(0.85+0.3*r.Float64())))
	}
	for i, said := range runGrowthBookStatistics(t, python, blocks) {
		b, ours := blocks[i], hoistDifference(blocks[i])
		estimate := ours.Estimate * float64(b.Control.Events) / float64(b.Control.People)
		reach := math.Abs(said.estimate) / (said.sequentialHigh - said.estimate) // 1 is the boundary
		if math.Abs(estimate-said.estimate) > 1e-12 || math.Abs(reach-1) > 0.01 && (reach > 1) != (ours.Verdict != experiment.Undecided) {
			t.Fatalf("%+v: %+v, GrowthBook says %+v", b, ours, said)
		}
	}
}

// A fixed-horizon test gives false alarms if it is checked after every block and stopped at the first difference.
func compareFalseAlarmRates(t *testing.T, python string) {
	const runs, looks, people, rate = 400, 100, 200, 0.05
	r := rand.New(rand.NewPCG(2, 2))
	var seen []block
	ours := 0
	for range runs {
		var all block
		proven := false
		for range looks {
			all = withRandomUsers(r, all, people, rate, rate)
			seen = append(seen, all)
			proven = proven || hoistDifference(all).Verdict != experiment.Undecided
		}
		if proven {
			ours++
		}
	}
	classic, sequential := 0, 0
	said := runGrowthBookStatistics(t, python, seen)
	for i := range runs {
		once, often := false, false
		for _, s := range said[i*looks : (i+1)*looks] {
			once = once || s.low > 0 || s.high < 0
			often = often || s.sequentialLow > 0 || s.sequentialHigh < 0
		}
		if once {
			classic++
		}
		if often {
			sequential++
		}
	}
	share := func(n int) float64 { return float64(n) / runs }
	t.Logf(
		"equal arms, %d looks: a difference is called proven in %.1f %% of %d runs by hoist, %.1f %% by gbstats' sequential test, %.1f %% by its classic one",
		looks,
		100*share(ours),
		runs,
		100*share(sequential),
		100*share(classic),
	)
	if share(ours) > 0.05 || share(classic) < 0.2 {
		t.Error("hoist is to be wrong in 5 % at most, and the classic test in far more")
	}
}
