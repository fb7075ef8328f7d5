package service_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestREST_ErrorsNameTheFieldOfTheRequest(t *testing.T) {
	n, url := startServerThatCanLag(t)
	n.PutFlagJSON(t, lateFlag)
	split := apitest.Do(t, http.MethodPut, url+"/api/v1/splits/late", `{"weights":{"on":-5,"off":100}}`)
	require.Contains(t, split.Body, "/weights/on: invalid percentage: expected a number from 0 to 100")
	imported := apitest.Post(t, url+"/api/v1/config/configs/import",
		`{"items":[{"key":"a","type":"number","value":1},{"key":"a b","type":"number","value":1}]}`)
	require.Contains(t, imported.Body, "/items/1/key")
	require.NotContains(t, imported.Body, "/commands")
}

func TestSchema_WideBoundsAreClampedByEveryProtocol(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNodeAtNewestVersion(t))
	url := web.URL
	const config = `"type":"number","value":1,"schema":{"maximum":9223372036854775807}}`
	for path, body := range map[string]string{
		"/api/v1/config/configs":               `{"key":"rest",` + config,
		hoistv1connect.FlagServicePutProcedure: `{"flag":{"key":"connect","kind":"config",` + config + `}`,
	} {
		got := apitest.Post(t, url+path, body)
		require.Less(t, got.Status, http.StatusMultipleChoices, got.Body)
	}
	for _, key := range []string{"rest", "connect"} {
		require.Contains(t, apitest.Do(t, http.MethodGet, url+"/api/v1/config/configs/"+key, "").Body, `"maximum":9007199254740991`)
	}
}
