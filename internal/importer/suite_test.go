package importer_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/importer/flagd"
	"github.com/hoistflags/hoist/internal/importer/flagsmith"
	"github.com/hoistflags/hoist/internal/importer/goff"
	"github.com/hoistflags/hoist/internal/importer/growthbook"
	"github.com/hoistflags/hoist/internal/importer/launchdarkly"
	"github.com/hoistflags/hoist/internal/importer/unleash"
	"github.com/hoistflags/hoist/internal/manifest"
)

var systems = map[string]*importer.System{"flagd": flagd.System, "flagsmith": flagsmith.System, "goff": goff.System,
	"growthbook": growthbook.System, "launchdarkly": launchdarkly.System, "unleash": unleash.System}

func toJSON(t *testing.T, v any) []byte {
	t.Helper()
	text, err := json.Marshal(v)
	require.NoError(t, err)
	return text
}

func readJSON(t *testing.T, path string, into any) {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, into))
}

// conformanceSuiteDir locates a conformance suite next to the project and reads its counts, or skips the test.
func conformanceSuiteDir(t *testing.T, name string, counts any) string {
	dir := "../../../shared/data/conformance/" + name
	if _, err := os.Stat(dir); err != nil {
		t.Skipf("%s is not there", dir)
	}
	readJSON(t, dir+"/counts.json", counts)
	return dir
}

func mustImport(t *testing.T, s *importer.System, document []byte, o importer.Options) (*importer.Result, *evaluator.Snapshot) {
	t.Helper()
	o.Now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	result, err := s.Import(document, o)
	require.NoError(t, err)
	snapshot, err := importer.Snapshot(result.Content)
	require.NoError(t, err)
	return result, snapshot
}

func importedItem(t *testing.T, r *importer.Result, key string) *importer.Item {
	t.Helper()
	at := slices.IndexFunc(r.Items, func(it *importer.Item) bool { return it.Key == key })
	require.GreaterOrEqual(t, at, 0, "%s is not in the account", key)
	return r.Items[at]
}

func evaluateFlag(t *testing.T, s *importer.System, snapshot *evaluator.Snapshot, key string, foreign map[string]any) evaluator.Result {
	t.Helper()
	context, err := s.ParseContext(foreign)
	require.NoError(t, err)
	return snapshot.Evaluate(key, context)
}

func TestImport_UnleashSuite(t *testing.T) {
	type question struct {
		Description, ToggleName string
		Context                 map[string]any
		ExpectedResult          evaluator.Value
	}
	var counts struct {
		Files map[string]struct{ Tests, VariantTests int }
	}
	dir, total := conformanceSuiteDir(t, "unleash-spec", &counts), 0
	for name, count := range counts.Files {
		var file struct {
			State               json.RawMessage
			Tests, VariantTests []question
		}
		readJSON(t, filepath.Join(dir, name), &file)
		require.Len(t, file.Tests, count.Tests)
		require.Len(t, file.VariantTests, count.VariantTests)
		_, snapshot := mustImport(t, unleash.System, file.State, importer.Options{})
		for _, c := range append(file.Tests, file.VariantTests...) {
			total++
			t.Run(name+"/"+c.Description, func(t *testing.T) {
				key, enabled := importer.Key(c.ToggleName), c.ExpectedResult
				if variant, ok := c.ExpectedResult.Field("name"); ok {
					got := evaluateFlag(t, unleash.System, snapshot, key+unleash.VariantSuffix, c.Context)
					require.Equal(t, variant.AsString(), cmp.Or(got.Variant, "disabled"))
					if payload, ok := c.ExpectedResult.Field("payload"); ok {
						value, _ := payload.Field("value")
						require.Equal(t, importer.Text(value), got.Value.AsString())
					}
					enabled, _ = c.ExpectedResult.Field("feature_enabled")
				}
				require.Equal(t, enabled.AsBool(), evaluateFlag(t, unleash.System, snapshot, key, c.Context).Value.AsBool())
			})
		}
	}
	require.Equal(t, 279, total)
}

// The expected results were recorded from the official engines; see DESIGN.md. Every definition also makes a round trip through YAML.
func TestImport_MatchesRecordedEngineResults(t *testing.T) {
	paths, err := filepath.Glob("testdata/recorded/*.jsonl")
	require.NoError(t, err)
	require.Len(t, paths, 9)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			name, dialect, _ := strings.Cut(strings.TrimSuffix(filepath.Base(path), ".jsonl"), "-")
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			lines := json.NewDecoder(bytes.NewReader(data))
			var head struct {
				Document json.RawMessage
				Keys     []string
			}
			require.NoError(t, lines.Decode(&head))
			result, _ := mustImport(t, systems[name], head.Document, importer.Options{Dialect: dialect})
			again, _ := mustImport(t, systems[name], head.Document, importer.Options{Dialect: dialect})
			require.Equal(t, toJSON(t, result), toJSON(t, again), "one document, one outcome")
			file, err := manifest.Export(result.Content)
			require.NoError(t, err)
			content, findings := manifest.Parse(manifest.Source{Name: "flags.yaml", Data: file})
			require.Zero(t, findings.Errors(), findings.String())
			snapshot, err := importer.Snapshot(content)
			require.NoError(t, err)
			for lines.More() {
				var line struct {
					Context map[string]any
					Values  []evaluator.Value
				}
				require.NoError(t, lines.Decode(&line))
				for i, key := range head.Keys {
					require.True(t, line.Values[i].Equal(evaluateFlag(t, systems[name], snapshot, key, line.Context).Value),
						"%s for %v", key, line.Context)
				}
			}
		})
	}
}
