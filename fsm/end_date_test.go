package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestPut_RemovesAnEndDateOnlyOnPurpose(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	put := func(until map[string]string, keys ...string) fsm.Command {
		return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "trials", Include: keys, Until: until}}
	}
	n.mustApply(put(map[string]string{"acme": "2090-01-01T00:00:00Z", "globex": "2090-01-01T00:00:00Z"}, "acme", "globex"))

	require.ErrorContains(t, n.requireRejected(model.KindConflict, put(nil, "acme")), "repeat the write")
	require.Len(t, n.devEnv().PendingEndDates("segment/trials"), 2)

	n.mustApply(put(map[string]string{"acme": evaluator.NoEndDate}, "acme"))
	require.Empty(t, n.devEnv().PendingEndDates("segment/trials"))
}
