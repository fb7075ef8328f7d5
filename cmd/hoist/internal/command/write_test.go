package command

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestAwait_ConfirmsWriteOnEachMember(t *testing.T) {
	receipt := &hoistv1.Receipt{Epoch: "e", Revision: 7}
	var a App
	has := &hoistv1.Member{Epoch: "e", Applied: 7, DomainHash: "h", Health: "alive", ApiAddr: "127.0.0.1:1"}
	require.NoError(t, a.awaitMember(t.Context(), nil, has, receipt))
	dead := &hoistv1.Member{Epoch: "e", Applied: 6, DomainHash: "h", Health: "dead", ApiAddr: "127.0.0.1:1"}
	require.ErrorContains(t, a.awaitMember(t.Context(), nil, dead, receipt), "it does not respond")
}

func TestWriting_RequestIDContainsNoTime(t *testing.T) {
	require.EqualValues(t, 4, uuid.MustParse((&Writing{}).options().GetRequestId()).Version())
}
