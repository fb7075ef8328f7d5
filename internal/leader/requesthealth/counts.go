// Package requesthealth checks a rollout by the requests that SDKs have counted for its two variants, and by the crashes of their
// processes. It has no clock or I/O. "Request health" in rollout/DESIGN.md explains the rule.
package requesthealth

import "time"

// The layout of the counts, which sdk/spec/requests.md defines.
const (
	Groups  = 16
	Buckets = 12 // their upper bounds double, starting at firstBound; the last has none

	firstBound   = 25 * time.Millisecond
	hangingAfter = 30 * time.Second
)

// Tally counts requests. Each request is either in Durations or in Hanging.
type Tally struct {
	Durations [Buckets]uint64 `json:"durations,omitzero"`
	Hanging   uint64          `json:"hanging,omitzero"`
	Failed    uint64          `json:"failed,omitzero"` // can include late failures of requests that another Tally has
}

// Add adds the requests of other.
func (t *Tally) Add(other Tally) {
	for i, n := range other.Durations {
		t.Durations[i] += n
	}
	t.Hanging += other.Hanging
	t.Failed += other.Failed
}

func (t *Tally) requests() uint64 { return t.slowerThan(-1) }

// slowerThan returns the number of requests above the upper bound of a bucket, including the hanging ones.
func (t *Tally) slowerThan(bucket int) uint64 {
	slower := t.Hanging
	for _, n := range t.Durations[bucket+1:] {
		slower += n
	}
	return slower
}

// percentile95 returns the bucket that holds the 95th percentile, and false if that has no upper bound or there are no requests.
func (t *Tally) percentile95() (bucket int, ok bool) {
	for bucket := range Buckets - 1 {
		if 20*t.slowerThan(bucket) <= t.requests() {
			return bucket, t.requests() > 0
		}
	}
	return 0, false
}

// Counts holds the requests of both variants in one period.
type Counts struct {
	Candidate  [Groups]Tally `json:"candidate"` // by group of users
	Stable     Tally         `json:"stable"`
	WithoutKey uint64        `json:"withoutKey"` // requests that the split could not assign
}

// Add adds the requests of other.
func (c *Counts) Add(other *Counts) {
	for group := range Groups {
		c.Candidate[group].Add(other.Candidate[group])
	}
	c.Stable.Add(other.Stable)
	c.WithoutKey += other.WithoutKey
}

func (c *Counts) candidate() *Tally { return c.candidateWithout(-1) }

// candidateWithout returns the candidate's requests in all groups but one.
func (c *Counts) candidateWithout(excluded int) *Tally {
	var sum Tally
	for group := range Groups {
		if group != excluded {
			sum.Add(c.Candidate[group])
		}
	}
	return &sum
}

// Periods holds the counts of the two periods that are checked.
type Periods struct {
	AtWeight   Counts `json:"atWeight"`
	LastMinute Counts `json:"lastMinute"`
}

// Add adds the requests of other.
func (p *Periods) Add(other *Periods) {
	p.AtWeight.Add(&other.AtWeight)
	p.LastMinute.Add(&other.LastMinute)
}

const (
	slotLength = 10 * time.Second
	slotCount  = int(time.Minute / slotLength)
)

// Recorder accumulates the counts of one weight in a fixed amount of memory. Its methods take the time since any fixed moment in the
// past. The zero value is ready to use.
type Recorder struct {
	total Counts
	slots [slotCount]slot
}

type slot struct {
	number int
	counts Counts
}

// Add records counts that have just arrived.
func (r *Recorder) Add(now time.Duration, c *Counts) {
	number := int(now / slotLength)
	current := &r.slots[number%slotCount]
	if current.number != number {
		*current = slot{number: number}
	}
	current.counts.Add(c)
	r.total.Add(c)
}

// Read returns the counts so far. The last minute covers between 50 and 60 s.
func (r *Recorder) Read(now time.Duration) *Periods {
	p := &Periods{AtWeight: r.total}
	for i := range r.slots {
		if int(now/slotLength)-r.slots[i].number < slotCount {
			p.LastMinute.Add(&r.slots[i].counts)
		}
	}
	return p
}
