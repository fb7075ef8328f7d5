package server

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The closed-loop test runs seeded releases through the real CLI, and computes the metrics from what users are served. See "The closed
// loop" in rollout/DESIGN.md.

// symptom is a kind of violation.
type symptom string

// Violations of safety.
const (
	applyEndsKill           symptom = "safety: an apply serves a killed flag again"
	undoEndsKill            symptom = "safety: an undo ends an automatic kill"
	applyRestoresReverted   symptom = "safety: an apply serves a reverted definition for longer than a detection"
	undoRestoresReverted    symptom = "safety: an undo serves a reverted definition for longer than a detection"
	unkillServesBad         symptom = "safety: an unkill serves a bad definition for longer than a detection"
	badWriteStays           symptom = "safety: a bad write is not reverted, although no other failure hides it"
	badWriteIsQuiet         symptom = "safety: a bad write stays, and its guard does not report it as failing and still live"
	noWorkingAdvice         symptom = "safety: a bad write stays, and no critical notification has a command that reverts it"
	lateAlarm               symptom = "safety: no critical notification follows in time when a guard keeps a failing or unmeasured write"
	silentRevert            symptom = "safety: a repair is reverted, and no critical notification has a command that restores it"
	unmeasuredRecovery      symptom = "safety: a reason claims a recovery that was not measured"
	laterEditLost           symptom = "safety: a revert loses a later edit"
	badWritePasses          symptom = "safety: a bad write passes"
	replacedWritePasses     symptom = "safety: a write passes that was replaced or turned off"
	undeliveredWritePasses  symptom = "safety: a write passes that a cut-off edge did not get"
	badRolloutStays         symptom = "safety: a rollout with a high error ratio is not rolled back in time"
	badOutcomesStay         symptom = "safety: a rollout with bad outcomes is not rolled back in time"
	unavailableRolloutStays symptom = "safety: a rollout of an unavailable service is not rolled back in time"
)

// Violations of progress.
const (
	healthyWriteFails     symptom = "progress: the job of a healthy write fails or is late"
	futureScheduleFails   symptom = "progress: the job that adds a future schedule fails"
	repeatedJobFails      symptom = "progress: a repeated job fails, and no command that its error names helps"
	repairReverted        symptom = "progress: a repair is reverted"
	healthyWriteReverted  symptom = "progress: a default guard reverts a healthy write for an outside failure that began before it"
	establishedWriteFails symptom = "progress: a write that was healthy for a whole window does not pass, because of a newer bad one"
	bystanderBlamed       symptom = "progress: a write is remembered as having failed, although another cause is likelier"
	needlessAlarm         symptom = "progress: a critical notification is sent for a failure that the guards resolve"
	otherWriteUnnamed     symptom = "progress: a result does not name an overlapping write"
	repeatedStartFails    symptom = "progress: a repeated job does not attach to its rollout"
	healthyRolloutFails   symptom = "progress: a healthy rollout does not complete in time"
	healthyOutcomesFail   symptom = "progress: a rollout with healthy outcomes does not complete in time"
	repairedRolloutFails  symptom = "progress: the retry of a repaired rollout does not complete in time"
	repairedOutcomesFail  symptom = "progress: the retry of a rollout with repaired outcomes does not complete in time"
)

// faultsOfVersion5 lists the symptoms whose fixes need a later state version. They are the planted defects of this test: if a change to the
// actors or to a check hides one of them, the test has become weaker.
var faultsOfVersion5 = map[symptom]uint64{
	applyRestoresReverted: 49,
	unkillServesBad:       37,
	replacedWritePasses:   6,
	futureScheduleFails:   26,
	repeatedStartFails:    4,
	repairedOutcomesFail:  40,
	badOutcomesStay:       40,
	healthyOutcomesFail:   24,
	undoRestoresReverted:  46,
	badWritePasses:        41,
}

// defaultLoopSeeds is the number of seeds of an ordinary test run.
const defaultLoopSeeds = 16

// TestClosedLoop_KeepsSafetyAndProgress_Long runs the seeds from HOIST_COMBINATIONS_SEED on: a fixed number, or for
// HOIST_COMBINATIONS_DURATION.
func TestClosedLoop_KeepsSafetyAndProgress_Long(t *testing.T) {
	const version = fsm.StateVersion
	first, count := uint64(1), uint64(defaultLoopSeeds)
	if testing.Short() {
		count /= 4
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
	cli, found := startCLIBridge(t), map[symptom][]uint64{}
	seed, began := first, time.Now()
	for ; seed-first < count || time.Since(began) < duration; seed++ {
		loops := []*closedLoop{
			runLoop(t, cli, seed, version),
			runScenario(t, cli, seed, version, (*closedLoop).releaseAroundIncidents),
			runScenario(t, cli, seed, version, (*closedLoop).releaseFromSeveralTeams),
			runScenario(t, cli, seed, version, releaseWithLateData(seed)),
			runScenario(t, cli, seed, version, releaseInDoubt(seed)),
		}
		for _, l := range loops {
			for s := range l.violations {
				if found[s] = append(found[s], seed); len(found[s]) == 1 {
					t.Errorf("seed %d violates %q:\n%s", seed, s, l.transcript.String())
				}
			}
			if count == 1 && seed == first {
				t.Logf("seed %d:\n%s", seed, l.transcript.String())
			}
		}
	}
	t.Logf("%d seeds in %s", seed-first, time.Since(began).Round(time.Millisecond))
	for _, s := range slices.Sorted(maps.Keys(found)) {
		t.Logf("%s: %d seeds, first %v", s, len(found[s]), found[s][:min(len(found[s]), 8)])
	}
}

// These seeds replace the default of a new flag during its guard, and kill a bad write whose metric was already failing.
func TestClosedLoop_PassesNoInterruptedWrite_Long(t *testing.T) {
	cli := startCLIBridge(t)
	for seed, situation := range map[uint64][]string{
		606:  {"commit: remove checkout", "revert the last commit", "commit: checkout-1"},
		1917: {"commit: payments-3, bad=true", "payments is killed"},
		2415: {"commit: remove payments", "commit: payments-3", "commit: payments-4"},
		4989: {"commit: checkout-1, bad=true", "commit: checkout-2, bad=true", "flag kill checkout"},
	} {
		l := runLoop(t, cli, seed, fsm.StateVersion)
		l.requireSituation(t, situation...)
		require.Empty(t, l.violations, l.transcript.String())
	}
}

// These seeds repeat a part of a failed write while a fixed window still holds its errors; see isStoppedAsFailedRepair.
func TestClosedLoop_StopsPartialRepetition_Long(t *testing.T) {
	cli := startCLIBridge(t)
	for _, seed := range []uint64{1074, 2227, 2353} {
		l := runLoop(t, cli, seed, fsm.StateVersion)
		require.Empty(t, l.violations, l.transcript.String())
	}
}

// In this seed, the job of a bad commit runs again just before the recheck of the older guards ends.
func TestClosedLoop_SparesOlderWritesFromRepeatedJob_Long(t *testing.T) {
	l := runScenario(t, startCLIBridge(t), 298, fsm.StateVersion, (*closedLoop).releaseFromSeveralTeams)
	l.requireSituation(t, "of billing: REVERTED", "flag set billing", "of billing: REVERTED", "of cart: PASSED")
	require.Empty(t, l.violations, l.transcript.String())
}

// These seeds retry a repaired candidate within the window of its query, and while the SDK remembers its users.
func TestClosedLoop_CompletesRepairedRetry_Long(t *testing.T) {
	cli := startCLIBridge(t)
	for seed, s := range map[uint64]symptom{32: repairedRolloutFails, 40: repairedOutcomesFail} {
		l := runLoop(t, cli, seed, fsm.StateVersion)
		require.False(t, l.violations[s], l.transcript.String())
		l.requireSituation(t, "the rollout is rolled_back", "rollout retry", "the rollout is completed")
	}
}

func TestClosedLoop_FindsFaultsOfVersion5_Long(t *testing.T) {
	requireFaults(t, faultsOfVersion5, 5)
}

// requireFaults runs the seeds in a table of faults. A change elsewhere can alter the course of a seed, so it then searches other seeds.
func requireFaults(t *testing.T, faults map[symptom]uint64, version int) {
	const searchedSeeds = 300
	seeds := slices.Compact(slices.Sorted(maps.Values(faults)))
	for seed := range uint64(searchedSeeds) {
		seeds = append(seeds, seed+1)
	}
	cli, missing := startCLIBridge(t), maps.Clone(faults)
	for i := 0; i < len(seeds) && len(missing) > 0; i++ {
		for s := range runLoop(t, cli, seeds[i], version).violations {
			if _, ok := missing[s]; ok {
				t.Logf("seed %d shows %q", seeds[i], s)
			}
			delete(missing, s)
		}
	}
	require.Empty(t, slices.Sorted(maps.Keys(missing)), "no seed shows these at state version %d; if they are fixed, delete their rows",
		version)
}

// loopStart is ahead of the real clock, from which the CLI takes the times of its request IDs.
var loopStart = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

// closedLoop is the run of one seed.
type closedLoop struct {
	*simulatedCluster
	app          *application
	cli          *cliBridge
	random       *rand.Rand
	dir          string
	began        time.Time
	ci, operator string // tokens
	background   sync.WaitGroup
	transcript   strings.Builder
	isWaiting    bool // the current command has --wait
	violations   map[symptom]bool
}

// runLoop runs a seed. Every fourth seed releases with a rollout, and the others with guarded writes.
func runLoop(t *testing.T, cli *cliBridge, seed uint64, version int) *closedLoop {
	return runScenario(t, cli, seed, version, func(l *closedLoop) {
		if seed%4 == 0 {
			l.releaseWithRollout(rolloutMetrics[seed/4%uint64(len(rolloutMetrics))])
		} else {
			l.releaseWithGuards(seed%defaultLoopSeeds == 7)
		}
	})
}

func runScenario(t *testing.T, cli *cliBridge, seed uint64, version int, scenario func(*closedLoop)) *closedLoop {
	l := &closedLoop{
		app: &application{bad: map[string]bool{}, flaky: map[string]float64{}},
		cli: cli, random: rand.New(rand.NewPCG(seed, 0)), violations: map[symptom]bool{},
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(loopStart))
		l.simulatedCluster, l.dir, l.began = startSimulatedCluster(t, version, l.app), t.TempDir(), time.Now()
		t.Cleanup(l.background.Wait)
		l.ci = l.createToken("ci", model.Grant{Kind: model.TokenAdmin, Role: model.RoleEditor, Everywhere: true})
		l.operator = l.createToken("operator", model.Grant{Kind: model.TokenAdmin, Role: model.RoleAdmin})
		scenario(l)
	})
	return l
}

func pickOne[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// startTraffic serves a fixed set of users, a part of them each second. It samples between the whole seconds at which the actors act.
func (l *closedLoop) startTraffic(users, perSecond int) {
	l.background.Go(func() {
		for at, pause := 0, time.Second/2; sleepUnlessDone(l.t.Context(), pause); at, pause = (at+perSecond)%users, time.Second {
			l.app.serveUsers(l.sdk, at, perSecond, l.edgeLink.isCut())
		}
	})
}

func (l *closedLoop) advanceTime(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// awaitCondition advances the time until the condition holds, and reports whether it did within the limit.
func (l *closedLoop) awaitCondition(limit time.Duration, condition func() bool) bool {
	for end := time.Now().Add(limit); !condition() && time.Now().Before(end); {
		l.advanceTime(time.Second)
	}
	return condition()
}

func (l *closedLoop) addNote(format string, args ...any) {
	fmt.Fprintf(&l.transcript, "%7s  %s\n", time.Since(l.began).Truncate(time.Second), fmt.Sprintf(format, args...))
}

// requireSituation requires these steps in the transcript, in order. A change of the generator can give a seed another scenario.
func (l *closedLoop) requireSituation(t *testing.T, steps ...string) {
	t.Helper()
	rest := l.transcript.String()
	for _, step := range steps {
		_, after, found := strings.Cut(rest, step)
		require.True(t, found, "the seed no longer leads to %q; choose another:\n%s", step, l.transcript.String())
		rest = after
	}
}

func (l *closedLoop) reportViolation(s symptom, format string, args ...any) {
	l.violations[s] = true
	l.addNote("!! %s: %s", s, fmt.Sprintf(format, args...))
}

// runCommand runs a command of the CLI, and adds it to the transcript.
func (l *closedLoop) runCommand(token string, args ...string) hoisttest.Result {
	l.addNote("$ hoist %s", strings.ReplaceAll(strings.Join(args, " "), l.dir+string(filepath.Separator), ""))
	l.isWaiting = slices.Contains(args, "--wait")
	result := l.cli.runCommand(l.serveCLI, append(slices.Clip(args), "--token", token)...)
	for line := range strings.Lines(result.Stdout + result.Stderr) {
		if !strings.Contains(line, "is never served") {
			l.addNote("    %s", strings.TrimSpace(line))
		}
	}
	if result.Code != 0 {
		l.addNote("    exit %d", result.Code)
	}
	return result
}

func (l *closedLoop) mustRunCommand(token string, args ...string) {
	result := l.runCommand(token, args...)
	require.Zero(l.t, result.Code, l.transcript.String())
}

// serveCLI serves a request of the CLI. The CLI polls a guard in real time, so the response waits for the guards to end.
func (l *closedLoop) serveCLI(w http.ResponseWriter, r *http.Request) {
	synctest.Wait()
	if strings.HasSuffix(r.URL.Path, "GuardService/Get") && r.ContentLength > 0 && l.isWaiting {
		l.awaitGuards()
	}
	l.api.ServeHTTP(w, r)
}

func (l *closedLoop) writeFile(name, content string) string {
	require.NoError(l.t, writeFileInDir(l.dir, name, content))
	return filepath.Join(l.dir, name)
}
