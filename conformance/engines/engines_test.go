package engines

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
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
)

var (
	seed         = flag.Uint64("seed", 1, "of the random flags and contexts")
	flagCount    = flag.Int("flags", 300, "for each engine")
	contextCount = flag.Int("contexts", 40, "that each flag is asked for")
	recordDir    = flag.String("record", "", "folder into which the questions and the engines' answers are written")
)

type (
	object = map[string]any
	list   = []any
)

// engineInput is the input to both engines.
type engineInput struct {
	Document object   `json:"document"`
	Contexts []object `json:"contexts"`
}

// flagResult is the result for one flag. Variant is empty for systems whose variants have no names.
type flagResult struct {
	Value   evaluator.Value `json:"value"`
	Variant string          `json:"variant,omitempty"`
}

// engine returns the results for each context, by hoist's flag key.
type engine func(*testing.T, engineInput) []map[string]flagResult

func TestImport_MatchesOfficialEngines(t *testing.T) {
	node := func(name string) engine { return externalEngine("node", "answer.cjs", name) }
	for _, c := range []struct {
		system   *importer.System
		dialect  string
		generate func(generator) engineInput
		engine   engine
	}{
		{launchdarkly.System, "", randomLaunchDarklyInput, launchDarklyEngine},
		{unleash.System, "", randomUnleashInput, node("unleash")},
		{flagd.System, "v1", randomFlagdInput, node("flagd-v1")},
		{flagd.System, "v2", randomFlagdInput, node("flagd-v2")},
		{flagd.System, "v3", randomFlagdInput, flagdEngine},
		{growthbook.System, "v1", randomGrowthBookInput, node("growthbook-v1")},
		{growthbook.System, "v2", randomGrowthBookInput, node("growthbook-v2")},
		{flagsmith.System, "", randomFlagsmithInput, externalEngine("python3", "answer_flagsmith.py")},
		{goff.System, "", randomGOFFInput, externalEngine("python3", "answer_goff.py")},
	} {
		name := strings.TrimSuffix(c.system.Name+"-"+c.dialect, "-")
		t.Run(name, func(t *testing.T) {
			q := c.generate(generator{rand.New(rand.NewPCG(*seed, 0)), c.dialect})
			responses := c.engine(t, q)
			require.Len(t, responses, len(q.Contexts))
			imported, err := c.system.Import(encodeJSON(t, q.Document), importer.Options{Dialect: c.dialect, Now: time.Now()})
			require.NoError(t, err)
			requireSameResults(t, c.system, imported, q, responses)
			if p, served := protocols[c.system]; served {
				t.Run("way back", func(t *testing.T) { requireRoundTripResults(t, p, imported, c.engine, q, responses) })
			}
			if *recordDir != "" {
				writeRecording(t, *recordDir+"/"+name+".jsonl", q, responses)
			}
		})
	}
}

// requireSameResults also requires equal results for flags with a documented difference, because the generators avoid the affected
// contexts.
func requireSameResults(
	t *testing.T, system *importer.System, imported *importer.Result, q engineInput, responses []map[string]flagResult,
) {
	snapshot, err := importer.Snapshot(imported.Content)
	require.NoError(t, err)
	leftOut, wrong, compared := map[string]bool{}, map[string]bool{}, 0
	for _, item := range imported.Items {
		if item.Status == importer.LeftOut {
			leftOut[item.Key] = true
			t.Logf("left out: %s: %s", item.Key, item.Notes)
		}
	}
	for i, theirs := range q.Contexts {
		context, err := system.ParseContext(theirs)
		require.NoError(t, err)
		for _, key := range importer.Sorted(responses[i]) {
			if leftOut[key] || wrong[key] {
				continue
			}
			compared++
			want, got := responses[i][key], snapshot.Evaluate(key, context)
			if !want.Value.Equal(got.Value) || want.Variant != "" && want.Variant != got.Variant {
				wrong[key] = true
				t.Errorf("seed %d, flag %s, context %s: the engine says %s\n%s", *seed, key, encodeJSON(t, theirs),
					encodeJSON(t, want), encodeJSON(t, snapshot.Explain(key, context)))
			}
		}
	}
	t.Logf("%d answers compared", compared)
	require.LessOrEqual(t, len(leftOut), *flagCount/20, "left out")
	require.Greater(t, compared, *flagCount**contextCount/2)
}

// writeRecording puts the document in the first line, and then each context with the values of all flags in the order of their keys.
func writeRecording(t *testing.T, path string, q engineInput, responses []map[string]flagResult) {
	keys := importer.Sorted(responses[0])
	text := fmt.Appendf(nil, "%s\n", encodeJSON(t, object{"document": q.Document, "keys": keys}))
	for i, context := range q.Contexts {
		var values list
		for _, key := range keys {
			values = append(values, responses[i][key].Value)
		}
		text = fmt.Appendf(text, "%s\n", encodeJSON(t, object{"context": context, "values": values}))
	}
	require.NoError(t, os.WriteFile(path, text, 0o644))
}

func externalEngine(name string, args ...string) engine {
	return func(t *testing.T, q engineInput) (responses []map[string]flagResult) {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Stdin, cmd.Stderr, cmd.Env =
			bytes.NewReader(encodeJSON(t, q)), t.Output(), append(os.Environ(), "PYTHONPATH=.python", "NODE_ENV=production")
		out, err := cmd.Output()
		require.NoError(t, err, "make importers installs the engines")
		require.NoError(t, json.Unmarshal(out, &responses))
		return responses
	}
}

func encodeJSON(t *testing.T, v any) []byte {
	data, err := json.Marshal(v)
	require.NoError(t, err)
	return data
}

func convertViaJSON[T any](t *testing.T, v any) (into T) {
	require.NoError(t, json.Unmarshal(encodeJSON(t, v), &into))
	return into
}
