package transport_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// mountedProcedures returns the descriptors of all procedures of the mounted services.
func mountedProcedures(server *transport.Server) map[string]protoreflect.MethodDescriptor {
	served := map[string]bool{}
	for pattern := range server.Verbs() {
		if service, _, ok := strings.Cut(strings.TrimPrefix(pattern, "/"), "/"); ok {
			served[service] = true
		}
	}
	all := map[string]protoreflect.MethodDescriptor{}
	protoregistry.GlobalFiles.RangeFilesByPackage("hoist.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			if !served[string(service.FullName())] {
				continue
			}
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				all["/"+string(service.FullName())+"/"+string(method.Name())] = method
			}
		}
		return true
	})
	return all
}

func TestPermissions_DeclaredForEveryProcedureAndRoute(t *testing.T) {
	_, server := apitest.StartServer(t, apitest.NewNode(t), apitest.WithAuth)
	declared := server.Verbs()
	procedures := mountedProcedures(server)
	require.Greater(t, len(procedures), 60)
	for procedure := range procedures {
		require.Contains(t, declared, procedure)
	}
	var public []string
	for pattern, verb := range declared {
		if verb == "public" {
			public = append(public, pattern)
			continue
		}
		_, known := fsm.PermissionOf(verb)
		require.True(t, known, "%s asks for %q", pattern, verb)
	}
	slices.Sort(public)
	require.Equal(t,
		[]string{"/", "/grpc.health.v1.Health/", "/grpc.reflection.v1.ServerReflection/", "/grpc.reflection.v1alpha.ServerReflection/",
			"DELETE /ui/session", "GET /api/v1/openapi.json", "GET /healthz", "GET /metrics", "GET /readyz",
			"GET /ui", "GET /ui/", "GET /ui/session", "GET /{$}", "POST /auth/workload",
			"POST /ui/codes", "POST /ui/codes/take", "POST /ui/session"},
		public, "only reviewed procedures need no token")
}

func TestPermissions_RouteWithoutPermissionFailsToMount(t *testing.T) {
	n := apitest.NewNode(t)
	err := transport.MountRouteForTest(n.Store, n, "GET /api/v1/secret", "flag.eat")
	require.ErrorContains(t, err, "GET /api/v1/secret declares no permission")
	require.ErrorContains(t, transport.MountServiceForTest(n.Store, n, "/hoist.v1.NoService/"), "not found in the schema")
}

// createTokensOfEveryKind creates one token per role and kind, in the default tenant and in another tenant.
func createTokensOfEveryKind(t *testing.T, n *apitest.Node) map[string]string {
	t.Helper()
	n.Write(t, fsm.CreateTenant{Tenant: "acme"})
	all := map[string]string{}
	for _, tenant := range []string{"default", "acme"} {
		for _, role := range model.Roles() {
			all[tenant+" "+string(role)] = n.CreateToken(t, tenant[:1]+string(role), model.Grant{Tenant: tenant, Role: role})
		}
		for _, kind := range model.TokenKinds()[1:] {
			if kind == model.TokenTrigger {
				continue // see TestPublicTokens_PermitOnlyListedOperations
			}
			all[tenant+" "+string(kind)] = n.CreateToken(t, tenant[:1]+"x"+string(kind),
				model.Grant{Tenant: tenant, Kind: kind, Environments: []string{"dev"}})
		}
	}
	all["scoped admin"] = n.CreateToken(t, "scoped", model.Grant{Role: model.RoleAdmin, Scope: model.Selector{"owner:payments"}})
	all["root"] = n.CreateToken(t, "root", model.Grant{Role: model.RoleAdmin, Everywhere: true})
	return all
}

// Calls every procedure with every token and compares the result with the declared permission. Requests are empty, so an authorized caller
// usually gets a validation error.
func TestPermissions_ProcedureMatrix(t *testing.T) {
	n := apitest.NewNode(t)
	tokens := createTokensOfEveryKind(t, n)
	web, server := apitest.StartServer(t, n, apitest.WithAuth)
	declared := server.Verbs()
	for procedure, method := range mountedProcedures(server) {
		verb := declared[procedure]
		for name, token := range tokens {
			held, _ := n.Store.State().Token(strings.Split(token, "_")[2])
			for _, tenant := range []string{"default", "acme"} {
				if isStreaming(method) || verb == (fsm.BootstrapToken{}).Verb() || server.AuthorizedByApply(procedure) {
					continue // tested separately
				}
				if len(held.Scope) > 0 && verb == (fsm.Unfreeze{}).Verb() {
					continue // the empty request names the whole environment, which the state machine denies
				}
				body := "{}"
				if procedure == "/hoist.v1.AuditService/List" || procedure == "/hoist.v1.AuditService/Export" {
					body = `{"filter":{"environment":"dev"}}`
				}
				a := apitest.Do(t, http.MethodPost, web.URL+procedure, body, "Content-Type", "application/json",
					"Authorization", "Bearer "+token, "X-Tenant-ID", tenant)
				allowed := held.Allows(verb, model.Target{Tenant: tenant, Environment: "dev"})
				denied := a.Status == http.StatusForbidden && strings.Contains(a.Body, "PERM_DENIED")
				hidden := a.Status == http.StatusNotFound && strings.Contains(a.Body, "for this token")
				require.NotEqual(t, http.StatusUnauthorized, a.Status, "%s by %s", procedure, name)
				require.Equal(t, errorKind(allowed) == model.KindDenied, denied, "%s by %s in %s: %s", procedure, name, tenant, a.Body)
				require.Equal(t, errorKind(allowed) == model.KindNotFound, hidden, "%s by %s in %s: %s", procedure, name, tenant, a.Body)
			}
		}
		a := apitest.Do(t, http.MethodPost, web.URL+procedure, "{}", "Content-Type", "application/json")
		if !isStreaming(method) && verb != (fsm.BootstrapToken{}).Verb() {
			require.Equal(t, http.StatusUnauthorized, a.Status, procedure)
			require.Equal(t, "Bearer", a.Header.Get("WWW-Authenticate"), procedure)
		}
	}
}

func isStreaming(m protoreflect.MethodDescriptor) bool {
	return m.IsStreamingServer() || m.IsStreamingClient()
}

// An unauthorized stream has status 200 and ends with the error before its first message.
func TestPermissions_StreamsRejectUnauthorizedCallers(t *testing.T) {
	n := apitest.NewNode(t)
	tokens := createTokensOfEveryKind(t, n)
	web, server := apitest.StartServer(t, n, apitest.WithAuth)
	rejected := 0
	for procedure, method := range mountedProcedures(server) {
		if !isStreaming(method) {
			continue
		}
		open := func(headers ...string) apitest.Response {
			return apitest.Do(t, http.MethodPost, web.URL+procedure, "\x00\x00\x00\x00\x02{}",
				append([]string{"Content-Type", "application/connect+json"}, headers...)...)
		}
		require.Contains(t, open().Body, `"unauthenticated"`, procedure)
		for name, token := range tokens {
			held, _ := n.Store.State().Token(strings.Split(token, "_")[2])
			for _, tenant := range []string{"default", "acme"} {
				err := held.Allows(server.Verbs()[procedure], model.Target{Tenant: tenant, Environment: "dev"})
				if err == nil || server.AuthorizedByApply(procedure) && errorKind(err) == model.KindDenied {
					continue
				}
				code := map[model.Kind]string{model.KindDenied: `"permission_denied"`, model.KindNotFound: `"not_found"`}[errorKind(err)]
				require.Contains(t, open("Authorization", "Bearer "+token, "X-Tenant-ID", tenant).Body, code,
					"%s by %s in %s", procedure, name, tenant)
				rejected++
			}
		}
	}
	require.Greater(t, rejected, 30)
}

func errorKind(err error) model.Kind {
	if err == nil {
		return ""
	}
	return err.(*model.Error).Kind //nolint:errorlint // Allows returns nothing else
}

// Calls every REST route with every token and compares the result with the declared permission.
func TestPermissions_RESTRouteMatrix(t *testing.T) {
	n := apitest.NewNode(t)
	tokens := createTokensOfEveryKind(t, n)
	web, server := apitest.StartServer(t, n, apitest.WithAuth)
	for pattern, verb := range server.Verbs() {
		method, path, plain := strings.Cut(pattern, " ")
		if !plain || verb == "public" || server.AuthorizedByApply(pattern) {
			continue
		}
		path = strings.NewReplacer("{key}", "checkout", "{id}", "some-id", "{move}", "abort", "{part}", "versions").Replace(path)
		path = strings.NewReplacer("{", "", "}", "").Replace(path)
		for name, token := range tokens {
			held, _ := n.Store.State().Token(strings.Split(token, "_")[2])
			for _, tenant := range []string{"default", "acme"} {
				a := apitest.Do(t, method, web.URL+path+"?environment=dev", "{}", "Authorization", "Bearer "+token, "X-Tenant-ID", tenant)
				allowed := held.Allows(verb, model.Target{Tenant: tenant, Environment: "dev"})
				require.NotEqual(t, http.StatusUnauthorized, a.Status, "%s by %s", pattern, name)
				switch errorKind(allowed) {
				case model.KindDenied:
					apitest.RequireHTTPError(t, a, http.StatusForbidden, "PERM_DENIED")
				case model.KindNotFound:
					apitest.RequireHTTPError(t, a, http.StatusNotFound, "NOT_FOUND")
					require.Contains(t, a.Body, "for this token", "%s by %s in %s", pattern, name, tenant)
				default:
					require.NotContains(t, a.Body, "for this token", "%s by %s in %s", pattern, name, tenant)
				}
			}
		}
		a := apitest.Do(t, method, web.URL+path, "{}")
		apitest.RequireHTTPError(t, a, http.StatusUnauthorized, "AUTH_REQUIRED")
		require.Equal(t, "Bearer", a.Header.Get("WWW-Authenticate"), pattern)
	}
}
