package model_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// The tests of this package take their expected values from the reference manual.

// Times and durations in milliseconds.
const (
	second = 1000
	minute = 60 * second
	hour   = 60 * minute
	start  = 1_900_000_000_000 // an arbitrary time
)

// newestVersion is the state version whose rules the manual describes.
const newestVersion = stateversion.GuardMarks

func user(name string) model.Actor { return model.Actor{Kind: model.ActorUser, ID: name} }

// decode decodes JSON objects into one value, so that the fields of a later object replace those of an earlier one.
func decode[T any](t testing.TB, objects ...string) *T {
	t.Helper()
	value := new(T)
	for _, object := range objects {
		require.NoError(t, json.Unmarshal([]byte(object), value, json.RejectUnknownMembers(true)), object)
	}
	return value
}

// jsonList returns a JSON list of n elements. A %d in the element is replaced by its index.
func jsonList(n int, element string) string {
	elements := make([]string, n)
	for i := range elements {
		elements[i] = strings.ReplaceAll(element, "%d", fmt.Sprint(i))
	}
	return "[" + strings.Join(elements, ",") + "]"
}

// jsonText returns a JSON string of n letters.
func jsonText(n int) string { return `"` + strings.Repeat("a", n) + `"` }

// valid is the result of a change that causes no problem.
const valid = ""

// assertProblems replaces fields of a valid object, and compares the fields that have problems, separated by spaces, with the table.
func assertProblems[T any](t *testing.T, base string, check func(*T) evaluator.Problems, fieldsByChange map[string]string) {
	t.Helper()
	require.Empty(t, check(decode[T](t, base)))
	for change, want := range fieldsByChange {
		var fields []string
		for _, p := range check(decode[T](t, base, "{"+change+"}")) {
			fields = append(fields, p.Field)
		}
		assert.Equal(t, want, strings.Join(fields, " "), "%.200s", change)
	}
}

// checkoutFlag returns an enabled flag with the variants old, new and off, which serves old. The fields of change replace its own.
func checkoutFlag(t testing.TB, change string) *evaluator.Flag {
	t.Helper()
	return decode[evaluator.Flag](t, `{"key":"checkout","type":"string","enabled":true,"off":"off","default":{"variant":"old"},
		"variants":[{"key":"old","value":"old"},{"key":"new","value":"new"},{"key":"off","value":"off"}]}`, "{"+change+"}")
}

// snapshotOf compiles flags, beside the segment staff, whose only member is staff-1.
func snapshotOf(t testing.TB, flags ...*evaluator.Flag) *evaluator.Snapshot {
	t.Helper()
	staff, err := evaluator.CompileSegment(&evaluator.Segment{Key: "staff", Include: []string{"staff-1"}})
	require.NoError(t, err)
	changes := evaluator.Changes{Revision: 7, Segments: []*evaluator.CompiledSegment{staff}}
	for _, f := range flags {
		compiled, err := evaluator.Compile(f)
		require.NoError(t, err)
		changes.Flags = append(changes.Flags, compiled)
	}
	return evaluator.EmptySnapshot("epoch").With(changes)
}

// servedTo returns the result of a flag with overrides for one user.
func servedTo(t testing.TB, f *evaluator.Flag, key string, overrides ...model.Override) evaluator.Result {
	t.Helper()
	return snapshotOf(t, model.Effective(f, overrides)).Evaluate(f.Key, evaluator.NewContext(key))
}

// sampleSize is the number of users whom usersOfNew evaluates. A percentage among them is within sampleError users of its weight.
const sampleSize, sampleError = 2000, 80

// usersOfNew returns the users of a sample who get the variant new while an effect overrides the default of checkoutFlag.
func usersOfNew(t testing.TB, effect *model.Effect) (users []string) {
	t.Helper()
	snapshot := snapshotOf(t, model.Effective(checkoutFlag(t, ""), []model.Override{{Controls: model.TargetDefault, Effect: effect}}))
	for i := range sampleSize {
		if key := fmt.Sprint("user-", i); snapshot.Evaluate("checkout", evaluator.NewContext(key)).Variant == "new" {
			users = append(users, key)
		}
	}
	return users
}

// verdicts are the letters with which tests write a series of measurements.
var verdicts = map[rune]model.Verdict{
	'S': model.VerdictSuccessful, 'F': model.VerdictFailed, 'I': model.VerdictInconclusive,
	'E': model.VerdictError, 'N': model.VerdictNoData, 'U': model.VerdictUndecided,
}

// metricJSON returns a valid metric that is measured once a minute. fields is empty, or begins with a comma.
func metricJSON(name, fields string) string {
	return fmt.Sprintf(`{"name":%q,"interval":"1m","failureCondition":"result > 1","scope":"global","web":{"url":"http://metrics"}%s}`,
		name, fields)
}

// background returns the field of a plan for a background analysis.
func background(metrics ...string) string {
	return `"analysis":{"background":{"metrics":[` + strings.Join(metrics, ",") + `]}}`
}

// planWith returns a plan that rolls out the variant new of checkoutFlag.
func planWith(t testing.TB, fields string) *model.Plan {
	t.Helper()
	return decode[model.Plan](t, `{"name":"release","flag":"checkout","target":{"variant":"new"}}`, "{"+fields+"}")
}
