package cloudbees_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/importer/cloudbees"
)

// importFiles imports the given target group and experiment files.
func importFiles(t *testing.T, files ...string) *cloudbees.Imported {
	t.Helper()
	tree := fstest.MapFS{}
	for i, text := range files {
		name := "experiments/" + string(rune('a'+i)) + ".yml"
		switch {
		case strings.HasPrefix(text, "name:"):
			name, text = "target_groups/"+string(rune('a'+i))+".yml", "type: target-group\n"+text
		case strings.HasPrefix(text, "archived "):
			name, text = "experiments/archived/"+string(rune('a'+i))+".yml", "type: experiment\n"+strings.TrimPrefix(text, "archived ")
		default:
			text = "type: experiment\n" + text
		}
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	got, err := cloudbees.Import(tree, cloudbees.Options{})
	require.NoError(t, err)
	return got
}

// mustImportAndRoundTrip imports the files, and checks that there are no errors and that they round-trip through Export.
func mustImportAndRoundTrip(t *testing.T, files ...string) *fsm.Environment {
	t.Helper()
	got := importFiles(t, files...)
	require.Zero(t, got.Findings.Errors(), got.Findings.String())
	exported := cloudbees.Export(got.Content, cloudbees.Options{})
	require.Empty(t, exported.Findings)
	again, err := cloudbees.Import(asTree(exported.Files), cloudbees.Options{})
	require.NoError(t, err)
	requireSameContent(t, got.Content, again.Content)
	return environmentWith(t, got.Content)
}

// contextWith builds a context from the targetingKey and attributes in pairs.
func contextWith(pairs map[string]any) *evaluator.Context {
	var attributes []evaluator.Attribute
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		var v evaluator.Value
		switch x := pairs[name].(type) {
		case string:
			v = evaluator.String(x)
		case bool:
			v = evaluator.Bool(x)
		case int:
			v = evaluator.Number(float64(x))
		case float64:
			v = evaluator.Number(x)
		}
		attributes = append(attributes, evaluator.Attribute{Name: name, Value: v})
	}
	return evaluator.NewContext("user-1", attributes...)
}

func evaluateFlag(env *fsm.Environment, flag string, pairs map[string]any) evaluator.Result {
	return env.Snapshot().Evaluate(flag, contextWith(pairs))
}

const groupA, groupB = "name: A\nconditions: [{property: a, operator: is-true}]\n",
	"name: B B\nconditions: [{property: b, operator: is-true}]\n"

// All tests of a condition must match, or any of them with the "or" gate.
func TestImport_CombinesTestsOfCondition(t *testing.T) {
	const tests = `
    dependency: {flag: other, value: 'true'}
    group: {name: A}
    version: {operator: semver-gte, semver: 2.0.0}
    property: {name: plan, operator: eq, operand: pro}
    value: true
value: false
`
	other := "flag: other\nconditions:\n  - property: {name: d, operator: is-true}\n    value: true\nvalue: false\n"
	all := mustImportAndRoundTrip(t, other, groupA, "flag: f\nconditions:\n  - acrossTypesLogicGate: and"+tests)
	one := mustImportAndRoundTrip(t, other, groupA, "flag: f\nconditions:\n  - acrossTypesLogicGate: or"+tests)
	for mask := range 16 {
		pairs := map[string]any{}
		for i, pair := range []struct {
			name  string
			value any
		}{{"d", true}, {"a", true}, {"rox.app_release", "2.1.0"}, {"plan", "pro"}} {
			if mask>>i&1 == 1 {
				pairs[pair.name] = pair.value
			}
		}
		require.Equal(t, mask == 15, evaluateFlag(all, "f", pairs).Value.AsBool(), "%v", pairs)
		require.Equal(t, mask != 0, evaluateFlag(one, "f", pairs).Value.AsBool(), "%v", pairs)
	}
}

func TestImport_CombinesPropertyConditions(t *testing.T) {
	for gate, want := range map[string][4]bool{"and": {false, false, false, true}, "or": {false, true, true, true}} {
		env := mustImportAndRoundTrip(t, groupA, `flag: f
conditions:
  - group: {name: A}
    property:
      logicGate: `+gate+`
      propertyConditions:
        - {property: x, operator: is-true}
        - {property: y, operator: in-between, operand: [2020-01-01, 2020-12-31]}
    value: true
value: false
`)
		for mask, hold := range want {
			pairs := map[string]any{"a": true}
			if mask&1 == 1 {
				pairs["x"] = true
			}
			if mask&2 == 2 {
				pairs["y"] = "2020-06-01T00:00:00Z"
			}
			require.Equal(t, hold, evaluateFlag(env, "f", pairs).Value.AsBool(), "%s %v", gate, pairs)
			pairs["a"] = false
			require.False(t, evaluateFlag(env, "f", pairs).Value.AsBool())
		}
	}
}

func TestImport_GroupGates(t *testing.T) {
	for operator, want := range map[string][4]bool{
		"": {false, true, true, true}, "or": {false, true, true, true}, "any": {false, true, true, true},
		"and": {false, false, false, true}, "all": {false, false, false, true},
		"not": {true, false, false, false}, "nor": {true, false, false, false}} {
		line := ""
		if operator != "" {
			line = "operator: " + operator + ", "
		}
		env := mustImportAndRoundTrip(t, groupA, groupB,
			"flag: f\nconditions:\n  - group: {"+line+"name: [A, B B]}\n    value: true\nvalue: false\n")
		for mask, hold := range want {
			require.Equal(t, hold, evaluateFlag(env, "f", map[string]any{"a": mask&1 == 1, "b": mask&2 == 2}).Value.AsBool(),
				"%q %d", operator, mask)
		}
	}
}

func TestImport_NestedGroups(t *testing.T) {
	for operator, want := range map[string][4]bool{"any-groups": {false, true, true, true}, "all-groups": {false, false, false, true}} {
		env := mustImportAndRoundTrip(t, groupA, groupB,
			"name: outer\nconditions:\n  - {property: o, operator: is-true}\n  - group: {operator: "+operator+", name: [A, B B]}\n",
			"flag: f\nconditions:\n  - group: {name: outer}\n    value: true\nvalue: false\n")
		for mask, hold := range want {
			require.Equal(t, hold, evaluateFlag(env, "f", map[string]any{"o": true, "a": mask&1 == 1, "b": mask&2 == 2}).Value.AsBool(),
				"%s %d", operator, mask)
		}
	}
	mustImportAndRoundTrip(t, groupA, groupB,
		"name: outer\noperator: or\nconditions:\n  - {property: o, operator: is-true}\n  - group: {operator: all-groups, name: [A, B B]}\n")
}

// Tests every operator with a matching, a non-matching, a missing and a wrongly typed attribute.
func TestImport_AllOperators(t *testing.T) {
	const undefined = "(nothing)"
	cases := map[string]struct{ yes, no []any }{
		"operator: in-array, operand: [x, 5]":         {[]any{"x", 5}, []any{"y", "5", undefined}},
		"operator: eq, operand: x":                    {[]any{"x"}, []any{"X", 1, undefined}},
		"operator: eq, operand: '123'":                {[]any{"123"}, []any{123, undefined}},
		"operator: eq, operand: false":                {[]any{false, undefined}, []any{true}},
		"operator: eq, operand: true":                 {[]any{true}, []any{false, undefined}},
		"operator: ne, operand: x":                    {[]any{"y", 1, undefined}, []any{"x"}},
		"operator: ne, operand: false":                {[]any{true, "x"}, []any{false, undefined}},
		"operator: ne, operand: true":                 {[]any{false, undefined}, []any{true}},
		"operator: is-undefined":                      {[]any{undefined}, []any{"x", false}},
		"operator: is-true":                           {[]any{true}, []any{false, "true", undefined}},
		"operator: is-false":                          {[]any{false, undefined}, []any{true}},
		"operator: gt, operand: 5":                    {[]any{6, "6"}, []any{5, 4, "a", undefined}},
		"operator: gte, operand: '5'":                 {[]any{6, 5}, []any{4, undefined}},
		"operator: lt, operand: 5":                    {[]any{4.5}, []any{5, undefined, true}},
		"operator: lte, operand: 5":                   {[]any{5}, []any{6, undefined}},
		"operator: regex, operand: '@example\\.com$'": {[]any{"a@example.com"}, []any{"a@example.community", undefined}},
		"operator: regex, operand: ['^A', i]":         {[]any{"abc", "ABC"}, []any{"bA"}},
		"operator: regex, operand: '*broken'":         {nil, []any{"*broken", "", undefined}},
		"operator: semver-gt, operand: 1.0":           {[]any{"1.0.1", "v2"}, []any{"1.0", "x", undefined}},
		"operator: semver-gte, operand: 1.0.0":        {[]any{"1.0"}, []any{"1.0.0-rc.1", undefined}},
		"operator: semver-lt, operand: 1.10.0":        {[]any{"1.9.0"}, []any{"1.10.0", undefined}},
		"operator: semver-lte, operand: 1.10.0":       {[]any{"1.10"}, []any{"1.10.1", undefined}},
		"operator: semver-eq, operand: 1.1":           {[]any{"1.1.0"}, []any{"1.1.1", undefined}},
		"operator: semver-gte, operand: 3.0.1.0":      {[]any{"3.0.1", "4.0.0"}, []any{"3.0.0", undefined}},
		"operator: semver-ne, operand: 1.1":           {[]any{"1.1.1"}, []any{"1.1.0", "x", undefined}},
		"operator: before, operand: 2020-06-01T00:00:00Z": {
			[]any{"2020-05-31", "2020-05-31T23:59:59Z"},
			[]any{"2020-06-01T00:00:00Z", undefined, "x"},
		},
		"operator: after, operand: 2020-06-01 12:00:00Z":         {[]any{"2020-06-01T12:00:01Z"}, []any{"2020-06-01T12:00Z", undefined}},
		"operator: before, operand: 2020-06-01T12:00:00+0200":    {[]any{"2020-06-01T09:59Z"}, []any{"2020-06-01T10:00Z", undefined}},
		"operator: after, operand: 2020-06-01":                   {[]any{"2020-06-01T00:00:01Z"}, []any{"2020-06-01", undefined}},
		"operator: in-between, operand: [2020-01-01,2020-02-01]": {[]any{"2020-01-15"}, []any{"2020-01-01", "2020-02-01", undefined}},
	}
	for test, c := range cases {
		env := mustImportAndRoundTrip(t, "flag: f\nconditions:\n  - property: {name: p, "+test+"}\n    value: true\nvalue: false\n")
		check := func(v any, want bool) {
			pairs := map[string]any{}
			if v != undefined {
				pairs["p"] = v
			}
			require.Equal(t, want, evaluateFlag(env, "f", pairs).Value.AsBool(), "%s with %#v", test, v)
		}
		for _, v := range c.yes {
			check(v, true)
		}
		for _, v := range c.no {
			check(v, false)
		}
	}
}

// CloudBees writes true in quotes, and levels without a value or a first timestamp.
func TestImport_AcceptsGeneratedValues(t *testing.T) {
	env := mustImportAndRoundTrip(t, "flag: quoted\nvalue: 'true'\n",
		"flag: rule\nconditions:\n  - property: {name: p, operator: is-true}\n    value: \"True\"\nvalue: 'false'\n",
		"flag: share\nvalue:\n  - {percentage: '100', option: 'true'}\n", "flag: text\navailableValues: ['true', 'false']\nvalue: 'true'\n")
	require.True(t, evaluateFlag(env, "quoted", nil).Value.AsBool())
	require.True(t, evaluateFlag(env, "rule", map[string]any{"p": true}).Value.AsBool())
	require.False(t, evaluateFlag(env, "rule", nil).Value.AsBool())
	require.True(t, evaluateFlag(env, "share", nil).Value.AsBool())
	require.Equal(t, "true", evaluateFlag(env, "text", nil).Value.AsString(), "values that are listed as strings are strings")
	require.Positive(t, importFiles(t, "flag: f\nvalue: 'yes'\n").Findings.Errors())
}

func TestImport_LevelsWithoutValueOrStart(t *testing.T) {
	const later = "  - {from: 2027-01-01T00:00:00Z, percentage: 50}\n"
	for first, at := range map[string]string{
		"  - {percentage: 10}\n":                                           "1970-01-01T00:00:00.000Z",
		"  - {from: , percentage: 10}\n":                                   "1970-01-01T00:00:00.000Z",
		"  - {from: 2026-01-01T00:00:00Z, percentage: 10}\n":               "2026-01-01T00:00:00.000Z",
		"  - {from: 2026-01-01T00:00:00Z, percentage: 10, option: true}\n": "2026-01-01T00:00:00.000Z",
	} {
		mustImportAndRoundTrip(t, "flag: f\nvalue:\n"+first+later)
		s := importFiles(t, "flag: f\nvalue:\n"+first+later).Content.Schedules[0]
		require.Equal(t, "true", s.Variant)
		require.Equal(t, []model.Level{{At: at, Weight: 10_000}, {At: "2027-01-01T00:00:00.000Z", Weight: 50_000}}, s.Levels)
	}
	require.Equal(t, "schedule-mixed", importFiles(t, "flag: f\nvalue:\n"+later+"  - {percentage: 60}\n").Findings[0].Rule)
}

// Earlier releases imported `ne false` as matching users without the property, and environments still hold such clauses.
func TestExport_LegacyClausesYieldOriginalFile(t *testing.T) {
	got := importFiles(t, "name: paying\nconditions: [{property: paid, operator: ne, operand: false}]\n",
		"flag: f\nconditions:\n  - property: {name: paid, operator: ne, operand: false}\n    value: true\nvalue: false\n")
	want := cloudbees.Export(got.Content, cloudbees.Options{})
	require.Empty(t, want.Findings)
	got.Content.Flags[0].Rules[0].If[0].IfMissing, got.Content.Segments[0].Rules[0].If[0].IfMissing = true, true
	older := cloudbees.Export(got.Content, cloudbees.Options{})
	require.Equal(t, want.Files, older.Files)
	require.Len(t, older.Findings, 2)
	require.Zero(t, older.Findings.Errors())
	require.True(t, got.Content.Flags[0].Rules[0].If[0].IfMissing, "what is exported stays as it is")
}

func TestImport_DanglingReferences(t *testing.T) {
	env := mustImportAndRoundTrip(t, groupA, `flag: f
conditions:
  - group: {name: [A, Gone]}
    value: true
  - group: {operator: and, name: [A, Gone]}
    property: {name: all, operator: is-true}
    value: true
  - group: {operator: not, name: [Gone]}
    property: {name: none, operator: is-true}
    value: true
  - dependency: {flag: gone, value: 'false'}
    property: {name: f, operator: is-true}
    value: true
  - dependency: {flag: old, value: 'true'}
    value: true
value: false
`, "archived flag: old\nvalue: true\n")
	for name, want := range map[string]bool{"a": true, "all": false, "none": true, "f": true, "x": false} {
		require.Equal(t, want, evaluateFlag(env, "f", map[string]any{name: true}).Value.AsBool(), name)
	}
	got := importFiles(t, "flag: f\nconditions:\n  - group: {name: Gone}\n    value: true\nvalue: false\n")
	require.Equal(t, []string{"Gone"}, got.Summary.UnknownGroups)
	mustImportAndRoundTrip(
		t,
		"name: outer\nconditions:\n  - group: {operator: not, name: [Gone]}\n  - {property: o, operator: is-true}\n  - group: {operator: any-groups, name: [Gone]}\n",
	)
}

func TestImport_DisabledAbsentAndArchivedFlags(t *testing.T) {
	env := mustImportAndRoundTrip(
		t,
		"flag: off\nenabled: false\nvalue: true\n",
		"flag: none\n",
		"flag: text\navailableValues: [a, b]\n",
		"archived flag: old\nvalue: true\n",
		"flag: platform\nplatforms:\n  - name: Mac OS\n    conditions:\n      - property: {name: p, operator: is-true}\n        value: true\n  - name: Mac-OS\nvalue: true\n",
		"flag: needs\nconditions:\n  - dependency: {flag: 'off', value: 'false'}\n    value: true\nvalue: false\n",
	)
	got := evaluateFlag(env, "off", nil)
	require.Equal(t, evaluator.ReasonDisabled, got.Reason)
	require.False(t, got.HasValue)
	require.False(t, evaluateFlag(env, "none", nil).Value.AsBool())
	require.True(t, evaluateFlag(env, "none", nil).HasValue)
	require.False(t, evaluateFlag(env, "text", nil).HasValue)
	require.Equal(t, evaluator.ErrorFlagNotFound, evaluateFlag(env, "old", nil).ErrorCode)
	require.True(t, evaluateFlag(env, "platform", nil).Value.AsBool())
	require.False(t, evaluateFlag(env, "platform", map[string]any{"rox.platform": "Mac OS"}).Value.AsBool())
	require.True(t, evaluateFlag(env, "platform", map[string]any{"rox.platform": "Mac OS", "p": true}).Value.AsBool())
	require.False(t, evaluateFlag(env, "platform", map[string]any{"rox.platform": "Mac-OS"}).Value.AsBool())
	require.True(t, evaluateFlag(env, "needs", nil).Value.AsBool(), "a disabled flag counts as false")
}

func TestImport_ConvertsNamesToKeys(t *testing.T) {
	got := importFiles(t, "flag: a b\nvalue: true\n", "flag: a-b\nvalue: true\n", "flag: a/b\nvalue: true\n", "flag: '///'\nvalue: true\n",
		"flag: '_x (y)'\nvalue: true\n")
	keys := map[string]string{}
	for _, f := range got.Content.Flags {
		keys[f.Key] = f.Annotations["cloudbees.name"]
	}
	require.Equal(t, map[string]string{"a-b": "", "a-b-2": "a b", "a-b-3": "a/b", "x": "///", "x-y": "_x (y)"}, keys)
	clash := importFiles(t, "flag: Same\nvalue: true\n", "flag: same\nvalue: true\n")
	require.Equal(t, 1, clash.Findings.Errors())
	require.Equal(t, "case-clash", clash.Findings[0].Rule)
}

func TestImport_RenamedAttributesRoundTrip(t *testing.T) {
	tree := fstest.MapFS{
		"experiments/a.yml": {
			Data: []byte(
				"type: experiment\nflag: f\nseed: s1\nstickinessProperty: account\nplatforms:\n  - name: iOS\n    value: true\nvalue:\n  - {percentage: 10, option: true}\n",
			),
		},
	}
	o := cloudbees.Options{Attributes: map[string]string{"rox.platform": "platform", "account": "org"}, Hash: evaluator.HashRoxMD5}
	got, err := cloudbees.Import(tree, o)
	require.NoError(t, err)
	f := got.Content.Flags[0]
	require.Equal(t, "platform", f.Rules[0].If[0].Attribute)
	require.Equal(t, "org", f.Default.Split.By)
	require.Equal(t, "s1", f.Default.Split.Salt)
	require.Equal(t, evaluator.HashRoxMD5, f.Default.Split.Hash)
	exported := cloudbees.Export(got.Content, o)
	require.Empty(t, exported.Findings)
	text := string(exported.Files["experiments/f.yaml"])
	require.Contains(t, text, "stickinessProperty: account")
	require.Contains(t, text, "seed: s1")
	o.Attributes["zone"] = "org"
	for range 20 {
		require.Equal(t, text, string(cloudbees.Export(got.Content, o).Files["experiments/f.yaml"]), "the first of two names, each time")
	}
	again, err := cloudbees.Import(asTree(exported.Files), o)
	require.NoError(t, err)
	requireSameContent(t, got.Content, again.Content)
}

func TestImport_SkipsDependentsOfInvalidFiles(t *testing.T) {
	got := importFiles(t, "flag: bad\nvalue: {}\n",
		"flag: needs\nconditions:\n  - dependency: {flag: bad, value: 'true'}\n    value: true\n",
		"flag: above\nconditions:\n  - dependency: {flag: needs, value: 'true'}\n    value: true\n", "flag: good\nvalue: true\n")
	require.Len(t, got.Content.Flags, 1)
	require.Equal(t, "good", got.Content.Flags[0].Key)
	require.Len(t, got.Skipped, 3)

	got = importFiles(t, "flag: bad\nvalue: [\n", "flag: needs\nconditions:\n  - dependency: {flag: bad, value: 'true'}\n    value: true\n",
		"name: lost\nconditions: [\n", "flag: invites\nconditions:\n  - group: {name: lost}\n    value: true\n",
		"flag: good\nvalue: true\n")
	require.Len(t, got.Content.Flags, 1, "an unresolved name may belong to an unreadable file: %s", got.Findings)
	require.Contains(
		t,
		got.Findings.String(),
		`b.yml:4:24: error reference-invalid: conditions[0].dependency.flag: flag "bad", on which this depends, has errors in experiments/a.yml`,
	)
}

func TestImport_RejectsOperandThatIsNotNumeric(t *testing.T) {
	for _, operand := range []string{"many", "true", ".inf", ".nan"} {
		got := importFiles(t,
			"flag: f\nconditions:\n  - property: {name: age, operator: gt, operand: "+operand+"}\n    value: true\nvalue: false\n")
		require.Contains(t, got.Findings.String(), "is not a number", operand)
		require.Empty(t, got.Content.Flags)
	}
}

func TestExport_RejectsNegatedSecondGroupTest(t *testing.T) {
	got := importFiles(t, groupA, groupB,
		"flag: f\nconditions:\n  - group: {operator: and, name: [A, B B]}\n    value: true\nvalue: false\n")
	got.Content.Flags[0].Rules[0].If[1].Negate = true
	require.Contains(t, cloudbees.Export(got.Content, cloudbees.Options{}).Findings.String(), "one target group test at most")
}

func TestExport_WritesNullForEmptyCondition(t *testing.T) {
	const file = "flag: f\nflagType: string\navailableValues: [a, b]\nconditions:\n  - value: null\nvalue: a\n"
	mustImportAndRoundTrip(t, file)
	exported := cloudbees.Export(importFiles(t, file).Content, cloudbees.Options{})
	require.Len(t, exported.Files, 1)
	for _, text := range exported.Files {
		require.Contains(t, string(text), "- value: null")
	}
}

func TestImport_RejectsTooFewOperands(t *testing.T) {
	got := importFiles(
		t,
		"flag: f\nconditions:\n  - property: {name: at, operator: in-between, operand: [2026-01-01T00:00:00Z]}\n    value: true\nvalue: false\n",
	)
	require.Contains(t, got.Findings.String(), "in-between does not take 1 operands")
}

func TestImport_RejectsFileInFolderOfOtherType(t *testing.T) {
	got, err := cloudbees.Import(asTree(map[string][]byte{
		"target_groups/f.yaml": []byte("type: experiment\nflag: f\nvalue: true\n"),
		"experiments/a.yaml":   []byte("type: target-group\n" + groupA),
	}), cloudbees.Options{})
	require.NoError(t, err)
	require.Contains(t, got.Findings.String(), "experiment does not belong in this folder")
	require.Contains(t, got.Findings.String(), "target-group does not belong in this folder")
}

func TestImport_ServesExperimentUnderFlagNameOfPlatform(t *testing.T) {
	const experiment = "flag: checkout\nplatforms: [{name: iOS, flag: ios checkout, value: true}, {name: Web, flag: checkout}]\nvalue: false\n"
	env := mustImportAndRoundTrip(t, experiment)
	require.Len(t, env.Flags(), 2)
	require.Equal(t, "true", evaluateFlag(env, "ios-checkout", map[string]any{"rox.platform": "iOS"}).Variant)
	require.Equal(t, "false", evaluateFlag(env, "ios-checkout", map[string]any{"rox.platform": "Android"}).Variant)

	disabled := mustImportAndRoundTrip(t, experiment+"enabled: false\n")
	require.Equal(t, "in-code", evaluateFlag(disabled, "ios-checkout", map[string]any{"rox.platform": "iOS"}).Variant)
	require.Contains(t, importFiles(t, experiment, "flag: ios checkout\n").Findings.String(), "of platform iOS is also described in")
}
