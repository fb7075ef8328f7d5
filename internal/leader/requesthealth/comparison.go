package requesthealth

import (
	"fmt"
	"strings"
)

// stableFactor is how many times the stable rate the candidate may have, before the margin is added.
const stableFactor = 1.5

// symptom is a way in which a request can be bad.
type symptom int

const (
	failed symptom = iota
	hanging
	slow
)

// comparison compares the rates of one symptom, in one period, for one application or for all.
type comparison struct {
	*judge
	symptom     symptom
	application string // allApplications, or one that is checked alone
	lastMinute  bool
	counts      *Counts
	stableTally Tally
	slowBucket  int // a request is slow if it is above this bucket
}

func (c *comparison) rateOf(t *Tally) rate {
	switch c.symptom {
	case failed:
		return rate{t.Failed, max(t.Failed, t.requests())}
	case hanging:
		return rate{t.Hanging, t.requests()}
	}
	return rate{t.slowerThan(c.slowBucket), t.requests()}
}

func (c *comparison) candidate() rate { return c.rateOf(c.counts.candidate()) }
func (c *comparison) stable() rate    { return c.rateOf(&c.stableTally) }

// allowance returns the highest rate with which the candidate can pass.
func (c *comparison) allowance() float64 {
	switch {
	case c.stable().all == 0:
		return c.maxFailureRate
	case c.symptom == slow:
		return stableFactor*c.stable().fraction() + c.slowMargin
	}
	return stableFactor*c.stable().fraction() + c.failureMargin
}

// isWorse reports whether a rate of the candidate exceeds the allowance, and chance cannot explain the difference.
func (c *comparison) isWorse(candidate rate) bool {
	if c.stable().all == 0 {
		return candidate.clearlyExceeds(c.allowance())
	}
	return candidate.fraction() > c.allowance() && candidate.differsFrom(c.stable())
}

// isWorseForManyUsers reports whether the candidate is worse whichever group is left out, which one user cannot cause.
func (c *comparison) isWorseForManyUsers() bool {
	for group := range Groups {
		if !c.isWorse(c.rateOf(c.counts.candidateWithout(group))) {
			return false
		}
	}
	return c.isWorse(c.candidate())
}

// isWorseForFewUsers reports whether the candidate is worse, but within its allowance without one group. It needs the minimum of requests,
// because the first requests of any bad candidate come from few users.
func (c *comparison) isWorseForFewUsers() bool {
	if !c.isWorse(c.candidate()) || c.total.AtWeight.candidate().requests() < c.minRequests {
		return false
	}
	for group := range Groups {
		if c.rateOf(c.counts.candidateWithout(group)).fraction() <= c.allowance() {
			return true
		}
	}
	return false
}

// rollsBack reports whether the comparison fails the metric. At 100 % the stable counts are from another time, so a few more failures
// may have another cause.
func (c *comparison) rollsBack() bool {
	mayHaveOtherCause := c.AtFullWeight && c.symptom == failed && c.candidate().fraction() <= c.maxFailureRate
	return !mayHaveOtherCause && c.isWorseForManyUsers()
}

// String describes both rates, as in "21 % of requests with on failed (63 of 300), against 0.5 % with off (14 of 2700)".
func (c *comparison) String() string {
	var text strings.Builder
	candidate, stable := c.candidate(), c.stable()
	fmt.Fprintf(&text, "%s of requests with %s %s", formatPercent(candidate.fraction()), c.Candidate, c.describeSymptom())
	if c.application != allApplications {
		text.WriteString(" in " + c.application)
	}
	if c.lastMinute {
		text.WriteString(" in the last minute")
	}
	fmt.Fprintf(&text, " (%d of %d), against ", candidate.bad, candidate.all)
	if stable.all == 0 {
		return text.String() + "a limit of " + formatPercent(c.allowance())
	}
	fmt.Fprintf(&text, "%s with %s", formatPercent(stable.fraction()), c.Stable)
	if c.AtFullWeight {
		text.WriteString(" at the previous weight")
	}
	fmt.Fprintf(&text, " (%d of %d)", stable.bad, stable.all)
	return text.String()
}

func (c *comparison) describeSymptom() string {
	switch c.symptom {
	case failed:
		return "failed"
	case hanging:
		return fmt.Sprintf("had no response after %g s", hangingAfter.Seconds())
	}
	return fmt.Sprintf("took over %d ms", (firstBound << c.slowBucket).Milliseconds())
}
