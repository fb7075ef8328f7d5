package operator

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// parseSpec parses a spec with the YAML 1.1 parser of Kubernetes.
func parseSpec(t *testing.T, spec string) *flagSet {
	set := &flagSet{}
	data, err := yaml.ToJSON([]byte("spec: {" + spec + "}"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, set))
	return set
}

func flagsYAMLWithFields(fields string) string {
	return `flags: [{key: f, type: string, variants: [{key: a, value: x}], default: {variant: a}, ` + fields + `}]`
}

func rulesYAMLWithClauses(clauses string) string {
	return `rules: [{id: r, then: {variant: a}, if: [` + clauses + `]}]`
}

func TestBooleanWarning_NamesTheField_Long(t *testing.T) {
	const country = "the list of values for attribute country has both booleans and strings"
	for spec, want := range map[string]string{
		`flags: [{key: f, variants: [{key: a, value: {x: 1, y: 2}}]}]`:                         `flag f /variants/value has the key "true"`,
		`flags: [{key: f, kind: config, value: {sizes: [{N: 1}]}}]`:                            `flag f /value/sizes has the key "false"`,
		`flags: [{key: f, kind: config, value: {countries: [SE, NO]}}]`:                        "flag f /value/countries has both",
		`flags: [{key: f, variants: [{key: a, value: {m: auto}}, {key: b, value: {m: Off}}]}]`: "flag f /variants/value/m has both",
		`flags: [{key: f, variants: {a: {m: auto}, b: {m: Off}}}]`:                             "flag f /variants/value/m has both",
		`flags: [{key: f, variants: {on: true, off: false}}]`:                                  `flag f /variants has the key "false"`,
		`schedules: [{flag: f, value: {y: 1}}]`:                                                `schedule of flag f /value has the key "true"`,

		flagsYAMLWithFields(rulesYAMLWithClauses(`{attribute: country, operator: in, values: [SE, NO]}`)): country,
		flagsYAMLWithFields(rulesYAMLWithClauses(`{operator: any, clauses: [{attribute: country, operator: in, values: [NO]}]}`)) +
			`, segments: [{key: s, rules: [{if: [{attribute: country, operator: in, values: [SE]}]}]}]`: country,

		flagsYAMLWithFields(`off: a, enabled: yes`): "",
		`flags: [{key: f, variants: [{key: "on", value: true}, {key: "off", value: false}]}, {key: g, variants: [{key: a, value: x}]}]`: "",
		flagsYAMLWithFields(
			rulesYAMLWithClauses(`{attribute: beta, operator: in, values: [true]}, {attribute: beta, operator: type, values: [boolean]},
			{attribute: country, operator: in, values: [SE, "NO"]}`)): "",
	} {
		if got := parseSpec(t, spec).Spec.booleanWarning(); want == "" {
			require.Empty(t, got, spec)
		} else {
			require.Contains(t, got, want, spec)
		}
	}
}

func TestContent_RejectsABooleanInAStringFieldWithAHint_Long(t *testing.T) {
	for _, spec := range []string{
		flagsYAMLWithFields(`description: No`),
		flagsYAMLWithFields(`off: off`),
		flagsYAMLWithFields(`y: 1`),
		flagsYAMLWithFields(`prerequisites: [{flag: g, variants: [on]}]`),
		flagsYAMLWithFields(rulesYAMLWithClauses(`{attribute: n, operator: exists}`)),
		flagsYAMLWithFields(rulesYAMLWithClauses(`{attribute: country, operator: starts-with, values: [N]}`)),
		flagsYAMLWithFields(rulesYAMLWithClauses(`{operator: segment, values: [no]}`)),
		`flags: [{key: f, type: string, variants: [{key: a, value: yes}], default: {variant: a}}]`,
		`flags: [{key: f, type: string, variants: [{key: on, value: x}], default: {variant: on}}]`,
		`flags: [{key: f, kind: config, type: string, value: OFF}]`,
		`flags: [{key: f, type: boolean, default: off}]`,
		`flags: [{key: f, type: string, variants: {a: yes}, default: a}]`,
		`flags: [{key: f, type: boolean, default: {split: {on: 10%, off: 90%}}}]`,
		`segments: [{key: s, include: [SE, NO]}]`,
	} {
		_, err := parseSpec(t, spec).content()
		assert.ErrorContains(t, err, quotingHint, spec)
	}
	_, err := parseSpec(t, flagsYAMLWithFields(rulesYAMLWithClauses(`{attribute: a, operator: matches, values: ["("]}`))).content()
	require.Error(t, err)
	require.NotContains(t, err.Error(), quotingHint)
}
