package requesthealth

import (
	"fmt"
	"strings"
)

// minAffectedGroups is the number of groups that a symptom other than a failure must affect for a rollback.
const minAffectedGroups = 4

// sample holds the requests of both variants in one period, for one application or for all.
type sample struct {
	application string // allApplications, or one that is checked alone
	lastMinute  bool
	counts      *Counts
	baseline    baseline
}

// comparison compares the rates of one symptom in a sample.
type comparison struct {
	*judge
	*sample
	symptom

	groups            groupRates // of the candidate
	candidate, stable rate
	allowance         float64 // the highest rate with which the candidate can pass
}

func (j *judge) compare(in *sample, s symptom) *comparison {
	c := &comparison{judge: j, sample: in, symptom: s, groups: s.measure.ratesOf(&in.counts.Candidate), allowance: j.maxFailureRate}
	c.candidate, c.stable = c.groups.sum(), s.stableMeasure.rateOf(&in.baseline.Tally)
	if stable := c.stable.fraction(); c.stable.all > 0 {
		c.allowance = stable + min(stable, 1-stable)/2 + s.margin
	}
	return c
}

// exceeds reports whether a rate of the candidate is above a limit, and differs from the stable rate by at least minG. The
// candidate's spread is limited to the stable one, because a candidate that breaks some users would otherwise excuse itself.
func (c *comparison) exceeds(candidate rate, limit, minG float64) bool {
	if c.stable.all == 0 {
		return candidate.clearlyExceeds(limit)
	}
	spread := c.baseline.spread(c.stableMeasure)
	return candidate.fraction() > limit &&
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

func (c *comparison) isWorse() bool { return c.exceeds(c.candidate, c.allowance, significantG) }
func (c *comparison) isWorseForManyUsers() bool {
	return c.exceedsForManyUsers(c.allowance, significantG)
}

// affectsMostGroups reports whether most groups with requests, and at least the given number, are above the allowance.
func (c *comparison) affectsMostGroups(atLeast int) bool {
	affected, active := 0, 0
	for _, group := range c.groups {
		if group.all > 0 {
			active++
		}
		if group.fraction() > c.allowance {
			affected++
		}
	}
	return 2*affected > active && affected >= atLeast
}

// isConclusive reports whether differences between users cannot explain the symptom.
func (c *comparison) isConclusive() bool {
	return c.isWorseForManyUsers() && (c.measure.isFailure() || c.affectsMostGroups(minAffectedGroups))
}

// describeOtherCause describes why even a conclusive difference does not roll back, or returns "".
func (c *comparison) describeOtherCause() string {
	switch {
	case c.atFullWeight() && c.measure == failed && c.candidate.fraction() <= c.maxFailureRate: // the stable counts are from another time
		return fmt.Sprintf("That is worse, but at full weight only failures above %s roll back", formatPercent(c.maxFailureRate))
	case c.Weight == 0 && (c.measure == clientErrors || c.measure == redirects):
		return "Only rings have the new variant, and their users may differ from the others"
	}
	return ""
}

func (c *comparison) rollsBack() bool { return c.isConclusive() && c.describeOtherCause() == "" }

// isDoubtful reports whether the comparison keeps the metric from passing.
func (c *comparison) isDoubtful() bool {
	isAboveAllowance := !c.lastMinute && c.candidate.all >= float64(c.minRequests) && c.candidate.fraction() > c.allowance
	if !isAboveAllowance && !c.isWorse() {
		return false
	}
	return c.measure.isFailure() || c.affectsMostGroups(1) || !c.lastMinute && c.exceedsForManyUsers(c.allowance, suspiciousG)
}

// isWorseForFewUsers reports whether a significant difference holds the rollout, but comes from few groups. It needs the minimum of
// requests, because the first requests of any bad candidate come from few users.
func (c *comparison) isWorseForFewUsers() bool {
	if !c.isWorse() || !c.isDoubtful() || c.affectsMostGroups(minAffectedGroups) || c.judged < c.minRequests {
		return false
	}
	for _, group := range c.groups {
		if c.candidate.minus(group).fraction() <= c.allowance {
			return true
		}
	}
	return !c.measure.isFailure()
}

// hasDoubledWithinMargin reports whether failures are significantly more than twice as frequent, as when one rare route is broken.
func (c *comparison) hasDoubledWithinMargin() bool {
	return c.measure == failed && !c.lastMinute && c.settings.FailureMargin == nil && c.stable.all > 0 &&
		c.candidate.fraction() <= c.allowance && c.exceedsForManyUsers(2*c.stable.fraction(), significantG)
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
	return text.String()
}

// describeLog returns a sentence that names the log with the bad requests, after a full stop. Of several applications, it names the one
// with the most bad requests beyond its own stable rate.
func (c *comparison) describeLog() string {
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
	return c.adviseSearch(application)
}
