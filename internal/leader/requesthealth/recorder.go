package requesthealth

import "time"

const (
	slotLength = 10 * time.Second
	slotCount  = int(time.Minute / slotLength)
)

// Recorder accumulates one application's counts at one weight, in a bounded amount of memory. Its methods take the time since any fixed
// moment in the past.
type Recorder struct {
	created time.Duration
	total   slot
	slots   [slotCount]slot
}

type slot struct {
	number int
	counts *Counts // nil until there are any, because most applications do not evaluate the flag
	others Others
}

// NewRecorder returns the recorder for an application whose first report has just arrived.
func NewRecorder(now time.Duration) *Recorder { return &Recorder{created: now} }

// Add records counts that have just arrived.
func (r *Recorder) Add(now time.Duration, c *Counts, others Others) {
	number := int(now / slotLength)
	current := &r.slots[number%slotCount]
	if current.number != number {
		*current = slot{number: number}
	}
	current.add(c, others)
	r.total.add(c, others)
}

func (s *slot) add(c *Counts, others Others) {
	s.others.add(others)
	if s.counts != nil {
		s.counts.Add(c)
	} else if !c.IsEmpty() {
		s.counts = new(*c)
	}
}

// HasCounts reports whether a recorded request has evaluated the flag. r may be nil.
func (r *Recorder) HasCounts() bool { return r != nil && r.total.counts != nil }

// Read returns the counts so far. The last minute covers between 50 and 60 s.
func (r *Recorder) Read(now time.Duration) *Periods {
	p := &Periods{Age: now - r.created}
	r.total.addTo(&p.AtWeight, &p.OthersAtWeight)
	for i := range r.slots {
		if int(now/slotLength)-r.slots[i].number < slotCount {
			r.slots[i].addTo(&p.LastMinute, &p.OthersLastMinute)
		}
	}
	return p
}

func (s *slot) addTo(c *Counts, others *Others) {
	others.add(s.others)
	if s.counts != nil {
		c.Add(s.counts)
	}
}
