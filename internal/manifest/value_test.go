package manifest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

// YAML 1.1 and 1.2 disagree about some numbers, and a postal code is meant as a string.
func TestParse_ReportsAmbiguousNumbers(t *testing.T) {
	const flag = "flags:\n  - key: a\n    type: boolean\n    variants: [{key: \"on\", value: true}, {key: \"off\", value: false}]\n    off: \"off\"\n" +
		"    default: {variant: \"off\"}\n    rules:\n      - {id: r, then: {variant: \"on\"}, if: [{attribute: zip, operator: in,\n         values: ["
	for number, want := range map[string]string{
		"01067": `01067 has a leading zero: put it in quotes if it is text, or write 1067 (octal: 0o1067)`,
		"0800":  `0800 has a leading zero: put it in quotes if it is text, or write 800`,
		"-007":  "write -7 (octal: -0o7)",
		"000":   "write 0 (octal: 0o0)",
		"0_7":   "write 7 (octal: 0o7)",
		"1_000": "1_000 is read as a number; put it in quotes if it is text",
		"0b11":  "0b11 is read as a number",
		"0":     "", "10": "", "0.5": "", "-0.5": "", "0x1f": "", "0x0b": "", "0o17": "", "1e3": "", `"01067"`: "", "12:30": "",
	} {
		_, findings := manifest.Parse(flagsYAMLFile(flag + number + "]}]}\n"))
		if want == "" {
			require.Empty(t, findings, number)
			continue
		}
		require.Len(t, findings, 1, number)
		require.Equal(t, 9, findings[0].Line)
		require.Contains(t, findings[0].Message, want)
		require.Equal(t, number != "1_000" && number != "0b11", findings.Failed(), "what both readings may mean is no error")
	}
}

func TestValue_MatchesManifestSemantics(t *testing.T) {
	got, err := manifest.Value([]byte("base: &b {since: 2025-05-13}\nall: [{<<: *b, at: 2025-05-13T10:00:00Z}, 0o17, 1_000, yes]"))
	require.NoError(t, err)
	require.Equal(t, map[string]any{"base": map[string]any{"since": "2025-05-13"},
		"all": []any{map[string]any{"since": "2025-05-13", "at": "2025-05-13T10:00:00Z"}, 15, 1000, "yes"}}, got)
	for text, want := range map[string]string{
		"a: 1\nzip: 01067":   "line 2: 01067 has a leading zero",
		"a:\n\t- 1":          "line 2: a tab indents this line",
		"a: {b: 1,\n b: 2}":  `line 2: duplicate key "b", first defined in line 1; keep one`,
		"<<: {a: 1}\n<<: {}": `line 2: duplicate key "<<", first defined in line 1`,
	} {
		_, err = manifest.Value([]byte(text))
		require.ErrorContains(t, err, want)
	}
}

func TestValue_KeepsUnicodeLineBreaksInJSON(t *testing.T) {
	const text = "a\u0085b \u2028 c \u2029 d"
	value, err := manifest.Value([]byte(`{"value": "` + text + `"}`))
	require.NoError(t, err)
	require.Equal(t, map[string]any{"value": text}, value)

	content, findings := manifest.Parse(manifest.Source{
		Data: []byte(`{"flags": [{"key": "c", "kind": "config", "type": "string", "value": "` + text + `"}]}`),
	})
	require.Empty(t, findings)
	require.Equal(t, text, content.Flags[0].Value.AsString())
}
