package command

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestSend_ConfirmsWhatTheServerAsks(t *testing.T) {
	rejection := connect.NewError(connect.CodeFailedPrecondition, errors.New("unconfirmed"))
	detail, err := connect.NewErrorDetail(&hoistv1.ErrorInfo{
		Detail: &hoistv1.Problem{Code: phrase.CodeUnconfirmed, Message: "about flag a"},
	})
	require.NoError(t, err)
	rejection.AddDetail(detail)
	for name, c := range map[string]struct {
		options      Writing
		asks, writes bool
	}{
		"an operator agrees":   {Writing{terminal: strings.NewReader("y\n")}, true, true},
		"an operator declines": {Writing{terminal: strings.NewReader("\n")}, true, false},
		"the input ends":       {Writing{terminal: strings.NewReader("")}, true, false},
		"a script":             {Writing{}, false, false},
		"a script with --yes":  {Writing{confirmed: true}, false, true},
	} {
		var stderr strings.Builder
		written := false
		_, err := Send(t.Context(), &App{Stderr: &stderr, Timeout: time.Minute}, &c.options,
			func(_ context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
				if written = o.GetConfirmed(); !written {
					return nil, rejection
				}
				return &hoistv1.FlagReceipt{Receipt: &hoistv1.Receipt{
					Warnings: []string{"about flag a"}, WarningDetails: []*hoistv1.Problem{{Code: phrase.CodeInUse}},
				}}, nil
			})
		require.Equal(t, c.writes, err == nil, name)
		require.Equal(t, c.writes, written, name)
		require.Equal(t, c.asks, strings.Contains(stderr.String(), "Continue?"), name)
		require.Equal(t, 1, strings.Count(fmt.Sprint(stderr.String(), err), "about flag a"), name)
	}
}
