package importer_test

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/importer/launchdarkly"
)

// ldFile is a file of the suite after its parameters are expanded.
type ldFile struct {
	Name        string
	SDKData     json.RawMessage
	Evaluations []ldCase
}

type ldCase struct {
	Name, FlagKey, ValueType string
	Context, User            map[string]any
	Default                  evaluator.Value
	Expect                   struct {
		Value  evaluator.Value
		Reason struct{ Kind, RuleID, ErrorKind string }
	}
}

// No case is excluded. LaunchDarkly reports a malformed flag at each evaluation, whereas hoist reports it once, at import.
func TestImport_LaunchDarklySuite(t *testing.T) {
	var counts struct{ Files map[string]int }
	dir := conformanceSuiteDir(t, "launchdarkly-eval", &counts)
	ran, total := map[string]int{}, 0
	for _, name := range importer.Sorted(counts.Files) {
		for _, file := range expandSuiteFile(t, filepath.Join(dir, name)) {
			result, snapshot := mustImport(t, launchdarkly.System, file.SDKData, importer.Options{})
			for _, c := range file.Evaluations {
				ran[name]++
				total++
				t.Run(name+"/"+file.Name+"/"+c.Name, func(t *testing.T) { c.requireExpectedResult(t, result, snapshot) })
			}
		}
	}
	require.Equal(t, counts.Files, ran)
	require.Equal(t, 728, total)
}

func (c ldCase) requireExpectedResult(t *testing.T, result *importer.Result, snapshot *evaluator.Snapshot) {
	if c.Context == nil {
		c.Context = c.User
	}
	got, want := evaluateFlag(t, launchdarkly.System, snapshot, importer.Key(c.FlagKey), c.Context), c.Expect.Reason
	kinds := map[string]evaluator.ValueKind{
		"bool": evaluator.KindBool, "int": evaluator.KindNumber, "double": evaluator.KindNumber, "string": evaluator.KindString,
	}
	value := got.Value
	if c.Default.Kind() == evaluator.KindNull && c.Expect.Value.Kind() == evaluator.KindBool {
		c.Default = evaluator.Bool(false) // some cases give none
	}
	if want.ErrorKind == "WRONG_TYPE" && value.Kind() != kinds[c.ValueType] ||
		!got.HasValue && c.Expect.Value.Kind() != evaluator.KindNull {
		value = c.Default // as a typed getter does
	}
	require.True(t, importer.Same(c.Expect.Value, value), "want %s, got %s", toJSON(t, c.Expect), toJSON(t, got))
	switch cmp.Or(want.ErrorKind, want.Kind) {
	case "MALFORMED_FLAG":
		require.NotEqual(t, importer.Exact, importedItem(t, result, importer.Key(c.FlagKey)).Status)
	case "OFF":
		require.Equal(t, evaluator.ReasonDisabled, got.Reason)
	case "TARGET_MATCH":
		require.Contains(t, got.RuleID, "targets-")
	case "RULE_MATCH":
		require.Contains(t, got.RuleID, cmp.Or(want.RuleID, "rule-"))
	case "FALLTHROUGH":
		require.Empty(t, got.RuleID+string(got.ErrorCode))
	case "PREREQUISITE_FAILED":
		require.True(t, got.Reason == evaluator.ReasonPrerequisiteFailed || got.RuleID == "prerequisite-missing")
	}
}

// expandSuiteFile reads a suite file once per combination of its parameters. It substitutes in the JSON text: a whole "<X>" becomes the
// value, and <X> inside a string becomes the value's string form.
func expandSuiteFile(t *testing.T, path string) []ldFile {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	var document map[string]any
	require.NoError(t, yaml.Unmarshal(data, &document))
	constants, _ := document["constants"].(map[string]any)
	var files []ldFile
	for _, parameters := range parameterCombinations(document["parameters"]) {
		rest := maps.Clone(document)
		delete(rest, "constants")
		delete(rest, "parameters")
		text := string(toJSON(t, rest))
		for range 3 {
			text = substituteParameters(t, text, constants)
			text = substituteParameters(t, text, parameters)
		}
		var file ldFile
		require.NoError(t, json.Unmarshal([]byte(text), &file), text)
		files = append(files, file)
	}
	return files
}

func substituteParameters(t *testing.T, text string, values map[string]any) string {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := string(toJSON(t, values[name]))
		inner := value
		if _, isText := values[name].(string); isText {
			inner = value[1 : len(value)-1]
		}
		// json.Marshal writes < and > as escapes.
		text = strings.ReplaceAll(text, `"\u003c`+name+`\u003e"`, value)
		text = strings.ReplaceAll(text, `\u003c`+name+`\u003e`, inner)
	}
	return text
}

// parameterCombinations returns one set of parameters per copy of the file.
func parameterCombinations(parameters any) []map[string]any {
	list, _ := parameters.([]any)
	if len(list) == 0 {
		return []map[string]any{nil}
	}
	if one, ok := list[0].(map[string]any); ok && one != nil {
		var all []map[string]any
		for _, p := range list {
			all = append(all, p.(map[string]any))
		}
		return all
	}
	all := []map[string]any{{}}
	for _, dimension := range list {
		var next []map[string]any
		for _, base := range all {
			for _, p := range parameterCombinations(dimension) {
				joined := maps.Clone(base)
				maps.Copy(joined, p)
				next = append(next, joined)
			}
		}
		all = next
	}
	return all
}
