package program

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/manifest"
)

// compileSchemas compiles the output of "hoist schema" by its argument, which also validates it against the metaschema.
func compileSchemas(t *testing.T) map[string]*jsonschema.Schema {
	t.Helper()
	isolateConfig(t)
	schemas := map[string]*jsonschema.Schema{}
	for _, format := range []string{"", "flags", "plan", "settings"} {
		document, err := jsonschema.UnmarshalJSON(strings.NewReader(mustRun(t, strings.Fields("schema "+format)...)))
		require.NoError(t, err)
		compiler := jsonschema.NewCompiler()
		require.NoError(t, compiler.AddResource("schema.json", document))
		schemas[format], err = compiler.Compile("schema.json")
		require.NoError(t, err)
	}
	return schemas
}

func decodeYAML(t *testing.T, text string) any {
	t.Helper()
	value, err := manifest.Value([]byte(text))
	require.NoError(t, err, text)
	data, err := json.Marshal(value)
	require.NoError(t, err)
	value, err = jsonschema.UnmarshalJSON(bytes.NewReader(data))
	require.NoError(t, err)
	return value
}

// completeExample returns the format of an example, and the example as a whole file if it is a fragment. The format is empty for other
// YAML.
func completeExample(t *testing.T, text, settings string) (format string, file any) {
	has := func(pattern string) bool { return regexp.MustCompile(`(?m)^(` + pattern + `)`).MatchString(text) }
	merge := func(into any) any {
		maps.Copy(into.(map[string]any), decodeYAML(t, text).(map[string]any))
		return into
	}
	const plan = "name: p\nflag: f\ntarget: {variant: v}\n"
	switch firstKey := regexp.MustCompile(`(?m)^\w+`).FindString(text); {
	case has("flags:|segments:|schedules:|templates:"):
		return "flags", decodeYAML(t, text)
	case has("kind: FlagSet"):
		spec := decodeYAML(t, text).(map[string]any)["spec"].(map[string]any)
		return "flags", map[string]any{"flags": spec["flags"], "segments": spec["segments"]}
	case has("if:|then:"):
		flag := map[string]any{"key": "f", "type": "boolean", "default": "on", "rules": []any{merge(decodeYAML(t, "{id: r, then: on}"))}}
		return "flags", map[string]any{"flags": []any{flag}}
	case has("variants:|default:"):
		return "flags", map[string]any{"flags": []any{merge(decodeYAML(t, "{key: f, type: boolean, default: on}"))}}
	case has("kind: RolloutPlan") || has("flag:") && has("target:"):
		return "plan", decodeYAML(t, text)
	case has("steps:|generate:|strategy:|analysis:"):
		return "plan", merge(decodeYAML(t, plan))
	case has(`- \{name: .*Condition`):
		return "plan", decodeYAML(t, plan+"analysis:\n background:\n  metrics:\n  "+strings.ReplaceAll(text, "\n", "\n  "))
	case strings.Contains(settings, "\n        \""+firstKey+`": {`):
		return "settings", decodeYAML(t, text)
	}
	return "", nil
}

func TestSchema_AcceptsEveryExample(t *testing.T) {
	schemas, settings := compileSchemas(t), mustRun(t, "schema", "settings")
	examples := map[string]string{} // location by text
	for page, text := range readManualPages(t) {
		for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```|<<'[A-Z]+'\n(.*?)\n[A-Z]+\n").FindAllStringSubmatch(text, -1) {
			examples[strings.ReplaceAll(block[1]+block[2], "[…]", "[]")] = page
		}
	}
	patterns := []string{"examples/*/*.yaml", "cmd/hoist/internal/cli/filecmd/starter/*.yaml", "internal/manifest/testdata/*.yaml"}
	for _, pattern := range patterns {
		paths, err := filepath.Glob(repositoryRoot + pattern)
		require.NoError(t, err)
		require.NotEmpty(t, paths, pattern)
		for _, path := range paths {
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			examples[string(data)] = path
		}
	}
	count := map[string]int{}
	for text, location := range examples {
		format, file := completeExample(t, text, settings)
		if count[format]++; format == "" {
			continue
		}
		require.NoError(t, schemas[format].Validate(file), "%s:\n%s", location, text)
		require.NoError(t, schemas[""].Validate(file), location)
		if format == "flags" && regexp.MustCompile(`(?m)^(flags|templates):`).MatchString(text) {
			_, findings := manifest.Parse(manifest.Source{Name: location, Data: []byte(text)})
			require.False(t, findings.Failed(), findings.String())
		}
	}
	for format, least := range map[string]int{"flags": 15, "plan": 12, "settings": 3} {
		require.GreaterOrEqual(t, count[format], least, format)
	}
}

func TestSchema_RejectsMistakes(t *testing.T) {
	schemas := compileSchemas(t)
	const (
		flags = `flags: [{key: a, type: boolean, default: {split: {on: 10%, off: 90%}}, rules: [{id: r, if: [{operator: exists}], then: on}]},
  {key: b, type: string, variants: {x: y}, default: x}, {key: c, kind: config, type: number, value: 1}]
templates: [{key: t, plan: {target: {by: host}, generate: {fibonacci: true, hold: 2h}, analysis: none}}]`
		plan = `{name: p, flag: f, controls: default, target: {variant: v}, onFailure: pause, analysis: none, rollbackWindow: {rollouts: 2},
  steps: [{setWeight: 12.5}, {hold: 1h30m}, {hold: {}}]}`
		settings = `{data_dir: /data, join: [a], backup_keep: 3, profile: wan, disk_ballast: 0}`
	)
	for format, c := range map[string]struct {
		valid    string
		mistakes map[string]string
	}{
		"flags": {flags, map[string]string{
			"flags:": "flag:", "boolean": "bool", "10%": "10", "exists": "exist", "id: r": "name: r", "then: on": "then: true",
			"variants: {x: y}, ": "", ", default: x": "", ", value: 1": "", "{x: y}": "{x: null}", "kind: config": "kind: setting",
			"by: host": "variant: v", "generate:": "flag: f, generate:", "hold: 2h": "hold: 2",
		}},
		"plan": {plan, map[string]string{"flag: f, ": "", "pause": "stop", "none": "off", "12.5": "101", "1h30m": "90", "1h30": "1 hour 30",
			"{}": "{for: 1h}", "setWeight": "setweight", "rollouts": "count", "{variant: v}": "{}", "variant: v": "variant: v, value: 1"}},
		"settings": {settings, map[string]string{"data_dir": "data-dir", "3": "three", "wan": "man", "[a]": "{a: b}"}},
	} {
		require.NoError(t, schemas[format].Validate(decodeYAML(t, c.valid)))
		for right, wrong := range c.mistakes {
			file := decodeYAML(t, strings.Replace(c.valid, right, wrong, 1))
			require.Error(t, schemas[format].Validate(file), "%s instead of %s", wrong, right)
			require.Error(t, schemas[""].Validate(file), "%s instead of %s", wrong, right)
		}
	}
	mustFail(t, failure.ExitUsage, "expected flags, plan or settings", "schema", "flag")
}

func TestSchema_HasFieldCommentsAsDescriptions(t *testing.T) {
	isolateConfig(t)
	require.Contains(t, mustRun(t, "schema", "flags"), `"description": "Served when no rule matches."`)
}
