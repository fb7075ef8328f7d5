package manifest_test

import (
	"strings"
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
		"1_000": "1_000 is read as the number 1000; put it in quotes if it is text, or write 1000",
		"0b11":  "is read as the number 3;",
		"0x1f":  "is read as the number 31;",
		"123e4": "is read as the number 1230000;",
		"1.10":  "is read as the number 1.1;",
		"+4915": "is read as the number 4915;",
		"0":     "", "10": "", "0.5": "", "-0.5": "", `"01067"`: "", `"1.10"`: "", "12:30": "",
	} {
		_, findings := manifest.Parse(flagsYAMLFile(flag + number + "]}]}\n"))
		if want == "" {
			require.Empty(t, findings, number)
			continue
		}
		require.Len(t, findings, 1, number)
		require.Equal(t, 9, findings[0].Line)
		require.Contains(t, findings[0].Message, want)
		require.Equal(t, !strings.Contains(want, "is read as"), findings.Failed(), "what both readings may mean is no error")
	}
}

func TestValue_MatchesManifestSemantics(t *testing.T) {
	got, err := manifest.Value([]byte("base: &b {since: 2025-05-13}\nall: [{<<: *b, at: 2025-05-13T10:00:00Z}, 0o17, 1_000, yes]"))
	require.NoError(t, err)
	require.Equal(t, map[string]any{"base": map[string]any{"since": "2025-05-13"},
		"all": []any{map[string]any{"since": "2025-05-13", "at": "2025-05-13T10:00:00Z"}, 15, 1000, "yes"}}, got)
	for text, want := range map[string]string{
		"a: 1\nzip: 01067":  "line 2: 01067 has a leading zero",
		"a: 1\n---\nb: 2":   "line 3: a second document begins here",
		`a: "\ud83d\ude00"`: `line 1: YAML has no surrogate pairs; replace \ud83d\ude00 with the character 😀`,
		"{attribute: version, operator: lt, values: [1.10]}": "line 1: lt compares numbers; for the version 1.10, use semver-lt",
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

func TestParse_ChecksNumbersByTheirClause(t *testing.T) {
	for clause, want := range map[string]string{
		"attribute: appVersion, operator: gte, values: [1.10]":                             `error yaml.number`,
		"operator: any, clauses: [{attribute: os_version, operator: lt, values: [17.10]}]": `use semver-lt with "17.10.0"`,
		"attribute: appVersion, operator: in, values: [1.10]":                              "warning yaml.number",
		"attribute: appVersion, operator: gte, values: [2.0]":                              "",
		"attribute: price, operator: gte, values: [9.90]":                                  "",
		"attribute: price, operator: in, as: number, values: [9.90]":                       "",
	} {
		_, findings := manifest.Parse(
			flagsYAMLFile("flags: [{key: a, type: boolean, default: off, rules: [{id: r, then: on, if: [{" + clause + "}]}]}]"),
		)
		require.Equal(t, want == "", len(findings) == 0, "%s: %s", clause, findings)
		require.Contains(t, findings.String(), want)
	}
}

func TestParse_WarnsOfValueThatIsAComment(t *testing.T) {
	const config = "flags:\n  - key: a\n    kind: config\n    type: object\n    value:\n      "
	for text, warns := range map[string]bool{
		"color: #ff0000\n":                   true,
		"color: #ff0000\n      size: 1\n":    true,
		"color: # none yet\n":                false,
		"color: red #ff0000\n":               false,
		"color: #dark\n        text: gray\n": false,
	} {
		_, findings := manifest.Parse(flagsYAMLFile(config + text))
		require.False(t, findings.Failed(), findings)
		require.Equal(t, warns, strings.Contains(findings.String(), `write "#ff0000" in quotes`), text)
		require.Equal(t, warns, len(findings) > 0, text)
	}
}

func TestParse_ReportsOnlyAnInvalidKind(t *testing.T) {
	_, findings := manifest.Parse(flagsYAMLFile("flags: [{key: a, kind: CONFIG, type: string, value: b}]"))
	require.Len(t, findings, 1)
	require.Contains(t, findings[0].Message, "expected flag or config")
}

func TestDocuments_AcceptsDirectiveAndEmptyDocuments(t *testing.T) {
	for _, text := range []string{"%YAML 1.2\n---\nflags: []\n", "%YAML 1.2 # new\r\n\r\n---\r\nflags: []\r\n", "---\n---\nflags: []\n---\n"} {
		_, findings := manifest.Parse(flagsYAMLFile(text))
		require.Empty(t, findings, text)
		value, err := manifest.Value([]byte(text))
		require.NoError(t, err)
		require.Equal(t, map[string]any{"flags": []any{}}, value)
	}
}
