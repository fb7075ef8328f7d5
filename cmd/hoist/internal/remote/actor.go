package remote

import (
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// DecodeActor converts an actor of the API to the form that the state machine stores.
func DecodeActor(a *hoistv1.Actor) model.Actor {
	return model.Actor{Kind: a.GetKind(), ID: a.GetId(), Email: a.GetEmail(), Token: a.GetTokenId(), Owner: a.GetOwner()}
}
