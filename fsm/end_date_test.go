package fsm_test

import (
	"fmt"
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

	n.mustApply(put(nil, "acme"))
	require.Equal(t, []string{"acme"}, n.devEnv().PendingEndDates("segment/trials").Keys())

	n.mustApply(put(map[string]string{"acme": evaluator.NoEndDate}, "acme"))
	require.Empty(t, n.devEnv().PendingEndDates("segment/trials"))
}

func TestPut_KeepsAnEndDateThatIsSetWhileItIsStaged(t *testing.T) {
	n, keys := newNode(t), []string{"acme"}
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "trials", Include: keys}})
	for i := range fsm.MaxCommand / 100 {
		keys = append(keys, fmt.Sprintf("%0100d", i))
	}
	parts, err := fsm.Split(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "trials", Include: keys}}, "large")
	require.NoError(t, err)
	require.Greater(t, len(parts), 1)
	for _, stage := range parts[:len(parts)-1] {
		n.mustApply(stage)
	}
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "trials", Add: keys[:1], Until: model.Instant(n.now + 60_000)})
	n.mustApply(parts[len(parts)-1])
	n.now += 60_000
	require.NoError(t, n.applyAsSystem(fsm.ExpireKeys{Scope: dev, Node: "segment/trials"}))
	stored, _ := n.devEnv().Segment("trials")
	require.Equal(t, len(keys)-1, len(stored.Segment().Include))
}
