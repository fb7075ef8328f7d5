package fsm

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// OwnersOf returns the sorted owners of the flags and segments that an audit event concerns, as of that event. For a write that changes
// an owner or deletes an item, they include the previous owner. Apply never calls it.
func (s *State) OwnersOf(row *model.Audit) []string {
	e, ok := s.Environment(row.Tenant, row.Environment)
	if !ok {
		return nil
	}
	o := ownerSet{state: s, env: e, revision: row.Index, found: map[string]bool{}}
	o.addNode(row.Target)
	return slices.Sorted(maps.Keys(o.found))
}

// UnknownOwners returns those of the owners that own no flag or segment in any environment of the tenant.
func (s *State) UnknownOwners(tenant string, owners []string) []string {
	unknown := slices.Clone(owners)
	for _, e := range s.Environments(tenant) {
		for _, kind := range []model.ObjectKind{model.ObjectFlag, model.ObjectSegment} {
			e.table(kind).All(func(_ string, it *item, _ uint64) bool {
				owner := it.owner()
				unknown = slices.DeleteFunc(unknown, func(name string) bool { return name == owner })
				return len(unknown) > 0
			})
		}
	}
	return unknown
}

// ownerSet collects the owners of objects at a revision.
type ownerSet struct {
	state    *State
	env      *Environment
	revision uint64
	found    map[string]bool
}

func (o ownerSet) add(owner string) {
	if owner != "" {
		o.found[owner] = true
	}
}

func (o ownerSet) addNode(node string) {
	kind, key, _ := strings.Cut(node, "/")
	o.addObject(model.ObjectKind(kind), key)
}

func (o ownerSet) addObject(kind model.ObjectKind, key string) {
	switch kind {
	case model.ObjectFlag, model.ObjectSegment:
		o.addItem(kind, key)
	case model.ObjectRollout:
		if r, ok := o.env.Rollout(key); ok {
			o.addItem(model.ObjectFlag, r.Flag)
		}
	case model.ObjectExperiment:
		if x, ok := o.env.Experiment(key); ok {
			o.addItem(model.ObjectFlag, x.Flag)
		}
	case model.ObjectRoute:
		if r, ok := o.env.Route(key); ok {
			o.addItem(model.ObjectFlag, r.Flag)
		}
	case model.ObjectGuard:
		if g, ok := o.env.Guard(key); ok {
			o.addWrite(g.Revision)
			for _, node := range g.Objects { // in case the write's audit events were evicted
				o.addNode(node)
			}
		}
	case model.ObjectChange:
		if c, ok := o.env.Change(key); ok {
			o.addChange(c)
		}
	}
}

// addItem adds the owner of the item's version at the revision, or of its oldest version if the history starts later. If that version is a
// deletion or was written at the revision, it also adds the owner of the preceding one.
func (o ownerSet) addItem(kind model.ObjectKind, key string) {
	history := o.env.versions(kind, key)
	if len(history) == 0 {
		return
	}
	at := max(sort.Search(len(history), func(i int) bool { return history[i].Revision > o.revision })-1, 0)
	o.add(history[at].owner())
	if at > 0 && (history[at].Record == nil || history[at].Revision == o.revision) {
		o.add(history[at-1].owner())
	}
}

// addWrite adds the owners of the flags and segments that have an audit event at a revision.
func (o ownerSet) addWrite(revision uint64) {
	o.revision = revision
	rows := o.state.audit.rows
	for i := sort.Search(len(rows), func(i int) bool { return rows[i].Index >= revision }); i < len(rows) && rows[i].Index == revision; i++ {
		if kind, key, _ := strings.Cut(rows[i].Target, "/"); kind == string(model.ObjectFlag) || kind == string(model.ObjectSegment) {
			o.addItem(model.ObjectKind(kind), key)
		}
	}
}

// addChange adds the current and the proposed owners of what a change request changes.
func (o ownerSet) addChange(c *Change) {
	switch {
	case c.Kind == ChangeReview:
		o.addWrite(c.Base)
	case c.Kind == ChangePromotion:
		asked := *c
		asked.Status = ChangeDraft // Items omits what a rejected or cancelled promotion would have changed
		for _, item := range o.state.Items(o.env, &asked) {
			o.add(recordOwner(item.Before))
			o.add(recordOwner(item.After))
		}
	}
	for _, command := range c.Commands() {
		o.addObject(command.target().Object, command.target().Key)
		switch put := command.(type) {
		case PutFlag:
			o.add(put.Flag.Owner)
		case PutSegment:
			o.add(put.Segment.Owner)
		case PutExperiment:
			o.addItem(model.ObjectFlag, put.Plan.Flag)
		case PutRoute:
			o.addItem(model.ObjectFlag, put.Plan.Flag)
		}
	}
}
