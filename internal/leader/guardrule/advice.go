package guardrule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// NextCommand returns the one command that resolves an ended guard or an alarm, and its purpose. Both are empty if none is needed.
func NextCommand(state *fsm.State, env *fsm.Environment, g *model.Guard) (purpose, command string) {
	measure := "hoist guard measure " + g.ID + " --wait"
	failsAgain := g.Relapsed || g.Resumed && g.Status == model.GuardInconclusive ||
		slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool { return m.BrieflyHealthy })
	switch {
	case failsAgain && (g.Status == model.GuardRunning || g.FailingAndLive() && !IsOutdated(env, g)):
		purpose, command = undoCommand(state, env, g)
		return purpose + ", only if it has caused the new failure", command
	case g.Status == model.GuardRunning && g.Blocked && g.Failed > 0:
		purpose, command = undoCommand(state, env, g)
		return purpose + " without waiting for the guard of a later write", command
	case g.Status == model.GuardRunning && slices.ContainsFunc(g.Metrics, awaitsRecovery):
		purpose, command = undoCommand(state, env, g)
		return purpose + " now, unless it is a repair", command
	case g.Status == model.GuardRunning && lacksData(g):
		purpose, command = undoCommand(state, env, g)
		return purpose + ", if it has stopped the data", command
	case g.Status == model.GuardRunning && !g.Mitigation && slices.ContainsFunc(g.Metrics, isStillWorse):
		purpose, command = undoCommand(state, env, g)
		return purpose + ", if it has made the incident worse", command
	case g.Status == model.GuardRunning && g.FailureReported && !g.HealthySince(g.Started):
		purpose, command = undoCommand(state, env, g)
		return purpose + ", unless it is a repair or the failure has another cause", command
	case g.Settled() || g.Status == model.GuardRunning || IsOutdated(env, g):
		return "", ""
	case g.Status == model.GuardConflict && undoesFailedWrite(env, g):
		return "to keep the write, because reverting it would restore one that has also failed", "hoist guard accept " + g.ID
	case g.Status == model.GuardConflict, g.FailingAndLive() && !g.Mitigation && !mayBeEarlierIncident(g):
		return undoCommand(state, env, g)
	case g.FailingAndLive() && !g.Mitigation && g.Restarted: // measuring once more would give the same result
		purpose, command = undoCommand(state, env, g)
		return purpose + ", if the earlier failure had another cause", command
	case slices.ContainsFunc(g.Objects, func(object string) bool { return isChangedAfter(env, object, g.Revision) }):
		return "to close the guard, because a later write has changed what it measured", "hoist guard accept " + g.ID
	case !g.Retained:
		return "to keep the write", "hoist guard accept " + g.ID
	case g.FailingAndLive():
		return "when the incident is over", measure
	case len(g.Unmeasured) > 0 || g.Exposure.Mask != "":
		return "when users get the write", measure
	}
	return "to measure the write again", measure
}

// Alternative returns the advice for the case that the write is at fault, if NextCommand presumes that it is not. Otherwise it returns "".
func Alternative(state *fsm.State, env *fsm.Environment, g *model.Guard) string {
	if g.Mitigation || !g.Unverified() || !g.FailingAndLive() && !lacksData(g) {
		return ""
	}
	purpose, undo := undoCommand(state, env, g)
	if _, next := NextCommand(state, env, g); next == "" || next == undo {
		return ""
	}
	condition := "If the data is missing because requests hang or have stopped"
	if g.FailingAndLive() {
		condition = "If the earlier incident is already over"
	}
	return condition + ", the write may be the cause; " + purpose + ": `" + undo + "`"
}

// AdviceAfterRevert returns the next step after a revert in full sentences. An unverified revert gets the command that undoes it.
func AdviceAfterRevert(state *fsm.State, env *fsm.Environment, g *model.Guard) string {
	if !g.RevertUnverified {
		return "Next, " + sentence.AfterRevert(g) + "."
	}
	purpose, command := "undo the revert and all later writes", fmt.Sprintf("env revert --at %d", g.EndRevision-1)
	if restore := restoreCommand(env, g.Objects[0], g.EndRevision); g.Count == 1 && restore != "" {
		purpose, command = "restore the write", restore
	}
	redo := fmt.Sprintf("%s: `hoist %s --guard off%s`", purpose, command, writeOptions(state, env, "Restore the write of guard "+g.ID))
	if g.StopCommand == "" {
		return "What the revert restored was not measured as healthy. If the metric gets worse, " + redo + ". Otherwise, " +
			sentence.AfterRevert(g) + "."
	}
	options := writeOptions(state, env, "Revert the release that failed guard "+g.ID)
	if strings.HasPrefix(g.StopCommand, killCommand) {
		options = " -e " + env.Key()
	}
	return "If the metric keeps failing, stop the unguarded release: `hoist " + g.StopCommand + options + "`. Then repeat this write."
}

// killCommand precedes the key of the flag in the arguments of a kill.
const killCommand = "flag kill "

// restoreCommand returns the arguments of hoist that restore an object as it was before a revision, or "" if it did not exist then.
func restoreCommand(env *fsm.Environment, object string, revision uint64) string {
	history := historyOf(env, object)
	at := slices.IndexFunc(history, func(v fsm.Version) bool { return v.Revision < revision })
	if at <= 0 || history[at].Record == nil || history[at-1].Revision != revision {
		return ""
	}
	kind, key, _ := strings.Cut(object, "/")
	return fmt.Sprintf("%s restore %s --revision %d", kind, key, history[at].Revision)
}

// writeOptions returns the options that a write to an environment needs. title is that of the change request, if it needs one.
func writeOptions(state *fsm.State, env *fsm.Environment, title string) string {
	if policy, _ := state.Governance(env.Tenant(), env.Key()); policy.Protected {
		return fmt.Sprintf(" -e %s --change %q", env.Key(), title)
	}
	return " -e " + env.Key()
}

// undoesFailedWrite reports whether an object of a guard has returned to its definition from before an earlier write that has failed.
func undoesFailedWrite(env *fsm.Environment, g *model.Guard) bool {
	return slices.ContainsFunc(env.Guards(), func(other *model.Guard) bool {
		return other.Failed > 0 && other.Undone && !other.Retained && endedDuring(other, g)
	})
}

func isStillWorse(m model.GuardMetric) bool { return m.Worsened && !hasImproved(&m) }

// lacksData reports whether a guard has reported a loss of data that still lasts.
func lacksData(g *model.Guard) bool {
	return g.DataStopped && slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool { return !m.State.DryRun && hasLostData(g, &m) })
}

// IsOutdated reports whether a guard has ended as failing and still live, and each of its objects has been changed or killed since.
func IsOutdated(env *fsm.Environment, g *model.Guard) bool {
	return g.FailingAndLive() && g.Count == len(g.Objects) && !slices.ContainsFunc(g.Objects, func(object string) bool {
		key, isFlag := itemnode.CutFlag(object)
		kill, _ := env.KillOf(key)
		return !isChangedAfter(env, object, g.EndRevision) && (!isFlag || kill == nil || kill.Revision <= g.EndRevision)
	})
}

// mayBeEarlierIncident reports whether every metric that is failing at the end of a guard was at least about as bad before the write.
func mayBeEarlierIncident(g *model.Guard) bool {
	return !slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool {
		last := m.State.Newest()
		isConfirmed := m.State.Phase == model.RunFailed && (last == nil || last.Verdict != model.VerdictUndecided)
		return isConfirmed && (m.Before == nil || last == nil || IsNoticeablyWorse(&m.Spec, m.Before, last))
	})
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
	request := writeOptions(state, env, "Revert the write of guard "+g.ID)
	if g.Count == 1 {
		kind, key, _ := strings.Cut(g.Objects[0], "/")
		if restore := restoreCommand(env, g.Objects[0], g.Revision); restore != "" {
			return "to revert the write", "hoist " + restore + request
		}
		if record, exists := env.Flag(key); exists && kind == string(model.ObjectFlag) && record.Flag().Value == nil {
			return "to turn the flag off", "hoist flag kill " + key + " -e " + env.Key()
		}
	}
	return "to revert the write and all later ones", fmt.Sprintf("hoist env revert --at %d%s", g.Revision-1, request)
}
