package fsm

import (
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A change request is merged with the versions since its base. For that purpose, expiries do not count towards the limits of a history:
// an item keeps the versions that they displace for as long as an open request needs them. Since state version 9, that holds for every
// write of a flag, so that edits of single targets do not block a ramp that was approved weeks ago.

// The limits of item.displaced. The count allows for a run of expiries before each edit, and for requests that were opened during a run.
const (
	maxDisplacedVersions = 10 * maxVersions
	maxDisplacedBytes    = 2 * maxVersionBytes
)

// versionsForRequests returns the history of an item, preceded by its displaced versions. The result has gaps within runs of expiries, so
// it shows the definition at a revision reliably only for the base of an open request.
func (d *definitions) versionsForRequests(kind model.ObjectKind, key string) []*itemVersion {
	if it, ok := d.item(kind, key); ok && len(it.displaced) > 0 {
		return slices.Concat(it.displaced, it.versions)
	}
	return d.versions(kind, key)
}

// keepsVersionsAfterEdits reports whether an item also keeps the versions that edits displace.
func (r editRecorder) keepsVersionsAfterEdits(t *itemEdit) bool {
	if r.state.version < stateversion.RequestVersions {
		return false
	}
	return t.kind == model.ObjectFlag
}

// displacedVersions returns item.displaced for an edited item that now has the history kept.
func (r editRecorder) displacedVersions(t *itemEdit, kept []*itemVersion) (displaced []*itemVersion) {
	isExpired := func(v *itemVersion) bool { return isExpiry(v.Verb) }
	keepsEdits := r.keepsVersionsAfterEdits(t)
	if !keepsEdits && len(t.before.displaced) == 0 && !isExpiry(t.verb) && !slices.ContainsFunc(t.before.versions, isExpired) {
		return nil
	}
	requests := r.env.changesConcerning(t.node)
	if len(requests) == 0 {
		return nil
	}
	all := slices.Concat(t.before.displaced, t.before.versions, kept[len(kept)-1:])
	first, isBase := math.MaxInt, map[int]bool{}
	for _, c := range requests {
		base := len(historyUpTo(all, c.Base)) - 1
		if base >= 0 && c.merges() && hasNode(c.Footprint.Writes, t.node) &&
			(keepsEdits || countEvicted(slices.DeleteFunc(slices.Clone(all[base:]), isExpired)) == 0) {
			first, isBase[base] = min(first, base), true
		}
	}
	for i, size := len(all)-len(kept)-1, 0; i >= first; i-- {
		if isExpired(all[i]) && isExpired(all[i+1]) && !isBase[i] { // the last expiry of a run stands for all of them
			continue
		}
		if size += all[i].fullSize(); size > maxDisplacedBytes || len(displaced) == maxDisplacedVersions {
			break
		}
		full := all[i].fullVersion()
		displaced = append(displaced, &itemVersion{Version: full.Version, recordInfo: full.recordInfo})
	}
	slices.Reverse(displaced)
	return displaced
}
