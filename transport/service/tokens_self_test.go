package service_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

type permissionsResponse struct {
	Actor        struct{ ID, Email string }
	Token        struct{ ID, Role string }
	Tenant       string
	Environments []struct {
		Environment string
		Verbs       []string
	}
	Verbs []string
}

func TestTokenService_SelfListsPermissions(t *testing.T) {
	n := apitest.NewNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	self := func(headers ...string) (got permissionsResponse) {
		t.Helper()
		a := apitest.Post(t, web.URL+hoistv1connect.TokenServiceSelfProcedure, `{}`, headers...)
		require.Equal(t, 200, a.Status, a.Body)
		require.NoError(t, json.Unmarshal([]byte(a.Body), &got))
		return got
	}

	ann := self(apitest.BearerHeader(n.CreateToken(t, "ann", model.Grant{
		Role: model.RoleOperator, Email: "ann@example.com", Environments: []string{"dev", "staging"},
	}))...)
	require.Equal(t, "ann", ann.Actor.ID)
	require.Equal(t, "ann@example.com", ann.Actor.Email)
	require.Equal(t, "operator", ann.Token.Role)
	require.Len(t, ann.Environments, 2, "production is not hers")
	require.Contains(t, ann.Environments[0].Verbs, "flag.kill")
	require.NotContains(t, ann.Environments[0].Verbs, "environment.policy")
	require.Contains(t, ann.Verbs, "tenant.read")
	require.NotContains(t, ann.Verbs, "token.create")

	root := self(apitest.BearerHeader(n.CreateToken(t, "root", model.Grant{Role: model.RoleAdmin, Everywhere: true}))...)
	require.Len(t, root.Environments, 3)
	require.Subset(t, root.Verbs, []string{"token.create", "cluster.manage", "tenant.create"})

	backend := self(apitest.BearerHeader(n.CreateToken(t, "backend", apitest.ServerGrant()))...)
	require.Len(t, backend.Environments, 1)
	require.Contains(t, backend.Environments[0].Verbs, "flag.evaluate")
	require.NotContains(t, backend.Environments[0].Verbs, "flag.put")

	open, _ := apitest.StartServer(t, n)
	web = open
	require.Contains(t, self().Verbs, "token.create", "a server without authentication permits everything")
}
