package impact

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// omissionWarnings names the parts of definitions that the write removed by omitting them.
func omissionWarnings(state *fsm.State, w Write) problem.List {
	var out findings
	for _, text := range state.Removals(w.Before, w.After, w.Revision) {
		out.warnings = append(out.warnings, problem.New(problem.Removed, "%s", text))
	}
	return mergeFindings([]findings{out})
}

// WithoutFindings deletes the warnings that repeat a finding of a promotion's validation.
func WithoutFindings(warnings problem.List, c *fsm.Change) problem.List {
	if c.Promotion == nil || c.Promotion.Validation == nil {
		return warnings
	}
	return slices.DeleteFunc(warnings, func(p problem.Problem) bool {
		return p.Code == problem.Removed &&
			slices.ContainsFunc(c.Promotion.Validation.Findings, func(f fsm.Finding) bool { return f.Message == p.Message })
	})
}
