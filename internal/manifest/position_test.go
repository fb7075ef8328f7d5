package manifest

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

// requireOneFindingAtMarker checks that text has one finding of the rule, at the position that » marks, with and without the fast path.
func requireOneFindingAtMarker(t *testing.T, name, text, rule string) (Finding, int) {
	t.Helper()
	before, after, _ := strings.Cut(text, "»")
	lines := strings.Split(strings.TrimPrefix(before, "\ufeff"), "\n")
	want := [2]int{len(lines), utf8.RuneCountInString(lines[len(lines)-1]) + 1}
	content, findings := Parse(Source{Name: name, Data: []byte(before + after)})
	require.Len(t, findings, 1, "%q", text)
	require.Equal(t, rule, findings[0].Rule, "%q", text)
	require.Equal(t, want, [2]int{findings[0].Line, findings[0].Column}, "%q: %s", text, findings)
	requireFastPathMatchesLibrary(t, before+after)
	return findings[0], len(content.Flags)
}

const (
	validJSONFlag   = `{"key": "a", "type": "boolean", "description": "größer", "default": {"variant": "on"}}`
	validYAMLFlag   = "  - key: a\n    type: boolean\n    default: {variant: on}\n"
	unknownJSONType = `"key": "b", "type": »"bool", "variants": [{"key": "on", "value": true}], "default": {"variant": "on"}}`
)

func TestParse_WarnsAboutInvalidJSONThatIsYAML(t *testing.T) {
	for _, text := range []string{
		"{\"flags\": [\n  " + validJSONFlag + "»,\n]}",
		`{"flags": [` + validJSONFlag + "]», }",
		"\ufeff{»flags: [" + validJSONFlag + "]}",
		"{\r\n  »# note\r\n\"flags\": [" + validJSONFlag + "]}",
		`{"flags": [` + validJSONFlag + "]}\n»---\n{\"segments\": []}",
		"f»lags:\n" + validYAMLFlag,
	} {
		found, flags := requireOneFindingAtMarker(t, "f.json", text, "json.syntax")
		require.Equal(t, SeverityWarning, found.Severity)
		require.Equal(t, 1, flags)
		for _, name := range []string{"f.yaml", "-"} {
			_, findings := Parse(Source{Name: name, Data: []byte(strings.Replace(text, "»", "", 1))})
			require.Empty(t, findings)
		}
	}
}

func TestParse_ReportsJSONSyntaxErrorsAsJSON(t *testing.T) {
	for _, text := range []string{
		"{\"flags\": [\n\t" + validJSONFlag + "\n\t»" + validJSONFlag + "]}",
		"{\n  \"flags\": [\n    »// all: of them\n    {\"key\": \"a\"}]}\n",
		`{"flags": [` + validJSONFlag + "»",
	} {
		found, _ := requireOneFindingAtMarker(t, "f.json", text, "yaml.syntax")
		require.Equal(t, SeverityError, found.Severity)
		require.Contains(t, found.Message, "invalid JSON")
	}
}

func TestParse_FindingsHaveColumns(t *testing.T) {
	for text, rule := range map[string]string{
		`{"flags": [` + validJSONFlag + ", {" + unknownJSONType + "]}":                               "flag.type",
		"{\"flags\": [\r\n\t{\r\n\t\t" + unknownJSONType + "]}":                                      "flag.type",
		"\ufeff" + `{"flags": [{"name": "\ud83d\ude00", ` + unknownJSONType + "]}":                   "flag.type",
		`{"flags": [{"description": "` + "\u2028" + `", ` + unknownJSONType + "]}":                   "flag.type",
		`{"flags": [` + validJSONFlag + ", »" + validJSONFlag + "]}":                                 "manifest.duplicate",
		`{"flags": [` + validJSONFlag + `], »"flag": []}`:                                            "manifest.unknown",
		`{"flags": [{"key": "a", »"key": "a"}]}`:                                                     "yaml.duplicate",
		"{\"segments\": [\n   »{\"key\": \"s\", \"include\": [\"u\"]}]}":                             "segment.unused",
		"segments:\n  -  »key: s\n     include: [u]\n":                                               "segment.unused",
		"flags:\n" + validYAMLFlag + "  - {key: b, type: boolean, default: {variant: »elsewhere}}\n": "flag.variant.unknown",
	} {
		name := "f.yaml"
		if strings.Contains(text, `":`) {
			name = "f.json"
		}
		requireOneFindingAtMarker(t, name, text, rule)
	}
}
