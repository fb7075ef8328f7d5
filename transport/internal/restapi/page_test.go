package restapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestREST_ListsHonourLimitAndAreCompleteWithoutIt(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars, func(c *transport.Config) { c.Plans = apitest.JSONPlans{} })
	write := func(method, path, body string) {
		got := apitest.Do(t, method, web.URL+"/api/v1/"+path, body)
		require.Less(t, got.Status, http.StatusMultipleChoices, got.Body)
	}
	const count = 5
	for i := range count {
		key := fmt.Sprint("flag-", i)
		n.PutFlagJSON(t, `{"key":"`+key+`","type":"boolean","enabled":true,"off":"off","default":{"variant":"off"},
			"variants":[{"key":"on","value":true},{"key":"off","value":false}]}`)
		write(http.MethodPost, "rollouts/from-template", `{"flag":"`+key+`","hold":"24h","noAnalysis":true}`)
		write(http.MethodPost, "config/schedules/one-time", `{"flagId":"`+key+`","action":"DISABLE","startTime":"2090-01-01T00:00:00Z"}`)
		write(http.MethodPut, "metrics/"+key, `{"kind":"rate","event":"purchase","good":"up","window":"1h"}`)
	}
	for i := range count - 1 {
		write(http.MethodPost, "config/tenants", fmt.Sprintf(`{"key":"tenant-%d"}`, i))
	}
	for i := range count - len(n.Store.State().Environments(fsm.DefaultTenant)) {
		write(http.MethodPost, "config/environments", fmt.Sprintf(`{"key":"env-%d"}`, i))
	}
	for path, field := range map[string]string{
		"rollouts": "rollouts", "config/schedules": "items", "metrics": "items", "config/tenants": "items", "config/environments": "items",
		"usage": "flags",
	} {
		list := func(query string) (ids []string, next string) {
			got := apitest.Do(t, http.MethodGet, web.URL+"/api/v1/"+path+"?"+query, "")
			require.Equal(t, http.StatusOK, got.Status, got.Body)
			for _, item := range apitest.JSONField(t, got.Body, field).([]any) {
				ids = append(ids, fmt.Sprint(item.(map[string]any)["id"], item.(map[string]any)["key"]))
			}
			if strings.Contains(got.Body, `"nextCursor"`) {
				next, _ = apitest.JSONField(t, got.Body, "nextCursor").(string)
			}
			return ids, next
		}
		all, next := list("")
		require.Len(t, all, count, path)
		require.Empty(t, next, path)
		var paged []string
		for _, size := range []int{2, 2, 1} {
			var page []string
			page, next = list("limit=2&cursor=" + next)
			require.Len(t, page, size, path)
			paged = append(paged, page...)
		}
		require.Empty(t, next, path)
		require.ElementsMatch(t, all, paged, path)
		require.Equal(t, http.StatusBadRequest, apitest.Do(t, http.MethodGet, web.URL+"/api/v1/"+path+"?limit=0", "").Status, path)
	}
}
