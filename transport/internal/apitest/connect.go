package apitest

import (
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// NewConnectClient returns a client for the environment dev.
func NewConnectClient(t testing.TB, url string) *client.Services {
	t.Helper()
	c, err := client.OpenServices(client.ServicesConfig{Address: url, UserID: "ann", UserEmail: "ann@example.com"})
	require.NoError(t, err)
	return c
}

// RequireConnectError checks the Connect code and the hoist error code, and returns the error details.
func RequireConnectError(t *testing.T, err error, code connect.Code, machine string) *hoistv1.ErrorInfo {
	t.Helper()
	require.Error(t, err)
	require.Equal(t, code, connect.CodeOf(err), err)
	info := client.Info(err)
	require.NotNil(t, info, err)
	require.Equal(t, machine, info.GetCode(), err)
	require.Equal(t, Epoch, info.GetEpoch())
	return info
}

// ReportRouteStatus reports a proxy's status, as an edge does.
func ReportRouteStatus(t *testing.T, url, output string) Response {
	return Do(t, http.MethodPost, url+"/hoist.v1.RouteService/Report",
		`{"environment":"dev","reports":[{"route":"shop","output":`+output+`}]}`, "Content-Type", "application/json")
}
