package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// A FlagSet with keepDrift: false overwrites all other edits.
func TestManifestApply_NamedSourceKeepsUnmanagedKeys(t *testing.T) {
	t.Parallel()
	const annotated = `,"annotations":{"hoist/keys":"unmanaged"}`
	const targeted = `,"rules":[{"id":"targets-on","if":[{"attribute":"targetingKey","operator":"in","values":["acme"]}],
		"then":{"variant":"on"}}]`
	polls := func(fields string) *evaluator.Flag {
		return decodeFlag(t, `{"key":"polls","type":"boolean","enabled":true,"off":"off","default":{"variant":"off"},
			"variants":[{"key":"on","value":true},{"key":"off","value":false}]`+fields+`}`)
	}
	f := newFixture(t)
	apply := func(fields string) ([]string, error) {
		out, err := f.Manifests.Apply(t.Context(), f.request(f.admin),
			&hoistv1.ApplyRequest{Manifest: manifestOfFlags(polls(fields)), Source: "FlagSet shop/polls", KnowsConflicts: true})
		return manifestWarningLines(out.GetWarnings()), err
	}
	requireKept := func(fields string) []string {
		t.Helper()
		warnings, err := apply(fields)
		require.NoError(t, err)
		require.Len(t, f.storedFlag(dev, "polls").Rules, 1)
		return warnings
	}
	_, err := apply(annotated)
	require.NoError(t, err)
	requireWarning(t, "", f.mustPut(dev, polls(annotated+targeted)), problem.DiffersFromFiles)
	require.Empty(t, requireKept(annotated))

	_, err = apply(annotated + targeted)
	require.ErrorContains(t, err, "but this item lists some")
	require.Regexp(t, "conflict: flag polls is left out, because overwriting drift would remove its unmanaged keys", requireKept(""))
	requireKept(targeted)
	require.Empty(t, f.storedFlag(dev, "polls").Annotations)
}
