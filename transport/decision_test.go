package transport_test

import (
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Checks the decision for a visitor, who can send arbitrary headers.
func TestDecision_ReturnsVariant(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	proxy := apitest.BearerHeader(n.CreateToken(t, "proxy", apitest.ServerGrant()))
	for _, c := range []struct {
		name, path             string
		attributes             string
		visitor                []string
		variant, reason, error string
	}{
		{"everybody", "banner", "", nil, "on", "STATIC", ""},
		{"a rule reads a header", "theme", "country=X-Country", []string{"X-Country", "DE"}, "blue", "TARGETING_MATCH", ""},
		{"without the header", "theme", "country=X-Country", nil, "green", "DEFAULT", ""},
		{"a share by a cookie", "split", "targetingKey=cookie:uid", []string{"Cookie", "a=b; uid=user-1"}, "first", "SPLIT", ""},
		{"a share by an encoded cookie", "split", "targetingKey=cookie:uid", []string{"Cookie", "uid=user%2D2"}, "second", "SPLIT", ""},
		{"two cookies of one name", "split", "targetingKey=cookie:uid", []string{"Cookie", "uid=user-1; uid=user-2"},
			"", "ERROR", "TARGETING_KEY_MISSING"},
		{"an unknown visitor", "split", "targetingKey=cookie:uid", nil, "", "ERROR", "TARGETING_KEY_MISSING"},
		{"the path that Envoy appends", "split//a/../b?targetingKey=x", "targetingKey=X-User, country=X-Country",
			[]string{"X-User", "user-1"}, "first", "SPLIT", ""},
		{"an unknown flag", "nope", "", nil, "", "ERROR", "FLAG_NOT_FOUND"},
		{"a visitor who names another user and another environment", "banner", "",
			[]string{"X-User-ID", "eve", "Hoist-Environment", "production"}, "on", "STATIC", ""},
		{"a visitor with a key for the service behind", "banner", "", []string{"X-API-Key", "of the shop"}, "on", "STATIC", ""},
	} {
		headers := append(append([]string{}, proxy...), c.visitor...)
		if c.attributes != "" {
			headers = append(headers, "Hoist-Attributes", c.attributes)
		}
		for _, method := range []string{http.MethodGet, http.MethodPost} { // Envoy uses the visitor's method
			a := apitest.Do(t, method, web.URL+"/decision/"+c.path, "", headers...)
			require.Equal(t, http.StatusOK, a.Status, "%s: %s", c.name, a.Body)
			require.Equal(t, [3]string{c.variant, c.reason, c.error},
				[3]string{a.Header.Get("Hoist-Variant"), a.Header.Get("Hoist-Reason"), a.Header.Get("Hoist-Error")}, c.name)
		}
	}
}

func TestDecision_RejectsMisconfiguredProxy(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	proxy := apitest.BearerHeader(n.CreateToken(t, "proxy", apitest.ServerGrant()))
	for name, c := range map[string]struct {
		headers []string
		status  int
	}{
		"no token": {nil, http.StatusUnauthorized},
		"the token of a person": {
			apitest.BearerHeader(n.CreateToken(t, "ann", model.Grant{Role: model.RoleViewer})), http.StatusForbidden,
		},
		"attributes from nowhere": {append([]string{"Hoist-Attributes", "targetingKey"}, proxy...), http.StatusBadRequest},
		"attributes by no name":   {append([]string{"Hoist-Attributes", "=X-User"}, proxy...), http.StatusBadRequest},
	} {
		require.Equal(t, c.status, apitest.Do(t, http.MethodGet, web.URL+"/decision/split", "", c.headers...).Status, name)
	}
}

// A user gets the same variant from a proxy as from an SDK.
func TestDecision_BucketsLikeOFREP(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	for i := range 200 {
		user := "user-" + strconv.Itoa(i)
		output := apitest.Do(t, http.MethodGet, web.URL+"/decision/split", "", "Hoist-Attributes", "targetingKey=X-User", "X-User", user).
			Header.Get("Hoist-Variant")
		requested := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/split", `{"context":{"targetingKey":"`+user+`"}}`)
		require.Equal(t, apitest.JSONField(t, requested.Body, "variant"), output, user)
	}
}
