package operations

import (
	"sort"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// lastOverrideChange returns the time, in unix ms, and the actor of the last change to a flag's overrides. at is 0 unless that change
// follows the definition. The actor is nil if it is unknown.
//
// A removed override leaves only a revision, and that of a schedule always names its author, so the audit event comes first. Once the
// state has dropped that event, the result is the newest time that the state still holds.
func (e FlagEncoder) lastOverrideChange(record *fsm.FlagRecord, overrides []model.Override) (at int64, by *model.Actor) {
	revision := e.env.OverridesRevision(record.Key, e.revision)
	if revision <= record.Revision {
		return 0, nil
	}
	event, cached := e.events[revision]
	if !cached {
		event = auditEventAt(e.state, revision)
		e.events[revision] = event
	}
	if event != nil {
		return event.At, &event.Actor
	}
	for i, x := range overrides {
		if x.Revision == revision && x.Schedule == nil {
			return x.At, &overrides[i].By
		}
		at = max(at, x.At)
	}
	owner, lastSet := e.state.LastOverride(e.env, record.Key)
	if r, ok := e.env.Rollout(strings.TrimPrefix(owner, model.OwnerRollout)); ok {
		at = max(at, r.EndedAt)
	}
	return max(at, lastSet, record.UpdatedAt), nil
}

// auditEventAt returns the last audit event of a revision, or nil if the state holds none.
func auditEventAt(state *fsm.State, revision uint64) *model.Audit {
	oldest := state.Audit(0, 1)
	if len(oldest) == 0 || oldest[0].Index > revision {
		return nil
	}
	head, _ := state.AuditHead()
	eventAt := func(i int) *model.Audit { return &state.Audit(oldest[0].Seq-1+uint64(i), 1)[0] }
	event := eventAt(sort.Search(int(head-oldest[0].Seq), func(i int) bool { return eventAt(i+1).Index > revision }))
	if event.Index != revision {
		return nil
	}
	return event
}
