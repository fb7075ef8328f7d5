package requests

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

const (
	episodesPerServer = 24
	maxAttempts       = 5 // each is twice as slow as the one before
)

// counts shows that a run has exercised the server.
type counts struct {
	episodes, repeated, applied, appliedOnTime     atomic.Int64
	plans, needlessStops, scopedPlans, scopedStops atomic.Int64
}

// defaultSeeds are short episodes with a lost edit, a result that was not shown, a voided request or a wrong forecast under state version
// 6, and two plan episodes. Choose new seeds after changing the generator.
var defaultSeeds = []uint64{7, 11, 18, 21, 37, 47, 48, 81, 4, 10}

// HOIST_REQUESTS_DURATION runs consecutive seeds for that long. -rapid.seed=N starts at seed N-1.
func TestRequests_RandomEdits_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("HOIST_REQUESTS_DURATION"), "0s"))
	require.NoError(t, err)
	binary, total := findBinary(t), &counts{}
	if duration == 0 && proptest.UsesDefaultSeed() {
		runEpisodes(t, binary, defaultSeeds, total)
		require.Positive(t, total.appliedOnTime.Load())
		return
	}
	seeds := proptest.Seeds(t, episodesPerServer)
	for end, more := time.Now().Add(duration), true; more; more = time.Now().Before(end) {
		runEpisodes(t, binary, seeds, total)
		for i := range seeds {
			seeds[i] += episodesPerServer
		}
	}
	t.Logf("%d episodes passed, %d were repeated; %d requests were applied, %d of them at a start time",
		total.episodes.Load(), total.repeated.Load(), total.applied.Load(), total.appliedOnTime.Load())
	t.Logf("%d plans had %d needless stops; %d plans with a scoped approver had %d stops",
		total.plans.Load(), total.needlessStops.Load(), total.scopedPlans.Load(), total.scopedStops.Load())
}

// runEpisodes runs episodes concurrently on a new server.
func runEpisodes(t *testing.T, binary string, seeds []uint64, total *counts) {
	t.Run("server", func(t *testing.T) {
		s := startServer(t, binary)
		var episodes sync.WaitGroup
		for _, seed := range seeds {
			episodes.Go(func() { runEpisode(t, s, seed, total) }) // t.Parallel would limit them to the number of CPUs
		}
		episodes.Wait()
	})
}

// runEpisode runs the episode of a seed. If the machine is too slow for its start times, it repeats the episode with later ones.
func runEpisode(t *testing.T, s *server, seed uint64, total *counts) {
	for attempt := range maxAttempts {
		suffix := fmt.Sprintf("-%d%c", seed, 'a'+attempt)
		e := &episode{server: s, random: rand.New(rand.NewPCG(seed, 0)), disjoint: seed%4 == 3, counts: total, planned: map[string]bool{},
			flags: [2]string{"search" + suffix, "banner" + suffix}, segment: "trial" + suffix, splitResults: map[probe]result{}}
		e.isPlan, e.hasScopes = seed%5 == 0 || seed%5 == 4, seed%10 == 0
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			e.t = t
			e.run(1 << attempt)
			total.episodes.Add(1)
			t.Log("\n" + e.formatTranscript())
		})
		if !e.abandoned {
			return
		}
		total.repeated.Add(1)
	}
	t.Errorf("seed %d missed its start times in %d attempts", seed, maxAttempts)
}

func (e *episode) run(slowdown int) {
	e.prepare(slowdown)
	// Approvals are checked again shortly after each write, so the forecast is read as late as possible.
	time.Sleep(time.Until(e.firstSlot.Add(-e.interval)))
	e.refresh()
	forecast, scheduled := e.readForecast(), e.findRequests((*request).isScheduled)
	for e.now < lastSlot {
		e.advance()
		if slowdown == 1 && slices.ContainsFunc(scheduled, (*request).awaitsApproval) {
			e.abandon("a request lost its approval after the forecast")
		}
		e.checkForecast(forecast, e.observe())
	}
	for _, r := range scheduled {
		if r.applied {
			e.counts.appliedOnTime.Add(1)
		}
	}
	if e.isPlan {
		e.countStops()
	} else if e.disjoint {
		e.checkAllApplied()
	}
}

// prepare creates the flags, chooses start times that suit the current speed of the machine, and lets the editors work.
func (e *episode) prepare(slowdown int) {
	e.server.working.Lock()
	defer e.server.working.Unlock()
	e.model = e.generateModel()
	file, began := e.model.encodeFile(e.segment), time.Now()
	e.record("production: %s", file)
	e.server.mustApply(e.t, file, "apply", "-")
	pace := time.Duration(slowdown) * max(time.Since(began), 100*time.Millisecond)
	e.interval = (4 * pace).Truncate(time.Second) + time.Second
	e.firstSlot = time.Now().Add(25*pace + 3*e.interval).Truncate(time.Second)
	e.work()
	if time.Until(e.firstSlot) < 2*e.interval { // no time is left for the checks of approvals and for the forecast
		e.abandon("the editors were too slow")
	}
}
