package manifest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

func TestParse_RejectsTemplateBlanks(t *testing.T) {
	const flag = "flags:\n  - key: f\n    type: string\n    variants: [{key: a, value: a}]\n    default: {variant: a}\n"
	for _, c := range []struct {
		text, path string
		line       int
	}{
		{"segments:\n  - key: s\n    rules: [null]\n", "/rules/0", 3},
		{"segments:\n  - key: s\n    rules:\n      - if: [{attribute: a, operator: exists}]\n      -\n", "/rules/1", 5},
		{"segments:\n  - key: s\n    rules:\n      - if:\n", "/rules/0/if", 4},
		{"segments:\n  - key: s\n    rules: [{if: [{operator: any, clauses: [~]}]}]\n", "/rules/0/if/0/clauses/0", 3},
		{"segments:\n  - key: s\n    exclude: [a, null]\n", "/exclude/1", 3},
		{flag + "    rules:\n      - id: r\n        if:\n        then: {variant: a}\n", "/rules/0/if", 8},
		{flag + "    rules:\n      - {id: r, if: null, then: {variant: a}}\n", "/rules/0/if", 7},
		{flag + "    rules:\n      - {id: r, if: [null], then: {variant: a}}\n", "/rules/0/if/0", 7},
		{flag + "    prerequisites: [null]\n", "/prerequisites/0", 6},
		{"schedules:\n  - flag: f\n    levels: [null]\n", "/levels/0", 3},
	} {
		content, findings := manifest.Parse(manifest.Source{Name: "f.yaml", Data: []byte(c.text)})
		require.Len(t, findings, 1, c.text)
		require.Equal(t, []any{"decode.null", c.path, c.line}, []any{findings[0].Rule, findings[0].Path, findings[0].Line}, c.text)
		require.Zero(t, len(content.Flags)+len(content.Segments)+len(content.Schedules), c.text)
	}
}

func TestParse_KeepsNullInsideValues(t *testing.T) {
	content, findings := manifest.Parse(manifest.Source{
		Data: []byte("flags: [{key: c, kind: config, type: object, value: {a: [null], if: null}}]"),
	})
	require.Empty(t, findings)
	require.Equal(t, `{"a":[null],"if":null}`, string(content.Flags[0].Value.AppendJSON(nil)))
}

func TestParse_WarnsOfSegmentRuleWithoutClauses(t *testing.T) {
	for _, rule := range []string{"{}", "{if: []}"} {
		content, findings := manifest.Parse(manifest.Source{Data: []byte("segments:\n  - key: s\n    rules: [" + rule + "]\n")})
		require.Len(t, content.Segments, 1)
		require.Contains(t, findings.String(), "the segment matches all users")
	}
}

func TestDecode_RejectsNullListItem(t *testing.T) {
	var settings struct {
		Environments []string `yaml:"environments"`
	}
	require.EqualError(t, manifest.Decode([]byte("environments:\n  -\n"), &settings), "line 2: list item is null: remove it, or fill it in")
}
