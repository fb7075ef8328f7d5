package manifest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestParse_ShortFormEqualsLongForm(t *testing.T) {
	const boolean = `type: boolean, variants: [{key: "on", value: true}, {key: "off", value: false}]`
	for name, c := range map[string]struct{ short, long string }{
		"boolean defaults":     {`type: boolean, default: "off"`, boolean + `, off: "off", default: {variant: "off"}`},
		"only variants absent": {`type: boolean, default: {variant: on}`, boolean + `, off: "off", default: {variant: "on"}`},
		"own off variant":      {`type: boolean, off: on, default: off`, boolean + `, off: "on", default: {variant: "off"}`},
		"empty off variant":    {`type: boolean, off: "", default: off`, boolean + `, default: {variant: "off"}`},
		"boolean config":       {`kind: config, type: boolean, value: true`, `kind: config, type: boolean, value: true`},
		"own boolean variants": {`type: boolean, variants: {yes: true, no: false}, default: no`,
			`type: boolean, variants: [{key: no, value: false}, {key: yes, value: true}], default: {variant: no}`},
		"objects that look like the long form": {`type: object, variants: {b: {key: x, value: 1}, a: {split: {x: 10%}}}, default: a`,
			`type: object, variants: [{key: a, value: {split: {x: 10%}}}, {key: b, value: {key: x, value: 1}}], default: {variant: a}`},
		"split in a rule": {
			`type: boolean, rules: [{id: r, then: {split: {on: 0.001%, off: "99.9990 %"}}}, {id: s, then: on}], default: off`,
			boolean + `, off: "off", default: {variant: "off"}, rules: [
			  {id: r, then: {split: {weights: [{variant: "off", weight: 99999}, {variant: "on", weight: 1}]}}}, {id: s, then: {variant: "on"}}]`,
		},
		"split with options": {`type: boolean, default: {split: {by: shop, missing: off, weights: {on: 33.3%, off: 66.7%}}}`,
			boolean +
				`, off: "off", default: {split: {by: shop, missing: "off", weights: [{variant: "off", weight: 66700}, {variant: "on", weight: 33300}]}}`},
		"variants named like options": {`type: number, variants: {weights: 1, by: 2}, default: {split: {weights: 100%, by: 0%}}`,
			`type: number, variants: [{key: by, value: 2}, {key: weights, value: 1}],
			  default: {split: {weights: [{variant: by, weight: 0}, {variant: weights, weight: 100000}]}}`},
	} {
		t.Run(name, func(t *testing.T) {
			var records []string
			documents := []string{
				"flags: [{key: a, " + c.long + "}]", "flags: [{key: a, " + c.short + "}]", "flags:\n- {key: a, " + c.short + "}\n",
			}
			for _, text := range documents {
				content, findings := Parse(Source{Data: []byte(text)})
				require.False(t, findings.Failed(), findings.String())
				records = append(records, string(content.Flags[0].Canonical()))
				requireFastPathMatchesLibrary(t, text)
			}
			require.Equal(t, []string{records[0], records[0], records[0]}, records)
		})
	}
}

func TestParse_ShortFormErrorsPointIntoTheFile(t *testing.T) {
	const boolean, split = "type: boolean\n  ", "type: boolean\n  default:\n    split:\n      "
	for _, c := range []struct {
		fields  string // begin in line 3
		line    int
		path    string
		message string
	}{
		{split + "on: 10%\n      off: 80%", 6, "/default/split", "add up to 90%"},
		{split + "on: 10%\n      of: 90%", 7, "/default/split/of", `variant "of" not found`},
		{split + "on: 10\n      off: 90%", 6, "/default/split/on", "percent sign"},
		{split + "on: 0.0001%\n      off: 100%", 6, "/default/split/on", "three decimal places"},
		{split + "on: 12,5%\n      off: 87.5%", 6, "/default/split/on", "such as 12.5%"},
		{split + "on: -10%\n      off: 100%", 6, "/default/split/on", "0% to 100%"},
		{split + "on: 101%", 6, "/default/split/on", "0% to 100%"},
		{split + "off: 100%\n      on:", 7, "/default/split/on", "invalid percentage null"},
		{split + "on: 50%\n      on: 50%", 7, "/default/split/on", "line 6"},
		{split + "on: 10%\n      \"\": 90%", 7, "/default/split/", "as a list"},
		{split + "on: 100%\n      by: shop", 7, "/default/split/by", "under weights"},
		{split + "weights:\n        on: 100%\n        a/b: 0%", 8, "/default/split/weights/a~1b", `variant "a/b" not found`},
		{boolean + "default: false", 4, "/default", "key in quotes"},
		{boolean + "default: of", 4, "/default", `variant "of" not found`},
		{boolean + "default: on\n  rules:\n  - id: r\n    then: {split: {on: 10%}}", 7, "/rules/0/then/split", "add up to 10%"},
		{boolean + "default: on\n  enabeld: true", 5, "/enabeld", "unknown"},
		{boolean + "enabled: true", 2, "/default", "needs a default"},
		{boolean + "default: on\n  variants: {}", 5, "/variants", "needs variants"},
		{boolean + "default: on\n  variants: null", 5, "/variants", "needs variants"},
		{"type: string\n  default: a", 2, "/variants", "needs variants"},
		{"type: string\n  default: a\n  variants:\n    z: 1\n    a: x", 6, "/variants/z", "type string"},
		{"type: string\n  default: a\n  variants: {a: Hello, world}", 5, "/variants/world", "has no value"},
	} {
		content, findings := Parse(Source{Data: []byte("flags:\n- key: a\n  " + c.fields + "\n")})
		require.Empty(t, content.Flags, c.fields)
		require.Contains(t, findings.String(), c.message)
		require.Regexp(t, fmt.Sprintf(`:%d:\d+: error`, c.line), findings.String(), c.fields)
		require.Contains(t, findings.String(), "flag a: "+c.path+": ", c.fields)
	}
}

func TestFindingAt_ResolvesFieldsOfTheShortForm(t *testing.T) {
	text := "flags:\n- key: a\n  type: number\n  default: a\n  variants:\n    z: 1\n    a: 2\n"
	require.Equal(t, 7, FindingAt(model.ObjectFlag, "a", "/variants/0/value", Source{Data: []byte(text)}).Line)
}
