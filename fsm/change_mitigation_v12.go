package fsm

import (
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Up to state version 12, a revert, a rollback, an undo, an emergency change, KillRollouts and the failure of a scheduled request stop the
// open requests of their flags in their own entry.

// stopChangesAfterMitigations stops the open requests for the flags that the draft's command has mitigated.
func (d *draft) stopChangesAfterMitigations() {
	if d.state.version < stateversion.MitigationStops {
		return
	}
	if len(d.env.changes.openIDs) == 0 {
		return
	}
	reasons := map[string]string{}
	for _, t := range d.edits {
		if reason := d.mitigationReason(t); reason != "" {
			reasons[t.node] = reason
		}
	}
	d.stopChangesOf(reasons, nil)
}

// stopChangesAfterFailure stops the open requests for the flags of a scheduled request that has failed.
func (d *draft) stopChangesAfterFailure(failed *Change) {
	if d.state.version < stateversion.MitigationStops {
		d.blockLaterChanges(failed)
		return
	}
	reasons := map[string]string{}
	for _, node := range d.nodesWrittenBy(failed) {
		if key, isFlag := flagKey(node); isFlag {
			reasons[node] = recordf("the scheduled request %s for flag %s failed", failed.ID, key)
		}
	}
	d.stopChangesOf(reasons, nil)
}
