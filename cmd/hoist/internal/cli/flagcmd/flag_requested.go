package flagcmd

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// requestedVersions returns the definitions that the open change requests propose for a flag, if the write can start after them.
func requestedVersions(ctx context.Context, a *command.App, w *command.Writing, key string) (versions []*evaluator.Flag, _ error) {
	if !w.MayStartLater() {
		return nil, nil
	}
	n, err := a.Connect()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	open, err := n.Changes.List(ctx, &hoistv1.ListChangesRequest{Environment: n.Environment, Open: true})
	if err != nil {
		return nil, err
	}
	for _, c := range open.GetChanges() {
		if !slices.Contains(c.GetWrittenFlags(), key) {
			continue
		}
		record, err := recordInChangeRequest(ctx, n, c.GetId(), key, fsm.ItemFlag)
		if err != nil {
			return nil, err
		}
		if record == nil {
			continue
		}
		flag, err := evaluator.DecodeFlag(record)
		if err != nil {
			return nil, err
		}
		versions = append(versions, flag)
	}
	return versions, nil
}
