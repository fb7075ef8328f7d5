package client

import (
	"maps"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxSearchedRecords limits how many records of one difference are compiled in search of kills.
const maxSearchedRecords = 1000

// earlyKills serves the kills that have arrived while an earlier change is still being compiled. Only evaluations and the cache
// file see them: the position and an edge's streams follow the changes in order.
type earlyKills struct {
	live *evaluator.Live // base with the kills

	mu    sync.Mutex
	base  *evaluator.Snapshot
	at    uint64                                  // base includes all changes up to this revision
	kills map[string]revised[*evaluator.Compiled] // by flag, each with a revision that includes the kill
}

func newEarlyKills(base *evaluator.Snapshot) *earlyKills {
	return &earlyKills{live: evaluator.NewLive(base), base: base, kills: map[string]revised[*evaluator.Compiled]{}}
}

// add serves the kills of a difference that is not applied yet.
func (e *earlyKills) add(d *hoistv1.Difference, flags []*evaluator.Compiled) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(flags) == 0 || d.GetEpoch() != e.base.Epoch() || d.GetTo() <= e.at {
		return
	}
	for _, f := range flags {
		e.kills[f.Key()] = revised[*evaluator.Compiled]{f, max(d.GetTo(), e.kills[f.Key()].revision)}
	}
	e.publish()
}

// advance replaces the base, and drops the kills that its revision includes. The revisions of another history are not comparable, so all
// kills end with theirs.
func (e *earlyKills) advance(base *evaluator.Snapshot, revision uint64, otherHistory bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := len(e.kills)
	maps.DeleteFunc(e.kills, func(_ string, k revised[*evaluator.Compiled]) bool { return otherHistory || k.revision <= revision })
	changed := base != e.base || len(e.kills) != before
	e.base, e.at = base, revision
	if changed {
		e.publish()
	}
}

func (e *earlyKills) publish() {
	s := e.base
	if len(e.kills) > 0 {
		c := evaluator.Changes{Revision: s.Revision()}
		for _, k := range e.kills {
			c.Flags = append(c.Flags, k.item)
		}
		s = s.With(c)
	}
	e.live.Publish(s)
}

// killFinder finds the kills in the parts of one difference.
type killFinder struct {
	off      []revised[*evaluator.Compiled] // killed or disabled flags
	others   map[uint64]bool                // the revisions of all other records
	searched int
}

// add searches one part. A revision with any other record cannot be served ahead, so only the first record of a large write is compiled.
func (k *killFinder) add(part *hoistv1.Difference) {
	for _, r := range part.GetUpserts() {
		if k.others[r.GetRevision()] {
			continue
		}
		k.searched++
		if k.searched <= maxSearchedRecords {
			if f := switchedOff(r); f != nil {
				k.off = append(k.off, revised[*evaluator.Compiled]{f, r.GetRevision()})
				continue
			}
		}
		k.others[r.GetRevision()] = true
	}
	for _, edit := range part.GetMemberEdits() {
		k.others[edit.GetRevision()] = true
	}
}

// kills returns the flags that can be served ahead of the difference without splitting a change. last is its last part.
//
// A kill of a flag without an off variant arrives as a disabled flag, which may also be part of a larger change. The difference has only
// the newest version of that change's other definitions, so a disabled flag is taken only if nothing else is as new.
func (k *killFinder) kills(last *hoistv1.Difference) (kills []*evaluator.Compiled) {
	var newestOther uint64
	for revision := range k.others {
		newestOther = max(newestOther, revision)
	}
	for _, f := range k.off {
		killed := f.item.Constant().Label == evaluator.LabelKill
		if killed && !k.others[f.revision] || f.revision > newestOther && len(last.GetRemovals()) == 0 {
			kills = append(kills, f.item)
		}
	}
	return kills
}

// switchedOff returns the flag of a record if it is killed or disabled. An unreadable record is reported when its difference is applied.
func switchedOff(r *hoistv1.Record) *evaluator.Compiled {
	if r.GetKind() != hoistv1.RecordKind_RECORD_KIND_FLAG {
		return nil
	}
	d, err := decodeRecords([]*hoistv1.Record{r})
	if err != nil || len(d.flags) == 0 || !isSwitchedOff(d.flags[0].item) {
		return nil
	}
	return d.flags[0].item
}
