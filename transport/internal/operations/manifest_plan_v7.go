package operations

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
)

// batchWithoutRecord completes the batch of an apply for a cluster that runs state version 7 or older. Such a cluster only marks the
// versions that match the files, and only in a direct write.
func (p *filesPlan) batchWithoutRecord(batch fsm.Batch, files fsm.Content, isRequest bool) fsm.Batch {
	_, outOfBand := p.env.Merge(files, p.options.Force)
	batch.Commands = p.state.MarkKept(batch.Commands, p.merged, outOfBand)
	if isRequest {
		batch.Files = p.state.CheckSupported(fsm.OpenChange{Files: true}) == nil
	} else {
		batch.Files = p.state.CheckSupported(fsm.Batch{Files: true}) == nil
		if batch.Files {
			batch.Commands = append(batch.Commands, slices.DeleteFunc(p.env.Adopt(p.scope, files), func(c fsm.Command) bool {
				return p.state.CheckScope(p.env, p.options.Actor, c) != nil // files may hold unchanged flags of other teams
			})...)
		}
	}
	return batch
}
