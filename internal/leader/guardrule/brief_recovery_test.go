package guardrule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestWasBrieflyHealthy_TellsRepairFromChance(t *testing.T) {
	const scrape, runs, scrapesPerSide = 15 * time.Second, 1000, 12
	for name, c := range map[string]struct {
		requests             int     // per scrape
		before, first, later float64 // error ratios; first is that of the two scrapes after the write
		least, most          int     // runs in which the write is kept
	}{
		"a repair and an outage":           {750, 0.2, 0.01, 0.3, 990, runs},
		"a repair and a mild outage":       {750, 0.1, 0.01, 0.1, 950, runs},
		"no change, with little traffic":   {15, 0.15, 0.15, 0.15, 0, 10},
		"no change, just beyond the limit": {150, 0.07, 0.07, 0.07, 0, 10},
	} {
		t.Run(name, func(t *testing.T) {
			random, kept := rand.New(rand.NewPCG(1, 2)), 0
			side := (scrapesPerSide * scrape).Milliseconds()
			g := &model.Guard{StartVersion: fsm.StateVersion, Started: side + 1000, Until: 2*side + 1000}
			m := &model.GuardMetric{
				Spec: model.Metric{FailureCondition: "result > 0.05"}, Before: &model.Measurement{Verdict: model.VerdictFailed},
			}
			ratios := slices.Concat(slices.Repeat([]float64{c.before}, scrapesPerSide), []float64{c.first, c.first},
				slices.Repeat([]float64{c.later}, scrapesPerSide))
			for range runs {
				if WasBrieflyHealthy(g, m, scrapeRandomErrors(random, scrape, c.requests, ratios)) {
					kept++
				}
			}
			t.Logf("kept in %d of %d runs", kept, runs)
			assert.GreaterOrEqual(t, kept, c.least)
			assert.LessOrEqual(t, kept, c.most)
		})
	}
}

// scrapeRandomErrors returns the query of an error ratio with a limit of 0.05. ratios has the chance of an error in each scrape interval.
func scrapeRandomErrors(random *rand.Rand, scrape time.Duration, requests int, ratios []float64) PastQuery {
	counter, errors := []int{0}, 0
	for _, ratio := range ratios {
		for range requests {
			if random.Float64() < ratio {
				errors++
			}
		}
		counter = append(counter, errors)
	}
	return func(end time.Time, length time.Duration) model.Measurement {
		at := end.Sub(time.Unix(0, 0))
		first, last := int(max(0, (at-length)/scrape+1)), int(at/scrape)
		if last <= first {
			return model.Measurement{Verdict: model.VerdictNoData}
		}
		ratio := float64(counter[last]-counter[first]) / float64((last-first)*requests)
		if ratio > 0.05 {
			return model.Measurement{Verdict: model.VerdictFailed, Value: fmt.Sprint(ratio)}
		}
		return model.Measurement{Verdict: model.VerdictSuccessful, Value: fmt.Sprint(ratio)}
	}
}
