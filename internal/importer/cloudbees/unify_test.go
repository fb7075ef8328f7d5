package cloudbees_test

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/importer/cloudbees"
)

const flagConfigurationPath = "flag-configurations/Production/f.yaml"

// importSampleUnifyTreeWith imports one environment of a small Unify tree. more adds or replaces files.
func importSampleUnifyTreeWith(t *testing.T, environment string, more map[string]string) *cloudbees.Imported {
	t.Helper()
	files := map[string]string{
		"flags/f.yaml":                             "apiVersion: featuremanagement.cloudbees.io/v1alpha1\nkind: flag\nflag: f\nflagType: boolean\nlabels:\navailableValues:\n",
		"flags/size.yaml":                          "{flag: size, flagType: number, availableValues: ['1', 2], isPermanent: true}",
		"properties/n.yaml":                        "{kind: flag-properties, name: n, type: Number}",
		"target-groups/pro.yaml":                   "{name: Pro users, conditions: {property: {name: pro, operator: is-true}}}",
		"flag-configurations/Production/size.yaml": "{flag: size, enabled: true, defaultValue: 1, conditions: [{group: {name: Pro users}, flagValue: 2}]}",
		"flag-configurations/QA East/size.yaml":    "{flag: size, enabled: true, defaultValue: [{percentage: 100, option: {valueWrittenInCode: true}}, {percentage: 0, option: 1}]}",
		"flag-configurations/QA East/f.yaml":       "{flag: f, enabled: true, defaultValue: {valueWrittenInCode: true}}",
	}
	maps.Copy(files, more)
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[".cloudbees/casc/feature-management/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	got, err := cloudbees.Import(tree, cloudbees.Options{Environment: environment})
	require.NoError(t, err)
	return got
}

func flagFConfigWithCondition(condition string) string {
	return "{flag: f, enabled: true, defaultValue: false, conditions: [{flagValue: true, " + condition + "}]}"
}

func TestUnify_SelectsEnvironment(t *testing.T) {
	for _, c := range []struct{ environment, flag, reason, value string }{
		{"production", "size", "TARGETING_MATCH", "2"},
		{"production", "f", "DISABLED", "null"},
		{"qa-east", "size", "SPLIT", "null"},
		{"QA East", "f", "STATIC", "null"},
	} {
		got := importSampleUnifyTreeWith(t, c.environment, nil)
		require.Empty(t, got.Findings)
		r := environmentWith(t, got.Content).Snapshot().Evaluate(c.flag, contextWith(map[string]any{"targetingKey": "u", "pro": true}))
		require.Equal(t, c.reason+" "+c.value, string(r.Reason)+" "+string(r.Value.AppendJSON(nil)), c)
	}
	got := importSampleUnifyTreeWith(t, "dev", nil)
	require.Contains(t, got.Findings.String(), `["Production" "QA East"]`)
	require.Empty(t, got.Content.Flags)
	require.Equal(
		t,
		2,
		importSampleUnifyTreeWith(t, "", map[string]string{flagConfigurationPath: "{flag: f}", "properties/p.yaml": "name: p"}).
			Findings.Errors(),
		"of all, each once",
	)
}

// randomFormula returns a nested condition and whether it matches a user.
func randomFormula(r *rand.Rand, depth int, evalContext map[string]any) (string, bool) {
	if depth == 0 {
		tests := []struct {
			text  string
			holds bool
		}{
			{"group: {name: Pro users}", evalContext["pro"] == true},
			{"flag: {name: size, value: 1}", evalContext["pro"] != true},
			{"property: {name: pro, operator: is-false}", evalContext["pro"] != true},
			{"property: {name: n, operator: is-undefined}", evalContext["n"] == nil},
			{"property: {name: n, operator: gt, operands: [5]}", evalContext["n"] == "9"},
			{"property: {name: n, operator: ne, operands: ['1']}", evalContext["n"] != "1"},
			{"property: {name: at, operator: in-between, operands: [2020-01-01, 2022-01-01]}", evalContext["at"] == "2021-01-01T00:00:00Z"},
		}
		one := tests[r.IntN(len(tests))]
		return one.text, one.holds
	}
	a, x := randomFormula(r, depth-1, evalContext)
	b, y := randomFormula(r, r.IntN(depth), evalContext)
	switch r.IntN(3) {
	case 0:
		return "allOf: [{" + a + "}, {" + b + "}]", x && y
	case 1:
		return "anyOf: [{" + a + "}, {" + b + "}]", x || y
	}
	return "not: {" + a + "}", !x
}

func TestUnify_RandomFormulasEvaluateCorrectly(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 150 {
		evalContext := map[string]any{"pro": []any{nil, true, false}[r.IntN(3)], "n": []any{nil, "1", "9"}[r.IntN(3)],
			"at": []any{nil, "2021-01-01T00:00:00Z", "2023-01-01T00:00:00Z"}[r.IntN(3)]}
		maps.DeleteFunc(evalContext, func(_ string, v any) bool { return v == nil })
		text, holds := randomFormula(r, 3, evalContext)
		for _, condition := range []string{text, "group: {name: g}"} {
			got := importSampleUnifyTreeWith(t, "production", map[string]string{
				flagConfigurationPath:  flagFConfigWithCondition(condition),
				"target-groups/g.yaml": "{name: g, conditions: {" + text + "}}",
			})
			require.Zero(t, got.Findings.Errors(), got.Findings.String())
			require.Equal(t, holds, environmentWith(t, got.Content).Snapshot().Evaluate("f", contextWith(evalContext)).Value.AsBool(),
				"%s for %v", text, evalContext)
		}
	}
}

// An invalid flag is skipped. It is never imported as disabled or with fewer conditions.
func TestUnify_SkipsInvalidFlags(t *testing.T) {
	const pro = "{group: {name: Pro users}}"
	wide := "allOf: [" + strings.Repeat("{anyOf: ["+pro+", "+pro+"]}, ", 40) + "]"
	for _, c := range []struct{ rule, text, file, other string }{
		{rule: "yaml", text: "{flag: f"},
		{rule: "type", text: "{kind: flag, flag: f}"},
		{rule: "reference-invalid", text: "{flag: ff, defaultValue: true}"},
		{rule: "key-missing", text: "{flag: f, enabled: true}"},
		{rule: "key-unknown", text: "{flag: f, defaultValue: true, condition: []}"},
		{rule: "value-type", text: "{flag: f, defaultValue: blue}"},
		{rule: "split-sum", text: "{flag: f, defaultValue: [{percentage: 10, option: true}]}"},
		{rule: "shape", text: flagFConfigWithCondition("allOf: []")},
		{rule: "shape", text: flagFConfigWithCondition("not: " + pro + ", anyOf: [" + pro + "]")},
		{rule: "operand-missing", text: flagFConfigWithCondition("property: {name: n, operator: eq, operands: [1, 2]}")},
		{rule: "group-unknown", text: flagFConfigWithCondition("not: {group: {name: nobody}}")},
		{rule: "dependency-unknown", text: flagFConfigWithCondition("flag: {name: none, value: false}")},
		{rule: "dependency-cycle", text: flagFConfigWithCondition("not: {flag: {name: f, value: true}}")},
		{rule: "limit", text: flagFConfigWithCondition(wide)},
		{"group-cycle", flagFConfigWithCondition("group: {name: g}"), "target-groups/g.yaml",
			"{name: g, conditions: {not: {group: {name: g}}}}"},
		{"duplicate", flagFConfigWithCondition("not: " + pro), "flag-configurations/Production/again.yaml",
			flagFConfigWithCondition("not: " + pro)},
		{"type", flagFConfigWithCondition("not: " + pro), "flags/f.yaml", "{flag: f, flagType: json}"},
	} {
		files := map[string]string{flagConfigurationPath: c.text}
		if c.file != "" {
			files[c.file] = c.other
		}
		got := importSampleUnifyTreeWith(t, "production", files)
		require.Contains(t, got.Findings.String(), "error "+c.rule+":", c.text)
		require.Len(t, got.Content.Flags, 1, c.text)
		require.Equal(t, "size", got.Content.Flags[0].Key)
	}
}
