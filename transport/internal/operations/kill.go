package operations

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// Selection selects the flags of a kill or unkill. Exactly one field is set.
type Selection struct {
	Key  string
	Keys []string
	Tag  string
	All  bool
}

// IsBulk reports whether the flags are selected by keys, tag or all.
func (s Selection) IsBulk() bool { return len(s.Keys) > 0 || s.Tag != "" || s.All }

// Kill makes flags serve their off variant immediately, overriding rollouts and schedules, without changing their definitions. For a bulk
// selection, the response lists the keys.
func (items Items) Kill(ctx context.Context, req Request, scope model.Scope, flags Selection, reason string) (*hoistv1.FlagReceipt, error) {
	out, err := items.writeSelection(ctx, req, scope, flags, false, func(key string) fsm.Command {
		return fsm.Kill{Scope: scope, Key: key, Reason: reason}
	})
	if err == nil && flags.IsBulk() {
		items.warnOfEarlierKills(req, scope, flags, out)
	}
	return out, err
}

// warnOfEarlierKills names the selected flags that another write had killed, because an unkill of the same selection includes them.
func (items Items) warnOfEarlierKills(req Request, scope model.Scope, flags Selection, out *hoistv1.FlagReceipt) {
	env, ok := items.store.State().Environment(scope.Tenant, scope.Environment)
	if !ok || goesIntoRequest(req.Options) || req.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, scope.Environment) != nil {
		return
	}
	isEarlier := func(key string) bool {
		kill, _ := env.KillOf(key)
		return kill != nil && (req.Options.GetDryRun() || kill.Revision < out.GetReceipt().GetRevision())
	}
	selected := out.GetKeys()
	if len(flags.Keys) == 0 {
		selected, _ = selectKeys(env, flags.Tag, true) // the write has just found the tag
	}
	earlier := slices.DeleteFunc(slices.Clone(selected), func(key string) bool { return !isEarlier(key) })
	newlyKilled := slices.DeleteFunc(slices.Clone(out.GetKeys()), isEarlier)
	addWarnings(out.GetReceipt(), warnings.OfEarlierKills(env, earlier, newlyKilled)...)
}

// UpdateKill is Kill for named flags. A flag that is already killed then serves the off variant of its current definition.
func (items Items) UpdateKill(
	ctx context.Context, req Request, scope model.Scope, flags Selection, reason string,
) (*hoistv1.FlagReceipt, error) {
	if flags.Tag != "" || flags.All {
		return nil, FieldProblem("/update", "kill.update", "an update changes what killed flags serve; name them by key")
	}
	return items.writeSelection(ctx, req, scope, flags, false, func(key string) fsm.Command {
		return fsm.Kill{Scope: scope, Key: key, Reason: reason, Update: true}
	})
}

// Unkill removes the kill override of the selected flags.
func (items Items) Unkill(ctx context.Context, req Request, scope model.Scope, flags Selection) (*hoistv1.FlagReceipt, error) {
	if err := authorizeUnkill(req, scope); err != nil {
		return nil, err
	}
	return items.writeSelection(ctx, req, scope, flags, true, func(key string) fsm.Command { return fsm.Unkill{Scope: scope, Key: key} })
}

// authorizeUnkill requires the permission to unkill, or for a change request the permission to open one.
func authorizeUnkill(req Request, scope model.Scope) error {
	mayPropose := req.Caller.May(auth.Permission{Verb: fsm.OpenChange{}.Verb()}, scope.Environment)
	if req.Options.GetChangeTitle() != "" || req.Options.GetChangeId() != "" {
		return mayPropose
	}
	err := req.Caller.May(auth.Permission{Verb: fsm.Unkill{}.Verb()}, scope.Environment)
	if denied, ok := errors.AsType[*model.Error](err); ok && mayPropose == nil {
		denied.Hint = "propose the unkill in a change request (--change TITLE), and ask an operator to approve it"
	}
	return err
}

// writeSelection kills or unkills the selected flags atomically. A selection by tag or all includes only the flags whose kill state equals
// killed, so killed is false for a kill.
//
// The batch does not set Since, because a kill must not conflict with a concurrent edit.
func (items Items) writeSelection(ctx context.Context, req Request, scope model.Scope, flags Selection, killed bool,
	command func(key string) fsm.Command) (*hoistv1.FlagReceipt, error) {
	out := &hoistv1.FlagReceipt{}
	batchOf := func(keys []string) fsm.Batch {
		batch := fsm.Batch{Scope: scope}
		for _, key := range keys {
			batch.Commands = append(batch.Commands, command(key))
		}
		return batch
	}
	var builder commandBuilder
	switch {
	case !flags.IsBulk():
		builder = fixedCommand(command(flags.Key))
	case flags.Key != "" || len(flags.Keys) > 0 && (flags.Tag != "" || flags.All) || flags.Tag != "" && flags.All:
		return nil, &model.Error{
			Kind:   model.KindMalformed,
			Op:     "read",
			Target: "keys",
			Detail: "exactly one of key, keys, tag and all is required",
		}
	case len(flags.Keys) > 0:
		out.Keys = slices.Compact(slices.Sorted(slices.Values(flags.Keys)))
		builder = fixedCommand(batchOf(out.Keys))
		builder.readsState = killed // an unkill must know whose kills it ends, but a kill does not wait for this server to catch up
	default:
		builder = computedCommand(func(state *fsm.State) (fsm.Command, error) {
			env, err := source.FindEnvironment(state, scope)
			if err != nil {
				return nil, err
			}
			out.Keys, err = selectKeys(env, flags.Tag, killed)
			if err != nil || killed || len(out.Keys) > 0 || req.Caller.Actor.Kind != model.ActorBreakGlass {
				return batchOf(out.Keys), err
			}
			// A break-glass token may not send an empty batch. Killing the killed flags again changes nothing either.
			alreadyKilled, err := selectKeys(env, flags.Tag, true)
			return batchOf(alreadyKilled), err
		})
		builder.selectsFlags, builder.isMitigation = true, !killed
	}
	receipt, err := items.writeStopEnd(ctx, req, scope, builder)
	if err != nil {
		return nil, err
	}
	out.Receipt = receipt
	if out.GetReceipt().GetReplayed() && builder.selectsFlags { // the current state would select other flags than the first attempt did
		out.Keys = keysSwitchedAt(items.store.State(), scope, out.GetReceipt().GetRevision())
	}
	return out, nil
}

// keysSwitchedAt returns the flags that the write of a revision has killed or unkilled, as far as their histories reach.
func keysSwitchedAt(state *fsm.State, scope model.Scope, revision uint64) (keys []string) {
	env, exists := state.Environment(scope.Tenant, scope.Environment)
	if !exists {
		return nil
	}
	write := env.EffectAt(revision)
	for _, node := range write.WrittenNodes() {
		key, isFlag := strings.CutPrefix(node, itemnode.FlagPrefix)
		if isFlag && model.Killed(write.Before.Flag(key).Overrides) != model.Killed(write.After.Flag(key).Overrides) {
			keys = append(keys, key)
		}
	}
	return keys
}

// selectKeys returns the keys of all flags, or of those with the tag. It omits archived flags, configs without a rollout, and flags
// that are already in the requested state.
func selectKeys(env *fsm.Environment, tag string, killed bool) (keys []string, err error) {
	tagged := false
	for _, record := range env.Flags() {
		f := record.Flag()
		if tag != "" && !slices.Contains(f.Tags, tag) {
			continue
		}
		tagged = true
		killable := f.Kind != evaluator.KindConfig || env.RollsOutConfig(f.Key)
		if !model.Effective(f, env.Overrides(f.Key)).Archived && killable && wire.Killed(env.Overrides(f.Key)) == killed {
			keys = append(keys, f.Key)
		}
	}
	if !tagged && tag != "" {
		return nil, &model.Error{
			Kind:   model.KindNotFound,
			Op:     "read",
			Target: "tag",
			Detail: "no flag of " + env.Key() + " has the tag " + tag,
		}
	}
	return keys, nil
}
