package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/replay/enddate"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
)

// The API also presents the end date of a target as a schedule with the action REMOVE_TARGET. Such a schedule is stored only if it holds
// more than the definition does: it is paused or suspended, or it was created as a schedule and so has an ID of its own. It then runs in
// place of ExpireKeys. In state version 7, the schedule was the only record of the date.

// derivedIDPrefix starts the ID of a schedule that is derived from a definition.
const derivedIDPrefix = "end-"

// auditMigrateFlag is the verb of the version that copies the dates of state version 7 into a definition.
const auditMigrateFlag = "flag.migrate"

// TargetedVariant returns the variant of which a targeting key is an individual target, or "" if there is none.
func TargetedVariant(f *evaluator.Flag, key string) string {
	for target, variant := range enddate.Targets(f) {
		if target == key {
			return variant
		}
	}
	return ""
}

// endsTarget reports whether s is the end date of an individual target. s may be nil.
func endsTarget(s *model.Schedule) bool { return s != nil && s.Action == model.ActionRemoveTarget }

func isPendingEnd(x model.Override) bool { return endsTarget(x.Schedule) && x.Progress.Reached == 0 }

func isDerivedEnd(x model.Override) bool {
	return endsTarget(x.Schedule) && strings.HasPrefix(x.Schedule.ID, derivedIDPrefix)
}

// scheduledEnds returns the dates of the pending REMOVE_TARGET schedules among some overrides.
func scheduledEnds(overrides []model.Override) enddate.Dates {
	dates := enddate.Dates{}
	for _, x := range overrides {
		if isPendingEnd(x) {
			dates[x.Schedule.TargetingKey] = enddate.Format(enddate.Parse(x.Schedule.Start))
		}
	}
	return dates
}

func withoutScheduledEnds(dates enddate.Dates, overrides []model.Override) enddate.Dates {
	if !slices.ContainsFunc(overrides, isPendingEnd) {
		return dates
	}
	scheduled := scheduledEnds(overrides)
	return dates.Filter(func(key string) bool { return scheduled[key] == "" })
}

// deriveEndSchedules returns a waiting schedule for each date of a flag, sorted by key. Each has the author and the revision of v.
func deriveEndSchedules(flag string, dates enddate.Dates, v Version) (list []model.Override) {
	for _, key := range dates.Keys() {
		s := &model.Schedule{ID: derivedIDPrefix + digestOf([]byte(flag + "/" + key)).Hex()[:12], Flag: flag,
			Action: model.ActionRemoveTarget, TargetingKey: key, Start: model.Instant(dates.At(key)), Land: true}
		list = append(list, model.Override{Flag: flag, Owner: s.Owner(), Seat: s.RolloutTarget(), Schedule: s, Progress: &model.Progress{},
			Revision: v.Revision, At: v.At, By: v.Actor})
	}
	return list
}

// EndDateSchedules returns a schedule for each end date of a flag that Scheduled does not list. An empty key selects all flags.
func (e *Environment) EndDateSchedules(flag string) (list []model.Override) {
	for _, key := range e.datedFlags() {
		if it, ok := e.item(model.ObjectFlag, key); ok && (flag == "" || flag == key) {
			dates := withoutScheduledEnds(it.endDates(), e.Overrides(key))
			list = append(list, deriveEndSchedules(key, dates, it.newestVersion().Version)...)
		}
	}
	return list
}

// derivedEnds is EndDateSchedules for some dates of an edited flag.
func (d scheduleDraft) derivedEnds(t *itemEdit, dates enddate.Dates) []model.Override {
	v := Version{Revision: d.state.index, At: d.state.now, Actor: d.proposal.Actor}
	return deriveEndSchedules(t.key, withoutScheduledEnds(dates, t.overrides), v)
}

// storeDerivedEnd stores the derived schedule with an ID, if there is one, so that a command can pause or delete it.
func (d scheduleDraft) storeDerivedEnd(t *itemEdit, id string) {
	if t.after == nil || !strings.HasPrefix(id, derivedIDPrefix) {
		return
	}
	for _, x := range d.derivedEnds(t, t.flagDefinition().Until) {
		if x.Schedule.ID == id {
			t.overrides = append(slices.Clip(t.overrides), x)
		}
	}
}

// endsOfExclusions returns the derived schedules of the targets that get the off value, which a kill suspends.
func (d scheduleDraft) endsOfExclusions(t *itemEdit) []model.Override {
	f, dates := t.flagDefinition(), enddate.Dates{}
	isOffList := func(r evaluator.Rule) bool { return r.IsTargetList() && hasOffValue(f, r.Then.Variant) }
	if len(f.Until) == 0 || !slices.ContainsFunc(f.Rules, isOffList) {
		return nil
	}
	for key, variant := range enddate.Of(f).Listings(f.Until) {
		if hasOffValue(f, variant) {
			dates[key] = f.Until[key]
		}
	}
	return d.derivedEnds(t, dates)
}

// setEndDates writes the dates of schedules to the definition, as far as their keys are targets.
func (d scheduleDraft) setEndDates(t *itemEdit, verb string, dates enddate.Dates) {
	if d.state.version < stateversion.EndDates {
		return
	}
	if it := t.datedItem(); len(dates) > 0 {
		t.verb = ifElse(t.before == t.after || isExpiry(t.verb), verb, t.verb)
		t.amendDefinition(it.WithDates(it.Dates().With(it.Listed(dates))))
	}
}

// syncEndSchedules gives the definition the dates of the schedules that the command has created or restored.
func (d scheduleDraft) syncEndSchedules(t *itemEdit) {
	isNew := func(x model.Override) bool {
		return isPendingEnd(x) && !isDerivedEnd(x) && !slices.ContainsFunc(t.oldOverrides, ownedBy(x.Owner))
	}
	if slices.ContainsFunc(t.overrides, isNew) {
		added := slices.DeleteFunc(slices.Clone(t.overrides), func(x model.Override) bool { return !isNew(x) })
		d.setEndDates(t, verbPutFlag, scheduledEnds(added))
	}
}

// dropOutdatedEndSchedules deletes the schedules whose target or date is gone, and the derived schedules that are no longer stopped.
func (d scheduleDraft) dropOutdatedEndSchedules(t *itemEdit) {
	if !slices.ContainsFunc(t.overrides, func(x model.Override) bool { return endsTarget(x.Schedule) }) {
		return
	}
	it := t.datedItem()
	was, is, scheduled := t.before.endDates(), it.Dates(), it.Listed(scheduledEnds(t.overrides))
	t.overrides = slices.DeleteFunc(slices.Clone(t.overrides), func(x model.Override) bool {
		if !isPendingEnd(x) {
			return isDerivedEnd(x)
		}
		key := x.Schedule.TargetingKey
		isRedated := was[key]+is[key] != "" && is.At(key) != scheduled.At(key)
		return scheduled[key] == "" || isRedated || isDerivedEnd(x) && x.Progress.State == ""
	})
}

// migrateEndDates copies the dates of the pending REMOVE_TARGET schedules into their definitions. The schedules keep their IDs and states.
func (s *State) migrateEndDates() error {
	for _, tenant := range s.tenantList {
		for _, e := range tenant.environments {
			d := &draft{state: s, proposal: &Proposal{Actor: model.Actor{Kind: model.ActorSystem}},
				before: e, env: e.clone(), editsByNode: map[string]*itemEdit{}}
			for _, x := range e.Scheduled() {
				if isPendingEnd(x) && d.editsByNode[nodeName(model.ObjectFlag, x.Flag)] == nil {
					d.schedules().setEndDates(d.editOf(model.ObjectFlag, x.Flag), auditMigrateFlag, scheduledEnds(e.Overrides(x.Flag)))
				}
			}
			if err := d.storeMigration(); err != nil {
				return err
			}
		}
	}
	return nil
}

// storeMigration is finish for edits that change no result, now or later. No policy may reject them, and they outdate no request.
func (d *draft) storeMigration() error {
	if d.recorder().flush(); len(d.changedEdits) == 0 {
		return nil
	}
	changes, err := d.compile()
	if err != nil {
		return err
	}
	d.recorder().record()
	d.recorder().storeDeferred()
	d.env.revision, d.env.snapshot = d.state.index, d.env.snapshot.With(changes)
	d.state.replaceEnvironment(d.env)
	return nil
}

// withLaterEnds returns the undo data of a guarded write as if the flag's stored end schedules had existed then. Each belongs to
// one key, so a revert keeps those that were set or deleted since.
func (u overrideUndo) withLaterEnds(current []model.Override) overrideUndo {
	isEnd := func(x model.Override) bool { return endsTarget(x.Schedule) }
	isIn := func(list []model.Override, x model.Override) bool {
		return slices.ContainsFunc(list, func(y model.Override) bool { return sameSchedules([]model.Override{x}, []model.Override{y}) })
	}
	before, after := slices.DeleteFunc(slices.Clone(u.Before), isEnd), slices.DeleteFunc(slices.Clone(u.After), isEnd)
	hasDate := map[string]bool{}
	for _, x := range current {
		if !isEnd(x) {
			continue
		}
		if after = append(after, x); isIn(u.Before, x) || !isIn(u.After, x) {
			before, hasDate[x.Schedule.TargetingKey] = append(before, x), hasDate[x.Schedule.TargetingKey] || x.Progress.Reached == 0
		}
	}
	for _, x := range u.Before {
		if isEnd(x) && !isIn(u.After, x) && !hasDate[x.Schedule.TargetingKey] {
			before = append(before, x)
		}
	}
	u.Before, u.After = before, after
	return u
}

// editsTargetEnd reports whether a command sets or deletes the end date of a target. Such a command is independent of the flag's other
// edits. A schedule that no longer exists counts too, because an end date disappears with its target.
func (e *Environment) editsTargetEnd(c Command) bool {
	switch c := c.(type) {
	case PutSchedule:
		return endsTarget(c.Schedule)
	case DropSchedule:
		return c.ID != "" && !slices.ContainsFunc(e.Overrides(c.Flag), func(x model.Override) bool {
			return x.Owner == scheduleOwner("", c.ID) && !endsTarget(x.Schedule)
		})
	}
	return false
}
