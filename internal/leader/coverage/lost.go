package coverage

import (
	"slices"

	"github.com/hoistflags/hoist/internal/explain/effect"
)

// HasLostEffect reports whether the request changes no user's result, although it did when it was opened. It is false for a partial effect.
func (e *Effect) HasLostEffect() bool {
	if e.request.Shown == nil || e.hasInputsOf(e.request.Shown.Opened) {
		return false
	}
	plan, complete := e.plan()
	if !complete || slices.ContainsFunc(plan, func(f effect.FlagPlan) bool { return f.HasRows }) {
		return false
	}
	rows := e.request.Shown.Opened.Rows
	opened, err := decodeRecord(rows)
	return err == nil && (len(opened.Removals) > 0 || e.compare(rows).hasShrunk)
}
