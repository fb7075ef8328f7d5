package transport_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Two tenants use the same environment and flag keys without affecting each other.
func TestTenants_AreIsolated(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	n.Write(t, fsm.CreateTenant{Tenant: "acme"})
	theirs := model.Scope{Tenant: "acme", Environment: "dev"}
	flag, err := evaluator.DecodeFlag(
		[]byte(`{"key":"banner","type":"string","enabled":true,"variants":[{"key":"acme","value":"acme"}],"default":{"variant":"acme"}}`))
	require.NoError(t, err)
	n.Write(t, fsm.PutFlag{Scope: theirs, Flag: flag})
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	grant := apitest.ServerGrant()
	ours := n.CreateToken(t, "ours", grant)
	grant.Tenant = "acme"
	other := n.CreateToken(t, "theirs", grant)
	all := web.URL + "/ofrep/v1/evaluate/flags"
	tag := ""
	for range 3 { // first uncached, then from the bulk cache
		a := apitest.Post(t, all, apitest.OFREPRequestBody, apitest.BearerHeader(other)...)
		require.Equal(t, 200, a.Status)
		require.Len(t, apitest.JSONField(t, a.Body, "flags"), 1)
		require.Contains(t, a.Body, `"value":"acme"`)
		tag = a.Header.Get("ETag")
		a = apitest.Post(t, all, apitest.OFREPRequestBody, append(apitest.BearerHeader(ours), "If-None-Match", tag)...)
		require.Equal(t, 200, a.Status)
		require.NotContains(t, a.Body, "acme")
	}
	n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "banner"})
	require.Equal(t, 304,
		apitest.Post(t, all, apitest.OFREPRequestBody, append(apitest.BearerHeader(other), "If-None-Match", tag)...).Status)
	one := apitest.EvaluateOverOFREP(t, web.URL, "banner", other, "X-Tenant-ID", "default")
	require.Contains(t, one.Body, `"value":"acme"`)
	monitoring := n.CreateToken(t, "monitoring", model.Grant{Role: model.RoleViewer, Everywhere: true})
	metrics := apitest.Do(t, "GET", web.URL+"/metrics", "", apitest.BearerHeader(monitoring)...).Body
	require.Contains(t, metrics, `hoist_evaluations_total{door="ofrep",environment="dev",reason="STATIC",tenant="acme"} 4`)
}
