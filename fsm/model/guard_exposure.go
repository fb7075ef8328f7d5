package model

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/internal/stateversion"
)

// GuardDelivery is whether the clients of an environment have a guarded write. It is empty until the controller has checked.
type GuardDelivery string

// The results of checking the clients. GuardDelivered is final.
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
}

// Observed returns a copy of a running guard with the controller's observations, or nil if they change nothing. An empty delivery keeps
// the known one. failingBefore has the indexes of the metrics that were failing before the write.
func (g *Guard) Observed(mask string, delivery GuardDelivery, failingBefore []int, now int64) *Guard {
	if g.Status != GuardRunning || g.StartVersion < stateversion.GuardExposure {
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
	if x.Delivery == "" && delivery != "" && delivery != GuardDelivered { // nothing shows that the clients ever had the write
		x.Since, x.Missed = g.Started, 0
	}
	if x.Mask = mask; x.Delivery != GuardDelivered {
		x.Delivery = cmp.Or(delivery, x.Delivery)
	}
	switch {
	case mask != "":
		x.Since, x.Reason = cmp.Or(x.Since, now), mask
	case x.Delivery == GuardLagging:
		x.Reason = recordf("most clients that report their revision lacked it")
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

// mostlyUnserved reports whether users did not get the write for more than half of the guard's duration.
func (g *Guard) mostlyUnserved() bool {
	missed := int64(g.Exposure.Missed)
	if g.Exposure.Since > 0 {
		missed += g.Until - g.Exposure.Since
	}
	return 2*missed > g.Until-g.Started
}
