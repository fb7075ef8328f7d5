package outcomes

import "slices"

// maxScan is the number of a user's outcomes that are searched one by one. A user with more, such as a bot or an account, gets an index.
const maxScan = 32

// outcomeKey selects outcomes of one user.
type outcomeKey struct {
	id     uint32
	kind   keyKind
	metric uint8
}

type keyKind uint8

const (
	byEvent       keyKind = iota // id is Outcome.Event
	byTime                       // id is the time of an outcome that precedes any known exposure
	sinceExposure                // any outcome since the first exposure
)

// outcomeIndex maps the keys of a user's outcomes to positions in Account.outcomes. It is a cache: dropIndex discards it whenever outcomes
// are removed or the first exposure changes.
type outcomeIndex map[outcomeKey]uint32

func (o *outcome) eventKey() outcomeKey { return outcomeKey{o.event, byEvent, o.metric} }

// duplicateKey returns the key that an outcome has in common with those that it repeats. Of these, only the earliest is kept.
//
// For a rate, the earliest outcome after the exposure suffices: if an earlier exposure arrives, its window cannot contain a later outcome
// without this one.
func (a *Account) duplicateKey(p userState, o *outcome) outcomeKey {
	switch {
	case a.cfg.Metrics[o.metric].Sums:
		return o.eventKey()
	case precedesExposure(p, *o):
		return outcomeKey{o.at, byTime, o.metric}
	}
	return outcomeKey{0, sinceExposure, o.metric}
}

// findOutcome returns the position of a user's outcome with a key, or 0.
func (a *Account) findOutcome(user uint64, p userState, key outcomeKey) uint32 {
	matches := func(i uint32) bool {
		o := &a.outcomes[i]
		return o.metric == key.metric && (o.eventKey() == key || a.duplicateKey(p, o) == key)
	}
	if a.indexes[user] == nil {
		i := p.outcomes()
		for scanned := 0; i != 0 && scanned < maxScan; i, scanned = a.outcomes[i].next, scanned+1 {
			if matches(i) {
				return i
			}
		}
		if i == 0 {
			return 0
		}
		a.indexes[user] = outcomeIndex{}
		for i = p.outcomes(); i != 0; i = a.outcomes[i].next {
			a.indexOutcome(user, p, i)
		}
	}
	if i := a.indexes[user][key]; i != 0 && matches(i) { // an earlier outcome may have replaced the indexed one
		return i
	}
	return 0
}

// indexOutcome adds the outcome at a position to its user's index, if the user has one.
func (a *Account) indexOutcome(user uint64, p userState, i uint32) {
	if index := a.indexes[user]; index != nil {
		a.indexed -= len(index)
		index[a.outcomes[i].eventKey()], index[a.duplicateKey(p, &a.outcomes[i])] = i, i
		a.indexed += len(index)
	}
}

func (a *Account) dropIndex(user uint64) {
	a.indexed -= len(a.indexes[user])
	delete(a.indexes, user)
}

// distinct returns the users of a slot without repetitions. A user is listed once for each outcome.
func distinct(users []uint64) []uint64 {
	return slices.Compact(slices.Sorted(slices.Values(users)))
}
