package requesthealth

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

const maxSiteRuns = 200 // a rollout of a quiet site has thousands of measurements

// siteOutcomes holds the outcomes of the candidates on one log.
type siteOutcomes struct{ healthy, refusing, slower outcome }

// simulateSite logs a row of the table, and asserts that no candidate with many errors completes.
func simulateSite(t *testing.T, name string, s simulation, hasDurations bool) siteOutcomes {
	simulate := func(candidate scenario) outcome {
		s.scenario, s.usesDeadline = candidate, true
		return s.runRollouts(min(*runs, maxSiteRuns))
	}
	o, broken, slowerCell := siteOutcomes{healthy: simulate(healthy), refusing: simulate(manyRefusals)}, simulate(manyErrors), unknown
	if hasDurations {
		o.slower = simulate(slower)
		slowerCell = o.slower.String()
	}
	t.Logf("| %s | %s | %.4g | %s | %s | %s |", name, o.healthy, o.healthy.notified, broken, o.refusing, slowerCell)
	assert.Zero(t, broken.completed, name)
	return o
}

func TestSimulation_MeetsGoalsOnWebSites_Long(t *testing.T) {
	if *runs == 0 {
		t.Skip("it takes minutes; run `make stats-sim`")
	}
	blog, portal := readLog(t, "blog", 1000), readLog(t, "portal-day", 1000)
	plants, courses := readLog(t, "plants-day", 1000), readLog(t, "courses-pages", 1000)
	t.Logf("| log, and requests a second | healthy | healthy, notified | %s | %s | %s |", manyErrors.name, manyRefusals.name, slower.name)

	o := simulateSite(t, "blog, 0.16", simulation{load: blog.replay(1)}, false)
	assert.LessOrEqual(t, o.healthy.notified, 15.0)

	o = simulateSite(t, "blog, sped up to 20", simulation{load: blog.replayAtRate(20)}, false)
	assert.LessOrEqual(t, o.healthy.rolledBack, 5.0)

	o = simulateSite(t, "portal-day, 2.8", simulation{load: portal.replay(1)}, false)
	assert.LessOrEqual(t, o.healthy.rolledBack, 8.0)
	assert.LessOrEqual(t, o.refusing.completed, 9.0)

	o = simulateSite(t, "plants-day, 0.78", simulation{load: plants.replay(1)}, true)
	assert.LessOrEqual(t, o.healthy.rolledBack, 3.0)

	o = simulateSite(t, "courses-pages, slowed to 2", simulation{load: courses.replayAtRate(2)}, true)
	assert.LessOrEqual(t, o.healthy.rolledBack, 3.0)
	assert.LessOrEqual(t, o.slower.completed, 10.0)

	// These rows show a limit of the rule: each application adds comparisons, and with them false rollbacks.
	simulateSite(t, "plants-day, sped up to 20", simulation{load: plants.replayAtRate(20)}, true)
	simulateSite(t, "the same, in five applications", simulation{load: plants.replayAtRate(20), applications: 5}, true)
}
