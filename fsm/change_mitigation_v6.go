package fsm

import "slices"

// This file has what a failed scheduled request does to later ones in state version 6: they keep their approvals, and get a conflict.

// blockLaterChanges blocks the requests that were to follow a failed request on one of its flags.
func (d *draft) blockLaterChanges(failed *Change) {
	if failed.Footprint == nil {
		return
	}
	for _, old := range d.env.changesConcerning(failed.Footprint.Writes...) {
		isCommonFlag := func(node string) bool {
			_, isFlag := flagKey(node)
			return isFlag && hasNode(failed.Footprint.Writes, node)
		}
		if old.Kind != ChangeEdit || old.StartTime() < failed.NotBefore || old.Footprint.FailedBefore != "" ||
			!slices.ContainsFunc(old.Footprint.Writes, isCommonFlag) {
			continue
		}
		c, footprint := *old, *old.Footprint
		c.Footprint, footprint.FailedBefore = &footprint, failed.ID
		ct := d.sideTransition(old, &c)
		if !footprint.Blocked && len(d.env.conflicts(d.state.version, &c)) > 0 {
			ct.announceBlock(recordf("it cannot be applied at its scheduled time, because the earlier request %s failed", failed.ID))
		}
		ct.commitSideEffect()
	}
}
