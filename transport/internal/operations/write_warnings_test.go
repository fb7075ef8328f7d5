package operations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestWarnings_CarryObjectAndRemedy(t *testing.T) {
	t.Parallel()
	launch := time.Date(2099, time.January, 5, 9, 0, 0, 0, time.UTC)
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "shop", "off"))
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "shop", "web")})
	f.scheduleChangeAt(id, launch)
	receipt := f.mustPut(dev, booleanFlag(t, "shop", "mobile"))
	require.Len(t, receipt.GetWarningDetails(), len(receipt.GetWarnings()))
	warning := receipt.GetWarningDetails()[0]
	require.Equal(t, []string{"blocked", "change/" + id}, []string{warning.GetCode(), warning.GetObject()})
	require.Equal(t, launch, warning.GetAt().AsTime())
	require.Equal(t, warning.GetMessage()+"; "+warning.GetRemedy(), receipt.GetWarnings()[0])

	blocker := f.viewChange(id, nil).Blockers()[0].GetDetail()
	require.Equal(t, []string{"CONFLICT", "flag/shop"}, []string{blocker.GetCode(), blocker.GetObject()})
	require.Contains(t, blocker.GetRemedy(), "cancel the request")
	require.NotContains(t, blocker.GetMessage(), "cancel the request")
}

func TestTextWarning_ReportsTruncatedComment(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	limit := strings.Repeat("x", 512)
	require.Empty(t, f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{Comment: limit}).GetWarnings())
	receipt := f.mustPut(dev, booleanFlag(t, "cart"), &writeOptions{Comment: limit + "x"})
	requireWarning(t, "the comment was truncated to 512 bytes", receipt, problem.TextChanged)
}
