package outcomes

import (
	"maps"
	"math"
	"math/bits"
	"slices"
)

// Estimated heap bytes per element. A map entry costs most just after the map has grown, and the estimates assume that.
const (
	userBytes       = 48 // in the users map and in the list of a slot
	outcomeBytes    = 24
	attributesBytes = 80
	twoArmsBytes    = 24
	indexEntryBytes = 32
	slotListBytes   = 80
)

// Bytes estimates the heap that the account holds.
func (a *Account) Bytes() int64 {
	return int64(a.peakUsers)*userBytes + int64(cap(a.outcomes))*outcomeBytes + int64(len(a.severalArms))*twoArmsBytes +
		int64(a.attributes.users)*attributesBytes + int64(len(a.exposed)+len(a.early))*slotListBytes + int64(a.indexed)*indexEntryBytes
}

// Halvings returns how often the account has halved its sample: it counts one in 2^Halvings users.
func (a *Account) Halvings() int { return bits.LeadingZeros64(a.limit) }

// Sample keeps one in 2^halvings users and releases the memory of the others. The choice depends on the user's hash only, so it is
// independent of arms and outcomes, and equal on all servers. A sample never grows again.
func (a *Account) Sample(halvings int) {
	if halvings <= a.Halvings() {
		return
	}
	a.limit = math.MaxUint64 >> halvings
	leftOut := func(hash uint64) bool { return hash > a.limit }
	// Maps and slices do not shrink, so the remaining users move to new ones.
	userCount, outcomes, severalArms := a.users, a.outcomes, a.severalArms
	a.users, a.outcomes, a.severalArms = map[uint64]userState{}, make([]outcome, 1), map[uint64]struct{}{}
	a.free, a.used, a.exposedToSeveral = 0, 0, 0
	a.indexes, a.indexed = map[uint64]outcomeIndex{}, 0
	clear(a.perArm)
	a.attributes.dropAbove(a.limit)
	for hash, p := range userCount {
		if leftOut(hash) {
			continue
		}
		var newest uint32
		for i := p.outcomes(); i != 0; i = outcomes[i].next {
			o := outcomes[i]
			o.next = newest
			newest = a.allocOutcome(o)
		}
		a.users[hash] = newUserState(p.first, p.arm(), newest)
		if p.first != never {
			a.perArm[p.arm()]++
		}
	}
	a.peakUsers = len(a.users)
	for hash := range severalArms {
		if !leftOut(hash) {
			a.markSeveralArms(hash)
		}
	}
	for _, lists := range []map[uint32][]uint64{a.exposed, a.early} {
		for s, users := range lists {
			lists[s] = append([]uint64(nil), slices.DeleteFunc(users, leftOut)...)
		}
		maps.DeleteFunc(lists, func(_ uint32, users []uint64) bool { return len(users) == 0 })
	}
}

// shrink halves the sample while the account holds more than Config.Capacity. It follows every insertion.
func (a *Account) shrink() {
	a.peakUsers = max(a.peakUsers, len(a.users))
	for len(a.users)+a.used+a.attributes.users+len(a.severalArms)-a.exposedToSeveral > a.cfg.Capacity && a.limit > 0 {
		a.Sample(a.Halvings() + 1)
	}
}
