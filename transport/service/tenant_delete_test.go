package service_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestDeleteTenant_EndsTokensAndSessions(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	tenants := web.URL + "/api/v1/config/tenants"
	root := apitest.BearerHeader(n.CreateToken(t, "root", model.Grant{Role: model.RoleAdmin, Everywhere: true}))
	require.Equal(t, http.StatusCreated, apitest.Post(t, tenants, `{"key":"acme"}`, root...).Status)
	var people [][]string
	for _, name := range []string{"ann", "bob"} {
		token := n.CreateToken(t, name, model.Grant{Tenant: "acme", Role: model.RoleAdmin})
		people = append(people, apitest.BearerHeader(token), apitest.OpenBrowserSession(t, web, token))
	}
	for _, who := range people {
		require.Contains(t, apitest.Do(t, http.MethodGet, tenants, "", who...).Body, `"items":[{"key":"acme","name":""}]`)
		require.Equal(t, http.StatusForbidden, apitest.Do(t, http.MethodDelete, tenants+"/acme", "", who...).Status)
	}
	require.Equal(t, http.StatusOK, apitest.Do(t, http.MethodDelete, tenants+"/acme", "", root...).Status)
	for _, who := range people {
		apitest.RequireHTTPError(t, apitest.Do(t, http.MethodGet, tenants, "", who...), http.StatusUnauthorized, "AUTH_TOKEN")
	}
	require.Equal(t, http.StatusConflict, apitest.Post(t, tenants, `{"key":"acme"}`, root...).Status)
}

func TestDeleteTenant_RemovesMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, registry := apitest.NewNodeAtNewestVersion(t), prometheus.NewRegistry()
		web, _, stop := apitest.StartInMemoryServer(t, n, func(c *transport.Config) { c.Registry = registry })
		defer stop()
		for _, tenant := range []string{"acme", "globex"} {
			n.Write(t, fsm.CreateTenant{Tenant: tenant})
			r, err := http.NewRequest(http.MethodPost, "http://hoist/ofrep/v1/evaluate/flags",
				strings.NewReader(`{"context":{"targetingKey":"u"}}`))
			require.NoError(t, err)
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("X-Tenant-Id", tenant)
			response, err := web.Do(r)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
		}
		n.Write(t, fsm.DeleteTenant{Tenant: "acme"})
		time.Sleep(6 * time.Second)
		series, err := registry.Gather()
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(series), "globex")
		require.NotContains(t, fmt.Sprint(series), "acme")
	})
}
