package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// panickingAmendment is a command that triggers a defect.
type panickingAmendment struct{ Freeze }

func (panickingAmendment) apply(*draft) error { panic("defect") }

func TestAmend_PanicFailsOnlyItsCommand(t *testing.T) {
	backup := NewStore().State().WithNewEpoch("epoch", "cluster")
	freeze := Freeze{Scope: model.Scope{Tenant: DefaultTenant, Environment: "dev"}, Reason: "incident"}
	amended, outcomes, err := backup.Amend(Amendment{
		Actor: model.Actor{Kind: model.ActorSystem, ID: "recovery"}, At: 1000, Verb: "cluster.recover", Replaced: backup,
		Commands: []Command{panickingAmendment{freeze}, freeze},
	})
	require.NoError(t, err)
	require.EqualError(t, outcomes[0].Err, "panic: defect")
	require.NoError(t, outcomes[1].Err)
	env, _ := amended.Environment(DefaultTenant, "dev")
	require.NotNil(t, env.Frozen())
}
