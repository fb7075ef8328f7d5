package requesthealth

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// Reason identifies a wait that may need an operator. Operators are notified once for each reason and weight.
type Reason string

// The reasons.
const (
	SharedFailure  Reason = "shared failure"
	Unattributed   Reason = "unclear cause"
	HighRate       Reason = "high rate"
	FewUsers       Reason = "few users"
	RareFailures   Reason = "rare failures"
	SlowerRequests Reason = "slower requests"
	FewerRedirects Reason = "fewer redirects"
	LongRequests   Reason = "long requests"
	OtherFailures  Reason = "other failures"
	Absence        Reason = "absent application"
	MissingServer  Reason = "missing server"
	NoRequests     Reason = "no requests"
	NoKeys         Reason = "no keys"
)

// IsCritical reports whether users are harmed while the rollout waits.
func (r Reason) IsCritical() bool { return r == SharedFailure }

// findWait returns the most serious cause for which a candidate that has not failed cannot pass, or nil.
func (j *judge) findWait() *finding {
	for _, find := range []func() *finding{
		j.findSharedFailure, j.findAbsence, j.findSignificantRise, j.findLongRequests, j.findOtherFailures,
		j.findMissingKeys, j.findTooFewRequests, j.findDifference, j.findHighFailureRate, j.findTooLittleTime,
	} {
		if f := find(); f != nil {
			return f
		}
	}
	return nil
}

func (c *comparison) waitFor(reason Reason, explanation string) *finding {
	f := &finding{text: c.String() + ". " + explanation, reason: reason, comparison: c}
	if reason != "" {
		f.text, f.allow = f.text+c.describeLog(), c.measure.allowedBy()
	}
	return f
}

func (j *judge) findSharedFailure() *finding {
	recent, limit := j.failures(true), formatPercent(j.maxFailureRate)
	spread := recent.baseline.spread(failed)
	switch {
	case recent.candidate.fraction() <= j.maxFailureRate:
	case !j.atFullWeight() && recent.stable.independent(spread).clearlyExceeds(j.maxFailureRate):
		return recent.waitFor(SharedFailure, "Both variants fail more often than the maxFailureRate of "+limit)
	case j.atFullWeight() && !recent.isWorse() && recent.candidate.clearlyExceeds(j.maxFailureRate):
		return recent.waitFor(SharedFailure, "The difference may be chance, but the rate is above the maxFailureRate of "+limit)
	}
	return nil
}

// findDifference finds the most serious difference between the variants, if its grade waits.
func (j *judge) findDifference() *finding {
	row := grades[j.worst.grade]
	if row.verdict != wait {
		return nil
	}
	if row.notifies == whenDelayed {
		row.reason = j.onceStepIsDue(row.reason)
	}
	c := j.worst
	if !c.measure.isFailure() { // failures matter more, and accepting the other symptom would not end the wait
		c = cmp.Or(j.find(func(c *comparison) bool { return c.measure.isFailure() && grades[c.grade].verdict == wait }), c)
	}
	return c.waitFor(row.reason, c.explainWait())
}

// findSignificantRise finds a difference that is reported even before the candidate has enough requests.
func (j *judge) findSignificantRise() *finding {
	if j.worst.grade >= doubtful {
		return nil
	}
	return j.findDifference()
}

// findLongRequests finds an application in which a request that never ends looks like any other.
func (j *judge) findLongRequests() *finding {
	c := j.find(func(c *comparison) bool {
		hasFinished := c.application != allApplications && j.Presence[c.application].HasFinished
		return c.measure == hanging && !c.lastMinute && c.stable.fraction() > 0.5 && !hasFinished
	})
	if c == nil || allows(j.settings, rolloutrule.AllowSlow) {
		return nil
	}
	return &finding{
		text:   c.String() + ". Requests that take so long cannot be compared, and may never end",
		reason: LongRequests, allow: rolloutrule.AllowSlow, comparison: c,
	}
}

// showsRecovery reports whether the last minute is evidence that earlier failures have ended, and not only their traffic.
func (j *judge) showsRecovery(recent rate) bool {
	return recent.fraction() <= j.maxFailureRate && recent.all >= float64(j.minRequests)
}

// findOtherFailures finds an application whose requests fail outside the comparison, such as those to the handler of a new form.
func (j *judge) findOtherFailures() *finding {
	if allows(j.settings, rolloutrule.AllowOther) {
		return nil
	}
	rateOf := func(others Others, c *Counts) rate {
		return newRate(others.Failed, others.Requests+c.Stable.Requests()+c.Candidate.sum().Requests())
	}
	for _, name := range slices.Sorted(maps.Keys(j.Applications)) {
		p := j.Applications[name]
		failures, period := rateOf(p.OthersLastMinute, &p.LastMinute), "in the last minute"
		if !failures.clearlyExceeds(j.maxFailureRate) && !j.showsRecovery(failures) {
			failures, period = rateOf(p.OthersAtWeight, &p.AtWeight), "at this weight"
		}
		if !failures.clearlyExceeds(j.maxFailureRate) {
			continue
		}
		return &finding{
			text: fmt.Sprintf("%s of the requests of %s failed outside the comparison %s (%.0f of %.0f). They have no variant, "+
				"but the release may be the cause%s", formatPercent(failures.fraction()), name, period, failures.bad, failures.all,
				j.adviseSearch(name, "other")),
			allow: rolloutrule.AllowOther, reason: j.onceStepIsDue(OtherFailures), row: otherRow, others: failures,
		}
	}
	return nil
}

// minKeylessRequests is the number of requests after which a rollout reports that none had a key.
const minKeylessRequests = 100

// findMissingKeys finds a rollout whose split cannot assign any request, as when a config is read without a context.
func (j *judge) findMissingKeys() *finding {
	c := &j.total.AtWeight
	if c.WithoutKey < minKeylessRequests || c.Stable.Requests()+c.Candidate.sum().Requests() > 0 {
		return nil
	}
	return &finding{reason: NoKeys, row: requestsRow, text: fmt.Sprintf(
		"None of %d requests had %s in its context, so none gets %s below 100 %%. Add that attribute to the context",
		c.WithoutKey, j.By, j.Candidate)}
}

// expectsRequests reports whether the candidate's count has risen within maxPause. Its first request at a weight gets as much time, if the
// split has assigned any request in this attempt.
func (j *judge) expectsRequests() bool {
	return j.total.IsRising || j.TimeAtWeight < maxPause && (j.total.AtWeight.Stable.Requests() > 0 || j.Reference != nil)
}

func (j *judge) findTooFewRequests() *finding {
	f := &finding{row: requestsRow, progresses: j.judged < j.minRequests && j.expectsRequests()}
	isSilent := j.total.LastMinute.IsEmpty() && j.TimeAtWeight >= time.Minute && j.LostServer == ""
	switch {
	case isSilent && j.judged >= j.minRequests:
		f.reason = NoRequests
		f.text = "No request was reported in the last minute. Check that the application responds and has traffic"
		if j.worst.grade != harmless {
			f.text += ". Before that, " + j.worst.String() + ". " + j.worst.explainWait()
		}
	case isSilent && !f.progresses:
		f.reason = NoRequests
		f.text = fmt.Sprintf("No request was reported in the last minute, and the variant %s has %d of %d requests. "+
			"Check that the application has the middleware, responds and has traffic, "+
			"and search its log for `flag %s was evaluated outside a request`",
			j.Candidate, j.judged, j.minRequests, j.Flag)
	case j.judged < j.minRequests:
		f.text = fmt.Sprintf("Waiting for requests with %s: %d of %d requests so far", j.Candidate, j.judged, j.minRequests)
		if n := j.total.AtWeight.WithoutKey; n > 0 {
			f.text += fmt.Sprintf(", not counting %d without %s", n, j.By)
		}
		if j.total.AtWeight.Candidate.sum().WarmUp > 0 {
			f.text += ". Those during the initialDelay do not count"
		}
	default:
		return nil
	}
	return f
}

// findHighFailureRate finds a candidate that has not shown that it stays within maxFailureRate.
func (j *judge) findHighFailureRate() *finding {
	atWeight, recent, limit := j.failures(false), j.failures(true), formatPercent(j.maxFailureRate)
	reason := j.onceStepIsDue(HighRate)
	switch {
	case recent.candidate.all == 0:
		return &finding{text: fmt.Sprintf("Waiting for requests with %s: there were none in the last minute", j.Candidate)}
	case recent.candidate.fraction() > j.maxFailureRate:
		return recent.waitFor(reason, fmt.Sprintf("Waiting until at most %s fail", limit))
	case atWeight.candidate.fraction() > j.maxFailureRate && !j.showsRecovery(recent.candidate):
		return atWeight.waitFor(reason, fmt.Sprintf("Waiting until at most %s fail, at this weight or in a minute with %d requests",
			limit, j.minRequests))
	}
	return nil
}

// onceStepIsDue returns the reason if the wait delays a step, and otherwise "".
func (j *judge) onceStepIsDue(reason Reason) Reason {
	if !j.IsStepDue || j.TimeAtWeight < MinTimeAtWeight {
		return ""
	}
	return reason
}

func (j *judge) findTooLittleTime() *finding {
	if j.TimeAtWeight < MinTimeAtWeight {
		return &finding{
			text: fmt.Sprintf("Waiting %g s at this percentage, to detect hanging requests", MinTimeAtWeight.Seconds()),
		}
	}
	if j.LostServer != "" {
		return &finding{text: fmt.Sprintf("Waiting up to a minute for the clients of server %s, which does not respond", j.LostServer)}
	}
	if names := j.applicationsIn(Starting, Lagging, Silent, Stuck); len(names) > 0 {
		return &finding{text: fmt.Sprintf("Waiting until %s has served this weight for %g s", names[0], MinTimeAtWeight.Seconds())}
	}
	return nil
}

// findAbsence finds an application that is away for longer than its reports take. A candidate that blocks a process also blocks the
// requests that would show it, and in Node even the reports.
func (j *judge) findAbsence() *finding {
	names := j.applicationsIn(Lagging, Silent, Stuck)
	if len(names) == 0 || j.TimeAtWeight < silentAfter || j.LostServer != "" {
		return nil
	}
	name, f := names[0], &finding{reason: Absence}
	switch state := j.Presence[name].State; {
	case j.MissingServer != "":
		f.reason = MissingServer
		f.text = fmt.Sprintf("Server %s does not respond, and may have the reports of the application %s", j.MissingServer, name)
	case state == Lagging:
		f.text = fmt.Sprintf("The application %s has not received this weight; `hoist clients` shows its processes", name)
	case state == Stuck:
		f.text = fmt.Sprintf("The application %s has stopped reporting requests after one that took over 30 s. It is blocked, or has no "+
			"work; a worker shows the latter by calling flush after its job", name)
	default:
		f.text = fmt.Sprintf("The application %s has stopped reporting without closing its client. It has ended, is cut off, "+
			"or is blocked", name)
	}
	if until := j.Presence[name].Until; !until.IsZero() {
		f.text += ". This wait ends by " + until.UTC().Format("15:04:05 MST")
	}
	return f
}

// applicationsIn returns the sorted names of the applications in some states.
func (j *judge) applicationsIn(states ...State) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(j.Presence)), func(name string) bool {
		return !slices.Contains(states, j.Presence[name].State)
	})
}
