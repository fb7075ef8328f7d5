package server

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

// This file has the closed-loop releases of several teams, whose guards overlap each other or an outage. Their metric has scrapes, and
// may have little traffic or be a recording rule.

const (
	teamWindow       = time.Minute
	teamGuard        = 6 * time.Minute
	backgroundErrors = 0.004
)

// guardPager receives the critical notifications of guards once it is enabled.
type guardPager struct {
	isEnabled atomic.Bool
	summaries sync.Map // the newest, by subject
}

func (p *guardPager) Listens() bool { return p.isEnabled.Load() }

func (p *guardPager) Listeners(e *notify.Event) []string {
	if notify.SeverityOf(e.Type) != notify.Critical {
		return nil
	}
	return []string{"pager"}
}

func (p *guardPager) Deliver(_ context.Context, n *fsm.Notification) error {
	var data struct{ Summary string }
	err := json.Unmarshal(n.Data, &data)
	p.summaries.Store(n.Subject, data.Summary)
	return err
}

var restoreCommand = regexp.MustCompile("`hoist (flag restore [^`]+)`")

// revertCommandOf returns the arguments of the revert that the last critical notification of a guard suggests, or nil.
func (p *guardPager) revertCommandOf(guard string) []string {
	summary, _ := p.summaries.Load("guard/" + guard)
	if match := restoreCommand.FindStringSubmatch(fmt.Sprint(summary)); match != nil {
		return strings.Fields(match[1])
	}
	return nil
}

// teamRelease holds the settings of one seed.
type teamRelease struct {
	incidentRelease
	interval time.Duration
	duration time.Duration // of a guard
	unused   []string      // the flags that no write has changed yet
}

// teamWrite is the release of a new variant of one flag.
type teamWrite struct{ flag, variant, guard string }

var teamScenarios = []func(*teamRelease){
	(*teamRelease).releaseBadAfterHealthy, (*teamRelease).releaseBadAfterHealthy, (*teamRelease).releaseAfterSlowFailure,
	(*teamRelease).releaseBeforeOutage, (*teamRelease).releaseAfterOutage, (*teamRelease).releaseBadAsOutageEnds,
	(*teamRelease).releaseBadAfterRepair, (*teamRelease).releaseHangingVariant,
}

func (l *closedLoop) releaseFromSeveralTeams() {
	r, url := newTeamRelease(l), "http://metrics.test/scraped"
	if r.shortenable {
		url += "?from={{time.unixMs - 60s}}"
	}
	r.start(fmt.Sprintf("failureCondition: result > %v, web: {url: %q}", loopErrorLimit, url))
	pickOne(l.random, teamScenarios...)(r)
}

func newTeamRelease(l *closedLoop) *teamRelease {
	r := &teamRelease{
		incidentRelease: incidentRelease{
			closedLoop: l, shortenable: l.random.IntN(4) > 0, requested: l.random.IntN(3) == 0, failureLimit: pickOne(l.random, 0, 0, 2),
		},
		interval: pickOne(l.random, 5*time.Second, 15*time.Second),
		duration: teamGuard,
		unused:   []string{"cart", "search", "login", "billing", "mail", "feed"},
	}
	l.app.teamFlags, l.app.hanging = r.unused, "none"
	l.app.scrape, l.app.requestGap = pickOne(l.random, time.Second, 15*time.Second, 15*time.Second), pickOne(l.random, 1, 1, 20)
	l.pager.isEnabled.Store(true)
	return r
}

// start creates the flags and the template, and starts the traffic. metric has the condition and the provider as YAML.
func (r *teamRelease) start(metric string) {
	l, file := r.closedLoop, "flags:\n"
	l.addNote("# %s", metric)
	l.addNote("# shortenable=%t requested=%t failureLimit=%d interval=%s scrape=%s requestGap=%d",
		r.shortenable, r.requested, r.failureLimit, r.interval, l.app.scrape, l.app.requestGap)
	for _, flag := range r.unused {
		file += fmt.Sprintf(`  - {key: %s, type: string, enabled: true, "off": "off", default: %[1]s-0, `+
			`variants: {"off": "off", %[1]s-0: %[1]s-0, %[1]s-1: %[1]s-1, %[1]s-2: %[1]s-2}}`+"\n", flag)
	}
	l.mustRunCommand(l.ci, "apply", l.writeFile("flags.yaml", file))
	l.mustRunCommand(l.operator, "template", "put", "standard", "--default", "--no-request-health", "-f", l.writeFile("t.yaml", fmt.Sprintf(
		`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [{name: errors, scope: global, interval: %s,
  failureLimit: %d, %s}]}}}`, r.interval, r.failureLimit, metric)))
	if !r.requested {
		l.mustRunCommand(l.operator, "env", "policy", "--guard", r.duration.String())
	}
	l.startTraffic(1, 1)
	r.waitBetween(70, 100)
}

// waitBetween lets a random number of seconds pass.
func (r *teamRelease) waitBetween(least, most int) {
	r.advanceTime(time.Duration(least+r.random.IntN(most-least+1)) * time.Second)
}

func (r *teamRelease) setErrors(variant string, ratio float64) {
	r.addNote("# errors of %s: %v", variant, ratio)
	r.app.mu.Lock()
	defer r.app.mu.Unlock()
	r.app.flaky[variant] = ratio
}

func (r *teamRelease) pickBadRatio() float64 { return pickOne(r.random, 0.09, 0.2, 0.6) }

// writeNextFlag releases a variant of another team's flag, with which a ratio of all requests fail.
func (r *teamRelease) writeNextFlag(errors float64) teamWrite {
	w := teamWrite{flag: r.unused[0], variant: variantName(r.unused[0], 1)}
	r.unused = r.unused[1:]
	r.setErrors(w.variant, errors)
	return r.sendWrite(w)
}

func (r *teamRelease) sendWrite(w teamWrite) teamWrite {
	args := []string{"flag", "set", w.flag, "--default", w.variant}
	if r.requested {
		args = append(args, "--guard", r.duration.String())
	}
	r.mustRunCommand(r.ci, args...)
	w.guard = r.environment().Guards()[0].ID
	return w
}

func (r *teamRelease) isServed(w teamWrite) bool {
	return r.sdk.String(w.flag, "", evaluator.NewContext("user")) == w.variant
}

// awaitResult returns the guard of a write when it has ended, and its notifications are delivered.
func (r *teamRelease) awaitResult(w teamWrite) (g *model.Guard) {
	ended := r.awaitCondition(2*teamGuard, func() bool {
		g, _ = r.environment().Guard(w.guard)
		return g.Status != model.GuardRunning
	})
	require.True(r.t, ended, "guard %s does not end:\n%s", w.guard, r.transcript.String())
	r.advanceTime(loopDelivery)
	r.addNote("# guard %s of %s: %s at %s: %s", g.ID, w.flag, g.Status, time.UnixMilli(g.Ended).Sub(r.began), g.Reason)
	return g
}

// checkBadWrite requires that a bad write is reverted. If another failure may hide it, the operator may have to do that as advised.
func (r *teamRelease) checkBadWrite(w teamWrite, mayBeHidden bool) {
	if r.awaitResult(w); !r.isServed(w) {
		return
	}
	if !mayBeHidden {
		r.reportViolation(badWriteStays, "%s", w.variant)
	}
	if command := r.pager.revertCommandOf(w.guard); command != nil {
		r.mustRunCommand(r.operator, append(command, "--yes")...) // another user's write has taken the earlier variant
		r.advanceTime(loopDelivery)
	}
	if r.isServed(w) {
		r.reportViolation(noWorkingAdvice, "%s", w.variant)
	}
}

// detectionTime returns how long a guard may need to measure a failure that has just begun.
func (r *teamRelease) detectionTime() time.Duration {
	return teamWindow + r.app.scrape + time.Duration(r.failureLimit+1)*r.interval + loopDelivery
}

func (r *teamRelease) releaseBadAfterHealthy() {
	var healthy []teamWrite
	for range 1 + r.random.IntN(3) {
		r.waitBetween(0, 20)
		healthy = append(healthy, r.writeNextFlag(0))
	}
	r.waitBetween(61, pickOne(r.random, 90, 315)) // the older guards may be about to end
	if r.random.IntN(3) == 0 {
		r.writeNextFlag(0)
		r.waitBetween(0, 20)
	}
	bad := r.writeNextFlag(r.pickBadRatio())
	if r.checkBadWrite(bad, false); r.random.IntN(3) == 0 { // the job runs again
		r.waitBetween(1, 90)
		r.checkBadWrite(r.sendWrite(bad), false)
	}
	for _, w := range healthy {
		g := r.awaitResult(w)
		if r.shortenable && (!r.isServed(w) || g.Status != model.GuardPassed) {
			r.reportViolation(establishedWriteFails, "%s", w.variant)
		}
		if other, _ := r.environment().Guard(bad.guard); g.Ended > other.Started && !strings.Contains(g.Concurrent, bad.flag) {
			r.reportViolation(otherWriteUnnamed, "%s: %s", w.variant, g.Concurrent)
		}
	}
}

func (r *teamRelease) releaseAfterSlowFailure() {
	slow := r.writeNextFlag(0)
	r.waitBetween(30, 100)
	for range r.random.IntN(3) {
		r.writeNextFlag(0)
		r.waitBetween(5, 70)
	}
	r.setErrors(slow.variant, r.pickBadRatio())
	began := time.Now()
	for range r.random.IntN(4) {
		r.waitBetween(5, 50)
		r.writeNextFlag(0)
	}
	r.checkBadWrite(slow, false)
	g, _ := r.environment().Guard(slow.guard)
	if took := time.UnixMilli(g.Ended).Sub(began); took > time.Duration(1+g.Recheck.Round)*(r.detectionTime()+r.interval) {
		r.reportViolation(badWriteStays, "%s was reverted only after %s", slow.variant, took)
	}
}

// releaseBeforeOutage has an outage that begins and ends during two guards. It may revert both writes, but blames at most the newer one.
func (r *teamRelease) releaseBeforeOutage() {
	older := r.writeNextFlag(0)
	r.waitBetween(30, 60)
	r.writeNextFlag(0)
	r.waitBetween(31, 120)
	r.setOutside(r.pickBadRatio())
	r.waitBetween(10, 120)
	r.setOutside(0)
	if g := r.awaitResult(older); g.Blamed && r.shortenable {
		r.reportViolation(bystanderBlamed, "%s", older.variant)
	}
}

func (r *teamRelease) releaseAfterOutage() {
	r.setOutside(pickOne(r.random, 0.3, 0.9))
	r.waitBetween(20, 120)
	r.setOutside(0)
	ended := time.Now()
	r.waitBetween(15, 75)
	if r.random.IntN(2) == 0 {
		isEndVisible := r.shortenable && r.app.requestGap == 1 && time.Since(ended) > max(2*r.app.scrape, teamWindow/8)+r.interval
		r.checkBadWrite(r.writeNextFlag(0.15), !isEndVisible)
		return
	}
	if w := r.writeNextFlag(0); r.awaitResult(w).Status != model.GuardPassed && r.shortenable && r.app.requestGap == 1 {
		r.reportViolation(healthyWriteFails, "%s", w.variant)
	}
}

// releaseBadAsOutageEnds makes a bad write look like a partial repair.
func (r *teamRelease) releaseBadAsOutageEnds() {
	r.setOutside(0.3)
	r.waitBetween(60, 150)
	bad := r.writeNextFlag(r.pickBadRatio())
	r.waitBetween(1, 200)
	r.setOutside(0)
	r.checkBadWrite(bad, true)
}

func (r *teamRelease) releaseBadAfterRepair() {
	r.setErrors(variantName(r.unused[0], 0), 0.09)
	r.waitBetween(150, 200)
	repair := r.writeNextFlag(0)
	r.waitBetween(120, 200)
	if r.random.IntN(2) == 0 {
		r.checkBadWrite(r.writeNextFlag(0.6), false)
	} else {
		r.setOutside(0.6)
		if r.advanceTime(r.detectionTime()); r.pager.revertCommandOf(repair.guard) == nil {
			r.reportViolation(lateAlarm, "%s", repair.variant)
		}
		r.setOutside(pickOne(r.random, 0, 0.6))
	}
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
}

func (r *teamRelease) releaseHangingVariant() {
	r.app.mu.Lock()
	r.app.hanging = variantName(r.unused[0], 1)
	r.app.mu.Unlock()
	w := r.writeNextFlag(0)
	if r.advanceTime(teamWindow + loopDelivery); !r.shortenable { // hoist does not know that window, and waits for two empty results
		r.advanceTime(2 * r.interval)
	}
	if r.pager.revertCommandOf(w.guard) == nil {
		r.reportViolation(lateAlarm, "%s", w.variant)
	}
	r.checkBadWrite(w, true)
}
