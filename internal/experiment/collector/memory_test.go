package collector_test

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/collector"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestIngest_ExperimentsAndRolloutsShareOneBudget(t *testing.T) {
	const budget = 2 << 20
	c := newClusterWithCheckoutExperiment(t)
	c.memoryBudget = func(int64) int64 { return budget }
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 50}, {hold: 1h}]`)
	s, before, leftOut := c.startLeader(), liveHeap(), 0
	for i := 0; i < 100_000; {
		var batch collector.Events
		for end := i + 500; i < end; i++ {
			batch.Exposures = append(batch.Exposures, checkoutExposureOfUser(i, "on"), c.bannerExposureOfUser(id, i, "on").Exposures[0])
			batch.Outcomes = append(batch.Outcomes, collector.Outcome{Event: "error", Units: userUnits(-i)})
		}
		leftOut += s.sendEvents(batch)[collector.LeftOut]
		c.records = nil
		if i%20_000 == 0 {
			require.Less(t, liveHeap()-before, int64(budget), "after %d users", i)
		}
	}
	require.Positive(t, leftOut)
	c.advanceTenSecondsAndRecord()
	require.Regexp(t, `only 1 in \d+ users is counted`, strings.Join(c.experimentResults().Notes, "\n"))
	require.Regexp(t, `only 1 in \d+ users is counted`, experiment.RolloutResultOf(c.rollout(id), "errors").Summary)
}

// Every user buys, and only the server that takes the purchases is short of memory.
func TestRecord_AllServersAdoptTheSmallestSample(t *testing.T) {
	const users = 4000
	c := newClusterWithCheckoutExperiment(t)
	leader := c.startLeader()
	c.memoryBudget = func(int64) int64 { return 100 << 10 }
	small := c.startServer()
	c.memoryBudget = nil
	c.now = c.now.Add(time.Hour) // reports are slow by now
	c.advanceTenSecondsAndRecord()
	for i := range users {
		leader.sendExposures(checkoutExposureOfUser(i, []string{"off", "on"}[i%2]))
		small.sendEvents(purchaseWorth3ByUser(i, c.now))
	}
	c.advanceTenSecondsAndRecord()
	halvings := c.experiment().Intake.Halvings
	require.Positive(t, halvings)
	require.Positive(
		t,
		c.startServer().sendExposures(checkoutExposureOfUser(1, "on"), checkoutExposureOfUser(3, "on"), checkoutExposureOfUser(5, "on"),
			checkoutExposureOfUser(7, "on"), checkoutExposureOfUser(9, "on"))[collector.LeftOut],
		"a restarted server",
	)
	c.now = c.now.Add(time.Hour)
	c.advanceTenSecondsAndRecord()
	for _, arm := range c.experiment().Metrics[0].Arms {
		require.InEpsilon(t, users/2>>halvings, arm.Users, 0.2)
		require.Equal(t, arm.Users, arm.Events)
	}
}

func TestRecord_ReportsLostUsersAfterRestore(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 50}, {hold: 1h}]`)
	s := c.startLeader()
	s.recordUsersAndEventsPerArm("checkout", experimentLabel, "purchase", [2]int{50, 50}, [2]int{5, 5})
	s.recordUsersAndEventsPerArm("banner", c.rollout(id).Label(), "error", [2]int{50, 50}, [2]int{5, 5})
	s.isLeader = false
	c.startLeader()
	c.advanceTenSecondsAndRecord()
	require.Zero(t, c.experiment().Intake.UsersLostAt, "a restart keeps the journal")

	c.records, c.servers = nil, nil // a new cluster has only the state
	require.Equal(t, resultCounts{collector.Counted: 1}, c.startLeader().sendExposures(checkoutExposureOfUser(1, "off")))
	c.advanceTenSecondsAndRecord()
	lostAt := c.now
	c.now = c.now.Add(time.Hour)
	c.advanceTenSecondsAndRecord()
	c.transitionExperiment(model.ExperimentKeep)
	caveat := "returning users count twice since " + lostAt.Format(time.RFC3339)
	require.Contains(t, c.experimentResults().Summary, "some users may be counted twice")
	require.Contains(t, strings.Join(c.experimentResults().Notes, "\n"), caveat)
	require.Contains(t, experiment.RolloutResultOf(c.rollout(id), "errors").Summary, caveat)
}
