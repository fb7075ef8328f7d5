package conformance

import (
	"encoding/json"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// contextTable is testdata/provider_contexts.json: evaluations whose context or result a provider may convert incorrectly.
type contextTable struct {
	Flags []json.RawMessage
	Cases []struct {
		evaluation
		Name string
		Want any
		// Limits holds the results that differ from Want, by provider. docs/guides/other-languages.md lists them.
		Limits object
	}
}

// evaluation is a request to a driver.
type evaluation struct {
	Key     string `json:"key"`
	Default any    `json:"default"`
	Context object `json:"context"`
	// Convert is "time" or "int64" if the driver must convert the string attribute "a" to that type of its language.
	Convert string `json:"convert"`
}

func readContextTable(t *testing.T) (table contextTable) {
	t.Helper()
	data, err := os.ReadFile("testdata/provider_contexts.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &table))
	require.NotEmpty(t, table.Cases)
	for i, c := range table.Cases {
		if n, ok := c.Default.(float64); ok && n == float64(int64(n)) {
			table.Cases[i].Default = int64(n) // selects the integer getter
		}
	}
	return table
}

// writeManifest writes a manifest with the table's flags, and returns its path. base must end with its list of flags.
func (ct contextTable) writeManifest(t *testing.T, base string) string {
	t.Helper()
	text := strings.TrimSuffix(base, "\n") + "\n"
	for _, flag := range ct.Flags {
		line, err := json.Marshal(flag)
		require.NoError(t, err)
		text += "  - " + string(line) + "\n"
	}
	return writeManifest(t, text)
}

// check evaluates every case. It also fails if a provider no longer has a listed limit, so that the manual stays correct.
func (ct contextTable) check(t *testing.T, provider string, evaluate func(evaluation) any) {
	t.Helper()
	for _, c := range ct.Cases {
		want, limited := c.Limits[provider]
		if !limited {
			want = c.Want
		}
		got := evaluate(c.evaluation)
		if n, ok := got.(int64); ok {
			got = float64(n)
		}
		assert.Equal(t, want, got, "%s: %s", provider, c.Name)
	}
}

// goAttributes returns the context with the conversion applied.
func (e evaluation) goAttributes(t *testing.T) object {
	t.Helper()
	attributes := maps.Clone(e.Context)
	var err error
	switch e.Convert {
	case "time":
		attributes["a"], err = time.Parse(time.RFC3339, attributes["a"].(string))
	case "int64":
		attributes["a"], err = strconv.ParseInt(attributes["a"].(string), 10, 64)
	}
	require.NoError(t, err)
	return attributes
}

func TestProvider_ConvertsContexts(t *testing.T) {
	t.Parallel()
	table := readContextTable(t)
	running := startDevServer(t, table.writeManifest(t, "flags:"))
	table.check(t, "go/hoist", newGoDriver(t, newInProcessClient(t, running, t.Name())).value)
}
