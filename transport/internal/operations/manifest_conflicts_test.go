package operations_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// payFlag returns the flag "pay" from words: a percentage such as "25%" or a config's value, and then "disabled", "described" or "tester".
func payFlag(t *testing.T, words []string) *evaluator.Flag {
	number, isPercentage := strings.CutSuffix(words[0], "%")
	if !isPercentage {
		return decodeFlag(t, `{"key":"pay","kind":"config","type":"number","value":`+number+`}`)
	}
	percent, err := strconv.Atoi(number)
	require.NoError(t, err)
	f := decodeFlag(t, fmt.Sprintf(`{"key":"pay","type":"boolean","off":"off",
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"rules":[{"id":"tester","if":[{"attribute":"plan","operator":"in","values":["test"]}],"then":{"variant":"on"}}],
		"default":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}}`, percent*1000, (100-percent)*1000))
	f.Enabled = !slices.Contains(words, "disabled")
	if slices.Contains(words, "described") {
		f.Description = "new"
	}
	if !slices.Contains(words, "tester") {
		f.Rules = nil
	}
	return f
}

// storedPay reverses payFlag.
func (f *fixture) storedPay() string {
	stored := f.storedFlag(dev, "pay")
	if stored.Value != nil {
		return string(stored.Value.AppendJSON(nil))
	}
	weights := stored.Default.Split.Weights
	text := fmt.Sprint(weights[slices.IndexFunc(weights, func(w evaluator.Weight) bool { return w.Variant == "on" })].Weight/1000, "%")
	if !stored.Enabled {
		text += " disabled"
	}
	if stored.Description != "" {
		text += " described"
	}
	if len(stored.Rules) > 0 {
		text += " tester"
	}
	return text
}

// runPaySteps runs steps such as "ann 25%, set 1%". "set" and "undo" are direct writes. Any other first word is the author of an apply, and
// the author "ci" is a pipeline. It returns the kind of the warning with which the last apply has withheld the flag, or "".
func (f *fixture) runPaySteps(t *testing.T, steps string) (withheld string) {
	for i, step := range strings.Split(steps, ", ") {
		words := strings.Fields(step)
		switch words[0] {
		case "set":
			f.mustPut(dev, payFlag(t, words[1:]))
		case "undo":
			f.apply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "pay",
				Revision: f.env(dev).History(model.ObjectFlag, "pay")[1].Revision})
		default:
			other := booleanFlag(t, fmt.Sprint("other-", i))
			out, err := f.Manifests.Apply(t.Context(), f.request(f.caller(words[0], model.RoleEditor)), &hoistv1.ApplyRequest{
				Manifest: manifestOfFlags(payFlag(t, words[1:]), other), KeepDrift: words[0] == "ci", OneTime: words[0] == "import",
				Force: slices.Contains(words, "--force"), UndoApplies: slices.Contains(words, "--yes"),
				OverwriteDrift: slices.Contains(words, "--keep-drift=false"), KnowsConflicts: words[0] != "old-client",
			})
			require.NoError(t, err)
			require.NotNil(t, f.storedFlag(dev, other.Key), "the other items are applied")
			withheld = ""
			for _, w := range out.GetWarnings() {
				if drift.IsWithheld(w.GetKind()) {
					withheld = cmp.Or(withheld, w.GetKind())
				}
			}
		}
	}
	return withheld
}

// AUTHOR stands for a user and for a pipeline, which have the same results.
func TestManifestApply_KeepsDriftAndWithholdsConflicts(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ steps, stored, withheld string }{
		{"AUTHOR 25%, set 25% disabled, AUTHOR 25% described", "25% disabled described", ""},
		{"AUTHOR 10%, set 20%, AUTHOR 50%", "50%", ""},
		{"AUTHOR 25%, set 1%, AUTHOR 50%", "1%", "conflict"},
		{"AUTHOR 25%, set 1%, AUTHOR 10%", "1%", "conflict"},
		{"AUTHOR 25%, set 1%, AUTHOR 50%, AUTHOR 50%", "1%", "conflict"},
		{"AUTHOR 25%, set 1%, AUTHOR 50%, AUTHOR 25%", "1%", ""},
		{"AUTHOR 25%, set 1%, AUTHOR 50%, set 50%, AUTHOR 50%, AUTHOR 60%", "60%", ""},
		{"AUTHOR 25%, set 1%, AUTHOR 50% disabled", "1% disabled", "conflict"},
		{"AUTHOR 25%, set 1%, AUTHOR 50% disabled, set 1%, AUTHOR 50% disabled", "1%", "conflict"},
		{"AUTHOR 1%, set 30%, set 10%, AUTHOR 30%", "10%", "conflict"},
		{"AUTHOR 25%, set 100%, AUTHOR 50%", "100%", "conflict"},
		{"AUTHOR 25%, set 100%, AUTHOR 10%", "10%", ""},
		{"AUTHOR 5, set 30, AUTHOR 10", "30", "conflict"},
		{"AUTHOR 5, set 30, AUTHOR 60", "30", "conflict"},
		{"AUTHOR 5, set 30, set 5, AUTHOR 10", "10", ""},
		{"AUTHOR 25% disabled, set 25%, set 25% disabled, AUTHOR 25%", "25% disabled", "conflict"},
		{"AUTHOR 10%, AUTHOR 50%, undo, AUTHOR 50% tester", "10%", "reverted"},
		{"AUTHOR 10%, AUTHOR 50% described, undo, AUTHOR 50% tester", "10%", "reverted"},
		{"AUTHOR 10%, AUTHOR 50%, undo, AUTHOR 20%", "20%", ""},
		{"set 0% disabled, AUTHOR 10% tester", "10% tester", ""},
		{"set 0% tester, AUTHOR 10%", "0% tester", "conflict"},
		{"set 10%, set 10% disabled, AUTHOR 10%", "10% disabled", "conflict"},

		{"ci 5, ann 30, ci 5", "30", ""},
		{"ci 5, ann 30, ci 10", "30", "conflict"},
		{"ann 5, bob 30, ann 60", "60", ""},
		{"ann 5, bob 30, ann 5", "30", "stale"},
		{"ann 10%, bob 50%, ann 10%", "50%", "stale"},
		{"ann 0%, bob 100%, ann 0%", "100%", "stale"},
		{"ann 0%, bob 100%, ann 0% --yes", "0%", ""},
		{"ann 5, bob 30, ann 5 --yes", "5", ""},
		{"ann 5, ann 30, ann 5", "5", ""},
		{"ann 5, set 30, ann 10 --yes", "30", "conflict"},
		{"ann 5, set 30, ann 5 --keep-drift=false", "5", ""},
		{"ann 5, set 30, ann 10 --force", "10", ""},
		{"import 25%, set 25% disabled, import 50%", "50% disabled", ""},
		{"old-client 5, set 30, old-client 10", "30", "reverted"},
	} {
		for _, steps := range slices.Compact([]string{strings.ReplaceAll(tc.steps, "AUTHOR", "ann"), strings.ReplaceAll(tc.steps, "AUTHOR", "ci")}) {
			t.Run(steps, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t)
				require.Equal(t, tc.withheld, f.runPaySteps(t, steps))
				require.Equal(t, tc.stored, f.storedPay())
			})
		}
	}
}

func TestManifestApply_WithholdsTemplateThatReplacesAnother(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	files := func() *hoistv1.Manifest {
		m := manifestOfFlags(booleanFlag(t, "pay"))
		m.Templates = manifestRecords(globalMetricTemplate("standard", false))
		return m
	}
	f.mustApplyFiles(staging, &hoistv1.Manifest{Templates: manifestRecords(globalMetricTemplate("standard", true))})
	f.apply(fsm.PutTemplate{Scope: dev, Template: f.env(staging).Templates()[0]})
	requireLines(t, 1, f.applyKeepingDrift(files()), "conflict: template standard")
	require.True(t, f.env(dev).Templates()[0].Default)

	exported := files()
	exported.ExportMarks = []*hoistv1.ExportMark{{Epoch: f.state().Epoch(), Tenant: dev.Tenant, Environment: dev.Environment,
		Revision: f.env(dev).Revision(), Items: []string{"template/standard"}}}
	requireLines(t, 0, f.applyKeepingDrift(exported), "conflict: ")
	require.False(t, f.env(dev).Templates()[0].Default)
}
