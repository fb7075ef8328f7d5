package restore

import (
	"bytes"
	"reflect"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// A cut is a stop that an edit has made, such as a lower percentage, a disabled rule or the undo of a value. A flag with a cut since the
// backup keeps its present definition and schedules, and a segment keeps its present rules. Deleting or archiving an item is no cut,
// because bringing such items back is the usual purpose of a restore.

// item identifies a flag or a segment.
type item struct {
	kind model.ObjectKind
	key  string
}

func itemOfNode(node string) item {
	if key, isSegment := itemnode.CutSegment(node); isSegment {
		return item{model.ObjectSegment, key}
	}
	key, _ := itemnode.CutFlag(node)
	return item{model.ObjectFlag, key}
}

// laterCut is an item whose restored version would give users something that an edit has taken away.
type laterCut struct {
	item
	taken string // such as "variant on of flag search"
}

// cutFinder compares a restored environment with its current version.
type cutFinder struct{ restored, current *fsm.Environment }

// cuts returns the cuts that the restored environment would undo, with those of segments first.
func (f cutFinder) cuts() (cuts []laterCut) {
	for _, old := range f.restored.Segments() {
		if it := (item{model.ObjectSegment, old.Key}); f.isEdited(it) {
			if taken := f.takenBy(it); taken != "" {
				cuts = append(cuts, laterCut{it, taken})
			}
		}
	}
	for _, old := range f.restored.Flags() {
		it := item{model.ObjectFlag, old.Key}
		if !f.isEdited(it) {
			continue
		}
		if taken := f.takenBy(it); taken != "" {
			cuts = append(cuts, laterCut{it, taken})
		} else if f.hasUndoneValue(old.Key) {
			cuts = append(cuts, laterCut{it, "a value that was undone"})
		}
	}
	return cuts
}

// isEdited reports whether the current environment has a later version of an item, which is still served.
func (f cutFinder) isEdited(it item) bool {
	was, _ := recordOf(f.restored, it)
	is, exists := recordOf(f.current, it)
	switch {
	case !exists || is.Created != was.Created: // it was deleted, even if another item has its key now
		return false
	case bytes.Equal(was.Record, is.Record):
		return it.kind == model.ObjectFlag && f.hasOtherOverrides(it.key)
	case it.kind == model.ObjectFlag && is.Flag().Archived:
		return false
	}
	// After the restore of an older backup, the current version is the earlier of the two, and so has undone nothing.
	return is.UpdatedAt >= was.UpdatedAt || f.isAmended(it)
}

// hasOtherOverrides reports whether the overrides of a flag have changed since. Most schedules only wait, and comparing users is slow.
func (f cutFinder) hasOtherOverrides(key string) bool {
	return !slices.EqualFunc(f.restored.Overrides(key), f.current.Overrides(key), func(was, is model.Override) bool {
		return reflect.DeepEqual(was, is)
	})
}

// isAmended reports whether a restore or a recovery has written the restored version of an item. Its time then says nothing.
func (f cutFinder) isAmended(it item) bool {
	by := f.newestRestoredVersion(it).Actor
	return by.Kind == model.ActorSystem && (by.ID == restoreActor || by.ID == recoveryActor)
}

// newestRestoredVersion returns the last version of a restored item. The preview of a restore may lack the earlier versions.
func (f cutFinder) newestRestoredVersion(it item) fsm.Version {
	return f.restored.History(it.kind, it.key)[0]
}

func recordOf(env *fsm.Environment, it item) (*fsm.FlagRecord, bool) {
	if it.kind == model.ObjectSegment {
		record, exists := env.Segment(it.key)
		return (*fsm.FlagRecord)(record), exists
	}
	return env.Flag(it.key)
}

// takenBy describes a variant that the current version of an item takes from the users of a restored flag, or returns "".
func (f cutFinder) takenBy(it item) string {
	// The definition is served again when a schedule or a rollout ends, so it counts even if that hides it now.
	for _, withOverrides := range []bool{true, false} {
		before := restoredDefinitions{cutFinder: f, withOverrides: withOverrides}
		after := restoredDefinitions{cutFinder: f, withOverrides: withOverrides, kept: it}
		for _, key := range f.flagsUsing(it) {
			if variants := exposure.Taken(before, after, key); len(variants) > 0 {
				return "variant " + variants[0] + " of flag " + key
			}
		}
	}
	return ""
}

// flagsUsing returns the keys of the restored flags whose results depend on an item, at any depth. A flag depends on itself.
func (f cutFinder) flagsUsing(root item) (keys []string) {
	items := []item{root}
	for i := 0; i < len(items); i++ {
		if items[i].kind == model.ObjectFlag {
			keys = append(keys, items[i].key)
		}
		for _, node := range f.restored.Referrers(items[i].kind, items[i].key) {
			if user := itemOfNode(node); !slices.Contains(items, user) {
				items = append(items, user)
			}
		}
	}
	return keys
}

// hasUndoneValue reports whether an undo or a guard has replaced the restored values of a flag or config, and they have not returned since.
// Editing a value is no stop, but reverting it is.
func (f cutFinder) hasUndoneValue(key string) bool {
	old, _ := f.restored.Flag(key)
	hasRestoredValues := func(v fsm.Version) bool {
		flag, err := evaluator.FlagOf(v.Record)
		return err == nil && hasSameValues(flag, old.Flag()) // a deletion has no record
	}
	history := f.current.History(model.ObjectFlag, key) // newest first
	last := slices.IndexFunc(history, hasRestoredValues)
	return last > 0 && history[last-1].IsRevert()
}

// hasSameValues reports whether two versions of a config have the same value, or those of a flag the same values of their variants.
func hasSameValues(a, b *evaluator.Flag) bool {
	isSame := func(x, y *evaluator.Value) bool { return x == y || x != nil && y != nil && x.Equal(*y) }
	return isSame(a.Value, b.Value) && slices.EqualFunc(a.Variants, b.Variants, func(x, y evaluator.Variant) bool {
		return isSame(x.Value, y.Value)
	})
}

// restoredDefinitions implements [exposure.Definitions] for the restored environment, in which one item may have its current version.
type restoredDefinitions struct {
	cutFinder
	kept          item
	withOverrides bool
}

// environmentOf returns the environment that an item comes from. The kept item can use items that the backup lacks.
func (d restoredDefinitions) environmentOf(it item) *fsm.Environment {
	if _, isRestored := recordOf(d.restored, it); isRestored && it != d.kept {
		return d.restored
	}
	return d.current
}

func (d restoredDefinitions) Flag(key string) *evaluator.Flag {
	env := d.environmentOf(item{model.ObjectFlag, key})
	record, exists := env.Flag(key)
	if !exists || record.Flag().Archived {
		return nil
	}
	// Kills and disables are kept in their own way, and a cut must outlast them. The removal of an individual target is no stop.
	flag := *record.Flag()
	flag.Enabled = d.mayBeEnabled(key)
	flag.Rules = slices.DeleteFunc(slices.Clone(flag.Rules), evaluator.Rule.IsTargetList)
	return model.Effective(&flag, slices.DeleteFunc(slices.Clone(env.Overrides(key)), func(x model.Override) bool { return !d.counts(x) }))
}

// mayBeEnabled reports whether the restore can serve a flag, unless an operator has disabled it since.
func (d restoredDefinitions) mayBeEnabled(key string) bool {
	enables := func(x model.Override) bool { return x.Schedule != nil && x.Schedule.Action == model.ActionEnable }
	record, isRestored := d.restored.Flag(key)
	if !isRestored || record.Flag().Enabled || slices.ContainsFunc(d.restored.Overrides(key), enables) {
		return true
	}
	return d.wasEnabled(key)
}

// wasEnabled reports whether the restore itself has disabled a flag, to repeat a later disable.
func (f cutFinder) wasEnabled(key string) bool {
	it := item{model.ObjectFlag, key}
	return f.isAmended(it) && f.newestRestoredVersion(it).Verb == (fsm.SetEnabled{}).Verb()
}

// counts reports whether an override takes part in the comparison.
func (d restoredDefinitions) counts(x model.Override) bool {
	switch {
	case !d.withOverrides, x.Effect == nil:
		return false
	case x.Controls == model.TargetEnabled: // see mayBeEnabled
		return false
	case x.Schedule == nil:
		return !d.isStoppedByName(x)
	case x.Schedule.End == "" && x.Schedule.Cron == "": // its effect lasts
		return true
	}
	// A window or a recurring schedule differs between any two times, without any stop.
	is, exists := sameSchedule(d.current, x)
	return exists && is.Progress.Cut != nil
}

// isStoppedByName reports whether the rollout of an override was aborted since, or its experiment stopped. The restore repeats and lists
// those stops themselves, so they are no cuts.
func (f cutFinder) isStoppedByName(x model.Override) bool {
	if key, isExperiment := strings.CutPrefix(x.Owner, model.OwnerExperiment); isExperiment {
		is, exists := f.current.Experiment(key)
		return exists && is.State != model.ExperimentRunning
	}
	r, isRestored := f.restored.Rollout(strings.TrimPrefix(x.Owner, model.OwnerRollout))
	return isRestored && abortedSince(r, f.current) != nil
}

func (d restoredDefinitions) SegmentRules(key string) []evaluator.SegmentRule {
	if record, exists := d.environmentOf(item{model.ObjectSegment, key}).Segment(key); exists {
		return record.Segment().Rules
	}
	return nil
}

// keptCuts returns the commands that repeat the cuts of a later state. The other mitigations must have been applied to restored.
func keptCuts(restored, later *fsm.State) (commands []fsm.Command) {
	for env, old := range commonEnvironments(restored, later) {
		for _, cut := range (cutFinder{old, env}).cuts() {
			commands = append(commands, abortedUnder(cut, old, env)...)
			commands = append(commands, env.RepeatItem(cut.kind, cut.key))
		}
	}
	return commands
}

// abortedUnder returns the commands that abort the restored rollouts of a flag with a cut, if they have ended since. They would hide the
// cut, and then continue.
func abortedUnder(cut laterCut, restored, current *fsm.Environment) (commands []fsm.Command) {
	scope := model.Scope{Tenant: restored.Tenant(), Environment: restored.Key()}
	for _, r := range restored.LiveRollouts() {
		if cut.item != (item{model.ObjectFlag, r.Flag}) {
			continue
		}
		if is, exists := current.Rollout(r.ID); !exists || !is.Phase.Live() {
			commands = append(commands, fsm.TransitionRollout{Scope: scope, ID: r.ID, Action: model.RolloutActionAbort,
				Reason: keptReason("an edit has taken "+cut.taken+" from users", "")})
		}
	}
	return commands
}
