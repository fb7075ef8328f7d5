package chaos_test

import "github.com/hoistflags/hoist/chaos"

// guardedWriteDefects break the revert of guarded writes.
func guardedWriteDefects() []defect {
	const failing = "failing guards across a leader change"
	return []defect{
		{name: "revert-overwrites", symptom: "a revert overwrites a later write", folder: "fsm",
			edits:    []sourceEdit{{"case bytes.Equal(present, written),", "case PLANTED, bytes.Equal(present, written),"}},
			scenario: failing, invariants: []int{chaos.RevertKeepsLaterWrites}},
		{name: "revert-lifts-kill", symptom: "a revert deletes a killed flag", folder: "fsm",
			edits: []sourceEdit{
				{"case kill != nil && kill.Revision >= g.Revision &&", "case !PLANTED && kill != nil && kill.Revision >= g.Revision &&"},
				{"case kill != nil && kill.Revision >= g.Revision:", "case !PLANTED && kill != nil && kill.Revision >= g.Revision:"},
				{"g.Revision); len(risks) > 0 {", "g.Revision); len(risks) > 0 && !PLANTED {"},
			},
			scenario: failing, invariants: []int{chaos.RevertKeepsKills}},
		{name: "revert-repeated", symptom: "a guard keeps running after its revert, and reverts again", folder: "fsm",
			edits: []sourceEdit{
				{
					"putGuard(d.state, d.env, old, &storedGuard{Guard: g, undo: undo})",
					"if !PLANTED || g.Status != model.GuardReverted {\nputGuard(d.state, d.env, old, &storedGuard{Guard: g, undo: undo})\n}",
				},
			},
			scenario: failing, invariants: []int{chaos.OneRevert}},
		{name: "revert-no-data-passes", symptom: "a guard passes without data", folder: "fsm",
			edits:    []sourceEdit{{"next.Status = GuardNoData", "if !PLANTED {\nnext.Status = GuardNoData\n}"}},
			scenario: "a guard without data", invariants: []int{chaos.GuardNeedsData}},
	}
}
