package transport_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestAudit_LimitedTokenReadsOnlyItemsOfItsEnvironments(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.CheckoutFlagJSON)
	n.Write(t, fsm.Freeze{Scope: model.Scope{Tenant: "default", Environment: "dev"}, Reason: "holidays"})
	whole := n.CreateToken(t, "whole", model.Grant{Role: model.RoleViewer})
	limited := n.CreateToken(t, "limited",
		model.Grant{Role: model.RoleEditor, Environments: []string{"dev"}, Scope: model.Selector{"owner:search"}})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	listOverConnect := func(newest string) func(token, environment string) apitest.Response {
		return func(token, environment string) apitest.Response {
			return apitest.Post(t, web.URL+"/hoist.v1.AuditService/List",
				`{"newest":`+newest+`,"filter":{"environment":"`+environment+`"}}`, apitest.BearerHeader(token)...)
		}
	}
	for name, list := range map[string]func(token, environment string) apitest.Response{
		"forward": listOverConnect("false"), "backward": listOverConnect("true"),
		"CSV": func(token, environment string) apitest.Response {
			return apitest.Post(t, web.URL+"/hoist.v1.AuditService/Export",
				`{"filter":{"environment":"`+environment+`","includeReleases":true}}`, apitest.BearerHeader(token)...)
		},
		"REST": func(token, environment string) apitest.Response {
			return apitest.Do(t, http.MethodGet, web.URL+"/api/v1/config/audit?environment="+environment, "", apitest.BearerHeader(token)...)
		},
	} {
		require.Contains(t, list(whole, "dev").Body, "holidays", name)
		require.Contains(t, list(limited, "dev").Body, "flag/checkout", name)
		require.NotRegexp(t, "holidays|token/", list(limited, "dev").Body, name)
		require.Equal(t, http.StatusForbidden, list(limited, "production").Status, name)
		require.Equal(t, http.StatusForbidden, list(limited, "").Status, name)
	}
}
