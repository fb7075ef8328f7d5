package command

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestSend_PromptsBeforeRemovingFlagInUse(t *testing.T) {
	for _, c := range []struct {
		code, reply  string
		asks, writes bool
	}{
		{phrase.CodeInUse, "y\n", true, true},
		{phrase.CodeInUse, "\n", true, false},
		{phrase.CodeInUse, "", true, false},
		{phrase.CodePossiblyInUse, "\n", true, false},
		{phrase.CodeUsageUnknown, "\n", true, false},
		{phrase.CodeUsageUnknown, "y\n", true, true},
		{"partial-data", "", false, true},
	} {
		var stderr strings.Builder
		written := false
		_, err := Send(t.Context(), &App{Stderr: &stderr, Timeout: time.Minute}, &Writing{terminal: strings.NewReader(c.reply)},
			func(_ context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
				written = written || !o.GetDryRun()
				return &hoistv1.FlagReceipt{Receipt: &hoistv1.Receipt{
					Warnings: []string{"about flag a"}, WarningDetails: []*hoistv1.Problem{{Code: c.code}},
				}}, nil
			})
		require.Equal(t, c.writes, err == nil, c)
		require.Equal(t, c.writes, written, c)
		require.Equal(t, c.asks, strings.Contains(stderr.String(), "Continue?"), c)
		require.Equal(t, 1, strings.Count(stderr.String(), "about flag a"), c)
	}
}

func TestSend_PromptsIfUsageCheckTimesOut(t *testing.T) {
	var stderr strings.Builder
	_, err := Send(t.Context(), &App{Stderr: &stderr, Timeout: time.Nanosecond}, &Writing{terminal: strings.NewReader("n\n")},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			require.True(t, o.GetDryRun())
			<-ctx.Done()
			return nil, ctx.Err()
		})
	require.ErrorContains(t, err, "not confirmed")
	require.Contains(t, stderr.String(), "usage is unknown")
}
