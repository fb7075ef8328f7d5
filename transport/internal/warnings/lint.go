package warnings

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/wire"
)

// maxLintWarnings limits the findings in a receipt, because REST returns each in a header.
const maxLintWarnings = 10

// AddLint adds the findings of "hoist validate" for the definition in an accepted command to its receipt. The findings of a flag
// that was stored are part of its state instead, because they depend on its overrides.
func AddLint(receipt *hoistv1.Receipt, command fsm.Command) {
	var findings evaluator.Problems
	switch c := command.(type) {
	case fsm.PutFlag:
		if receipt.GetDryRun() || receipt.GetChangeId() != "" {
			findings = lint.Flag(c.Flag)
		}
	case fsm.PutSegment:
		findings = lint.Segment(c.Segment)
	case fsm.EditMembers: // removing a malformed key is the remedy, so only additions are checked
		findings = (&evaluator.Segment{Include: c.Add}).Lint()
		for i := range findings {
			findings[i].Field = "/add" + strings.TrimPrefix(findings[i].Field, "/include")
		}
	}
	AddFindings(receipt, wire.EncodeProblems(findings))
}

// AddFindings adds the first lint findings to the warnings of a receipt.
func AddFindings(receipt *hoistv1.Receipt, findings []*hoistv1.Problem) {
	for _, f := range findings[:min(len(findings), maxLintWarnings)] {
		warning := problem.New(problem.Code(f.GetCode()), "%.300s", f.GetMessage())
		warning.Field, warning.IsInformational = f.GetField(), f.GetInformational()
		problem.AddWarnings(receipt, warning)
	}
	if more := len(findings) - maxLintWarnings; more > 0 {
		problem.AddWarnings(receipt,
			problem.New(problem.MoreFindings, "%d more findings", more).WithCommand("to list all", "hoist validate"))
	}
}
