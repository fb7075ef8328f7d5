package service_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/knownfields"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestPutFlag_EnablesRuleOnlyIfClientKnowsField(t *testing.T) {
	flag := func(ruleFields string) string {
		return `{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],` +
			`"rules":[{"id":"all",` + ruleFields + `"then":{"variant":"on"}}],"default":{"variant":"off"}}`
	}
	const restPath, connectPath = "/api/v1/config/feature-flags/f", "/hoist.v1.FlagService/Put"
	declared := []string{knownfields.Header, "other, " + knownfields.RuleDisabled}
	for name, c := range map[string]struct {
		method, path, body string
		headers            []string
		status             int
		variant            string
	}{
		"REST, dropped":       {"PUT", restPath, flag(""), nil, http.StatusUnprocessableEntity, "off"},
		"REST, kept":          {"PUT", restPath, flag(`"disabled":true,"description":"x",`), nil, http.StatusOK, "off"},
		"REST, false":         {"PUT", restPath, flag(`"disabled":false,`), nil, http.StatusOK, "on"},
		"REST, header":        {"PUT", restPath, flag(""), declared, http.StatusOK, "on"},
		"Connect, dropped":    {"POST", connectPath, `{"flag":` + flag("") + `}`, nil, http.StatusBadRequest, "off"},
		"Connect, as request": {"POST", connectPath, `{"write":{"changeTitle":"x"},"flag":` + flag("") + `}`, nil, http.StatusBadRequest, "off"},
		"Connect, kept":       {"POST", connectPath, `{"flag":` + flag(`"disabled":true,`) + `}`, nil, http.StatusOK, "off"},
		"Connect, header":     {"POST", connectPath, `{"flag":` + flag("") + `}`, declared, http.StatusOK, "on"},
	} {
		t.Run(name, func(t *testing.T) {
			n := apitest.NewNodeAtNewestVersion(t)
			web, _ := apitest.StartServer(t, n)
			n.PutFlagJSON(t, flag(`"disabled":true,`))
			got := apitest.Do(t, c.method, web.URL+c.path, c.body, append([]string{"Content-Type", "application/json"}, c.headers...)...)
			require.Equal(t, c.status, got.Status, got.Body)
			if c.status != http.StatusOK {
				require.Contains(t, got.Body, "Hoist-Known-Fields: rules.disabled")
			}
			result := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/f", apitest.OFREPRequestBody)
			require.Equal(t, c.variant, apitest.JSONField(t, result.Body, "variant"), result.Body)
		})
	}
}
