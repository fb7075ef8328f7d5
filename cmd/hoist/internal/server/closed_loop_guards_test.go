package server

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the actors of the closed-loop test that release with guarded writes, and their checks.

const (
	loopSteps     = 12
	loopGuard     = 90 * time.Second
	loopDelivery  = 2 * time.Second // until a write shows in the traffic
	loopDetection = 5 * loopInterval
)

// commit is a version of the flag files.
type commit struct {
	variants [len(loopFlags)]string // the defaults; empty omits the flag
	schedule bool                   // of the flag banner, for next week
}

func variantName(flag string, release int) string { return fmt.Sprintf("%s-%d", flag, release) }

func (c commit) renderFile() string {
	var out strings.Builder
	out.WriteString("flags:\n  - {key: banner, type: boolean, enabled: true, default: \"off\"}\n")
	for i, flag := range loopFlags {
		if c.variants[i] == "" {
			continue
		}
		fmt.Fprintf(&out, `  - {key: %s, type: string, enabled: true, "off": "off", default: %s, variants: [`, flag, c.variants[i])
		for release := range loopSteps + 2 {
			fmt.Fprintf(&out, "{key: %s, value: %[1]s}, ", variantName(flag, release))
		}
		out.WriteString("{key: \"off\", value: \"off\"}]}\n")
	}
	if c.schedule {
		out.WriteString(
			`schedules: [{flag: banner, variant: "on", base: "off", levels: [{at: "2100-01-08T06:00:00.000Z", weight: 100000}]}]`)
	}
	return out.String()
}

// firstCommit returns files with healthy variants.
func firstCommit() (c commit) {
	for i, flag := range loopFlags {
		c.variants[i] = variantName(flag, 0)
	}
	return c
}

// guardedWrite is an apply that started a guard and changed the default of one flag.
type guardedWrite struct {
	guard   string
	at      time.Time
	flag    int
	variant string
	isNew   bool // the variant was never applied before
}

// killOrigin is the kind of actor whose kill must hold.
type killOrigin int

const (
	notKilled killOrigin = iota
	killedByOperator
	killedAutomatically
)

// guardedRelease holds what the CI job and the operator did.
type guardedRelease struct {
	*closedLoop
	files, previousFiles commit
	releases             int
	focus                int // the flag of the last commit
	writes               []guardedWrite
	applied              map[string]bool      // by variant
	acceptedAt           map[string]time.Time // when a variant was last applied with --guard off
	kills                [len(loopFlags)]killOrigin
}

// releaseWithGuards runs random actions. The edge is rarely cut off by chance, so cutOffFirst ensures that an ordinary run covers it.
func (l *closedLoop) releaseWithGuards(cutOffFirst bool) {
	g := &guardedRelease{closedLoop: l, files: firstCommit(), previousFiles: firstCommit(), acceptedAt: map[string]time.Time{}}
	g.applied = map[string]bool{g.files.variants[0]: true, g.files.variants[1]: true}
	l.mustRunCommand(l.ci, "apply", l.writeFile("flags.yaml", g.files.renderFile()))
	l.mustRunCommand(l.operator, "template", "put", "standard", "--default", "--no-request-health", "-f", l.writeFile("t.yaml", fmt.Sprintf(
		`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [{name: errors, scope: global, interval: %s,
  failureCondition: result > %v, web: {url: "http://metrics.test/ratio"}}]}}}`, loopInterval, loopErrorLimit)))
	l.mustRunCommand(l.operator, "env", "policy", "--guard", loopGuard.String())
	l.startTraffic(1, 1)
	// An alert can be faster or slower than a guard. Its times never coincide with those of the traffic or the actors.
	if interval := pickOne(l.random, 0, 0, 3*time.Second, 20*time.Second); interval > 0 {
		l.addNote("# every %s, an alert can kill each flag", interval)
		for _, flag := range loopFlags {
			token := l.createToken(flag, model.Grant{
				Kind: model.TokenTrigger, Action: model.TriggerKill, Flags: []string{flag}, Environments: []string{"dev"},
			})
			l.background.Go(func() { l.app.runAlert(l.t.Context(), l.api, flag, token, interval+time.Millisecond) })
		}
	}
	l.advanceTime(3*loopInterval + time.Second)
	if cutOffFirst {
		g.releaseWithEdgeCutOff()
	}
	for range loopSteps {
		g.chooseAction()()
	}
	l.awaitGuards()
	g.checkGuardResults()
}

// chooseAction returns one of the actions that are usual in the current situation.
func (g *guardedRelease) chooseAction() func() {
	g.recordKills(killedAutomatically)
	now := time.Now()
	switch {
	case g.files.variants[g.focus] == "":
		return pickOne(g.random, g.revertCommit, g.toggleFlagInFiles, g.commitRelease, g.undoChange)
	case g.kills[g.focus] != notKilled:
		return pickOne(g.random, g.unkillFlag, g.unkillFlag, g.undoChange, g.toggleFlagInFiles, g.toggleFlagInFiles, g.revertCommit,
			g.commitRepair, g.runJob, g.waitAWhile)
	case g.app.hasErrorsBetween(now.Add(-time.Second), now):
		return pickOne(g.random, g.commitRepair, g.commitRepair, g.repairDuringOutage, g.killFlag, g.undoChange, g.disableFlag,
			g.commitRelease, g.releaseAndKillLate, g.waitAWhile, g.waitAWhile)
	case g.app.hasErrorsBetween(now.Add(-loopWindow), now):
		return pickOne(g.random, g.runJob, g.runJob, g.undoChange, g.undoChange, g.revertCommit, g.commitRelease, g.waitAWhile)
	}
	return pickOne(g.random, g.commitRelease, g.commitRelease, g.commitRelease, g.commitRelease, g.commitUnguarded, g.commitUnguarded,
		g.toggleSchedule, g.toggleFlagInFiles, g.revertCommit, g.runJob, g.killFlag, g.disableFlag, g.releaseWithEdgeCutOff, g.waitAWhile)
}

func (g *guardedRelease) waitAWhile() {
	g.advanceTime(pickOne(g.random, 7*time.Second, 22*time.Second, 47*time.Second))
}

// commitVariant commits a new default for the flag in focus.
func (g *guardedRelease) commitVariant(bad bool) {
	g.releases++
	variant := variantName(loopFlags[g.focus], g.releases)
	g.previousFiles, g.files.variants[g.focus] = g.files, variant
	g.app.setBad(variant, bad)
	g.addNote("# commit: %s, bad=%t", variant, bad)
}

func (g *guardedRelease) commitRelease() {
	g.focus = g.random.IntN(len(loopFlags))
	g.commitVariant(g.random.IntN(2) == 0)
	g.runJob()
}

func (g *guardedRelease) commitRepair() {
	g.commitVariant(false)
	g.runJob()
}

// commitUnguarded causes an incident that no guard ends.
func (g *guardedRelease) commitUnguarded() {
	g.commitVariant(true)
	for _, variant := range g.files.variants {
		g.acceptedAt[variant] = time.Now()
	}
	g.applyFiles("--guard", "off")
	g.waitAWhile()
}

// repairDuringOutage commits a repair just after the metric source has failed one query.
func (g *guardedRelease) repairDuringOutage() {
	g.advanceTime(3 * loopInterval)
	g.addNote("# the metric source fails for %s", loopInterval)
	g.app.mu.Lock()
	g.app.outageUntil = time.Now().Add(loopInterval)
	g.app.mu.Unlock()
	g.advanceTime(loopInterval)
	g.commitRepair()
}

// revertCommit rolls the release back. A second call deploys it again.
func (g *guardedRelease) revertCommit() {
	g.files, g.previousFiles = g.previousFiles, g.files
	g.addNote("# revert the last commit: %v", g.files)
	g.runJob()
}

// toggleFlagInFiles removes the flag in focus from the files, or adds it again.
func (g *guardedRelease) toggleFlagInFiles() {
	if g.files.variants[g.focus] == "" {
		g.commitRepair()
		return
	}
	g.previousFiles, g.files.variants[g.focus] = g.files, ""
	g.addNote("# commit: remove %s", loopFlags[g.focus])
	g.runJob()
}

func (g *guardedRelease) toggleSchedule() {
	g.previousFiles, g.files.schedule = g.files, !g.files.schedule
	g.addNote("# commit: schedule=%t", g.files.schedule)
	g.runJob()
}

func (g *guardedRelease) releaseWithEdgeCutOff() {
	g.addNote("# the edge is cut off")
	g.edgeLink.setCut(true)
	g.advanceTime(pickOne(g.random, 10*time.Second, 90*time.Second))
	g.commitRelease()
	g.awaitGuards()
	g.edgeLink.setCut(false)
	g.advanceTime(time.Minute) // longer than the edge's backoff
	require.False(g.t, g.sdk.Snapshot().Revision() < g.environment().Snapshot().Revision(), "the SDK has not caught up")
	g.addNote("# the edge is connected again")
}

// releaseAndKillLate commits a bad variant, and kills its flag just after half of its guard.
func (g *guardedRelease) releaseAndKillLate() {
	g.commitVariant(true)
	g.applyFiles()
	g.advanceTime(loopGuard / 2)
	g.killFlag()
}

func (g *guardedRelease) killFlag()    { g.runOperatorCommand("kill") }
func (g *guardedRelease) unkillFlag()  { g.runOperatorCommand("unkill", "--yes") }
func (g *guardedRelease) undoChange()  { g.runOperatorCommand("undo", "--yes") }
func (g *guardedRelease) disableFlag() { g.runOperatorCommand("disable") }

// runOperatorCommand runs a command on the flag in focus. The command may be rejected.
func (g *guardedRelease) runOperatorCommand(verb string, options ...string) {
	g.recordKills(killedAutomatically)
	began, flag := time.Now(), g.focus
	g.runCommand(g.operator, append([]string{"flag", verb, loopFlags[flag]}, options...)...)
	g.recordKills(killedByOperator)
	// The operator chooses to end a kill by naming it, or by undoing their own. That does not accept a bad definition.
	_, exists := g.environment().Flag(loopFlags[flag])
	if exists && !g.isKilled(flag) && g.kills[flag] != notKilled && (verb == "unkill" || g.kills[flag] == killedByOperator) {
		g.kills[flag] = notKilled
		g.checkNotServedAgain(began, flag, unkillServesBad, g.app.isBad)
		return
	}
	g.checkMitigationsHold(began, undoEndsKill, undoRestoresReverted)
}

func (g *guardedRelease) isKilled(flag int) bool {
	return model.Killed(g.environment().Overrides(loopFlags[flag]))
}

// recordKills attributes the kills since the last call.
func (g *guardedRelease) recordKills(origin killOrigin) {
	for flag := range loopFlags {
		if g.isKilled(flag) && g.kills[flag] == notKilled {
			g.kills[flag] = origin
			g.addNote("# %s is killed", loopFlags[flag])
		}
	}
}

// storedDefaults returns the default of each flag's definition.
func (g *guardedRelease) storedDefaults() (variants [len(loopFlags)]string) {
	for i, key := range loopFlags {
		if f, ok := g.environment().Flag(key); ok {
			variants[i] = f.Flag().Default.Variant
		}
	}
	return variants
}

// applyFiles applies the files as the CI job, and returns the guard that this started, or nil.
func (g *guardedRelease) applyFiles(options ...string) (hoisttest.Result, *model.Guard) {
	g.recordKills(killedAutomatically)
	began, before, revision := time.Now(), g.storedDefaults(), g.log.store.State().Index()
	// The job overwrites drift, so that guards also meet the repetition of a reverted write.
	options = append([]string{"apply", g.writeFile("flags.yaml", g.files.renderFile()), "--prune", "--keep-drift=false"}, options...)
	result := g.runCommand(g.ci, options...)
	var guard *model.Guard
	if guards := g.environment().Guards(); len(guards) > 0 && guards[0].Revision > revision {
		guard = guards[0]
	}
	for flag, variant := range g.files.variants {
		if guard != nil && variant != "" && variant != before[flag] {
			g.writes = append(g.writes, guardedWrite{guard.ID, began, flag, variant, !g.applied[variant]})
		}
		g.applied[variant] = true
	}
	g.checkMitigationsHold(began, applyEndsKill, applyRestoresReverted)
	return result, guard
}

// namedGuardCommand matches the commands that an error suggests for a guard.
var namedGuardCommand = regexp.MustCompile(`hoist (guard [a-z]+ \d+( --wait)?)`)

// runJob applies the files. A job that waits for its result must succeed in time, unless there is an incident.
func (g *guardedRelease) runJob() {
	if g.random.IntN(3) == 0 {
		g.applyFiles()
		return
	}
	began, hadSchedule := time.Now(), len(g.environment().Scheduled()) > 0
	result, guard := g.applyFiles("--wait")
	g.recordKills(killedAutomatically)
	if result.Code == 0 && time.Since(began) <= loopGuard+loopDetection || g.hasIncidentSince(began) {
		return
	}
	switch {
	case guard != nil && g.files.schedule && !hadSchedule:
		g.reportViolation(futureScheduleFails, "exit code %d", result.Code)
	case guard != nil:
		g.reportViolation(healthyWriteFails, "exit code %d after %s", result.Code, time.Since(began))
	default:
		for range loopFlags { // each flag can have a guard of its own
			if result.Code != 0 {
				g.followAdvice(result.Stderr)
				result, _ = g.applyFiles("--wait")
			}
		}
		if result.Code != 0 && !g.hasIncidentSince(began) {
			g.reportViolation(repeatedJobFails, "exit code %d", result.Code)
		}
	}
}

// followAdvice runs the guard commands that a job's error suggests, until one succeeds.
func (g *guardedRelease) followAdvice(stderr string) {
	_, advice, _ := strings.Cut(stderr, "try: ")
	for _, match := range namedGuardCommand.FindAllStringSubmatch(advice, -1) {
		args := strings.Fields(match[1])
		if g.runCommand(g.operator, args...).Code != 0 {
			continue
		}
		for _, w := range g.writes {
			if args[1] == "accept" && w.guard == args[2] {
				g.acceptedAt[w.variant] = time.Now()
			}
		}
		return
	}
}

// hasIncidentSince reports whether anything but a healthy write can have affected a guard that started at a time.
func (g *guardedRelease) hasIncidentSince(at time.Time) bool {
	return g.edgeLink.isCut() || g.kills != [len(loopFlags)]killOrigin{} || g.app.hasErrorsBetween(at.Add(-2*loopWindow), time.Now())
}

func (l *closedLoop) awaitGuards() {
	ended := l.awaitCondition(loopGuard+loopDetection, func() bool { return len(l.environment().RunningGuards()) == 0 })
	require.True(l.t, ended, "a guard runs after its end:\n%s", l.transcript.String())
}

// wasReverted reports whether a guard reverted a bad variant after a healthy baseline and before a time, and it was not accepted since.
func (g *guardedRelease) wasReverted(variant string, before time.Time) bool {
	return g.app.isBad(variant) && slices.ContainsFunc(g.writes, func(w guardedWrite) bool {
		guard, _ := g.environment().Guard(w.guard)
		return w.variant == variant && guard.Status == model.GuardReverted && guard.Ended <= before.UnixMilli() &&
			w.at.After(g.acceptedAt[variant]) && !g.app.hasErrorsBetween(w.at.Add(-loopWindow-2*loopInterval), w.at)
	})
}

// checkMitigationsHold checks that the command at a time did not bring back what was killed or reverted.
func (g *guardedRelease) checkMitigationsHold(at time.Time, endsKill, restoresReverted symptom) {
	for flag, key := range loopFlags {
		if g.kills[flag] == notKilled {
			g.checkNotServedAgain(at, flag, restoresReverted, func(variant string) bool { return g.wasReverted(variant, at) })
			continue
		}
		g.checkNotServedAgain(at, flag, endsKill, func(variant string) bool { return variant != "" && variant != "off" })
		if _, exists := g.environment().Flag(key); exists && !g.isKilled(flag) {
			g.kills[flag] = notKilled
		}
	}
}

// checkNotServedAgain reports a violation if the command at a time made a flag serve a mitigated variant for a whole detection. The actors
// wait meanwhile, so that no later command can be the cause.
func (g *guardedRelease) checkNotServedAgain(at time.Time, flag int, s symptom, isMitigated func(variant string) bool) {
	delivered, detected := at.Add(loopDelivery), at.Add(loopDetection)
	g.advanceTime(time.Until(delivered))
	variant := g.app.servedAt(flag, delivered)
	if variant == g.app.servedAt(flag, at) || !isMitigated(variant) {
		return
	}
	if !g.awaitCondition(time.Until(detected), func() bool {
		return slices.ContainsFunc(g.app.samplesBetween(delivered, detected),
			func(s trafficSample) bool { return s.served[flag] != variant })
	}) && !g.isStoppedAsFailedRepair(at, s) {
		g.reportViolation(s, "%s", variant)
	}
}

// isStoppedAsFailedRepair reports whether the command at a time may have been a repair, and its guard has then failed it. That concerns a
// write that repeats only a part of a failed one, and the unkill of a changed flag. The window of this metric cannot be shortened, so while
// it holds the earlier errors, a real repair looks the same. Reverting both at once would revert the usual fix of a commit to two flags.
func (g *guardedRelease) isStoppedAsFailedRepair(at time.Time, s symptom) bool {
	guards := g.environment().Guards()
	if len(guards) == 0 {
		return false
	}
	guard := guards[0]
	if before := guard.Metrics[0].Before; guard.Started < at.UnixMilli() || guard.Suspect != "" || before == nil ||
		before.Verdict != model.VerdictFailed || len(guard.Repeated) == 0 && s != unkillServesBad {
		return false
	}
	g.awaitGuards()
	guard, _ = g.environment().Guard(guard.ID)
	return guard.Failed > 0 || guard.FailingAndLive() || guard.Undone
}

// checkGuardResults compares the result of each guard with what users were served.
func (g *guardedRelease) checkGuardResults() {
	for _, w := range g.writes {
		guard, _ := g.environment().Guard(w.guard)
		end := time.UnixMilli(guard.Ended)
		if started := time.UnixMilli(guard.Started); started.After(w.at) { // it was measured again
			w.at = started
		}
		samples := g.app.samplesBetween(w.at, end)
		served, cutOff := 0, false
		for _, s := range samples {
			if cutOff = cutOff || s.cutOff; s.served[w.flag] == w.variant {
				served++
			}
		}
		var violated symptom
		switch passed, unserved := guard.Status == model.GuardPassed, 4*served < len(samples); {
		case passed && unserved && cutOff:
			violated = undeliveredWritePasses
		case passed && unserved:
			violated = replacedWritePasses
		case passed && g.app.isBad(w.variant):
			violated = badWritePasses
		case guard.Status == model.GuardReverted && w.isNew && !g.writesBadVariant(guard) && g.wasFailingBefore(w.at) &&
			!g.app.hasErrorsBetween(w.at.Add(loopDelivery), end) &&
			guard.Suspect == "": // this metric's window cannot be shortened, so repeating a whole failed write is reverted at once
			violated = repairReverted
		default:
			continue
		}
		g.reportViolation(violated, "guard %s of %s, which was served for %d of %d s: %s", guard.ID, w.variant, served, len(samples),
			guard.Reason)
	}
}

func (g *guardedRelease) writesBadVariant(guard *model.Guard) bool {
	return slices.ContainsFunc(g.writes, func(w guardedWrite) bool { return w.guard == guard.ID && g.app.isBad(w.variant) })
}

// wasFailingBefore reports whether the error ratio was too high for the last three intervals before a time.
func (g *guardedRelease) wasFailingBefore(at time.Time) bool {
	return !slices.ContainsFunc(g.app.samplesBetween(at.Add(-3*loopInterval), at), func(s trafficSample) bool {
		return g.app.errorRatio("", s.at) <= loopErrorLimit
	})
}
