package command

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

func TestAwait_ConfirmsWriteOnEachMember(t *testing.T) {
	receipt := &hoistv1.Receipt{Epoch: "e", Revision: 7}
	var a App
	has := &hoistv1.Member{Epoch: "e", Applied: 7, DomainHash: "h", Health: "alive", ApiAddr: "127.0.0.1:1"}
	require.NoError(t, a.awaitMember(t.Context(), nil, has, receipt))
	dead := &hoistv1.Member{Epoch: "e", Applied: 6, DomainHash: "h", Health: "dead", ApiAddr: "127.0.0.1:1"}
	require.ErrorContains(t, a.awaitMember(t.Context(), nil, dead, receipt), "it does not respond")
}

func errorWithHoistCode(t *testing.T, code string) error {
	t.Helper()
	err := connect.NewError(connect.CodeUnavailable, io.ErrUnexpectedEOF)
	detail, wrong := connect.NewErrorDetail(&hoistv1.ErrorInfo{Code: code})
	require.NoError(t, wrong)
	err.AddDetail(detail)
	return err
}

func TestSend_Retries(t *testing.T) {
	for name, c := range map[string]struct {
		responses []string // error codes; "" is success, and the last one repeats
		code      string
		took      time.Duration
	}{
		"a definite rejection is not retried":            {[]string{"NO_QUORUM"}, "NO_QUORUM", 0},
		"a node that starts is waited for":               {[]string{"NOT_READY", ""}, "", 50 * time.Millisecond},
		"a leader that has just gone is waited for":      {[]string{"NOT_LEADER", ""}, "", 50 * time.Millisecond},
		"an unknown outcome is retried with the same ID": {[]string{"UNKNOWN_OUTCOME", ""}, "", 50 * time.Millisecond},
		"a later attempt that was not written says nothing about the unknown": {
			[]string{"UNKNOWN_OUTCOME", "NO_QUORUM"},
			"UNKNOWN_OUTCOME",
			10 * time.Second,
		},
		"a conflict after an unknown outcome is an answer": {
			[]string{"UNKNOWN_OUTCOME", "CONFLICT"},
			"CONFLICT",
			50 * time.Millisecond,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, calls, ids := time.Now(), 0, map[string]bool{}
				a := &App{Stdout: io.Discard, Stderr: io.Discard, Timeout: 10 * time.Second}
				_, err := Send(t.Context(), a, &Writing{}, func(_ context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
					code := c.responses[min(calls, len(c.responses)-1)]
					calls++
					ids[o.GetRequestId()] = true
					if code == "" {
						return &hoistv1.FlagReceipt{}, nil
					}
					return nil, errorWithHoistCode(t, code)
				})
				require.Equal(t, c.code, client.Info(err).GetCode())
				require.Equal(t, c.code == "", err == nil)
				require.Equal(t, c.took, time.Since(began))
				require.Len(t, ids, 1)
			})
		})
	}
}
