package guardrule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// NextCommand returns the one command that resolves an ended guard, and its purpose. Both are empty if none is needed.
func NextCommand(state *fsm.State, env *fsm.Environment, g *model.Guard) (purpose, command string) {
	measure := "hoist guard measure " + g.ID + " --wait"
	switch {
	case g.Settled() || g.Status == model.GuardRunning || IsOutdated(env, g):
		return "", ""
	case g.Status == model.GuardConflict, g.FailingAndLive() && !g.Mitigation && !isPartialRepair(g):
		return undoCommand(state, env, g)
	case g.FailingAndLive() && !g.Mitigation && g.Restarted: // measuring once more would give the same result
		purpose, command = undoCommand(state, env, g)
		return purpose + ", if the earlier failure had another cause", command
	case !g.Retained || slices.ContainsFunc(g.Objects, func(object string) bool { return isChangedAfter(env, object, g.Revision) }):
		return "to keep the write", "hoist guard accept " + g.ID
	case g.FailingAndLive():
		return "when the incident is over", measure
	case len(g.Unmeasured) > 0 || g.Exposure.Mask != "":
		return "when users get the write", measure
	}
	return "to measure the write again", measure
}

// IsOutdated reports whether a guard has ended as failing and still live, and each of its objects has been changed or killed since.
func IsOutdated(env *fsm.Environment, g *model.Guard) bool {
	return g.FailingAndLive() && g.Count == len(g.Objects) && !slices.ContainsFunc(g.Objects, func(object string) bool {
		key, isFlag := strings.CutPrefix(object, string(model.ObjectFlag)+"/")
		kill, _ := env.KillOf(key)
		return !isChangedAfter(env, object, g.EndRevision) && (!isFlag || kill == nil || kill.Revision <= g.EndRevision)
	})
}

// isPartialRepair reports whether every metric that is failing at the end of a guard has improved.
func isPartialRepair(g *model.Guard) bool {
	return !slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool { return m.State.Phase == model.RunFailed && !hasImproved(&m) })
}

func historyOf(env *fsm.Environment, object string) []fsm.Version {
	kind, key, _ := strings.Cut(object, "/")
	return env.History(model.ObjectKind(kind), key)
}

// isChangedAfter reports whether a write after a revision has changed the results of an object. A new description does not.
func isChangedAfter(env *fsm.Environment, object string, revision uint64) bool {
	kind, key, _ := strings.Cut(object, "/")
	return slices.ContainsFunc(historyOf(env, object), func(v fsm.Version) bool {
		return v.Revision > revision && env.EffectAt(v.Revision).Changes(model.ObjectKind(kind), key)
	})
}

// undoCommand returns the command that takes a guarded write away from users. It is not "flag undo", which would revert a later edit.
func undoCommand(state *fsm.State, env *fsm.Environment, g *model.Guard) (purpose, command string) {
	options := " -e " + env.Key()
	request := options
	if policy, _ := state.Governance(env.Tenant(), env.Key()); policy.Protected {
		request += ` --change "Revert the write of guard ` + g.ID + `"`
	}
	if g.Count == 1 {
		kind, key, _ := strings.Cut(g.Objects[0], "/")
		history := historyOf(env, g.Objects[0])
		at := slices.IndexFunc(history, func(v fsm.Version) bool { return v.Revision < g.Revision })
		if at > 0 && history[at].Record != nil && history[at-1].Revision == g.Revision {
			return "to revert the write", fmt.Sprintf("hoist %s restore %s --revision %d%s", kind, key, history[at].Revision, request)
		}
		if record, exists := env.Flag(key); exists && kind == string(model.ObjectFlag) && record.Flag().Value == nil {
			return "to turn the flag off", "hoist flag kill " + key + options
		}
	}
	return "to revert the write and all later ones", fmt.Sprintf("hoist env revert --at %d%s", g.Revision-1, request)
}
