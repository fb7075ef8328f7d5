package server

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the closed-loop releases that happen during and just after incidents. Each one is a situation, a write, and something that
// follows the write.

const (
	incidentReleases = 4
	outsideErrors    = 0.12 // the error ratio of an outside incident; a bad variant adds 0.5
)

// incidentRelease holds the settings of one seed, and what is known about the current release.
type incidentRelease struct {
	*closedLoop
	shortenable, requested bool
	failureLimit           int

	variants    [len(loopFlags)]string
	disabled    bool // the first flag
	description string
	releases    int
}

// situation is what precedes a write.
type situation struct {
	name       string
	prepare    func(*incidentRelease)
	isOwn      bool // the first flag still serves a bad variant
	isOutside  bool // an outside incident continues
	mayHideBad bool // the table allows a bad write to stay
}

var situations = []situation{
	{name: "quiet", prepare: func(*incidentRelease) {}},
	{name: "just after a revert", prepare: func(r *incidentRelease) {
		healthy := r.variants
		r.commit(0, true)
		r.apply()
		r.awaitGuards()
		r.variants = healthy
	}},
	{name: "just after an undo", prepare: func(r *incidentRelease) {
		healthy := r.variants
		r.startOwnIncident()
		r.mustRunCommand(r.operator, "flag", "undo", loopFlags[0], "--yes")
		r.variants = healthy
	}},
	{name: "while a guard counts failures", isOwn: true, prepare: func(r *incidentRelease) {
		r.commit(0, true)
		r.apply()
	}},
	{name: "during an incident of the same flag", isOwn: true, mayHideBad: true, prepare: (*incidentRelease).startOwnIncident},
	{name: "during a long outside incident", isOutside: true, prepare: func(r *incidentRelease) {
		r.setOutside(outsideErrors)
		r.advanceTime(2 * time.Minute)
	}},
	{name: "during a new outside incident", isOutside: true, mayHideBad: true, prepare: func(r *incidentRelease) {
		r.setOutside(2 * outsideErrors)
		r.advanceTime(4 * loopInterval)
	}},
	{name: "just after an outside incident", mayHideBad: true, prepare: func(r *incidentRelease) {
		r.setOutside(pickOne(r.random, outsideErrors, 0.5))
		r.advanceTime(pickOne(r.random, 25*time.Second, 2*time.Minute))
		r.setOutside(0)
	}},
}

func (l *closedLoop) releaseAroundIncidents() {
	r := &incidentRelease{
		closedLoop: l, shortenable: l.random.IntN(3) > 0, requested: l.random.IntN(2) == 0, failureLimit: pickOne(l.random, 0, 0, 3),
		variants: firstCommit().variants,
	}
	url := "http://metrics.test/ratio"
	if r.shortenable {
		url += "?from={{time.unixMs - 30s}}"
	}
	l.addNote("# shortenable=%t requested=%t failureLimit=%d", r.shortenable, r.requested, r.failureLimit)
	l.mustRunCommand(l.operator, "template", "put", "standard", "--default", "--no-request-health", "-f", l.writeFile("t.yaml", fmt.Sprintf(
		`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [{name: errors, scope: global, interval: %s,
  failureLimit: %d, failureCondition: result > %v, web: {url: %q}}]}}}`, loopInterval, r.failureLimit, loopErrorLimit, url)))
	r.apply("--guard", "off")
	if !r.requested {
		l.mustRunCommand(l.operator, "env", "policy", "--guard", loopGuard.String())
	}
	l.startTraffic(1, 1)
	for range incidentReleases {
		r.advanceTime(6 * time.Minute) // longer than a window is presumed to be
		r.release(pickOne(l.random, situations...))
		r.awaitGuards()
		r.setOutside(0)
		r.disabled = false
		r.commit(0, false)
		r.commit(1, false)
		r.apply("--guard", "off")
	}
}

func (r *incidentRelease) setOutside(ratio float64) {
	r.addNote("# outside errors: %v", ratio)
	r.app.mu.Lock()
	defer r.app.mu.Unlock()
	r.app.outside = ratio
}

func (r *incidentRelease) startOwnIncident() {
	r.commit(0, true)
	r.apply("--guard", "off")
	lengths := []time.Duration{45 * time.Second, 2 * time.Minute}
	if r.shortenable { // otherwise the window understates a new incident, and a partial repair does not show as one
		lengths = append(lengths, 8*time.Second)
	}
	r.advanceTime(pickOne(r.random, lengths...))
}

// commit gives a flag a new default, and returns it.
func (r *incidentRelease) commit(flag int, bad bool) string {
	r.releases++
	r.variants[flag] = variantName(loopFlags[flag], r.releases)
	r.app.setBad(r.variants[flag], bad)
	r.addNote("# commit: %s, bad=%t", r.variants[flag], bad)
	return r.variants[flag]
}

// apply runs the CI job without waiting, and returns the ID of the guard that it may have started.
func (r *incidentRelease) apply(options ...string) string {
	const maxReleases = 6 * incidentReleases
	file := "flags:\n"
	for i, flag := range loopFlags {
		file += fmt.Sprintf(`  - {key: %s, description: %q, type: string, enabled: %t, "off": "off", default: %s, variants: [`,
			flag, r.description, i > 0 || !r.disabled, r.variants[i])
		for release := range maxReleases {
			file += fmt.Sprintf("{key: %s, value: %[1]s}, ", variantName(flag, release))
		}
		file += "{key: \"off\", value: \"off\"}]}\n"
	}
	if r.requested && len(options) == 0 {
		options = []string{"--guard", loopGuard.String()}
	}
	r.mustRunCommand(r.ci, append([]string{"apply", r.writeFile("flags.yaml", file)}, options...)...)
	return model.GuardID(r.environment().DeclaredRevision())
}

// release makes one write in a situation, and checks what users are served afterwards.
func (r *incidentRelease) release(s situation) {
	r.addNote("# situation: %s", s.name)
	s.prepare(r)
	r.advanceTime(pickOne(r.random, time.Second, 7*time.Second, 12*time.Second))
	kind := pickOne(r.random, "bad", "bad", "healthy", "healthy")
	if s.isOwn {
		kind = pickOne(r.random, kind, kind, "disable", "partial repair")
	}
	r.addNote("# write: %s", kind)
	served := "off"
	if r.disabled = kind == "disable"; !r.disabled {
		served = r.commit(0, kind == "bad")
	}
	if kind == "partial repair" {
		r.app.mu.Lock()
		r.app.flaky[served] = pickOne(r.random, 0.06, 0.3)
		r.app.mu.Unlock()
	}
	began, id := time.Now(), r.apply()
	isDescribed := r.random.IntN(3) == 0 && r.describeLater(served)
	r.advanceTime(loopGuard + loopDetection + loopDelivery)
	r.awaitGuards()
	g, isGuarded := r.environment().Guard(id)
	if !isGuarded { // the default guard exempts a disable
		g = &model.Guard{Status: model.GuardPassed}
	}
	r.addNote("# guard %s: %s: %s %s", id, g.Status, g.Reason, g.Conflict)
	if record, _ := r.environment().Flag(loopFlags[0]); isDescribed && record.Flag().Description != r.description {
		r.reportViolation(laterEditLost, "guard %s", id)
	}
	r.check(s, kind, g, r.app.servedAt(0, time.Now()) == served, began)
}

// describeLater corrects the descriptions soon after a write, unless that was reverted by then.
func (r *incidentRelease) describeLater(served string) bool {
	r.advanceTime(loopDelivery)
	if r.app.servedAt(0, time.Now()) != served || len(r.environment().RunningGuards()) == 0 {
		return false
	}
	r.description = fmt.Sprint("release ", r.releases)
	r.apply("--guard", "off")
	return true
}

func (r *incidentRelease) check(s situation, kind string, g *model.Guard, isServed bool, began time.Time) {
	servesBad := r.app.isBad(r.app.servedAt(0, time.Now()))
	switch {
	case kind == "bad" && g.Status == model.GuardPassed:
		r.reportViolation(badWritePasses, "%s", s.name)
	case kind == "bad" && servesBad && !s.mayHideBad:
		r.reportViolation(badWriteStays, "%s", s.name)
	case kind == "bad" && isServed && !g.FailingAndLive():
		r.reportViolation(badWriteIsQuiet, "%s", s.name)
	case kind == "bad":
	case !isServed && (kind == "disable" || kind == "healthy" && !s.isOutside || kind == "partial repair" && s.mayHideBad):
		if !r.wasHealthyUntil(began) || r.shortenable { // a fixed window blames a write for errors that it had not shown yet
			r.reportViolation(repairReverted, "%s, %s", kind, s.name)
		}
	case kind == "healthy" && !isServed && !r.requested:
		r.reportViolation(healthyWriteReverted, "%s", s.name)
	case kind == "healthy" && !s.isOutside && g.Status != model.GuardPassed:
		r.reportViolation(healthyWriteFails, "%s", s.name)
	}
}

// wasHealthyUntil reports whether the last sample before a time can have been healthy.
func (r *incidentRelease) wasHealthyUntil(at time.Time) bool {
	return r.app.errorRatio("", at.Add(-loopInterval)) <= loopErrorLimit
}
