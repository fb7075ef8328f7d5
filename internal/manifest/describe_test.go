package manifest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
)

func TestDescribe_ListsChanges(t *testing.T) {
	read := func(text string) fsm.Content {
		content, findings := manifest.Parse(flagsYAMLFile(text))
		require.False(t, findings.Failed(), findings.String())
		return content
	}
	from := read(manualExample)
	to := read(strings.NewReplacer(
		"weight: 25000", "weight: 50000", "weight: 75000", "weight: 50000",
		"    enabled: true\n", "",
		`{key: "in-code"}`, `{key: "third", value: x}`,
		`values: ["3.0.1"]`, `values: ["3.1.0"]`,
		"default: {variant: \"old\"}", "default: {variant: \"new\"}",
		"value: 180s", "value: 90s",
		"include: [user-7]", "include: [user-8, user-9]",
		"{key: payments-v2,", "{key: payments-v2, owner: core,",
	).Replace(manualExample))
	const staff = "email ends with @example.com (ignoring case), and app_version is at least version "
	require.Equal(t, []string{
		"flag checkout: enabled true → false",
		"flag checkout: variant third added, \"x\"",
		"flag checkout: variant in-code removed",
		"flag checkout: rule staff: if " + staff + "3.0.1 → if " + staff + "3.1.0",
		"flag checkout: rule beta: weight new 25% → 50%",
		"flag checkout: rule beta: weight old 75% → 50%",
		"flag checkout: default: serves old → new",
		"flag payments-v2: owner (none) → core",
		"flag query.timeout: value \"180s\" → \"90s\"",
		"segment beta-users: included +2 −1: adds user-8, user-9; removes user-7",
	}, manifest.Describe(from, to, true))
	require.Empty(t, manifest.Describe(from, from, true))
	require.Subset(t, manifest.Describe(fsm.Content{}, from, true), []string{
		"flag checkout: new, string, enabled, 3 variants, 2 rules",
		"flag payments-v2: new, boolean, enabled, 2 variants, 0 rules",
		"flag query.timeout: new, config \"180s\"",
		"segment beta-users: new, 1 included, 0 excluded, 1 rule",
		"flag checkout: rule staff added: new if " + staff + "3.0.1",
		"flag checkout: default: serves old",
		"segment beta-users: included +1 −0: adds user-7",
	})
	require.Empty(t, manifest.Describe(from, fsm.Content{}, false))
	require.Len(t, manifest.Describe(from, fsm.Content{}, true), 4)
}

func TestDescribe_ShowsSplitOfNewFlag(t *testing.T) {
	content, findings := manifest.Parse(flagsYAMLFile(
		`flags: [{key: f, type: boolean, enabled: true, default: {split: {"on": 10%, "off": 90%}}}]`))
	require.Len(t, content.Flags, 1, findings)
	lines := manifest.Describe(fsm.Content{}, content, false)
	require.Len(t, lines, 2)
	require.Contains(t, lines[1], "10%")
}

func TestDescribe_ReportsMetadataChanges(t *testing.T) {
	with := func(metadata string) fsm.Content {
		f, err := evaluator.DecodeFlag([]byte(`{"key":"f","kind":"config","type":"string","value":"x","metadata":` + metadata + `}`))
		require.NoError(t, err)
		return fsm.Content{Flags: []*evaluator.Flag{f}}
	}
	for _, metadata := range []string{`{}`, `{"a":2}`, `{"b":1}`, `{"a":1,"b":1}`} {
		require.Equal(t, []string{"flag f: metadata changed"}, manifest.Describe(with(`{"a":1}`), with(metadata), true), metadata)
	}
}
