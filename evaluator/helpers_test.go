package evaluator_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// decodeFlag reads a flag from JSON, or fails the test.
func decodeFlag(t testing.TB, text string) *evaluator.Flag {
	t.Helper()
	f, err := evaluator.DecodeFlag([]byte(text))
	require.NoError(t, err, text)
	return f
}

func compileFlag(t testing.TB, text string) *evaluator.Compiled {
	t.Helper()
	c, err := evaluator.Compile(decodeFlag(t, text))
	require.NoError(t, err, text)
	return c
}

func compileSegment(t testing.TB, text string) *evaluator.CompiledSegment {
	t.Helper()
	s, err := evaluator.DecodeSegment([]byte(text))
	require.NoError(t, err, text)
	c, err := evaluator.CompileSegment(s)
	require.NoError(t, err, text)
	return c
}

// snapshotAtRevision7 compiles flags and segments, distinguished by their fields, into a snapshot at revision 7.
func snapshotAtRevision7(t testing.TB, texts ...string) *evaluator.Snapshot {
	t.Helper()
	changes := evaluator.Changes{Revision: 7, At: 1000}
	for _, text := range texts {
		var shape struct{ Type string }
		require.NoError(t, json.Unmarshal([]byte(text), &shape), text)
		if shape.Type == "" {
			changes.Segments = append(changes.Segments, compileSegment(t, text))
		} else {
			changes.Flags = append(changes.Flags, compileFlag(t, text))
		}
	}
	return evaluator.EmptySnapshot("epoch").With(changes)
}

func parseContext(t testing.TB, text string) *evaluator.Context {
	t.Helper()
	c := new(evaluator.Context)
	require.NoError(t, evaluator.ParseContext([]byte(text), c), text)
	return c
}

// onOffFields holds the JSON fields of an enabled boolean flag with the variants on and off.
const onOffFields = `"type":"boolean","enabled":true,"off":"off","variants":[{"key":"on","value":true},{"key":"off","value":false}]`

// flagServingOnIfClauses is a boolean flag with one rule, whose clauses are given.
func flagServingOnIfClauses(key, clauses string) string {
	return `{"key":"` + key + `",` + onOffFields + `,"rules":[{"id":"r","if":[` + clauses +
		`],"then":{"variant":"on"}}],"default":{"variant":"off"}}`
}

// requireNoAllocations retries, because a garbage collection may empty the pool of package regexp.
func requireNoAllocations(t testing.TB, run func(), message ...any) {
	t.Helper()
	if !raceDetector {
		require.Zero(t, testing.AllocsPerRun(10, run), message...)
	}
}
