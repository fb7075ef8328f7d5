package model

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// GuardDelivery is whether the clients of an environment have a guarded write. It is empty while a check is due.
type GuardDelivery string

// The results of checking the clients. GuardDelivered holds until a mask ends.
const (
	GuardLagging   GuardDelivery = "lagging"   // most clients that report their revision lack the write
	GuardDelivered GuardDelivery = "delivered" // they have it, none can confirm it, or it changes no result
	GuardUnchecked GuardDelivery = "unchecked" // every check has failed; since state version 6
)

// GuardExposure tracks for how long users did not get a guarded write.
type GuardExposure struct {
	Delivery GuardDelivery `json:"delivery,omitempty"`
	Mask     string        `json:"mask,omitempty"`   // the kill or override that masks the write now
	Since    int64         `json:"since,omitzero"`   // start of the current period in which the write is not served, or 0
	Missed   Duration      `json:"missed,omitzero"`  // length of the earlier periods
	Reason   string        `json:"reason,omitempty"` // of the newest period

	// Revision replaces the write's own as the one that clients need, after a mask has ended or the guard was started again. A client
	// with an earlier one may still serve the mask. Since state version 6.
	Revision uint64 `json:"revision,omitzero"`
	// Unmasked is when a mask last ended over a write that had been delivered. Since state version 6.
	Unmasked int64 `json:"unmasked,omitzero"`
	// Lagging names the servers, edges or clients that lacked the write at the last check. Since state version 7.
	Lagging string `json:"lagging,omitempty"`
}

// DeliveryTarget returns the revision that clients need to serve the write, and the time since which they are not known to have it.
func (g *Guard) DeliveryTarget() (revision uint64, since int64) {
	return cmp.Or(g.Exposure.Revision, g.Revision), cmp.Or(g.Exposure.Unmasked, g.Started)
}

// ObservedAt returns a copy of a running guard with the controller's observations, or nil if they change nothing. revision is that of the
// environment, which the clients must confirm if a mask has ended. An empty delivery keeps the known one. failingBefore has the indexes
// of the metrics that were failing before the write.
func (g *Guard) ObservedAt(revision uint64, mask string, delivery GuardDelivery, failingBefore []int, now int64) *Guard {
	if g.StartVersion < stateversion.GuardExposure {
		return nil
	}
	if g.Status != GuardRunning {
		return nil
	}
	next, changed := *g, false
	next.Metrics = slices.Clone(g.Metrics)
	for i := 0; g.ByPolicy && g.Suspect == "" && !g.Restarted && i < len(next.Metrics); i++ {
		if m := &next.Metrics[i]; !m.FailingBefore && m.State.Newest() == nil && slices.Contains(failingBefore, i) {
			m.FailingBefore, changed = true, true
		}
	}
	x, now := &next.Exposure, min(now, g.Until)
	if g.needsNewDelivery(mask) {
		x.Revision, delivery = revision, ""
		if x.Delivery == GuardDelivered {
			x.Delivery, x.Unmasked = "", now
		}
	}
	if x.Delivery == "" && delivery != "" && delivery != GuardDelivered { // nothing shows that the clients have had the write
		x.Since = x.Unmasked
		if x.Unmasked == 0 {
			x.Since, x.Missed = g.Started, 0
		}
	}
	x.Mask = mask
	if x.Delivery != GuardDelivered {
		x.Delivery = cmp.Or(delivery, x.Delivery)
	}
	switch {
	case mask != "":
		x.Since, x.Reason = cmp.Or(x.Since, now), mask
	case x.Delivery == GuardLagging:
		x.Reason = cmp.Or(x.Lagging, recordf("most clients that report their revision lacked it"))
	case x.Delivery == GuardUnchecked:
		x.Reason = recordf("its delivery to the clients could not be checked")
	case x.Since > 0:
		x.Since, x.Missed = 0, x.Missed+Duration(now-x.Since)
	}
	if !changed && *x == g.Exposure {
		return nil
	}
	return &next
}

// needsNewDelivery reports whether the guard's mask ends with this observation, so that clients must confirm the revision that ended it.
func (g *Guard) needsNewDelivery(mask string) bool {
	if g.StartVersion < stateversion.GuardMarks {
		return false
	}
	return g.Exposure.Mask != "" && mask == ""
}

// mayStillServeMask reports whether a mask has ended, and a check of the clients has not found that they know it.
func (g *Guard) mayStillServeMask() bool {
	return g.Exposure.Unmasked > 0 && (g.Exposure.Delivery == GuardLagging || g.Exposure.Delivery == GuardUnchecked)
}

// mostlyUnserved reports whether users did not get the write for more than half of the guard's duration.
func (g *Guard) mostlyUnserved() bool {
	missed := int64(g.Exposure.Missed)
	if g.Exposure.Since > 0 {
		missed += g.Until - g.Exposure.Since
	}
	return 2*missed > g.Until-g.Started
}
