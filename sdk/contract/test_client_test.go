package contract

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTestClient_LoadsFlagFilesAndSetsValuesOverThem(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.tempFilePath()
		s.runCLI("export --format sdk --from testdata/flag-files.yaml -f " + file)
		c := s.startClient(object{"testFile": file})
		set := func(flag string, value any) string {
			return c.tryRequest("set", object{"flag": flag, "serve": value}).Error
		}
		require.Equal(s, "SPLIT", c.evaluate("button", "string", userContext("ann")).Reason)
		require.Equal(s, 14.0, c.evaluate("limit", "number", nil).Value)
		require.Equal(s, "PREREQUISITE_FAILED", c.evaluateBooleanForAnn("checkout").Reason)

		require.Empty(s, set("payments", true))
		require.Equal(s, "testers", c.evaluateBooleanForAnn("checkout").RuleID, "a value that a test sets satisfies a prerequisite")
		require.Equal(s, false, c.evaluate("checkout", "boolean", userContext("zoe")).Value)
		require.NotContains(s, string(c.mustRequest("clientFlags", nil).Result), "payments")
		require.Contains(s, set("payments", "off"), "expected the type boolean")
		require.Empty(s, set("payments", false))
		c.requireVariant("checkout", "off")

		for _, test := range []struct {
			flag, kind, variant string
			value               any
		}{
			{"button", "string", "set", "grön"},
			{"button", "string", "blue", "blå"},
			{"layout", "object", "grid", object{"columns": 3.0, "gap": 0.5}},
			{"limit", "number", "set", 0.5},
			{"unlisted", "boolean", "set", true},
		} {
			if test.flag == "unlisted" && s.sdk.name == "go" { // it adds a flag to a file only with Define
				require.Contains(s, set(test.flag, test.value), "not found in the loaded file")
				continue
			}
			require.Empty(s, set(test.flag, test.value))
			result := c.evaluate(test.flag, test.kind, nil)
			require.Equal(s, []any{test.value, test.variant}, []any{result.Value, result.Variant}, test.flag)
		}

		source, err := filepath.Abs("testdata/flag-files.yaml")
		require.NoError(s, err)
		_, response := s.tryStartClient(object{"testFile": source})
		require.Contains(s, response.Error, "--from FOLDER")
	})
}
