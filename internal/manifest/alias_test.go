package manifest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

// CI pipelines validate untrusted files, and thousands of aliases of a 1 MB string would expand to gigabytes.
func TestParse_LimitsAliasesOfLongStrings(t *testing.T) {
	text := strings.Repeat("x", 100_000)
	_, findings := manifest.Parse(manifest.Source{Name: "f.yaml", Data: []byte("flags:\n- key: a\n  description: &a " + text +
		"\n  tags: [" + strings.Repeat("*a ,", 1000) + "b]\n")})
	require.True(t, strings.Contains(findings[0].String()+findings[len(findings)-1].String(), "yaml.alias"), len(findings))
}
