package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

func TestNotification_FailedChangeCarriesTheErrorMessage(t *testing.T) {
	f := newMatrixFixtureWithFlagF(t)
	flag := matrixFlag("new")
	id := f.openChange(fsm.OpenChange{
		Scope: matrixEnv, Title: "serve new", Commands: []fsm.Command{fsm.PutFlag{Scope: matrixEnv, Flag: flag}},
	})
	due := f.state().Now() + 60_000
	f.mustApply(fsm.TransitionChange{Scope: matrixEnv, ID: id, Action: fsm.ChangeActionApprove},
		fsm.TransitionChange{Scope: matrixEnv, ID: id, Action: fsm.ChangeActionSchedule, At: due},
		fsm.DeleteFlag{Scope: matrixEnv, Key: flag.Key})
	p := &fsm.Proposal{
		Actor: model.Actor{Kind: model.ActorSystem}, At: due,
		Command: f.encode(fsm.TransitionChange{Scope: matrixEnv, ID: id, Action: fsm.ChangeActionDue}),
	}
	require.NoError(t, f.store.Apply([]fsm.Entry{{Index: f.state().Index() + 1, Term: 1, Data: p.Encode()}})[0].Err)

	seq, _ := f.state().AuditHead()
	row := f.state().Audit(seq-1, 1)[0]
	require.Equal(t, "CONFLICT: change.moved", row.Reason)
	notification := notify.After(f.state(), seq-1, subscription("*"))[0].Notification
	require.Equal(t, "change.failed", notification.Kind)
	require.Contains(t, string(notification.Data), "the request is based on revision")
	require.Contains(t, string(notification.Data), "; planned by ")
}

func TestNotification_PolicyChangeNamesItsFields(t *testing.T) {
	f := newMatrixFixtureWithFlagF(t)
	seq, _ := f.state().AuditHead()
	f.mustApply(fsm.SetPolicy{Scope: matrixEnv, Policy: model.Policy{EditorsMayKill: new(true)}})
	notification := notify.After(f.state(), seq, subscription("*"))[0].Notification
	require.Contains(t, string(notification.Data), "editorsMayKill: false → true")
}
