package operations

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// A write that changes nothing starts no guard, but what it asks for may be the result of an earlier write whose guard has not passed. This
// file reports such guards, so that repeating a write cannot turn their result into a success.

// maxGuardWarnings limits how many earlier guards the warnings of one write name.
const maxGuardWarnings = 5

// servedUnmeasured replaces the advice to wait until users get a write.
const servedUnmeasured = "users get the write now"

// namedObjects calls add for each flag and segment of an environment that a write asks for.
type namedObjects func(env *fsm.Environment, add func(model.ObjectKind, string))

// objectsOfContent returns the objects of a manifest. It keeps only their keys.
func objectsOfContent(content fsm.Content) namedObjects {
	flags, segments := make([]string, len(content.Flags)), make([]string, len(content.Segments))
	for i, f := range content.Flags {
		flags[i] = f.Key
	}
	for i, s := range content.Segments {
		segments[i] = s.Key
	}
	return func(_ *fsm.Environment, add func(model.ObjectKind, string)) {
		for _, key := range flags {
			add(model.ObjectFlag, key)
		}
		for _, key := range segments {
			add(model.ObjectSegment, key)
		}
	}
}

// withPruned adds the deleted objects of running guards and of the environment's last write. Older deletions do not count, because a
// deleted object cannot be measured again.
func withPruned(named namedObjects) namedObjects {
	return func(env *fsm.Environment, add func(model.ObjectKind, string)) {
		named(env, add)
		for _, g := range env.Guards() {
			if g.Status != model.GuardRunning && g.Revision != env.DeclaredRevision() {
				continue
			}
			for _, object := range g.Objects {
				kind, key, _ := strings.Cut(object, "/")
				_, exists := env.Flag(key)
				if model.ObjectKind(kind) == model.ObjectSegment {
					_, _, exists = env.Snapshot().Segment(key)
				}
				if !exists {
					add(model.ObjectKind(kind), key)
				}
			}
		}
	}
}

// allObjects names every flag and segment.
func allObjects(env *fsm.Environment, add func(model.ObjectKind, string)) {
	env.EachFlag(func(f *fsm.FlagRecord) { add(model.ObjectFlag, f.Key) })
	for _, s := range env.Snapshot().Segments() {
		add(model.ObjectSegment, s.Key())
	}
}

// objectsOfCommand returns the objects that a command, or the change request or promotion that it applies, names. It does not keep the
// command, which may be large.
func objectsOfCommand(cmd fsm.Command) namedObjects {
	commands := []fsm.Command{cmd}
	switch c := cmd.(type) {
	case fsm.Batch:
		commands = c.Commands
	case fsm.TransitionChange:
		return func(env *fsm.Environment, add func(model.ObjectKind, string)) {
			if change, ok := env.Change(c.ID); ok {
				objectsOfChange(change)(env, add)
			}
		}
	}
	targets := make([]model.Target, len(commands))
	for i, inner := range commands {
		targets[i] = fsm.TargetOf(inner)
	}
	return func(_ *fsm.Environment, add func(model.ObjectKind, string)) {
		for _, t := range targets {
			add(t.Object, t.Key)
		}
	}
}

func objectsOfChange(c *fsm.Change) namedObjects {
	p := c.Promotion
	if p == nil {
		return objectsOfCommand(fsm.Batch{Commands: c.Commands()})
	}
	return func(env *fsm.Environment, add func(model.ObjectKind, string)) {
		allObjects(env, func(kind model.ObjectKind, key string) {
			listed := p.Type == fsm.PromotionSelective && (slices.Contains(p.FlagIDs, key) || slices.Contains(p.ConfigIDs, key))
			matches := p.Type == fsm.PromotionPattern && slices.ContainsFunc(p.KeyPatterns, func(pattern string) bool {
				return model.MatchKey(pattern, key)
			})
			if p.Type == fsm.PromotionFull || kind == model.ObjectFlag && (listed || matches) {
				add(kind, key)
			}
		})
	}
}

// noteObjects remembers what a write that accepts a guard asks for, unless its builder has already set the objects.
func (n *guardNotes) noteObjects(cmd fsm.Command) {
	if !fsm.StartsGuard(cmd) || onlyKillsFlagsOrRollouts(cmd) {
		return
	}
	n.environment = fsm.TargetOf(cmd).Environment
	if n.objects == nil {
		n.objects = objectsOfCommand(cmd)
	}
}

// isUnresolved reports whether a guard's write needs a decision, or is remembered as failed.
func isUnresolved(g *model.Guard) bool { return !g.Settled() || len(g.Definitions) > 0 }

// isVerifiedSince reports whether a later guard has found the same metrics healthy while users got an object of an unverified write.
func isVerifiedSince(env *fsm.Environment, g *model.Guard, key string) bool {
	wasServed := len(g.Unmeasured) == 0 && g.Exposure.Mask == "" && g.Exposure.Delivery == model.GuardDelivered &&
		len(env.Overrides(key)) == 0
	return g.Unverified() && wasServed && slices.ContainsFunc(env.Guards(), func(later *model.Guard) bool {
		return later.Status == model.GuardPassed && later.Template == g.Template && later.Started >= g.Ended
	})
}

// earlierGuards returns the guards that concern an object of a write without a guard of its own: its last guard, and one whose failed
// write is served again. For a write that has changed something, the last guard counts only if it is failing and still live.
func earlierGuards(w *checkedWrite, env *fsm.Environment, kind model.ObjectKind, key string) (last, failed *model.Guard) {
	last, failed = env.LastGuard(kind, key), env.ServedFailure(kind, key, w.After.Now())
	if last == nil || last.Settled() {
		return nil, failed
	}
	if failed != nil && last.Revision >= failed.Revision && last.Status != model.GuardNotMeasured {
		failed = nil // the last guard has measured it, or is doing so
	}
	if w.Receipt.GetItems() > 0 && (!last.FailingAndLive() || !env.ServesWrite(last, kind, key)) || isVerifiedSince(env, last, key) {
		last = nil
	}
	return last, failed
}

// reportEarlierGuards warns of the guards that have not passed, for a write that started none. If it changed nothing, they are also its
// result. Guards that have ended matter only if the write would have been guarded.
func reportEarlierGuards(w *checkedWrite) {
	state, req, m := w.After, w.request, w.Receipt
	if m.GetReplayed() && m.GetItems() == 0 && w.guard.environment == "" {
		hasUnresolvedGuard := func(e *fsm.Environment) bool { return slices.ContainsFunc(e.Guards(), isUnresolved) }
		if !slices.ContainsFunc(state.Environments(req.Caller.Tenant), hasUnresolvedGuard) {
			return
		}
		if _, err := w.buildCommand(state); err != nil { // it notes the objects
			return // the request no longer applies, so no guard concerns it
		}
	}
	env, ok := state.Environment(req.Caller.Tenant, w.guard.environment)
	if !ok {
		return
	}
	option := req.Options.GetGuard()
	guarded := w.guard.expected || option != model.GuardOff && (option != "" || env.Policy().DefaultGuard().For > 0)
	if !guarded && m.GetItems() > 0 || !slices.ContainsFunc(env.Guards(), isUnresolved) {
		return
	}
	objects, failures := map[*model.Guard]string{}, map[*model.Guard]verdict.Failure{}
	w.guard.objects(env, func(kind model.ObjectKind, key string) {
		if kind != model.ObjectFlag && kind != model.ObjectSegment {
			return
		}
		last, failed := earlierGuards(w, env, kind, key)
		if last != nil {
			objects[last] = cmp.Or(objects[last], string(kind)+" "+key)
		}
		if guarded && failed != nil && objects[failed] == "" {
			objects[failed] = string(kind) + " " + key
			failures[failed] = verdict.Failure{Object: kind, Key: key, At: failed.Ended, Guard: failed}
		}
	})
	var found problem.List
	for _, g := range slices.SortedFunc(maps.Keys(objects), func(a, b *model.Guard) int { return cmp.Compare(a.Revision, b.Revision) }) {
		if guarded && m.GetItems() == 0 {
			m.EarlierGuardIds = append(m.EarlierGuardIds, g.ID)
		}
		if failure, ok := failures[g]; ok {
			found = append(found, warnings.OfFailure(failure).WithCommand("to keep it", "hoist guard accept "+g.ID))
		} else if g.Status == model.GuardRunning {
			warning := problem.New(problem.Guard, "guard %s of an earlier write is still running, and can revert %s", g.ID, objects[g])
			found = append(found,
				warning.About(model.ObjectGuard, g.ID).WithCommand("to keep that write", "hoist guard cancel "+g.ID))
		} else if isServed := env.IsServedUnmeasured(g.ID); guarded && (g.Status != model.GuardNotMeasured || isServed) {
			warning := problem.New(problem.Guard, "the last guard of %s, %s, ended as %s, and its write is %s", objects[g], g.ID, g.Status,
				sentence.OutcomeWords(sentence.GuardOutcome(g)))
			purpose, command := guardrule.NextCommand(state, env, g)
			if isServed {
				purpose = servedUnmeasured
			}
			command = strings.Replace(command, " -e "+env.Key(), "", 1) // clients add it to the command of a warning
			found = append(found, warning.About(model.ObjectGuard, g.ID).WithCommand(purpose, command))
		}
	}
	found = found.Limit(maxGuardWarnings, "%d more guards of earlier writes have not passed")
	if len(found) > maxGuardWarnings {
		found[maxGuardWarnings] = found[maxGuardWarnings].WithCommand("to list them", "hoist guard list")
	}
	w.guard.warnings = append(w.guard.warnings, found...)
}
