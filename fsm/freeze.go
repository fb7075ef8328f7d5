package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// freezeList holds the freezes that cover an environment or some of its flags.
type freezeList struct {
	freezes []*model.Frozen // sorted by end time, latest first
}

// Frozen returns the freeze that covers the whole environment and ends last, or nil.
func (l *freezeList) Frozen() *model.Frozen { return l.FrozenFor("") }

// FrozenFor returns the freeze that covers a flag and ends last, or nil.
func (l *freezeList) FrozenFor(flag string) *model.Frozen {
	for _, f := range l.freezes {
		if f.Covers(flag) {
			return f
		}
	}
	return nil
}

// Freezes returns all active freezes, sorted by end time, latest first. The slice is shared and must not be modified.
func (l *freezeList) Freezes() []*model.Frozen { return l.freezes }

// freezesOfEnds returns the freezes that also delay planned ends, and steps that only move users to the off variant.
func (l *freezeList) freezesOfEnds() *freezeList {
	return &freezeList{freezes: slices.DeleteFunc(slices.Clone(l.freezes), func(f *model.Frozen) bool { return f.PassesEnds })}
}

// freezeTable is the view of a state that stores freezes, with their hashes and audit events.
type freezeTable struct{ *State }

func (s *State) freezeTable() freezeTable { return freezeTable{s} }

// passesEnds reports whether a new freeze can have [model.Frozen.PassesEnds].
func (ft freezeTable) passesEnds() bool { return ft.version >= stateversion.EndsInFreezes }

// freezesAt returns the freezes that count against a plan that starts at the time start, in unix ms. 0 means now.
func (ft freezeTable) freezesAt(l *freezeList, start int64) *freezeList {
	if ft.version < stateversion.PlansAfterFreezes {
		return l
	}
	if ft.acceptsPlanFor(start) {
		return &freezeList{}
	}
	hasEnded := func(f *model.Frozen) bool { return f.Until != 0 && f.Until <= start }
	return &freezeList{freezes: slices.DeleteFunc(slices.Clone(l.freezes), hasEnded)}
}

// acceptsPlanFor reports whether a plan that starts at a time in unix ms can be made during any freeze. It then waits for the unfreeze.
func (ft freezeTable) acceptsPlanFor(start int64) bool {
	if ft.version < stateversion.PlansDuringFreezes {
		return false
	}
	return start > ft.now
}

// withoutFreezesFor returns an environment, or a private copy without freezes if none counts against a plan that starts at a time.
func (ft freezeTable) withoutFreezesFor(e *Environment, start int64) *Environment {
	if len(e.freezes) == 0 || !ft.acceptsPlanFor(start) {
		return e
	}
	e = e.clone()
	e.freezeList = freezeList{}
	return e
}

// withFreezesAt tries a plan on a private draft, with only the freezes that count against it.
func (d *draft) withFreezesAt(start int64, try func() error) error {
	present := d.env.freezeList
	d.env.freezeList = *d.state.freezeTable().freezesAt(&present, start)
	err := try()
	d.env.freezeList = present
	return err
}

// replaces reports whether a new freeze replaces an old one. Since state version 2 the actor and the kind must match, so that a one-hour
// freeze cannot end another operator's indefinite freeze.
func (ft freezeTable) replaces(f, old *model.Frozen) bool {
	if ft.version < stateversion.Waits {
		return f.Same(old)
	}
	return f.Same(old) && f.Kind == old.Kind && model.SameApprover(f.By, old.By)
}

// frozenError returns the error for a command that a freeze blocks. It names the actor, the reason and the end of the freeze.
func frozenError(c Command, f *model.Frozen) *model.Error {
	until := textf("until it is unfrozen")
	id := cmp.Or(f.By.ID, f.By.Kind)
	by := messageText{Current: id, Stored: id}
	switch {
	case f.Kind == model.FreezeBudget:
		until = textf("until its error budget recovers")
		by.Current = "hoist" // the controller's stored ID means nothing to users
	case f.Until > 0:
		until = textf("until %s", time.UnixMilli(f.Until).UTC().Format(time.RFC3339))
	}
	command, purpose := freezeRemedy(f)
	return withDetail(forCommand(c, &model.Error{Kind: model.KindFrozen, Command: command, Purpose: purpose,
		Hint: "wait, or " + f.UnfreezeCommand() + "; aborting and killing work meanwhile"}),
		textf("the %[1]s is frozen by %[3]s %[2]s: %[4]s; aborts and kills still work", f.ScopeText(), until, by, f.Reason))
}

// freezeRemedy returns the command for a caller whom a freeze blocks, and its purpose.
func freezeRemedy(f *model.Frozen) (command, purpose string) {
	if f.Kind == model.FreezeBudget {
		return "hoist env budget",
			"to see the budget; if you cannot wait for it to recover, an admin can delete it with " + f.UnfreezeCommand()
	}
	return f.UnfreezeCommand(), "to end the freeze, if you cannot wait"
}

// freezeDraft is the view of a draft that executes Freeze and Unfreeze.
type freezeDraft struct{ *draft }

func (d *draft) freezes() freezeDraft { return freezeDraft{d} }

// put freezes one environment, or one flag of it.
func (d freezeDraft) put(c Freeze) error {
	if c.Of == model.OfFlag {
		if _, ok := d.env.Flag(c.Flag); !ok {
			return withCode(detailUnknownFlag,
				notFoundError(c, textf("there is no flag %q to freeze; check the key and the environment", c.Flag)))
		}
	}
	d.otherDataChanged = d.state.freezeTable().put(d.env, d.newFreeze(c), d.proposal, c.Verb())
	return nil
}

// end ends the freeze that the command names. With Expired it does nothing, because applyEntry ends expired freezes before it runs any
// command.
func (d freezeDraft) end(c Unfreeze) error {
	if !c.Expired {
		d.otherDataChanged = d.state.freezeTable().end(d.env, &model.Frozen{Of: c.Of, Flag: c.Flag}, d.proposal, c.Verb())
	}
	return nil
}

// newFreeze returns the freeze that a command describes.
func (d freezeDraft) newFreeze(c Freeze) *model.Frozen {
	f := &model.Frozen{Of: c.Of, Flag: c.Flag, Kind: c.Kind, Reason: c.Reason, By: d.proposal.Actor, Since: d.state.now}
	f.PassesEnds = d.state.freezeTable().passesEnds() && !c.DelaysEnds
	if c.For > 0 {
		f.Until = d.state.now + int64(c.For)
	}
	return f
}

// updateEnvironments calls alter on a clone of each environment of a tenant, or of all tenants if tenant is empty, and stores the clone if
// alter returns true. replaceEnvironment copies the lists, so the iteration is not affected.
func (d freezeDraft) updateEnvironments(tenant string, alter func(e *Environment) bool) {
	for _, t := range d.state.tenantList {
		for i := 0; i < len(t.environments) && (tenant == "" || t.key == tenant); i++ {
			if e := t.environments[i].clone(); alter(e) {
				d.state.replaceEnvironment(e)
				d.changed = true
			}
		}
	}
}

// putAcrossEnvironments freezes a tenant or the cluster: each of their environments gets a copy of the freeze.
func (d freezeDraft) putAcrossEnvironments(c Freeze) error {
	f := d.newFreeze(c)
	tenant, err := d.resolveTenant(c, c.Of, c.Tenant)
	if err == nil {
		d.updateEnvironments(tenant, func(e *Environment) bool { return d.state.freezeTable().put(e, f, d.proposal, c.Verb()) })
	}
	return err
}

// endAcrossEnvironments removes the copies that putAcrossEnvironments made. Freezes with a different scope remain.
func (d freezeDraft) endAcrossEnvironments(c Unfreeze) error {
	tenant, err := d.resolveTenant(c, c.Of, c.Tenant)
	if err == nil {
		d.updateEnvironments(tenant, func(e *Environment) bool {
			return d.state.freezeTable().end(e, &model.Frozen{Of: c.Of}, d.proposal, c.Verb())
		})
	}
	return err
}

// resolveTenant returns the tenant that a freeze across environments covers, or "" for the whole cluster.
func (d freezeDraft) resolveTenant(c Command, of model.FreezeOf, tenant string) (string, error) {
	if of == model.OfCluster {
		return "", nil
	}
	if _, ok := d.state.tenantAt(tenant); !ok {
		return "", notFoundError(c, textf("tenant %q not found", tenant))
	}
	return tenant, nil
}

// put adds a freeze to an unpublished environment and reports whether anything changed. A replacing freeze keeps the start time of the old
// one, so that waits are later extended by the total duration.
func (ft freezeTable) put(e *Environment, f *model.Frozen, p *Proposal, verb string) bool {
	at := slices.IndexFunc(e.freezes, func(old *model.Frozen) bool { return ft.replaces(f, old) })
	list := slices.Clone(e.freezes)
	var replaced model.Frozen // without its flag, so that the audit event always names that
	if at < 0 {
		ft.rolloutTable().notifyFrozen(e, f)
	} else {
		old, next := list[at], *f
		next.Since = old.Since
		if next == *old {
			return false
		}
		f, replaced.Until = &next, old.Until
		ft.domainSum.remove(freezeLeaf(e, old))
		list = slices.Delete(list, at, at+1)
	}
	list = append(list, f)
	slices.SortFunc(list, model.OrderFreezes)
	e.freezes = list
	ft.trackExpiry(f)
	ft.domainSum.add(freezeLeaf(e, f))
	ft.auditEnvironment(e, p, verb, freezeChanges(&replaced, f), f.Reason)
	return true
}

// end ends every freeze with the same scope as like, and reports whether there was one.
func (ft freezeTable) end(e *Environment, like *model.Frozen, p *Proposal, verb string) bool {
	active := e.freezes
	for _, f := range active {
		if like.Same(f) {
			ft.removeFreeze(e, f, ft.now, p)
		}
	}
	if len(e.freezes) == len(active) {
		return false
	}
	ft.auditEnvironment(e, p, verb, freezeChanges(&model.Frozen{Flag: like.Flag}, nil), p.Comment)
	return true
}

// inheritFreezes gives a new environment the freezes of its tenant or of the cluster. Every covered environment has a copy of those, so it
// is enough to read from[0].
func (ft freezeTable) inheritFreezes(e *Environment, from []*Environment, of ...model.FreezeOf) {
	if len(from) == 0 {
		return
	}
	for _, f := range from[0].freezes {
		if slices.Contains(of, f.Of) {
			e.freezes = append(slices.Clip(e.freezes), f)
			ft.domainSum.add(freezeLeaf(e, f))
		}
	}
}

func (s *State) auditEnvironment(e *Environment, p *Proposal, verb, changes, reason string) {
	s.auditSettings(model.Audit{
		Index:       s.index,
		At:          s.now,
		Actor:       p.Actor,
		RequestID:   p.RequestID,
		Correlation: p.Correlation,
		Tenant:      e.tenant,
		Environment: e.key,
		Verb:        verb,
		Target:      nodeName(model.ObjectEnvironment, e.key),
		Reason:      cmp.Or(reason, p.Comment),
	}, changes)
}

func freezeLeaf(e *Environment, f *model.Frozen) hashSum {
	leaf := newLeaf(leafFreeze, e.tenant, e.key, f.Reason, string(f.Of), f.Flag, string(f.Kind)).numbers(uint64(f.Until)).actor(f.By)
	if f.PassesEnds {
		leaf = leaf.numbers(1)
	}
	return leaf.sum()
}

func (l *snapshotLoader) loadFreeze(r *recordReader) error {
	f := &model.Frozen{}
	if err := json.Unmarshal(r.Bytes(), f, json.RejectUnknownMembers(true)); err != nil {
		return fmt.Errorf("invalid freeze record: %w", err)
	}
	l.env.freezes = append(l.env.freezes, f)
	l.state.freezeTable().trackExpiry(f)
	l.state.domainSum.add(freezeLeaf(l.env, f))
	return nil
}

// endExpired ends all freezes that have expired at the time of the current entry.
func (ft freezeTable) endExpired() {
	if ft.unfreezeAt == 0 || ft.now < ft.unfreezeAt {
		return
	}
	ft.unfreezeAt = 0
	for _, t := range ft.tenantList {
		for _, old := range t.environments {
			if len(old.freezes) > 0 {
				ft.endExpiredIn(old)
			}
		}
	}
}

// endExpiredIn ends the expired freezes of one environment in chronological order, and tracks when the others expire. The audit events have
// the actor "clock", because no command caused them.
func (ft freezeTable) endExpiredIn(old *Environment) {
	e := old
	// The list is sorted latest first, so iterating backward is chronological.
	for _, f := range slices.Backward(old.freezes) {
		switch {
		case f.Until == 0:
		case ft.now < f.Until:
			ft.trackExpiry(f)
		default:
			if e == old {
				e = old.clone()
			}
			p := &Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "clock"}}
			ft.removeFreeze(e, f, f.Until, p)
			ft.auditEnvironment(e, p, verbUnfreeze, freezeChanges(f, nil), recordf("its time was over"))
		}
	}
	if e != old {
		ft.replaceEnvironment(e)
	}
}

// trackExpiry keeps the earliest expiry in unfreezeAt, so that entries need not scan every environment.
func (ft freezeTable) trackExpiry(f *model.Frozen) {
	if f.Until > 0 && (ft.unfreezeAt == 0 || f.Until < ft.unfreezeAt) {
		ft.unfreezeAt = f.Until
	}
}

// NextUnfreeze returns the earliest expiry of a freeze in unix ms, or 0 if none expires.
func (l *freezeList) NextUnfreeze() (at int64) {
	for _, f := range l.freezes {
		if f.Until > 0 && (at == 0 || f.Until < at) {
			at = f.Until
		}
	}
	return at
}

// removeFreeze removes a freeze from an unpublished environment. Each timed wait that overlapped it is extended by the frozen time, and
// the rollout gets an event. Time that another freeze still covers is added when that freeze ends, so it is counted once.
//
// A wait from 10:00 to 11:00 that was frozen from 10:20 to 10:50 ends at 11:30.
//
// end is the time at which the freeze ended. For an expired freeze it precedes the current entry.
func (ft freezeTable) removeFreeze(e *Environment, f *model.Frozen, end int64, p *Proposal) {
	ft.domainSum.remove(freezeLeaf(e, f))
	e.freezes = slices.DeleteFunc(slices.Clone(e.freezes), func(other *model.Frozen) bool { return other == f })
	for _, old := range e.LiveRollouts() {
		holds := old.HoldEnd > f.Since
		// A paused rollout gets this time back on resume, together with the pause. The timer of a rollout that waits for data keeps
		// running.
		if !f.Covers(old.Flag) || old.Phase == model.PhasePaused && old.Reason != model.ReasonNoData {
			continue
		}
		// Leave the time that another freeze also covers to that freeze.
		upTo := end
		for _, other := range e.freezes {
			if other.Covers(old.Flag) {
				upTo = min(upTo, other.Since)
			}
		}
		shift := upTo - max(f.Since, old.ClockFrom)
		if shift <= 0 {
			continue
		}
		r := *old
		if ft.version >= stateversion.Waits { // the progress deadline restarts here
			r.ClockFrom = upTo
		} else if !holds {
			continue
		}
		if !holds {
			ft.rolloutTable().put(e, old, &r)
			continue
		}
		r.HoldEnd += shift
		ft.rolloutTable().recordEvent(e, &r, model.Event{
			Kind:     model.EventCatchUp,
			Action:   model.RolloutActionUnfreeze,
			Revision: ft.index,
			At:       ft.now,
			Actor:    p.Actor,
			Attempt:  r.Attempt,
			Step:     r.Step,
			From:     r.Step,
			Weight:   r.Weight,
			Phase:    r.Phase,
			Pause:    r.Reason,
			Why:      recordf("the %s was frozen (%s); the hold ends %s later", f.ScopeText(), f.Reason, model.Duration(shift)),
		})
		ft.rolloutTable().put(e, old, &r)
	}
}

// frozenSince returns the start of the oldest freeze that covers a flag, or 0 if there is none.
func (l *freezeList) frozenSince(flag string) (since int64) {
	for _, f := range l.freezes {
		if f.Covers(flag) && (since == 0 || f.Since < since) {
			since = f.Since
		}
	}
	return since
}
