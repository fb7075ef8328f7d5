package evaluator_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// caseFile is one file of testdata/cases. The README there describes the fields.
type caseFile struct {
	About    string            `json:"about"`
	Flags    []json.RawMessage `json:"flags"`
	Segments []json.RawMessage `json:"segments"`
	Cases    []struct {
		Name    string          `json:"name"`
		Flag    string          `json:"flag"`
		Context json.RawMessage `json:"context"`
		Expect  expectation     `json:"expect"`
	} `json:"cases"`
}

type expectation struct {
	Value     json.RawMessage `json:"value"`
	Variant   string          `json:"variant"`
	Reason    string          `json:"reason"`
	RuleID    string          `json:"ruleId"`
	Label     string          `json:"label"`
	ErrorCode string          `json:"errorCode"`
}

func readCases(t testing.TB, path string) (caseFile, *evaluator.Snapshot) {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	var file caseFile
	require.NoError(t, json.Unmarshal(data, &file))
	var texts []string
	for _, definition := range append(file.Flags, file.Segments...) {
		texts = append(texts, string(definition))
	}
	return file, snapshotAtRevision7(t, texts...)
}

func (e expectation) requireMatches(t testing.TB, r evaluator.Result) {
	t.Helper()
	require.Equal(t, e.Reason, string(r.Reason), "reason of %+v", r)
	require.Equal(t, e.ErrorCode, string(r.ErrorCode), "error code")
	require.Equal(t, e.Variant, r.Variant, "variant")
	require.Equal(t, e.RuleID, r.RuleID, "rule")
	require.Equal(t, e.Label, r.Label, "label")
	require.Equal(t, e.Value != nil, r.HasValue, "has a value")
	require.EqualValues(t, 7, r.Revision, "revision")
	if e.Value != nil {
		require.JSONEq(t, string(e.Value), string(r.Value.AppendJSON(nil)))
	}
}

// For every shared case, this also checks that Explain gives the same result, that the records sent to subscribers evaluate the same, and
// that evaluation does not allocate.
func TestEvaluate_SharedCases(t *testing.T) {
	paths, err := filepath.Glob("testdata/cases/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		file, snapshot := readCases(t, path)
		edge := recompileSnapshot(t, snapshot)
		t.Run(strings.TrimSuffix(filepath.Base(path), ".json"), func(t *testing.T) {
			for _, c := range file.Cases {
				t.Run(c.Name, func(t *testing.T) {
					context := parseContext(t, string(c.Context))
					result := snapshot.Evaluate(c.Flag, context)
					c.Expect.requireMatches(t, result)
					require.Equal(t, result, edge.Evaluate(c.Flag, context), "from records")
					require.Equal(t, result, snapshot.Explain(c.Flag, context).Result, "explained")
					requireOutcome(t, snapshot, c.Flag, context, result)
					requireNoAllocations(t, func() { snapshot.Evaluate(c.Flag, context) })
				})
			}
		})
	}
}

// requireOutcome checks that Outcome returns want, and that the pointer is one of the flag's Outcomes.
func requireOutcome(t testing.TB, s *evaluator.Snapshot, key string, c *evaluator.Context, want evaluator.Result) {
	t.Helper()
	flag, _, ok := s.Flag(key)
	if !ok {
		return
	}
	shared := s.Outcome(flag, c)
	if flag.Archived() {
		require.Nil(t, shared)
		return
	}
	require.Contains(t, flag.Outcomes(), shared)
	require.Same(t, shared, s.Outcome(flag, c))
	require.Contains(t, []*evaluator.Result{nil, shared}, flag.Constant())
	got := *shared
	got.Revision = want.Revision
	require.Equal(t, want, got)
}

// recompileSnapshot rebuilds the snapshot from the records that subscribers receive.
func recompileSnapshot(t testing.TB, s *evaluator.Snapshot) *evaluator.Snapshot {
	changes := evaluator.Changes{Revision: s.Revision()}
	for _, f := range s.Flags() {
		again := compileFlag(t, string(f.Record()))
		require.Equal(t, string(f.Record()), string(again.Record()))
		changes.Flags = append(changes.Flags, again)
	}
	for _, segment := range s.Segments() {
		changes.Segments = append(changes.Segments, compileSegment(t, string(segment.Record())))
	}
	return evaluator.EmptySnapshot("edge").With(changes)
}
