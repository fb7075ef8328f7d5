package importer_test

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// mutateDocument returns a copy of v with a few parts removed or altered. Types are preserved, so that most documents still decode.
func mutateDocument(r *rand.Rand, v any) any {
	odd := r.IntN(40) == 0
	if r.IntN(150) == 0 {
		return nil
	}
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for _, name := range importer.Sorted(v) {
			out[name] = mutateDocument(r, v[name])
		}
		return out
	case []any:
		out := []any{}
		for _, e := range v {
			out = append(out, mutateDocument(r, e))
		}
		if odd {
			return out[:len(out)/2]
		}
		return out
	case string:
		if odd {
			return []string{"", "/", "a..b", "{key}", "\x00", "-1|0", "("}[r.IntN(7)]
		}
	case float64:
		if odd {
			return []float64{-1, 0, 1 << 31, 1 << 62}[r.IntN(4)]
		}
	}
	return v
}

func TestImport_MutatedDocumentFailsOrCompiles(t *testing.T) {
	for system, file := range map[string]string{"launchdarkly": "", "unleash": "", "flagd": "-v2", "growthbook": "-v2", "flagsmith": ""} {
		data, err := os.ReadFile("testdata/recorded/" + system + file + ".jsonl")
		require.NoError(t, err)
		var head struct{ Document any }
		require.NoError(t, json.NewDecoder(bytes.NewReader(data)).Decode(&head))
		read := 0
		for _, seed := range proptest.Seeds(t, 30) {
			mutated := toJSON(t, mutateDocument(rand.New(rand.NewPCG(seed, 0)), head.Document))
			if result, err := systems[system].Import(mutated, importer.Options{}); err == nil {
				_, err = importer.Snapshot(result.Content)
				require.NoError(t, err, "%s, seed %d", system, seed)
				read++
			}
		}
		if proptest.UsesDefaultSeed() {
			require.Greater(t, read, 15, system)
		}
	}
}
