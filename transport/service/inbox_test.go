package service_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestInbox_HasOpenRequestsOfCoveredEnvironments(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	admin := apitest.BearerHeader(n.CreateToken(t, "root", model.Grant{Role: model.RoleAdmin}))
	elsewhere := model.Grant{Role: model.RoleViewer, Environments: []string{"production"}}
	outsider := apitest.BearerHeader(n.CreateToken(t, "outsider", elsewhere))
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	call := func(procedure, body string, caller []string) string {
		got := apitest.Post(t, web.URL+"/hoist.v1."+procedure, body, caller...)
		require.Equal(t, http.StatusOK, got.Status, got.Body)
		return got.Body
	}
	call("FlagService/SetEnabled", `{"environment":"dev","key":"checkout","write":{"changeTitle":"Pause"}}`, admin)
	promotion := apitest.Post(t, web.URL+"/api/v1/config/promotions", apitest.PromotionBody("dev", "staging", "FULL", ""), admin...)
	id, _ := apitest.JSONField(t, promotion.Body, "promotionId").(string)
	require.NotContains(t, call("InboxService/Get", "{}", admin), `"promotions"`, "a draft waits for no decision")
	require.Equal(t, http.StatusOK, apitest.Post(t, web.URL+"/api/v1/config/promotions/"+id+"/validate", "{}", admin...).Status)

	inbox := call("InboxService/Get", "{}", admin)
	require.Equal(t, apitest.JSONField(t, call("ChangeService/List", `{"open":true}`, admin), "changes"),
		apitest.JSONField(t, inbox, "changes"))
	require.Equal(t, apitest.JSONField(t, call("PromotionService/List", "{}", admin), "promotions"),
		apitest.JSONField(t, inbox, "promotions"))
	require.NotRegexp(t, `"changes"|"promotions"`, call("InboxService/Get", "{}", outsider))
}
