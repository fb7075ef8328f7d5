package operations_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// A change request above 8 MiB is not simulated, and each response reports what is therefore unknown.
func TestOversizedChange_IsNotExamined_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("a change request above 8 MiB")
	}
	t.Parallel()
	const tooMany = "too many changes are pending until then; choose an earlier time"
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
	f.putFlags(dev, flagForSegment(t, "pay", "beta"))
	keys := make([]string, 8<<20/evaluator.MaxMemberBytes)
	for i := range keys {
		keys[i] = fmt.Sprintf("%0*d", evaluator.MaxMemberBytes, i)
	}
	id := f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin, startingIn("import", 2)), dev, segmentOfKeys("beta", keys...))).
		GetChangeId()
	require.True(t, f.storedChange(id).Oversized())
	require.Equal(t, fsm.ChangeScheduled, f.storedChange(id).Status)

	effect, warnings := f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.Equal(t, "The effect is partial: the flags were not examined.", effect.GetSummary())
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0].Message, "the change request is too large to check against clients before it is applied")

	variants, err := evaluatedVariantsAt(f, "pay", timeFromNow(time.Hour))
	require.NoError(t, err)
	require.Equal(t, map[string]string{"pay": "off"}, variants, "before the start time")
	all, err := f.History.EvaluateAt(t.Context(), dev, &hoistv1.EvaluateAtRequest{At: timeFromNow(3 * time.Hour)})
	require.NoError(t, err)
	require.Empty(t, all.GetEvaluations())
	require.Len(t, all.GetUnknown(), 1)
	require.Equal(t, []string{"pay", tooMany}, []string{all.GetUnknown()[0].GetKey(), all.GetUnknown()[0].GetReason()})
	_, err = evaluatedVariantsAt(f, "pay", timeFromNow(3*time.Hour))
	requireRejected(t, err, model.KindNotFound, tooMany)

	edit := f.request(f.admin, &writeOptions{ChangeId: id})
	edited := f.accepted(f.Items.PutSegment(t.Context(), edit, dev, segmentOfKeys("beta", "user-2")))
	requireLines(t, 0, edited.GetWarnings(), "replaced:")
	effect, warnings = f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.Contains(t, effect.GetSummary(), "`user-2`", "the request is small again")
	requireLines(t, 0, warnings.Strings(), "too large")
}
