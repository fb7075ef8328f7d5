package operations_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestFlagClauseWarnings_NameClauseThatKillInverts(t *testing.T) {
	t.Parallel()
	for fields, warnings := range map[string]int{
		`"values":["off"]`:                  1,
		`"values":["on"],"negate":true`:     1,
		`"values":["on"]`:                   0,
		`"values":["off"],"negate":true`:    0,
		`"values":["off"],"ifMissing":true`: 0,
	} {
		for _, format := range []string{"%s", `{"operator":"any","clauses":[%s]}`} {
			f := newFixture(t)
			f.putFlags(dev, flagServing(t, "new", "off"))
			clause := fmt.Sprintf(format, `{"attribute":"new","operator":"prerequisite",`+fields+`}`)
			flag := checkoutFlagWith(t, checkoutServingOff+`,"rules":[{"id":"r","if":[`+clause+`],"then":{"variant":"on"}}]`)
			requireLines(t, warnings, warningsWithCode(f.mustPut(dev, flag), problem.StopsMatching), "ifMissing")
			requireWarning(t, "", f.mustPut(dev, withName(flag)), problem.StopsMatching)

			served := func() string { return f.env(dev).Snapshot().Evaluate("checkout", evaluator.NewContext("user")).Variant }
			before := served()
			f.apply(fsm.Kill{Scope: dev, Key: "new"})
			require.Equal(t, warnings > 0, served() != before, clause)
		}
	}
}
