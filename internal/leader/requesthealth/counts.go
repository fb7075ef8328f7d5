// Package requesthealth checks a rollout by the requests that SDKs have counted for its two variants, and by the crashes of their
// processes. It has no clock or I/O. "Request health" in rollout/DESIGN.md explains the rule.
package requesthealth

import (
	"cmp"
	"time"
)

// The layout of the counts, which sdk/spec/requests.md defines.
const (
	Groups  = 16
	Buckets = 12 // their upper bounds double, starting at firstBound; the last has none

	firstBound   = 25 * time.Millisecond
	hangingAfter = 30 * time.Second
)

// Tally counts requests. Each request is in one of Durations, Untimed and Hanging. Servers of different releases exchange and store its
// JSON, like that of Counts and Periods, so fields can only be added.
type Tally struct {
	Durations [Buckets]uint64 `json:"durations,omitzero"`
	Hanging   uint64          `json:"hanging,omitzero"`
	Failed    uint64          `json:"failed,omitzero"` // can include late failures of requests that another Tally has

	Untimed        uint64 `json:"untimed,omitzero"`        // requests whose duration is not compared: without a key, or during a warm-up
	UntimedHanging uint64 `json:"untimedHanging,omitzero"` // such requests in Hanging
	WarmUp         uint64 `json:"warmUp,omitzero"`         // requests that do not count towards minRequests

	Classified   uint64 `json:"classified,omitzero"` // requests with a key for which the next three counts are known
	ClientErrors uint64 `json:"4xx,omitzero"`
	Redirects    uint64 `json:"redirects,omitzero"`
	Abandoned    uint64 `json:"abandoned,omitzero"`
}

// Add adds the requests of other.
func (t *Tally) Add(other *Tally) {
	for i, n := range other.Durations {
		t.Durations[i] += n
	}
	t.Hanging += other.Hanging
	t.Failed += other.Failed
	t.Untimed += other.Untimed
	t.UntimedHanging += other.UntimedHanging
	t.WarmUp += other.WarmUp
	t.Classified += other.Classified
	t.ClientErrors += other.ClientErrors
	t.Redirects += other.Redirects
	t.Abandoned += other.Abandoned
}

// DiscardDurations keeps the requests, but excludes them from the comparison of durations.
func (t *Tally) DiscardDurations() {
	t.Untimed, t.UntimedHanging = t.Requests()-t.Hanging, t.Hanging
	t.Durations = [Buckets]uint64{}
}

// Requests returns the number of requests.
func (t *Tally) Requests() uint64 { return t.timed() + t.Untimed + t.UntimedHanging }

func (t *Tally) timed() uint64 { return t.slowerThan(-1) }

// slowerThan returns the number of timed requests above the upper bound of a bucket, including the hanging ones.
func (t *Tally) slowerThan(bucket int) uint64 {
	slower := t.Hanging - t.UntimedHanging
	for _, n := range t.Durations[bucket+1:] {
		slower += n
	}
	return slower
}

// percentile returns the bucket that holds a percentile of the timed requests. The last bucket includes the hanging ones.
func (t *Tally) percentile(percent uint64) (bucket int) {
	for bucket < Buckets-1 && 100*t.slowerThan(bucket) > (100-percent)*t.timed() {
		bucket++
	}
	return bucket
}

// ByGroup holds the requests of one variant by group of users.
type ByGroup [Groups]Tally

func (g *ByGroup) add(other *ByGroup) {
	if *other == (ByGroup{}) { // an entry of a report has only one variant
		return
	}
	for group := range g {
		g[group].Add(&other[group])
	}
}

func (g *ByGroup) sum() *Tally {
	var sum Tally
	for group := range g {
		sum.Add(&g[group])
	}
	return &sum
}

// Counts holds the requests of both variants in one period.
type Counts struct {
	Candidate     ByGroup `json:"candidate"`
	Stable        Tally   `json:"stable"`
	StableGroups  ByGroup `json:"stableGroups,omitzero"`  // the requests of Stable, by group
	WithoutKey    uint64  `json:"withoutKey"`             // requests that the split could not assign
	StableKeyless Tally   `json:"stableKeyless,omitzero"` // their results, which are part of the reference for 100 %
}

// Add adds the requests of other.
func (c *Counts) Add(other *Counts) {
	c.Candidate.add(&other.Candidate)
	c.StableGroups.add(&other.StableGroups)
	c.Stable.Add(&other.Stable)
	c.WithoutKey += other.WithoutKey
	c.StableKeyless.Add(&other.StableKeyless)
}

// AddGroup adds the requests of one group and variant.
func (c *Counts) AddGroup(isCandidate bool, group int, t *Tally) {
	if isCandidate {
		c.Candidate[group].Add(t)
	} else {
		c.StableGroups[group].Add(t)
		c.Stable.Add(t)
	}
}

// IsEmpty reports whether no request has evaluated the flag.
func (c *Counts) IsEmpty() bool { return *c == Counts{} }

// hasResponse reports whether any request has ended without hanging.
func (c *Counts) hasResponse() bool {
	all := c.Candidate.sum()
	all.Add(&c.Stable)
	all.Add(&c.StableKeyless)
	return all.Requests() > all.Hanging
}

// Others counts the requests of an application outside the comparison.
type Others struct {
	Requests uint64 `json:"requests"`
	Failed   uint64 `json:"failed"`
}

func (o *Others) add(other Others) {
	o.Requests += other.Requests
	o.Failed += other.Failed
}

// Periods holds the counts of the two periods that are checked.
type Periods struct {
	AtWeight   Counts `json:"atWeight,omitzero"`
	LastMinute Counts `json:"lastMinute,omitzero"`

	OthersAtWeight   Others `json:"othersAtWeight,omitzero"`
	OthersLastMinute Others `json:"othersLastMinute,omitzero"`

	AgeMs int64 `json:"ageMs,omitzero"` // of the first report at this weight

	IsRising bool `json:"isRising,omitzero"` // a request with the candidate was reported within maxPause

	// The ages of the newest reports of a hanging request with the candidate, and of any response. They are 0 without such a report.
	HangingAgeMs  int64 `json:"hangingAgeMs,omitzero"`
	ResponseAgeMs int64 `json:"responseAgeMs,omitzero"`
}

// Add adds the requests of other.
func (p *Periods) Add(other *Periods) {
	p.AtWeight.Add(&other.AtWeight)
	p.LastMinute.Add(&other.LastMinute)
	p.OthersAtWeight.add(other.OthersAtWeight)
	p.OthersLastMinute.add(other.OthersLastMinute)
	p.AgeMs = max(p.AgeMs, other.AgeMs)
	p.IsRising = p.IsRising || other.IsRising
	newest := func(a, b int64) int64 { return cmp.Or(min(a, b), a, b) }
	p.HangingAgeMs, p.ResponseAgeMs = newest(p.HangingAgeMs, other.HangingAgeMs), newest(p.ResponseAgeMs, other.ResponseAgeMs)
}

// endsWithHanging reports whether a request has hung with the candidate, and no response is known to have followed. A response in the same
// round of reports has followed, because the hanging request began 30 s earlier.
func (p *Periods) endsWithHanging() bool {
	hasResponded := p.ResponseAgeMs > 0 && p.ResponseAgeMs <= p.HangingAgeMs+reportInterval.Milliseconds()
	return p.AtWeight.Candidate.sum().Hanging > 0 && !hasResponded
}
