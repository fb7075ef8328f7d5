package transport_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// The operations that are open to the tokens that outsiders hold. Every other operation must deny them.
var (
	clientTokenOperations = []string{
		"/hoist.v1.EvaluationService/Evaluate",
		"/hoist.v1.EvaluationService/EvaluateAll",
		"/hoist.v1.EvaluationService/Watch",
		"POST /ofrep/v1/evaluate/flags",
		"POST /ofrep/v1/evaluate/flags/checkout",
		"GET /decision/checkout",
		"/flagd.evaluation.v1.Service/ResolveAll",
		"/flagd.evaluation.v2.Service/ResolveBoolean",
		"/flagd.evaluation.v1.Service/EventStream",
		"/hoist.v1.EventService/Record",
		"POST /api/v1/events",
		"/hoist.v1.TokenService/Self",
		"/hoist.v1.SessionService/List",
	}
	triggerTokenOperations = []string{"/hoist.v1.TokenService/Fire", "POST /api/v1/trigger"}
)

// authenticatedOperations returns every procedure and route that needs a token, and whether it is a stream.
// TestPermissions_DeclaredForEveryProcedureAndRoute lists the others.
func authenticatedOperations(server *transport.Server) map[string]bool {
	operations := map[string]bool{ // the protocols that are served outside the route table
		"POST /ofrep/v1/evaluate/flags": false, "POST /ofrep/v1/evaluate/flags/checkout": false, "GET /decision/checkout": false,
		"GET /api/client/features": false, "POST /api/client/metrics": false, "POST /api/client/register": false,
		"/flagd.evaluation.v1.Service/ResolveAll": false, "/flagd.evaluation.v2.Service/ResolveBoolean": false,
		"/flagd.evaluation.v1.Service/EventStream":     true,
		"/flagd.sync.v1.FlagSyncService/FetchAllFlags": false, "/flagd.sync.v1.FlagSyncService/SyncFlags": true,
	}
	procedures := mountedProcedures(server)
	for pattern, verb := range server.Verbs() {
		signsIn := pattern == "POST /ui/session" || pattern == "POST /ui/codes"
		if signsIn || verb != "public" && verb != (fsm.BootstrapToken{}).Verb() {
			operations[pattern] = procedures[pattern] != nil && isStreaming(procedures[pattern])
		}
	}
	return operations
}

// callOperation sends a minimal request, and returns the status, the headers and what arrives of the body within a second.
func (m *memoryNetwork) callOperation(t *testing.T, host, pattern string, isStream bool, token, user string) string {
	t.Helper()
	method, path, isRoute := strings.Cut(pattern, " ")
	if !isRoute {
		method, path = http.MethodPost, pattern
	}
	body, contentType := `{}`, "application/json"
	if isStream {
		body, contentType = "\x00\x00\x00\x00\x02{}", "application/connect+json"
	} else if strings.HasSuffix(path, "/Revoke") {
		body = `{"id":"` + model.CredentialID(token) + `"}`
	}
	path = strings.NewReplacer("{$}", "", "{id}", model.CredentialID(token)).Replace(path)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	url := "http://" + host + regexp.MustCompile(`\{.*?\}`).ReplaceAllString(path, "checkout")
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	require.NoError(t, err)
	request.Header = http.Header{"Content-Type": {contentType}, "Authorization": {"Bearer " + token}, "X-User-Id": {user},
		"X-Tenant-Id": {"default"}, "Sec-Fetch-Site": {"same-origin"}}
	response, err := m.httpClient.Do(request)
	require.NoError(t, err, pattern)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // an open stream ends with the timeout
	return fmt.Sprint(response.StatusCode, " ", response.Header, string(text))
}

func TestPublicTokens_PermitOnlyListedOperations(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n, trigger := nodeWithCheckoutKillTrigger(t)
		grant := apitest.ClientGrant()
		grant.Owner, grant.Email = "platform-lead", "platform-lead@example.com"
		page := n.CreateToken(t, "page", grant)
		network := newMemoryNetwork()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
		require.NoError(t, err)
		defer network.serveAs(t, "server", server)()
		edgeToken := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		edge, leave := network.serveEdgeWithAuth(t, "edge", dir, edgeToken, "http://server")
		defer leave()
		time.Sleep(time.Second)

		for host, operations := range map[string]map[string]bool{
			"server": authenticatedOperations(server), "edge": authenticatedOperations(edge),
		} {
			for pattern, isStream := range operations {
				check := func(token, user string, allowed []string) {
					index := n.Store.State().Index()
					response := network.callOperation(t, host, pattern, isStream, token, user)
					denial := `^403 |"permission_denied"`
					if host == "edge" && token == trigger { // an edge does not know trigger tokens
						denial = `^401 |"unauthenticated"`
					}
					denied := regexp.MustCompile(denial).MatchString(response)
					assert.Equal(
						t,
						!slices.Contains(allowed, pattern),
						denied,
						"%s of the %s with %.7s: %s",
						pattern,
						host,
						token,
						response,
					)
					assert.NotRegexp(t, "platform-lead|createdBy", response, pattern)
					if denied {
						assert.Equal(t, index, n.Store.State().Index(), pattern)
					}
				}
				check(trigger, "", triggerTokenOperations)
				for _, user := range []string{"", "a-guess", "platform-lead"} {
					check(page, user, clientTokenOperations)
				}
			}
		}
	})
}
