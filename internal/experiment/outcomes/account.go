package outcomes

import (
	"math"
	"time"
)

// Late is the delay between the end of a user's window and the counting of that user, with the default grace period.
const Late = 2 * time.Minute

// DefaultCapacity is the default of Config.Capacity.
const DefaultCapacity = 5_000_000

// tick is the resolution of stored times. A uint32 of ticks covers 13 years.
const tick = 100 * time.Millisecond

// Metric specifies how the outcomes of one metric are counted.
type Metric struct {
	Window time.Duration // starts at the user's first exposure
	Grace  time.Duration // how long after the window events are still accepted; 0: 105 s
	Sums   bool          // sum each user's values; otherwise count only whether the user had an outcome

	// The following fields apply only if Sums is set.
	Cap        int64 // largest magnitude of a user's value per denominator event, in millionths; 0: none
	PerOutcome bool  // every outcome is also a denominator event, as in revenue per order
}

// DenominatorValue is the Value of an outcome that only counts towards the denominator of a ratio metric.
const DenominatorValue = math.MinInt64

// Config specifies what an account counts. It is fixed for the account's lifetime.
type Config struct {
	Start   time.Time // no event is older
	Arms    int       // at most 250
	Metrics []Metric
	// Capacity is the account's capacity in users plus outcomes; 0 means DefaultCapacity. Above it, users are sampled by hash, which
	// affects
	// all arms equally.
	Capacity int
	// Tolerance is how long before the first exposure an outcome may be dated and still count. Timestamps come from different clocks, and
	// some have only whole seconds.
	Tolerance time.Duration
	// TrackArms makes the account remember the users who were exposed to more than one arm.
	TrackArms bool
	// Breakdown has the names of the attributes by which users are grouped.
	Breakdown []string
}

// Exposure records that a user was served an arm.
type Exposure struct {
	User uint64 // hash of the user's ID
	Arm  int
	At   time.Time
}

// Outcome records an event of a user, such as a purchase or an error.
type Outcome struct {
	User   uint64
	Metric int // its index in Config.Metrics
	At     time.Time
	Value  int64  // in millionths; used only with Metric.Sums
	Event  uint32 // deduplication key among the user's outcomes
}

// Effect describes how an event changed an account.
type Effect int

// The effects. Only events that are Kept need to be persisted to rebuild the totals.
const (
	Kept     Effect = iota // the event added information
	Repeated               // the event was redundant
	Outside                // the outcome is after the user's window
	OtherArm               // the user was exposed to another arm first, and stays in that arm
	LeftOut                // the user is not in the account's sample
)

// Account holds the exposures and outcomes of one experiment's users. It is not safe for concurrent use.
type Account struct {
	cfg      Config
	base     time.Time // time of tick 0: the start of the slot that contains Config.Start
	users    map[uint64]userState
	exposed  map[uint32][]uint64 // users by the slot of their first exposure, until all metrics have counted them
	early    map[uint32][]uint64 // users by the slot of an outcome that precedes any known exposure
	outcomes []outcome           // pool of all outcomes; each user's outcomes form a linked list
	free     uint32              // head of the free list in outcomes; 0: empty
	used     int                 // outcomes in use
	limit    uint64              // users with a hash above it are not in the sample

	indexes map[uint64]outcomeIndex // of the users with more than maxScan outcomes
	indexed int                     // entries of all indexes

	attributes attributeTable

	perArm      []int64             // exposed users
	severalArms map[uint64]struct{} // users; only with Config.TrackArms. See MarkWrongArm for those without an exposure

	exposedToSeveral int    // users in severalArms who have an exposure
	peakUsers        int    // highest size of the users map, which never releases memory
	earliest         uint32 // the earliest exposure, in ticks, including those that are left out; never: none
	unmatchedFrom    uint32 // ticks; DropUnmatched has dropped earlier outcomes
}

// userState is compact because an account holds millions. With its key, map overhead and entry in exposed, a user costs 28 to 47 bytes.
type userState struct {
	first         uint32 // time of the first exposure in ticks, or never
	armAndOutcome uint32 // 8 bits: the arm; 24 bits: index of the newest outcome, 0 if there is none
}

const maxOutcomes = 1<<24 - 1

func newUserState(first uint32, arm uint8, outcomes uint32) userState {
	return userState{first, uint32(arm)<<24 | outcomes}
}

func (s userState) arm() uint8       { return uint8(s.armAndOutcome >> 24) }
func (s userState) outcomes() uint32 { return s.armAndOutcome & maxOutcomes }

// outcome is one event of one user. A user's outcomes form a list, newest first, that is linked by indexes into Account.outcomes.
type outcome struct {
	value  int64  // in millionths
	at     uint32 // see outcomeTicks
	next   uint32 // next outcome of the same user, or of the free list
	event  uint32 // as Outcome.Event
	metric uint8  // its index in Config.Metrics
}

// never is userState.first for a user who has outcomes but no known exposure.
const never = math.MaxUint32

// New returns an empty account.
func New(cfg Config) *Account {
	if cfg.Capacity == 0 {
		cfg.Capacity = DefaultCapacity
	}
	cfg.Capacity = min(cfg.Capacity, maxOutcomes-1)
	// Index 0 of outcomes is reserved to mean "none".
	return &Account{
		cfg:      cfg,
		base:     cfg.Start.Truncate(slot),
		users:    map[uint64]userState{},
		exposed:  map[uint32][]uint64{},
		early:    map[uint32][]uint64{},
		outcomes: make([]outcome, 1),
		limit:    math.MaxUint64,
		earliest: never,
		perArm: make([]int64,
			cfg.Arms),
		severalArms: map[uint64]struct{}{},
		indexes:     map[uint64]outcomeIndex{},
	}
}

// Users returns the number of users in the account.
func (a *Account) Users() int { return len(a.users) }

// SampleRate returns the sample rate: 1, or less after the account reached its capacity.
func (a *Account) SampleRate() float64 { return float64(a.limit) / math.MaxUint64 }

// ticks converts a time to ticks. Times before the account's base map to 0.
func (a *Account) ticks(t time.Time) uint32 {
	return uint32(min(max(t.Sub(a.base)/tick, 0), never-1))
}

func (a *Account) time(ticks uint32) time.Time { return a.base.Add(time.Duration(ticks) * tick) }

// outcomeTicks returns the stored time of an outcome. It is later by the tolerance, and window is longer by the same amount, so the
// tolerance moves only the start of the window.
func (a *Account) outcomeTicks(t time.Time) uint32 { return a.ticks(t.Add(a.cfg.Tolerance)) }

func (a *Account) window(metric uint8) uint32 {
	return uint32(min((a.cfg.Metrics[metric].Window+a.cfg.Tolerance)/tick, never/2))
}

// Expose records an exposure. A user's earliest exposure determines the arm, regardless of the order of arrival.
func (a *Account) Expose(e Exposure) Effect {
	at, arm := a.ticks(e.At), uint8(e.Arm)
	a.earliest = min(a.earliest, at)
	if e.User > a.limit {
		return LeftOut
	}
	p, known := a.users[e.User]
	if known && p.first != never {
		if a.cfg.TrackArms && arm != p.arm() {
			a.markSeveralArms(e.User)
		}
		// Simultaneous exposures are ordered by arm, so that the result is deterministic.
		if at > p.first || at == p.first && arm >= p.arm() {
			if arm != p.arm() {
				return OtherArm
			}
			return Repeated
		}
		a.perArm[p.arm()]--
	} else if _, marked := a.severalArms[e.User]; marked {
		a.exposedToSeveral++
	}
	a.perArm[arm]++
	// The user also remains listed in the slot of a later exposure that arrived first. Blocks skips that entry.
	if s := at / slotTicks; !known || p.first == never || p.first/slotTicks != s {
		a.exposed[s] = append(a.exposed[s], e.User)
	}
	a.dropIndex(e.User)
	a.users[e.User] = newUserState(at, arm, a.pruneOutcomes(at, p.outcomes()))
	a.shrink()
	return Kept
}

// RecordOutcome records an outcome. It may arrive before the user's exposure.
func (a *Account) RecordOutcome(o Outcome) Effect {
	if o.User > a.limit {
		return LeftOut
	}
	added := outcome{value: o.Value, at: a.outcomeTicks(o.At), event: o.Event, metric: uint8(o.Metric)}
	if !a.cfg.Metrics[o.Metric].Sums {
		added.value = 0 // only the occurrence matters
	}
	p, known := a.users[o.User]
	if !known {
		p.first = never
	}
	if p.first != never && added.at >= p.first && added.at-p.first > a.window(added.metric) {
		return Outside
	}
	i := a.findOutcome(o.User, p, a.duplicateKey(p, &added))
	switch {
	case i == 0:
		added.next = p.outcomes()
		i = a.allocOutcome(added)
		a.users[o.User] = newUserState(p.first, p.arm(), i)
	case added.at >= a.outcomes[i].at:
		return Repeated
	default: // the earlier time counts, regardless of the order of arrival
		added.next = a.outcomes[i].next
		a.outcomes[i] = added
	}
	a.indexOutcome(o.User, p, i)
	if added.at < p.first {
		s := added.at / slotTicks
		a.early[s] = append(a.early[s], o.User)
	}
	a.shrink()
	return Kept
}

// allocOutcome stores an outcome in the pool and returns its index.
func (a *Account) allocOutcome(o outcome) uint32 {
	a.used++
	if i := a.free; i != 0 {
		a.free = a.outcomes[i].next
		a.outcomes[i] = o
		return i
	}
	a.outcomes = append(a.outcomes, o)
	return uint32(len(a.outcomes) - 1)
}

// freeOutcome returns an outcome's index to the free list.
func (a *Account) freeOutcome(i uint32) {
	a.used--
	a.outcomes[i] = outcome{next: a.free}
	a.free = i
}

// pruneOutcomes drops the outcomes that cannot count after a user's first exposure has changed. It returns the new head of the list.
func (a *Account) pruneOutcomes(exposed, outcomes uint32) uint32 {
	if outcomes == 0 {
		return 0
	}
	earliest := map[uint8]uint32{} // by rate metric: index of the outcome to keep
	for i := outcomes; i != 0; i = a.outcomes[i].next {
		o := a.outcomes[i]
		if best, ok := earliest[o.metric]; o.at >= exposed && !a.cfg.Metrics[o.metric].Sums && (!ok || o.at < a.outcomes[best].at) {
			earliest[o.metric] = i
		}
	}
	return a.filterOutcomes(outcomes, func(i uint32, o outcome) bool {
		if o.at < exposed {
			return true // an earlier exposure may still arrive
		}
		return o.at-exposed <= a.window(o.metric) && (a.cfg.Metrics[o.metric].Sums || earliest[o.metric] == i)
	})
}

// filterOutcomes drops the outcomes of a list for which retain returns false, and returns the new head.
func (a *Account) filterOutcomes(first uint32, retain func(uint32, outcome) bool) uint32 {
	var kept uint32
	for i := first; i != 0; {
		o := a.outcomes[i]
		if retain(i, o) {
			a.outcomes[i].next = kept
			kept = i
		} else {
			a.freeOutcome(i)
		}
		i = o.next
	}
	return kept
}
