package operations_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestAsProblems_WrapsErrorWithoutFields(t *testing.T) {
	t.Parallel()
	require.Equal(t, evaluator.Problems{{Code: "decode.json", Message: "unexpected EOF"}},
		operations.AsProblems(errors.New("unexpected EOF")))
}

func TestAsInvalid_KeepsErrorWithoutFields(t *testing.T) {
	t.Parallel()
	denied := &model.Error{Kind: model.KindDenied}
	require.Same(t, denied, operations.AsInvalid(denied))
	malformed := operations.FieldProblem("", "decode.json", "unexpected EOF")
	requireRejected(t, operations.AsInvalid(malformed), model.KindInvalid, "unexpected EOF")
}
