package operations_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestDelivery_RejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	epoch, revision := f.state().Epoch(), f.state().Index()
	for want, r := range map[string]*hoistv1.WaitForDeliveryRequest{
		"use the epoch":    {Revision: revision},
		"use the revision": {Epoch: epoch},
		"at most 30000":    {Epoch: epoch, Revision: revision, TimeoutMs: 30_001},
	} {
		_, err := f.Delivery.Wait(t.Context(), dev, r)
		requireRejected(t, err, model.KindMalformed, want)
	}
	_, err := f.Delivery.Wait(contextCanceledNow(t), dev, &hoistv1.WaitForDeliveryRequest{Epoch: epoch, Revision: revision})
	require.ErrorIs(t, err, context.Canceled)
	_, err = f.Delivery.ListClients(contextCanceledNow(t), dev, 0)
	require.ErrorIs(t, err, context.Canceled)
	_, err = f.Delivery.ListClients(t.Context(), f.admin.Scope("missing"), 0)
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestDelivery_ListsLimitedNumberOfClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		epoch, revision := f.state().Epoch(), putCheckoutVersions(f, 1)[0]
		report := &hoistv1.ReportUseRequest{Status: &hoistv1.ClientStatus{Epoch: epoch, Revision: revision}}
		for i := range 102 {
			report.Downstream = append(report.Downstream, &hoistv1.ClientStatus{Epoch: epoch, Revision: revision, CannotConfirm: i > 0,
				Client: &hoistv1.ClientInfo{Session: strconv.Itoa(i), Application: "shop"}})
		}
		f.cfg.Peers.HandleQuery("clients", func(context.Context, []byte) ([]byte, error) {
			return proto.MarshalOptions{}.MarshalAppend([]byte{0}, report)
		})
		waited, err := f.Delivery.Wait(t.Context(), dev,
			&hoistv1.WaitForDeliveryRequest{Epoch: epoch, Revision: revision, TimeoutMs: 30_000})
		require.NoError(t, err)
		require.True(t, waited.GetConfirmed())
		require.Equal(t, []uint32{1, 101}, []uint32{waited.GetCounts().GetCurrent(), waited.GetCounts().GetUnconfirmed()})
		require.Len(t, waited.GetClients(), 100, "none that are current, and 100 of each other state")
		for limit, want := range map[uint32]int{0: 102, 5: 5} {
			listed, err := f.Delivery.ListClients(t.Context(), dev, limit)
			require.NoError(t, err)
			require.Len(t, listed.GetClients(), want)
		}

		_, err = f.Delivery.Wait(t.Context(), dev, &hoistv1.WaitForDeliveryRequest{Epoch: epoch, Revision: revision + 1})
		requireRejected(t, err, model.KindBehind, "")
	})
}
