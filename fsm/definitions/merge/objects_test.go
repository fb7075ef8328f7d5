package merge_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
)

func decodeFlag(t *testing.T, fields string) *evaluator.Flag {
	f, err := evaluator.FlagOf([]byte(`{"key":"f","type":"object",` + fields + `}`))
	require.NoError(t, err)
	return f
}

func TestFlag_MergesObjectsByField(t *testing.T) {
	const base = `{"a":{"x":1,"y":1},"l":[1]}`
	for name, x := range map[string]struct {
		edited, stored, want, conflict string
		isStage                        bool
	}{
		"other fields":            {edited: `{"a":{"x":2,"y":1},"l":[1]}`, stored: `{"a":{"x":1,"y":2},"l":[2]}`, want: `{"a":{"x":2,"y":2},"l":[2]}`},
		"other fields of a stage": {edited: `{"a":{"x":1,"y":1}}`, stored: `{"a":{"x":2},"l":[1]}`, isStage: true, want: `{"a":{"x":2}}`},
		"a repeated field":        {edited: `{"a":{"x":1,"y":1}}`, stored: `{"a":{"x":2}}`, isStage: true, want: `{"a":{"x":2}}`},
		"one field":               {edited: `{"a":{"x":2,"y":1}}`, stored: `{"a":{"x":3,"y":1}}`, conflict: "/a/x"},
		"a ramp":                  {edited: `{"a":{"x":3}}`, stored: `{"a":{"x":2}}`, isStage: true, want: `{"a":{"x":3}}`},
		"one list":                {edited: `{"l":[1,2]}`, stored: `{"l":[1,3]}`, isStage: true, conflict: "/l"},
		"a removed object":        {edited: `{"a":{"x":2,"y":1}}`, stored: `{}`, isStage: true, conflict: "/a"},
		"a slash in a name":       {edited: `{"a/x":1}`, stored: `{"a/x":null}`, conflict: "/a~1x"},
		"unchanged":               {edited: base, stored: `{"l":[2]}`, want: `{"l":[2]}`},
		"unchanged after a stage": {edited: base, stored: `{"l":[2]}`, isStage: true, want: base},
	} {
		for path, format := range map[string]string{"value": `"value":V`, "variants/v": `"variants":[{"key":"v","value":V}]`} {
			t.Run(name+" in "+path, func(t *testing.T) {
				with := func(value string) *evaluator.Flag { return decodeFlag(t, strings.Replace(format, "V", value, 1)) }
				edit := merge.Edit[evaluator.Flag]{Base: with(base), Edited: with(x.edited), Named: strings.Split(path, "/")[:1]}
				merged, conflicts := merge.Flag(edit,
					[]merge.Write[evaluator.Flag]{{Definition: with(x.stored), IsEarlierStage: x.isStage}})
				if x.conflict != "" {
					require.Equal(t, path+x.conflict, conflictPaths(conflicts))
					return
				}
				require.Empty(t, conflicts)
				require.Equal(t, string(with(x.want).Canonical()), string(merged.Canonical()))
			})
		}
	}
}

func TestFlag_EditOfRemovedVariantConflicts(t *testing.T) {
	with := func(more string) *evaluator.Flag { return decodeFlag(t, `"variants":[{"key":"a","value":1}`+more+`]`) }
	edit := merge.Edit[evaluator.Flag]{Base: with(`,{"key":"b","value":2}`), Edited: with(`,{"key":"b","value":3}`)}
	merged, conflicts := merge.Flag(edit, []merge.Write[evaluator.Flag]{{Definition: with(""), IsEarlierStage: true}})
	require.Equal(t, "variants/b", conflictPaths(conflicts))
	require.Equal(t, edit.Edited.Variants, merged.Variants)
}

func TestFlag_RevertKeepsValuesWhole(t *testing.T) {
	edit := merge.Edit[evaluator.Flag]{Base: decodeFlag(t, `"value":{"a":2}`), Edited: decodeFlag(t, `"value":{"a":1}`), IsRevert: true}
	_, conflicts := merge.Flag(edit, []merge.Write[evaluator.Flag]{{Definition: decodeFlag(t, `"value":{"a":2,"b":1}`)}})
	require.Equal(t, "value", conflictPaths(conflicts))
}

func TestFlag_UnchangedValueSetsBackOnlyOlderRequests(t *testing.T) {
	base := decodeFlag(t, `"value":{"a":1,"b":1}`)
	merged, conflicts := merge.Flag(
		merge.Edit[evaluator.Flag]{Base: base, Edited: base, Named: []string{"value"}},
		[]merge.Write[evaluator.Flag]{
			{Definition: decodeFlag(t, `"value":{"a":2,"b":1}`), IsFirstStep: true},
			{Definition: decodeFlag(t, `"value":{"a":2,"b":2}`), IsEarlierStage: true, IsNewer: true},
		},
	)
	require.Empty(t, conflicts)
	require.Equal(t, `{"a":1,"b":2}`, string(merged.Value.AppendJSON(nil)))
}
