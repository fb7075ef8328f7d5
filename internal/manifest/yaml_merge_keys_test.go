package manifest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/manifest"
)

func TestParse_ExpandsMergeKeys(t *testing.T) {
	content, findings := manifest.Parse(flagsYAMLFile(`
x-team: &team {owner: search, description: team}
x-switch: &switch {<<: *team, type: boolean, default: "off", description: switch}
flags:
  - {<<: *switch, key: a}
  - {owner: ads, <<: [*team, *switch, {key: b}]}
  - {key: c, kind: config, type: object, value: {"<<": 1}}
`))
	require.Zero(t, findings.Errors(), findings)
	var got []string
	for _, f := range content.Flags {
		got = append(got, fmt.Sprint(f.Key, " ", f.Owner, " ", f.Description))
	}
	require.Equal(t, []string{"a search switch", "b ads team", "c  "}, got)
	require.JSONEq(t, `{"<<":1}`, string(content.Flags[2].Value.AppendJSON(nil)))
}

func TestParse_NamesTheCauseOfARejection(t *testing.T) {
	const config = "flags: [{key: a, kind: config, type: object, "
	explosion := "x-0: &n0 {a: 1}\n"
	for i := range 12 {
		explosion += fmt.Sprintf("x-%d: &n%[1]d {a: {<<: *n%[2]d}, b: {<<: *n%[2]d}, c: {<<: *n%[2]d}}\n", i+1, i)
	}
	for text, want := range map[string]string{
		"x-a: &a {expires: soon}\nflags: [{<<: *a, key: a, type: boolean, default: 'on'}]":                      `:1:19: error flag.expires`,
		"x-a: &a {rules: [{id: r, if: , then: 'on'}]}\nflags: [{<<: *a, key: a, type: boolean, default: 'on'}]": `if is null`,
		"flags: [{key: a, type: boolean, default: 'on', rules: [{id: r, disabled: , then: 'on'}]}]":             `disabled is null`,
		"flags: [&a {<<: [*a, *a], key: a}]": `into itself`,
		"flags: [{<<: {}, <<: {}, key: a}]":  `only one merge key`,
		"flags: [{<<: {key: a, key: b}}]":    `duplicate key`,
		"x-a: {}":                            `declares nothing`,
		explosion + config + "value: *n12}]": `aliases expand`,
		config + "value: [CA, NY]}]":         `wrap the list`,
		config + "value: {}, schema: {properties: {id: {enum: [1, 1e20]}}}}]": `/schema/properties/id/enum/1: the number`,
		config + "value: {}, schema: {const: {maximum: 1e20}}}]":              `/schema/const/maximum: the number`,
		config + "value: {}, schema: {minimum: 1e20}}]":                       `/schema/minimum: the number`,
		"segments: [{key: s}]\nflags: [{key: a, type: boolean, expires: soon, default: 'on', rules: [{id: r, if: [{operator: segment, values: [s]}], then: 'on'}]}]": `flag.expires`,
	} {
		content, findings := manifest.Parse(flagsYAMLFile(text))
		require.Len(t, findings, 1, "%s", text)
		require.Contains(t, findings.String(), want)
		require.Empty(t, content.Flags)
	}
}

func TestParse_ClampsSchemaBounds(t *testing.T) {
	content, findings := manifest.Parse(flagsYAMLFile(`flags: [{key: a, kind: config, type: object, value: {},
  schema: {properties: {default: {anyOf: [{minimum: -1e20, maximum: 9223372036854775807}, {maximum: 5}]}}}}]`))
	require.Empty(t, findings)
	require.JSONEq(t, `{"properties":{"default":{"anyOf":[{"minimum":-9007199254740991,"maximum":9007199254740991},{"maximum":5}]}}}`,
		string(content.Flags[0].Schema.AppendJSON(nil)))
}
