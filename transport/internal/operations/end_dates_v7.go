package operations

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/definitions/merge"
	"github.com/hoistflags/hoist/internal/replay/enddate"
	"github.com/hoistflags/hoist/internal/replay/stateversion"
	"github.com/hoistflags/hoist/transport/internal/history"
)

// In state version 7, an end date was a schedule, which no version of its flag holds. This file keeps restores, reverts and change requests
// from making such a target permanent.

// restoreWithFormerEnds returns the command that restores a flag with the end dates of state version 7, and the keys that it leaves out.
// expected is the write's expected revision, or nil. It is updated to fit the returned command.
func (items Items) restoreWithFormerEnds(
	ctx context.Context, state *fsm.State, env *fsm.Environment, restore fsm.Restore, expected *uint64,
) (fsm.Command, enddate.Dates, error) {
	versions, record := env.History(restore.Object, restore.Key), []byte(restore.Record)
	isRestored := func(v fsm.Version) bool { return v.Revision == restore.Revision }
	if at := slices.IndexFunc(versions, isRestored); at >= 0 {
		record = versions[at].Record
	}
	if len(record) == 0 || len(versions) == 0 { // fsm reports a missing version
		return restore, nil, nil
	}
	flag, err := evaluator.FlagOf(record)
	if err != nil {
		return nil, nil, err
	}
	isConfirmed := expected != nil && *expected == lastDeletion(versions)
	if isConfirmed && versions[0].Record == nil {
		*expected = 0
	} else if err := items.audit.checkEndDatesKnown(ctx, state, env, flag, restore.Revision); err != nil {
		if !isConfirmed {
			return nil, nil, err
		}
		*expected = versions[0].Revision // the flag was created again
	}
	dated := history.WithFormerEnds(state, env, flag)
	if len(dated.LeftOut) > 0 {
		// A put would not count as an undo for guards and mitigations. fsm reads Record only if the revision is not that of a kept version.
		restore.Record = string(dated.Flag.Canonical())
		for slices.ContainsFunc(versions, isRestored) {
			restore.Revision--
		}
	}
	if len(dated.Schedules) == 0 {
		return restore, dated.LeftOut, nil
	}
	if expected != nil { // a batch compares it with the revision of the environment
		err, *expected = env.CheckRevision(restore, *expected), env.Revision()
	}
	commands := append([]fsm.Command{restore}, dated.Schedules...)
	return fsm.Batch{Scope: restore.Scope, Since: env.Revision(), Commands: commands}, dated.LeftOut, err
}

// lastDeletion returns the revision of the newest deletion, or 0. A caller confirms a restore without dates by expecting that revision.
func lastDeletion(versions []fsm.Version) uint64 {
	if at := slices.IndexFunc(versions, func(v fsm.Version) bool { return v.Record == nil }); at >= 0 {
		return versions[at].Revision
	}
	return 0
}

// checkEndDatesKnown returns a conflict if a flag, given as of a revision, may have been deleted together with its end dates.
// The audit log shows whether the flag had schedules, but not their actions, keys or times.
func (l *AuditLog) checkEndDatesKnown(
	ctx context.Context, state *fsm.State, env *fsm.Environment, flag *evaluator.Flag, revision uint64,
) error {
	deletion := lastDeletion(env.History(model.ObjectFlag, flag.Key))
	if deletion <= revision {
		return nil
	}
	restore := fsm.Restore{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()},
		Object: model.ObjectFlag, Key: flag.Key, Revision: revision, Record: string(flag.Canonical())}
	var keys []string
	for _, n := range state.EndDateNotices(restore, math.MaxInt64) {
		keys = append(keys, slices.DeleteFunc(n.MayLackDates, func(key string) bool { return n.Revived[key] != "" })...)
	}
	if len(keys) == 0 {
		return nil
	}
	filter := model.AuditFilter{Tenant: env.Tenant(), Environment: env.Key(), Target: targetNode(restore)}
	events, err := l.NewestEvents(ctx, state, filter, 0, maxScannedEvents)
	hasCreation := len(events) > 0 && events[len(events)-1].Before == ""
	hadSchedule := slices.ContainsFunc(events, func(e model.Written) bool { return strings.HasPrefix(e.Verb, "schedule.") })
	if err != nil || hasCreation && !hadSchedule {
		return err
	}
	if at := slices.IndexFunc(events, func(e model.Written) bool { return e.Index <= revision && e.Before != e.After }); at >= 0 {
		revision = events[at].Index // the point of a revert need not be a version
	}
	return &model.Error{Kind: model.KindConflict, Op: restore.Verb(), Target: fsm.TargetOf(restore).String(), Detail: fmt.Sprintf(
		"it was deleted before cluster version 8, together with any end dates of these targets: %s; to restore them without dates, run "+
			"hoist flag restore %s -e %s --revision %d --if-revision %d, and then remove or date the temporary targets",
		keysText(keys, nil), flag.Key, env.Key(), revision, deletion)}
}

// revivedTargetPaths returns the formerly dated targets that an apply of flag files adds on purpose, in the format of fsm.Change.Named.
// Naming them distinguishes its request from that of an earlier release, which added such keys from unchanged files.
func revivedTargetPaths(state *fsm.State, cmd fsm.Command) (named []string) {
	if state.ClusterVersion() >= stateversion.EndDates {
		return nil
	}
	batch, _ := cmd.(fsm.Batch)
	if env, ok := state.Environment(batch.Tenant, batch.Environment); ok && batch.Files {
		for _, c := range batch.Commands {
			for _, key := range env.RevivedKeys(c, math.MaxInt64).Keys() {
				named = append(named, targetNode(c)+"/"+merge.TargetPath(key))
			}
		}
	}
	return named
}

// checkRevertKeepsExpiries returns a conflict if an action advances the request for an environment revert that would add an expired key.
// Such a request is not merged, so the leader's verdict cannot reject it.
func checkRevertKeepsExpiries(state *fsm.State, env *fsm.Environment, change *fsm.Change, action fsm.TransitionChange) error {
	if state.ClusterVersion() >= stateversion.EndDates {
		return nil
	}
	advancing := []fsm.ChangeAction{fsm.ChangeActionApprove, fsm.ChangeActionSchedule, fsm.ChangeActionApply}
	isRevert := func(c fsm.Command) bool { return c.Verb() == fsm.Revert{}.Verb() }
	if !change.Open() || !slices.Contains(advancing, action.Move) || !slices.ContainsFunc(change.Commands(), isRevert) {
		return nil
	}
	for _, c := range change.Commands() {
		if keys := env.RevivedKeys(c, currentTime(state).UnixMilli()); len(keys) > 0 {
			return &model.Error{Kind: model.KindConflict, Op: action.Verb(), Target: fsm.TargetOf(action).String(), Detail: fmt.Sprintf(
				"the request adds %s to %s again without its end date; cancel this request and open a new one",
				datedKeysText(keys), nodeText(targetNode(c)))}
		}
	}
	return nil
}
