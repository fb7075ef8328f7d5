package changecheck

import (
	"github.com/hoistflags/hoist/fsm"
)

// withoutRevival returns the command to propose in place of an encoded command. It rejects an action that fails fsm.State.CheckRevivals.
// A due request is cancelled with that reason instead, because it must end, and servers of state version 7 have no other way to end it.
func withoutRevival(state *fsm.State, command []byte) ([]byte, error) {
	action, ok := fsm.DecodeChangeAction(command)
	if !ok {
		return command, nil
	}
	switch conflict := state.CheckRevivals(action); {
	case conflict == nil:
		return command, nil
	case action.Action == fsm.ChangeActionDue:
		action.Action, action.Comment = fsm.ChangeActionCancel, conflict.Detail
		return fsm.EncodeCommand(action)
	default:
		return nil, conflict
	}
}
