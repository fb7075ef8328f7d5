package outcomes

import (
	"maps"
	"unique"

	"github.com/hoistflags/hoist/fsm/model"
)

// Attributes are the declared context attributes of an exposure.
type Attributes struct {
	HasCovariate bool
	Covariate    int64                                // in millionths
	Breakdown    [model.MaxBreakdownAttributes]string // in the order of Config.Breakdown; empty: missing
}

// merge combines the attributes of two simultaneous exposures. The result does not depend on their order.
func (a Attributes) merge(b Attributes) Attributes {
	if b.HasCovariate && (!a.HasCovariate || b.Covariate < a.Covariate) {
		a.HasCovariate, a.Covariate = true, b.Covariate
	}
	for i, value := range b.Breakdown {
		if value != "" && (a.Breakdown[i] == "" || value < a.Breakdown[i]) {
			a.Breakdown[i] = value
		}
	}
	return a
}

// storedAttributes is the compact form of Attributes.
type storedAttributes struct {
	covariate    int64
	breakdown    unique.Handle[[model.MaxBreakdownAttributes]string]
	at           uint32 // of the exposure, in ticks
	hasCovariate bool
}

// attributeTable holds attributes until their user is counted. It is separate from Account.users, so that experiments without declared
// attributes use no memory for them.
type attributeTable struct {
	bySlot map[uint32]map[uint64]storedAttributes // by the slot of the exposure, then by user
	users  int
}

// of returns the attributes of a user's exposure at a time, in ticks.
func (t *attributeTable) of(user uint64, at uint32) Attributes {
	stored, ok := t.bySlot[at/slotTicks][user]
	if !ok || stored.at != at {
		return Attributes{}
	}
	return Attributes{HasCovariate: stored.hasCovariate, Covariate: stored.covariate, Breakdown: stored.breakdown.Value()}
}

func (t *attributeTable) put(user uint64, at uint32, a Attributes) {
	if t.bySlot == nil {
		t.bySlot = map[uint32]map[uint64]storedAttributes{}
	}
	users := t.bySlot[at/slotTicks]
	if users == nil {
		users = map[uint64]storedAttributes{}
		t.bySlot[at/slotTicks] = users
	}
	before := len(users)
	users[user] = storedAttributes{covariate: a.Covariate, breakdown: unique.Make(a.Breakdown), at: at, hasCovariate: a.HasCovariate}
	t.users += len(users) - before
}

// forgetBefore drops the attributes of exposures in earlier slots.
func (t *attributeTable) forgetBefore(limit uint32) {
	for s, users := range t.bySlot {
		if s < limit {
			t.users -= len(users)
			delete(t.bySlot, s)
		}
	}
}

// dropAbove drops the users whose hash is above a limit.
func (t *attributeTable) dropAbove(limit uint64) {
	for s, users := range t.bySlot {
		before := len(users)
		maps.DeleteFunc(users, func(user uint64, _ storedAttributes) bool { return user > limit })
		t.bySlot[s] = maps.Collect(maps.All(users)) // a map does not shrink
		t.users -= before - len(users)
	}
}

// SetAttributes stores the attributes of an exposure that was passed to Expose, and reports whether they are new. Only those of a user's
// first exposure count, because the variant may have influenced later ones.
func (a *Account) SetAttributes(e Exposure, attributes Attributes) bool {
	at := a.ticks(e.At)
	if p, known := a.users[e.User]; !known || p.first != at {
		return false
	}
	stored := a.attributes.of(e.User, at)
	if attributes = stored.merge(attributes); attributes == stored {
		return false
	}
	a.attributes.put(e.User, at, attributes)
	a.shrink()
	return true
}
