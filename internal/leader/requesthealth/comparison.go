package requesthealth

import (
	"fmt"
	"strings"
)

// minStableGroups is the number of stable groups with requests from which the worst group can be left out.
const minStableGroups = 4

// sample holds the requests of both variants in one period, for one application or for all.
type sample struct {
	application  string // allApplications, or one that is checked alone
	lastMinute   bool
	counts       *Counts
	baseline     baseline
	stableGroups *ByGroup // the requests of the baseline; nil at 100 %
}

// comparison compares the rates of one symptom in a sample.
type comparison struct {
	*judge
	*sample
	symptom

	groups            groupRates // of the candidate
	candidate, stable rate
	typical           rate    // the stable rate from which the allowance is derived
	allowance         float64 // the highest rate with which the candidate can pass
	grade             grade   // set by addComparisons
}

func (j *judge) compare(in *sample, s symptom) *comparison {
	c := &comparison{judge: j, sample: in, symptom: s, groups: s.measure.ratesOf(&in.counts.Candidate), allowance: j.maxFailureRate}
	c.candidate, c.stable = c.groups.sum(), s.stableMeasure.rateOf(&in.baseline.Tally)
	c.typical = c.stable
	if s.measure.isStatus() && in.stableGroups != nil { // one poller that is always rejected must not excuse the candidate
		if groups := s.measure.ratesOf(in.stableGroups); groups.countActive() >= minStableGroups {
			c.typical = c.stable.withoutWorst(&groups)
		}
	}
	if c.stable.all > 0 {
		c.allowance = s.allowanceOver(c.typical)
	}
	return c
}

// hasFullSample reports whether the comparison covers the whole weight, and minRequests of the candidate.
func (c *comparison) hasFullSample() bool {
	return !c.lastMinute && c.candidate.all >= float64(c.minRequests)
}

// exceeds reports whether a rate of the candidate is above a limit, and above the stable rate by at least minG. The
// candidate's spread is limited to the stable one, because a candidate that breaks some users would otherwise excuse itself.
func (c *comparison) exceeds(candidate rate, limit, minG float64) bool {
	if c.stable.all == 0 {
		return candidate.clearlyExceeds(limit)
	}
	spread := c.baseline.spread(c.stableMeasure)
	return candidate.fraction() > max(limit, c.stable.fraction()) &&
		candidate.independent(min(c.groups.spread(), spread)).distance(c.stable.independent(spread)) >= minG
}

// exceedsForManyUsers reports whether the candidate exceeds a limit whichever group is left out, which one user cannot cause.
func (c *comparison) exceedsForManyUsers(limit, minG float64) bool {
	for _, group := range c.groups {
		if !c.exceeds(c.candidate.minus(group), limit, minG) {
			return false
		}
	}
	return c.exceeds(c.candidate, limit, minG)
}

// isWorse reports whether the candidate significantly exceeds its allowance.
func (c *comparison) isWorse() bool { return c.exceeds(c.candidate, c.allowance, significantG) }

// affectsMostGroups reports whether most groups with requests, and at least the given number, are above the allowance.
func (c *comparison) affectsMostGroups(atLeast int) bool {
	affected := c.countAffectedGroups()
	return 2*affected > c.groups.countActive() && affected >= atLeast
}

func (c *comparison) countAffectedGroups() (affected int) {
	for _, group := range c.groups {
		if group.fraction() > c.allowance {
			affected++
		}
	}
	return affected
}

// describeFewUsers returns a sentence, after a full stop, if the bad requests come from few groups although others had requests.
func (c *comparison) describeFewUsers() string {
	if c.countAffectedGroups() >= minAffectedGroups || c.affectsMostGroups(1) {
		return ""
	}
	return ". Only a few users were affected, so check whether their requests fail with " + c.Stable + " too"
}

// String describes both rates, as in "21 % of requests with on failed in shop (63 of 300), against 0.5 % with off (14 of 2700)".
func (c *comparison) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s of requests with %s %s", formatPercent(c.candidate.fraction()), c.Candidate, c.measure.predicate())
	if c.application != allApplications {
		text.WriteString(" in " + c.application)
	}
	if c.lastMinute {
		text.WriteString(" in the last minute")
	}
	fmt.Fprintf(&text, " (%.0f of %.0f), against ", c.candidate.bad, c.candidate.all)
	if c.stable.all == 0 {
		return text.String() + "a limit of " + formatPercent(c.allowance)
	}
	stable := c.measure.rateOf(&c.baseline.Tally) // at the candidate's bound, which is easier to read
	fmt.Fprintf(&text, "%s with %s", formatPercent(stable.fraction()), c.Stable)
	if c.atFullWeight() {
		text.WriteString(" at the previous weight")
	}
	fmt.Fprintf(&text, " (%.0f of %.0f)", stable.bad, stable.all)
	if rate := c.candidate.fraction(); rate > c.allowance && rate <= c.allowanceOver(c.stable) {
		fmt.Fprintf(&text, ", or %s without its most affected users", formatPercent(c.typical.fraction()))
	}
	return text.String()
}

// describeLog returns a sentence that names the log with the bad requests, after a full stop. Of several applications, it names the one
// with the most bad requests beyond its own stable rate.
func (c *comparison) describeLog() string {
	if c.grade == fewerRedirects { // no request is bad
		return ""
	}
	application, most := c.application, 0.0
	for _, name := range c.compared {
		own := c.compare(c.sampleOf(name, c.lastMinute), c.symptom)
		excess := own.candidate.bad - own.candidate.all*own.stable.fraction()
		if c.application == allApplications && (application == allApplications || excess > most) {
			application, most = name, excess
		}
	}
	if c.measure >= slow && firstMuchSlower.rateOf(c.Applications[application].AtWeight.Candidate.sum()).bad == 0 {
		return ". The requests are those of " + application // SDKs log only slower ones
	}
	return c.adviseSearch(application, c.measure.logKind())
}
