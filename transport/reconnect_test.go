package transport_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestServer_ClosesConnectionIfItCannotForward(t *testing.T) {
	for kind, closes := range map[model.Kind]bool{
		model.KindNoQuorum: true, model.KindNotLeader: true, model.KindUnknownOutcome: true, apierror.KindNotReady: true,
		model.KindOverloaded: false,
	} {
		n := apitest.NewNodeAtNewestVersion(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		n.ProposeErr = &model.Error{Kind: kind}
		web, _ := apitest.StartServer(t, n)
		for path, body := range map[string]string{"/hoist.v1.FlagService/Kill": `{"key":"checkout"}`, "/api/v1/config/feature-flags/checkout/kill": "{}"} {
			response, err := web.Client().Post(web.URL+path, "application/json", strings.NewReader(body))
			require.NoError(t, err)
			text, err := io.ReadAll(response.Body)
			require.NoError(t, errors.Join(err, response.Body.Close()))
			require.Contains(t, string(text), kind)
			require.Equal(t, closes, response.Close, "%s at %s", kind, path)
		}
	}
}

func TestAuthenticate_StaleServerDoesNotRejectNewToken(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	n.CreateToken(t, "ann", model.Grant{Role: model.RoleOperator})
	kill := func() apitest.Response {
		return apitest.Post(t, web.URL+"/api/v1/config/feature-flags/checkout/kill", "{}",
			apitest.BearerHeader(apitest.TokenCredential(model.TokenBreakGlass, "new"))...)
	}
	require.Equal(t, http.StatusUnauthorized, kill().Status)
	n.SetAge(time.Minute)
	apitest.RequireHTTPError(t, kill(), http.StatusServiceUnavailable, "NOT_READY")
}
