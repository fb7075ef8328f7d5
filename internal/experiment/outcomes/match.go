package outcomes

import (
	"slices"
	"time"
)

// Match relates an outcome to the first exposure of its user that is known so far.
type Match int

// The matches. An exposure that arrives later can change any of them.
const (
	NotExposed Match = iota
	BeforeExposure
	InWindow
	AfterWindow
)

// Match returns how an outcome relates to its user's first exposure. It does not change the account.
func (a *Account) Match(o Outcome) Match {
	p, known := a.users[o.User]
	switch at := a.outcomeTicks(o.At); {
	case !known || p.first == never:
		return NotExposed
	case at < p.first:
		return BeforeExposure
	case at-p.first > a.window(uint8(o.Metric)):
		return AfterWindow
	}
	return InWindow
}

// FirstExposure returns the first exposure of a user that is known so far. Its time is rounded down to a tenth of a second.
func (a *Account) FirstExposure(user uint64) (Exposure, bool) {
	p, known := a.users[user]
	if !known || p.first == never {
		return Exposure{}, false
	}
	return Exposure{User: user, Arm: int(p.arm()), At: a.time(p.first)}, true
}

// Exposed returns the number of users by the arm of their first exposure, and the number exposed to several arms (see Config.TrackArms).
func (a *Account) Exposed() (perArm []int64, severalArms int64) {
	return slices.Clone(a.perArm), int64(a.exposedToSeveral)
}

// ExposedBefore reports whether the account has received any exposure that is dated before t.
func (a *Account) ExposedBefore(t time.Time) bool { return a.earliest < a.ticks(t) }

// MarkWrongArm records that a user was reported with an arm that is not assigned to that user. Together with an exposure, earlier or
// later, the user counts as exposed to several arms. It returns Kept, Repeated or LeftOut.
func (a *Account) MarkWrongArm(user uint64) Effect {
	switch {
	case user > a.limit:
		return LeftOut
	case !a.markSeveralArms(user):
		return Repeated
	}
	a.shrink()
	return Kept
}

func (a *Account) markSeveralArms(user uint64) (added bool) {
	if _, marked := a.severalArms[user]; marked {
		return false
	}
	a.severalArms[user] = struct{}{}
	if p, known := a.users[user]; known && p.first != never {
		a.exposedToSeveral++
	}
	return true
}
