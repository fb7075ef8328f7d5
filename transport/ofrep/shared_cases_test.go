package ofrep_test

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// The shared case files specify evaluation. This test runs them through OFREP.
func TestOFREP_PassesSharedCases(t *testing.T) {
	files, err := filepath.Glob("../../evaluator/testdata/cases/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			var file struct {
				Flags, Segments []json.RawMessage
				Cases           []struct {
					Name, Flag string
					Context    json.RawMessage
					Expect     map[string]any
				}
			}
			require.NoError(t, json.Unmarshal(data, &file))
			n := apitest.NewNodeAtNewestVersion(t)
			n.WriteDefinitions(t, file.Flags, file.Segments)
			web, _ := apitest.StartServer(t, n)
			behind := apitest.StartEdge(t, web.URL)
			for _, c := range file.Cases {
				body := `{"context":` + string(c.Context) + `}`
				a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/"+url.PathEscape(c.Flag), body)
				got := toCaseResult(t, a)
				if c.Expect["variant"] == nil && got["variant"] == "default" {
					delete(got, "variant") // OFREP adds a variant to configs and valueless results, because providers require one
				}
				require.Equal(t, c.Expect, got, "%s: %d %s", c.Name, a.Status, a.Body)
				b := apitest.Post(t, behind+"/ofrep/v1/evaluate/flags/"+url.PathEscape(c.Flag), body)
				require.Equal(t, a.Body, b.Body, "%s at an edge", c.Name)
			}
		})
	}
}

// toCaseResult converts an OFREP response to the format of a case's expectation.
func toCaseResult(t *testing.T, a apitest.Response) map[string]any {
	t.Helper()
	var body map[string]any
	require.NoError(t, json.Unmarshal([]byte(a.Body), &body), a.Body)
	if code, failed := body["errorCode"]; failed {
		require.NotEqual(t, 200, a.Status)
		return map[string]any{"reason": "ERROR", "errorCode": code}
	}
	require.Equal(t, 200, a.Status)
	out := map[string]any{"reason": body["reason"]}
	for _, name := range []string{"value", "variant"} {
		if v, ok := body[name]; ok {
			out[name] = v
		}
	}
	metadata := body["metadata"].(map[string]any)
	for name, key := range map[string]string{"ruleId": "hoist.rule", "label": "hoist.label", "reason": "hoist.reason"} {
		if v, ok := metadata[key]; ok {
			out[name] = v
		}
	}
	return out
}
