package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
)

// This file archives, unarchives and deletes several flags in one write.

// removalRequest is the part that the requests to archive and to delete flags share.
type removalRequest interface {
	bulkRequest
	GetKey() string
	GetConfirmedKeys() []string
	GetBaseRevision() uint64
}

// SetAllArchived archives or unarchives several flags atomically.
func (items Items) SetAllArchived(ctx context.Context, req Request, r *hoistv1.SetArchivedRequest) (*hoistv1.FlagReceipt, error) {
	out, err := items.writeRemoval(ctx, req, r, func(scope model.Scope, key string) fsm.Command {
		return fsm.SetArchived{Scope: scope, Key: key, Archived: r.GetArchived()}
	})
	if err != nil || !r.GetArchived() {
		return out, err
	}
	return out, items.addUses(ctx, req.Caller.Scope(r.GetEnvironment()), "archiving it", out)
}

// DeleteAll deletes several flags atomically.
func (items Items) DeleteAll(ctx context.Context, req Request, r *hoistv1.DeleteFlagRequest) (*hoistv1.FlagReceipt, error) {
	out, err := items.writeRemoval(ctx, req, r, func(scope model.Scope, key string) fsm.Command {
		return fsm.DeleteFlag{Scope: scope, Key: key}
	})
	if err != nil {
		return nil, err
	}
	return out, items.addUses(ctx, req.Caller.Scope(r.GetEnvironment()), "deleting it", out)
}

// writeRemoval writes one command for each flag as a batch. A batch validates references after its last command, so a flag can be removed
// together with its prerequisite.
func (items Items) writeRemoval(
	ctx context.Context, req Request, r removalRequest, command func(scope model.Scope, key string) fsm.Command,
) (*hoistv1.FlagReceipt, error) {
	if r.GetKey() != "" {
		return nil, keyAndKeysError()
	}
	batch, keys := fsm.Batch{Scope: req.Caller.Scope(r.GetEnvironment()), Since: r.GetBaseRevision()}, sortedKeys(r.GetKeys())
	for _, key := range keys {
		batch.Commands = append(batch.Commands, command(batch.Scope, key))
	}
	req.confirmedRemovals = sortedKeys(r.GetConfirmedKeys())
	receipt, err := items.write(ctx, req, fixedCommand(batch))
	if err != nil {
		return nil, err
	}
	return &hoistv1.FlagReceipt{Keys: keys, Receipt: receipt}, nil
}

// addUses adds to the response of a dry run why applications may still evaluate its flags.
func (items Items) addUses(ctx context.Context, scope model.Scope, action string, out *hoistv1.FlagReceipt) error {
	if !out.GetReceipt().GetDryRun() {
		return nil
	}
	env, err := source.FindEnvironment(items.store.State(), scope)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	out.InUse = items.checker.Impact.UsesByFlag(ctx, env, action, out.GetKeys())
	return nil
}
