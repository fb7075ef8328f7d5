package command

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"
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
				if written = o.GetConfirmed() && !o.GetDryRun(); !o.GetConfirmed() {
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

func TestConfirmEffect_AsksAgainIfTheEffectHasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		effects   []string // of the successive dry runs
		replies   string
		questions int
		confirms  bool
	}{
		"unchanged":            {[]string{"10 %", "10 %"}, "y\n", 1, true},
		"changed and accepted": {[]string{"10 %", "100 %", "100 %"}, "y\ny\n", 2, true},
		"changed and declined": {[]string{"10 %", "100 %"}, "y\nn\n", 2, false},
	} {
		var stderr strings.Builder
		runs := 0
		w := &Writing{terminal: iotest.OneByteReader(strings.NewReader(c.replies))}
		err := ConfirmEffect(t.Context(), &App{Stderr: &stderr, Timeout: time.Minute}, w,
			func(_ context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
				require.True(t, o.GetDryRun(), name)
				after := c.effects[runs]
				runs++
				row := &hoistv1.EffectRow{Flag: "a", After: after, Sentence: after + " get on"}
				effect := &hoistv1.Effect{Summary: row.GetSentence(), Rows: []*hoistv1.EffectRow{row}}
				return &hoistv1.FlagReceipt{Receipt: &hoistv1.Receipt{Changed: true, DryRun: true, Effect: effect}}, nil
			})
		require.Equal(t, c.confirms, err == nil, name)
		require.Equal(t, c.questions, strings.Count(stderr.String(), "Continue?"), name)
		require.Contains(t, stderr.String(), c.effects[len(c.effects)-1]+" get on", name)
	}
}
