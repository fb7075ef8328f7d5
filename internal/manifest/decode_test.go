package manifest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

type weightTarget struct {
	URL     string `yaml:"url"`
	Retries int    `yaml:"retries"`
	Only    []string
	Signed  *signatureSettings `yaml:"signed"`
}

type signatureSettings struct {
	File string `yaml:"file"`
	Env  string `yaml:"env"`
}

// Errors use the file's field names and lines, not Go types.
func TestDecode_ErrorsUseFileTerms(t *testing.T) {
	for text, want := range map[string]string{
		"a: {url: x}\nb:\n  urll: x\n":           `line 3: unknown field "urll"; expected one of retries, signed, url`,
		"a:\n  signed: {path: x}\n":              `line 2: unknown field "path"; expected one of env, file`,
		"a:\n  retries: twelve\n":                `line 2: found "twelve", expected an integer`,
		"a:\n  url: x\n  url: y\n":               `line 3: duplicate key "url", first defined in line 2; keep one`,
		"a:\n  signed: [x]\n":                    `line 2: found a list, expected a mapping`,
		"- a\n":                                  `line 1: found a list, expected a mapping`,
		"a:\n\turl: x\n":                         `line 2: a tab indents this line; YAML is indented with spaces`,
		"\xff\xfea\x00:\x00 \x00[\x001\x00]\x00": `line 1: found a list, expected a mapping`,
	} {
		var into map[string]*weightTarget
		require.EqualError(t, manifest.Decode([]byte(text), &into), want, text)
	}
	into := map[string]*weightTarget{"kept": {}}
	require.NoError(t, manifest.Decode([]byte("# nothing yet\n"), &into))
	require.Len(t, into, 1)
}

func TestFields_ReportLines(t *testing.T) {
	got, err := manifest.Fields([]byte("\xef\xbb\xbf# settings\nhttp: 127.0.0.1:1\n\njoin: [a, b]\n"))
	require.NoError(t, err)
	require.Equal(t, []manifest.Field{{Name: "http", Value: "127.0.0.1:1", Line: 2}, {Name: "join", Value: []any{"a", "b"}, Line: 4}}, got)
	got, err = manifest.Fields([]byte("# nothing\n"))
	require.NoError(t, err)
	require.Empty(t, got)
	_, err = manifest.Fields([]byte("- http\n"))
	require.EqualError(t, err, `line 1: expected a mapping, with one "name: value" per line`)
}

// The first release ignored everything after the first document, and such files must keep working.
func TestDecode_IgnoresSecondDocument(t *testing.T) {
	members, err := manifest.Fields([]byte("http: a:1\n---\nhttp: b:2\n"))
	require.NoError(t, err)
	require.Equal(t, []manifest.Field{{Name: "http", Value: "a:1", Line: 1}}, members)
}
