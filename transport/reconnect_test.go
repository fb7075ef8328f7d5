package transport_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestServer_ClosesConnectionIfItCannotForward(t *testing.T) {
	for kind, closes := range map[model.Kind]bool{
		model.KindNoQuorum: true, model.KindNotLeader: true, model.KindUnknownOutcome: true, model.KindOverloaded: false,
	} {
		n := apitest.NewNodeAtNewestVersion(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		n.ProposeErr = &model.Error{Kind: kind}
		web, _ := apitest.StartServer(t, n)
		for path, body := range map[string]string{"/hoist.v1.FlagService/Kill": `{"key":"checkout"}`, "/api/v1/flags/checkout/kill": "{}"} {
			response, err := web.Client().Post(web.URL+path, "application/json", strings.NewReader(body))
			require.NoError(t, err)
			text, err := io.ReadAll(response.Body)
			require.NoError(t, errors.Join(err, response.Body.Close()))
			require.Contains(t, string(text), kind)
			require.Equal(t, closes, response.Close, "%s at %s", kind, path)
		}
	}
}
