package manifest_test

import (
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

// The test is not parallel, because the memory limit is global.
func TestParse_NamesTheLimitThatALargeFileExceeds(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 << 20))
	list := func(count int) string { return "[" + strings.Repeat(`"abc", `, count) + `"abc"]` }
	flag := func(values string) string {
		return `[{"key": "a", "type": "boolean", "default": "off",
  "rules": [{"id": "r", "if": [{"attribute": "id", "operator": "in", "values": ` + values + `}], "then": "on"}]}]`
	}
	for name, c := range map[string]struct{ text, rule string }{
		"YAML that fits":         {"flags: " + flag(list(20_000)), "flag.values.many"},
		"YAML that does not fit": {"flags: " + flag(list(500_000)), "yaml.memory"},
		"JSON needs no nodes":    {`{"flags": ` + flag(list(500_000)) + "}", "flag.values.many"},
	} {
		_, findings := manifest.Parse(flagsYAMLFile(c.text))
		require.Len(t, findings, 1, name)
		require.Equal(t, c.rule, findings[0].Rule, name)
	}
}

func TestValue_RejectsADocumentThatExceedsTheMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 << 20))
	_, err := manifest.Value([]byte("a: [" + strings.Repeat("1, ", 20_000) + "1]"))
	require.NoError(t, err)
	_, err = manifest.Value([]byte("a: [" + strings.Repeat("1, ", 500_000) + "1]"))
	require.ErrorContains(t, err, "the limit is 128 MiB")
}
