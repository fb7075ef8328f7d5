package flagmanifest_test

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/flagmanifest"
)

const openFeatureCLI = "github.com/open-feature/cli@v0.4.1"

func sampleManifest(t *testing.T) []byte {
	var flags []*evaluator.Flag
	const onOff = `"type":"boolean","default":{"variant":"on"},"variants":[{"key":"on","value":true},{"key":"off","value":false}]`
	for _, definition := range []string{
		`{"key":"inverted","name":"Name","off":"on",` + onOff + `}`,
		`{"key":"no-off","name":"Name","description":"Text",` + onOff + `}`,
		`{"key":"archived","archived":true,` + onOff + `}`,
		`{"key":"colour","type":"string","off":"none","default":{"variant":"b"},"variants":[{"key":"none"},{"key":"a","value":"x"},{"key":"b","value":"y"}]}`,
		`{"key":"valueless","type":"object","default":{"variant":"none"},"variants":[{"key":"none"}]}`,
		`{"key":"ratio","kind":"config","type":"number","value":1}`,
		`{"key":"retries","kind":"config","type":"number","value":3,"schema":{"type":"integer"}}`,
		`{"key":"limits","kind":"config","type":"object","value":{"a":[1]}}`,
	} {
		f, err := evaluator.DecodeFlag([]byte(definition))
		require.NoError(t, err)
		require.Empty(t, f.Check())
		flags = append(flags, f)
	}
	text, err := json.Marshal(flagmanifest.Of(flags))
	require.NoError(t, err)
	return text
}

func TestOf_TypesAndDefaults(t *testing.T) {
	require.JSONEq(t, `{"flags":{
		"inverted":  {"flagType":"boolean","defaultValue":true,"description":"Name"},
		"no-off":    {"flagType":"boolean","defaultValue":false,"description":"Text"},
		"colour":    {"flagType":"string","defaultValue":"y"},
		"valueless": {"flagType":"object","defaultValue":{}},
		"ratio":     {"flagType":"float","defaultValue":1},
		"retries":   {"flagType":"integer","defaultValue":3},
		"limits":    {"flagType":"object","defaultValue":{"a":[1]}}}}`, string(sampleManifest(t)))
}

func TestOf_MatchesPublishedSchema(t *testing.T) {
	download := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", openFeatureCLI)
	download.Dir = t.TempDir() // outside the module, so that go.sum stays as it is
	out, err := download.Output()
	if err != nil {
		t.Skipf("the schema is in %s, which cannot be downloaded: %v: %s", openFeatureCLI, err, out)
	}
	var module struct{ Dir string }
	require.NoError(t, json.Unmarshal(out, &module))
	schema, err := jsonschema.NewCompiler().Compile(filepath.Join(module.Dir, "schema", "v0", "flag-manifest.json"))
	require.NoError(t, err)
	validate := func(text []byte) error {
		manifest, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		require.NoError(t, err)
		return schema.Validate(manifest)
	}
	require.NoError(t, validate(sampleManifest(t)))
	require.Error(t, validate(bytes.ReplaceAll(sampleManifest(t), []byte(`"float"`), []byte(`"number"`))))
}

func TestOf_MakesDescriptionsValidComments(t *testing.T) {
	m := flagmanifest.Of([]*evaluator.Flag{{Key: "a", Type: evaluator.TypeBoolean, Description: "One.\r\nTwo */ \"\"\" C:\\users\n"}})
	require.Equal(t, `One. Two * / ''' C:\\users`, m.Flags["a"].Description)
	require.Empty(t, m.Warnings())
}

func TestWarnings_NameTheFlagsThatBreakAGenerator(t *testing.T) {
	m := flagmanifest.Manifest{Flags: map[string]flagmanifest.ManifestFlag{
		"banner":  {FlagType: "string", DefaultValue: evaluator.String("one\ntwo")},
		"title":   {FlagType: "string", DefaultValue: evaluator.String("it's fine")},
		"bytes":   {FlagType: "integer", DefaultValue: evaluator.Number(1 << 20)},
		"retries": {FlagType: "integer", DefaultValue: evaluator.Number(3)},
		"ratio":   {FlagType: "float", DefaultValue: evaluator.Number(0.5)},
		"factor":  {FlagType: "float", DefaultValue: evaluator.Number(2)},
	}}
	for _, key := range []string{"3ds-challenge", "search.v2", "search-v2", "order", "order-details", "import", "checkout"} {
		m.Flags[key] = flagmanifest.ManifestFlag{FlagType: "boolean", DefaultValue: evaluator.Bool(false)}
	}
	var named []string
	for _, warning := range m.Warnings() {
		keys, _, _ := strings.Cut(warning, ": ")
		named = append(named, keys)
	}
	require.Equal(t, []string{
		"3ds-challenge", "order and order-details, search-v2 and search.v2", "import", "banner", "bytes", "factor",
	}, named)
}
