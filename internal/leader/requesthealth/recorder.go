package requesthealth

import "time"

const (
	slotLength = 10 * time.Second
	slotCount  = int(time.Minute / slotLength)

	maxPause = 24 * time.Hour // between the candidate's requests, before a wait for them is a lack of progress
)

// Recorder accumulates one application's counts at one weight, in a bounded amount of memory. Its methods take the time since any fixed
// moment in the past.
type Recorder struct {
	created     time.Duration
	risingUntil time.Duration  // maxPause after the last request with the candidate
	numbers     [slotCount]int // of the time that each slot covers

	lastHanging, lastResponse time.Duration // see Periods.HangingAgeMs; 0 without such a report

	// Each report is added to one slot. The last slot holds the expired ones.
	counts *[slotCount + 1]Counts // nil until there are any, because most applications do not evaluate the flag
	others [slotCount + 1]Others
}

// NewRecorder returns the recorder for an application whose first report has just arrived.
func NewRecorder(now time.Duration) *Recorder { return &Recorder{created: now} }

// Add records counts that have just arrived.
func (r *Recorder) Add(now time.Duration, c *Counts, others Others) {
	number := int(now / slotLength)
	slot := number % slotCount
	if r.numbers[slot] != number {
		r.expire(slot)
		r.numbers[slot] = number
	}
	if r.counts == nil && !c.IsEmpty() {
		r.counts = new([slotCount + 1]Counts)
	}
	if r.counts != nil {
		r.counts[slot].Add(c)
	}
	r.others[slot].add(others)
	if c.Candidate != (ByGroup{}) {
		r.risingUntil = now + maxPause
	}
	if c.Candidate.sum().Hanging > 0 {
		r.lastHanging = now
	}
	if c.hasResponse() || others.Requests > others.Failed {
		r.lastResponse = now
	}
}

func (r *Recorder) expire(slot int) {
	r.others[slotCount].add(r.others[slot])
	r.others[slot] = Others{}
	if r.counts != nil {
		r.counts[slotCount].Add(&r.counts[slot])
		r.counts[slot] = Counts{}
	}
}

// HasCounts reports whether a recorded request has evaluated the flag. r may be nil.
func (r *Recorder) HasCounts() bool { return r != nil && r.counts != nil }

// Read returns the counts so far. The last minute covers between 50 and 60 s.
func (r *Recorder) Read(now time.Duration) *Periods {
	p := &Periods{AgeMs: (now - r.created).Milliseconds(), IsRising: now < r.risingUntil}
	p.HangingAgeMs, p.ResponseAgeMs = ageMs(r.lastHanging, now), ageMs(r.lastResponse, now)
	for slot := range slotCount + 1 {
		r.addSlot(slot, &p.AtWeight, &p.OthersAtWeight)
		if slot < slotCount && int(now/slotLength)-r.numbers[slot] < slotCount {
			r.addSlot(slot, &p.LastMinute, &p.OthersLastMinute)
		}
	}
	return p
}

// ageMs returns the age of a report, which is at least 1, or 0 if there was no report.
func ageMs(reported, now time.Duration) int64 {
	if reported == 0 {
		return 0
	}
	return max((now - reported).Milliseconds(), 1)
}

func (r *Recorder) addSlot(slot int, c *Counts, others *Others) {
	others.add(r.others[slot])
	if r.counts != nil {
		c.Add(&r.counts[slot])
	}
}
