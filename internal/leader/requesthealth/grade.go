package requesthealth

import (
	"fmt"

	"github.com/hoistflags/hoist/fsm/model"
)

// minAffectedGroups is the number of groups that a symptom other than a failure must affect for a rollback.
const minAffectedGroups = 4

// grade is the kind of evidence that a comparison gives against the candidate. The most serious kind is the lowest.
type grade int

const (
	conclusive grade = iota
	confounded
	fewUsersFail
	doubledFailures
	fewUsersDiffer
	doubtful
	slowerOverall
	muchHigherMedian
	fewerRedirects
	harmless
)

const (
	rollBack = model.VerdictFailed
	wait     = model.VerdictUndecided
	pass     = model.VerdictSuccessful
)

// urgency specifies when a wait notifies operators.
type urgency int

const (
	never       urgency = iota
	whenDelayed         // once the wait delays a step, because more requests often end it earlier
	atOnce
)

// grades specifies which evidence rolls back, waits and passes. A comparison has the first grade whose predicate holds, and the most
// serious grade of all comparisons decides. waits.go adds the waits that do not come from a difference between the variants.
var grades = [...]struct {
	applies  func(*comparison) bool
	verdict  model.Verdict
	reason   Reason
	notifies urgency
}{
	conclusive:       {(*comparison).isConclusive, rollBack, "", never},
	confounded:       {(*comparison).isWorseForManyUsers, wait, Unattributed, atOnce},
	fewUsersFail:     {(*comparison).failsForFewUsers, wait, FewUsers, atOnce},
	doubledFailures:  {(*comparison).hasDoubledWithinMargin, wait, RareFailures, atOnce},
	fewUsersDiffer:   {(*comparison).isWorseForFewUsers, wait, FewUsers, whenDelayed},
	doubtful:         {(*comparison).isDoubtful, wait, HighRate, whenDelayed},
	slowerOverall:    {(*comparison).isSlowerOverall, wait, SlowerRequests, whenDelayed},
	muchHigherMedian: {(*comparison).hasMuchHigherMedian, wait, SlowerRequests, whenDelayed},
	fewerRedirects:   {(*comparison).hasFewerRedirects, wait, FewerRedirects, whenDelayed},
	harmless:         {func(*comparison) bool { return true }, pass, "", never},
}

func gradeOf(c *comparison) (g grade) {
	for !grades[g].applies(c) {
		g++
	}
	return g
}

// isConclusive reports whether only the candidate can explain the symptom.
func (c *comparison) isConclusive() bool {
	return c.isWorseForManyUsers() && c.describeOtherCause() == ""
}

// isWorseForManyUsers reports whether neither chance nor differences between users can explain the symptom.
func (c *comparison) isWorseForManyUsers() bool {
	return c.exceedsForManyUsers(c.allowance, significantG) && (c.measure.isFailure() || c.affectsMostGroups(minAffectedGroups))
}

func (c *comparison) failsForFewUsers() bool { return c.measure.isFailure() && c.isWorseForFewUsers() }

// hasDoubledWithinMargin reports whether failures are significantly more than twice as frequent, as when one rare route is broken.
func (c *comparison) hasDoubledWithinMargin() bool {
	return c.measure == failed && !c.lastMinute && c.settings.FailureMargin == nil && c.stable.all > 0 &&
		c.candidate.fraction() <= c.allowance && c.exceedsForManyUsers(2*c.stable.fraction(), significantG)
}

// isWorseForFewUsers reports whether a doubtful rate is significant, but comes from few groups. It needs the minimum of requests, because
// the first requests of any bad candidate come from few users.
func (c *comparison) isWorseForFewUsers() bool {
	if !c.isWorse() || !c.isDoubtful() || c.affectsMostGroups(minAffectedGroups) || c.judged < c.minRequests {
		return false
	}
	return !c.measure.isFailure() || c.candidate.withoutWorst(&c.groups).fraction() <= c.allowance
}

// isDoubtful reports whether the rate is too high for a pass, although chance or differences between users may explain it.
func (c *comparison) isDoubtful() bool {
	isAboveAllowance := c.hasFullSample() && c.candidate.fraction() > c.allowance
	if !isAboveAllowance && !c.isWorse() {
		return false
	}
	return c.measure.isFailure() || c.affectsMostGroups(1) || !c.lastMinute && c.exceedsForManyUsers(c.allowance, suspiciousG)
}

// isSlowerOverall reports whether the median and the 95th percentile are clearly higher. If durations vary widely, even tripling them
// keeps the rate above each bound within its allowance. A 95th percentile just below its bound can cross it by chance, so the rate above
// that bound must also exceed the allowance without the margin.
func (c *comparison) isSlowerOverall() bool {
	return c.checksMedian() && c.candidate.fraction() > max(c.margin, c.allowance-c.margin) &&
		c.areMostSlowerThan(c.baseline.percentile(50))
}

// hasMuchHigherMedian reports whether most requests take over four times the bound of the stable median. If only the fast pages have
// become slow, the 95th percentile is unchanged.
func (c *comparison) hasMuchHigherMedian() bool {
	bucket := c.baseline.percentile(50) + 2 // each bucket doubles the bound
	return c.checksMedian() && bucket < Buckets-1 && c.areMostSlowerThan(bucket)
}

// checksMedian reports whether this is the comparison of the 95th percentiles, which also stands for the medians.
func (c *comparison) checksMedian() bool {
	return c.measure >= slow && c.measure == c.stableMeasure && c.hasFullSample() && !c.BeforeVersion10
}

// areMostSlowerThan reports whether clearly more than half of the candidate's requests exceed the bound of a bucket.
func (c *comparison) areMostSlowerThan(bucket int) bool {
	m := slow + measure(bucket)
	return c.compare(c.sample, symptom{measure: m, stableMeasure: m}).exceedsForManyUsers(0.5+c.margin, suspiciousG)
}

// hasFewerRedirects reports whether redirects have become significantly rarer, as when a form rejects every submission. It is the test
// for a rise with the variants exchanged, and no single group of either variant can satisfy it.
func (c *comparison) hasFewerRedirects() bool {
	if c.measure != redirects || !c.hasFullSample() {
		return false
	}
	spread := c.baseline.spread(redirects)
	for _, group := range c.groups {
		rest := c.candidate.minus(group)
		if c.typical.fraction() <= c.allowanceOver(rest) ||
			rest.independent(spread).distance(c.typical.independent(spread)) < significantG {
			return false
		}
	}
	return true
}

// describeOtherCause describes why even a difference for many users does not roll back, or returns "".
func (c *comparison) describeOtherCause() string {
	switch {
	case c.atFullWeight() && c.measure == failed && c.candidate.fraction() <= c.maxFailureRate: // the stable counts are from another time
		return fmt.Sprintf("That is worse, but at full weight only failures above %s roll back", formatPercent(c.maxFailureRate))
	case c.Weight == 0 && c.measure.isStatus():
		return "Only rings have the new variant, and their users may differ from the others"
	}
	return ""
}

// explainWait returns the sentence that follows the rates of a comparison whose grade waits.
func (c *comparison) explainWait() string {
	switch c.grade {
	case confounded:
		return c.describeOtherCause()
	case fewUsersFail, fewUsersDiffer:
		return "Only a few users are affected so far, so the cause may be theirs or the release's"
	case doubledFailures:
		return "That is within the failureMargin, but more than twice as frequent, as if a rare route were broken"
	case slowerOverall:
		return "The median is higher too: " + c.describeMedians()
	case muchHigherMedian:
		return "The median is much higher: " + c.describeMedians()
	case fewerRedirects:
		return "That is far fewer, as if a form rejected its submissions"
	}
	return "That is above the allowance of " + formatPercent(c.allowance) + ", and a verdict needs more requests"
}

func (c *comparison) describeMedians() string {
	return c.counts.Candidate.sum().formatPercentile(50) + ", against " + c.baseline.formatPercentile(50)
}
