package history

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Plan is the write that restores the definitions of a Past.
type Plan struct {
	Commands []fsm.Command // the changes; empty if there are none
	Notes    []Note
	Batch    fsm.Batch // Commands followed by fsm.Revert, or an empty batch
}

// maxSkipped limits how many objects a plan may skip because the state machine rejects their change. Each costs a trial of the whole write.
const maxSkipped = 100

// planner computes a Plan.
type planner struct {
	*Past
	scope    model.Scope
	flags    map[node]*evaluator.Flag // the past definitions of the flags that changed since
	segments map[node]*evaluator.Segment
	skipped  map[node]string // objects that keep their current definition, with the reason
}

// Revert plans the write that restores the flags, segments and file-defined schedules of the point. It never ends a kill, a rollout or an
// experiment. An object that cannot be restored without doing so is skipped, as are the objects that it needs, and those outside the
// actor's scope. So is a flag for whose past definition checkFlag returns a conflict. checkFlag may be nil.
func (p *Past) Revert(ctx context.Context, by model.Actor, checkFlag func(*evaluator.Flag) error) (*Plan, error) {
	r := &planner{Past: p, scope: model.Scope{Tenant: p.env.Tenant(), Environment: p.env.Key()},
		flags: map[node]*evaluator.Flag{}, segments: map[node]*evaluator.Segment{}, skipped: map[node]string{}}
	if err := r.decode(); err != nil {
		return nil, err
	}
	for n := range p.objects {
		if f := r.flags[n]; f != nil && checkFlag != nil {
			if err := checkFlag(f); err != nil && !r.skipRejected(err) {
				return nil, err
			}
		}
		if r.recreationEndsOverride(n) {
			r.skipped[n] = "it had another type or kind then, and re-creating it would remove its kill, rollout, experiment or schedule"
		}
	}
	for _, risk := range r.risks() {
		if risk.Killed {
			r.skipped[flagNode(risk.Key)] = risk.Detail
		}
	}
	r.skipOutOfScope(by)
	for limit := len(r.skipped) + maxSkipped; ; {
		plan := &Plan{Commands: r.commands(), Batch: fsm.Batch{Scope: r.scope, Since: p.env.Revision()}}
		if len(plan.Commands) > 0 {
			revert := fsm.Revert{Scope: r.scope, Base: p.env.DeclaredRevision(), To: p.Revision}
			if p.point.Revision == 0 {
				revert.At = p.point.Time.UnixMilli()
			}
			plan.Batch.Commands = append(slices.Clip(plan.Commands), revert)
		}
		err := ctx.Err()
		if err == nil {
			err = p.log.state.Validate(plan.Batch)
		}
		if err == nil {
			plan.Notes = r.notes()
			return plan, nil
		}
		if len(r.skipped) == limit || !r.skipRejected(err) {
			return nil, err
		}
	}
}

// skipOutOfScope skips the objects that the actor may not change.
func (pl *planner) skipOutOfScope(by model.Actor) {
	for _, c := range pl.commands() {
		if denied, ok := errors.AsType[*model.Error](pl.log.state.CheckScope(pl.env, by, c)); ok {
			t := fsm.TargetOf(c)
			pl.skipped[node{kind: t.Object, key: t.Key}] = denied.Detail
		}
	}
}

func (pl *planner) decode() (err error) {
	for _, n := range sortedNodes(pl.objects) {
		switch o := pl.objects[n]; {
		case o.recordLost:
			return unavailable(pl.point, "the definition that %s %q had then is no longer retained; choose a later point", n.kind, n.key)
		case o.record == nil:
		case n.kind == model.ObjectFlag:
			pl.flags[n], err = evaluator.FlagOf(o.record)
			if err == nil {
				pl.flags[n] = pl.env.WithMigratedDates(pl.flags[n], pl.Revision)
			}
		default:
			pl.segments[n], err = evaluator.SegmentOf(o.record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// currentFlag returns the current definition of a flag, or nil.
func (pl *planner) currentFlag(n node) *evaluator.Flag {
	if f, ok := pl.env.Flag(n.key); ok && n.kind == model.ObjectFlag {
		return f.Flag()
	}
	return nil
}

// needsRecreation reports whether a flag was replaced by one with another type or kind, which a write cannot change.
func needsRecreation(then, now *evaluator.Flag) bool {
	return then != nil && now != nil && (then.Type != now.Type || (then.Kind == evaluator.KindConfig) != (now.Kind == evaluator.KindConfig))
}

// recreationEndsOverride reports whether a flag can be restored only by a deletion that would end one of its overrides.
func (pl *planner) recreationEndsOverride(n node) bool {
	return n.kind == model.ObjectFlag &&
		slices.ContainsFunc(pl.env.Overrides(n.key), func(x model.Override) bool { return x.Schedule == nil || !x.Schedule.Declared() }) &&
		needsRecreation(pl.flags[n], pl.currentFlag(n))
}

// risks returns how restoring the objects that are not skipped would weaken kills.
func (pl *planner) risks() []fsm.UndoRisk {
	var earlier []fsm.EarlierDefinition
	for n, o := range pl.objects {
		if pl.skipped[n] == "" {
			earlier = append(earlier, fsm.EarlierDefinition{Object: n.kind, Key: n.key, Record: o.record})
		}
	}
	return pl.env.UndoRisks(earlier, pl.Revision)
}

// commands returns the commands for all objects that are not skipped.
func (pl *planner) commands() []fsm.Command {
	var deletions, kills []fsm.Command
	updated, recreated := fsm.Content{StatesSchedules: true}, fsm.Content{}
	for _, n := range sortedNodes(pl.objects) {
		if pl.skipped[n] != "" {
			continue
		}
		if n.kind == model.ObjectSegment {
			if then := pl.segments[n]; then != nil {
				updated.Segments = append(updated.Segments, then)
			} else if pl.currentRecord(n) != nil {
				deletions = append(deletions, fsm.DeleteSegment{Scope: pl.scope, Key: n.key})
			}
			continue
		}
		then, now, content := pl.flags[n], pl.currentFlag(n), &updated
		if now != nil && (then == nil || needsRecreation(then, now)) {
			deletions, content = append(deletions, fsm.DeleteFlag{Scope: pl.scope, Key: n.key}), &recreated
		}
		if then == nil {
			continue
		}
		content.Flags, content.Schedules = append(content.Flags, then), append(content.Schedules, pl.fileSchedules(n)...)
		if pl.killsAgain(n) {
			kills = append(kills, fsm.Kill{
				Scope:  pl.scope,
				Key:    n.key,
				Reason: "re-created by a revert; it may have been killed when it was deleted",
			})
		}
	}
	// Deletions come first, because they free keys that differ only in case.
	return slices.Concat(deletions, fsm.Diff(pl.scope, pl.env, updated, false), fsm.Diff(pl.scope, nil, recreated, false), kills)
}

// fileSchedules returns the file-defined schedules that a flag had at the point, or its current ones if those are unknown.
func (pl *planner) fileSchedules(n node) (out []*model.Schedule) {
	overrides := pl.objects[n].overrides
	if pl.objects[n].overridesLost {
		overrides = pl.env.Overrides(n.key)
	}
	for _, x := range overrides {
		if x.Schedule != nil && x.Schedule.Declared() {
			out = append(out, x.Schedule)
		}
	}
	return out
}

// killsAgain reports whether the revert re-creates a flag that was, or may have been, killed when it was deleted.
func (pl *planner) killsAgain(n node) bool {
	then, later := pl.flags[n], pl.changes[n]
	return then != nil && then.Kind != evaluator.KindConfig && pl.currentRecord(n) == nil && (later.killedAtEnd || later.unknownAtEnd)
}

// skipRejected skips the object that err names, if the cause is an override, a freeze or another skipped object. Other errors, such as a
// violation of the policy, fail the revert.
func (pl *planner) skipRejected(err error) bool {
	rejection, ok := errors.AsType[*model.Error](err)
	if !ok {
		return false
	}
	reason := nameRollout(rejection.Detail)
	switch rejection.Kind {
	case model.KindConflict, model.KindFrozen:
	case model.KindInvalid:
		at := slices.IndexFunc(rejection.Problems, func(p evaluator.Problem) bool {
			return strings.HasPrefix(p.Code, "reference.") || strings.HasSuffix(p.Code, "key.case")
		})
		if at < 0 {
			return false
		}
		reason = rejection.Problems[at].Message
	default:
		return false
	}
	for n := range pl.objects {
		if pl.skipped[n] == "" && pl.scope.Target(n.kind, n.key).String() == rejection.Target {
			pl.skipped[n] = reason
			return true
		}
	}
	return false
}
