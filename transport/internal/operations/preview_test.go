package operations_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestPreview_StopsWaitingForSlotIfCancelled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	slots := make(operations.Semaphore, 1)
	slots <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := operations.NewPreviewer(f.served, f.cfg.Peers, slots).ListValues(ctx, f.admin, dev, "country")
	require.ErrorIs(t, err, context.Canceled)
	require.Len(t, slots, 1, "the other preview keeps its slot")
}

func TestPreviewValues_HideRareValuesFromEditor(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, country := range append(slices.Repeat([]string{"DE"}, 10), slices.Repeat([]string{"IS"}, 9)...) {
		f.served.Find(dev).RecentContexts.Saw(
			evaluator.NewContext(fmt.Sprint("user-", i), evaluator.Attribute{Name: "country", Value: evaluator.String(country)}))
	}
	values := func(caller auth.Caller) []string {
		out, err := f.cfg.Previews.ListValues(t.Context(), caller, dev, "country")
		require.NoError(t, err)
		return out.GetValues()
	}
	require.Equal(t, []string{"DE", "IS"}, values(f.admin))
	require.Equal(t, []string{"DE"}, values(f.editorOf("dev")))
}

func TestPreviewChange_CoversFlagsThatUseEditedSegment(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putSharedSegment(dev)
	id := f.openChangeOf(dev, fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"user-2"}})
	f.served.Find(dev).RecentContexts.Saw(evaluator.NewContext("user-2"))
	out, err := f.Changes.Impact(t.Context(), f.state(), f.admin, operations.FindChange, id)
	require.NoError(t, err)
	require.False(t, out.GetOff())
	require.EqualValues(t, 1, out.GetChanged())
	require.Equal(t, "pay", out.GetEffect().GetFlags()[0].GetKey())

	f.served.Find(dev).RecentContexts = nil // as on a server that keeps no contexts
	out, err = f.Changes.Impact(t.Context(), f.state(), f.admin, operations.FindChange, id)
	require.NoError(t, err)
	require.True(t, out.GetOff())
	require.Equal(t, "pay", out.GetEffect().GetFlags()[0].GetKey())
}
