package manifest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

// Typical editor damage is reported with the line and a remedy.
func TestSyntax_ReportsPositionAndReason(t *testing.T) {
	for name, c := range map[string]struct {
		text         string
		line, column int
		message      string
	}{
		"another encoding":        {"flags:\n  - key: a\n    name: caf\xe9 x\n", 3, 14, "save the file as UTF-8"},
		"a tab before a key":      {"flags:\n\t- key: a\n", 2, 1, "a tab indents"},
		"a tab behind spaces":     {"flags:\n  - key: a\n  \ttype: b\n", 3, 3, "a tab indents"},
		"a space from a web page": {"flags:\n  - key:\u00a0a\n    type: string\n", 2, 9, "U+00A0"},
		"copied with its fence":   {"```yaml\nflags: []\n```\n", 1, 1, "Markdown"},
		"a comment of another language": {"{\n  \"flags\": [\n    // all: of them\n    {\"key\": \"a\"}]}\n",
			3, 5, "a comment begins with #"},
		"a comment above JSON":                  {"// exported\n{\n  \"flags\": []\n}\n", 1, 1, "a comment begins with #"},
		"a bracket that is never closed":        {"flags:\n  - tags: [a, b\n", 3, 1, "this is not YAML"},
		"a colon in the middle of a plain text": {"flags:\n  - key: a: b\n", 2, 11, "mapping values are not allowed"},
	} {
		t.Run(name, func(t *testing.T) {
			_, findings := manifest.Parse(manifest.Source{Name: "f.yaml", Data: []byte(c.text)})
			require.Len(t, findings, 1)
			require.Equal(t, "yaml.syntax", findings[0].Rule)
			require.Contains(t, findings[0].Message, c.message)
			require.Equal(t, [2]int{c.line, c.column}, [2]int{findings[0].Line, findings[0].Column})
		})
	}
}

// A failed export leaves an empty file, which would otherwise delete flags.
func TestParse_RejectsEmptyFile(t *testing.T) {
	documents := map[string]bool{
		"": false, "# flags:\n": false, "---\n---\n": false, "{}\n": false, "flags: []\n": true, "segments:\n": true,
		"---\n---\nflags: []\n": true,
	}
	for text, sound := range documents {
		_, findings := manifest.Parse(manifest.Source{Name: "f.yaml", Data: []byte(text)})
		require.Equal(t, sound, len(findings) == 0, "%q: %v", text, findings)
	}
}

// Generated JSON may have escapes for non-ASCII characters, and integers with a decimal point.
func TestParse_AcceptsGeneratedJSON(t *testing.T) {
	const text = `{"flags": [{"key": "a", "type": "string", "variants": [{"key": "x", "value": "%s"}, {"key": "y", "value": "y"}],
		"default": {"split": {"weights": [{"variant": "x", "weight": 50000.0}, {"variant": "y", "weight": 50000.00}]}}}]}`
	escapes := map[string]string{
		`\ud83d\ude00 \u00e9`: "\U0001F600 é", `\\ud83d\\ude00 \uD83D\uDE00`: `\ud83d\ude00 ` + "\U0001F600",
	}
	for escaped, want := range escapes {
		content, findings := manifest.Parse(manifest.Source{Name: "f.json", Data: []byte(strings.Replace(text, "%s", escaped, 1))})
		require.Empty(t, findings)
		require.Equal(t, want, content.Flags[0].Variants[0].Value.AsString())
		require.Equal(t, 50_000, content.Flags[0].Default.Split.Weights[0].Weight)
		got, err := manifest.Value([]byte(`{"name": "` + escaped + `"}`))
		require.NoError(t, err)
		require.Equal(t, map[string]any{"name": want}, got)
	}
}
