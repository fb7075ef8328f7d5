package evaluator_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// The caller's record is reused only if it equals the record that Compile would encode.
func TestCompileOf_ReusesRecord(t *testing.T) {
	rule := `"rules":[{"id":"r","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on"}}],`
	for _, c := range []struct {
		name, members string
		shared        bool
	}{
		{"nothing but what is evaluated", rule, true},
		{"a name", `"name":"N",`, false},
		{"a description", `"description":"D",`, false},
		{"an owner", `"owner":"team",`, false},
		{"tags", `"tags":["a"],`, false},
		{"annotations", `"annotations":{"a":"b"},`, false},
		{"metadata is served", `"metadata":{"a":1},`, true},
		{"a rule with a description", `"rules":[{"id":"r","description":"D","then":{"variant":"on"}}],`, false},
		{"a split without places", `"rules":[{"id":"r","then":{"split":{"weights":[{"variant":"on","weight":100000}]}}}],`, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := decodeFlag(t, `{"key":"k",`+onOffFields+`,`+c.members+`"default":{"variant":"off"}}`)
			kept := f.Canonical()
			compiled, err := evaluator.CompileOf(f, kept)
			require.NoError(t, err)
			alone, err := evaluator.Compile(f)
			require.NoError(t, err)
			require.Equal(t, string(alone.Record()), string(compiled.Record()))
			require.Equal(t, c.shared, &kept[0] == &compiled.Record()[0])
		})
	}
}

// Check runs on every write, and for every flag at startup.
func TestFlagCheck_DoesNotAllocateForValidFlag(t *testing.T) {
	f := decodeFlag(t, `{"key":"k",`+onOffFields+`,"prerequisites":[{"flag":"p","variants":["on"]}],
		"rules":[{"id":"r","if":[{"attribute":"plan","operator":"in","values":["pro","team"]}],"then":{"variant":"on"}}],"default":{"variant":"off"}}`)
	requireNoAllocations(t, func() { f.Check() })
}
